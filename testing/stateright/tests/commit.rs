//! The participants of two-phase commit, which follow the README's rules. They vote as they like, and reply at any
//! time.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use quorate_machine::{Durable as _, NodeId, Seed, Tag, Time};
use quorate_stateright::{App, Cluster, Kind, World};
use quorate_txn::{
    Bytes,
    commit::{Command, Commit, Config, Event, Image, Outcome, Txn, Vote, Wal, WalId},
};
use stateright::Property;

use crate::logs::slot;

/// A transaction that clients may begin: its coordinator, and a letter for each node. A `w` is a participant that
/// writes, an `r` one that only reads, and a `-` takes no part. One with a capital letter never votes no.
pub(crate) type Shape = (u64, &'static str);

#[derive(Clone, Debug, Default, PartialEq, Hash)]
struct Transaction {
    /// All participants get the same one: the letters of the shape, and a serial number.
    payload: Option<Bytes>,
    is_committed: bool,
    is_aborted: bool,
    /// The participants that hold prepared work.
    prepared: BTreeSet<NodeId>,
    /// Those that have committed it, or have voted read-only.
    done: BTreeSet<NodeId>,
}

impl Transaction {
    /// Each node counts as a writer until one has seen the payload.
    fn letter(&self, id: NodeId) -> u8 {
        self.payload.as_ref().map_or(b'W', |payload| payload[slot(id)])
    }

    fn writes(&self, id: NodeId) -> bool {
        self.letter(id).eq_ignore_ascii_case(&b'w')
    }

    fn learn(&mut self, outcome: Outcome) {
        self.is_committed |= outcome == Outcome::Commit;
        self.is_aborted |= outcome == Outcome::Abort;
    }

    /// Whether each participant has voted for it, and has not rolled back.
    fn is_unanimous(&self, nodes: u64) -> bool {
        let mut participants = (0..nodes).map(NodeId).filter(|id| self.letter(*id) != b'-');
        participants.all(|id| self.prepared.contains(&id) || self.done.contains(&id))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Hash)]
pub(crate) struct Databases {
    shapes: &'static [Shape],
    /// Whether cooperative termination and a low limit of open transactions change at each start.
    is_varied: bool,
    begun: u8,
    transactions: BTreeMap<Txn, Transaction>,
    to_vote: BTreeSet<(NodeId, Txn)>,
    to_finish: BTreeSet<(NodeId, Txn)>,
}

impl Databases {
    pub(crate) fn plain(shapes: &'static [Shape]) -> Self {
        Self { shapes, ..Self::default() }
    }

    pub(crate) fn varied(shapes: &'static [Shape]) -> Self {
        Self { is_varied: true, ..Self::plain(shapes) }
    }

    fn any(&self, condition: impl Fn(&Transaction) -> bool) -> bool {
        self.transactions.values().any(condition)
    }

    fn begin(&self, letters: &str) -> Command {
        let payload = Bytes::from([letters.as_bytes(), &[self.begun]].concat());
        let participants = letters.match_indices(char::is_alphabetic).map(|(id, _)| NodeId(id as u64));
        Command::Begin { shares: participants.map(|id| (id, payload.clone())).collect() }
    }

    fn replies(&self, id: NodeId) -> Vec<Command> {
        let mut commands = Vec::new();
        for &(_, txn) in self.to_vote.iter().filter(|(node, _)| *node == id) {
            let transaction = &self.transactions[&txn];
            let vote = if transaction.writes(id) { Vote::Yes } else { Vote::ReadOnly };
            commands.push(Command::Vote { txn, vote });
            if transaction.letter(id).is_ascii_lowercase() {
                commands.push(Command::Vote { txn, vote: Vote::No });
            }
        }

        for &(_, txn) in self.to_finish.iter().filter(|(node, _)| *node == id) {
            commands.push(Command::Done { txn });
        }
        commands
    }

    fn on_prepare(&mut self, id: NodeId, txn: Txn, payload: &Bytes) {
        let transaction = self.transactions.entry(txn).or_default();
        let first_payload = transaction.payload.get_or_insert(payload.clone());
        assert_eq!(first_payload, payload, "{txn} is used twice");

        let has_committed = transaction.writes(id) && transaction.done.contains(&id);
        assert!(!has_committed, "{txn} runs twice on {id}");
        self.to_vote.insert((id, txn));
    }

    fn on_finish(&mut self, id: NodeId, txn: Txn, outcome: Outcome) {
        self.to_vote.remove(&(id, txn));
        self.to_finish.insert((id, txn));

        // A reader that is asked again after a crash can be told to abort. It has nothing to roll back.
        let transaction = self.transactions.entry(txn).or_default();
        if transaction.writes(id) {
            transaction.learn(outcome);
        }

        let was_prepared = transaction.prepared.remove(&id);
        if was_prepared && outcome == Outcome::Commit {
            transaction.done.insert(id);
        }
    }
}

impl App for Databases {
    type M = Commit;

    fn nodes(&self) -> u64 {
        let (_, letters) = self.shapes[0];
        letters.len() as u64
    }

    fn start(&self, id: NodeId, nth: u64, image: Image) -> Commit {
        let variant = usize::try_from(id.0 + nth).unwrap();
        let open_max = if self.is_varied { 1 + variant % 3 } else { 8 };
        let is_cooperative = !self.is_varied || variant % 2 == 0;

        // The votes time out after one retransmission.
        let config = Config {
            vote_timeout: Duration::from_millis(500),
            open_max,
            forget_at_once: true,
            cooperative_termination: is_cooperative,
            ..Config::new(id)
        };

        // The operator has created the WAL, or an earlier release has.
        if self.is_varied && id.0 % 2 == 1 {
            return Commit::recover_without_wal_id(config, image, Time::ZERO).unwrap();
        }
        let image = Image { own: Some(Wal { node: id, id: WalId(1 + id.0) }), ..image };
        Commit::recover(config, image, Seed::from_parts(0, 0), Time::ZERO).unwrap()
    }

    fn commands(&self, id: NodeId, kind: Kind) -> Vec<Command> {
        match kind {
            Kind::Write => {
                let own = self.shapes.iter().filter(|(coordinator, _)| *coordinator == id.0);
                own.map(|(_, letters)| self.begin(letters)).collect()
            }
            Kind::Reply => self.replies(id),
            Kind::Read | Kind::Chore => Vec::new(),
        }
    }

    fn on_submit(&mut self, id: NodeId, _: Tag, command: &Command) {
        match *command {
            Command::Begin { .. } => self.begun += 1,
            Command::Vote { txn, vote } => {
                self.to_vote.remove(&(id, txn));
                let transaction = self.transactions.get_mut(&txn).unwrap();
                match vote {
                    Vote::Yes => transaction.prepared.insert(id),
                    Vote::ReadOnly => transaction.done.insert(id),
                    Vote::No => transaction.prepared.remove(&id),
                };
            }
            Command::Done { txn } => {
                self.to_finish.remove(&(id, txn));
            }
            _ => unreachable!("the model does not submit {command:?}"),
        }
    }

    fn on_event(&mut self, id: NodeId, event: Event) {
        match event {
            // The database rolls back all that the node has not promised.
            Event::Recovered { promised } => {
                for (txn, transaction) in &mut self.transactions {
                    if !promised.iter().any(|(promised, _)| promised == txn) {
                        transaction.prepared.remove(&id);
                    }
                }
            }
            Event::Prepare { txn, share } => self.on_prepare(id, txn, &share),
            Event::Finish { txn, outcome } => self.on_finish(id, txn, outcome),
            Event::Decided { txn, outcome, .. } => self.transactions.entry(txn).or_default().learn(outcome),
            Event::Noted { .. } | Event::Refused { .. } => {}
            Event::EmptyWal | Event::WalRejected { .. } => unreachable!("no WAL is lost, but {event:?}"),
        }
    }

    fn on_crash(&mut self, id: NodeId) {
        self.to_vote.retain(|(node, _)| *node != id);
        self.to_finish.retain(|(node, _)| *node != id);
    }

    fn is_settled(&self, nodes: &[&Commit]) -> bool {
        let is_idle = nodes.iter().all(|node| node.open() == 0 && node.in_doubt().next().is_none());
        is_idle && self.transactions.values().all(|txn| txn.prepared.is_empty())
    }

    fn properties() -> Vec<Property<Cluster<Self>>> {
        type State = World<Databases>;
        vec![
            Property::always("atomic", |_, world: &State| {
                !world.app.any(|txn| txn.is_committed && txn.is_aborted)
            }),
            Property::always("unanimous", |_, world: &State| {
                !world.app.any(|txn| txn.is_committed && !txn.is_unanimous(world.app.nodes()))
            }),
            Property::sometimes("a commit", |_, world: &State| world.app.any(|txn| txn.is_committed)),
            Property::sometimes("an abort", |_, world: &State| world.app.any(|txn| txn.is_aborted)),
        ]
    }
}
