//! The processes and their directories, driven as a host drives them.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use quorate_host::{
    Standing,
    admission::{Admission, Settings},
};
use quorate_machine::{
    Effect, Input, InputOf, Machine as _, NodeId, Outbox, OutboxOf, Rng, Seed, Ticket, Time,
};
use quorate_raft::{
    Entry, Image, Members, Record, Role,
    node::{Event, RaftNode},
};

use super::{
    directory::{Directory, Origin},
    network::Network,
};

const TICK: Duration = Duration::from_millis(25);

/// A situation that some run must reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mark {
    Rejoined,
    ReplacedDirectoryStopped,
    LeftoverRejected,
    SecondCluster,
    BootstrapPrevented,
    Recovered,
}

impl Mark {
    pub(super) const ALL: [Self; 6] = [
        Self::Rejoined,
        Self::ReplacedDirectoryStopped,
        Self::LeftoverRejected,
        Self::SecondCluster,
        Self::BootstrapPrevented,
        Self::Recovered,
    ];
}

pub(super) struct Process {
    /// The index of its directory.
    pub(super) directory: usize,
    pub(super) settings: Settings,
    pub(super) admission: Admission,
    pub(super) raft: RaftNode,
    pub(super) is_held: bool,
    /// The highest incarnation with which each peer has connected.
    pub(super) incarnations: BTreeMap<NodeId, u64>,
    out: OutboxOf<RaftNode>,
    unsynced: Vec<(Option<Ticket>, Record)>,
}

impl Process {
    pub(super) fn standing(&self) -> Standing {
        standing_of(&self.raft)
    }
}

fn standing_of(raft: &RaftNode) -> Standing {
    let status = raft.status();
    Standing::of(status.term.0, status.last.index.0, status.role == Role::Leader, raft.is_rejoining())
}

pub(super) struct World {
    pub(super) rng: Rng,
    pub(super) now: Time,
    clock: Arc<Mutex<Time>>,
    pub(super) founders: BTreeSet<NodeId>,
    pub(super) directories: Vec<Directory>,
    pub(super) processes: BTreeMap<NodeId, Process>,
    pub(super) network: Network,
    /// The committed entries, by index.
    pub(super) log: BTreeMap<u64, Entry>,
    /// The latest committed membership change.
    pub(super) members: Option<Members>,
    pub(super) has_had_leader: bool,
    pub(super) marks: BTreeSet<Mark>,
    trace: Vec<String>,
}

impl World {
    pub(super) fn new(seed: u64, founders: BTreeSet<NodeId>) -> Self {
        Self {
            rng: Rng::new(seed),
            now: Time::ZERO,
            clock: Arc::new(Mutex::new(Time::ZERO)),
            founders,
            directories: Vec::new(),
            processes: BTreeMap::new(),
            network: Network::default(),
            log: BTreeMap::new(),
            members: None,
            has_had_leader: false,
            marks: BTreeSet::new(),
            trace: vec![format!("seed {seed}")],
        }
    }

    pub(super) fn note(&mut self, text: &str) {
        self.trace.push(format!("{:>6} ms {text}", self.now.as_nanos() / 1_000_000));
    }

    pub(super) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        let nth = self.rng.below(choices.len() as u64);
        choices[usize::try_from(nth).unwrap()]
    }

    pub(super) fn voters(&self) -> Vec<NodeId> {
        match &self.members {
            Some(members) => members.voters().ids().to_vec(),
            None => self.founders.iter().copied().collect(),
        }
    }

    /// Creates an empty directory, and returns its index.
    pub(super) fn create_directory(&mut self, node: NodeId, list: BTreeSet<NodeId>) -> usize {
        self.directories.push(Directory::new(node, list, Arc::clone(&self.clock), &mut self.rng));
        self.directories.len() - 1
    }

    pub(super) fn start(&mut self, index: usize, rejoin: bool, no_bootstrap: bool) {
        let directory = &mut self.directories[index];
        directory.starts += 1;
        let node = directory.node;
        let settings = Settings {
            node,
            folder: directory.id,
            starts: directory.starts,
            founders: directory.list.clone(),
            rejoin,
            no_bootstrap,
        };

        let admission = Admission::open(directory.files.clone(), &settings).unwrap();
        let raft = directory
            .builder()
            .start(directory.image.clone(), Seed::from_parts(self.rng.draw(), 0), self.now)
            .unwrap();
        let is_held = admission.rejoin.begin(directory.has_records, standing_of(&raft));
        self.note(&format!("{node} starts with directory {index}: {settings:?}"));

        let process = Process {
            directory: index,
            settings,
            admission,
            raft,
            is_held,
            incarnations: BTreeMap::new(),
            out: Outbox::new(),
            unsynced: Vec::new(),
        };
        self.processes.insert(node, process);
        self.check_start(node);
    }

    /// Some of the unsynced records survive.
    pub(super) fn crash(&mut self, node: NodeId) {
        let Some(process) = self.processes.remove(&node) else { return };
        let surviving = self.rng.below(process.unsynced.len() as u64 + 1);
        for (_, record) in process.unsynced.into_iter().take(usize::try_from(surviving).unwrap()) {
            self.directories[process.directory].append(record);
        }

        self.end_connections(node);
        self.note(&format!("{node} stops"));
    }

    /// Starts the state machine of a node that has just decided.
    pub(super) fn release_if_decided(&mut self, node: NodeId) {
        let process = self.processes.get_mut(&node).unwrap();
        if !process.is_held || process.admission.rejoin.is_undecided() {
            return;
        }

        process.is_held = false;
        let index = process.directory;
        let Some(stamp) = process.admission.rejoin.own_stamp() else {
            self.note(&format!("{node} bootstraps"));
            self.check_bootstrap(node);
            self.directories[index].origin = Origin::Initial;
            return;
        };

        let builder = self.directories[index].builder().rejoin(stamp);
        process.raft =
            builder.start(Image::default(), Seed::from_parts(self.rng.draw(), 0), self.now).unwrap();
        self.directories[index].origin = Origin::Stamped(stamp);
        self.note(&format!("{node} takes the stamp {stamp}"));
        self.check_stamp(node);
    }

    pub(super) fn step(&mut self, node: NodeId, input: InputOf<RaftNode>) {
        let Some(process) = self.processes.get_mut(&node) else { return };
        if process.is_held {
            return;
        }

        let was_rejoining = process.raft.is_rejoining();
        process.raft.step(self.now, input, &mut process.out);
        process.admission.rejoin.set_standing(process.standing());
        if was_rejoining && !process.raft.is_rejoining() {
            self.marks.insert(Mark::Rejoined);
        }

        let effects: Vec<_> = process.out.drain().collect();
        for effect in effects {
            match effect {
                Effect::Send { to, message } => self.send(node, to, message),
                Effect::Persist { ticket, record } => {
                    self.processes.get_mut(&node).unwrap().unsynced.push((ticket, record));
                }
                Effect::Emit(event) => self.on_event(node, event),
            }
        }
    }

    fn on_event(&mut self, node: NodeId, event: Event) {
        if self.directory_of(node).origin == Origin::Leftover {
            return;
        }

        if let Event::Committed { first, entries } = &event {
            for (entry, index) in entries.iter().zip(first.0..) {
                self.check_commit(index, entry);
            }
        }
        if let Event::Role { role: Role::Leader, term, .. } = &event {
            self.note(&format!("{node} leads in {term}"));
            self.has_had_leader = true;
        }
        if let Event::Membership(members) = event {
            if members.at().0 > self.members.as_ref().map_or(0, |latest| latest.at().0) {
                self.note(&format!("the voters are {:?}", members.voters()));
                self.members = Some(members);
            }
        }
    }

    /// The directory of a running node.
    pub(super) fn directory_of(&self, node: NodeId) -> &Directory {
        &self.directories[self.processes[&node].directory]
    }

    pub(super) fn tick(&mut self) {
        self.now += TICK;
        *self.clock.lock().unwrap() = self.now;

        let running: Vec<NodeId> = self.processes.keys().copied().collect();
        for node in running {
            self.take_turn(node);
            self.check_reason(node);
        }
        self.run_network();
    }

    fn take_turn(&mut self, node: NodeId) {
        if self.rng.below(3) > 0 {
            self.sync(node);
        }
        if self.processes[&node].raft.deadline().is_some_and(|deadline| deadline <= self.now) {
            self.step(node, Input::Wake);
        }

        let process = &self.processes[&node];
        if process.standing() == Standing::Leading {
            let voters = process.raft.members().voters();
            process.admission.rejoin.check_quorum(|nodes| voters.has_quorum(|id| nodes.contains(&id)));
        }
    }

    fn sync(&mut self, node: NodeId) {
        let process = self.processes.get_mut(&node).unwrap();
        let mut last_ticket = None;
        for (ticket, record) in mem::take(&mut process.unsynced) {
            self.directories[process.directory].append(record);
            last_ticket = ticket.or(last_ticket);
        }

        if let Some(ticket) = last_ticket {
            self.step(node, Input::Persisted(ticket));
        }
    }
}

impl Drop for World {
    #[expect(clippy::print_stdout, reason = "the trace explains a failed test")]
    fn drop(&mut self) {
        if thread::panicking() {
            println!("{}", self.trace.join("\n"));
        }
    }
}
