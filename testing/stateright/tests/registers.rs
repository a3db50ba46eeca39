//! The clients of one register of CASPaxos, with reads, swaps and deletions.

use std::time::Duration;

use quorate_machine::{Durable, NodeId, Seed, Tag, Time};
use quorate_paxos::{
    Bytes, Voters,
    identity::Identity,
    registers::{Command, Config, Event, Image, Registers},
};
use quorate_stateright::{App, Cluster, History, Kind, World};
use stateright::{Property, semantics::SequentialSpec};

use crate::paxos_wals::{founded, has_one_cluster, have_all_pledged};

#[derive(Clone, Debug, Default, PartialEq, Hash)]
struct Register {
    version: u64,
    value: Option<Bytes>,
}

impl SequentialSpec for Register {
    type Op = Command;
    /// The content after the command. It is an error if a swap is stale.
    type Ret = Result<Self, Self>;

    fn invoke(&mut self, command: &Command) -> Self::Ret {
        if let Command::Swap { version, value, .. } = command {
            if *version != self.version {
                return Err(self.clone());
            }
            *self = Self { version: version + 1, value: value.clone() };
        }
        Ok(self.clone())
    }
}

#[derive(Clone, Debug, PartialEq, Hash)]
pub(crate) struct Swaps {
    nodes: u64,
    /// Whether clients also delete, and guess the version of a swap that is under way.
    is_varied: bool,
    /// Whether all disks begin empty. The chore is then to request a new cluster on node 1.
    is_new: bool,
    history: History<Register>,
    submitted: u8,
    /// The highest version that a client has seen.
    version: u64,
    has_stale: bool,
}

impl Swaps {
    pub(crate) fn plain(nodes: u64) -> Self {
        let history = History::new(Register::default());
        Self { nodes, is_varied: false, is_new: false, history, submitted: 0, version: 0, has_stale: false }
    }

    pub(crate) fn at_first_start(nodes: u64) -> Self {
        Self { is_new: true, ..Self::plain(nodes) }
    }

    pub(crate) fn varied(nodes: u64) -> Self {
        Self { is_varied: true, ..Self::plain(nodes) }
    }
}

impl App for Swaps {
    type M = Registers;

    const FORBIDS_LATE_MESSAGES: bool = false;

    fn nodes(&self) -> u64 {
        self.nodes
    }

    fn first_image(&self, id: NodeId) -> Image {
        Image { identity: (!self.is_new).then(|| founded(id, self.nodes)), ..Image::default() }
    }

    /// If all disks were empty, a request would rightly create a second cluster.
    fn may_lose_disk(id: NodeId, _: &[&Registers]) -> bool {
        id != NodeId(0)
    }

    fn start(&self, id: NodeId, nth: u64, image: Image) -> Registers {
        let config = Config::new(id, Voters::majority((0..self.nodes).map(NodeId)).unwrap());
        let config = Config { outcome_timeout: Duration::from_millis(450), ..config };
        Registers::recover(config, image, Seed::from_parts(16 * nth + id.0, 0), Time::ZERO).unwrap()
    }

    fn commands(&self, id: NodeId, kind: Kind) -> Vec<Command> {
        let swap = |version, value| Command::Swap { key: "k".into(), version, value };
        let value = || Some(vec![self.submitted].into());
        match kind {
            Kind::Write if self.is_varied => {
                vec![swap(self.version, value()), swap(self.version + 1, value()), swap(self.version, None)]
            }
            Kind::Write => vec![swap(self.version, value())],
            Kind::Read => vec![Command::Read { key: "k".into() }],
            Kind::Chore if self.is_new && id == NodeId(1) => vec![Command::NewCluster],
            Kind::Chore | Kind::Reply => Vec::new(),
        }
    }

    fn on_submit(&mut self, _: NodeId, tag: Tag, command: &Command) {
        if matches!(command, Command::Swap { .. }) {
            self.submitted += 1;
        }
        if *command != Command::NewCluster {
            self.history.invoke(tag, command.clone());
        }
    }

    fn on_event(&mut self, _: NodeId, event: Event) {
        match event {
            Event::Value { tag, version, value } => {
                self.version = self.version.max(version);
                self.history.complete(tag, Ok(Register { version, value }));
            }
            Event::Stale { tag, version, value } => {
                self.version = self.version.max(version);
                self.has_stale = true;
                self.history.complete(tag, Err(Register { version, value }));
            }
            Event::Refused { tag, command, .. } if command != Command::NewCluster => self.history.reject(tag),
            _ => {}
        }
    }

    fn is_settled(&self, nodes: &[&Registers]) -> bool {
        nodes.iter().all(|node| node.status().outstanding == 0)
    }

    fn properties() -> Vec<Property<Cluster<Self>>> {
        vec![
            Property::always("linearizable", |_, world: &World<Self>| world.app.history.is_linearizable()),
            Property::sometimes("a swap succeeds", |_, world: &World<Self>| world.app.version > 0),
            Property::sometimes("a swap is stale", |_, world: &World<Self>| world.app.has_stale),
            Property::always("one cluster", |_, world: &World<Self>| has_one_cluster(&identities(world))),
            Property::always("all have pledged", |_, world: &World<Self>| {
                have_all_pledged(&identities(world), &on_disks(world))
            }),
        ]
    }
}

/// The identities on all present and lost disks.
fn on_disks(world: &World<Swaps>) -> Vec<&Identity> {
    world.images().filter_map(|image| image.identity.as_ref()).collect()
}

fn identities(world: &World<Swaps>) -> Vec<&Identity> {
    world.nodes().into_iter().map(Registers::identity).chain(on_disks(world)).collect()
}
