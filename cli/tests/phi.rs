//! Tests `quorate phi` on files of heartbeats and on killed processes.

use std::{fs, net::UdpSocket};

use serde_json::Value;
use tempfile::TempDir;

use crate::{
    common::{NOT_FOUND, Process, assert_contains, output, output_for, quorate, stderr, stdout, success},
    exit_code::{BAD_INPUT, FAILURE, USAGE},
};

/// The output of a successful call.
fn phi(arguments: &[&str]) -> String {
    success("phi", arguments)
}

fn json_lines(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// One heartbeat per second from 1 to 100 s, but 50 comes twice and 51 is late. Then the sender is down.
fn trace_with_one_late_heartbeat() -> String {
    let line = |second| match second {
        0 => "# from a test".to_owned(),
        50 => "50 50\n50.2 50 # again".to_owned(),
        51 => "52.5 51".to_owned(),
        52 => "52.6 52".to_owned(),
        101 => "100.5 down\n130 end".to_owned(),
        _ => format!("{second} {second}"),
    };
    (0..=101).map(line).collect::<Vec<_>>().join("\n")
}

#[test]
fn read_reports_exact_threshold_crossings_and_a_summary() {
    let folder = TempDir::new().unwrap();
    let file = folder.path().join("beats.txt");
    let svg = folder.path().join("phi.svg");
    fs::write(&file, trace_with_one_late_heartbeat()).unwrap();

    let arguments =
        ["--model", "timeout", "--timeout", "2s", "--levels", "1,2", "--svg", svg.to_str().unwrap()];
    let events = json_lines(&phi(&[&["read", "--json", file.to_str().unwrap()], &arguments[..]].concat()));
    let reached: Vec<_> =
        events.iter().filter_map(|line| Some((line["at"].as_f64()?, line["reached"].as_f64()?))).collect();
    assert_eq!(reached, [(52.0, 1.0), (102.0, 1.0), (104.0, 2.0)]);

    let trusted: Vec<_> =
        events.iter().filter(|line| line["trusted"] == true).map(|line| &line["at"]).collect();
    assert_eq!(trusted, [52.5]);

    let summary = events.last().unwrap();
    assert_eq!(summary["heartbeats"], 100);
    assert_eq!(summary["stale"], 1);
    assert_eq!(summary["doubted"], false);

    let level = &summary["levels"][0];
    assert_eq!(level["late"], 1);
    assert_eq!(level["of"], 99);
    assert_eq!(level["mistakes"], 1);
    assert_eq!(level["mistake_duration"], 0.5);
    assert_eq!(level["detection_time"], 1.5);
    assert_eq!(summary["levels"][1]["mistakes"], 0);
    assert_eq!(summary["levels"][1]["detection_time"], 3.5);

    let svg = fs::read_to_string(svg).unwrap();
    assert!(svg.starts_with("<svg "), "{svg}");
    assert!(svg.contains("<polyline"), "{svg}");
    assert!(svg.contains("timeout: 100 heartbeats"), "{svg}");

    fs::write(&file, trace_with_one_late_heartbeat().replace("100.5 down", "")).unwrap();
    let text = phi(&["read", "--quiet", "--model", "timeout", file.to_str().unwrap()]);
    assert!(
        text.ends_with(
            "the last suspicion counts as a false positive, because the sender is not marked as down\n"
        ),
        "{text}"
    );
}

#[test]
fn read_warns_if_most_intervals_are_too_long_to_learn() {
    let warnings =
        |options: &[&str], trace| stderr(&output_for(&[&["phi", "read"], options].concat(), trace));
    let slow = "0\n300\n600\n900";
    assert_contains(&warnings(&[], slow), "raise --longest");

    assert_eq!(warnings(&["--longest", "10m"], slow), "");
    assert_eq!(warnings(&["--model", "timeout"], slow), "", "this model learns nothing");
    assert_eq!(warnings(&[], "0\n60\n120\n900"), "", "only one interval is too long");
}

#[test]
fn the_every_option_samples_phi_periodically() {
    let arguments =
        ["phi", "read", "--model", "timeout", "--timeout", "1s", "--levels", "9", "--every", "500ms", "-"];
    let text = stdout(&output_for(&arguments, "10\n11\n12 end"));
    let phis: Vec<_> = text.lines().filter_map(|line| line.trim().split_once("  φ ")).collect();
    assert_eq!(phis, [("10.500", "0.500"), ("11.000", "1.000"), ("11.500", "0.500"), ("12.000", "1.000")]);
    assert!(!text.contains("the last suspicion counts"), "{text}");
}

#[test]
fn compare_runs_every_model_on_the_same_heartbeats() {
    let folder = TempDir::new().unwrap();
    let make_arguments = ["wan", "--seed", "3", "--heartbeats", "4000", "--crash", "300s"];
    let text = phi(&[&["make"], &make_arguments[..]].concat());
    assert!(text.lines().count() > 2900, "{text}");
    assert!(text.contains(" down\n"), "{text}");
    assert!(text.ends_with(" end\n"), "{text}");

    let file = folder.path().join("wan.txt");
    fs::write(&file, &text).unwrap();

    let settings = ["--interval", "100ms", "--levels", "1,4"];
    let read = phi(&[&["compare", "--json", file.to_str().unwrap()], &settings[..]].concat());
    let make_arguments =
        ["compare", "--json", "--make", "wan", "--seed", "3", "--heartbeats", "4000", "--crash", "300s"];
    assert_eq!(
        phi(&[&make_arguments, &settings[..]].concat()),
        read,
        "--make gives the same trace as the file"
    );

    let models = json_lines(&read);
    assert_eq!(models.len(), 10);

    for model in models {
        let [low_threshold, high_threshold] = [0, 1].map(|level| &model["levels"][level]);
        assert_eq!(low_threshold["crashes_detected"], 1, "{model}");
        assert!(low_threshold["mistakes"].as_u64() >= high_threshold["mistakes"].as_u64(), "{model}");
        assert!(
            low_threshold["detection_time"].as_f64() <= high_threshold["detection_time"].as_f64(),
            "{model}"
        );
    }

    let table = phi(&["compare", "--make", "lan", "--heartbeats", "500"]);
    assert!(table.starts_with("500 heartbeats in "), "{table}");
    assert!(table.contains("\nnormal "), "{table}");
}

/// The server is trusted until it is killed. Then φ reaches each threshold once, in order.
#[test]
fn ping_suspects_a_killed_process() {
    for transport in ["tcp", "udp"] {
        let server = Process::start(quorate(&["phi", "answer", &format!("{transport}:127.0.0.1:0")]));
        let ready = server.line();
        let (address, _) = ready.split_once(' ').unwrap();
        let levels = ["--model", "exponential", "--interval", "20ms", "--levels", "5,8,40"];
        let arguments = [&["phi", "ping", "--json", address], &levels[..]].concat();
        let ping = Process::start(quorate(&[&arguments[..], &["--every", "20ms"]].concat()));

        let mut server = Some(server);
        let mut reached = Vec::new();
        let mut samples = 0;
        for line in ping.lines() {
            let line: Value = serde_json::from_str(&line).unwrap();
            samples += usize::from(line.get("phi").is_some());
            // Kill the server once the detector has run for a while.
            if samples == 25 {
                drop(server.take());
            }
            if server.is_none() {
                reached.extend(line["reached"].as_f64());
            }
            if line["reached"] == 40.0 {
                break;
            }
        }

        let last: Vec<_> = reached.iter().rev().take(3).rev().copied().collect();
        assert_eq!(last, [5.0, 8.0, 40.0], "{transport}: {reached:?}");
    }
}

/// Ping sends no probes while it is stopped, and does not blame the server for that silence. Without the
/// pause the whole run is shorter than the timeout, however slow the server is.
#[cfg(unix)]
#[test]
fn ping_does_not_count_its_own_pause() {
    let server = UdpSocket::bind("127.0.0.1:0").unwrap();
    server.set_read_timeout(Some(crate::common::TIMEOUT)).unwrap();
    let address = format!("udp:{}", server.local_addr().unwrap());
    let timing = ["--interval", "50ms", "--count", "6"];
    let model = ["--model", "timeout", "--timeout", "400ms", "--levels", "1"];
    let ping = Process::start(quorate(&[&["phi", "ping", "--json", &address], &timing[..], &model].concat()));

    let mut probe = [0; 64];
    for number in 1..=6 {
        let (len, from) = server.recv_from(&mut probe).unwrap();
        if number == 3 {
            ping.signal("STOP");
        }
        server.send_to(&probe[..len], from).unwrap();
        if number == 3 {
            // Another ping waits in vain for longer than the timeout.
            let silent = UdpSocket::bind("127.0.0.1:0").unwrap();
            let silent_address = format!("udp:{}", silent.local_addr().unwrap());
            output(&["phi", "ping", &silent_address, "--interval", "450ms", "--count", "1"]);
            ping.signal("CONT");
        }
    }

    let lines: Vec<String> = ping.lines().collect();
    assert!(lines.len() <= 1, "more than the summary is printed: {lines:?}");
    // There is no summary if the server was too slow to answer at all.
    for summary in json_lines(&lines.concat()) {
        assert!(summary["seconds"].as_f64().unwrap() < 0.4, "the pause is counted: {summary}");
    }
}

#[test]
fn invalid_traces_and_options_are_reported() {
    let folder = TempDir::new().unwrap();
    let file = folder.path().join("beats.txt");
    let file = file.to_str().unwrap();

    for (text, expected_error) in [
        (
            "1\n2\nsoon\n",
            "line 3: \"soon\" is not a time; write a number like 12.345\nhint: a line has a heartbeat",
        ),
        ("", "there are no heartbeats"),
        ("# nothing\n", "there are no heartbeats"),
        ("1 2 3 4\n", "line 1: unexpected text after the end: \"4\""),
        ("1700000000000\n", "if it is in milliseconds, use --unit ms"),
    ] {
        fs::write(file, text).unwrap();
        let result = output(&["phi", "read", file]);
        assert_eq!(result.status.code(), Some(BAD_INPUT));
        assert_contains(&stderr(&result), expected_error);
    }

    fs::write(file, "1\n").unwrap();
    for (arguments, expected_error) in [
        (&["read", file, "--window", "0"][..], "a window must have 1 to 4096 samples"),
        (&["read", file, "--min-deviation", "0ms"], "the minimum deviation must be above zero"),
        (&["read", file, "--interval", "0ms"], "the first interval must be above zero"),
        (&["read", file, "--every", "0ms"], "--every must be greater than zero"),
        (&["read", "/nowhere/beats"], &format!("/nowhere/beats: {NOT_FOUND}")),
        (&["ping", "udp:127.0.0.1:0", "--interval", "0ms"], "above zero"),
    ] {
        let result = output(&[&["phi"], arguments].concat());
        assert_eq!(result.status.code(), Some(BAD_INPUT), "{arguments:?}: {}", stderr(&result));
        assert!(stderr(&result).contains(expected_error), "{arguments:?}: {}", stderr(&result));
    }

    for wrong in ["3,1", "0", "nan", "1e7"] {
        let result = output(&["phi", "read", file, "--levels", wrong]);
        assert_eq!(result.status.code(), Some(USAGE), "{wrong}");
    }
}

#[test]
fn ping_fails_if_nothing_answers() {
    // A TCP port would answer: the kernel accepts connections for its owner.
    let silent = UdpSocket::bind("127.0.0.1:0").unwrap();
    let address = format!("udp:{}", silent.local_addr().unwrap());
    let unanswered = output(&["phi", "ping", &address, "--interval", "1ms", "--count", "3"]);
    assert_eq!(unanswered.status.code(), Some(FAILURE));
    assert_eq!(stderr(&unanswered), "nothing answered\n");
}

#[test]
fn chitchat_counts_in_its_own_unit() {
    let folder = TempDir::new().unwrap();
    let file = folder.path().join("beats.txt");
    let beats: Vec<_> = (0..=100).map(|second| second.to_string()).collect();
    fs::write(&file, beats.join("\n") + "\n200 end\n").unwrap();

    let events =
        json_lines(&phi(&["read", "--json", "--model", "chitchat", "--levels", "8", file.to_str().unwrap()]));
    let reached = events.iter().find(|line| line["reached"] == 8.0).unwrap();

    // Chitchat's φ counts mean intervals. The mean includes 100 measured intervals of 1 s, and a prior of 5 s
    // with the weight of five intervals.
    let mean_interval = (100.0 + 5.0 * 5.0) / 105.0;
    let expected = 8.0 * mean_interval;
    assert!((reached["silence"].as_f64().unwrap() - expected).abs() < 1e-3, "{reached}");
    assert_eq!(events.last().unwrap()["levels"][0]["phi"], 8.0);
}
