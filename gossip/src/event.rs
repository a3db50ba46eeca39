use alloc::vec::Vec;

use bytes::Bytes;
use quorate_machine::{NodeId, Tag};
use thiserror::Error;

/// A command from the local caller. Each ends in exactly one event with its tag: [`Event::Done`] or [`Event::Refused`].
///
/// ```
/// # use quorate_gossip::{Builder, Command, Effect, Event, NodeId, Refusal, Stepper, Time};
/// # let now = Time::ZERO;
/// # let mut node = Stepper::new(Builder::lan(NodeId(1), "10.0.0.1:7946").start(7, now).unwrap());
/// let tag = node.submit(now, Command::Set { key: "role".into(), value: Some("cache".into()) });
/// assert_eq!(node.poll(now), Some(Effect::Emit(Event::Done { tag })));
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Command {
    /// Joins the group through these seed addresses, at most 32. They are retried as long as the node runs, so one member that is up suffices.
    /// The command ends immediately; [`Event::Up`] reports the members.
    #[doc(alias = "announce", alias = "seed_nodes", alias = "bootstrap")]
    Join(Vec<Bytes>),
    /// Publishes a value under a key of this node; `None` deletes the key. A deletion, or a value no longer than the one it replaces, is never
    /// rejected for its size. See also [short-lived keys](crate::guide::short_lived_keys).
    #[doc(alias = "metadata", alias = "NodeMeta", alias = "tags", alias = "delete")]
    Set {
        /// The key.
        key: Bytes,
        /// The value.
        value: Option<Bytes>,
    },
    /// Broadcasts a message to every member that this node knows, each once. Ends when all have acknowledged it except those that this node has
    /// considered gone meanwhile, or when this node leaves. The 64 newest members get it directly, the rest through other members.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use quorate_gossip::{Builder, Command, Event, Gossip, Lab, NodeId};
    /// # let mut lab: Lab<Gossip> = Lab::new();
    /// # lab.resolve(|event| match event {
    /// #     Event::Contact { id, address } => Some((*id, String::from_utf8_lossy(address).parse().ok()?)),
    /// #     _ => None,
    /// # });
    /// # let [one, two] = [1, 2].map(NodeId);
    /// # for id in [one, two] {
    /// #     lab.start_with(id, |(), seed, now| Builder::lan(id, id.to_string()).start(seed, now)).unwrap();
    /// # }
    /// # lab.submit(two, Command::Join(vec!["n1".into()]));
    /// # lab.run(Duration::from_secs(1));
    /// # lab.take_events();
    /// let tag = lab.submit(one, Command::Tell("flush caches".into()));
    /// lab.run(Duration::from_secs(1));
    /// let received = Event::Told { from: one, message: "flush caches".into() };
    /// assert_eq!(lab.take_events(), [(two, received), (one, Event::Done { tag })]);
    /// ```
    #[doc(alias = "broadcast", alias = "add_broadcast", alias = "QueueBroadcast")]
    Tell(Bytes),
    /// Leaves the group gracefully. Ends when others have acknowledged it, so that the process may exit, or after
    /// [`Config::probe_every`](crate::Config::probe_every). If no member has received it by then, the others detect a failure instead.
    #[doc(alias = "leave_cluster", alias = "shutdown")]
    Leave,
}

/// A node that is up.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Member {
    /// Its id.
    pub id: NodeId,
    /// Where it is reached.
    pub address: Bytes,
    /// Tells this process from an earlier one of the same node.
    pub life: u32,
}

/// An event for the local caller. Pass each to [`route`](Self::route) as well.
///
/// ```
/// # use std::time::Duration;
/// # use quorate_gossip::{Builder, Command, Event, Gossip, Lab, NodeId};
/// # let mut lab: Lab<Gossip> = Lab::new();
/// # lab.resolve(|event| match event {
/// #     Event::Contact { id, address } => Some((*id, String::from_utf8_lossy(address).parse().ok()?)),
/// #     _ => None,
/// # });
/// # let [one, two] = [1, 2].map(NodeId);
/// # for id in [one, two] {
/// #     lab.start_with(id, |(), seed, now| Builder::lan(id, id.to_string()).start(seed, now)).unwrap();
/// # }
/// # use quorate_gossip::Why;
/// lab.submit(two, Command::Set { key: "role".into(), value: Some("cache".into()) });
/// lab.submit(two, Command::Join(vec!["n1".into()]));
/// lab.run(Duration::from_secs(1));
/// lab.submit(two, Command::Leave);
/// lab.run(Duration::from_secs(1));
///
/// let events: Vec<_> = lab.take_events().into_iter().filter(|(at, _)| *at == one).map(|(_, event)| event).collect();
/// assert!(matches!(events[..], [Event::Up(_), Event::Set { .. }, Event::Gone { why: Why::Left, .. }]));
/// ```
#[doc(alias = "Notification", alias = "EventDelegate")]
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Event {
    /// A node is up. Comes before anything is sent there.
    #[doc(alias = "MemberUp", alias = "NotifyJoin")]
    Up(Member),
    /// A node that was up is gone, with what it has published.
    #[doc(alias = "MemberDown", alias = "NotifyLeave")]
    Gone {
        /// The node.
        id: NodeId,
        /// Why it is gone.
        why: Why,
    },
    /// A node that is up has published, changed or deleted a value. A deletion may name a key that this node has never seen.
    #[doc(alias = "NotifyUpdate", alias = "KeyChangeEvent", alias = "subscribe_event")]
    Set {
        /// The node.
        node: NodeId,
        /// The key.
        key: Bytes,
        /// The value.
        value: Option<Bytes>,
    },
    /// A member has told this to everybody.
    Told {
        /// The member that told it.
        from: NodeId,
        /// The message.
        message: Bytes,
    },
    /// For the driver: later messages to this id go to this address. It says nothing about membership. Read it with [`route`](Self::route).
    Contact {
        /// The id.
        id: NodeId,
        /// The address.
        address: Bytes,
    },
    /// Another live process uses this node's id, and has done so for longer, or has replaced this one while it was frozen or isolated. This one sends
    /// nothing from now on: stop it, or give it an id of its own.
    #[doc(alias = "NotifyConflict", alias = "Defunct")]
    Replaced {
        /// Where the other one is reached.
        by: Bytes,
    },
    /// The table is full, so that new nodes are ignored.
    Full,
    /// The command has succeeded.
    Done {
        /// The caller's tag.
        tag: Tag,
    },
    /// The command had no effect.
    Refused {
        /// The caller's tag.
        tag: Tag,
        /// The command, unchanged.
        command: Command,
        /// The reason.
        refusal: Refusal,
    },
}

impl Event {
    /// The address for later messages to an id, if this event reports one. Keep the latest address of each id in one map: then every
    /// [`Effect::Send`](crate::Effect::Send) finds its receiver there.
    ///
    /// ```
    /// use std::collections::HashMap;
    /// use quorate_gossip::{Event, Member, NodeId};
    ///
    /// let mut routes = HashMap::new();
    /// let event = Event::Up(Member { id: NodeId(2), address: "10.0.0.2:7946".into(), life: 1 });
    /// routes.extend(event.route());
    /// assert_eq!(routes[&NodeId(2)], "10.0.0.2:7946");
    /// ```
    ///
    /// The [driver guide](crate::guide::driver#routes) says when entries can be removed.
    pub fn route(&self) -> Option<(NodeId, Bytes)> {
        if let Self::Up(Member { id, address, .. }) | Self::Contact { id, address } = self {
            return Some((*id, address.clone()));
        }
        None
    }
}

/// Why a node is gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Why {
    /// It has said goodbye.
    Left,
    /// It does not answer.
    Silent {
        /// The node that got no answer.
        by: NodeId,
    },
    /// Another process has its place. It is up next.
    Restarted,
}

/// Why a command was rejected.
///
/// ```
/// # use quorate_gossip::{Builder, Command, Effect, Event, NodeId, Refusal, Stepper, Time};
/// # let now = Time::ZERO;
/// # let mut node = Stepper::new(Builder::lan(NodeId(1), "10.0.0.1:7946").start(7, now).unwrap());
/// node.submit(now, Command::Tell(vec![0; 2_000].into()));
/// let Some(Effect::Emit(Event::Refused { refusal, .. })) = node.poll(now) else { panic!() };
/// assert!(matches!(refusal, Refusal::TooLarge { bytes: 2_000, .. }));
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Error)]
#[non_exhaustive]
pub enum Refusal {
    /// A message, or a key with its value, does not fit into one datagram.
    #[error("{bytes} bytes exceed the limit of {max}")]
    TooLarge {
        /// The size in bytes.
        bytes: usize,
        /// The limit in bytes.
        max: usize,
    },
    /// The write would grow this node's state beyond its limit. The tombstones of deleted keys count, until they
    /// [expire](crate::Builder::tombstone_ttl). A deletion, or a value that is no longer than the one it replaces, is never rejected.
    #[error("this node publishes as much as it may")]
    Full,
    /// Too many messages are on their way to everybody. Retry when some have arrived.
    #[error("too many messages are on their way")]
    Busy,
    /// An address in the list is too long, or there are more than 32.
    #[error("at most 32 addresses of at most 260 bytes can be joined")]
    Addresses,
    /// This node has left, or another one uses its id.
    #[error("this node has left the group")]
    Gone,
}
