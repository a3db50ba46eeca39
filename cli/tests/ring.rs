//! Tests `quorate ring` on lists of nodes.

use std::fs;

use quorate_machine::Rng;
use quorate_sim::depth;
use serde_json::Value;

use crate::{
    common::{Files, assert_contains, output, output_for, stderr, stdout, success},
    exit_code::{BAD_INPUT, FAILURE},
};

const FOUR_NODES: &str = "cache-1 weight=2 in=north/r1 # the large one\ncache-2 in=north/r2\ncache-3 in=south/r1\ncache-4 in=south/r2\n";

/// The output of a successful call.
fn ring(arguments: &[&str]) -> String {
    success("ring", arguments)
}

fn json(arguments: &[&str]) -> Value {
    serde_json::from_str(&ring(&[arguments, &["--json"]].concat())).unwrap()
}

#[test]
fn placement_does_not_depend_on_the_order_or_format_of_the_list() {
    let lists = Files::new();
    let text = lists.write("four.txt", FOUR_NODES);
    let reversed: Vec<_> = FOUR_NODES.lines().rev().collect();
    let reversed = lists.write("turned.txt", reversed.join("\n"));
    let toml = lists.write(
        "four.toml",
        "[[node]]\nname = \"cache-2\"\n[[node]]\nname = \"cache-1\"\nweight = 2\n[[node]]\nname = \"cache-3\"\n[[node]]\nname = \"cache-4\"\n",
    );
    let placed = ring(&["place", &text, "user:1", "user:2", "user:3"]);
    assert_eq!(placed, "user:1\tcache-4\nuser:2\tcache-1\nuser:3\tcache-1\n");
    assert_eq!(ring(&["place", &reversed, "user:1", "user:2", "user:3"]), placed);
    assert_eq!(ring(&["place", &toml, "user:1", "user:2", "user:3"]), placed);

    assert_eq!(stdout(&output_for(&["ring", "place", &text], "user:1\nuser:2\nuser:3")), placed);
}

#[test]
fn replicas_are_in_different_failure_domains_or_reported_as_missing() {
    let lists = Files::new();
    let list = lists.write("four.txt", FOUR_NODES);
    for by in ["ring", "hrw", "slots"] {
        let line = json(&["place", &list, "user:1", "--copies", "2", "--strict", "0", "--by", by]);
        let nodes: Vec<_> =
            line["nodes"].as_array().unwrap().iter().map(|node| node.as_str().unwrap()).collect();
        let north = nodes.iter().filter(|node| ["cache-1", "cache-2"].contains(node)).count();
        assert_eq!(nodes.len(), 2, "{by}: {line}");
        assert_eq!(north, 1, "{by}: {line}");
        assert_eq!(&line["shortfall"], &Value::from(0), "{by}: {line}");
    }

    let short = output(&["ring", "place", &list, "user:1", "--copies", "3", "--strict", "0"]);
    assert_eq!(short.status.code(), Some(FAILURE));
    assert_contains(&stderr(&short), "replicas are missing for 1 of the keys");

    let all_up = json(&["place", &list, "user:1", "--copies", "3", "--positional"]);
    let down = all_up["nodes"][1].as_str().unwrap();
    let one_down = json(&["place", &list, "user:1", "--copies", "3", "--positional", "--down", down]);
    assert_eq!(one_down["nodes"][0], all_up["nodes"][0]);
    assert_eq!(one_down["nodes"][2], all_up["nodes"][2]);
    assert_ne!(one_down["nodes"][1], all_up["nodes"][1]);
}

#[test]
fn a_plan_lists_the_moves_in_waves() {
    let lists = Files::new();
    let before = lists.write("before.txt", "a\nb\nc\n");
    let after = lists.write("after.txt", "a\nb\nc\nd\n");
    let plan = json(&["plan", &before, &after, "--by", "slots", "--slots", "12"]);
    assert_eq!(plan["moved"], 0.25);
    assert_eq!(plan["minimum"], 0.25);
    assert_eq!(plan["moves"], 3);
    assert_eq!(plan["nodes"]["d"]["gets"], 0.25);
    assert_eq!(plan["nodes"]["a"]["gets"], 0.0);
    assert_eq!(plan["waves"].as_array().unwrap().len(), 4);

    let ring_plan = json(&["plan", &before, &after, "--copies", "2"]);
    let gets = |node: &str| ring_plan["nodes"][node]["gets"].as_f64().unwrap_or(0.0);
    assert!((gets("a") + gets("b") + gets("c")).abs() < 1e-9, "{}", ring_plan["nodes"]);
    assert!((0.15..0.35).contains(&gets("d")), "{}", ring_plan["nodes"]);

    let text = ring(&["plan", &before, &after, "--by", "slots", "--slots", "4", "--moves"]);
    assert_contains(
        &text,
        "slots: 25.00 % of all replicas move; the minimum for a perfect balance is 25.00 %",
    );
    assert_contains(&text, "wave 1\n  copy slot ");

    let modulo = ring(&["plan", &before, &after, "--by", "mod-n", "--keys", "10000"]);
    assert_contains(&modulo, "of 10,000 keys move; the minimum for a perfect balance is 25.00 %");
}

#[test]
fn a_plan_gives_two_new_nodes_mostly_different_slots() {
    let lists = Files::new();
    let before = lists.write("before.txt", "a\nb\nc\nd\ne\nf\n");
    let after = lists.write("after.txt", "a\nb\nc\nd\ne\nf\nx\ny\n");
    let plan = json(&["plan", &before, &after, "--by", "slots", "--slots", "200", "--copies", "2"]);

    let slots_of = |node: &str| -> Vec<&Value> {
        let steps = plan["waves"].as_array().unwrap().iter().flat_map(|wave| wave.as_array().unwrap());
        steps.filter(|step| step["node"] == node).map(|step| &step["region"]).collect()
    };
    let [first, second] = ["x", "y"].map(slots_of);
    let shared = first.iter().filter(|slot| second.contains(slot)).count();
    assert!(shared < first.len() / 2, "they share {shared} of {} slots", first.len());
}

const SIX_NODES: &str = "a in=z0\nb in=z0\nc in=z1\nd in=z1\ne in=z2\nf in=z2\n";

/// The share of the replicas of many keys that `ring place` puts on other nodes after a change of the list.
fn share_placed_elsewhere(before: &str, after: &str, options: &[&str]) -> f64 {
    // Similar keys are no random sample for twemproxy's hash function.
    let mut rng = Rng::new(0);
    let keys: Vec<String> = (0..1_000).map(|_| format!("{:x}", rng.draw())).collect();
    let keys: Vec<&str> = keys.iter().map(String::as_str).collect();
    let [old, new] = [before, after].map(|list| ring(&[&["place", list], options, &keys].concat()));

    let mut replicas = 0_u32;
    let mut moved = 0_u32;
    for (old, new) in old.lines().zip(new.lines()) {
        for node in new.split_whitespace().skip(1) {
            replicas += 1;
            if !old.split_whitespace().any(|old_node| old_node == node) {
                moved += 1;
            }
        }
    }
    f64::from(moved) / f64::from(replicas)
}

/// Asserts that a plan from `SIX_NODES` to each list moves what two runs of `ring place` show.
fn assert_plans_match_placements(options: &[&str], changed_lists: &[String]) {
    const PLAN_KEYS: &str = "2000";

    let lists = Files::new();
    let before = lists.write("before.txt", SIX_NODES);
    for text in changed_lists {
        let after = lists.write("after.txt", text);
        let plan = json(&[&["plan", &before, &after, "--keys", PLAN_KEYS], options].concat());
        let planned = plan["moved"].as_f64().unwrap();
        let placed = share_placed_elsewhere(&before, &after, options);

        // Four standard deviations of the difference between samples of 1,000 and of 2,000 keys.
        let share = f64::midpoint(planned, placed);
        let tolerance = 4.0 * (share * (1.0 - share) * (1.0 / 1_000.0 + 1.0 / 2_000.0)).sqrt();
        assert!((planned - placed).abs() <= tolerance, "{options:?}: {planned}, not {placed}, for\n{text}");
    }
}

fn lists_with_other_nodes() -> Vec<String> {
    let reversed: Vec<&str> = SIX_NODES.lines().rev().collect();
    vec![
        format!("{SIX_NODES}g in=z0\n"),
        SIX_NODES.replace("b in=z0\n", ""),
        SIX_NODES.replace("c in=z1", "x in=z1"),
        reversed.join("\n"),
    ]
}

fn list_with_another_weight() -> String {
    SIX_NODES.replace("c in=z1", "c weight=3 in=z1")
}

fn list_with_another_zone() -> String {
    SIX_NODES.replace("b in=z0", "b in=z1")
}

#[test]
fn a_plan_moves_what_place_shows_for_other_nodes_weights_and_zones() {
    let unweighted = ["jump", "jump-back", "mod-n", "libmemcached"];
    let weighted = [
        "ring",
        "hrw",
        "maglev",
        "libketama",
        "libmemcached-weighted",
        "spymemcached",
        "twemproxy",
        "envoy-ring",
        "envoy-maglev",
    ];

    for (index, algorithm) in unweighted.into_iter().chain(weighted).enumerate() {
        let mut lists = lists_with_other_nodes();
        lists.push(list_with_another_zone());
        if weighted.contains(&algorithm) {
            lists.push(list_with_another_weight());
        }

        // The quick tier takes one change for each algorithm.
        if !depth::is_full() {
            lists = vec![lists.swap_remove(index % lists.len())];
        }
        assert_plans_match_placements(&["--by", algorithm, "--size", "1009"], &lists);
    }
}

#[test]
fn a_plan_with_a_placement_rule_moves_what_place_shows() {
    let mut lists = vec![list_with_another_zone()];
    if depth::is_full() {
        lists.push(list_with_another_weight());
        lists.extend(lists_with_other_nodes());
    }

    for algorithm in ["ring", "libketama"] {
        for rule in ["--strict", "--even"] {
            assert_plans_match_placements(&["--by", algorithm, "--copies", "3", rule, "0"], &lists);
        }
    }
}

#[test]
fn a_plan_fails_if_replicas_are_missing_afterwards() {
    let lists = Files::new();
    let before = lists.write("before.txt", SIX_NODES);
    let two_zones = lists.write("two-zones.txt", SIX_NODES.replace("e in=z2\nf in=z2\n", ""));
    let seven = lists.write("seven.txt", format!("{SIX_NODES}g in=z0\n"));

    let lost_zone =
        output(&["ring", "plan", &before, &two_zones, "--copies", "3", "--strict", "0", "--json"]);
    assert_eq!(lost_zone.status.code(), Some(FAILURE));
    assert_contains(&stderr(&lost_zone), "replicas are missing afterwards");

    // The nodes of the lost zone had a third of all replicas.
    let plan: Value = serde_json::from_str(&stdout(&lost_zone)).unwrap();
    let gives = |node: &str| plan["nodes"][node]["gives"].as_f64().unwrap();
    assert!((gives("e") + gives("f") - 1.0 / 3.0).abs() < 1e-9, "{}", plan["nodes"]);

    // A plan that restores the missing replicas succeeds.
    ring(&["plan", &two_zones, &before, "--copies", "3", "--strict", "0"]);

    let even_slots = ["--by", "slots", "--slots", "64", "--copies", "3", "--even", "0"];
    let uneven = output(&[&["ring", "plan", &before, &seven][..], &even_slots].concat());
    assert_eq!(uneven.status.code(), Some(BAD_INPUT));
    assert_eq!(stdout(&uneven), "");
    assert_contains(&stderr(&uneven), "omit --even to keep each key's owner; --strict 0");

    let empty = lists.write("empty.txt", "");
    let no_nodes =
        output(&["ring", "plan", &before, &empty, "--by", "maglev", "--size", "101", "--keys", "10"]);
    assert_eq!(no_nodes.status.code(), Some(FAILURE));
    assert_contains(
        &stdout(&no_nodes),
        "100.00 % of 10 keys move; the minimum for a perfect balance is 0.00 %",
    );
    assert_contains(&stderr(&no_nodes), "replicas are missing afterwards");
}

#[test]
fn a_plan_warns_if_its_table_depends_on_its_history() {
    let lists = Files::new();
    let before = lists.write("before.txt", SIX_NODES);
    let after = lists.write("after.txt", SIX_NODES.replace("b in=z0\n", ""));
    for (algorithm, warns) in [("slots", true), ("anchor", true), ("ring", false), ("hrw", false)] {
        let plan =
            output(&["ring", "plan", &before, &after, "--by", algorithm, "--keys", "10", "--slots", "64"]);
        assert!(plan.status.success(), "{algorithm}");
        assert_eq!(stderr(&plan).contains("depends on its history"), warns, "{algorithm}");
    }
}

#[test]
fn balance_is_exact_or_names_its_sample_size() {
    let lists = Files::new();
    let list = lists.write("four.txt", FOUR_NODES);
    let picture = lists.path("shares.svg");
    let text = ring(&["balance", &list, "--svg", picture.to_str().unwrap()]);
    assert!(
        text.starts_with("ring, 4 nodes: exact shares of all hashes\nnode     weight    share     fair"),
        "{text}"
    );

    let svg = fs::read_to_string(picture).unwrap();
    assert!(svg.starts_with("<svg "), "{svg}");
    assert_eq!(svg.matches("<g>").count(), 4, "{svg}");

    let report = json(&["balance", &list, "--by", "hrw", "--keys", "100000"]);
    assert_eq!(report["keys"], 100_000);
    assert_eq!(report["nodes"][0]["fair"], 0.4);

    let deviation = report["balance"]["deviation"].as_f64().unwrap();
    assert!(deviation < 0.02, "{report}");
}

/// Known properties of the algorithms: when a node joins n others, hashing modulo n moves n of n + 1 keys,
/// and consistent hashing 1 of n + 1. The shares on a ring deviate by one over the square root of the number
/// of virtual nodes.
#[test]
fn compare_confirms_the_known_properties_of_the_algorithms() {
    let report = json(&["compare", "--nodes", "10", "--keys", "20000"]);
    let minimum = report["minimum"].as_f64().unwrap();
    assert!((minimum - 1.0 / 11.0).abs() < 4e-7, "{minimum}");

    let rows = report["algorithms"].as_array().unwrap();
    assert_eq!(rows.len(), 8);

    for row in rows {
        let moved = row["moved"].as_f64().unwrap();
        let needless = row["needless"].as_f64().unwrap();
        match row["algorithm"].as_str().unwrap() {
            "mod-n" => assert!((0.90..0.92).contains(&moved), "{row}"),
            "maglev" => assert!((0.08..0.10).contains(&moved) && needless < 0.01, "{row}"),
            // The standard deviation of a new node's share on a ring is 0.0072.
            "ring" => assert!((0.055..0.127).contains(&moved) && needless == 0.0, "{row}"),
            _ => assert!((0.08..0.10).contains(&moved) && needless == 0.0, "{row}"),
        }
    }

    for row in report["virtual_nodes"].as_array().unwrap() {
        let deviation = row["deviation"].as_f64().unwrap();
        let expected = row["expected"].as_f64().unwrap();
        assert!((0.75..1.25).contains(&(deviation / expected)), "{row}");
    }
}

#[test]
fn invalid_lists_and_options_are_reported() {
    let lists = Files::new();
    let assert_rejected = |arguments: &[&str], expected_error: &str| {
        let output = output(&[&["ring"], arguments].concat());
        assert_eq!(output.status.code(), Some(BAD_INPUT), "{arguments:?}");
        assert!(stderr(&output).contains(expected_error), "{arguments:?}: {}", stderr(&output));
    };

    let twice = lists.write("twice.txt", "a\nb\na\n");
    assert_rejected(&["place", &twice, "key"], "line 3: the node \"a\" is already in line 1");

    let zero = lists.write("zero.toml", "[[node]]\nname = \"a\"\nweight = 0\n");
    assert_rejected(&["place", &zero, "key"], "line 3: a weight must be at least 1");

    let list = lists.write("two.txt", "a weight=2\nb\n");
    assert_rejected(&["place", &list, "key", "--by", "anchor"], "this table takes nodes of weight 1 only");
    assert_rejected(&["place", &list, "key", "--by", "maglev", "--size", "8"], "8");
    assert_rejected(
        &["place", &list, "key", "--even", "0"],
        "the node \"a\" has no failure domain at level 0",
    );
    assert_rejected(&["place", &list, "key", "--copies", "0"], "the replication factor must be at least 1");
    assert_rejected(&["place", &list, "key", "--down", "c"], "--down c: there is no node of that name");
    assert_rejected(&["plan", &list, &list, "--per-node", "0"], "--per-node: a move limit must not be 0");

    let empty = lists.write("empty.txt", "# nobody\n");
    assert_rejected(&["place", &empty, "key"], "there are no nodes");
    assert_rejected(&["place", "no-such-list", "key"], "no-such-list: ");
}

/// The replicas of some keys, and each node's share.
fn placement(list: &str) -> String {
    let replicas = ring(&["place", list, "--copies", "2", "user:1", "user:2", "user:3", "user:4"]);
    replicas + &ring(&["balance", list])
}

#[test]
fn lists_may_come_from_editors_spreadsheets_and_powershell() {
    let lists = Files::new();
    let placed = placement(&lists.write("plain.txt", "cache-1 weight=2\n缓存\n"));
    let formatted = "\u{feff}\r\nName    Weight\r\n----    ------\r\ncache-1      2\r\n缓存\r\n\r\n";
    let wide: Vec<u8> = formatted.encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(placement(&lists.write("wide.txt", wide)), placed);

    for (name, text) in [
        ("marked.txt", "\u{feff}cache-1 weight=2\r\n缓存\r\n"),
        ("nodes.csv", "name,weight\ncache-1,2\n缓存,1\n"),
        ("remarks.csv", "name,weight,Remarks\ncache-1,2,new disks\n缓存,1,\n"),
        ("mac.csv", "name,weight\rcache-1,2\r缓存,1"),
        ("german.csv", ";;\r\nWeight;;Host Name\r\n2;;cache-1\r\n;;缓存\r\n;;\r\n"),
        ("tabs.txt", "weight\tname\n2\t\"cache-1\"\n\t缓存\n"),
        ("export.csv", "#TYPE Selected.Node\r\n\"Name\",\"Weight\"\r\n\"cache-1\",\"2\"\r\n\"缓存\",\r\n"),
        ("numbers.txt", "Weight Host Name\n------ ---------\n     2 cache-1\n       缓存\n"),
        ("nodes.toml", "\u{feff}[[node]]\nname = \"cache-1\"\nweight = 2\n[[node]]\nname = \"缓存\"\n"),
    ] {
        assert_eq!(placement(&lists.write(name, text)), placed, "{name}");
    }
}

#[test]
fn a_single_column_may_have_a_header_if_it_is_certainly_one() {
    let lists = Files::new();
    let placed = placement(&lists.write("plain.txt", "a\nb\n"));
    for (name, text) in [
        ("nodes.csv", "\"Name\"\r\n\"a\"\r\n\"b\"\r\n"),
        ("export.txt", "#TYPE Selected.Node\r\n\"ComputerName\"\r\n\"a\"\r\n\"b\"\r\n"),
        ("export.csv", "\"ComputerName\"\r\n\"a\"\r\n\"b\"\r\n"),
        ("formatted.txt", "\nName\n----\na   \nb   \n\n"),
        ("hosts.csv", "Host\na\nb\n"),
        ("hosts.TSV", "hostname\na\nb\n"),
    ] {
        assert_eq!(placement(&lists.write(name, text)), placed, "{name}");
    }
}

#[test]
fn an_unknown_first_row_of_a_csv_file_is_neither_placed_nor_dropped() {
    let lists = Files::new();
    for (name, first) in [("nodes.csv", "Instance"), ("nodes.tsv", "node_id"), ("nodes.CSV", "cache-0")] {
        let list = lists.write(name, format!("{first}\r\ncache-1\r\ncache-2\r\n"));
        let rejected = output(&["ring", "place", &list, "key"]);
        assert_eq!(rejected.status.code(), Some(BAD_INPUT), "{first}");
        assert_contains(
            &stderr(&rejected),
            &format!("line 1: \"{first}\" is not a known header: begin the table"),
        );
    }
}

#[test]
fn a_cell_may_contain_a_space_or_a_delimiter() {
    let lists = Files::new();
    let replicas = |name, text: &str| {
        let list = lists.write(name, text);
        ring(&["place", &list, "--copies", "2", "--even", "0", "k1", "k2", "k3", "k4", "k5", "k6"])
    };
    let toml = r#"node = [
        { name = "a", in = ["New York", "r1"] },
        { name = "b", in = ["New York", "r2"] },
        { name = "c", in = ["Portland, OR; US", "r1"] },
    ]"#;
    let expected = replicas("nodes.toml", toml);

    let csv = "in,name\nNew York/r1,a\nNew York / r2,b\n\"Portland, OR; US/r1\",c\n";
    let formatted = "Name In\n---- --\na    New York/r1\nb    New York/r2\nc    Portland, OR; US/r1\n";
    assert_eq!(replicas("nodes.csv", csv), expected);
    assert_eq!(replicas("nodes.txt", formatted), expected);
}

#[test]
fn a_line_that_may_be_no_node_is_rejected() {
    let lists = Files::new();
    for (list, error) in [
        ("Servers\na\n", "line 1: \"Servers\" looks like a header"),
        ("host\na\n", "line 1: \"host\" looks like a header"),
        ("\"Host Name\"\na\n", "line 1: \"Host Name\" looks like a header"),
        ("Server-Name\na\n", "line 1: \"Server-Name\" looks like a header"),
        ("name|weight\na|2\n", "line 1: \"name|weight\" looks like a header: separate the columns"),
        ("a\nhostname\n", "line 2: \"hostname\" looks like a header"),
        ("Our caches\na\n", "if this line is a header or a title"),
        ("alpha\n-----\nb\n", "line 2: \"-----\" looks like a rule"),
        ("name,weight\n====,======\na,1\n", "line 2: \"====\" looks like a rule"),
        ("[cache]\na\n", "line 1: \"[cache]\" looks like the name of a section"),
        ("caches:\n  a\n", "line 1: \"caches:\" looks like the name of a section"),
        ("name,weight\na,1\n[cache],\n", "line 3: \"[cache]\" looks like the name of a section"),
        ("host,address\na,10.0.0.1\n", "line 1: the columns \"host\" and \"address\" may both be the name"),
        ("host,in\na,x\nhost,in\n", "line 3: this line repeats the header"),
        ("name,in\n\n# a\n\"a,x\nb,y\n", "line 4: a cell has a line break, or its quote is not closed"),
        ("name,in\na,x\nb,\"north/ra", "line 3: a cell has a line break, or its quote is not closed"),
        ("name,\na,2\n", "line 2: \"2\" is in a column without a heading"),
        ("name,in\na,x # old\n", "line 2: \"x # old\" may end in a comment"),
        ("name,in\n#N/A,x\n", "line 2: #N/A is the error of a formula"),
        ("name,in\na,System.Object[]\n", "is an array of PowerShell"),
        ("#TYPE System.String\n\"Length\"\n\"7\"\n", "line 2: \"Length\" is not a known header"),
        ("Name\n----\ncache-eu-w...\n", "line 3: \"cache-eu-w...\" is cut off"),
        ("Name Weight In\n---- ------ --\na            2 x\n", "line 3: \"2 x\" is not aligned"),
    ] {
        let rejected = output(&["ring", "place", &lists.write("list.txt", list), "key"]);
        assert_eq!(rejected.status.code(), Some(BAD_INPUT), "{list}");
        assert_contains(&stderr(&rejected), error);
    }
}

#[test]
fn a_node_may_resemble_a_header_or_a_section() {
    let lists = Files::new();
    let list =
        "host\tweight=2 # its name, weight\nserver\nServers weight=1\n[::1%lo]\n[::1]\n[::1]:6379\nfe80::\n";
    let placed = ring(&["place", &lists.write("list.txt", list), "key", "--copies", "7"]);
    let mut names: Vec<_> = placed.split_whitespace().skip(1).collect();
    names.sort_unstable();
    assert_eq!(names, ["Servers", "[::1%lo]", "[::1]", "[::1]:6379", "fe80::", "host", "server"]);
}

#[test]
fn keys_are_placed_as_other_programs_do() {
    let lists = Files::new();
    let list = lists.write("nodes.txt", "10.0.1.1:11211\n10.0.1.2:11211\n10.0.1.3:11212\n10.0.1.4:11211\n");

    // The servers on which libmemcached 1.1.4 places the four keys, by the last digit of their IP address.
    for (dialect, expected) in [("libmemcached", "1241"), ("libmemcached-weighted", "1324")] {
        let placed = ring(&["place", &list, "--by", dialect, "user:0", "user:1", "user:2", "user:3"]);
        let last_digit = |line: &str| line.split("\t10.0.1.").nth(1)?.chars().next();
        let found: String = placed.lines().filter_map(last_digit).collect();
        assert_eq!(found, expected, "{dialect}");
    }

    for dialect in ["libketama", "spymemcached", "twemproxy", "envoy-ring", "envoy-maglev"] {
        assert!(
            ring(&["place", &list, "--by", dialect, "user:0"]).starts_with("user:0\t10.0.1."),
            "{dialect}"
        );
    }
}

#[test]
fn rings_and_plans_past_a_limit_are_rejected_before_they_are_built() {
    let lists = Files::new();
    let four = lists.write("four.txt", FOUR_NODES);
    let heavy = |weight: u32| {
        lists.write(&format!("{weight}.txt"), format!("a weight={weight}\nb weight={weight}\nc"))
    };
    let uneven = heavy(10_000);
    let large = heavy(60_000);
    let huge = heavy(1_000_000);
    let old = lists.write("old.txt", "a");
    let new = lists.write("new.txt", "b");

    for (arguments, expected_error) in [
        (&["plan", &large, &four][..], "moves; the limit is"),
        (&["plan", &large, &large], "tokens; the limit is"),
        (&["plan", &uneven, &uneven, "--copies", "3"], "uneven weights"),
        (&["plan", &old, &new, "--by", "slots", "--slots", "66000"], "waves; the limit is"),
        (&["balance", &large, "--tokens", "1000"], "tokens; the limit is"),
    ] {
        let rejected = output(&[&["ring"], arguments].concat());
        assert_eq!(rejected.status.code(), Some(BAD_INPUT), "{}", stderr(&rejected));
        assert!(stderr(&rejected).contains(expected_error), "{}", stderr(&rejected));
    }

    let compared = json(&["compare", &huge, &four, "--keys", "10", "--size", "7", "--slots", "8"]);
    assert!(compared["algorithms"][0]["refused"].is_string());
    assert!(compared["algorithms"][1]["moved"].is_number());
    assert_eq!(compared["virtual_nodes"], serde_json::json!([]));
}

#[test]
fn byte_order_marks_do_not_rename_nodes() {
    let lists = Files::new();
    let joined = output(&["ring", "balance", &lists.write("joined.txt", "a\n\u{feff}b\n")]);
    assert_contains(&stderr(&joined), "line 2: this begins with a byte order mark");
    let glued = output(&["ring", "balance", &lists.write("glued.txt", "a\nb\u{feff}c\n")]);
    assert_contains(&stderr(&glued), "line 2: \"b\\u{feff}c\" contains an invisible");
}

#[test]
fn servers_may_be_written_with_their_weights_as_twemproxy_and_libmemcached_do() {
    let lists = Files::new();
    let keys: Vec<_> = (0..50).map(|number| format!("user:{number}")).collect();
    let keys: Vec<_> = keys.iter().map(String::as_str).collect();
    let place =
        |by, list: &str| ring(&[&["place", "--by", by, &lists.write("list", list)], &keys[..]].concat());

    let weighted = "10.0.0.1:11211:3\n10.0.0.1:11212:1\n";
    for by in ["twemproxy", "libmemcached-weighted"] {
        assert_eq!(place(by, weighted), place(by, "10.0.0.1:11211 weight=3\n10.0.0.1:11212\n"), "{by}");
    }

    assert_contains(&place("ring", weighted), "10.0.0.1:11211:3");

    let pool = "  servers:\n   - 10.0.0.1:11211:3 one\n   - \"10.0.0.1:11212:1 two\" # small\n";
    assert_eq!(place("twemproxy", pool), place("twemproxy", "one weight=3\ntwo\n"));
    assert_eq!(place("twemproxy", &format!("--- # caches\n{pool}...\n")), place("twemproxy", pool));
}

#[test]
fn keys_that_may_have_a_twemproxy_hash_tag_get_one_warning() {
    let lists = Files::new();
    let list = lists.write("list", "a:11211:1\n");
    let warnings = |by, keys: &[&str]| {
        let placed = output(&[&["ring", "place", "--by", by, &list], keys].concat());
        stderr(&placed).matches("hash_tag").count()
    };

    assert_eq!(warnings("twemproxy", &["user:{1}:name", "user:{2}:name"]), 1);
    assert_eq!(warnings("twemproxy", &["user:1:name"]), 0);
    assert_eq!(warnings("ring", &["user:{1}:name"]), 0);
}

#[test]
fn a_twemproxy_server_that_would_be_misread_is_rejected() {
    let lists = Files::new();
    for (name, list, error) in [
        ("twice.txt", "a:11211:2 weight=3", "weight is given twice"),
        ("pools.txt", "alpha:\n  servers:\n   - a:11211:1", "list only the servers of one pool"),
        ("documents.txt", "- a:11211:1\n---\n- b:11211:1", "line 2: another pool begins here"),
        ("lists.txt", "servers:\n- a:11211:1\nservers:\n- b:11211:1", "line 3: another pool begins here"),
        ("tag.txt", "hash_tag: \"{}\"\nservers:\n- a:11211:1", "line 1: hash_tag is not supported"),
        ("glued.txt", "- a:11211:1\nhash_tag:\"{}\"", "line 2: hash_tag is not supported"),
        ("fence.txt", "```yaml\n- a:11211:1\n```", "line 1: this line is a Markdown fence"),
        ("setting.txt", "hash: md5\n- a:11211:1", "\"hash: md5\" is not a server"),
        ("alias.txt", "a:11211:1 a:11211", "ends in :11211"),
        ("list.toml", "[[node]]\nname = \"a:11211:2\"", "write name = \"a:11211\" and weight = 2"),
    ] {
        let rejected = output(&["ring", "place", "--by", "twemproxy", &lists.write(name, list), "key"]);
        assert_eq!(rejected.status.code(), Some(BAD_INPUT), "{name}");
        assert_contains(&stderr(&rejected), error);
    }
}
