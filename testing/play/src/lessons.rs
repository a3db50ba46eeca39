//! The built-in lessons, which illustrate the pages under `docs/`.

use serde::Serialize;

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
    /// The file name of the related page under `docs/`.
    pub page: &'static str,
    /// The text of the [`Scene`](crate::Scene).
    pub scene: &'static str,
    /// Captions that must appear. They depend on random timeouts: if one is missing, try another seed.
    #[serde(skip)]
    #[cfg_attr(not(test), expect(dead_code, reason = "the test reads it"))]
    says: &'static [&'static str],
}

/// All lessons, in the order in which the page offers them.
pub const LESSONS: &[Lesson] = &[
    Lesson {
        name: "elect",
        title: "Leader election",
        about: "Five followers start without a leader. The first whose random election timeout (the orange arc) expires holds a pre-vote, and then the election.",
        page: "raft-elections.md",
        scene: "show=raft;nodes=5;seed=492;until=700",
        says: &["n1 has the votes of a majority: it is the leader of term 1."],
    },
    Lesson {
        name: "split-vote",
        title: "Split vote",
        about: "Three of four nodes become candidates at nearly the same time and vote for themselves, so none wins. After new random timeouts, term 2 has a leader.",
        page: "raft-elections.md",
        scene: "show=raft;nodes=4;seed=78;until=900;at=230",
        says: &["did not win a majority", "is the leader of term 2"],
    },
    Lesson {
        name: "crash",
        title: "Leader failure",
        about: "The leader’s heartbeats ♥ reset the followers’ election timers. When it crashes, a follower times out and is elected. No committed entry is lost.",
        page: "raft-elections.md",
        scene: "show=raft;nodes=5;seed=492;until=2200;at=420;450:write=2;600:crash=1;1300:write=2;1500:restart=1",
        says: &[
            "A majority has A on disk: it is committed.",
            "is the leader of term 2",
            "A majority has B on disk: it is committed.",
        ],
    },
    Lesson {
        name: "cap",
        title: "Network partition (CAP)",
        about: "During a partition, Raft stays consistent and the leaderless store stays available. No protocol can be both: that is the CAP theorem.",
        page: "cap-and-pacelc.md",
        scene: "show=raft,store;nodes=5;seed=492;until=2500;at=420;450:write=2;600:cut=1.2-3.4.5;680:write=1;1200:write=4;1300:read=2;1750:heal=1.2-3.4.5;2300:read=2",
        says: &["n1 discards the uncommitted entry B", "n2 rejects the read", "n2 returns B and C"],
    },
    Lesson {
        name: "consistency",
        title: "Strong or eventual consistency",
        about: "One client writes B at n2, and another then reads at n4. Raft makes the read wait for B. The store responds immediately, with a stale value.",
        page: "consistency.md",
        scene: "show=raft,store;nodes=5;seed=492;until=1100;at=420;450:write=2;650:write=2;660:read=4;900:read=4",
        says: &["linearizable", "n4 returned A after the write of B was acknowledged."],
    },
    Lesson {
        name: "paxos",
        title: "Paxos and Raft in a partial partition",
        about: "n1 crashes, and only n4 still reaches a majority. Its log lacks B, so Raft cannot elect it. Paxos can, because a new leader fetches the missing entries.",
        page: "paxos.md",
        scene: "show=raft,paxos;nodes=5;seed=492;until=3200;at=420;500:write=2;600:cut=4.5-1.2.3;700:write=2;900:crash=1;950:heal=4-2.3;950:cut=2.3.5-2.3.5;2000:write=4;2600:read=4",
        says: &["n4 rejects the write of C", "A majority has accepted C: it is chosen."],
    },
    Lesson {
        name: "transaction",
        title: "Two-phase commit or a saga",
        about: "The coordinator crashes during a transfer. Two-phase commit keeps both accounts locked until it restarts. The saga locks nothing, but exposes half a transfer.",
        page: "two-phase-commit-or-saga.md",
        scene: "show=commit,saga;nodes=3;seed=1;until=1600;at=80;100:pay=1;140:crash=1;600:restart=1",
        says: &["n2 prepares", "learns the decision, abort", "n2 is asked to book -30", "all steps are done"],
    },
    Lesson {
        name: "three-phase",
        title: "Three-phase commit in a partition",
        about: "Three-phase commit treats a timeout as a crash, so it never blocks. Here the coordinator crashes during a partition, and n2 and n3 decide differently.",
        page: "two-phase-commit-or-saga.md",
        scene: "show=three-phase;nodes=3;seed=1;until=1200;at=80;100:begin=1;145:cut=1.2-3;165:crash=1",
        says: &["Atomicity is violated"],
    },
    Lesson {
        name: "gossip",
        title: "Gossip (SWIM)",
        about: "n4 gossips an update to a few peers, which pass it on. Later n9 freezes: its probes fail, so it is suspected and then declared dead.",
        page: "gossip.md",
        scene: "show=gossip;nodes=30;seed=1;until=8500;at=1950;2000:rumour=4;3000:freeze=9;8000:restart=9",
        says: &["all 30 nodes have it", "now consider n9 dead.", "n9 is alive"],
    },
    Lesson {
        name: "ring",
        title: "Consistent hashing",
        about: "Five caches share the keys A to H on a hash ring. When n1 crashes, only its keys move, and they move back when it restarts.",
        page: "consistent-hashing.md",
        scene: "show=ring;nodes=5;seed=1;until=1500;at=80;100:get=2;160:get=2;220:get=2;280:get=2;340:get=2;400:get=2;460:get=2;520:get=2;600:crash=1;660:get=2;720:get=2;780:get=2;840:get=2;1000:restart=1;1060:get=2;1120:get=2;1180:get=2;1240:get=2;1300:get=2",
        says: &["removes it from the ring", "Cache hit: C"],
    },
    Lesson {
        name: "clocks",
        title: "Vector clocks",
        about: "Each post carries a vector clock of what its author had seen. Comparing clocks shows which posts are causally ordered and which are concurrent.",
        page: "vector-clocks.md",
        scene: "show=clocks;nodes=3;seed=1;until=1300;at=80;100:post=1;200:post=2;300:cut=1-2.3;350:post=1;360:post=2;500:post=3;700:heal=1-2.3",
        says: &["It is concurrent with"],
    },
    Lesson {
        name: "phi",
        title: "φ accrual failure detector",
        about: "Each node sends a heartbeat every 100 ms. The longer one is overdue, the higher the suspicion level φ. First n2 freezes briefly, then n3 crashes.",
        page: "phi.md",
        scene: "show=phi;nodes=3;seed=1;until=4300;at=2950;3000:freeze=2;3150:restart=2;4000:crash=3",
        says: &["φ is 3", "It was only late"],
    },
];

#[cfg(test)]
mod tests {
    use super::LESSONS;
    use crate::{Scene, film};

    #[test]
    fn lessons_show_what_they_announce() {
        for lesson in LESSONS {
            let scene: Scene = lesson.scene.parse().expect(lesson.title);
            let film = film(&scene);
            for text in lesson.says {
                assert!(film.contains(text), "{} does not say {text:?}", lesson.title);
            }
        }
    }
}
