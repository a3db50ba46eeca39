//! Large-scale simulation: thousands of state machines in one thread, without disks, plans or histories.

use core::{fmt, ops::Range, time::Duration};

use quorate_machine::{Chance, Effect, Input, InputOf, Machine, NodeId, OutboxOf, Rng, Tag, Time};

use crate::queue::Queue;

/// A large-scale simulation: many state machines on a network that delays and loses messages. [`Around`]
/// routes the messages and receives the events.
///
/// Use it to measure how time and traffic grow with the number of nodes. For other faults, use a
/// [`Plan`](crate::Plan), which has at most 64 nodes.
pub struct Crowd<M: Machine, A> {
    /// Routes the messages and receives the events.
    pub around: A,
    processes: Vec<Process<M>>,
    queue: Queue<ScheduledEvent<M>>,
    now: Time,
    rng: Rng,
    latency: Range<Duration>,
    loss: Chance,
}

/// The environment of the state machines in a [`Crowd`]. Processes are numbered from 0 in the order in which
/// they start.
pub trait Around<M: Machine> {
    /// Routes a message: returns the process that receives it and an additional delay, or `None` to drop it.
    /// You can also count messages here.
    fn on_send(
        &mut self,
        now: Time,
        from: usize,
        to: NodeId,
        message: &M::Message,
    ) -> Option<(usize, Duration)>;

    /// Called when a state machine emits an event.
    fn on_event(&mut self, now: Time, process: usize, event: M::Event);
}

struct Process<M: Machine> {
    id: NodeId,
    /// `None` after the process has ended.
    machine: Option<M>,
    out: OutboxOf<M>,
    /// When the next valid wake comes. Earlier wakes in the queue are outdated.
    next_wake: Time,
    paused_until: Time,
}

enum ScheduledEvent<M: Machine> {
    Wake { process: usize },
    Deliver { process: usize, from: NodeId, message: M::Message },
}

impl<M: Machine, A: Around<M>> Crowd<M, A> {
    /// Creates an empty simulation. Each message takes a random time in `latency`, and is lost with
    /// probability `loss`.
    pub fn new(seed: u64, latency: Range<Duration>, loss: Chance, around: A) -> Self {
        let processes = Vec::new();
        let queue = Queue::new();
        Self { around, processes, queue, now: Time::ZERO, rng: Rng::new(seed), latency, loss }
    }

    /// Starts a process and returns its number.
    pub fn start(&mut self, id: NodeId, machine: M) -> usize {
        let process = self.processes.len();
        let out = OutboxOf::<M>::new();
        self.processes.push(Process {
            id,
            machine: Some(machine),
            out,
            next_wake: Time::MAX,
            paused_until: Time::ZERO,
        });

        self.schedule_wake(process);
        process
    }

    /// Stops a process without notifying the others.
    pub fn stop(&mut self, process: usize) {
        self.processes[process].machine = None;
    }

    /// Pauses a process. Its messages wait until the pause is over.
    pub fn pause(&mut self, process: usize, span: Duration) {
        self.processes[process].paused_until = self.now + span;
    }

    /// Passes an input to a state machine immediately, bypassing the network.
    pub fn feed(&mut self, process: usize, input: InputOf<M>) {
        let state = &mut self.processes[process];
        let Some(machine) = &mut state.machine else { return };
        machine.step(self.now, input, &mut state.out);

        let mut out = core::mem::take(&mut state.out);
        for effect in out.drain() {
            match effect {
                Effect::Send { to, message } => self.send(process, to, message),
                Effect::Persist { .. } => {}
                Effect::Emit(event) => self.around.on_event(self.now, process, event),
            }
        }

        self.processes[process].out = out;
        self.schedule_wake(process);
    }

    /// Submits a command.
    pub fn submit(&mut self, process: usize, tag: Tag, command: M::Command) {
        self.feed(process, Input::Submit { tag, command });
    }

    /// Runs the crowd for this much virtual time.
    pub fn run_for(&mut self, span: Duration) {
        let end = self.now + span;
        while self.queue.next_at().is_some_and(|at| at <= end) {
            let Some((at, event)) = self.queue.pop() else { break };
            self.now = at;
            self.handle(event);
        }
        self.now = end;
    }

    /// The current virtual time, which is the same for all processes.
    pub const fn now(&self) -> Time {
        self.now
    }

    /// How many processes have been started.
    pub fn processes(&self) -> usize {
        self.processes.len()
    }

    /// The state machine of a process, or `None` after it has stopped.
    pub fn machine(&self, process: usize) -> Option<&M> {
        self.processes.get(process)?.machine.as_ref()
    }

    fn send(&mut self, process: usize, to: NodeId, message: M::Message) {
        let from = self.processes[process].id;
        let Some((receiver, extra_delay)) = self.around.on_send(self.now, process, to, &message) else {
            return;
        };
        if self.rng.chance(self.loss) {
            return;
        }

        let latency =
            if self.latency.is_empty() { self.latency.start } else { self.rng.span(self.latency.clone()) };
        let delivery = ScheduledEvent::Deliver { process: receiver, from, message };
        self.queue.push(self.now + latency + extra_delay, delivery);
    }

    fn handle(&mut self, event: ScheduledEvent<M>) {
        let (ScheduledEvent::Wake { process } | ScheduledEvent::Deliver { process, .. }) = event;
        let until = self.processes[process].paused_until;
        if until > self.now {
            self.queue.push(until, event);
            return;
        }

        match event {
            ScheduledEvent::Wake { .. } => {
                if self.processes[process].next_wake <= self.now {
                    self.processes[process].next_wake = Time::MAX;
                    self.feed(process, Input::Wake);
                }
            }
            ScheduledEvent::Deliver { from, message, .. } => {
                self.feed(process, Input::Receive { from, message });
            }
        }
    }

    /// Schedules a wake at the machine's deadline.
    fn schedule_wake(&mut self, process: usize) {
        let state = &mut self.processes[process];
        let Some(deadline) = state.machine.as_ref().and_then(Machine::deadline) else { return };
        let at = deadline.max(self.now);
        if at < state.next_wake {
            state.next_wake = at;
            self.queue.push(at, ScheduledEvent::Wake { process });
        }
    }
}

impl<M: Machine, A: fmt::Debug> fmt::Debug for Crowd<M, A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} processes at {:?} with {:?}", self.processes.len(), self.now, self.around)
    }
}
