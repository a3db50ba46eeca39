//! Raft, the Paxos log and `Replica`, which share their faults.

use std::time::Duration;

use quorate_machine::{Durable, Machine, NodeId, Time};
use quorate_paxos::log as paxos;
use quorate_raft::{self as raft, RaftNode};
use quorate_replica::{
    self as replica, Replica, SnapshotError, SnapshotReader, SnapshotWriter, StateMachine,
};

use super::PAYLOAD;
use crate::{
    case::{Backlog, Case},
    meter::Meter,
    net::{Net, ms, position, seed},
    probe::Roles,
};

/// The nodes are numbered from the leader, which is 0.
#[derive(Clone, Copy)]
struct Fault {
    name: &'static str,
    voters: u64,
    down: &'static [usize],
    stalled: &'static [usize],
    /// How long the fault lasts before the first command.
    lead: Duration,
    submitter: usize,
    watched: usize,
}

const NO_FAULT: Fault = Fault {
    name: "no fault",
    voters: 3,
    down: &[],
    stalled: &[],
    lead: Duration::ZERO,
    submitter: 0,
    watched: 0,
};
const ON_FOLLOWER: Fault = Fault { submitter: 1, watched: 1, ..NO_FAULT };

const NO_QUORUM: Fault = Fault { name: "leader, no quorum", down: &[1, 2], ..NO_FAULT };
const NO_LEADER: Fault = Fault { name: "follower, no leader", down: &[0, 2], lead: ms(1_000), ..ON_FOLLOWER };
const FOLLOWERS_DISK: Fault = Fault { name: "follower, own disk stalled", stalled: &[1], ..ON_FOLLOWER };

/// The faults during which both writes and reads wait.
const FAULTS: [Fault; 6] = [
    NO_QUORUM,
    Fault { name: "leader for a follower, no quorum", voters: 5, down: &[2, 3, 4], submitter: 1, ..NO_FAULT },
    Fault { name: "follower, no quorum", voters: 5, down: &[2, 3, 4], ..ON_FOLLOWER },
    Fault { name: "follower, leader just down", down: &[0, 2], ..ON_FOLLOWER },
    NO_LEADER,
    FOLLOWERS_DISK,
];
/// Nothing commits, so only writes wait.
const ALL_DISKS: Fault = Fault { name: "leader, disks stalled", stalled: &[0, 1, 2], ..NO_FAULT };
/// The followers commit without this disk, and reads wait for it.
const LEADERS_DISK: Fault = Fault { name: "leader, own disk stalled", stalled: &[0], ..NO_FAULT };

struct Log<M: Machine> {
    name: &'static str,
    /// Starts this number of voters.
    start: fn(u64) -> Net<M>,
    leader: fn(&M) -> Option<NodeId>,
    write: fn() -> M::Command,
    read: fn() -> M::Command,
}

const RAFT: Log<RaftNode> = Log {
    name: "raft",
    start: |voters| start_raft(voters, false),
    leader: |node| node.leader(),
    write: || raft::Command::Propose(PAYLOAD),
    read: || raft::Command::Read,
};

const LEASED_RAFT: Log<RaftNode> =
    Log { name: "raft lease", start: |voters| start_raft(voters, true), ..RAFT };

const PAXOS: Log<paxos::Log> = Log {
    name: "paxos",
    start: start_paxos,
    leader: paxos::Log::leader,
    write: || paxos::Command::Propose(PAYLOAD),
    read: || paxos::Command::Read,
};

const REPLICA: Log<Replica<Sum, Query>> = Log {
    name: "replica",
    start: start_replica,
    leader: |node| node.raft().status().leader,
    write: || replica::Command::Write(1),
    read: || replica::Command::Read(|sum| sum.0),
};

/// Each check is a read of Raft, and the oldest is examined after every input.
const READINESS: Log<Replica<Sum, Query>> =
    Log { name: "replica readiness", read: || replica::Command::CheckReady, ..REPLICA };

pub(super) fn cases() -> Vec<Case> {
    let mut cases = vec![RAFT.reads(NO_FAULT).backlog(Backlog::None)];
    cases.extend(RAFT.with_every_fault());
    // Without a quorum, a lease serves reads until shortly before the leader steps down, so they do not wait.
    cases.push(LEASED_RAFT.reads(LEADERS_DISK));
    cases.extend(PAXOS.with_every_fault());

    for fault in [NO_QUORUM, NO_LEADER, FOLLOWERS_DISK] {
        cases.push(REPLICA.writes(fault));
        cases.push(REPLICA.reads(fault));
    }
    cases.push(READINESS.reads(NO_QUORUM));
    cases
}

impl<M: Machine + 'static> Log<M> {
    fn with_every_fault(&'static self) -> Vec<Case> {
        let mut cases = Vec::new();
        cases.extend(FAULTS.map(|fault| self.writes(fault)));
        cases.push(self.writes(ALL_DISKS));
        cases.extend(FAULTS.map(|fault| self.reads(fault)));
        cases.push(self.reads(LEADERS_DISK));
        cases
    }

    fn writes(&'static self, fault: Fault) -> Case {
        let name = format!("{} writes: {}", self.name, fault.name);
        Case::new(name, move |meter| self.run(meter, fault, self.write))
    }

    fn reads(&'static self, fault: Fault) -> Case {
        let name = format!("{} reads: {}", self.name, fault.name);
        Case::new(name, move |meter| self.run(meter, fault, self.read))
    }

    fn run(&self, meter: &mut Meter<'_>, fault: Fault, command: fn() -> M::Command) {
        let mut net = (self.start)(fault.voters);
        let leader = position((self.leader)(&net.hosts[0].machine).expect("a leader is elected"));
        let voters = net.hosts.len();
        let node = |nth: usize| (leader + nth) % voters;

        for nth in fault.down {
            net.hosts[node(*nth)].is_down = true;
        }
        for nth in fault.stalled {
            net.hosts[node(*nth)].is_stalled = true;
        }
        if !fault.stalled.is_empty() {
            // Reads must wait for this entry.
            net.request(leader, (self.write)());
            net.run(ms(10));
        }
        net.run(fault.lead);

        let roles = Roles { submitter: node(fault.submitter), watched: node(fault.watched) };
        net.fill(roles.submitter, meter.size, &|_| command());
        net.probe(meter, roles, &|_| command());
    }
}

fn start_raft(voters: u64, has_leases: bool) -> Net<RaftNode> {
    let start = |id| {
        let members = (0..voters).map(|id| (NodeId(id), "address"));
        let builder = raft::Builder::new(id, members).expect("there are voters").lease_reads(has_leases);
        builder.start(quorate_raft::Image::default(), seed(id), Time::ZERO).expect("a new node")
    };
    Net::new(voters, start, |_, _, event| usize::from(event.tag().is_some()))
        .created_by(raft::Command::NewCluster)
}

fn start_paxos(voters: u64) -> Net<paxos::Log> {
    let start = |id| {
        let voters = quorate_paxos::Voters::majority((0..voters).map(NodeId)).expect("there are voters");
        let config = paxos::Config::new(id, voters);
        paxos::Log::recover(config, paxos::Image::default(), seed(id), Time::ZERO).expect("a new node")
    };
    Net::new(voters, start, |_, _, event| usize::from(event.tag().is_some()))
        .created_by(paxos::Command::NewCluster)
}

fn start_replica(voters: u64) -> Net<Replica<Sum, Query>> {
    let start = |id| {
        let voters = replica::Voters::majority((0..voters).map(NodeId)).expect("there are voters");
        let config = replica::Config::new(replica::RaftConfig::new(id, voters));
        Replica::recover((config, Sum(0)), quorate_raft::Image::default(), seed(id), Time::ZERO)
            .expect("a new node")
    };
    Net::new(voters, start, |_, _, event| usize::from(event.tag().is_some()))
        .created_by(replica::Command::NewCluster)
}

/// The state of a replica.
struct Sum(u64);

type Query = fn(&Sum) -> u64;

impl StateMachine for Sum {
    type Command = u64;
    type Reply = ();

    fn apply(&mut self, command: u64) {
        self.0 += command;
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        self.0 = from.read()?;
        Ok(())
    }
}
