//! Tests `quorate check` on queues that are drained.

use std::{
    collections::{BTreeMap, VecDeque},
    fmt::Write as _,
};

use quorate_machine::Rng;
use quorate_sim::depth;

use crate::common::{Checked, Files};

const MODELS: [&str; 2] = ["queue", "unordered-queue"];

fn verdict(model: &str, history: &str) -> String {
    let files = Files::new();
    let checked = Checked::run(&["--model", model, "--steps", "20000", &files.write("queue.edn", history)]);
    checked.stdout.trim_end().rsplit('\t').next().unwrap().to_owned()
}

fn entry(process: usize, kind: &str, f: &str, value: &str) -> String {
    format!("{{:process {process} :type :{kind} :f :{f} :value {value}}}\n")
}

fn enqueue(value: &str) -> String {
    entry(0, "invoke", "enqueue", value) + &entry(0, "ok", "enqueue", value)
}

fn drain(argument: &str, result: &str) -> String {
    entry(0, "invoke", "drain", argument) + &entry(0, "ok", "drain", result)
}

/// Drains with these results, which all overlap.
fn concurrent_drains(results: &[&str]) -> String {
    let invocations = (0..results.len()).map(|process| entry(process, "invoke", "drain", "nil"));
    let completions =
        results.iter().enumerate().map(|(process, result)| entry(process, "ok", "drain", result));
    invocations.chain(completions).collect()
}

#[test]
fn the_last_drain_must_empty_the_queue() {
    let timeout = entry(9, "invoke", "dequeue", "nil") + &entry(9, "info", "dequeue", "nil");
    let failed_drain = entry(0, "invoke", "drain", "nil") + &entry(0, "fail", "drain", "nil");

    for (drains, expected) in [
        (drain("nil", "[1 2]"), "true"),
        (drain("nil", "[1]"), "false"),
        (drain("nil", "[]"), "false"),
        (drain("nil", "[1]") + &drain("nil", "[2]"), "true"),
        (drain("nil", "[1]") + &drain("nil", "[]"), "false"),
        (drain("nil", "[1]") + &failed_drain, "false"),
        (drain("nil", "[1 2]") + &enqueue("3"), "true"),
        (concurrent_drains(&["[2]", "[1]"]), "true"),
        (concurrent_drains(&["[1]", "[]"]), "false"),
        (timeout.clone() + &drain("nil", "[2]"), "true"),
        (timeout + &drain("nil", "[]"), "false"),
    ] {
        for model in MODELS {
            assert_eq!(
                verdict(model, &(enqueue("1") + &enqueue("2") + &drains)),
                expected,
                "{model}:\n{drains}"
            );
        }
    }
}

#[test]
fn each_key_has_its_own_last_drain() {
    let enqueues = enqueue("[:a 1]") + &enqueue("[:b 2]");
    for (first, expected) in [("[:a [1]]", "true"), ("[:a []]", "false")] {
        let history = enqueues.clone() + &drain("[:a nil]", first) + &drain("[:b nil]", "[:b [2]]");
        assert_eq!(verdict("queue", &history), expected, "{first}");
    }
}

/// An operation of a client.
struct Call {
    f: &'static str,
    value: Option<usize>,
    has_taken_effect: bool,
}

impl Call {
    fn entry(&self, process: usize, kind: &str) -> String {
        entry(process, kind, self.f, &self.value.map_or("nil".to_owned(), |value| value.to_string()))
    }
}

/// The history of a correct queue with five clients. Some calls take effect, but time out.
fn history_with_timeouts(seed: u64, is_fifo: bool) -> String {
    const CLIENTS: usize = 5;
    const VALUES: usize = 300;

    let mut rng = Rng::new(seed);
    let mut below = |bound: usize| usize::try_from(rng.below(bound as u64)).unwrap();
    let mut queue = VecDeque::new();
    let mut calls: BTreeMap<usize, Call> = BTreeMap::new();
    let mut processes: Vec<usize> = (0..CLIENTS).collect();
    let mut enqueued = 0;
    let mut text = String::new();

    while enqueued < VALUES || !calls.is_empty() {
        let client = below(CLIENTS);
        match calls.remove(&client) {
            None if enqueued == VALUES => {}
            None => {
                let mut call = Call { f: "dequeue", value: None, has_taken_effect: false };
                if below(100) < 60 {
                    enqueued += 1;
                    call.f = "enqueue";
                    call.value = Some(enqueued);
                }
                text += &call.entry(processes[client], "invoke");
                calls.insert(client, call);
            }
            Some(mut call) if !call.has_taken_effect => {
                if let Some(value) = call.value {
                    queue.push_back(value);
                } else {
                    let index = if is_fifo { 0 } else { below(queue.len().max(1)) };
                    call.value = queue.remove(index);
                }
                call.has_taken_effect = true;
                calls.insert(client, call);
            }
            Some(call) if below(100) < 4 => {
                text += &entry(processes[client], "info", call.f, "nil");
                processes[client] += CLIENTS;
            }
            Some(call) => text += &call.entry(processes[client], "ok"),
        }
    }

    text += &entry(processes[0], "invoke", "drain", "nil");
    writeln!(text, "{{:process {} :type :ok :f :drain :value {queue:?}}}", processes[0]).unwrap();
    text
}

#[test]
fn a_correct_queue_with_timeouts_needs_no_search() {
    for seed in depth::seeds(20) {
        for model in MODELS {
            let history = history_with_timeouts(seed, model == "queue");
            assert_eq!(verdict(model, &history), "true", "{model}, seed {seed}");
        }
    }
}
