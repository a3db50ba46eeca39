//! A run as plain data, from which traces, diagrams and logs are made.

use alloc::collections::VecDeque;
use core::fmt::{self, Debug};

use quorate_machine::{Effect, Input, NodeId, Tag, Ticket, Time};

/// Stands for the number of a message where there is none: the input is no message, or the message never
/// left.
pub(crate) const NO_MESSAGE: u64 = 0;

/// The trace of a run: its latest events, in order. [`Display`](fmt::Display) prints it as text.
#[doc(alias = "trace")]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recording {
    /// The number of nodes (n1, n2, …).
    pub nodes: u8,
    /// How many earlier events were dropped.
    pub forgotten: u64,
    /// The recorded events.
    pub moments: Vec<Moment>,
}

/// A recorded event, with its time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moment {
    /// The global virtual time.
    pub at: Time,
    /// What happened.
    pub happening: Happening,
}

/// The kinds of recorded events.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Happening {
    /// A node processed an input and produced effects.
    Stepped(Stepped),
    /// A message, or a duplicate of it, was not delivered.
    Undelivered {
        /// The message, by its number in [`Done::Sent`].
        letter: u64,
        /// The receiver.
        to: NodeId,
        /// The reason.
        fate: Fate,
    },
    /// A sync finished.
    Synced {
        /// The node.
        node: NodeId,
        /// The ticket that it acknowledges, if any.
        upto: Option<Ticket>,
    },
    /// A checkpoint replaced the write-ahead log.
    Checkpointed {
        /// The node.
        node: NodeId,
        /// The ticket that it acknowledges, if any.
        upto: Option<Ticket>,
    },
    /// A process crashed.
    Crashed {
        /// The node.
        node: NodeId,
        /// How many records its disk lost.
        lost: u64,
        /// Whether the node stays down permanently.
        for_ever: bool,
    },
    /// A fault was injected.
    Fault {
        /// The fault, in the syntax of a plan.
        text: String,
        /// When the fault ends, if it lasts.
        until: Option<Time>,
    },
    /// The run entered its next phase.
    Phase {
        /// The name of the phase.
        text: String,
    },
}

/// One step of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stepped {
    /// How many inputs the whole cluster had processed before this one.
    pub seq: u64,
    /// The node.
    pub node: NodeId,
    /// How often the node had restarted.
    pub incarnation: u64,
    /// The input.
    pub fed: Fed,
    /// The effects, in order.
    pub done: Vec<Done>,
    /// The state of the machine after the step.
    pub portrait: Portrait,
}

/// A state machine's role and state as text, from [`Subject::portrait`](crate::Subject::portrait).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Portrait {
    /// The role, such as `leader`. Nodes with the same role have the same colour.
    pub role: String,
    /// The state in human-readable form. Diagrams show which lines changed, so write one fact per line, as
    /// `{:#?}` does.
    pub state: String,
}

/// A recorded input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fed {
    /// No input: the state machine has just started or restarted.
    Started,
    /// A message.
    Received {
        /// The sender.
        from: NodeId,
        /// The message, by its number in [`Done::Sent`].
        letter: u64,
        /// The contents.
        text: String,
    },
    /// A command.
    Submitted {
        /// The tag.
        tag: Tag,
        /// The command.
        text: String,
    },
    /// A sync acknowledgement.
    Persisted(Ticket),
    /// A wake.
    Woken,
}

/// A recorded effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Done {
    /// The node sent a message.
    Sent {
        /// The receiver.
        to: NodeId,
        /// The message's number in this run.
        letter: u64,
        /// What happened to the message when it was sent.
        fate: Fate,
        /// The contents.
        text: String,
    },
    /// The node handed a record to its disk.
    Persisted {
        /// The ticket; `None` for a record that nothing waits for.
        ticket: Option<Ticket>,
        /// The contents.
        text: String,
    },
    /// The state machine emitted an event.
    Told {
        /// The event.
        text: String,
    },
}

/// What happened to a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Fate {
    /// It is in flight.
    Sent,
    /// Two copies are in flight.
    Duplicated,
    /// It is in flight, and corrupted.
    Corrupted,
    /// It was lost.
    Lost,
    /// A partition dropped it.
    Cut,
    /// The link was full.
    Overflowed,
    /// The receiver was down.
    Missed,
    /// The receiver does not exist.
    Stray,
    /// The run ended or the process crashed before the message was sent.
    Prevented,
}

impl Fate {
    /// A short description, or `None` for an ordinary message in flight.
    pub const fn word(self) -> Option<&'static str> {
        match self {
            Self::Sent => None,
            Self::Duplicated => Some("twice"),
            Self::Corrupted => Some("corrupt"),
            Self::Lost => Some("lost"),
            Self::Cut => Some("cut"),
            Self::Overflowed => Some("overflow"),
            Self::Missed => Some("missed"),
            Self::Stray => Some("unknown receiver"),
            Self::Prevented => Some("never sent"),
        }
    }
}

impl Recording {
    /// The latest `lines` events as text, one line each.
    pub fn play(&self, lines: usize) -> Vec<String> {
        let first = self.moments.len().saturating_sub(lines);
        self.moments.iter().skip(first).map(Moment::to_string).collect()
    }
}

impl Happening {
    /// The node, if the event concerns a single one.
    pub const fn node(&self) -> Option<NodeId> {
        match self {
            Self::Stepped(step) => Some(step.node),
            Self::Synced { node, .. } | Self::Checkpointed { node, .. } | Self::Crashed { node, .. } => {
                Some(*node)
            }
            Self::Undelivered { .. } | Self::Fault { .. } | Self::Phase { .. } => None,
        }
    }
}

impl fmt::Display for Recording {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.moments.iter().try_for_each(|moment| writeln!(f, "{moment}"))
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let micros = self.at.as_nanos() / 1_000;
        write!(f, "{:>7}.{:03}ms {}", micros / 1_000, micros % 1_000, self.happening)
    }
}

impl fmt::Display for Happening {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stepped(step) => fmt::Display::fmt(step, f),
            Self::Undelivered { letter, to, fate } => {
                write!(f, "   {to} <- message {letter}: {}", fate.word().unwrap_or("gone"))
            }
            Self::Synced { node, upto } => {
                write!(f, "   {node} synced up to {}", upto.map_or(0, |ticket| ticket.0))
            }
            Self::Checkpointed { node, .. } => write!(f, "   {node} has a new checkpoint"),
            Self::Crashed { node, lost, for_ever } => {
                let end = if *for_ever { " permanently" } else { "" };
                write!(f, "   {node} is down{end}, {lost} records lost")
            }
            Self::Fault { text, .. } => write!(f, "   ! {text}"),
            Self::Phase { text } => write!(f, "   = {text}"),
        }
    }
}

impl fmt::Display for Stepped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seq, node, incarnation, fed, done, .. } = self;
        match fed {
            Fed::Started => write!(f, "   {node} starts, incarnation {incarnation}")?,
            Fed::Received { from, text, .. } => write!(f, "#{seq} {node} <- {from} {text}")?,
            Fed::Submitted { tag, text } => write!(f, "#{seq} {node} submit {} {text}", tag.0)?,
            Fed::Persisted(ticket) => write!(f, "#{seq} {node} persisted {}", ticket.0)?,
            Fed::Woken => write!(f, "#{seq} {node} wake")?,
        }

        for (at, done) in done.iter().enumerate() {
            write!(f, "{}{done}", if at == 0 { "  -> " } else { ", " })?;
        }
        Ok(())
    }
}

impl fmt::Display for Done {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sent { to, fate, text, .. } => match fate.word() {
                None => write!(f, "send {to} {text}"),
                Some(word) => write!(f, "send {to} {text} ({word})"),
            },
            Self::Persisted { ticket: Some(ticket), text } => write!(f, "persist {} {text}", ticket.0),
            Self::Persisted { ticket: None, text } => write!(f, "note {text}"),
            Self::Told { text } => write!(f, "emit {text}"),
        }
    }
}

/// Keeps the latest moments. If none are wanted, it formats nothing.
pub(crate) struct Recorder {
    moments: VecDeque<Moment>,
    max: usize,
    /// How many earlier moments were dropped.
    forgotten: u64,
}

impl Recorder {
    /// Keeps the latest `max` moments.
    pub(crate) const fn new(max: usize) -> Self {
        Self { moments: VecDeque::new(), max, forgotten: 0 }
    }

    pub(crate) const fn is_on(&self) -> bool {
        self.max > 0
    }

    pub(crate) fn into_recording(self, nodes: u8) -> Recording {
        Recording { nodes, forgotten: self.forgotten, moments: self.moments.into() }
    }

    pub(crate) fn add(&mut self, at: Time, happening: impl FnOnce() -> Happening) {
        if self.max == 0 {
            return;
        }
        if self.moments.len() == self.max {
            self.moments.pop_front();
            self.forgotten += 1;
        }
        self.moments.push_back(Moment { at, happening: happening() });
    }

    /// Begins a step. Its effects follow in [`Self::done`].
    pub(crate) fn step(
        &mut self,
        at: Time,
        seq: u64,
        node: NodeId,
        incarnation: u64,
        fed: impl FnOnce() -> Fed,
    ) {
        self.add(at, || {
            let portrait = Portrait::default();
            Happening::Stepped(Stepped { seq, node, incarnation, fed: fed(), done: Vec::new(), portrait })
        });
    }

    /// Adds the effects of the latest step, and the machine's state after it.
    pub(crate) fn done<M: Debug, R: Debug, E: Debug>(
        &mut self,
        effects: &[Effect<M, R, E>],
        portrait: impl FnOnce() -> Portrait,
    ) {
        let Some(step) = self.latest_step() else { return };
        step.done = effects.iter().map(record_effect).collect();
        step.portrait = portrait();
    }

    /// Sets what happened to the message that is the `nth` effect of the latest step.
    pub(crate) fn sent(&mut self, nth: usize, number: u64, outcome: Fate) {
        let Some(step) = self.latest_step() else { return };
        if let Some(Done::Sent { letter, fate, .. }) = step.done.get_mut(nth) {
            *letter = number;
            *fate = outcome;
        }
    }

    fn latest_step(&mut self) -> Option<&mut Stepped> {
        let Happening::Stepped(step) = &mut self.moments.back_mut()?.happening else { return None };
        Some(step)
    }
}

/// Converts an input to its recorded form.
pub(crate) fn fed<M: Debug, C: Debug>(input: &Input<M, C>, message_number: u64) -> Fed {
    match input {
        Input::Receive { from, message } => {
            Fed::Received { from: *from, letter: message_number, text: format!("{message:?}") }
        }
        Input::Submit { tag, command } => Fed::Submitted { tag: *tag, text: format!("{command:?}") },
        Input::Persisted(ticket) => Fed::Persisted(*ticket),
        Input::Wake => Fed::Woken,
    }
}

fn record_effect<M: Debug, R: Debug, E: Debug>(effect: &Effect<M, R, E>) -> Done {
    match effect {
        Effect::Send { to, message } => {
            Done::Sent { to: *to, letter: NO_MESSAGE, fate: Fate::Prevented, text: format!("{message:?}") }
        }
        Effect::Persist { ticket, record } => {
            Done::Persisted { ticket: *ticket, text: format!("{record:?}") }
        }
        Effect::Emit(event) => Done::Told { text: format!("{event:?}") },
    }
}
