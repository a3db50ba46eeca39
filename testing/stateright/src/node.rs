//! The driver of one state machine, as an actor of Stateright.

use std::{borrow::Cow, sync::Arc, time::Duration};

use quorate_machine::{Effect, Input, InputOf, Machine, NodeId, Tag, Ticket};
use stateright::actor::{Actor, ActorModelAction, Id, Out, model_timeout};

use crate::{
    app::{App, CommandOf, ImageOf, MessageOf},
    hashed::Hashed,
    process::{Disk, Process},
    scope::Scope,
};

/// Each input of an actor that is not a message is a timer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer<C> {
    /// Wakes the state machine for work that is due.
    Flush,
    /// Advances the node's clock to its deadline.
    Timeout,
    /// Syncs the oldest record.
    SyncOne,
    SyncAll,

    // The node never sets the following ones. The cluster fires them.
    Checkpoint,
    /// Advances the node's clock without waking it.
    Pause(Duration),
    Submit(Tag, C),
}

/// An action of Stateright's own model of actors.
pub(crate) type Step<A> = ActorModelAction<Hashed<MessageOf<A>>, Timer<Hashed<CommandOf<A>>>, ()>;

#[derive(Debug)]
pub(crate) struct Node<A> {
    pub(crate) app: A,
    pub(crate) scope: Scope,
    /// A walk compares no states, so it saves the time for their digests.
    pub(crate) is_walk: bool,
}

impl<A: App> Actor for Node<A> {
    type Msg = Hashed<MessageOf<A>>;
    type Timer = Timer<Hashed<CommandOf<A>>>;
    type State = Process<A>;
    type Storage = Disk<ImageOf<A>>;
    type Random = ();

    fn on_start(&self, id: Id, disk: &Option<Self::Storage>, out: &mut Out<Self>) -> Process<A> {
        let first = || Disk { image: Arc::new(self.app.first_image(node_id(id))), ..Disk::default() };
        let mut disk = disk.clone().unwrap_or_else(first);
        let machine = self.app.start(node_id(id), disk.starts, (*disk.image).clone());
        disk.starts += 1;

        let mut process = Process::new(machine, disk);
        self.drive(&mut process, Input::Wake, out);
        process
    }

    fn on_msg(
        &self,
        _: Id,
        process: &mut Cow<'_, Process<A>>,
        from: Id,
        message: Self::Msg,
        out: &mut Out<Self>,
    ) {
        let input = Input::Receive { from: node_id(from), message: message.value() };
        self.drive(process.to_mut(), input, out);
    }

    fn on_timeout(&self, _: Id, process: &mut Cow<'_, Process<A>>, timer: &Self::Timer, out: &mut Out<Self>) {
        let process = process.to_mut();
        let input = match timer {
            Timer::Flush => process.wake(),
            Timer::Timeout => {
                process.timeouts = process.timeouts.wrapping_add(1);
                process.wake()
            }
            Timer::SyncOne => process.sync(1),
            Timer::SyncAll => process.sync_all(),
            Timer::Checkpoint => process.checkpoint(),
            Timer::Pause(duration) => {
                process.now += *duration;
                // This input does nothing, so that a message can precede the wake.
                Input::Persisted(Ticket::NONE)
            }
            Timer::Submit(tag, command) => Input::Submit { tag: *tag, command: command.value() },
        };
        self.drive(process, input, out);
    }
}

impl<A: App> Node<A> {
    /// Handles an input, and then the wakes and syncs that the scope does not make steps of their own.
    fn drive(&self, process: &mut Process<A>, mut input: InputOf<A::M>, out: &mut Out<Self>) {
        loop {
            Self::step(process, input, out);

            if process.is_due() && !self.scope.batches {
                input = process.wake();
            } else if !process.unsynced.is_empty() && !self.scope.slow_disk {
                input = process.sync_all();
            } else {
                break;
            }
        }

        out.save(process.disk.clone());
        Self::set_timers(process, out);
        if !self.is_walk {
            process.update_digest();
        }
    }

    fn step(process: &mut Process<A>, input: InputOf<A::M>, out: &mut Out<Self>) {
        process.machine.step(process.now, input, &mut process.out);
        for effect in process.out.drain() {
            match effect {
                Effect::Send { to, message } => {
                    out.send(actor_id(to), Hashed::numbered(message, process.messages_sent));
                    process.messages_sent += 1;
                }
                Effect::Persist { ticket, record } => process.unsynced.push_back((ticket, record)),
                Effect::Emit(event) => process.events.push(event),
            }
        }
    }

    fn set_timers(process: &Process<A>, out: &mut Out<Self>) {
        let is_due = process.is_due();
        let timers = [
            (Timer::Flush, is_due),
            (Timer::Timeout, process.wait().is_some() && !is_due),
            (Timer::SyncOne, process.unsynced.len() > 1),
            (Timer::SyncAll, !process.unsynced.is_empty()),
        ];

        for (timer, is_set) in timers {
            if is_set {
                out.set_timer(timer, model_timeout());
            } else {
                out.cancel_timer(timer);
            }
        }
    }
}

pub(crate) fn node_id(id: Id) -> NodeId {
    NodeId(usize::from(id) as u64)
}

pub(crate) fn actor_id(id: NodeId) -> Id {
    Id::from(usize::try_from(id.0).expect("a small id"))
}
