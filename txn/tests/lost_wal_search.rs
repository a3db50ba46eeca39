//! Random runs of two-phase commit in which coordinators get new WALs under their old ids, and return to earlier ones.
//!
//! Any node can start with a wrong path, and any message can be lost or arrive again much later. A payload identifies its
//! transaction, because the ids repeat.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_machine::{Durable, Lab, NodeId, Rng, Seed, Time};
use quorate_sim::depth;
use quorate_txn::commit::{Command, Commit, Config, Event, Image, Message, Outcome, Txn};

use crate::cluster::{checkpoint, comply};

const COORDINATORS: [NodeId; 2] = [NodeId(0), NodeId(1)];
const PARTICIPANTS: [NodeId; 4] = [NodeId(2), NodeId(3), NodeId(4), NodeId(5)];

#[derive(Default)]
struct Transaction {
    participants: usize,
    prepared: BTreeSet<NodeId>,
    outcome: Option<Outcome>,
}

/// How often the runs have reached the situations that they are meant to test.
#[derive(Debug, Default)]
struct Marks {
    commits: usize,
    repeated_numbers: usize,
    rejections: usize,
    wrong_paths_in_doubt: usize,
}

struct Cluster<'a> {
    seed: u64,
    rng: Rng,
    lab: Lab<Commit>,
    /// All messages that were ever sent.
    sent: Vec<(NodeId, NodeId, Message)>,
    /// The WALs that each coordinator has had before its current one.
    earlier_wals: BTreeMap<NodeId, Vec<Image>>,
    /// The WALs of the nodes that run with a wrong path.
    unmounted: BTreeMap<NodeId, Image>,
    transactions: BTreeMap<Bytes, Transaction>,
    /// What each participant was asked to prepare.
    payloads: BTreeMap<(NodeId, Txn), Bytes>,
    marks: &'a mut Marks,
}

impl<'a> Cluster<'a> {
    /// One coordinator has a WAL with the id zero.
    fn new(seed: u64, marks: &'a mut Marks) -> Self {
        let mut cluster = Self {
            seed,
            rng: Rng::new(seed),
            lab: Lab::with_seed(seed),
            sent: Vec::new(),
            earlier_wals: BTreeMap::new(),
            unmounted: BTreeMap::new(),
            transactions: BTreeMap::new(),
            payloads: BTreeMap::new(),
            marks,
        };
        cluster.lab.lose(|_, _, _| true);

        cluster.start_from(COORDINATORS[0], Image { starts: 1, ..Image::default() });
        for id in PARTICIPANTS.into_iter().chain([COORDINATORS[1]]) {
            cluster.create(id);
        }
        cluster
    }

    fn index_below(&mut self, count: usize) -> usize {
        usize::try_from(self.rng.below(count as u64)).expect("a small number")
    }

    fn any(&mut self, ids: &[NodeId]) -> NodeId {
        ids[self.index_below(ids.len())]
    }

    fn disk(&self, id: NodeId) -> Image {
        self.lab.disk(id).expect("its own records").clone()
    }

    fn start_from(&mut self, id: NodeId, disk: Image) {
        let config = Config { forget_at_once: self.rng.below(2) == 0, ..Config::new(id) };
        self.lab.replace_disk(id, disk);
        self.lab.start(id, config).expect("its own WAL");
    }

    fn create(&mut self, id: NodeId) {
        self.start_from(id, Image::default());
        self.lab.submit(id, Command::CreateWal);
        self.lab.run(Duration::from_millis(10));
    }

    /// Corrects the node's path if it is wrong.
    fn restart(&mut self, id: NodeId) {
        let current = if self.rng.below(2) == 0 { self.disk(id) } else { checkpoint(&self.lab, id) };
        let disk = self.unmounted.remove(&id).unwrap_or(current);
        self.assert_others_reject(id, &disk);
        self.start_from(id, disk);
    }

    /// No other node starts from a copy of a WAL that has run. An earlier release may have recorded the first start.
    fn assert_others_reject(&self, owner: NodeId, disk: &Image) {
        let other = Config::new(NodeId(owner.0 + 1));
        let started = Commit::recover(other, disk.clone(), Seed::from_parts(0, 0), Time::ZERO);
        assert!(disk.starts <= 1 || started.is_err(), "seed {}: the WAL of {owner} has no owner", self.seed);
    }

    fn start_with_a_wrong_path(&mut self, id: NodeId) {
        let disk = self.disk(id);
        if !disk.held.is_empty() {
            self.marks.wrong_paths_in_doubt += 1;
        }
        self.unmounted.entry(id).or_insert(disk);
        self.start_from(id, Image::default());
    }

    fn replace_wal(&mut self, id: NodeId) {
        let current = self.unmounted.remove(&id).unwrap_or_else(|| self.disk(id));
        let returns = self.rng.below(2) == 0;
        let wals = self.earlier_wals.entry(id).or_default();
        let earlier = if returns { wals.pop() } else { None };
        wals.insert(0, current);

        match earlier {
            Some(disk) => self.start_from(id, disk),
            None => self.create(id),
        }
    }

    fn begin(&mut self, coordinator: NodeId) {
        let payload = Bytes::from(self.transactions.len().to_string());
        let mut shares = Vec::new();
        for id in PARTICIPANTS {
            if self.rng.below(2) == 0 {
                shares.push((id, payload.clone()));
            }
        }

        self.transactions
            .insert(payload, Transaction { participants: shares.len(), ..Transaction::default() });
        self.lab.submit(coordinator, Command::Begin { shares });
    }

    fn repeat_old_messages(&mut self) {
        for _ in 0..self.sent.len().min(10) {
            let nth = self.index_below(self.sent.len());
            let (from, to, message) = self.sent[nth].clone();
            self.lab.send(from, to, message);
        }
    }

    fn step(&mut self) {
        let coordinator = self.any(&COORDINATORS);
        let participant = self.any(&PARTICIPANTS);
        let node = self.any(&[coordinator, participant, participant]);
        match self.rng.below(16) {
            0 => self.replace_wal(coordinator),
            1 => self.start_with_a_wrong_path(node),
            2..6 => self.restart(node),
            6 => self.repeat_old_messages(),
            7..11 => self.begin(coordinator),
            _ => {}
        }

        let millis = if self.rng.below(4) == 0 { 300 } else { 3 };
        self.lab.run(Duration::from_millis(millis));
        for (from, to, message) in self.lab.lost() {
            if self.rng.below(8) > 0 {
                self.lab.send(from, to, message.clone());
            }
            self.sent.push((from, to, message));
        }

        self.lab.run(Duration::from_millis(2));
        for (id, event) in self.lab.take_events() {
            self.check(id, &event);
            comply(&mut self.lab, id, &event);
        }
    }

    fn check(&mut self, id: NodeId, event: &Event) {
        let seed = self.seed;
        if self.unmounted.contains_key(&id) {
            let is_idle = matches!(event, Event::EmptyWal | Event::Refused { .. });
            assert!(is_idle, "seed {seed}: {id} has no WAL, but reports {event:?}");
        }

        match event {
            Event::Prepare { txn, share } => self.on_prepare(id, *txn, share),
            Event::Finish { txn, outcome } => self.on_finish(id, *txn, *outcome),
            Event::WalRejected { .. } => {
                assert!(self.earlier_wals.contains_key(&id), "seed {seed}: the only WAL of {id} is rejected");
                self.marks.rejections += 1;
            }
            Event::Recovered { .. }
            | Event::EmptyWal
            | Event::Decided { .. }
            | Event::Noted { .. }
            | Event::Refused { .. } => {}
        }
    }

    fn on_prepare(&mut self, id: NodeId, txn: Txn, payload: &Bytes) {
        if self.payloads.iter().any(|((_, other), earlier)| *other == txn && earlier != payload) {
            self.marks.repeated_numbers += 1;
        }

        // A crash may have lost an earlier request with this id, which the node has then not promised.
        self.payloads.insert((id, txn), payload.clone());
        self.transactions.get_mut(payload).expect("it was begun").prepared.insert(id);
    }

    fn on_finish(&mut self, id: NodeId, txn: Txn, outcome: Outcome) {
        let seed = self.seed;
        let payload = &self.payloads[&(id, txn)];
        let transaction = self.transactions.get_mut(payload).expect("it was begun");

        let first = *transaction.outcome.get_or_insert(outcome);
        assert_eq!(outcome, first, "seed {seed}: {txn} with the payload {payload:?} is split on {id}");
        if outcome == Outcome::Commit {
            assert_eq!(
                transaction.prepared.len(),
                transaction.participants,
                "seed {seed}: {txn} lacks a vote"
            );
            self.marks.commits += 1;
        }
    }
}

#[test]
pub(crate) fn transactions_stay_atomic_while_wals_are_lost_and_paths_are_wrong() {
    let mut marks = Marks::default();
    for seed in depth::seeds(600) {
        let mut cluster = Cluster::new(seed, &mut marks);
        for _ in 0..200 {
            cluster.step();
        }
    }

    println!("{marks:?}");
    let counts = [marks.commits, marks.repeated_numbers, marks.rejections, marks.wrong_paths_in_doubt];
    assert!(!depth::requires_coverage() || counts.iter().all(|count| *count > 20), "{marks:?}");
}
