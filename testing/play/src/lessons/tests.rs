//! Checks the central claim of each lesson against its own recording.

use std::collections::BTreeSet;

use super::LESSONS;
use crate::{
    figure::{Figure, Step},
    film::{Film, Look, News, Safety},
    films,
};

const END: u64 = u64::MAX;

fn play<const N: usize>(name: &str) -> [Film; N] {
    let lesson = LESSONS.iter().find(|lesson| lesson.name == name).expect("a lesson");
    films(&lesson.scene.parse().expect("a scene")).try_into().expect("the number of protocols")
}

impl Film {
    /// The time of the first caption that contains this text.
    fn when(&self, text: &str) -> u64 {
        self.news.iter().find(|told| told.text.contains(text)).expect(text).at
    }

    fn look(&self, node: usize, at: u64) -> &Look {
        &self.nodes[node - 1].looks.iter().rfind(|(from, _)| *from <= at).expect("a started node").1
    }

    fn roles(&self, at: u64) -> Vec<&str> {
        (1..=self.nodes.len()).map(|node| self.look(node, at).role).collect()
    }

    fn has(&self, node: usize, at: u64, value: &str, safety: Safety) -> bool {
        self.look(node, at).cells.iter().any(|cell| cell.text == value && cell.safety == safety)
    }

    fn lacks(&self, node: usize, at: u64, value: &str) -> bool {
        self.look(node, at).cells.iter().all(|cell| cell.text != value)
    }

    /// The label of each node that becomes leader after this time, such as `term 2`.
    fn leaders(&self, since: u64) -> Vec<&str> {
        let pairs = self.nodes.iter().flat_map(|track| track.looks.windows(2));
        let elected = pairs.filter(|pair| pair[0].1.role != "leader" && pair[1].1.role == "leader");
        elected.filter(|pair| pair[1].0 > since).map(|pair| pair[1].1.caption.as_str()).collect()
    }

    fn verdict(&self) -> &str {
        self.rulings.last().expect("a response").1.holds
    }
}

#[test]
fn every_key_moment_happens_in_order() {
    for lesson in LESSONS {
        let films = films(&lesson.scene.parse().expect(lesson.name));
        assert!(!lesson.stops.is_empty(), "{}", lesson.name);
        lesson.stops.iter().fold(0, |since, stop| {
            let mut news = films[stop.protocol].news.iter();
            news.find(|told| told.at > since && told.text.contains(stop.caption)).expect(stop.caption).at
        });
    }
}

#[test]
fn no_element_of_the_page_has_the_name_of_a_lesson() {
    let page = crate::page();
    for lesson in LESSONS {
        assert!(!page.contains(&format!("id=\"{}\"", lesson.name)), "{}", lesson.name);
    }
}

#[test]
fn a_pre_vote_precedes_the_election_and_changes_no_term() {
    let [raft] = play("elect");
    let mut states: Vec<_> =
        raft.nodes[0].looks.iter().map(|(_, look)| (look.role, &*look.caption)).collect();
    states.dedup();
    let expected =
        [("follower", "term 0"), ("pre-candidate", "term 0"), ("candidate", "term 1"), ("leader", "term 1")];
    assert_eq!(states, expected);
}

#[test]
fn a_split_vote_leaves_a_term_without_a_leader() {
    let [raft] = play("split-vote");
    assert_eq!(
        raft.roles(raft.when("n3 wins the pre-vote")),
        ["follower", "candidate", "candidate", "candidate"]
    );
    assert_eq!(raft.leaders(0), ["term 2"]);
}

#[test]
fn a_committed_entry_survives_the_leader() {
    let [raft] = play("crash");
    let crash = raft.when("n1 crashes");
    assert!(raft.look(1, crash - 1).role == "leader" && raft.has(1, crash - 1, "A", Safety::Final));
    assert_eq!(raft.leaders(crash), ["term 2"]);
    for node in 1..=5 {
        assert!(raft.has(node, END, "A", Safety::Final) && raft.has(node, END, "B", Safety::Final));
    }
}

#[test]
fn in_a_partition_raft_is_consistent_and_the_store_available() {
    let [raft, store] = play("cap");
    let healed = raft.when("can reach");
    assert!(raft.when("n2 rejects the read") < healed && raft.verdict() == "linearizable");
    assert!(raft.has(1, healed, "B", Safety::Disk) && raft.lacks(1, END, "B"));
    assert_eq!(store.when("n2 returns B from"), store.when("asks n2 to read"));
    assert!(store.when("Stale read") < healed && store.verdict().starts_with("not linearizable"));
}

#[test]
fn the_read_starts_after_both_systems_have_acknowledged_the_write() {
    let [raft, store] = play("consistency");
    let read = raft.when("asks n4 to read");
    assert!(raft.when("acknowledges the write of B") < read && raft.lacks(4, read, "B"));
    assert!(raft.when("n4 returns") == raft.when("n4 returns B") && raft.verdict() == "linearizable");
    let stale = store.news.iter().find(|told| told.text.contains("n4 returns A")).expect("a stale read");
    assert_eq!((stale.at, stale.kind), (read, News::Bad));
    assert!(store.verdict().starts_with("not linearizable") && store.has(4, END, "B", Safety::Disk));
}

#[test]
fn only_paxos_elects_a_node_whose_log_is_behind() {
    let [raft, paxos] = play("paxos");
    let crash = raft.when("n1 crashes");
    assert!(raft.lacks(4, crash, "B") && paxos.lacks(4, crash, "B"));
    assert!(raft.leaders(crash).is_empty());
    let rejections = raft.mail.iter().filter(|mail| mail.to == 4 && mail.label.text == "Pre-vote rejected.");
    assert_eq!(rejections.map(|mail| mail.from).collect::<BTreeSet<_>>(), [2, 3].into());
    assert!(raft.when("rejects the pre-vote of n4, whose log is behind") < paxos.when("n4 has promises"));
    assert!(!paxos.lacks(4, paxos.when("n4 has promises"), "B"));
    assert!(paxos.look(4, END).role == "leader" && paxos.has(4, END, "C", Safety::Final));
}

#[test]
fn two_phase_commit_blocks_and_a_saga_exposes_half_a_transfer() {
    let [commit, saga] = play("transaction");
    let down = commit.when("n1 restarts") - 1;
    let balances = |film: &Film, at| [2, 3].map(|node| film.look(node, at).caption.clone());
    assert_eq!(commit.roles(down), ["down", "locked", "locked"]);
    assert_eq!(commit.roles(END), ["peer"; 3]);
    assert_eq!([balances(&commit, down), balances(&commit, END)], [["Anna has 100", "Ben has 100"]; 2]);
    assert_eq!(balances(&saga, down), ["Anna has 70", "Ben has 100"]);
    assert_eq!(balances(&saga, END), ["Anna has 70", "Ben has 130"]);
}

#[test]
fn three_phase_commit_decides_both_ways() {
    let [sites] = play("three-phase");
    let before = sites.when("n2 commits") - 20_000;
    assert_eq!([2, 3].map(|node| &*sites.look(node, before).caption), ["pre-committed", "voted yes"]);
    assert_eq!(sites.roles(END), ["down", "committed", "aborted"]);
}

#[test]
fn gossip_reaches_all_nodes_and_suspects_before_it_declares_dead() {
    let [gossip] = play("gossip");
    assert_eq!(gossip.roles(gossip.when("publishes") + 999_000), ["updated"; 30]);
    let count = |at, alive| (1..=30).filter(|node| gossip.look(*node, at).alive == Some(alive)).count();
    let suspected = gossip.when("suspects");
    assert!(gossip.when("n9 freezes") < suspected);
    let suspecting = |at| (1..=30).filter(|node| gossip.look(*node, at).suspects).count();
    assert_eq!([suspected - 1, gossip.when("declares n9 dead") - 1].map(suspecting), [0, 29]);
    assert_eq!((count(suspected, 30), count(gossip.when("now consider n9 dead"), 29)), (30, 29));
}

#[test]
fn only_the_keys_of_the_crashed_cache_move() {
    let [caches] = play("ring");
    let Some(Figure::Ring { tokens, keys }) = &caches.figure else { unreachable!("no ring") };
    let owner = |position, at| {
        let live = || tokens.iter().filter(|(_, node)| caches.look(2, at).members.contains(node));
        live().find(|(token, _)| *token >= position).or_else(|| live().next()).expect("a token").1
    };
    let removed = caches.when("removes it from the ring");
    for (position, key) in keys {
        let [before, during, after] = [0, removed, END].map(|at| owner(*position, at));
        assert!(caches.when(&format!("n{before} owns {key}")) < caches.when("n3 crashes"), "drawn as it is");
        assert_eq!((before != during, after), (before == 3, before), "{key}");
    }
    let moved = keys.iter().filter(|(position, _)| owner(*position, 0) == 3);
    let heirs: BTreeSet<_> = moved.map(|(position, _)| owner(*position, removed)).collect();
    assert!(heirs.len() > 1, "virtual nodes spread the keys");
    assert!(tokens.windows(2).all(|pair| pair[1].0 - pair[0].0 > (1 << 32) / 72), "no dot hides another");
}

#[test]
fn a_reply_is_held_back_until_its_question_arrives() {
    let [board] = play("clocks");
    let Some(Figure::Clocks { marks }) = &board.figure else { unreachable!("no diagram") };
    let at_n3: Vec<_> =
        marks.iter().filter(|mark| mark.node == 3).map(|mark| (mark.step, &*mark.post)).collect();
    assert_eq!(at_n3[..3], [(Step::Hold, "B"), (Step::Deliver, "A"), (Step::Deliver, "B")]);
    let arrival = |post| {
        let mail = board.mail.iter().find(|mail| mail.to == 3 && !mail.is_lost && mail.label.values == post);
        mail.expect(post).arrives
    };
    assert!(arrival("B") < arrival("A"));
    let clocks: Vec<_> =
        marks.iter().filter(|mark| mark.step == Step::Post).map(|mark| &mark.clock).collect();
    assert_eq!(clocks, ["[1,0,0]", "[1,1,0]", "[2,1,0]", "[1,1,1]"]);
}

#[test]
fn a_pause_passes_a_low_threshold_and_a_crash_passes_all() {
    let [watch] = play("phi");
    let Some(Figure::Phi { curves, .. }) = &watch.figure else { unreachable!("no plot") };
    let since = watch.when("n2 freezes");
    let peak = |nth: usize| {
        curves[nth].1.iter().filter(|(at, _)| *at > since).map(|(_, phi)| *phi).fold(0.0, f64::max)
    };
    assert!((3.0..8.0).contains(&peak(0)) && peak(1) >= 8.0, "{} and {}", peak(0), peak(1));
    assert!(curves[0].1.last().is_some_and(|(_, phi)| *phi < 1.0));
}
