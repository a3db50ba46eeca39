//! A value with marks.

use quorate_replica::Encoding;

#[path = "../5960b4e4/marked_value.rs"]
#[allow(clippy::option_option, reason = "such values need the marks")]
mod marked_value;

#[test]
fn a_marked_value_is_read() {
    let stored = include_bytes!("../5960b4e4/value.marked");
    assert_eq!(Encoding::Names.decode(stored), Ok(marked_value::value()));
}
