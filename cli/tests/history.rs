//! Tests `quorate history` on files.

use crate::{
    common::{Files, assert_contains, output, stderr, stdout},
    exit_code::{BAD_INPUT, FAILURE, SUCCESS},
};

const HISTORY: &str = "\
{:process 0, :type :invoke, :f :write, :value 1}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 2, :type :invoke, :f :cas, :value [1 2]}
{:process 1, :type :ok, :f :read, :value 1}
{:process 0, :type :info, :f :write, :value 1}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 2, :type :fail, :f :cas, :value [1 2]}
";

#[test]
fn stats_counts_operations_processes_and_concurrency() {
    let files = Files::new();
    let file = files.write("history.edn", HISTORY);
    let result = output(&["history", "stats", &file]);
    assert_eq!(result.status.code(), Some(SUCCESS), "{}", stderr(&result));

    let expected = format!(
        "{file}
  operations   4: 1 returned, 1 failed, 2 pending
               1 cas, 2 read, 1 write
  processes    3
  concurrent   2, or 3 with pending operations
"
    );
    assert_eq!(stdout(&result), expected);

    let json = output(&["history", "stats", "--json", &file]);
    let line: serde_json::Value = serde_json::from_slice(&json.stdout).unwrap();
    assert_eq!(line["operations"], 4);
    assert_eq!(line["by_operation"]["read"], 2);

    let twice =
        files.write("twice.edn", HISTORY.replace(":process 2, :type :fail", ":process 1, :type :invoke"));
    let result = output(&["history", "stats", &twice, &file]);
    assert_eq!(result.status.code(), Some(BAD_INPUT));
    assert_eq!(stdout(&result), expected);
    assert_contains(&stderr(&result), "twice.edn: line 7: this process already has an open operation");
}

#[test]
fn converting_a_history_and_back_changes_nothing() {
    let files = Files::new();
    let file = files.write("history.edn", HISTORY);
    for format in ["json", "etcd", "edn"] {
        let converted = &files.name(format);
        assert_eq!(
            output(&["history", "convert", "--to", format, &file, converted]).status.code(),
            Some(SUCCESS)
        );
        let back = output(&["history", "convert", "--format", format, "--to", "edn", converted]);
        assert_eq!(stdout(&back), HISTORY.to_owned(), "{format}");
        assert_eq!(back.status.code(), Some(SUCCESS), "{format}");
    }
}

#[test]
fn convert_fails_if_the_format_cannot_represent_an_entry() {
    let files = Files::new();
    let with_keyword =
        files.write("word.edn", format!("{HISTORY}{{:process 9, :type :invoke, :f :x, :value :y}}\n"));
    let out = files.path("out");
    let result = output(&["history", "convert", "--to", "json", &with_keyword, out.to_str().unwrap()]);
    assert_eq!(result.status.code(), Some(FAILURE));
    assert_contains(&stderr(&result), "line 8: the format cannot represent this entry");
    assert!(!out.exists());

    let with_key = files.write("key.edn", "{:process 9, :type :invoke, :f :get, :value nil, :key 1}\n");
    assert_eq!(output(&["history", "convert", "--to", "etcd", &with_key]).status.code(), Some(FAILURE));

    let json = output(&["history", "convert", "--to", "json", &with_key]);
    assert_eq!(
        stdout(&json),
        "{\"process\": 9, \"type\": \"invoke\", \"f\": \"get\", \"value\": null, \"key\": 1}\n"
    );
}
