//! Comparing samples with files of golden bytes, and the messages about differences.

use quorate_sim::laws::Golden;

const FILE: &str = "tests/golden/register.hex";
const ZERO: [u8; 16] = [0; 16];
const VERSION: [u8; 16] = [2, 1, 0, 0, 0, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0];

fn golden(file: &str, samples: &[(&str, [u8; 16])]) -> Result<(), String> {
    let golden = Golden::in_file(file).sealed(); // sealed, because these bytes are wrong on purpose
    samples.iter().fold(golden, |golden, (name, bytes)| golden.sample(*name, bytes)).check()
}

#[test]
fn differences_are_reported_line_by_line() {
    let zero = ("the version before the first", ZERO);
    let version = ("a version", VERSION);
    assert_eq!(golden(FILE, &[zero, version]), Ok(()));

    let assert_reports = |samples: &[_], lines: &[&str]| {
        let why = golden(FILE, samples).expect_err("they differ");
        assert!(lines.iter().all(|line| why.contains(line)), "{why}");
        assert!(why.contains("LAWS_BLESS=1 cargo test -p quorate-sim golden"), "{why}");
    };

    let changed = ("a version", ZERO);
    assert_reports(&[zero, changed], &["\n- a version: 0201", "\n+ a version: 0000"]);
    assert_reports(&[zero], &["\n- a version: 0201"]);
    assert_reports(&[zero, version, ("another", ZERO)], &["\n+ another: 0000"]);
    assert_reports(&[version, zero], &["in another order"]);
}

#[test]
fn a_missing_file_counts_as_empty() {
    let why = golden("tests/golden/none.hex", &[("a version", VERSION)]).expect_err("there is none");
    assert!(why.contains("\n+ a version: 0201"), "{why}");
}

#[test]
fn a_name_that_cannot_be_read_back_is_rejected() {
    for name in ["", " a", "a:b", "a\nb", "#a"] {
        assert!(
            golden(FILE, &[(name, ZERO)]).is_err_and(|why| why.contains("invalid sample name")),
            "{name:?}"
        );
    }
}
