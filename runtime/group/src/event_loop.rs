//! The event loop owns the state machine. It feeds it datagrams, commands and the time, and performs its
//! effects.
//!
//! For backpressure, it stops reading the socket while 16,384 events are unread. The other members retransmit
//! what it misses, and declare it dead if that lasts too long.

use std::{
    collections::{BTreeMap, VecDeque},
    net::SocketAddr,
    pin::pin,
    time::Duration,
};

use bytes::Bytes;
use quorate_gossip::{Command, Gossip, Message, Refusal};
use quorate_machine::{Effect, Input, InputOf, Machine, NodeId, Outbox, OutboxOf, Tag, Time};
use tokio::{
    sync::{
        mpsc::{self, error::TrySendError},
        oneshot, watch,
    },
    task::{JoinSet, yield_now},
    time::{Instant, sleep},
};

use crate::{
    address,
    event::Event,
    transport::{Lookup, Received, Transport},
    view::{MemberState, View},
};

/// The number of datagrams that are read before the deadline is checked again.
const BATCH: usize = 64;
/// The maximum number of concurrent DNS lookups.
const LOOKUPS_MAX: usize = 32;

/// A call of a `Member`, and the channel for its outcome.
pub(crate) enum Request {
    Command(Command, oneshot::Sender<Result<(), Refusal>>),
    Snapshot(oneshot::Sender<BTreeMap<NodeId, MemberState>>),
}

/// A caller that waits for a pending command.
struct Caller {
    reply: oneshot::Sender<Result<(), Refusal>>,
    is_broadcast: bool,
}

pub(crate) struct EventLoop {
    gossip: Gossip,
    out: OutboxOf<Gossip>,
    epoch: Instant,
    transport: Transport,
    lookups: JoinSet<Lookup>,
    /// The addresses of the live members, including this one.
    addresses: BTreeMap<NodeId, SocketAddr>,
    requests: mpsc::Receiver<Request>,
    callers: BTreeMap<Tag, Caller>,
    commands: u64,
    events: mpsc::Sender<Event>,
    /// Events that do not fit into the channel.
    unread: VecDeque<Event>,
    view: watch::Sender<View>,
}

impl EventLoop {
    pub(crate) fn new(
        gossip: Gossip,
        address: SocketAddr,
        transport: Transport,
        requests: mpsc::Receiver<Request>,
        events: mpsc::Sender<Event>,
        view: watch::Sender<View>,
    ) -> Self {
        let addresses = BTreeMap::from([(gossip.summary().id, address)]);
        Self {
            gossip,
            out: Outbox::new(),
            epoch: Instant::now(),
            transport,
            lookups: JoinSet::new(),
            addresses,
            requests,
            callers: BTreeMap::new(),
            commands: 0,
            events,
            unread: VecDeque::new(),
            view,
        }
    }

    /// Runs until this member has left or was replaced, or all its handles are dropped.
    pub(crate) async fn run(mut self) {
        let mut timer = pin!(sleep(Duration::ZERO));
        while self.gossip.summary().is_member {
            let due = self.gossip.deadline().map(|at| self.epoch + at.since(Time::ZERO));
            if let Some(due) = due.filter(|due| timer.deadline() != *due) {
                timer.as_mut().reset(due);
            }

            let is_read = self.unread.is_empty();
            tokio::select! {
                // Backpressure: unread events must not fill the memory.
                _ = self.transport.socket.readable(), if is_read => self.receive().await,
                () = wait_for_capacity(&self.events), if !is_read => {}
                Some(Ok(found)) = self.lookups.join_next() => self.transport.send_found(found),
                request = self.requests.recv() => match request {
                    Some(request) => self.on_request(request),
                    None => break,
                },
                () = timer.as_mut(), if due.is_some() => {}
            }

            // Check the deadline after every batch, so that a flood of datagrams cannot delay timers.
            if self.gossip.deadline().is_some_and(|due| due <= self.now()) {
                self.step(Input::Wake);
            }
            self.deliver();
            self.publish_view();
        }

        let (events, unread) = self.end();
        for event in unread {
            let _ = events.send(event).await; // fails if the receiver was dropped
        }
    }

    /// Closes the socket and rejects further commands. Returns the events that are still to be delivered.
    fn end(self) -> (mpsc::Sender<Event>, VecDeque<Event>) {
        (self.events, self.unread)
    }

    async fn receive(&mut self) {
        for _ in 0..BATCH {
            match self.transport.receive() {
                Received::Message(message) => {
                    self.step(Input::Receive { from: message.sender.node, message });
                }
                Received::Nothing => {}
                Received::Empty => return,
            }
        }
        // Waiting for a socket that is already readable never yields to other tasks.
        yield_now().await;
    }

    fn on_request(&mut self, request: Request) {
        match request {
            Request::Command(command, reply) => {
                self.commands += 1;
                let tag = Tag(self.commands);
                let is_broadcast = matches!(command, Command::Tell(_));
                self.callers.insert(tag, Caller { reply, is_broadcast });
                self.step(Input::Submit { tag, command });
            }
            Request::Snapshot(caller) => {
                let _ = caller.send(self.snapshot()); // fails if the caller has dropped its future
            }
        }
    }

    fn snapshot(&self) -> BTreeMap<NodeId, MemberState> {
        let mut members = BTreeMap::new();
        for (&id, &address) in &self.addresses {
            let keys = self.gossip.published(id).map(|(key, value)| (key.clone(), value.clone())).collect();
            members.insert(id, MemberState { address, keys });
        }
        members
    }

    fn step(&mut self, input: InputOf<Gossip>) {
        let now = self.now();
        self.gossip.step(now, input, &mut self.out);

        let mut out = std::mem::take(&mut self.out);
        let mut contact = None;
        for effect in out.drain() {
            match effect {
                Effect::Send { to, message } => self.send(to, message, contact.as_ref()),
                Effect::Emit(quorate_gossip::Event::Contact { id, address }) => contact = Some((id, address)),
                Effect::Emit(event) => self.on_event(event),
                Effect::Persist { .. } => {} // gossip persists nothing
            }
        }
        self.out = out;
    }

    /// Sends to the contact that the state machine has named in this step, or to a live member.
    fn send(&mut self, to: NodeId, message: Message, contact: Option<&(NodeId, Bytes)>) {
        let Some((_, contact)) = contact.filter(|(id, _)| *id == to) else {
            if let Some(address) = self.addresses.get(&to) {
                self.transport.send(&message, *address);
            }
            return;
        };
        if let Some(address) = address::parse(contact) {
            self.transport.send(&message, address);
        } else if self.lookups.len() < LOOKUPS_MAX {
            // Resolve the name every time, since the host may have moved.
            let host = String::from_utf8_lossy(contact).into_owned();
            self.lookups.spawn(Lookup::begin(host, message));
        }
    }

    fn on_event(&mut self, event: quorate_gossip::Event) {
        use quorate_gossip::Event as From;
        let event = match event {
            From::Up(member) => {
                let Some(address) = address::parse(&member.address) else { return };
                self.addresses.insert(member.id, address);
                Event::Up { id: member.id, address }
            }
            From::Gone { id, why } => {
                self.addresses.remove(&id);
                Event::Gone { id, why }
            }
            From::Set { node: id, key, value } => Event::Set { id, key, value },
            From::Told { from: id, message } => Event::Told { id, message },
            From::Replaced { by } => {
                let Some(by) = address::parse(&by) else { return };
                Event::Replaced { by }
            }
            From::Full => Event::Full,
            From::Done { tag } => {
                self.on_done(tag);
                return;
            }
            From::Refused { tag, refusal, .. } => {
                self.reply(tag, Err(refusal));
                return;
            }
            From::Contact { .. } => return, // `step` keeps it
        };
        self.unread.push_back(event);
    }

    /// A member that stops also ends its pending broadcasts, even if no other member has received them.
    fn on_done(&mut self, tag: Tag) {
        let is_broadcast = self.callers.get(&tag).is_some_and(|caller| caller.is_broadcast);
        if is_broadcast && !self.gossip.summary().is_member {
            self.reply(tag, Err(Refusal::Gone));
        } else {
            self.reply(tag, Ok(()));
        }
    }

    fn reply(&mut self, tag: Tag, outcome: Result<(), Refusal>) {
        if let Some(caller) = self.callers.remove(&tag) {
            let _ = caller.reply.send(outcome); // fails if the caller has dropped its future
        }
    }

    /// Delivers as many events as the channel can take.
    fn deliver(&mut self) {
        while let Some(event) = self.unread.pop_front() {
            match self.events.try_send(event) {
                Ok(()) => {}
                Err(TrySendError::Closed(_)) => self.unread.clear(),
                Err(TrySendError::Full(event)) => {
                    self.unread.push_front(event);
                    break;
                }
            }
        }
    }

    fn publish_view(&self) {
        let new = View { group: self.gossip.summary(), datagrams: self.transport.datagrams };
        self.view.send_if_modified(|view| std::mem::replace(view, new) != new);
    }

    fn now(&self) -> Time {
        Time::ZERO + self.epoch.elapsed()
    }
}

async fn wait_for_capacity(events: &mpsc::Sender<Event>) {
    let _ = events.reserve().await; // fails if the receiver was dropped, which `deliver` handles
}
