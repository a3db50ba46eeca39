//! Checks the claim of each lesson, and the export, in random scenes.

use std::collections::{BTreeMap, BTreeSet};

use quorate_machine::{Rng, Time};
use quorate_sim::{Fed, Happening, Plan, Verdict, depth, run_recorded};
use quorate_subjects::raft::Cluster;
use serde_json::Value;

use crate::{
    record_one,
    recording::{END, Recording, list, number, text},
};

const SCENES_PER_SEED: u64 = 5;
const SEEDS: u64 = 10;
/// Transactions send no messages at rest, so their scenes cost little.
const TRANSACTION_SEEDS: u64 = 30;
const ACTIONS: usize = 24;
/// The pauses between actions, in milliseconds. The short ones fall within a sync or a round trip.
const PAUSES: [u64; 8] = [0, 2, 10, 20, 25, 45, 150, 400];
const ALL_FAULTS: &[&str] = &["crash", "freeze", "cut"];

/// Describes random scenes, at whose end all nodes run and all links work.
struct Scenes {
    protocol: &'static str,
    requests: &'static [&'static str],
    faults: &'static [&'static str],
    /// How long a scene continues after its last action, in milliseconds.
    quiet: u64,
    /// The number of seeds in the full tier.
    seeds: u64,
}

impl Scenes {
    const fn new(protocol: &'static str, requests: &'static [&'static str]) -> Self {
        Self { protocol, requests, faults: ALL_FAULTS, quiet: 3_000, seeds: SEEDS }
    }

    /// Passes each scene's recording and text to `check`.
    fn check(&self, check: impl Fn(&Recording, &str)) {
        for seed in depth::seeds(self.seeds) {
            for index in 0..SCENES_PER_SEED {
                let scene = self.draw(&mut Rng::new(seed).fork(index));
                check(&record_one(&scene), &scene);
            }
        }
    }

    fn draw(&self, rng: &mut Rng) -> String {
        let nodes = 3 + rng.below(3);
        let all: Vec<_> = (1..=nodes).map(|node| node.to_string()).collect();
        let heal = format!("heal={0}-{0}", all.join("."));
        let mut parts = vec![format!("show={};nodes={nodes};seed={}", self.protocol, rng.below(1_000_000))];

        let mut at = rng.below(800);
        let mut stopped = Vec::new();
        for _ in 0..ACTIONS {
            at += pick(rng, &PAUSES);
            let node = 1 + rng.below(nodes);
            let action = match rng.below(8) {
                0..3 if !self.requests.is_empty() => format!("{}={node}", pick(rng, self.requests)),
                3..5 => match pick(rng, self.faults) {
                    "cut" => format!("cut={node}.{}-{}", 1 + rng.below(nodes), all.join(".")),
                    fault => {
                        stopped.push(node);
                        format!("{fault}={node}")
                    }
                },
                5 => heal.clone(),
                _ => format!("restart={}", stopped.pop().unwrap_or(node)),
            };
            parts.push(format!("{at}:{action}"));
        }

        parts.push(format!("{at}:{heal}"));
        parts.extend(all.iter().map(|node| format!("{at}:restart={node}")));
        parts.push(format!("until={}", at + self.quiet));
        parts.join(";")
    }
}

fn pick<T: Copy>(rng: &mut Rng, choices: &[T]) -> T {
    let index = rng.below(choices.len() as u64);
    choices[usize::try_from(index).expect("an index")]
}

fn has_duplicates<T: Ord>(items: impl IntoIterator<Item = T>) -> bool {
    let mut seen = BTreeSet::new();
    items.into_iter().any(|item| !seen.insert(item))
}

/// Whether all nodes show the same value of this field at the end.
fn has_converged(recording: &Recording, field: &str) -> bool {
    recording.nodes().all(|node| recording.view(node, END)[field] == recording.view(1, END)[field])
}

/// The balances of Anna and Ben at this time.
fn balances(banks: &Recording, at: u64) -> [i64; 2] {
    [2, 3].map(|node| {
        let (_, balance) = text(&banks.view(node, at)["caption"]).split_once(" has ").expect("an account");
        balance.parse().expect("a number")
    })
}

/// The times at which the visible state of a bank changes.
fn changes(banks: &Recording) -> impl Iterator<Item = u64> {
    banks.views(2).iter().chain(banks.views(3)).map(|view| number(&view[0]))
}

/// The amount that the transfers with this caption have moved.
fn transferred(banks: &Recording, caption: &str) -> i64 {
    30 * i64::try_from(banks.events(caption).count()).expect("a count")
}

#[test]
fn a_log_is_linearizable_and_has_one_leader_per_term() {
    for protocol in ["raft", "paxos"] {
        Scenes::new(protocol, &["write", "read"]).check(|log, scene| {
            for verdict in list(&log.0["rulings"]) {
                assert_eq!(verdict[1]["holds"], "linearizable", "{scene}");
            }

            let mut leaders = BTreeMap::new();
            for node in log.nodes() {
                for view in log.views(node).iter().filter(|view| view[1]["role"] == "leader") {
                    let term = text(&view[1]["caption"]);
                    assert_eq!(*leaders.entry(term).or_insert(node), node, "{scene}");
                }
            }

            assert!(
                !has_duplicates(log.events("A majority has").map(|event| text(&event["text"]))),
                "{scene}"
            );
            assert!(log.roles(END).contains(&"leader"), "{scene}");
            assert!(has_converged(log, "cells"), "{scene}");
        });
    }
}

#[test]
fn an_export_has_the_requests_of_its_scene() {
    Scenes { quiet: 0, ..Scenes::new("raft", &["write", "read"]) }.check(|raft, scene| {
        let mut expected = Vec::new();
        for event in raft.events("A client asks") {
            let is_read = text(&event["text"]).ends_with("to read.");
            expected.push((u128::from(number(&event["at"]) / 1_000), number(&event["node"]), is_read));
        }

        let plan: Plan = text(&raft.0["plan"]["text"]).parse().expect("a plan");
        let report = run_recorded(&Cluster, &plan, 100_000);
        assert_eq!(report.verdict, Verdict::Passed, "{scene}");

        // The simulator sends its own requests after the scene.
        let mut replayed = Vec::new();
        for moment in report.recording.moments.iter().filter(|moment| moment.at < Time::ZERO + plan.safety) {
            if let Happening::Stepped(step) = &moment.happening
                && let Fed::Submitted { text, .. } = &step.fed
                && !text.starts_with("Compact")
            {
                assert!(text == "Read" || text.starts_with("Propose("), "{text} in {scene}");
                replayed.push((moment.at.since(Time::ZERO).as_millis(), step.node.0, text == "Read"));
            }
        }
        assert_eq!(replayed, expected, "{scene}");
    });
}

#[test]
fn the_store_is_available_and_converges() {
    Scenes::new("store", &["write", "read"]).check(|store, scene| {
        assert_eq!(store.events("rejects").count(), 0, "{scene}");
        assert!(has_converged(store, "caption"), "{scene}");
    });
}

#[test]
fn two_phase_commit_isolates_transfers_and_releases_its_locks() {
    let scenes = Scenes { quiet: 30_000, seeds: TRANSACTION_SEEDS, ..Scenes::new("commit", &["pay"]) };
    scenes.check(|banks, scene| {
        for at in changes(banks) {
            let [anna, ben] = balances(banks, at);
            let is_locked = [2, 3].into_iter().any(|node| list(&banks.view(node, at)["cells"]).count() > 0);
            assert!(anna >= 0, "{scene}");
            assert!(is_locked || anna + ben == 200, "{scene}");
        }

        for bank in ["n2", "n3"] {
            let mut is_locked = false;
            for caption in banks.events(bank).map(|event| text(&event["text"])) {
                if caption.ends_with("unlocks the account.") {
                    assert!(is_locked, "{scene}");
                    is_locked = false;
                } else if caption.contains("it locks the account") {
                    assert!(!is_locked, "{scene}");
                    is_locked = true;
                }
            }
        }

        // A coordinator can crash after it has stored a decision, and before it has reported it.
        let least = transferred(banks, "decides to commit");
        let most = transferred(banks, "A client asks") - transferred(banks, "decides to abort");
        let [_, ben] = balances(banks, END);
        assert!((least..=most).contains(&(ben - 100)), "{scene}");
        assert!(banks.roles(END).iter().all(|role| *role == "peer"), "{scene}");
    });
}

#[test]
fn a_saga_completes_or_is_compensated() {
    let scenes = Scenes { quiet: 30_000, seeds: TRANSACTION_SEEDS, ..Scenes::new("saga", &["pay"]) };
    scenes.check(|banks, scene| {
        assert!(changes(banks).all(|at| balances(banks, at)[0] >= 0), "{scene}");

        let amount = transferred(banks, "completes the saga");
        assert_eq!(balances(banks, END), [100 - amount, 100 + amount], "{scene}");
    });
}

#[test]
fn three_phase_commit_is_atomic_if_nodes_only_crash() {
    let scenes =
        Scenes { faults: &["crash"], seeds: TRANSACTION_SEEDS, ..Scenes::new("three-phase", &["begin"]) };
    scenes.check(|sites, scene| {
        let roles = sites.roles(END);
        assert!(!roles.contains(&"committed") || !roles.contains(&"aborted"), "{scene}");
        assert!(!roles.contains(&"waiting"), "{scene}");
        assert_eq!(sites.events("Atomicity is violated").count(), 0, "{scene}");
    });
}

#[test]
fn gossip_reaches_all_nodes_after_pauses_and_partitions() {
    // A crash can lose an update.
    let scenes = Scenes { faults: &["freeze", "cut"], quiet: 15_000, ..Scenes::new("gossip", &["update"]) };
    scenes.check(|gossip, scene| {
        let nodes = gossip.nodes().count();
        assert!(gossip.nodes().all(|node| gossip.view(node, END)["alive"] == nodes), "{scene}");
        assert!(has_converged(gossip, "role"), "{scene}");
    });
}

#[test]
fn only_the_keys_of_a_removed_cache_move_and_all_caches_return() {
    Scenes::new("ring", &["get"]).check(|caches, scene| {
        let nodes = caches.nodes().count();
        assert!(
            caches.nodes().all(|node| list(&caches.view(node, END)["members"]).count() == nodes),
            "{scene}"
        );

        // Follow each node's ring through its captions, beginning with the owners in the figure.
        let figure = &caches.0["figure"];
        let first_owner = |key: &Value| {
            let token = list(&figure["tokens"]).find(|token| number(&token[0]) >= number(&key[0]));
            format!("n{}", token.unwrap_or(&figure["tokens"][0])[1])
        };
        let first_owners: BTreeMap<_, _> =
            list(&figure["keys"]).map(|key| (text(&key[1]), first_owner(key))).collect();

        for node in caches.nodes() {
            let mut owners = first_owners.clone();
            for event in list(&caches.0["news"]) {
                let caption = text(&event["text"]);
                if caption.starts_with(&format!("n{node} restarts")) {
                    owners.clone_from(&first_owners);
                }

                let Some((change, moves)) = caption.split_once("Keys that move: ") else { continue };
                if event["node"] != node {
                    continue;
                }

                let moves = moves.trim_end_matches('.').replace(" and ", ", ");
                for (key, new_owner) in moves.split(", ").filter_map(|moved| moved.split_once(" to ")) {
                    let owner = owners.get_mut(key).expect("a key");
                    let is_removed = change.starts_with(&format!("{owner} does not respond"));
                    let is_added = change.contains(&format!("adds {new_owner}"));
                    assert!(is_removed || is_added, "{caption} in {scene}");
                    new_owner.clone_into(owner);
                }
            }
            assert_eq!(owners, first_owners, "{scene}");
        }
    });
}

#[test]
fn posts_reach_all_nodes_in_causal_order() {
    Scenes::new("clocks", &["post"]).check(|broadcast, scene| {
        let deliveries: Vec<_> =
            list(&broadcast.0["figure"]["marks"]).filter(|event| event["step"] != "hold").collect();

        // The causes of a post are what its author had delivered at the request, whatever the clocks say.
        let mut causes = BTreeMap::<&str, Vec<&str>>::new();
        for request in broadcast.events("A client asks") {
            let (_, post) = text(&request["text"]).trim_end_matches('.').rsplit_once(' ').expect("a post");
            let at_author = deliveries.iter().filter(|event| event["node"] == request["node"]);
            let earlier = at_author.filter(|event| number(&event["at"]) < number(&request["at"]));
            causes.insert(post, earlier.map(|event| text(&event["post"])).collect());
        }

        let mut delivered = BTreeMap::<u64, BTreeSet<&str>>::new();
        let mut clocks = BTreeMap::new();
        for event in deliveries {
            let post = text(&event["post"]);
            let clock: Vec<u64> = serde_json::from_str(text(&event["clock"])).expect("a clock");
            clocks.insert(post, clock);

            let earlier = delivered.entry(number(&event["node"])).or_default();
            for cause in &causes[post] {
                assert!(earlier.contains(cause), "{post} before {cause} in {scene}");
                assert!(clocks[cause].iter().zip(&clocks[post]).all(|(old, new)| old <= new), "{scene}");
            }
            earlier.insert(post);
        }

        assert!(has_converged(broadcast, "caption"), "{scene}");
        assert!(delivered.values().all(|posts| posts.len() == clocks.len()), "{scene}");
    });
}

#[test]
fn phi_is_plotted_by_a_running_node_and_falls_once_all_peers_are_back() {
    Scenes::new("phi", &[]).check(|detector, scene| {
        for plot in list(&detector.0["figure"]["plots"]) {
            let observer = usize::try_from(number(&plot[1]["observer"])).expect("a node");
            let curves = plot[1]["curves"].as_object().expect("curves");
            for sample in curves.values().flat_map(list) {
                assert_eq!(detector.view(observer, number(&sample[0]))["role"], "peer", "{scene}");
            }
        }

        assert!(detector.nodes().all(|node| detector.view(node, END)["caption"] == ""), "{scene}");
    });
}
