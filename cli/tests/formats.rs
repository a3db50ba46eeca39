//! Tests `quorate check` and `quorate history convert` on every format.

use std::process::Output;

use crate::{
    common::{Checked, Files, assert_contains, output, stderr, stdout},
    exit_code::{BAD_INPUT, FAILURE, SUCCESS, UNKNOWN, VIOLATION},
};

fn check(arguments: &[&str]) -> Checked {
    Checked::run(arguments)
}

fn convert(arguments: &[&str]) -> Output {
    output(&[&["history", "convert"], arguments].concat())
}

const REGISTER: &str = "\
{\"quorate\": \"history\", \"version\": 1, \"model\": \"cas-register\", \"init\": 0}
{\"p\": 0, \"t\": \"invoke\", \"f\": \"read\"}
{\"p\": 0, \"t\": \"ok\", \"f\": \"read\", \"v\": 0}
";

#[test]
fn the_header_of_a_native_file_gives_the_model_and_the_initial_value() {
    let files = Files::new();
    let good = files.write("good.jsonl", REGISTER);
    let bad = files.write("bad.jsonl", REGISTER.replace("\"init\": 0", "\"init\": 1"));
    let counter = files.write("counter.jsonl", REGISTER.replace("cas-register", "counter"));

    let expected = format!("{good}\ttrue\n{bad}\tfalse\n{counter}\ttrue\n");
    assert_eq!(check(&[&good, &bad, &counter]), Checked::new(expected, VIOLATION));
}

#[test]
fn command_line_options_override_the_header() {
    let files = Files::new();
    let good = files.write("good.jsonl", REGISTER);

    assert_eq!(check(&["--init", "1", &good]).exit_code, Some(VIOLATION));
    assert_eq!(check(&["--model", "set", &good]), Checked::new("", BAD_INPUT));
}

#[test]
fn an_unknown_or_missing_model_is_an_error() {
    let files = Files::new();
    let good = files.write("good.jsonl", REGISTER);
    let unknown = files.write("unknown.jsonl", REGISTER.replace("cas-register", "teapot"));
    let missing = files.write("missing.jsonl", REGISTER.replace(", \"model\": \"cas-register\"", ""));

    assert_eq!(check(&[&unknown, &missing, &good]), Checked::new(format!("{good}\ttrue\n"), BAD_INPUT));
    let errors = stderr(&output(&["check", &unknown, &missing]));
    assert_contains(&errors, "the file names the unknown model teapot");
    assert_contains(&errors, "missing.jsonl: the file does not name its model");
}

#[test]
fn an_initial_value_that_does_not_fit_the_model_is_an_error() {
    let files = Files::new();
    let unfit = files.write("unfit.jsonl", REGISTER.replace("cas-register", "queue"));

    let errors = stderr(&output(&["check", &unfit]));
    assert_contains(&errors, "unfit.jsonl: --init 0 does not fit the model");
}

/// Two sessions. The second one reads from a later transaction of the first one, and then from an earlier
/// one.
const SESSIONS: [(&str, &str); 3] = [
    ("back.txt", "w 0 1\n-----\nw 0 2\n=====\nr 0 2\n-----\nr 0 1\n"),
    ("back.plume", "w(0,1,0,0)\nw(0,2,0,1)\nr(0,2,1,2)\nr(0,1,1,3)\n"),
    (
        "back.json",
        r#"[[{"events": [{"Write": {"variable": 0, "version": 1}}], "committed": true},
             {"events": [{"Write": {"variable": 0, "version": 2}}], "committed": true}],
            [{"events": [{"Read": {"variable": 0, "version": 2}}], "committed": true},
             {"events": [["r", 0, 1]], "committed": true}]]"#,
    ),
];

#[test]
fn isolation_levels_are_checked_in_every_session_format() {
    let files = Files::new();
    let paths = SESSIONS.map(|(name, text)| files.write(name, text));
    let all: Vec<_> = paths.iter().map(String::as_str).collect();
    let line = |file: &String, verdict: &str| format!("{file}\t{verdict}\n");
    let lines = |verdict: &str| paths.iter().map(|file| line(file, verdict)).collect::<Vec<_>>().concat();

    for (level, verdict, code) in [
        ("read-committed", "true", SUCCESS),
        ("read-atomic", "true", SUCCESS),
        ("causal", "false", VIOLATION),
    ] {
        let arguments = [&["--model", "rw-register", "--level", level], &all[..]].concat();
        assert_eq!(check(&arguments), Checked::new(lines(verdict), code), "{level}");
    }

    // These formats have only one possible model.
    assert_eq!(check(&all), Checked::new(lines("false"), VIOLATION));
    assert_eq!(check(&["--model", "register", &paths[1]]), Checked::new("", BAD_INPUT));
}

#[test]
fn converting_sessions_keeps_their_verdicts() {
    let files = Files::new();
    let paths = SESSIONS.map(|(name, text)| files.write(name, text));

    for (file, format) in paths.iter().zip(["awdit", "plume", "dbcop"]) {
        assert_eq!(check(&["--model", "rw-register", "--format", format, file]).exit_code, Some(VIOLATION));
        for to in ["awdit", "plume", "dbcop", "native"] {
            let converted_file = &files.name(to);
            let converted = convert(&["--to", to, "--model", "rw-register", file, converted_file]);
            assert!(converted.status.success(), "{}", stderr(&converted));
            assert_eq!(
                check(&["--level", "causal", converted_file]).exit_code,
                Some(VIOLATION),
                "{format} as {to}"
            );
            assert_eq!(
                check(&["--level", "read-committed", converted_file]).exit_code,
                Some(SUCCESS),
                "{format} as {to}"
            );
        }

        let rejected = convert(&["--to", "edn", file]);
        assert_eq!(rejected.status.code(), Some(FAILURE));
        assert_eq!(stdout(&rejected), "");
        assert_contains(&stderr(&rejected), "sessions without a real-time order");
    }
}

#[test]
fn convert_needs_forget_time_to_drop_real_time_order() {
    let files = Files::new();
    let txn =
        |kind, value| format!("{{:process 0, :type :{kind}, :f :txn, :value [[:w 1 2] [:r 1 {value}]]}}\n");
    let file = files.write("txns.edn", txn("invoke", "nil") + &txn("ok", "2"));
    let rejected = convert(&["--to", "plume", &file]);
    assert_contains(&stderr(&rejected), "cannot represent a real-time order");

    let result = convert(&["--to", "plume", "--forget-time", &file]);
    assert_eq!(stdout(&result), "w(1,2,0,0)\nr(1,2,0,0)\n");

    let native = convert(&["--to", "native", "--forget-time", "--model", "list-append", &file]);
    assert!(stdout(&native).starts_with(
        "{\"quorate\": \"history\", \"version\": 1, \"model\": \"list-append\", \"order\": \"sessions\"}\n"
    ));
}

#[test]
fn linearizability_needs_real_time_and_weaker_models_do_not() {
    let files = Files::new();
    let sessions = REGISTER.replace("\"init\": 0", "\"init\": 0, \"order\": \"sessions\"");
    let sessions = files.write("single.jsonl", sessions);
    assert_eq!(check(&[&sessions]), Checked::new("", BAD_INPUT));
    assert_eq!(
        check(&["--model", "causal", &sessions]),
        Checked::new(format!("{sessions}\ttrue\n"), SUCCESS)
    );
}

#[test]
fn conversion_to_native_keeps_the_meaning_of_a_failed_cas() {
    let files = Files::new();
    let log = "INFO  jepsen.util - 0\t:invoke\t:cas\t[nil 1]\nINFO  jepsen.util - 0\t:fail\t:cas\t[nil 1]\n";
    let log = files.write("etcd.log", log);
    let native = &files.name("native");
    let result = convert(&["--to", "native", "--model", "cas-register", "--init", "nil", &log, native]);
    assert_eq!(stdout(&result), "");
    assert_eq!(stderr(&result), "");
    assert_eq!(result.status.code(), Some(SUCCESS));

    // In this format, a failed cas has found another value. That is impossible here, since the register is nil.
    for arguments in [&["--model", "cas-register", &log][..], &[native]] {
        assert_eq!(check(arguments).exit_code, Some(VIOLATION), "{arguments:?}");
    }

    assert_eq!(
        check(&["--failed-cas", "not-done", native]).exit_code,
        Some(UNKNOWN),
        "nothing has succeeded"
    );
}

#[test]
fn a_porcupine_history_survives_conversion_to_native_and_back() {
    let files = Files::new();
    let native = &files.name("native");
    let kv = "{:process 0, :type :invoke, :f :get, :key \"k\", :value nil}\n{:process 0, :type :ok, :f :get, :key \"k\", :value \"\"}\n";
    let kv = files.write("kv.txt", kv);
    assert!(convert(&["--format", "porcupine-kv", "--to", "native", &kv, native]).status.success());
    assert_eq!(check(&[native]), Checked::new(format!("{native}\ttrue\n"), SUCCESS));

    let back = convert(&["--to", "porcupine-kv", native]);
    assert!(stdout(&back).ends_with(":f :get, :value \"\", :key \"k\"}\n"), "{}", stdout(&back));
}

#[test]
fn independent_keys_are_checked_as_separate_objects() {
    let files = Files::new();
    let op = |process: u64, f: &str, argument: &str, returned: &str| {
        format!(
            "{{:process {process}, :type :invoke, :f :{f}, :value {argument}}}\n{{:process {process}, :type :ok, :f :{f}, :value {returned}}}\n"
        )
    };

    let good = op(0, "write", "[:x 1]", "[:x 1]") + &op(0, "read", "[:y nil]", "[:y nil]");
    let good = good + &op(1, "cas", "[:x [1 2]]", "[:x [1 2]]") + &op(0, "read", "[:x nil]", "[:x 2]");
    let good = files.write("good.edn", good);
    let bad = op(0, "write", "[:x 1]", "[:x 1]") + &op(0, "read", "[:y nil]", "[:y 1]");
    let bad = files.write("bad.edn", bad);
    let expected = format!("{good}\ttrue\n{bad}\tfalse\n");
    assert_eq!(check(&["--model", "cas-register", &good, &bad]), Checked::new(expected, VIOLATION));

    let explanation = check(&["--model", "register", "--explain", &bad]).stdout;
    assert_contains(&explanation, "no order of key :y explains line 4");

    // The key can also be a field of its own.
    let key_field = "{\"process\": 0, \"type\": \"invoke\", \"f\": \"add\", \"key\": 1, \"value\": 7}
        {\"process\": 0, \"type\": \"ok\", \"f\": \"add\", \"key\": 1, \"value\": 7}
        {\"process\": 0, \"type\": \"invoke\", \"f\": \"read\", \"key\": 2}
        {\"process\": 0, \"type\": \"ok\", \"f\": \"read\", \"key\": 2, \"value\": []}";
    let key_field = files.write("beside.json", key_field);
    assert_eq!(check(&["--model", "set", &key_field]).exit_code, Some(SUCCESS));

    let minimized = &files.name("small.edn");
    assert_eq!(check(&["--model", "cas-register", "--minimize", minimized, &bad]).exit_code, Some(VIOLATION));
    assert_eq!(
        check(&["--model", "cas-register", minimized]).exit_code,
        Some(VIOLATION),
        "the minimized history is a violation"
    );
}

#[test]
fn session_guarantees_are_checked_by_version() {
    let files = Files::new();
    let op = |process: u64, f: &str, returned: &str| {
        format!(
            "{{:process {process}, :type :invoke, :f :{f}, :key :x, :value nil}}\n{{:process {process}, :type :ok, :f :{f}, :key :x, :value {returned}}}\n"
        )
    };

    let good = files.write("good.edn", op(0, "write", "1") + &op(0, "read", "[1]"));
    let bad = files.write("bad.edn", op(0, "write", "1") + &op(0, "read", "[]"));
    let twice = files.write("twice.edn", op(0, "write", "1") + &op(1, "write", "1"));
    let expected = format!(
        "{good}\ttrue\n{bad}\tfalse\n  not read your writes: line 3 does not cover line 1, although line 1 requires it\n"
    );
    assert_eq!(
        check(&["--model", "versioned-sessions", "--explain", &good, &bad, &twice]),
        Checked::new(expected, BAD_INPUT)
    );

    let errors = stderr(&output(&["check", "--model", "versioned-sessions", &twice]));
    assert_contains(&errors, "twice.edn: line 3: installs the same version as line 1");
}

#[test]
fn a_malformed_file_fails_with_its_line_number() {
    let files = Files::new();
    let entry = "{:process 0, :type :invoke, :f :read, :value nil}\n";
    for (name, bytes, line) in [
        ("utf8.edn", [entry.as_bytes(), b"{:process 1\xff}"].concat(), "line 2: this is not UTF-8"),
        (
            "deep.edn",
            [entry, "\n", &"[".repeat(5_000_000)].concat().into_bytes(),
            "line 3: values are nested",
        ),
        ("nul.edn", [entry, "\0\n"].concat().into_bytes(), "line 2: "),
        ("empty.jsonl", REGISTER.lines().next().unwrap().into(), "line 1: there are no operations"),
        ("empty.txt", b"-----\n=====\n".to_vec(), "line 1: there are no operations"),
        ("cut.plume", b"w(0,1,0,0)\nw(0,2,0,".to_vec(), "line 2: an entry needs to be `w(KEY"),
        ("cut.json", b"[[{\"events\": [], \"committed\": true}\n".to_vec(), "line 2: invalid JSON"),
        ("cut.jsonl", [REGISTER, "{\"p\": 0"].concat().into_bytes(), "line 4: invalid JSON"),
    ] {
        let file = files.write(name, bytes);
        let result = output(&["check", "--model", "register", &file]);
        let transactions = output(&["check", "--model", "rw-register", &file]);
        assert_eq!(stdout(&result), "", "{name}");
        assert_eq!(result.status.code(), Some(BAD_INPUT), "{name}");
        assert_eq!(transactions.status.code(), Some(BAD_INPUT), "{name}");
        let errors = stderr(&transactions);
        assert!(errors.contains(&format!("{file}: {line}")), "{line} is not in {errors}");
    }
}

#[test]
fn a_byte_order_mark_crlf_and_nemesis_entries_are_accepted() {
    let files = Files::new();
    let invocation = "{:process 0, :type :invoke, :f :read, :value nil}\n";
    let entry = format!("{invocation}{}", invocation.replace(":invoke", ":ok"));
    let marked = format!("\u{feff}{}", entry.replace('\n', "\r\n"));
    assert_eq!(check(&["--model", "register", &files.write("marked.edn", marked)]).exit_code, Some(SUCCESS));

    let nemesis =
        format!("{{:process :nemesis, :type :info, :f :kill, :value {{\"n1\" 0.5}}, :time 1.5}}\n{entry}");
    assert_eq!(
        check(&["--model", "register", &files.write("nemesis.edn", nemesis)]).exit_code,
        Some(SUCCESS)
    );
}
