//! Two-phase commit (2PC) with a coordinator on one host, or replicated on the leader of three. The host
//! fails permanently 0 to 19 ms after a transfer begins. Time, messages and disks are simulated.
//!
//! ```text
//! $ cargo run -p quorate-examples --example lost_coordinator
//! The coordinator on one computer: 13 transfers are done, 2 are not, 5 are blocked.
//! The coordinator on the leader of three: 12 transfers are done, 8 are not, 0 are blocked.
//! ```
#![allow(clippy::print_stdout, reason = "it prints how the transfers end")]

use std::{collections::BTreeMap, time::Duration};

use quorate_machine::{
    Durable, Effect, EffectOf, Input, InputOf, Machine, NodeId, OutboxOf, Seed, Tag, Time,
};
use quorate_quorum::Voters;
use quorate_replica::on_leader::{self, Group, OnLeader, Outside};
use quorate_txn::commit::{self, Command, Commit, Config, Event, Outcome, Vote};

/// The coordinator's own id, on whichever host it runs.
const COORDINATOR: NodeId = NodeId(10);
const BANKS: [NodeId; 2] = [NodeId(21), NodeId(22)];

/// How the transfer ends for the banks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Ending {
    /// Both have committed.
    Done,
    /// Neither has.
    NotDone,
    /// A bank still waits for the coordinator after a minute, and its account stays locked.
    Blocked,
    /// One bank has committed, and the other has not.
    Split,
}

fn main() {
    for (computers, on) in [(1, "one computer"), (3, "the leader of three")] {
        let endings: Vec<_> =
            (0..20).map(|moment| transfer(computers, Duration::from_millis(moment))).collect();
        let count = |ending| endings.iter().filter(|other| **other == ending).count();
        let done = count(Ending::Done);
        let not = count(Ending::NotDone);
        let blocked = count(Ending::Blocked);
        println!("The coordinator on {on}: {done} transfers are done, {not} are not, {blocked} are blocked.");
    }
}

/// Begins a transfer with this many coordinator hosts, and fails the leader after this delay.
fn transfer(computers: u64, lost_after: Duration) -> Ending {
    let mut world = World::new(computers);
    let mut lost_at = None;
    while world.now < Time::ZERO + Duration::from_secs(60) {
        let Some((id, input)) = world.next() else { break };
        if lost_at.is_some_and(|(at, leader)| at <= world.now && leader == id) {
            world.nodes.remove(&id);
            continue;
        }

        let has_started = world.step(id, input);
        if has_started && lost_at.is_none() {
            lost_at = Some((world.now + lost_after, id));
            let shares = vec![(BANKS[0], "-30".into()), (BANKS[1], "30".into())];
            world.submit(id, Command::Begin { shares });
        }
    }
    world.ending()
}

type Shared = InputOf<OnLeader<Commit>>;

enum Node {
    /// Runs the coordinator while it leads.
    Computer(Box<OnLeader<Commit>>, OutboxOf<OnLeader<Commit>>),
    Bank(Box<Outside<Commit>>, OutboxOf<Outside<Commit>>),
}

/// Constant seeds make this simulation repeatable. A real node passes `Seed::random()`.
const fn seed_of(id: NodeId) -> Seed {
    Seed::from_parts(id.0, 0)
}

impl Node {
    fn computer(id: NodeId, members: &[NodeId]) -> Self {
        let voters = Voters::majority(members.iter().copied()).expect("distinct ids");
        let config = on_leader::Config {
            raft: quorate_raft::Config::new(id, voters),
            machine: Config::new(COORDINATOR),
            tag_of: Event::tag,
            records_max: 1_000,
        };

        let image = quorate_raft::Image::default();
        let node = OnLeader::recover(config, image, seed_of(id), Time::ZERO).expect("a valid configuration");
        Self::Computer(Box::new(node), OutboxOf::<OnLeader<Commit>>::new())
    }

    fn bank(id: NodeId, members: &[NodeId]) -> Self {
        let config = (Config::new(id), Group { id: COORDINATOR, members: members.to_vec() });
        let image = commit::Image::default();
        let node = Outside::recover(config, image, seed_of(id), Time::ZERO).expect("a valid configuration");
        Self::Bank(Box::new(node), OutboxOf::<Outside<Commit>>::new())
    }

    fn deadline(&self) -> Option<Time> {
        match self {
            Self::Computer(node, _) => node.deadline(),
            Self::Bank(node, _) => node.deadline(),
        }
    }

    fn is_in_doubt(&self) -> bool {
        match self {
            Self::Computer(..) => false,
            Self::Bank(bank, _) => bank.machine().in_doubt().next().is_some(),
        }
    }
}

struct World {
    now: Time,
    nodes: BTreeMap<NodeId, Node>,
    /// Scheduled inputs, by time and sequence number.
    inputs: BTreeMap<(Time, u64), (NodeId, Shared)>,
    number: u64,
    outcomes: BTreeMap<NodeId, Outcome>,
}

impl World {
    fn new(computers: u64) -> Self {
        let members: Vec<_> = (1..=computers).map(NodeId).collect();
        let mut nodes = BTreeMap::new();
        for &id in &members {
            nodes.insert(id, Node::computer(id, &members));
        }
        for id in BANKS {
            nodes.insert(id, Node::bank(id, &members));
        }

        // This program has just created all nodes, so it knows that the cluster is new.
        let mut world =
            Self { now: Time::ZERO, nodes, inputs: BTreeMap::new(), number: 0, outcomes: BTreeMap::new() };
        world.later(members[0], Input::Submit { tag: Tag(0), command: on_leader::Command::NewCluster });
        world
    }

    /// What happens next: an input arrives, or a node has reached its deadline.
    fn next(&mut self) -> Option<(NodeId, Shared)> {
        let wake = self.nodes.iter().filter_map(|(id, node)| Some((node.deadline()?, *id))).min();
        let arrives = self.inputs.first_key_value().map(|((at, _), _)| *at);

        match wake {
            Some((at, id)) if arrives.is_none_or(|arrives| at < arrives) => {
                self.now = self.now.max(at);
                Some((id, Input::Wake))
            }
            _ => {
                let ((at, _), next) = self.inputs.pop_first()?;
                self.now = self.now.max(at);
                Some(next)
            }
        }
    }

    /// Returns whether the coordinator begins to run here.
    fn step(&mut self, id: NodeId, input: Shared) -> bool {
        match self.nodes.get_mut(&id) {
            Some(Node::Computer(node, out)) => {
                node.step(self.now, input, out);
                let effects = out.drain().collect();
                let events = self.perform::<OnLeader<Commit>>(id, effects);
                if events.contains(&on_leader::Event::Machine(Event::EmptyWal)) {
                    self.submit(id, Command::CreateWal); // each run is a new cluster
                }
                events.iter().any(|event| matches!(event, on_leader::Event::Machine(Event::Recovered { .. })))
            }
            Some(Node::Bank(node, out)) => {
                node.step(self.now, for_a_bank(input), out);
                let effects = out.drain().collect();
                for event in self.perform::<Outside<Commit>>(id, effects) {
                    self.on_event(id, &event);
                }
                false
            }
            None => false,
        }
    }

    /// Delivers messages and syncs records, a millisecond each, and returns the events.
    fn perform<M>(&mut self, id: NodeId, effects: Vec<EffectOf<M>>) -> Vec<M::Event>
    where
        M: Machine<Message = on_leader::Message<<Commit as Machine>::Message>>,
    {
        let mut events = Vec::new();
        for effect in effects {
            match effect {
                Effect::Send { to, message } => self.later(to, Input::Receive { from: id, message }),
                Effect::Persist { ticket: Some(ticket), .. } => self.later(id, Input::Persisted(ticket)),
                Effect::Persist { ticket: None, .. } => {}
                Effect::Emit(event) => events.push(event),
            }
        }
        events
    }

    /// The banks always vote yes, and record the outcome.
    fn on_event(&mut self, bank: NodeId, event: &Event) {
        match *event {
            Event::Prepare { txn, .. } => self.submit(bank, Command::Vote { txn, vote: Vote::Yes }),
            Event::Finish { txn, outcome } => {
                self.outcomes.insert(bank, outcome);
                self.submit(bank, Command::Done { txn });
            }
            Event::EmptyWal => self.submit(bank, Command::CreateWal), // each run has new banks
            Event::Recovered { .. }
            | Event::WalRejected { .. }
            | Event::Decided { .. }
            | Event::Noted { .. }
            | Event::Refused { .. } => {}
        }
    }

    fn submit(&mut self, id: NodeId, command: Command) {
        self.later(
            id,
            Input::Submit { tag: Tag(self.number), command: on_leader::Command::Machine(command) },
        );
    }

    fn later(&mut self, id: NodeId, input: Shared) {
        self.number += 1;
        self.inputs.insert((self.now + Duration::from_millis(1), self.number), (id, input));
    }

    fn ending(&self) -> Ending {
        if self.nodes.values().any(Node::is_in_doubt) {
            return Ending::Blocked;
        }

        let committed = BANKS.map(|bank| self.outcomes.get(&bank) == Some(&Outcome::Commit));
        match committed {
            [true, true] => Ending::Done,
            [false, false] => Ending::NotDone,
            _ => Ending::Split,
        }
    }
}

/// A bank takes the commands of two-phase commit without their wrapper.
fn for_a_bank(input: Shared) -> InputOf<Outside<Commit>> {
    match input {
        Input::Submit { tag, command: on_leader::Command::Machine(command) } => {
            Input::Submit { tag, command }
        }
        Input::Submit { .. } => unreachable!("a bank is no member of the group"),
        Input::Receive { from, message } => Input::Receive { from, message },
        Input::Persisted(ticket) => Input::Persisted(ticket),
        Input::Wake => Input::Wake,
    }
}

#[test]
fn a_lost_computer_blocks_nobody_if_the_coordinator_runs_on_a_leader() {
    use std::collections::BTreeSet;

    let endings = |computers| -> BTreeSet<_> {
        let step = if quorate_sim::depth::is_full() { 1 } else { 5 };
        (0..80)
            .step_by(step)
            .map(|quarter| transfer(computers, Duration::from_micros(250 * quarter)))
            .collect()
    };

    assert_eq!(endings(3), BTreeSet::from([Ending::Done, Ending::NotDone]));
    assert_eq!(endings(1), BTreeSet::from([Ending::Done, Ending::NotDone, Ending::Blocked]));
}
