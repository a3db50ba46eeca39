//! The built-in lessons, which illustrate the pages under `docs/lessons/`.

use serde::Serialize;
use serde_json::{Value, json};

/// A named scene with an explanation.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Lesson {
    /// The name on the command line and in the page's URL.
    pub name: &'static str,
    /// The title in the page's menu.
    pub title: &'static str,
    /// What happens in the lesson, and what it demonstrates.
    pub about: &'static str,
    /// The file name of the related page under `docs/lessons/`.
    pub page: &'static str,
    /// The text of the [`Scene`](crate::Scene).
    pub scene: &'static str,
    #[serde(skip)]
    key_moments: &'static [KeyMoment],
}

/// A moment at which the page pauses. It is the first event after the previous key moment whose caption
/// contains `caption`. It must happen with any seed, so a scene with an election sets the timeouts.
#[derive(Debug, Serialize)]
struct KeyMoment {
    /// The position of the protocol in the scene: [`FIRST`] or [`SECOND`].
    protocol: usize,
    caption: &'static str,
    /// What the reader should learn here.
    note: &'static str,
}

/// The first protocol in the `show=` list of a scene.
const FIRST: usize = 0;
/// The second protocol in that list.
const SECOND: usize = 1;

const fn moment(protocol: usize, caption: &'static str, note: &'static str) -> KeyMoment {
    KeyMoment { protocol, caption, note }
}

/// The lessons with their key moments, for the page.
pub(crate) fn json() -> String {
    let lessons = LESSONS.iter().map(|lesson| {
        let mut value = json!(lesson);
        value["stops"] = json!(lesson.key_moments);
        value
    });
    lessons.collect::<Value>().to_string()
}

/// All lessons, in the order of the page's menu.
pub const LESSONS: &[Lesson] = &[
    Lesson {
        name: "elect",
        title: "Leader election",
        about: "Five followers start without a leader. The first whose random election timeout (the orange arc) expires holds a pre-vote, and then the election.",
        page: "raft-elections.md",
        scene: "show=raft;nodes=5;until=700;0:timeouts=250.440.470.340.500",
        key_moments: &[
            moment(
                FIRST,
                "As a pre-candidate",
                "n1 times out first. The pre-vote changes no term, so a node that cannot win does not disrupt the cluster.",
            ),
            moment(
                FIRST,
                "n1 wins the pre-vote",
                "Only now does n1 increment its term and become a candidate. Each node has one vote per term.",
            ),
            moment(
                FIRST,
                "it is the leader of term 1",
                "Three of five votes are a majority, so term 1 can have no other leader. n1 appends the no-op entry t1.",
            ),
        ],
    },
    Lesson {
        name: "split-vote",
        title: "Split vote",
        about: "Three of four nodes become candidates at nearly the same time and vote for themselves, so none wins. After new random timeouts, term 2 has a leader.",
        page: "raft-elections.md",
        scene: "show=raft;nodes=4;until=900;at=230;0:timeouts=500.260.260.260;270:timeouts=500.470.440.250",
        key_moments: &[
            moment(
                FIRST,
                "wins the pre-vote",
                "Three nodes become candidates in term 1, and each votes for itself. Only n1's vote is left, and a majority needs three.",
            ),
            moment(
                FIRST,
                "did not win a majority",
                "Term 1 ends without a leader. New random timeouts make another tie unlikely.",
            ),
            moment(
                FIRST,
                "it is the leader of term 2",
                "This time n4 timed out well before the others, and won.",
            ),
        ],
    },
    Lesson {
        name: "crash",
        title: "Leader failure",
        about: "The leader’s heartbeats ♥ reset the followers’ election timers. When it crashes, a follower times out and is elected. No committed entry is lost.",
        page: "raft-elections.md",
        scene: "show=raft;nodes=5;until=2200;at=420;0:timeouts=250.440.470.340.500;450:write=2;600:crash=1;1300:write=2;1500:restart=1",
        key_moments: &[
            moment(
                FIRST,
                "A majority has A",
                "A is committed (green). Every future majority includes a node that has it.",
            ),
            moment(FIRST, "n1 crashes", "The heartbeats stop, so the followers' election timers run down."),
            moment(
                FIRST,
                "it is the leader of term 2",
                "The new leader has A: a node votes only for a candidate whose log is at least as up to date as its own.",
            ),
            moment(FIRST, "A majority has B", "Four of five nodes are still a majority, so writes continue."),
            moment(
                FIRST,
                "n1 follows n4",
                "The old leader returns as a follower, and gets the missing entries from n4.",
            ),
        ],
    },
    Lesson {
        name: "cap",
        title: "Network partition (CAP)",
        about: "During a partition, Raft stays consistent and the leaderless store stays available. No protocol can be both: that is the CAP theorem.",
        page: "cap-and-pacelc.md",
        scene: "show=raft,store;nodes=5;until=2500;at=420;0:timeouts=250.440.470.340.500;450:write=2;600:cut=1.2-3.4.5;680:write=1;1200:write=4;1300:read=2;1750:heal=1.2-3.4.5;2300:read=2",
        key_moments: &[
            moment(
                FIRST,
                "Partition",
                "Both systems get the same partition and the same requests. Raft's leader is on the minority side.",
            ),
            moment(
                SECOND,
                "n1 acknowledges",
                "The store accepts B on the minority side. Raft's leader appends B, but cannot commit it.",
            ),
            moment(
                FIRST,
                "A majority has C",
                "Raft's majority side has elected a new leader and commits C. The store has accepted C too.",
            ),
            moment(
                SECOND,
                "Stale read",
                "The store is available, but not consistent: n2 returns B although C was acknowledged.",
            ),
            moment(
                FIRST,
                "n2 rejects the read",
                "Raft is consistent, but not available: n2 rejects the read instead of returning a stale value.",
            ),
            moment(
                FIRST,
                "n2 discards",
                "The partition has healed. Raft discards B, which it never acknowledged.",
            ),
            moment(
                SECOND,
                "n2 returns B and C",
                "The store acknowledged both writes, so it keeps both. The application must resolve the conflict.",
            ),
        ],
    },
    Lesson {
        name: "consistency",
        title: "Strong or eventual consistency",
        about: "n4 is briefly cut off and misses the write of B. After B is acknowledged, a client reads at n4. Raft makes it wait for B; the store returns the stale A.",
        page: "consistency.md",
        scene: "show=raft,store;nodes=5;until=1400;at=420;0:timeouts=250.440.470.340.500;450:write=2;640:cut=4-1.2.3.5;650:write=2;760:read=4;790:heal=4-1.2.3.5;1250:read=4",
        key_moments: &[
            moment(
                FIRST,
                "acknowledges the write of B",
                "Both systems have now acknowledged B. Linearizability requires every read that starts later to return it.",
            ),
            moment(
                SECOND,
                "Stale read",
                "The store responds immediately, with the overwritten value A. Raft's n4 has no B either, so its read waits.",
            ),
            moment(
                FIRST,
                "n4 returns B",
                "Raft's n4 responds only after it has reached the leader and caught up. Strong consistency costs latency.",
            ),
            moment(
                SECOND,
                "n4 returns B",
                "Anti-entropy has repaired the store's replica. Eventual consistency promises only that replicas converge.",
            ),
        ],
    },
    Lesson {
        name: "paxos",
        title: "Paxos and Raft in a partial partition",
        about: "n1 crashes, and only n4 still reaches a majority. Its log lacks B, so Raft cannot elect it. Paxos can, because a new leader fetches the missing entries.",
        page: "paxos.md",
        scene: "show=raft,paxos;nodes=5;until=3200;at=420;0:timeouts=250.440.470.340.500;500:write=2;600:cut=4.5-1.2.3;700:write=2;900:crash=1;950:heal=4-2.3;950:cut=2.3.5-2.3.5;2000:write=4;2600:read=4",
        key_moments: &[
            moment(
                FIRST,
                "A majority has B",
                "Both protocols commit B without n4 and n5, whose logs fall behind.",
            ),
            moment(
                FIRST,
                "cannot reach each other",
                "The leader has crashed. n2 and n3 have B but reach no majority; n4 reaches a majority but lacks B.",
            ),
            moment(
                FIRST,
                "rejects the pre-vote of n4",
                "Raft's election restriction: a node that has B never votes for one that lacks it, because B would be lost.",
            ),
            moment(
                SECOND,
                "n4 has promises",
                "Paxos has no such restriction. n4 has fetched B from the majority that promised, and now leads.",
            ),
            moment(SECOND, "A majority has accepted C", "Paxos accepts writes again."),
            moment(
                FIRST,
                "n4 rejects the write of C",
                "Raft is safe, but has no leader until the network changes.",
            ),
        ],
    },
    Lesson {
        name: "transaction",
        title: "Two-phase commit or a saga",
        about: "The coordinator crashes during a transfer. Two-phase commit keeps both accounts locked until it restarts. The saga locks nothing, but exposes half a transfer.",
        page: "two-phase-commit-or-saga.md",
        scene: "show=commit,saga;nodes=3;seed=1;until=1600;at=80;100:pay=1;140:crash=1;600:restart=1",
        key_moments: &[
            moment(
                FIRST,
                "n2 prepares",
                "In two-phase commit, a participant that has voted yes may neither commit nor abort on its own.",
            ),
            moment(
                SECOND,
                "n1 crashes",
                "Two-phase commit now blocks with both accounts locked. In the saga, Anna has paid but Ben has received nothing.",
            ),
            moment(
                SECOND,
                "recognizes the duplicate",
                "The orchestrator recovers and retries the step. An idempotency key prevents a second debit.",
            ),
            moment(
                SECOND,
                "all steps are done",
                "The saga has completed. Had the second step failed, a compensation would have refunded Anna.",
            ),
            moment(
                FIRST,
                "n2 learns the decision",
                "The coordinator had stored no decision, so the transaction aborts. No balance ever changed.",
            ),
        ],
    },
    Lesson {
        name: "three-phase",
        title: "Three-phase commit in a partition",
        about: "Three-phase commit treats a timeout as a crash, so it never blocks. Here the coordinator crashes during a partition, and n2 and n3 decide differently.",
        page: "two-phase-commit-or-saga.md",
        scene: "show=three-phase;nodes=3;seed=1;until=1200;at=80;100:begin=1;145:cut=1.2-3;165:crash=1",
        key_moments: &[
            moment(
                FIRST,
                "n1 crashes",
                "All nodes voted yes, but the coordinator's pre-commit message reaches only n2.",
            ),
            moment(
                FIRST,
                "n2 commits",
                "n2 assumes that the others have crashed. It is pre-committed, so it commits.",
            ),
            moment(
                FIRST,
                "Atomicity is violated",
                "n3 assumes the same, but saw no pre-commit, so it aborts. A timeout cannot tell a crash from a partition.",
            ),
        ],
    },
    Lesson {
        name: "gossip",
        title: "Gossip (SWIM)",
        about: "n4 gossips an update to a few peers, which pass it on. Later n9 freezes: it answers no probes, so it is suspected and then declared dead.",
        page: "gossip.md",
        scene: "show=gossip;nodes=30;seed=1;until=8500;at=1950;2000:update=4;3000:freeze=9;8000:restart=9",
        key_moments: &[
            moment(
                FIRST,
                "15 of 30",
                "Green nodes have the update. Each passes it on, so their number multiplies in every round.",
            ),
            moment(
                FIRST,
                "all 30 nodes have it",
                "The update reached every node in less than a second, without a leader or a broadcast.",
            ),
            moment(
                FIRST,
                "suspects n9",
                "The frozen n9 is only suspected so far. The suspicion spreads by gossip, and n9 has a few seconds to refute it.",
            ),
            moment(
                FIRST,
                "now consider n9 dead",
                "n9 did not refute the suspicion, and the verdict has spread by gossip.",
            ),
            moment(
                FIRST,
                "n9 is alive",
                "n9 was only paused, so it rejoins. No failure detector can tell a long pause from a crash.",
            ),
        ],
    },
    Lesson {
        name: "ring",
        title: "Consistent hashing",
        about: "Five caches share the keys A to H on a hash ring. When n3 crashes, only its keys move, and they move back when it restarts.",
        page: "consistent-hashing.md",
        scene: "show=ring;nodes=5;seed=1;until=1500;at=80;100:get=2;160:get=2;220:get=2;280:get=2;340:get=2;400:get=2;460:get=2;520:get=2;600:crash=3;660:get=2;840:get=2;900:get=2;1000:restart=3",
        key_moments: &[
            moment(
                FIRST,
                "owns H",
                "Each cache has four virtual nodes (dots) on the ring. A key belongs to the next virtual node clockwise.",
            ),
            moment(
                FIRST,
                "removes it from the ring",
                "Only n3's arcs (thick) change owner. Because of the virtual nodes, its keys spread over several caches.",
            ),
            moment(
                FIRST,
                "Cache hit",
                "The other keys have not moved, so they are still cached. With hash mod N, most keys would have moved.",
            ),
            moment(FIRST, "n2 adds n3", "n3 gets the same arcs back, and again no other key moves."),
        ],
    },
    Lesson {
        name: "clocks",
        title: "Vector clocks",
        about: "Each post carries a vector clock of what its author had seen. n3 holds back a reply that arrives before its question. Later, two posts are concurrent.",
        page: "vector-clocks.md",
        scene: "show=clocks;nodes=3;seed=1;until=1000;at=80;90:cut=1-3;100:post=1;160:post=2;250:heal=1-3;700:post=1;705:post=3",
        key_moments: &[
            moment(
                FIRST,
                "n2 posts B",
                "n2 replies to A. The clock [1,1,0] counts one post of n1 and one of n2, so A happened before B.",
            ),
            moment(
                FIRST,
                "n3 holds back B",
                "A was lost on the cut link. B's clock tells n3 that it lacks a post of n1, so B must wait.",
            ),
            moment(FIRST, "all causes of B", "n3 has fetched A, and delivers both posts in causal order."),
            moment(
                FIRST,
                "n3 delivers C",
                "[2,1,0] and [1,1,1] are each greater in one entry, so C and D are concurrent. Nodes may deliver them in either order.",
            ),
        ],
    },
    Lesson {
        name: "phi",
        title: "φ accrual failure detector",
        about: "Each node sends a heartbeat every 100 ms. The longer one is overdue, the higher the suspicion level φ. First n2 freezes briefly, then n3 crashes.",
        page: "phi.md",
        scene: "show=phi;nodes=3;seed=1;until=3700;at=2800;3000:freeze=2;3062:restart=2;3400:crash=3",
        key_moments: &[
            moment(
                FIRST,
                "n1 has had no heartbeat from n2 for 146 ms",
                "n2's heartbeat is overdue. An application with a threshold of 3 would now suspect n2.",
            ),
            moment(
                FIRST,
                "n1 gets a heartbeat from n2",
                "n2 was only late. That is a false positive with a threshold of 3, but not with 8.",
            ),
            moment(
                FIRST,
                "n1 has had no heartbeat from n3 for 184 ms",
                "n3 has crashed, so its φ passes every threshold. A higher threshold makes fewer mistakes, but detects later.",
            ),
        ],
    },
];
