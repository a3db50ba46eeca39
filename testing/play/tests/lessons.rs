//! Checks the central claim of each lesson against its own recording.

use std::collections::BTreeSet;

use quorate_play::LESSONS;
use quorate_sim::depth;
use serde_json::{Deserializer, Value};

use crate::recording::{END, Recording, list, number, recordings, text};

/// Simulates a lesson with several seeds, and returns the recording of each of its `N` protocols.
fn play<const N: usize>(name: &str) -> impl Iterator<Item = [Recording; N]> {
    let lesson = LESSONS.iter().find(|lesson| lesson.name == name).expect("a lesson");
    variants(lesson.scene).map(|scene| recordings(&scene).try_into().expect("the number of protocols"))
}

/// The scene with the seed that the page uses, and with others, since no lesson may need a lucky one.
fn variants(scene: &str) -> impl Iterator<Item = String> {
    let seeds = if depth::is_full() { 1..=5 } else { 1..=1 };
    seeds.map(move |seed| format!("{scene};seed={seed}"))
}

#[test]
fn every_key_moment_happens_in_order() {
    // Only the page has the key moments.
    let page = quorate_play::page();
    let (_, script) = page.split_once("const LESSONS = ").expect("the lessons");
    let lessons: Value = Deserializer::from_str(script).into_iter().next().expect("a value").expect("JSON");
    assert_eq!(list(&lessons).count(), LESSONS.len());

    for lesson in list(&lessons) {
        assert!(list(&lesson["stops"]).next().is_some(), "{}", lesson["name"]);
        for scene in variants(text(&lesson["scene"])) {
            let recordings = recordings(&scene);
            let mut previous_stop = 0;
            for stop in list(&lesson["stops"]) {
                let recording = &recordings[usize::try_from(number(&stop["protocol"])).expect("an index")];
                let caption = text(&stop["caption"]);
                let mut times = recording.events(caption).map(|event| number(&event["at"]));
                previous_stop = times.find(|at| *at > previous_stop).expect(caption);
            }
        }
    }
}

#[test]
fn no_element_of_the_page_has_the_name_of_a_lesson() {
    let page = quorate_play::page();
    for lesson in LESSONS {
        assert!(!page.contains(&format!("id=\"{}\"", lesson.name)), "{}", lesson.name);
    }
}

#[test]
fn a_pre_vote_precedes_the_election_and_changes_no_term() {
    for [raft] in play("elect") {
        let mut states: Vec<_> =
            raft.views(1).iter().map(|view| (text(&view[1]["role"]), text(&view[1]["caption"]))).collect();
        states.dedup();
        let expected = [
            ("follower", "term 0"),
            ("pre-candidate", "term 0"),
            ("candidate", "term 1"),
            ("leader", "term 1"),
        ];
        assert_eq!(states, expected);
    }
}

#[test]
fn a_split_vote_leaves_a_term_without_a_leader() {
    for [raft] in play("split-vote") {
        assert_eq!(
            raft.roles(raft.time_of("did not win a majority") - 1),
            ["follower", "candidate", "candidate", "candidate"]
        );
        assert_eq!(raft.leaders(0), ["term 2"]);
    }
}

#[test]
fn a_committed_entry_survives_the_leader() {
    for [raft] in play("crash") {
        let crash = raft.time_of("n1 crashes");
        assert_eq!(raft.view(1, crash - 1)["role"], "leader");
        assert!(raft.has_value(1, crash - 1, "A", "final"));
        assert_eq!(raft.leaders(crash), ["term 2"]);
        for node in 1..=5 {
            assert!(raft.has_value(node, END, "A", "final"));
            assert!(raft.has_value(node, END, "B", "final"));
        }
    }
}

#[test]
fn in_a_partition_raft_is_consistent_and_the_store_available() {
    for [raft, store] in play("cap") {
        let healed = raft.time_of("can reach");
        assert!(raft.time_of("n2 rejects the read") < healed);
        assert_eq!(raft.verdict(), "linearizable");
        assert!(raft.has_value(1, healed, "B", "disk"));
        assert!(raft.lacks_value(1, END, "B"));
        assert_eq!(store.time_of("n2 returns B from"), store.time_of("asks n2 to read"));
        assert!(store.time_of("Stale read") < healed);
        assert!(store.verdict().starts_with("not linearizable"));
    }
}

#[test]
fn after_an_acknowledged_write_only_the_store_reads_a_stale_value() {
    for [raft, store] in play("consistency") {
        let read = raft.time_of("asks n4 to read");
        assert!(raft.time_of("acknowledges the write of B") < read);
        assert!(raft.lacks_value(4, read, "B"));
        assert_eq!(raft.time_of("n4 returns"), raft.time_of("n4 returns B"));
        assert_eq!(raft.verdict(), "linearizable");

        let stale = store.events("n4 returns A").next().expect("a stale read");
        assert_eq!(number(&stale["at"]), read);
        assert_eq!(text(&stale["kind"]), "bad");
        assert!(store.verdict().starts_with("not linearizable"));
        assert!(store.has_value(4, END, "B", "disk"));
    }
}

#[test]
fn only_paxos_elects_a_node_whose_log_is_behind() {
    for [raft, paxos] in play("paxos") {
        let crash = raft.time_of("n1 crashes");
        assert!(raft.lacks_value(4, crash, "B"));
        assert!(paxos.lacks_value(4, crash, "B"));
        assert!(raft.leaders(crash).is_empty());

        let rejections = list(&raft.0["mail"])
            .filter(|message| message["to"] == 4 && message["text"] == "Pre-vote rejected.");
        assert_eq!(
            rejections.map(|message| number(&message["from"])).collect::<BTreeSet<_>>(),
            [2, 3].into()
        );
        assert!(
            raft.time_of("rejects the pre-vote of n4, whose log is behind")
                < paxos.time_of("n4 has promises")
        );
        assert!(!paxos.lacks_value(4, paxos.time_of("n4 has promises"), "B"));
        assert_eq!(paxos.view(4, END)["role"], "leader");
        assert!(paxos.has_value(4, END, "C", "final"));
    }
}

#[test]
fn two_phase_commit_blocks_and_a_saga_exposes_half_a_transfer() {
    for [commit, saga] in play("transaction") {
        let down = commit.time_of("n1 restarts") - 1;
        let balances =
            |recording: &Recording, at| [2, 3].map(|node| recording.view(node, at)["caption"].clone());
        assert_eq!(commit.roles(down), ["down", "locked", "locked"]);
        assert_eq!(commit.roles(END), ["peer"; 3]);
        assert_eq!([balances(&commit, down), balances(&commit, END)], [["Anna has 100", "Ben has 100"]; 2]);
        assert_eq!(balances(&saga, down), ["Anna has 70", "Ben has 100"]);
        assert_eq!(balances(&saga, END), ["Anna has 70", "Ben has 130"]);
    }
}

#[test]
fn three_phase_commit_violates_atomicity_in_a_partition() {
    for [sites] in play("three-phase") {
        // Times are in microseconds.
        let before = sites.time_of("n2 commits") - 20_000;
        assert_eq!(
            [2, 3].map(|node| text(&sites.view(node, before)["caption"])),
            ["pre-committed", "voted yes"]
        );
        assert_eq!(sites.roles(END), ["down", "committed", "aborted"]);
    }
}

#[test]
fn gossip_reaches_all_nodes_and_suspects_before_it_declares_dead() {
    for [gossip] in play("gossip") {
        // All nodes have the update within a second.
        assert_eq!(gossip.roles(gossip.time_of("publishes") + 999_000), ["updated"; 30]);

        let suspected = gossip.time_of("suspects");
        assert!(gossip.time_of("n9 freezes") < suspected);

        let nodes_suspecting =
            |at| (1..=30).filter(|node| gossip.view(*node, at)["suspects"] == true).count();
        assert_eq!(nodes_suspecting(suspected - 1), 0);
        assert_eq!(nodes_suspecting(gossip.time_of("declares n9 dead") - 1), 29);

        let nodes_seeing =
            |alive: u64, at| (1..=30).filter(|node| gossip.view(*node, at)["alive"] == alive).count();
        assert_eq!(nodes_seeing(30, suspected), 30);
        assert_eq!(nodes_seeing(29, gossip.time_of("now consider n9 dead")), 29);
    }
}

#[test]
fn only_the_keys_of_the_crashed_cache_move() {
    for [caches] in play("ring") {
        let ring = &caches.0["figure"];
        let tokens: Vec<_> =
            list(&ring["tokens"]).map(|token| (number(&token[0]), number(&token[1]))).collect();
        let keys: Vec<_> = list(&ring["keys"]).map(|key| (number(&key[0]), text(&key[1]))).collect();
        // The owner of a position at a time, according to n2.
        let owner = |position, at| {
            let is_member = |node: u64| list(&caches.view(2, at)["members"]).any(|member| member == node);
            let live = || tokens.iter().filter(|(_, node)| is_member(*node));
            let next_clockwise = live().find(|(token, _)| *token >= position).or_else(|| live().next());
            let (_, node) = next_clockwise.expect("a token");
            *node
        };

        let removed = caches.time_of("removes it from the ring");
        for (position, key) in &keys {
            let [before, during, after] = [0, removed, END].map(|at| owner(*position, at));
            assert!(
                caches.time_of(&format!("n{before} owns {key}")) < caches.time_of("n3 crashes"),
                "the figure shows the real owner of {key}"
            );
            assert_eq!(before != during, before == 3, "{key} moves exactly if n3 owns it");
            assert_eq!(after, before, "{key} moves back");
        }

        let moved = keys.iter().filter(|(position, _)| owner(*position, 0) == 3);
        let new_owners: BTreeSet<_> = moved.map(|(position, _)| owner(*position, removed)).collect();
        assert!(new_owners.len() > 1, "virtual nodes spread the keys");

        let five_degrees = (1 << 32) / 72;
        let positions: Vec<_> = tokens.iter().map(|(position, _)| *position).collect();
        assert!(positions.windows(2).all(|pair| pair[1] - pair[0] > five_degrees), "no dot hides another");
    }
}

#[test]
fn a_reply_is_held_back_until_its_question_arrives() {
    for [broadcast] in play("clocks") {
        let diagram_events = || list(&broadcast.0["figure"]["marks"]);
        let at_n3: Vec<_> = diagram_events()
            .filter(|event| event["node"] == 3)
            .map(|event| (text(&event["step"]), text(&event["post"])))
            .collect();
        assert_eq!(at_n3[..3], [("hold", "B"), ("deliver", "A"), ("deliver", "B")]);

        let arrival = |post: &str| {
            let message = list(&broadcast.0["mail"]).find(|message| {
                message["to"] == 3 && message["is_lost"] == false && message["values"] == post
            });
            number(&message.expect(post)["arrives"])
        };

        assert!(arrival("B") < arrival("A"));
        let clocks: Vec<_> = diagram_events()
            .filter(|event| event["step"] == "post")
            .map(|event| text(&event["clock"]))
            .collect();
        assert_eq!(clocks, ["[1,0,0]", "[1,1,0]", "[2,1,0]", "[1,1,1]"]);
    }
}

#[test]
fn a_pause_passes_a_low_threshold_and_a_crash_passes_all() {
    for [detector] in play("phi") {
        let curve = |peer: &str| {
            let points = list(&detector.0["figure"]["plots"][0][1]["curves"][peer]);
            points.map(|point| (number(&point[0]), point[1].as_f64().expect("a number")))
        };
        let since = detector.time_of("n2 freezes");
        let peak = |peer| curve(peer).filter(|(at, _)| *at > since).map(|(_, phi)| phi).fold(0.0, f64::max);

        let paused = "2";
        let crashed = "3";
        assert!((3.0..8.0).contains(&peak(paused)));
        assert!(peak(crashed) >= 8.0, "{} and {}", peak(paused), peak(crashed));
        assert!(curve(paused).next_back().is_some_and(|(_, phi)| phi < 1.0));
    }
}
