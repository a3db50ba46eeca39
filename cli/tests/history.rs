//! Tests `quorate history` on files.

use crate::common::{Files, assert_contains, output, stderr, stdout};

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
fn what_a_history_holds_is_counted() {
    let folder = Files::new();
    let file = folder.write("history.edn", HISTORY);
    let told = output(&["history", "stats", &file]);
    assert_eq!(told.status.code(), Some(0), "{}", stderr(&told));
    let expected = format!(
        "{file}
  operations   4: 1 returned, 1 failed, 2 pending
               1 cas, 2 read, 1 write
  processes    3
  concurrent   2, or 3 with pending operations
"
    );
    assert_eq!(stdout(&told), expected);
    let json = output(&["history", "stats", "--json", &file]);
    let line: serde_json::Value = serde_json::from_slice(&json.stdout).unwrap();
    assert_eq!((&line["operations"], &line["by_operation"]["read"]), (&4.into(), &2.into()));

    let twice =
        folder.write("twice.edn", HISTORY.replace(":process 2, :type :fail", ":process 1, :type :invoke"));
    let told = output(&["history", "stats", &twice, &file]);
    assert_eq!((told.status.code(), stdout(&told)), (Some(3), expected));
    assert_contains(&stderr(&told), "twice.edn: line 7: this process already has an open operation");
}

#[test]
fn a_history_is_converted_there_and_back() {
    let folder = Files::new();
    let file = folder.write("history.edn", HISTORY);
    for format in ["json", "etcd", "edn"] {
        let there = folder.path(format);
        let there = there.to_str().unwrap();
        assert_eq!(output(&["history", "convert", "--to", format, &file, there]).status.code(), Some(0));
        let back = output(&["history", "convert", "--format", format, "--to", "edn", there]);
        assert_eq!((stdout(&back), back.status.code()), (HISTORY.to_owned(), Some(0)), "{format}");
    }
}

#[test]
fn what_a_format_cannot_hold_is_not_lost() {
    let folder = Files::new();
    let word =
        folder.write("word.edn", format!("{HISTORY}{{:process 9, :type :invoke, :f :x, :value :y}}\n"));
    let out = folder.path("out");
    let told = output(&["history", "convert", "--to", "json", &word, out.to_str().unwrap()]);
    assert_eq!(told.status.code(), Some(1));
    assert_contains(&stderr(&told), "line 8: the format cannot represent this entry");
    assert!(!out.exists());
    let key = folder.write("key.edn", "{:process 9, :type :invoke, :f :get, :value nil, :key 1}\n");
    assert_eq!(output(&["history", "convert", "--to", "etcd", &key]).status.code(), Some(1));
    let json = output(&["history", "convert", "--to", "json", &key]);
    assert_eq!(
        stdout(&json),
        "{\"process\": 9, \"type\": \"invoke\", \"f\": \"get\", \"value\": null, \"key\": 1}\n"
    );
}
