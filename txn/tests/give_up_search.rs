//! A random search of `GiveUpOn` and `Forget`. A participant of two-phase commit is lost at any moment, and the
//! operator follows the guide. The other nodes must then end all transactions, and be able to forget them.
//!
//! The search omits timeouts and a lost coordinator.

use core::time::Duration;
use std::{
    collections::{BTreeMap, BTreeSet},
    panic::catch_unwind,
};

use quorate_machine::{Durable, Effect, Input, Lab, Machine, NodeId, Outbox, Rng, Seed, Tag, Time};
use quorate_sim::depth;
use quorate_subjects::txn::commit::started_lab;
use quorate_txn::commit::{Command, Commit, Config, Event, Outcome, Txn, Vote};

use crate::cluster::{checkpoint, forgetful};

const SURVIVORS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const LOST: NodeId = NodeId(4);
/// No vote times out, so only `GiveUpOn` can end a transaction that lacks one.
const VOTE_TIMEOUT: Duration = Duration::from_secs(3_600);
/// It outlasts several retransmissions with the longest backoff.
const RECOVERY: Duration = Duration::from_secs(30);
/// No more transactions than this are open together, so only a leak can exhaust the capacity of a node.
const OPEN_MAX: usize = 8;

struct Cluster {
    lab: Lab<Commit>,
    rng: Rng,
    /// For each coordinator and tag that has no decision yet, whether the lost node participates.
    undecided: BTreeMap<(NodeId, Tag), bool>,
    voted_no: BTreeSet<Txn>,
    /// What the survivors have decided or applied.
    outcomes: BTreeMap<Txn, Outcome>,
}

impl Cluster {
    fn new(seed: u64) -> Self {
        let mut cluster = Self {
            lab: started_lab(SURVIVORS.into_iter().chain([LOST]).map(Config::new)),
            rng: Rng::new(seed),
            undecided: BTreeMap::new(),
            voted_no: BTreeSet::new(),
            outcomes: BTreeMap::new(),
        };
        for id in SURVIVORS.into_iter().chain([LOST]) {
            cluster.start(id);
        }

        let mut losses = cluster.rng.fork(0);
        cluster.lab.lose(move |_, _, _| losses.below(5) == 0);
        cluster
    }

    fn start(&mut self, id: NodeId) {
        let forget_at_once = self.rng.below(2) == 0;
        let cooperative_termination = self.rng.below(2) == 0;
        let config = Config {
            vote_timeout: VOTE_TIMEOUT,
            open_max: OPEN_MAX,
            forget_at_once,
            cooperative_termination,
            ..Config::new(id)
        };
        self.lab.start(id, config).expect("the WAL can be read");
        self.lab.delay_disk(id, Duration::from_millis(self.rng.below(50)));
    }

    fn node(&self, id: NodeId) -> &Commit {
        self.lab.node(id).expect("it runs")
    }

    fn any_survivor(&mut self) -> NodeId {
        NodeId(1 + self.rng.below(3))
    }

    fn begin(&mut self) {
        let coordinator = self.any_survivor();
        let participants: BTreeSet<_> =
            (0..=self.rng.below(3)).map(|_| NodeId(1 + self.rng.below(4))).collect();
        let shares = participants.iter().map(|id| (*id, "".into())).collect();

        let tag = self.lab.submit(coordinator, Command::Begin { shares });
        self.undecided.insert((coordinator, tag), participants.contains(&LOST));
    }

    /// Handles events until none has come for this long.
    fn run(&mut self, pause: Duration) {
        while let Some((id, event)) = self.lab.next_event(pause) {
            self.on_event(id, &event);
        }
    }

    fn on_event(&mut self, id: NodeId, event: &Event) {
        let latency = Duration::from_millis(self.rng.below(30));
        match *event {
            Event::Prepare { txn, .. } => {
                let vote = match self.rng.below(10) {
                    0 => Vote::No,
                    1..4 => Vote::ReadOnly,
                    _ => Vote::Yes,
                };
                if vote == Vote::No {
                    self.voted_no.insert(txn);
                }
                self.lab.submit_after(latency, id, Command::Vote { txn, vote });
            }
            Event::Finish { txn, outcome } => {
                if id != LOST {
                    self.check_outcome(txn, outcome);
                }
                self.lab.submit_after(latency, id, Command::Done { txn });
            }
            Event::Decided { tag, txn, outcome } => {
                let has_lost_participant =
                    self.undecided.remove(&(id, tag)).expect("one decision for each command");
                let may_abort = has_lost_participant || self.voted_no.contains(&txn);
                assert!(outcome == Outcome::Commit || may_abort, "{txn} aborts without a reason");
                self.check_outcome(txn, outcome);
            }
            Event::Recovered { .. } | Event::Noted { .. } | Event::Refused { .. } => {}
            Event::EmptyWal | Event::WalRejected { .. } => unreachable!("no WAL is replaced, but {event:?}"),
        }
    }

    fn check_outcome(&mut self, txn: Txn, outcome: Outcome) {
        let may_commit = !self.voted_no.contains(&txn);
        assert!(outcome == Outcome::Abort || may_commit, "{txn} commits despite a vote of no");
        assert_eq!(*self.outcomes.entry(txn).or_insert(outcome), outcome, "{txn} ends both ways");
    }

    fn give_up(&mut self) {
        for id in SURVIVORS {
            self.lab.submit(id, Command::GiveUpOn { node: LOST });
        }
        self.run(RECOVERY);
    }

    fn assert_all_ended(&self) {
        assert!(self.undecided.is_empty(), "these have no decision: {:?}", self.undecided);
        for id in SURVIVORS {
            assert_eq!(self.node(id).open(), 0, "{id} still waits");
            assert_eq!(self.node(id).in_doubt().count(), 0, "{id} is in doubt");
            self.assert_can_forget_all(id);
        }
    }

    /// The survivors take as many transactions as they may, and then all their timers run out.
    fn assert_nothing_has_leaked(&mut self) {
        let coordinator = self.any_survivor();
        for _ in 0..OPEN_MAX {
            let shares = SURVIVORS.map(|id| (id, "".into())).to_vec();
            let tag = self.lab.submit(coordinator, Command::Begin { shares });
            self.undecided.insert((coordinator, tag), false);
        }

        self.run(VOTE_TIMEOUT + RECOVERY);
        self.assert_all_ended();
        for id in SURVIVORS {
            assert_eq!(self.node(id).deadline(), None, "{id} still has a timer");
        }
    }

    /// With the watermarks of all coordinators, a node remembers no transaction.
    fn assert_can_forget_all(&self, id: NodeId) {
        let mut image = checkpoint(&self.lab, id);
        let mut node = Commit::recover(forgetful(id), image.clone(), Seed::from_parts(0, 0), Time::ZERO)
            .expect("its own image");

        let mut out = Outbox::new();
        for coordinator in SURVIVORS {
            let command = Command::Forget { node: coordinator, below: self.node(coordinator).oldest() };
            node.step(Time::ZERO, Input::Submit { tag: Tag(0), command }, &mut out);
        }

        for effect in out.drain() {
            if let Effect::Persist { record, .. } = effect {
                Commit::absorb(&mut image, record).expect("the record follows from the earlier ones");
            }
        }
        assert!(image.ended.is_empty() && image.held.is_empty(), "{id} remembers {image:?}");
    }
}

/// Returns whether a transaction has needed the second `GiveUpOn`.
fn run(seed: u64) -> bool {
    let mut cluster = Cluster::new(seed);
    for _ in 0..OPEN_MAX {
        cluster.begin();
        let pause = Duration::from_millis(cluster.rng.below(40));
        cluster.run(pause);
    }

    cluster.lab.crash(LOST);
    cluster.lab.lose(|_, _, _| false);
    cluster.give_up();
    let needs_second_call = SURVIVORS.iter().any(|id| cluster.node(*id).open() > 0);
    cluster.give_up();
    cluster.assert_all_ended();

    let restarted = cluster.any_survivor();
    cluster.start(restarted);
    cluster.give_up();
    cluster.assert_all_ended();
    cluster.assert_nothing_has_leaked();
    needs_second_call
}

#[test]
pub(crate) fn survivors_end_and_forget_all_transactions() {
    let mut second_calls = 0;
    for seed in depth::seeds(2_000) {
        let needs_second_call = catch_unwind(|| run(seed));
        assert!(needs_second_call.is_ok(), "seed {seed} fails; `SIM_SHIFT={seed}` makes it the first one");
        second_calls += usize::from(needs_second_call.unwrap_or_default());
    }

    println!("{second_calls} runs need a second call");
    assert!(second_calls >= 10 || !depth::requires_coverage(), "only {second_calls} runs need a second call");
}
