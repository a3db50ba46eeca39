//! Runs a machine: feeds it inputs, wakes it, writes its records, and gives out its messages and events.

use std::{
    collections::VecDeque,
    fmt,
    marker::PhantomData,
    sync::mpsc::{Receiver, sync_channel},
    task::Poll,
    time::{Duration, Instant},
};

use quorate_machine::{Durable, Effect, Input, InputOf, Machine, NodeId, Outbox, OutboxOf, Seed, Tag, Time};
use quorate_wire::{Codec, Postcard};

use crate::{
    Folder, Inbox, Journal, Limits, OpenError, Recovery, Report, RunError,
    inbox::{Request, inbox},
};

/// How many inputs the machine gets before it is woken and its records are written.
const INPUTS_PER_TURN_MAX: usize = 512;

/// A blocking driver for a state machine and its write-ahead log, to run on your own thread. `C` encodes the
/// records.
///
/// Call [`next_output`](Self::next_output) in a loop, and execute what it returns. Other threads pass
/// messages and commands to the [`Inbox`].
///
/// The inputs that are ready share a sync. Such a batch is limited by their number, not by their size, so limit the
/// bytes of your commands in flight.
///
/// Handle each event before you ask for the next output. A crash then cannot lose an event that the state machine emits
/// only until it has recorded so, such as the outcome of a saga. The runner takes a checkpoint only when you come back
/// after the last output, and holds a record without a ticket until then if it follows an event. So end with
/// [`Inbox::stop`], and take the outputs until `None`. Dropping the runner earlier is like a crash: the next start may repeat
/// the last events.
pub struct Runner<M: Durable, C = Postcard> {
    machine: M,
    out: OutboxOf<M>,
    journal: Journal,
    recovery: Recovery,
    inbox: Inbox<M>,
    requests: Receiver<Request<M>>,
    /// Commands that were submitted on the runner's own thread.
    commands: VecDeque<(Tag, M::Command)>,
    outputs: VecDeque<OutputOf<M>>,
    /// Whether the latest turn has emitted an event.
    has_emitted: bool,
    /// Whether the records of that turn wait until the caller has handled its outputs.
    holds_records: bool,
    queue_bytes_max: usize,
    epoch: Instant,
    has_ended: bool,
    codec: PhantomData<fn() -> C>,
}

/// An effect that the caller of a [`Runner`] must execute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output<M, E> {
    /// Send this message to another node. Messages may be lost, duplicated and reordered.
    Send {
        /// The other node.
        to: NodeId,
        /// The message.
        message: M,
    },
    /// The machine reports this event.
    Emit(E),
}

/// The outputs of machine `M`.
pub type OutputOf<M> = Output<<M as Machine>::Message, <M as Machine>::Event>;

impl<M, C> Runner<M, C>
where
    M: Durable<Message: Send, Command: Send, Record: Send> + 'static,
    C: Codec<<M as Machine>::Record>,
{
    /// Recovers the state machine from its data directory. This reads and syncs files.
    ///
    /// # Errors
    /// [`OpenError`]. Its variants say what has changed on disk.
    pub fn open(folder: Folder, config: M::Config, limits: Limits) -> Result<Self, OpenError<M::Error>> {
        Self::open_with(folder, limits, |image, seed, now| M::recover(config, image, seed, now))
    }

    /// Like [`open`](Self::open), with a custom constructor, which gets the image, a random seed and the
    /// time.
    ///
    /// # Errors
    /// [`OpenError`]. Its variants say what has changed on disk.
    pub fn open_with(
        folder: Folder,
        limits: Limits,
        recover: impl FnOnce(M::Image, Seed, Time) -> Result<M, M::Error>,
    ) -> Result<Self, OpenError<M::Error>> {
        // Nothing in the directory can make the seed unique, since it may have been restored from a copy.
        let seed = Seed::random();

        let (inbox, requests) = inbox(limits.inputs_max);
        let notifier = inbox.clone();
        let queue_bytes_max = limits.queue_bytes_max;
        let observe = move |report: Report<'_>| {
            if matches!(report, Report::Progress) {
                notifier.notify_progress();
            }
        };

        let recover = |image| recover(image, seed, Time::ZERO);
        let (machine, journal, recovery) = Journal::open::<M, C>(folder, limits, recover, observe)?;
        Ok(Self {
            machine,
            out: Outbox::new(),
            journal,
            recovery,
            inbox,
            requests,
            commands: VecDeque::new(),
            outputs: VecDeque::new(),
            has_emitted: false,
            holds_records: false,
            queue_bytes_max,
            epoch: Instant::now(),
            has_ended: false,
            codec: PhantomData,
        })
    }

    /// Statistics of the recovery.
    pub const fn recovery(&self) -> Recovery {
        self.recovery
    }

    /// Returns a handle through which other threads pass inputs.
    pub fn inbox(&self) -> Inbox<M> {
        self.inbox.clone()
    }

    /// Submits a command on this thread, for example one that answers an event. It works like
    /// [`Inbox::submit`], but never waits.
    pub fn submit(&mut self, tag: Tag, command: M::Command) {
        self.commands.push_back((tag, command));
    }

    /// Calls a method of the machine that needs no outbox, like [`Inbox::visit`].
    pub fn visit<T>(&mut self, visit: impl FnOnce(&mut M, Time) -> T) -> T {
        let now = self.now();
        visit(&mut self.machine, now)
    }

    /// Blocks until the state machine has an output, and returns it. After [`Inbox::stop`] it returns `None`,
    /// and all records are on disk.
    ///
    /// # Errors
    /// If a record cannot be written. The runner then stops, and later calls return `None`.
    pub fn next_output(&mut self) -> Result<Option<OutputOf<M>>, RunError> {
        self.run_until(None)?;
        Ok(self.outputs.pop_front())
    }

    /// Like [`next_output`](Self::next_output), but returns `Poll::Pending` if there is no output within `timeout`.
    /// Use it for periodic work on this thread, such as the keepalives of a transport. With a timeout of zero, it
    /// still handles the inputs that are ready.
    ///
    /// The timeout also ends a wait for a slow disk, except the last one, after [`Inbox::stop`].
    ///
    /// ```
    /// use std::{task::Poll, time::{Duration, Instant}};
    ///
    /// use quorate_journal::{OutputOf, RunError, Runner};
    /// use quorate_raft::RaftNode;
    /// # fn execute(_: OutputOf<RaftNode>) {}
    /// # fn send_keepalives() {}
    ///
    /// fn run(node: &mut Runner<RaftNode>) -> Result<(), RunError> {
    ///     let mut due = Instant::now();
    ///     loop {
    ///         if due <= Instant::now() {
    ///             send_keepalives();
    ///             due = Instant::now() + Duration::from_secs(1);
    ///         }
    ///         match node.next_output_timeout(due.saturating_duration_since(Instant::now()))? {
    ///             Poll::Ready(Some(output)) => execute(output),
    ///             Poll::Ready(None) => return Ok(()), // the runner has stopped
    ///             Poll::Pending => {}
    ///         }
    ///     }
    /// }
    /// ```
    ///
    /// # Errors
    /// As for `next_output`.
    pub fn next_output_timeout(&mut self, timeout: Duration) -> Result<Poll<Option<OutputOf<M>>>, RunError> {
        self.run_until(Instant::now().checked_add(timeout))?;
        if self.is_pending() {
            return Ok(Poll::Pending);
        }
        Ok(Poll::Ready(self.outputs.pop_front()))
    }

    /// Whether the caller has to wait for the next output.
    fn is_pending(&self) -> bool {
        self.outputs.is_empty() && !self.has_ended
    }

    /// Runs the machine until it has an output or has stopped, or until the caller's deadline.
    fn run_until(&mut self, deadline: Option<Instant>) -> Result<(), RunError> {
        while self.is_pending() {
            if let Err(error) = self.turn(deadline) {
                self.end();
                self.outputs.clear();
                self.holds_records = false;
                return Err(error);
            }
            if deadline.is_some_and(|deadline| deadline <= Instant::now()) {
                break;
            }
        }

        let is_last_output_handled = self.has_ended && self.outputs.is_empty();
        if is_last_output_handled && self.holds_records {
            self.holds_records = false;
            self.journal.finish()?;
        }
        Ok(())
    }

    /// Waits for an input, passes all that have arrived to the machine, and its records to the journal.
    fn turn(&mut self, deadline: Option<Instant>) -> Result<(), RunError> {
        // A turn begins only when the caller has handled all earlier outputs.
        self.has_emitted = false;
        self.holds_records = false;
        self.journal.flush();
        self.journal.checkpoint_if_due::<M, C>(&self.machine);

        let has_capacity = self.journal.wait_for_capacity(self.queue_bytes_max, deadline);
        if !has_capacity {
            return Ok(());
        }

        // Before waiting, since progress is not signalled while the inbox is full.
        let persisted = self.journal.progress()?;
        if let Some(ticket) = persisted {
            self.step(Input::Persisted(ticket))?;
        }

        let mut may_wait = persisted.is_none() && self.commands.is_empty();
        for _ in 0..INPUTS_PER_TURN_MAX {
            let request = if may_wait { self.wait(deadline) } else { self.requests.try_recv().ok() };
            may_wait = false;
            let Some(request) = request else { break };
            if let Request::Stop = request {
                return self.stop();
            }
            self.take(request)?;
        }

        while let Some((tag, command)) = self.commands.pop_front() {
            self.step(Input::Submit { tag, command })?;
        }
        if self.machine.deadline().is_some_and(|deadline| deadline <= self.now()) {
            self.step(Input::Wake)?;
        }

        if !self.holds_records {
            self.journal.flush();
        }
        Ok(())
    }

    /// Closes the journal, unless its last records have to wait for the caller.
    fn stop(&mut self) -> Result<(), RunError> {
        self.end();
        if self.holds_records {
            return Ok(());
        }
        self.journal.finish()
    }

    /// Returns the next input, or `None` at the machine's deadline or at the caller's.
    fn wait(&self, deadline: Option<Instant>) -> Option<Request<M>> {
        let of_machine = self.machine.deadline().map(|deadline| deadline.since(self.now()));
        let of_caller = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
        match of_machine.into_iter().chain(of_caller).min() {
            Some(timeout) => self.requests.recv_timeout(timeout).ok(),
            None => self.requests.recv().ok(),
        }
    }

    fn take(&mut self, request: Request<M>) -> Result<(), RunError> {
        match request {
            Request::Message { from, message } => self.step(Input::Receive { from, message })?,
            Request::Partial { from } => {
                self.machine.receive_partial(self.now(), from, &mut self.out);
                self.route_effects()?;
            }
            Request::Command { tag, command } => self.step(Input::Submit { tag, command })?,
            Request::Visit(visit) => self.visit(visit),
            Request::Progress | Request::Stop => {}
        }
        Ok(())
    }

    fn step(&mut self, input: InputOf<M>) -> Result<(), RunError> {
        self.machine.step(self.now(), input, &mut self.out);
        self.route_effects()
    }

    /// Passes the records to the journal, and queues the other effects for the caller.
    fn route_effects(&mut self) -> Result<(), RunError> {
        for effect in self.out.drain() {
            match effect {
                Effect::Persist { ticket, record } => {
                    if ticket.is_none() && self.has_emitted {
                        self.holds_records = true;
                    }
                    self.journal.persist::<_, C>(ticket, record)?;
                }
                Effect::Send { to, message } => self.outputs.push_back(Output::Send { to, message }),
                Effect::Emit(event) => {
                    self.has_emitted = true;
                    self.outputs.push_back(Output::Emit(event));
                }
            }
        }
        Ok(())
    }

    fn end(&mut self) {
        self.has_ended = true;
        // Without its receiver, the inbox rejects everything.
        let (_, disconnected) = sync_channel(0);
        self.requests = disconnected;
    }

    fn now(&self) -> Time {
        Time::ZERO + self.epoch.elapsed()
    }
}

impl<M: Durable, C> fmt::Debug for Runner<M, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Runner").field("recovery", &self.recovery).finish_non_exhaustive()
    }
}
