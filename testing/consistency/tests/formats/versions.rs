//! Sessions of a store that reports which versions its answers cover.

use quorate_consistency::{
    Guarantee, Guarantees, SessionAction, VersionedHistory,
    format::{Format, Value, assemble_versions, read},
};

fn line(process: u64, kind: &str, f: &str, value: &str) -> String {
    format!("{{:process {process}, :type :{kind}, :f :{f}, :key :x, :value {value}}}\n")
}

/// Each violated guarantee, with the line of the read and the line of the write that it missed.
fn violations_in(text: &str) -> Vec<(Guarantee, usize, usize)> {
    let versions = assemble_versions(&read(text, Format::Edn).unwrap()).unwrap();
    let history = VersionedHistory::new(&versions.ops).unwrap();
    let violations = history.check(Guarantees::ALL).err().unwrap_or_default();
    violations
        .iter()
        .map(|violation| {
            (violation.guarantee, versions.lines[violation.read], versions.lines[violation.write])
        })
        .collect()
}

#[test]
fn violated_guarantees_are_reported_with_their_lines() {
    let write = line(0, "invoke", "write", "nil") + &line(0, "ok", "write", "[:a 1]");
    let read_of =
        |process, seen: &str| line(process, "invoke", "read", "nil") + &line(process, "ok", "read", seen);

    assert_eq!(violations_in(&(write.clone() + &read_of(0, "[[:a 1]]"))), []);
    assert_eq!(violations_in(&(write.clone() + &read_of(0, "[]"))), [(Guarantee::ReadYourWrites, 3, 1)]);
    assert_eq!(violations_in(&(write.clone() + &read_of(1, "[]"))), []);

    let going_back = write + &read_of(1, "#{[:a 1]}") + &read_of(1, "[]");
    assert_eq!(violations_in(&going_back), [(Guarantee::MonotonicReads, 5, 1)]);
}

#[test]
fn a_pending_operation_is_skipped_unless_its_version_is_known() {
    let assemble_ops = |text: &str| assemble_versions(&read(text, Format::Edn).unwrap()).unwrap().ops;
    let open = line(0, "invoke", "write", "nil") + &line(1, "invoke", "read", "nil");
    assert_eq!(assemble_ops(&(open.clone() + &line(0, "info", "write", "nil"))).len(), 0);

    let with_version =
        assemble_ops(&(line(0, "invoke", "write", "7") + &line(0, "info", "write", ":timeout")));
    assert_eq!(with_version[0].action, SessionAction::Wrote(Value::Int(7)));
    assert_eq!(assemble_ops(&(line(0, "invoke", "write", "7") + &line(0, "fail", "write", "7"))).len(), 0);

    for (bad, line_number) in [
        (line(0, "invoke", "cas", "nil"), 1),
        (open.clone() + &line(0, "invoke", "read", "nil"), 3),
        (open.clone() + &line(2, "ok", "read", "nil"), 3),
        (open.clone() + &line(0, "ok", "read", "nil"), 3),
        (open + &line(1, "ok", "read", "7"), 3),
    ] {
        assert_eq!(
            assemble_versions(&read(&bad, Format::Edn).unwrap()).unwrap_err().line,
            line_number,
            "{bad}"
        );
    }
}
