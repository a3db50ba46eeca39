//! Connects the callers' futures to the node in the host's event loop.

use std::{collections::BTreeMap, mem, time::Duration};

use bytes::Bytes;
use quorate_host::{Application, Commands, Postcard, Roster};
use quorate_machine::{NodeId, OutboxOf, Tag, Time};
use tokio::sync::oneshot;

use super::{events::Events, metrics::Failures};
use crate::{
    Broken, Error,
    machine::{Command, Event, Node, Reply},
};

/// How often to check the membership and the conditions that callers wait for. These checks are too slow to
/// run in every turn of the event loop.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Sending fails if the caller has dropped its future, which is not an error.
type Caller = oneshot::Sender<Result<Vec<Reply>, Error>>;
type Condition = Box<dyn Fn(&Node) -> bool + Send>;

pub(super) struct Callers {
    id: u64,
    events: Events,
    pub(super) failures: Failures,
    /// The callers that wait for the result of a command.
    waiting: BTreeMap<Tag, Caller>,
    /// The callers that wait until a condition holds.
    watching: Vec<(Condition, Caller)>,
    last_tag: u64,
    /// Keeps the host connected to the members.
    roster: Roster,
    /// The addresses that were last passed to the roster.
    members: BTreeMap<NodeId, Bytes>,
    next_poll_at: Time,
    is_transferring_leadership: bool,
    broken_sender: Option<oneshot::Sender<Broken>>,
}

impl Callers {
    pub(super) fn new(id: u64, roster: Roster, broken_sender: oneshot::Sender<Broken>) -> Self {
        Self {
            id,
            events: Events::default(),
            failures: Failures::default(),
            waiting: BTreeMap::new(),
            watching: Vec::new(),
            last_tag: 0,
            roster,
            members: BTreeMap::new(),
            next_poll_at: Time::default(),
            is_transferring_leadership: false,
            broken_sender: Some(broken_sender),
        }
    }

    /// Returns the tag for this caller's command.
    pub(super) fn register(&mut self, caller: Caller) -> Tag {
        self.last_tag += 1;
        self.waiting.insert(Tag(self.last_tag), caller);
        Tag(self.last_tag)
    }

    pub(super) fn watch(&mut self, condition: Condition, caller: Caller) {
        self.watching.push((condition, caller));
    }

    pub(super) const fn begin_leadership_transfer(&mut self) {
        self.is_transferring_leadership = true;
    }

    /// Connects to the current members, and disconnects from former ones.
    fn update_connections(&mut self, now: Time, node: &Node, commands: &mut Commands<Command>) {
        let listed = node.addresses().map(|(id, address)| (id, Bytes::from(address.to_owned())));
        let mut members: BTreeMap<_, _> = listed.collect();

        // A removed node stays connected until it has been notified, unless a member has taken its address.
        for (id, address) in &self.members {
            let awaits_notice = node.is_gone(*id) && !node.has_notified(*id);
            if awaits_notice && !members.values().any(|taken| taken == address) {
                members.insert(*id, address.clone());
            }
        }

        if members != self.members {
            self.roster.follow(now, &members, true, commands);
            self.members = members;
        }
        self.roster.part(now, None, commands);
    }
}

impl Application for Callers {
    type Machine = Node;
    type Codec = Postcard;

    fn on_event(&mut self, _: Time, event: Event, commands: &mut Commands<Command>) {
        match event {
            Event::Done { tag, result } => {
                self.failures.count(&result);
                if let Some(caller) = self.waiting.remove(&tag) {
                    let _ = caller.send(result);
                }
            }
            Event::Broken(why) => {
                if why.is_conflict() {
                    commands.record_conflict();
                }

                tracing::error!(node = self.id, shard = why.part, "{why}");
                if let Some(sender) = self.broken_sender.take() {
                    let _ = sender.send(why);
                }
            }
        }
    }

    fn on_turn(
        &mut self,
        now: Time,
        node: &mut Node,
        _: &mut OutboxOf<Node>,
        commands: &mut Commands<Command>,
    ) {
        if now < self.next_poll_at {
            return;
        }

        self.next_poll_at = now + POLL_INTERVAL;
        self.update_connections(now, node, commands);
        self.events.on_turn(now, self.id, node);
        if self.is_transferring_leadership {
            node.hand_over();
            self.is_transferring_leadership = !node.has_handed_over();
        }

        for (condition, caller) in mem::take(&mut self.watching) {
            if condition(node) {
                let _ = caller.send(Ok(Vec::new()));
            } else if node.is_removed() {
                let _ = caller.send(Err(Error::Removed));
            } else if !caller.is_closed() {
                self.watching.push((condition, caller));
            }
        }
    }

    fn has_pending(&self) -> bool {
        !self.waiting.is_empty() || self.is_transferring_leadership
    }

    /// The members of a cluster that has grown from this node are not in its list.
    fn lacks_members(&self, node: &Node) -> bool {
        node.may_found_alone()
    }
}
