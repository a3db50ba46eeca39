//! Tests `quorate ring` on lists of nodes.

use std::fs;

use serde_json::Value;

use super::common::{Files, assert_contains, output, output_for, stderr, stdout, success};

const FOUR: &str = "cache-1 weight=2 in=north/r1 # the large one\ncache-2 in=north/r2\ncache-3 in=south/r1\ncache-4 in=south/r2\n";

/// The output of a successful call.
fn said(arguments: &[&str]) -> String {
    success("ring", arguments)
}

fn json(arguments: &[&str]) -> Value {
    serde_json::from_str(&said(&[arguments, &["--json"]].concat())).unwrap()
}

#[test]
fn keys_are_placed_whatever_the_order_and_the_form_of_the_list() {
    let lists = Files::new();
    let text = lists.write("four.txt", FOUR);
    let turned: Vec<_> = FOUR.lines().rev().collect();
    let turned = lists.write("turned.txt", turned.join("\n"));
    let toml = lists.write(
        "four.toml",
        "[[node]]\nname = \"cache-2\"\n[[node]]\nname = \"cache-1\"\nweight = 2\n[[node]]\nname = \"cache-3\"\n[[node]]\nname = \"cache-4\"\n",
    );
    let placed = said(&["place", &text, "user:1", "user:2", "user:3"]);
    assert_eq!(placed, "user:1\tcache-4\nuser:2\tcache-1\nuser:3\tcache-1\n");
    assert_eq!(said(&["place", &turned, "user:1", "user:2", "user:3"]), placed);
    assert_eq!(said(&["place", &toml, "user:1", "user:2", "user:3"]), placed);

    assert_eq!(stdout(&output_for(&["ring", "place", &text], "user:1\nuser:2\nuser:3")), placed);
}

#[test]
fn copies_keep_out_of_each_other_s_domains_and_it_is_said_if_they_are_too_few() {
    let lists = Files::new();
    let list = lists.write("four.txt", FOUR);
    for by in ["ring", "hrw", "slots"] {
        let line = json(&["place", &list, "user:1", "--copies", "2", "--strict", "0", "--by", by]);
        let nodes: Vec<_> =
            line["nodes"].as_array().unwrap().iter().map(|node| node.as_str().unwrap()).collect();
        let north = nodes.iter().filter(|node| ["cache-1", "cache-2"].contains(node)).count();
        assert_eq!((nodes.len(), north, &line["shortfall"]), (2, 1, &Value::from(0)), "{by}: {line}");
    }
    let short = output(&["ring", "place", &list, "user:1", "--copies", "3", "--strict", "0"]);
    assert_eq!(short.status.code(), Some(1));
    assert_contains(&stderr(&short), "replicas are missing for 1 of the keys");

    let whole = json(&["place", &list, "user:1", "--copies", "3", "--positional"]);
    let down = whole["nodes"][1].as_str().unwrap();
    let one_down = json(&["place", &list, "user:1", "--copies", "3", "--positional", "--down", down]);
    assert_eq!((&one_down["nodes"][0], &one_down["nodes"][2]), (&whole["nodes"][0], &whole["nodes"][2]));
    assert_ne!(one_down["nodes"][1], whole["nodes"][1]);
}

#[test]
fn a_plan_tells_what_moves_and_in_which_waves() {
    let lists = Files::new();
    let before = lists.write("before.txt", "a\nb\nc\n");
    let after = lists.write("after.txt", "a\nb\nc\nd\n");
    let plan = json(&["plan", &before, &after, "--by", "slots", "--slots", "12"]);
    assert_eq!((&plan["moved"], &plan["minimum"], &plan["moves"]), (&0.25.into(), &0.25.into(), &3.into()));
    assert_eq!((&plan["nodes"]["d"]["gets"], &plan["nodes"]["a"]["gets"]), (&0.25.into(), &0.0.into()));
    assert_eq!(plan["waves"].as_array().unwrap().len(), 4);

    let ring = json(&["plan", &before, &after, "--copies", "2"]);
    let gets = |node: &str| ring["nodes"][node]["gets"].as_f64().unwrap_or(0.0);
    assert!(
        (gets("a") + gets("b") + gets("c")).abs() < 1e-9 && (0.15..0.35).contains(&gets("d")),
        "{}",
        ring["nodes"]
    );

    let told = said(&["plan", &before, &after, "--by", "slots", "--slots", "4", "--moves"]);
    assert!(
        told.contains("slots: 25.00 % of all replicas move; the minimum for a perfect balance is 25.00 %"),
        "{told}"
    );
    assert!(told.contains("wave 1\n  copy slot "), "{told}");
    let rest = said(&["plan", &before, &after, "--by", "mod-n", "--keys", "10000"]);
    assert!(rest.contains("of 10,000 keys move; the minimum for a perfect balance is 25.00 %"), "{rest}");
}

#[test]
fn balance_is_exact_or_says_of_how_many_keys_it_is() {
    let lists = Files::new();
    let list = lists.write("four.txt", FOUR);
    let picture = lists.path("shares.svg");
    let told = said(&["balance", &list, "--svg", picture.to_str().unwrap()]);
    assert!(
        told.starts_with("ring, 4 nodes: exact shares of all hashes\nnode     weight    share     fair"),
        "{told}"
    );
    let svg = fs::read_to_string(picture).unwrap();
    assert!(svg.starts_with("<svg ") && svg.matches("<g>").count() == 4, "{svg}");

    let answer = json(&["balance", &list, "--by", "hrw", "--keys", "100000"]);
    assert_eq!((&answer["keys"], &answer["nodes"][0]["fair"]), (&100_000.into(), &0.4.into()));
    let deviation = answer["balance"]["deviation"].as_f64().unwrap();
    assert!(deviation < 0.02, "{answer}");
}

/// Known properties of the algorithms: the remainder moves n of n + 1 keys, and consistent hashing 1 of
/// n + 1. The shares of virtual nodes deviate by one over the square root of their number.
#[test]
fn comparing_shows_what_is_claimed() {
    let answer = json(&["compare", "--nodes", "10", "--keys", "20000"]);
    assert_eq!(answer["minimum"].as_f64().map(|part| (part * 1e6).round()), Some(90_909.0));
    let rows = answer["algorithms"].as_array().unwrap();
    assert_eq!(rows.len(), 8);
    for row in rows {
        let (moved, needless) = (row["moved"].as_f64().unwrap(), row["needless"].as_f64().unwrap());
        match row["algorithm"].as_str().unwrap() {
            "mod-n" => assert!((0.90..0.92).contains(&moved), "{row}"),
            "maglev" => assert!((0.08..0.10).contains(&moved) && needless < 0.01, "{row}"),
            // The standard deviation of a new node's share on a ring is 0.0072.
            "ring" => assert!((0.055..0.127).contains(&moved) && needless == 0.0, "{row}"),
            _ => assert!((0.08..0.10).contains(&moved) && needless == 0.0, "{row}"),
        }
    }
    for row in answer["virtual_nodes"].as_array().unwrap() {
        let (is, expected) = (row["deviation"].as_f64().unwrap(), row["expected"].as_f64().unwrap());
        assert!((0.75..1.25).contains(&(is / expected)), "{row}");
    }
}

#[test]
fn what_cannot_be_done_is_told_with_its_line() {
    let lists = Files::new();
    let refused = |arguments: &[&str], told: &str| {
        let output = output(&[&["ring"], arguments].concat());
        assert_eq!(output.status.code(), Some(3), "{arguments:?}");
        assert!(stderr(&output).contains(told), "{arguments:?}: {}", stderr(&output));
    };
    let twice = lists.write("twice.txt", "a\nb\na\n");
    refused(&["place", &twice, "key"], "line 3: the node \"a\" is already in line 1");
    let zero = lists.write("zero.toml", "[[node]]\nname = \"a\"\nweight = 0\n");
    refused(&["place", &zero, "key"], "line 3: a weight must be at least 1");
    let list = lists.write("two.txt", "a weight=2\nb\n");
    refused(&["place", &list, "key", "--by", "anchor"], "this table takes nodes of weight 1 only");
    refused(&["place", &list, "key", "--by", "maglev", "--size", "8"], "8");
    refused(&["place", &list, "key", "--even", "0"], "the node \"a\" has no failure domain at level 0");
    refused(&["place", &list, "key", "--copies", "0"], "the replication factor must be at least 1");
    refused(&["place", &list, "key", "--down", "c"], "--down c: there is no node of that name");
    refused(&["plan", &list, &list, "--per-node", "0"], "--per-node: a move limit must not be 0");
    let empty = lists.write("empty.txt", "# nobody\n");
    refused(&["place", &empty, "key"], "there are no nodes");
    refused(&["place", "no-such-list", "key"], "no-such-list: ");
}

#[test]
fn lists_may_come_from_editors_and_spreadsheets() {
    let lists = Files::new();
    let plain = lists.write("plain.txt", "cache-1 weight=2\ncache-2\n");
    let keys = ["user:1", "user:2", "user:3", "user:4"];
    let placed = said(&[&["place", &plain], &keys[..]].concat());
    for (name, text) in [
        ("marked.txt", "\u{feff}cache-1 weight=2\r\ncache-2\r\n"),
        ("nodes.csv", "name,weight\ncache-1,2\ncache-2,1\n"),
        ("nodes.toml", "\u{feff}[[node]]\nname = \"cache-1\"\nweight = 2\n[[node]]\nname = \"cache-2\"\n"),
    ] {
        let list = lists.write(name, text);
        assert_eq!(said(&[&["place", &list], &keys[..]].concat()), placed, "{name}");
    }
}

#[test]
fn keys_are_placed_as_other_programs_do() {
    let lists = Files::new();
    let list = lists.write("nodes.txt", "10.0.1.1:11211\n10.0.1.2:11211\n10.0.1.3:11212\n10.0.1.4:11211\n");
    // libmemcached 1.1.4 places them so.
    for (dialect, servers) in [("libmemcached", PLAIN), ("libmemcached-weighted", WEIGHTED)] {
        let placed = said(&["place", &list, "--by", dialect, "user:0", "user:1", "user:2", "user:3"]);
        let found: Vec<_> =
            placed.lines().filter_map(|line| line.split("\t10.0.1.").nth(1)?.chars().next()).collect();
        assert_eq!(found, servers.chars().collect::<Vec<_>>(), "{dialect}");
    }
    for dialect in ["libketama", "spymemcached", "twemproxy", "envoy-ring", "envoy-maglev"] {
        assert!(
            said(&["place", &list, "--by", dialect, "user:0"]).starts_with("user:0\t10.0.1."),
            "{dialect}"
        );
    }
}

const PLAIN: &str = "1241";
const WEIGHTED: &str = "1324";

#[test]
fn rings_and_plans_past_a_limit_are_rejected_before_they_are_built() {
    let lists = Files::new();
    let four = lists.write("four.txt", FOUR);
    let heavy = |weight: u32| {
        lists.write(&format!("{weight}.txt"), format!("a weight={weight}\nb weight={weight}\nc"))
    };
    let (uneven, large, huge) = (heavy(10_000), heavy(60_000), heavy(1_000_000));
    let (old, new) = (lists.write("old.txt", "a"), lists.write("new.txt", "b"));
    for (arguments, why) in [
        (&["plan", &large, &four][..], "moves; the limit is"),
        (&["plan", &large, &large], "tokens; the limit is"),
        (&["plan", &uneven, &uneven, "--copies", "3"], "uneven weights"),
        (&["plan", &old, &new, "--by", "slots", "--slots", "66000"], "waves; the limit is"),
        (&["balance", &large, "--tokens", "1000"], "tokens; the limit is"),
    ] {
        let rejected = output(&[&["ring"], arguments].concat());
        assert!(
            rejected.status.code() == Some(3) && stderr(&rejected).contains(why),
            "{}",
            stderr(&rejected)
        );
    }
    let compared = json(&["compare", &huge, &four, "--keys", "10", "--size", "7", "--slots", "8"]);
    assert!(
        compared["algorithms"][0]["refused"].is_string() && compared["algorithms"][1]["moved"].is_number()
    );
    assert_eq!(compared["virtual_nodes"], serde_json::json!([]));
}

#[test]
fn byte_order_marks_do_not_rename_nodes() {
    let lists = Files::new();
    let joined = lists.write("joined.txt", FOUR.replace("cache-3", "\u{feff}cache-3"));
    assert_eq!(said(&["balance", &joined]), said(&["balance", &lists.write("four.txt", FOUR)]));
    let glued = output(&["ring", "balance", &lists.write("glued.txt", "a\nb\u{feff}c\n")]);
    assert_contains(&stderr(&glued), "line 2: \"b\\u{feff}c\" contains an invisible");
}

#[test]
fn servers_may_be_written_with_their_weights_as_twemproxy_and_libmemcached_do() {
    let lists = Files::new();
    let keys: Vec<_> = (0..50).map(|number| format!("user:{number}")).collect();
    let keys: Vec<_> = keys.iter().map(String::as_str).collect();
    let place =
        |by, list: &str| said(&[&["place", "--by", by, &lists.write("list", list)], &keys[..]].concat());

    let weighted = "10.0.0.1:11211:3\n10.0.0.1:11212:1\n";
    for by in ["twemproxy", "libmemcached-weighted"] {
        assert_eq!(place(by, weighted), place(by, "10.0.0.1:11211 weight=3\n10.0.0.1:11212\n"), "{by}");
    }
    assert_contains(&place("ring", weighted), "10.0.0.1:11211:3");

    let pool = "  servers:\n   - 10.0.0.1:11211:3 one\n   - \"10.0.0.1:11212:1 two\" # small\n";
    assert_eq!(place("twemproxy", pool), place("twemproxy", "one weight=3\ntwo\n"));
}

#[test]
fn a_twemproxy_server_that_would_be_misread_is_rejected() {
    let lists = Files::new();
    for (name, list, error) in [
        ("twice.txt", "a:11211:2 weight=3", "weight is given twice"),
        ("pools.txt", "alpha:\n  servers:\n   - a:11211:1", "list only the servers of one pool"),
        ("alias.txt", "a:11211:1 a:11211", "ends in :11211"),
        ("list.toml", "[[node]]\nname = \"a:11211:2\"", "write name = \"a:11211\" and weight = 2"),
    ] {
        let rejected = output(&["ring", "place", "--by", "twemproxy", &lists.write(name, list), "key"]);
        assert_eq!(rejected.status.code(), Some(3), "{name}");
        assert_contains(&stderr(&rejected), error);
    }
}
