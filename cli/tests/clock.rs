//! Tests `quorate clock` with typed clocks and exported logs.

use std::{fmt::Write as _, fs};

use quorate_subjects::browse;

use crate::{
    common::{Files, NOT_FOUND, assert_contains, output, stderr, stdout},
    exit_code::{BAD_INPUT, SUCCESS, VIOLATION},
};

/// A valid log, in which alice sends a message to bob and gets a reply.
const PING: &str = "\
asks
alice {\"alice\": 1}
hears <alice> & \"answers\"
bob {\"alice\": 1, \"bob\": 1}
hears bob
alice {\"alice\": 2, \"bob\": 1}
";

#[test]
fn compare_prints_the_relation_and_the_entries_that_differ() {
    let compare = |left: &str, right: &str| {
        let output = output(&["clock", "compare", left, right]);
        assert_eq!(output.status.code(), Some(SUCCESS), "{}", stderr(&output));
        stdout(&output)
    };
    assert_eq!(
        compare("{a:3, b:1}", r#"{"a": 2, "b": 1, "c": 4}"#),
        "concurrent: each has seen events that the other has not, so neither happened before the other\n  \
         the first has seen event 3 of a, and the second only the first 2\n  \
         the second has seen events 1 to 4 of c, and the first none\n"
    );
    assert_eq!(
        compare("a:1 b:2", "a=1,b=4"),
        "before: the second has seen all events of the first, and more\n  \
         the second has seen events 3 to 4 of b, and the first only the first 2\n"
    );
    assert!(compare("{a:1}", "{}").starts_with("after: "));
    assert_eq!(
        compare("a:1 b:2", "{b:2, a:1}"),
        "equal: they have seen the same events\n  each has 3 events\n"
    );

    let json = output(&["clock", "compare", "--json", "a:1", "b:2"]);
    let line: serde_json::Value = serde_json::from_slice(&json.stdout).unwrap();
    let expected = serde_json::json!({
        "relation": "concurrent", "left": {"a": 1}, "right": {"b": 2},
        "left_lacks": [{"actor": "b", "first": 1, "last": 2}],
        "right_lacks": [{"actor": "a", "first": 1, "last": 1}],
    });
    assert_eq!(line, expected);
}

#[test]
fn an_invalid_clock_is_reported_with_its_column() {
    let result = output(&["clock", "compare", "{a:1}", "{a:1, b:x}"]);
    assert_eq!(result.status.code(), Some(BAD_INPUT));
    assert_eq!(stdout(&result), "");
    assert!(stderr(&result).starts_with("error: the second clock: column 9: "), "{}", stderr(&result));
    assert_contains(&stderr(&result), "hint: write a clock as {a:1, b:2}");
}

#[test]
fn logs_exported_by_the_simulator_have_valid_clocks() {
    let files = Files::new();
    let mut events = 0;
    for (machine, seed) in [("raft", "0"), ("kv", "2"), ("raft", "1"), ("kv", "3")]
        .into_iter()
        .take(quorate_sim::depth::scaled(4))
    {
        let log = files.write(&format!("{machine}-{seed}.log"), "");
        let sim = output(&["sim", machine, "--seeds", "1", "--first", seed, "--export", &log]);
        assert!(sim.status.success(), "{}", stderr(&sim));

        let checked = output(&["clock", "check", "--json", &log]);
        assert_eq!(checked.status.code(), Some(SUCCESS), "{}{}", stdout(&checked), stderr(&checked));

        let line: serde_json::Value = serde_json::from_slice(&checked.stdout).unwrap();
        assert_eq!(line["sound"], true, "{line}");

        let event_count = line["executions"][0]["events"].as_u64().unwrap();
        // The log has a header of two lines, and two lines per event.
        assert_eq!(event_count, fs::read_to_string(&log).unwrap().lines().count() as u64 / 2 - 1);

        events += event_count;
    }

    println!("{events} events");
    assert!(events > 500);
}

#[test]
fn invalid_clocks_and_unreadable_logs_have_different_exit_codes() {
    let files = Files::new();
    let valid = files.write("sound.log", PING);
    let skips = files.write("skips.log", PING.replace("{\"alice\": 2", "{\"alice\": 3"));
    let result = output(&["clock", "check", &valid, &skips]);
    let expected = format!(
        "{valid}\ttrue\n  3 events at 2 hosts, 2 messages\n\
         {skips}\tfalse\n  3 events at 2 hosts, 2 messages\n  line 6: event 3 of alice comes where event 2 is next\n"
    );
    assert_eq!(result.status.code(), Some(VIOLATION));
    assert_eq!(stdout(&result), expected);

    let cut = files.write("cut.log", PING.replace(", \"bob\": 1}\nhears", ", \"bob\": 1\nhears"));
    let bytes = files.path("bytes.log");
    fs::write(&bytes, b"asks\nalice {\"alice\": 1}\n\xff\n").unwrap();

    for (file, expected) in [
        (cut.as_str(), "cut.log: line 4: column 26: `}` is missing"),
        (bytes.to_str().unwrap(), "bytes.log: line 3: this is not UTF-8"),
        ("nowhere.log", &format!("nowhere.log: {NOT_FOUND}")),
    ] {
        for command in ["check", "draw"] {
            let result = output(&["clock", command, file]);
            assert_eq!(result.status.code(), Some(BAD_INPUT), "{file}");
            assert_eq!(stdout(&result), "", "{file}");
            assert_contains(&stderr(&result), expected);
        }
    }
}

#[test]
fn a_diagram_shows_every_event_and_message() {
    let files = Files::new();
    let log = files.write("ping.log", PING);
    let out = files.path("ping.svg");
    let drawn = output(&["clock", "draw", &log, "-o", out.to_str().unwrap()]);
    assert_eq!(drawn.status.code(), Some(SUCCESS));
    assert_eq!(stderr(&drawn), "");

    let svg = fs::read_to_string(&out).unwrap();
    assert_eq!(stdout(&output(&["clock", "draw", &log])), svg);

    for (expected, count) in [("<circle", 3), ("<g class=\"message", 2), ("<title>", 3), ("class=\"name", 2)]
    {
        assert_eq!(svg.matches(expected).count(), count, "{expected}");
    }

    assert!(svg.contains(
        "<title>bob:1 hears &lt;alice&gt; &amp; &quot;answers&quot;\n{alice:1, bob:1}\nline 4</title>"
    ));
}

#[test]
fn a_diagram_marks_an_invalid_clock() {
    let files = Files::new();
    let broken = files.write("broken.log", PING.replace("{\"alice\": 2", "{\"alice\": 3"));
    let drawn = output(&["clock", "draw", &broken]);
    assert_eq!(drawn.status.code(), Some(SUCCESS));
    assert!(stderr(&drawn).contains("line 6: event 3 of alice comes where event 2 is next"));
    assert_eq!(stdout(&drawn).matches("class=\"row bad\"").count(), 1);
}

#[test]
fn the_execution_option_selects_one_of_several_executions() {
    let files = Files::new();
    let two = files.write("two.log", format!("=== one ===\n{PING}=== other ===\nends\nz {{\"z\": 1}}\n"));
    let drawn = output(&["clock", "draw", "--execution", "2", &two]);
    assert_contains(&stderr(&drawn), "this is execution 2 of 2");
    assert_eq!(stdout(&drawn).matches("<circle").count(), 1);
    let drawn = output(&["clock", "draw", "--execution", "3", &two]);
    assert_eq!(drawn.status.code(), Some(BAD_INPUT));
    assert_contains(&stderr(&drawn), "there is no execution 3");
}

/// The picture is a valid XML file, even if names and texts contain markup.
#[test]
#[ignore = "needs Chromium"]
fn a_browser_shows_the_picture() {
    let files = Files::new();
    let log = "]]></title><script>\u{1}\u{202e}\n</svg>&\" {\"</svg>&\\\"\": 1}\n";
    let log = files.write("hostile.log", format!("{PING}{log}"));
    let drawn = output(&["clock", "draw", &log]);
    assert_eq!(drawn.status.code(), Some(SUCCESS));
    assert_eq!(stderr(&drawn), "");

    let mut encoded = String::new();
    for byte in drawn.stdout {
        write!(encoded, "%{byte:02x}").unwrap();
    }

    let page = format!(
        "<body><img src=\"data:image/svg+xml,{encoded}\" onerror=\"document.body.dataset.error = 1\" \
         onload=\"document.body.dataset.drawn = this.naturalWidth > 300\"></body>"
    );
    let dom = browse("clock-picture", &page, "").expect("this test needs Chromium");
    assert!(dom.contains("data-drawn=\"true\""), "the picture is not drawn");
}

#[test]
fn the_logs_of_single_processes_get_a_hint_to_check_them_as_one() {
    let client = "client {\"client\":1}\nsend\nclient {\"client\":2, \"server\":1}\nreceive\n";
    let server = "server {\"client\":1, \"server\":1}\nreply\n";
    let files = Files::new();

    let separate = output(&[
        "clock",
        "check",
        &files.write("client-Log.txt", client),
        &files.write("server-Log.txt", server),
    ]);
    assert_eq!(separate.status.code(), Some(VIOLATION));
    assert_eq!(stderr(&separate).matches("check them as one: cat ").count(), 1, "{}", stderr(&separate));

    let together = output(&["clock", "check", &files.write("run.log", [client, server].concat())]);
    assert_eq!(together.status.code(), Some(SUCCESS));

    let invalid = [client, server].concat().replacen("\"server\":1", "\"server\":2", 1);
    let invalid = output(&["clock", "check", &files.write("invalid.log", invalid)]);
    assert_eq!(invalid.status.code(), Some(VIOLATION));
    assert_eq!(stderr(&invalid), "");
}
