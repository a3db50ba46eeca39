//! Prints replies like `redis-cli`.

use std::fmt::Write as _;

use crate::reply::Reply;

/// Formats a reply for a terminal: strings are quoted, and lists are numbered.
pub(crate) fn readable(reply: &Reply) -> String {
    let mut text = String::new();
    write(&mut text, reply, 0);
    text
}

/// Formats a reply for a pipe, which gets only the content.
pub(crate) fn raw(reply: &Reply) -> Vec<u8> {
    match reply {
        Reply::Nil => Vec::new(),
        Reply::Status(text) | Reply::Error(text) => text.clone().into_bytes(),
        Reply::Integer(number) => number.to_string().into_bytes(),
        Reply::Double(number) => number.to_string().into_bytes(),
        Reply::Boolean(truth) => truth.to_string().into_bytes(),
        Reply::Bulk(bytes) | Reply::Text(bytes) | Reply::Number(bytes) => bytes.to_vec(),
        Reply::List(items) | Reply::Set(items) => lines(items.iter().map(raw)),
        Reply::Map(pairs) => lines(pairs.iter().flat_map(|(key, value)| [raw(key), raw(value)])),
    }
}

fn lines(items: impl Iterator<Item = Vec<u8>>) -> Vec<u8> {
    items.collect::<Vec<_>>().join(&b'\n')
}

/// Appends a reply to `text`. Errors are ignored, because writing to a string cannot fail.
fn write(text: &mut String, reply: &Reply, indent: usize) {
    let _ = match reply {
        Reply::Nil => write!(text, "(nil)"),
        Reply::Status(status) => write!(text, "{status}"),
        Reply::Error(error) => write!(text, "(error) {error}"),
        Reply::Integer(number) => write!(text, "(integer) {number}"),
        Reply::Double(number) => write!(text, "(double) {number}"),
        Reply::Boolean(truth) => write!(text, "({truth})"),
        Reply::Bulk(bytes) => write!(text, "{}", quoted(bytes)),
        Reply::Text(bytes) => write!(text, "{}", String::from_utf8_lossy(bytes)),
        Reply::Number(digits) => write!(text, "{}", String::from_utf8_lossy(digits)),
        Reply::List(items) => {
            write_list(text, items, ')', indent);
            Ok(())
        }
        Reply::Set(items) => {
            write_list(text, items, '~', indent);
            Ok(())
        }
        Reply::Map(pairs) => {
            write_map(text, pairs, indent);
            Ok(())
        }
    };
}

/// Appends numbered items. `mark` follows each number, as in `1)`.
fn write_list(text: &mut String, items: &[Reply], mark: char, indent: usize) {
    if items.is_empty() {
        text.push_str("(empty array)");
    }
    let width = items.len().to_string().len();
    for (index, item) in items.iter().enumerate() {
        write_item_number(text, index, width, mark, indent);
        write(text, item, indent + width + 2);
    }
}

fn write_map(text: &mut String, pairs: &[(Reply, Reply)], indent: usize) {
    if pairs.is_empty() {
        text.push_str("(empty hash)");
    }

    let width = pairs.len().to_string().len();
    for (index, (key, value)) in pairs.iter().enumerate() {
        write_item_number(text, index, width, '#', indent);
        write(text, key, indent + width + 2);
        text.push_str(" => ");
        write(text, value, indent + width + 2);
    }
}

/// Writes the number of an item. The first item continues the line of its list; the others start new lines.
fn write_item_number(text: &mut String, index: usize, width: usize, mark: char, indent: usize) {
    if index > 0 {
        let _ = write!(text, "\n{:indent$}", "");
    }
    let _ = write!(text, "{:>width$}{mark} ", index + 1);
}

/// The text in quotes, with escaped control characters.
pub(crate) fn quoted(bytes: &[u8]) -> String {
    let mut text = String::from("\"");
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            match character {
                '"' | '\\' => text.extend(['\\', character]),
                '\n' => text.push_str("\\n"),
                '\r' => text.push_str("\\r"),
                '\t' => text.push_str("\\t"),
                control if control.is_control() => {
                    let mut buffer = [0; 4];
                    write_hex_escapes(&mut text, control.encode_utf8(&mut buffer).as_bytes());
                }
                plain => text.push(plain),
            }
        }

        write_hex_escapes(&mut text, chunk.invalid());
    }

    text.push('"');
    text
}

fn write_hex_escapes(text: &mut String, bytes: &[u8]) {
    for byte in bytes {
        let _ = write!(text, "\\x{byte:02x}");
    }
}

#[cfg(test)]
mod tests {
    use super::{raw, readable};
    use crate::reply::Reply;

    fn bulk(text: &'static str) -> Reply {
        Reply::Bulk(text.as_bytes().into())
    }

    #[test]
    fn plain_replies_look_like_those_of_redis_cli() {
        assert_eq!(readable(&Reply::Status("OK".into())), "OK");
        assert_eq!(readable(&bulk("a b")), "\"a b\"");
        assert_eq!(readable(&Reply::Nil), "(nil)");
        assert_eq!(readable(&Reply::Integer(-3)), "(integer) -3");
        assert_eq!(readable(&Reply::Error("ERR no".into())), "(error) ERR no");
        assert_eq!(readable(&Reply::List(vec![])), "(empty array)");
    }

    #[test]
    fn control_characters_and_invalid_utf8_are_escaped() {
        assert_eq!(
            readable(&Reply::Bulk(b"\"\\\n\x00\xff\xc3\xa9".as_slice().into())),
            r#""\"\\\n\x00\xffé""#
        );
        assert_eq!(raw(&Reply::Bulk(b"\xff\n".as_slice().into())), b"\xff\n");
    }

    #[test]
    fn nested_lists_line_up() {
        let inner = Reply::List(vec![bulk("x"), bulk("y")]);
        let list = Reply::List(vec![Reply::Integer(1), inner]);
        assert_eq!(readable(&list), "1) (integer) 1\n2) 1) \"x\"\n   2) \"y\"");
        assert_eq!(raw(&list), b"1\nx\ny");
    }

    #[test]
    fn maps_show_pairs() {
        let map = Reply::Map(vec![(bulk("k"), Reply::Integer(1)), (bulk("l"), Reply::Nil)]);
        assert_eq!(readable(&map), "1# \"k\" => (integer) 1\n2# \"l\" => (nil)");
    }
}
