//! One step of one node, and its immediate consequences.

use core::{mem, time::Duration};

use quorate_machine::{Effect, InputOf, Machine as _, Time};

use crate::{
    contract,
    invariant::{Step, StepKind},
    node::node_index,
    recording::{self, Fate, NO_MESSAGE},
    report::Verdict,
    resolve::resolve_receivers,
    subject::{Answers, App as _, CommandOf, EventOf, OpOf, Subject, Wanted},
    world::{ScheduledEvent, World},
};

/// Whether the process crashed before all effects of its step were carried out.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CutShort {
    No,
    /// One of the effects triggered a crash of the plan.
    ByPlan,
    /// A record could not be written.
    ByFullDisk,
}

impl<S: Subject> World<'_, S> {
    /// Feeds an input to a node. `number` is the number of the message, or [`NO_MESSAGE`] for other inputs.
    pub(crate) fn feed(
        &mut self,
        index: usize,
        input: InputOf<S::Machine>,
        number: u64,
    ) -> Result<(), Verdict> {
        let node = &mut self.nodes[index];
        let Some(machine) = &mut node.machine else { return Ok(()) };
        let kind = StepKind::of(&input);
        let local = node.clock.local(self.now);
        self.recorder
            .step(self.now, self.events, node.id, node.incarnation, || recording::fed(&input, number));
        self.events += 1;
        for invariant in &mut self.invariants {
            invariant.before(node.id, &input);
        }

        self.in_machine = true;
        self.subject.step_machine(self.plan, machine, local, input, &mut node.out);
        self.in_machine = false;
        resolve_receivers(self.subject, node.id, &mut node.out);
        self.settle(index, local, kind)
    }

    /// Carries out the consequences of a step: events, invariants, messages and records, the next wake, and
    /// the faults that these trigger. `local` is the time on the node's clock.
    pub(crate) fn settle(&mut self, index: usize, local: Time, kind: StepKind) -> Result<(), Verdict> {
        let effects = self.nodes[index].out.len() as u64;
        self.fingerprint.step(self.now, index, kind, effects);
        if self.recorder.is_on() {
            self.record(index);
        }
        if effects > 0 {
            self.emit(index)?;
        }
        self.with_app_and_machine(index, |app, machine, answers| {
            if let Some(machine) = machine {
                app.after_step(machine, answers);
            }
        });

        self.check_step(index, local, kind)?;
        let cut_short = if effects > 0 { self.perform_effects(index) } else { CutShort::No };
        if !self.wanted.is_empty() {
            self.schedule_app_requests(index);
        }

        self.schedule_wake(index);
        if cut_short == CutShort::ByFullDisk {
            self.run_out_of_disk(index)?;
        }
        if self.triggers.has_fired() {
            self.inject_triggered(index, cut_short == CutShort::ByPlan)?;
        }

        self.take_checkpoint(index)
    }

    fn record(&mut self, index: usize) {
        let subject = self.subject;
        let node = &self.nodes[index];
        let portrait = || node.machine.as_ref().map_or_default(|machine| subject.portrait(machine));
        self.recorder.done(node.out.effects(), portrait);
    }

    /// Passes the events to the application, and checks what must hold for the effects of every step.
    fn emit(&mut self, index: usize) -> Result<(), Verdict> {
        let effects = mem::take(&mut self.nodes[index].out);
        let result = effects.effects().iter().try_for_each(|effect| match effect {
            Effect::Emit(event) => self.emit_one(index, event),
            Effect::Send { to, .. } if node_index(*to) == index => {
                Err(self.breached(contract::message_to_itself(*to, effect)))
            }
            Effect::Send { .. } | Effect::Persist { .. } => Ok(()),
        });

        self.nodes[index].out = effects;
        result
    }

    fn emit_one(&mut self, index: usize, event: &EventOf<S>) -> Result<(), Verdict> {
        self.counters.told += 1;
        self.with_app(index, |app, answers| app.on_event(event, answers));
        if self.core.contains(self.nodes[index].id) && self.subject.is_success(event) {
            self.succeeded_at = self.now;
        }

        if self.subject.is_leader_event(event) {
            self.counters.leaders += 1;
            self.triggers.on_leader(self.plan, index, self.counters.leaders);
        }

        match self.subject.tag_of(event) {
            Some(tag) if !self.nodes[index].open.remove(&tag) => {
                Err(self.breached(contract::unexpected_answer(self.nodes[index].id, tag, event)))
            }
            Some(_) | None => Ok(()),
        }
    }

    fn check_step(&mut self, index: usize, local: Time, kind: StepKind) -> Result<(), Verdict> {
        // The view borrows all of `self`, so the invariants are moved out while they run.
        let mut invariants = mem::take(&mut self.invariants);
        let node = &self.nodes[index];
        let step = Step { node: node.id, local, kind, effects: node.out.effects() };
        let view = self.view();
        let broken = invariants
            .iter_mut()
            .find_map(|invariant| invariant.after(&view, &step).err().map(|why| (invariant.name(), why)));
        self.invariants = invariants;
        if self.is_watched {
            self.notify_observers(index, local, kind);
        }

        broken.map_or(Ok(()), |(name, why)| Err(self.violated(name, why)))
    }

    /// Updates the marks, and calls the observer.
    fn notify_observers(&mut self, index: usize, local: Time, kind: StepKind) {
        let mut marks = mem::take(&mut self.marks);
        let mut observer = self.observer.take();
        let node = &self.nodes[index];
        let step = Step { node: node.id, local, kind, effects: node.out.effects() };
        let view = self.view();
        self.subject.mark(&view, &step, &mut marks);
        if let Some(observer) = &mut observer {
            observer.after(&view, &step);
        }

        self.marks = marks;
        self.observer = observer;
    }

    /// Passes the effects to the network and the disk, in order. Returns whether a crash interrupted this.
    fn perform_effects(&mut self, index: usize) -> CutShort {
        let Self {
            nodes, network, queue, counters, triggers, plan, now, recorder, subject, bandwidth, ..
        } = self;
        let node_count = nodes.len();
        let node = &mut nodes[index];

        for (nth, effect) in node.out.drain().enumerate() {
            let ends_process = match effect {
                Effect::Send { to, message } => {
                    let to = node_index(to);
                    let (number, fate) = if to < node_count {
                        let deliver =
                            |arrival, envelope| queue.push(arrival, ScheduledEvent::Deliver(envelope));
                        let transmission = bandwidth.link.time_for(|| subject.message_bytes(&message));
                        let sent = network.transmit(*now, (index, to), transmission);
                        network.send(sent, (index, to), message, counters, deliver)
                    } else {
                        counters.stray += 1;
                        (NO_MESSAGE, Fate::Stray)
                    };

                    if recorder.is_on() {
                        recorder.sent(nth, number, fate);
                    }

                    node.sends += 1;
                    triggers.on_send(plan, index, node.sends)
                }
                Effect::Persist { .. } if *now < node.full_until => return CutShort::ByFullDisk,
                Effect::Persist { ticket, record } => {
                    counters.persisted += 1;
                    node.persists += 1;
                    node.unwritten += bandwidth.disk.time_for(|| subject.record_bytes(&record));
                    let bytes = if node.disk.has_bytes() { subject.encode(&record) } else { None };
                    node.disk.append(ticket, record, bytes.as_deref());
                    triggers.on_persist(plan, index, node.persists)
                }
                Effect::Emit(_) => {
                    node.events += 1;
                    triggers.on_event(plan, index, node.events)
                }
            };
            if ends_process {
                return CutShort::ByPlan;
            }
        }

        if node.disk.start_sync() {
            let synced = *now + node.sync_duration(&plan.disk.sync, *now);
            queue.push(synced, ScheduledEvent::Synced { node: index, incarnation: node.incarnation });
        }
        CutShort::No
    }

    /// Calls the node's application. The commands and timers that it requests are collected in `wanted`.
    pub(crate) fn with_app(
        &mut self,
        index: usize,
        call: impl FnOnce(&mut S::App, &mut Answers<'_, CommandOf<S>, OpOf<S>>),
    ) {
        self.with_app_and_machine(index, |app, _, answers| call(app, answers));
    }

    fn with_app_and_machine(
        &mut self,
        index: usize,
        call: impl FnOnce(&mut S::App, Option<&S::Machine>, &mut Answers<'_, CommandOf<S>, OpOf<S>>),
    ) {
        let node = &mut self.nodes[index];
        let mut answers = Answers {
            node: node.id,
            world_now: self.now,
            now: node.clock.local(self.now),
            next_tag: &mut self.next_tag,
            rng: &mut node.rng,
            wanted: &mut self.wanted,
            history: &mut self.history,
        };

        call(&mut node.app, node.machine.as_ref(), &mut answers);
    }

    pub(crate) fn schedule_app_requests(&mut self, node: usize) {
        let incarnation = self.nodes[node].incarnation;
        for (span, wanted) in self.wanted.drain(..) {
            let event = match wanted {
                Wanted::Submit { tag, command } => ScheduledEvent::Submit { node, incarnation, tag, command },
                Wanted::Timer(timer) => ScheduledEvent::Timer { node, incarnation, note: timer },
            };
            self.queue.push(self.now + span, event);
        }
    }

    /// Schedules a wake at the machine's deadline.
    pub(crate) fn schedule_wake(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        let Some(deadline) = node.machine.as_ref().and_then(S::Machine::deadline) else { return };
        let due = if deadline <= node.clock.local(self.now) {
            self.now + node.draw(&self.plan.batching)
        } else {
            let lateness = Duration::ZERO..self.plan.clocks.lateness;
            node.clock.world(deadline).max(self.now) + node.draw(&lateness)
        };

        // An earlier wake is already scheduled. It will turn out to be too early, and schedule the next one.
        if node.next_wake.is_some_and(|next_wake| next_wake <= due) {
            return;
        }

        node.next_wake = Some(due);
        node.wake_generation += 1;
        self.queue.push(due, ScheduledEvent::Wake { node: index, wake_generation: node.wake_generation });
    }
}
