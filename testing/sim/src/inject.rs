//! Fault injection: starts and stops processes, and applies all other faults of a plan.

use core::time::Duration;

use quorate_machine::{Outbox, Time};

use crate::{
    contract,
    disk::Losses,
    fault::{Fault, Loss, NodeSet, Who},
    invariant::StepKind,
    network::LinkSet,
    node::node_index,
    recording::{Fed, Happening},
    report::{Counters, Verdict},
    subject::{App, Subject},
    wal_bytes::WalState,
    world::{ScheduledEvent, World, seed_of_start},
};

impl<S: Subject> World<'_, S> {
    /// Recovers the node's machine from its image.
    pub(crate) fn start(&mut self, index: usize) -> Result<(), Verdict> {
        let seed = seed_of_start(&self.rng, index, self.nodes[index].incarnation, self.now);
        let node = &mut self.nodes[index];
        let config = self.subject.config(node.id, self.plan, &node.app);
        let local = node.clock.local(self.now);
        self.recorder.step(self.now, self.events, node.id, node.incarnation, || Fed::Started);

        self.in_machine = true;
        let built = self.subject.build_machine(self.plan, config, node.disk.image().clone(), seed, local);
        let recovered = contract::recovers(node.id, built).and_then(|machine| {
            let machine = node.machine.insert(machine);
            contract::recovery_equals_the_fold(node.id, machine, node.disk.image())
        });
        self.in_machine = false;
        recovered.map_err(|breach| self.breached(breach))?;
        if self.nodes[index].incarnation > 0 {
            self.counters.restarts += 1;
        }

        self.with_app(index, App::on_start);
        self.settle(index, local, StepKind::Started)
    }

    /// Injects the faults that the latest step of a node has triggered. `cut_short` says whether some
    /// effects of that step were dropped, because one of these faults is a crash.
    pub(crate) fn inject_triggered(&mut self, index: usize, cut_short: bool) -> Result<(), Verdict> {
        self.counters.crashes_mid_step += u64::from(cut_short);
        while let Some(fired) = self.triggers.pop_fired() {
            self.counters.triggered += 1;
            let (_, fault) = self.plan.faults[fired.fault];
            self.inject(fault, Some(fired.node))?;
        }
        debug_assert!(!cut_short || self.nodes[index].machine.is_none(), "effects were dropped for a crash");
        Ok(())
    }

    /// Carries out the fault. `triggered_by` is the node that triggered it.
    pub(crate) fn inject(&mut self, fault: Fault, triggered_by: Option<usize>) -> Result<(), Verdict> {
        // Faults are injected only in the safety phase, in which no nodes have been healed yet.
        if !self.core.is_empty() {
            return Ok(());
        }

        let until = fault.span().map(|span| self.now + span);
        self.recorder.add(self.now, || Happening::Fault { text: fault.to_string(), until });

        let Some(who) = fault.who() else {
            self.inject_into_links(fault);
            return Ok(());
        };

        let target = match who {
            Who::Node(node) => Some(node_index(node)).filter(|index| *index < self.nodes.len()),
            Who::It => triggered_by,
        };
        target.map_or(Ok(()), |index| self.inject_into_node(index, fault))
    }

    fn inject_into_links(&mut self, fault: Fault) {
        match fault {
            Fault::Cut { from, to, both, span } => self.cut(LinkSet { from, to, both }, span),
            Fault::Clog { from, to, both, span } => {
                self.counters.clogs += 1;
                self.network.clog(LinkSet { from, to, both }, self.now + span);
            }
            Fault::Crash { .. }
            | Fault::Pause { .. }
            | Fault::Isolate { .. }
            | Fault::Jump { .. }
            | Fault::Slow { .. }
            | Fault::Full { .. }
            | Fault::Wipe { .. }
            | Fault::Rot { .. }
            | Fault::Misdirect { .. } => {}
        }
    }

    pub(crate) fn inject_into_node(&mut self, index: usize, fault: Fault) -> Result<(), Verdict> {
        let now = self.now;
        let node = &mut self.nodes[index];
        match fault {
            Fault::Crash { down, loss, .. } => return self.crash(index, down, loss),
            Fault::Wipe { down, .. } => return self.wipe(index, down),
            Fault::Pause { span, .. } => {
                self.counters.pauses += 1;
                node.paused_until = node.paused_until.max(now + span);
            }
            Fault::Isolate { span, .. } => {
                let alone = NodeSet::EMPTY.with(node.id);
                let others = NodeSet::first(self.plan.nodes).without(node.id);
                self.cut(LinkSet { from: alone, to: others, both: true }, span);
            }
            Fault::Jump { by, back, .. } => {
                if back {
                    self.counters.jumps_back += 1;
                } else {
                    self.counters.jumps += 1;
                }
                node.clock.jump(by, back);
                node.next_wake = None;
                self.schedule_wake(index);
            }
            Fault::Slow { by, span, .. } => {
                self.counters.slowed += 1;
                node.slow_by = by;
                node.slow_until = now + span;
            }
            Fault::Full { span, .. } => node.full_until = node.full_until.max(now + span),
            Fault::Rot { .. } => {
                let is_corrupted =
                    node.disk.wal_bytes().is_some_and(|wal_bytes| wal_bytes.rot(&mut node.rng));
                self.counters.rots += u64::from(is_corrupted);
            }
            Fault::Misdirect { .. } => {
                let is_corrupted =
                    node.disk.wal_bytes().is_some_and(|wal_bytes| wal_bytes.misdirect(&mut node.rng));
                self.counters.misdirections += u64::from(is_corrupted);
            }
            Fault::Cut { .. } | Fault::Clog { .. } => {}
        }

        Ok(())
    }

    fn cut(&mut self, links: LinkSet, span: Duration) {
        self.counters.cuts += 1;
        self.network.cut(links);
        self.queue.push(self.now + span, ScheduledEvent::HealPartition(links));
    }

    fn crash(&mut self, index: usize, down: Duration, loss: Loss) -> Result<(), Verdict> {
        if self.nodes[index].machine.is_none() {
            return Ok(());
        }

        let losses = self.end_process(index, loss)?;
        self.counters.crashed(loss);
        match losses.wal_state {
            WalState::Intact { .. } => self.restart_after(index, down),
            WalState::Fabricated => {
                let why = format!("{}: what was read is not what was written", self.nodes[index].id);
                return Err(self.violated("journals come back", why));
            }
            WalState::Corrupt => {
                self.counters.damage_noticed += 1;
                self.destroy(index);
            }
            WalState::Truncated => {
                self.counters.damage_missed += 1;
                self.destroy(index);
            }
        }

        Ok(())
    }

    /// A write failed. The process ends, but earlier writes are in the operating system, which keeps running.
    pub(crate) fn run_out_of_disk(&mut self, index: usize) -> Result<(), Verdict> {
        let down = self.nodes[index].full_until.since(self.now);
        self.counters.filled += 1;
        self.crash(index, down, Loss::Nothing)
    }

    fn wipe(&mut self, index: usize, down: Duration) -> Result<(), Verdict> {
        if self.nodes[index].destroyed {
            return Ok(());
        }

        if self.nodes[index].machine.is_some() {
            self.end_process(index, Loss::All)?;
        } else {
            // Cancel a restart that was scheduled before the disk was destroyed.
            self.nodes[index].incarnation += 1;
        }

        self.counters.wipes += 1;
        self.lost = self.lost.with(self.nodes[index].id);
        if self.subject.survives_wipe() {
            let node = &mut self.nodes[index];
            self.subject.on_wipe(&mut node.app);
            node.disk.wipe();
            self.restart_after(index, down);
        } else {
            self.destroy(index);
        }

        Ok(())
    }

    /// Takes the node down for the rest of the run.
    fn destroy(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        node.destroyed = true;
        node.incarnation += 1;
        self.lost = self.lost.with(node.id);
    }

    fn restart_after(&mut self, index: usize, down: Duration) {
        let restart = ScheduledEvent::Restart { node: index, incarnation: self.nodes[index].incarnation };
        self.queue.push(self.now + down, restart);
    }

    fn end_process(&mut self, index: usize, loss: Loss) -> Result<Losses, Verdict> {
        let node = &mut self.nodes[index];
        node.machine = None;
        node.incarnation += 1;
        node.out = Outbox::new();
        node.next_wake = None;
        node.wake_generation += 1;
        node.paused_until = Time::ZERO;
        node.unwritten = Duration::ZERO;
        node.open.clear();
        node.app.on_crash();

        let losses = match node.disk.crash(loss, &mut node.rng) {
            Ok(losses) => losses,
            Err(error) => return Err(self.fold_failure(index, &error)),
        };
        self.counters.records_lost += losses.records;
        self.counters.never_told += u64::from(losses.has_unacknowledged);

        let node = node.id;
        let lost_records = losses.records;
        let for_ever = !matches!(losses.wal_state, WalState::Intact { .. });
        self.recorder.add(self.now, || Happening::Crashed { node, lost: lost_records, for_ever });
        Ok(losses)
    }

    /// Ends the faults of these nodes, which become the *core*. All other nodes stay as they are.
    pub(crate) fn heal(&mut self, core: NodeSet) -> Result<(), Verdict> {
        self.core = core;
        self.triggers.disarm();
        // Messages for a node travel on the links of its id.
        self.network.heal(core.iter().flat_map(|node| [node, self.subject.id_of(node, self.plan)]).collect());
        for index in 0..self.nodes.len() {
            let node = &mut self.nodes[index];
            let healed = core.contains(node.id);

            // A healed node loses its current faults, and any other node keeps them forever.
            for until in [&mut node.paused_until, &mut node.full_until, &mut node.slow_until] {
                *until = if !healed && *until > self.now { Time::MAX } else { Time::ZERO };
            }

            if node.machine.is_none() {
                node.incarnation += 1;
                if healed {
                    self.start(index)?;
                }
            }
        }

        Ok(())
    }
}

impl Counters {
    const fn crashed(&mut self, loss: Loss) {
        let counter = match loss {
            Loss::Nothing => &mut self.crashes_losing_nothing,
            Loss::Suffix => &mut self.crashes_losing_suffix,
            Loss::All => &mut self.crashes_losing_all,
            Loss::Subset => &mut self.crashes_losing_subset,
            Loss::Torn => &mut self.crashes_torn,
            Loss::Pages => &mut self.crashes_losing_pages,
        };
        *counter += 1;
    }
}
