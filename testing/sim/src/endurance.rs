//! The endurance phase: a minority stays broken while clients never pause.

use core::{fmt, time::Duration};

use quorate_machine::{NodeId, Rng, Time};

use crate::{
    fault::{Fault, Loss, NodeSet, Who},
    network::LinkSet,
    node::node_index,
    plan::PlannedCommand,
    recording::Happening,
    report::Verdict,
    subject::Subject,
    world::{World, streams},
};

/// The settings of the endurance phase, which comes between the safety and the liveness phase
/// ([`Subject::endurance`]).
///
/// Some nodes get a [`LastingFault`]. All others are healed and receive commands at a steady rate, numbered
/// from 2³². Their commands must keep [succeeding](Subject::is_success), and [`Subject::under_load`] must be
/// satisfied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Endurance {
    duration: Duration,
    interval: Duration,
    stall_max: Duration,
    /// How many nodes to break, and the set to choose them from. `None` means the largest minority of all
    /// nodes.
    broken: Option<(usize, NodeSet)>,
}

impl Endurance {
    /// Creates a phase of this `duration`, with one command per `interval` (at least a microsecond). By
    /// default, the largest possible minority of the nodes is broken.
    pub fn new(duration: Duration, interval: Duration) -> Self {
        let interval = interval.max(Duration::from_micros(1));
        Self { duration, interval, stall_max: duration / 4, broken: None }
    }

    /// Sets the longest allowed time without a successful command. The default is a quarter of the phase.
    #[must_use]
    pub const fn stall_max(self, stall_max: Duration) -> Self {
        Self { stall_max, ..self }
    }

    /// Breaks `count` random nodes of this set, such as the voters. Nodes whose disks are destroyed count as
    /// broken.
    #[must_use]
    pub const fn breaking(self, count: usize, among: NodeSet) -> Self {
        Self { broken: Some((count, among)), ..self }
    }
}

/// A fault that lasts for the whole endurance phase.
#[doc(alias = "gray failure")]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum LastingFault {
    /// The process is down.
    Down,
    /// The process keeps crashing, at most two seconds after each restart.
    CrashLoop,
    /// The process is frozen. It handles its backlog when the phase is over.
    HungProcess,
    /// Each sync takes one to three seconds.
    SlowDisk,
    /// Syncs never complete.
    HungDisk,
    /// The node sends messages, but receives none.
    SendOnly,
    /// The node receives messages, but those that it sends are lost.
    ReceiveOnly,
}

impl LastingFault {
    const ALL: [Self; 7] = [
        Self::Down,
        Self::CrashLoop,
        Self::HungProcess,
        Self::SlowDisk,
        Self::HungDisk,
        Self::SendOnly,
        Self::ReceiveOnly,
    ];

    /// The name used in coverage marks and messages.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Down => "down",
            Self::CrashLoop => "crash loop",
            Self::HungProcess => "hung process",
            Self::SlowDisk => "slow disk",
            Self::HungDisk => "hung disk",
            Self::SendOnly => "send only",
            Self::ReceiveOnly => "receive only",
        }
    }
}

impl fmt::Display for LastingFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The number of the phase's first command, far beyond those of generated plans.
const FIRST_COMMAND: u64 = 1 << 32;

impl<S: Subject> World<'_, S> {
    /// Runs the endurance phase: breaks a minority, keeps the others under load, and heals all at the end.
    pub(crate) fn endure(&mut self, endurance: Endurance) -> Result<(), Verdict> {
        let mut rng = self.rng.fork(streams::ENDURANCE);
        let begin = self.now;
        let end = self.now + endurance.duration;
        self.heal(self.healthy())?;
        for node in self.minority(endurance, &mut rng) {
            self.core = self.core.without(node);
            let fault = LastingFault::ALL[random_index(&mut rng, LastingFault::ALL.len())];
            self.break_node(node, fault, endurance.duration, &mut rng)?;
        }

        let clients: Vec<_> = self.core.iter().collect();
        let mut crash_loops: Vec<_> =
            self.with_fault(LastingFault::CrashLoop).map(|node| (node, begin)).collect();
        // The latest result of `Subject::under_load`. It is final once it is `Ok`.
        let mut goal = Err("the phase is too short to check anything".to_owned());
        self.succeeded_at = begin;

        for k in FIRST_COMMAND.. {
            if clients.is_empty() {
                break;
            }

            self.run_until(end.min(self.now + endurance.interval))?;
            if self.now == end {
                break;
            }

            for (node, crash_at) in &mut crash_loops {
                self.continue_crash_loop(*node, crash_at, &mut rng)?;
            }

            let node = clients[random_index(&mut rng, clients.len())];
            self.on_client(PlannedCommand { at: self.now, node, k })?;
            if self.now.since(self.succeeded_at) > endurance.stall_max {
                let why = format!("no command has succeeded for {:?}", endurance.stall_max);
                return Err(self.stuck("progress under lasting faults", &why));
            }

            let is_last_quarter = end.since(self.now) <= endurance.duration / 4;
            if goal.is_err() && is_last_quarter {
                goal = self.subject.under_load(&self.view());
            }
        }

        goal.map_err(|why| self.stuck("under load", &why))?;

        for node in &mut self.nodes {
            node.lasting_fault = None;
        }
        self.heal(self.healthy())
    }

    /// Chooses the nodes to break.
    fn minority(&self, endurance: Endurance, rng: &mut Rng) -> Vec<NodeId> {
        let largest_minority = self.nodes.len().saturating_sub(1) / 2;
        let (count, among) = endurance.broken.unwrap_or((largest_minority, NodeSet::first(self.plan.nodes)));
        let mut candidates: Vec<_> = among.iter().filter(|node| self.core.contains(*node)).collect();
        let destroyed = self.nodes.iter().filter(|node| node.destroyed).count();
        let count = count.saturating_sub(destroyed).min(candidates.len());
        (0..count).map(|_| candidates.swap_remove(random_index(rng, candidates.len()))).collect()
    }

    fn break_node(
        &mut self,
        node: NodeId,
        fault: LastingFault,
        span: Duration,
        rng: &mut Rng,
    ) -> Result<(), Verdict> {
        let index = node_index(node);
        let who = Who::Node(node);
        let until = Some(self.now + span);
        self.recorder.add(self.now, || Happening::Fault { text: format!("{node}: {fault}"), until });
        self.nodes[index].lasting_fault = Some(fault);

        let alone = NodeSet::EMPTY.with(node);
        let all = NodeSet::first(self.plan.nodes);
        match fault {
            // `continue_crash_loop` injects the crashes.
            LastingFault::CrashLoop => Ok(()),
            LastingFault::Down => {
                self.inject_into_node(index, Fault::Crash { who, down: span, loss: Loss::Suffix })
            }
            LastingFault::HungProcess => self.inject_into_node(index, Fault::Pause { who, span }),
            LastingFault::HungDisk => {
                self.nodes[index].hung_until = self.now + span;
                Ok(())
            }
            LastingFault::SlowDisk => {
                let by = rng.span(Duration::from_secs(1)..Duration::from_secs(3));
                self.inject_into_node(index, Fault::Slow { who, by, span })
            }
            LastingFault::SendOnly | LastingFault::ReceiveOnly => {
                let (from, to) = if fault == LastingFault::SendOnly { (all, alone) } else { (alone, all) };
                self.network.cut(LinkSet { from, to, both: false });
                Ok(())
            }
        }
    }

    /// Crashes the node if `crash_at` has come, and sets `crash_at` to the time of the next crash.
    fn continue_crash_loop(
        &mut self,
        node: NodeId,
        crash_at: &mut Time,
        rng: &mut Rng,
    ) -> Result<(), Verdict> {
        if self.now < *crash_at {
            return Ok(());
        }
        let down = rng.span(Duration::from_millis(1)..Duration::from_millis(500));
        *crash_at = self.now + down + rng.span(Duration::from_millis(10)..Duration::from_secs(2));
        self.inject_into_node(
            node_index(node),
            Fault::Crash { who: Who::Node(node), down, loss: Loss::Suffix },
        )
    }

    fn with_fault(&self, fault: LastingFault) -> impl Iterator<Item = NodeId> {
        self.nodes.iter().filter(move |node| node.lasting_fault == Some(fault)).map(|node| node.id)
    }

    fn stuck(&self, invariant: &'static str, why: &str) -> Verdict {
        let broken =
            self.nodes.iter().filter_map(|node| Some(format!("{}: {}", node.id, node.lasting_fault?)));
        Verdict::Stuck { invariant, why: format!("{why} [{}]", broken.collect::<Vec<_>>().join(", ")) }
    }
}

fn random_index(rng: &mut Rng, len: usize) -> usize {
    usize::try_from(rng.below(len as u64)).unwrap_or(0)
}
