//! The clients of one register of CASPaxos, with reads, swaps and deletions.

use std::time::Duration;

use quorate_machine::{Durable, NodeId, Seed, Tag, Time};
use quorate_paxos::{
    Bytes, Voters,
    registers::{Command, Config, Event, Image, Registers},
};
use quorate_stateright::{App, Cluster, History, Kind, World};
use stateright::{Property, semantics::SequentialSpec};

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
    history: History<Register>,
    submitted: u8,
    /// The highest version that a client has seen.
    version: u64,
    has_stale: bool,
}

impl Swaps {
    pub(crate) fn plain(nodes: u64) -> Self {
        let history = History::new(Register::default());
        Self { nodes, is_varied: false, history, submitted: 0, version: 0, has_stale: false }
    }

    pub(crate) fn varied(nodes: u64) -> Self {
        Self { is_varied: true, ..Self::plain(nodes) }
    }
}

impl App for Swaps {
    type M = Registers;

    fn nodes(&self) -> u64 {
        self.nodes
    }

    fn start(&self, id: NodeId, nth: u64, image: Image) -> Registers {
        let config = Config::new(id, Voters::majority((0..self.nodes).map(NodeId)).unwrap());
        let config = Config { outcome_timeout: Duration::from_millis(450), ..config };
        Registers::recover(config, image, Seed::from_parts(16 * nth + id.0, 0), Time::ZERO).unwrap()
    }

    fn commands(&self, _: NodeId, kind: Kind) -> Vec<Command> {
        let swap = |version, value| Command::Swap { key: "k".into(), version, value };
        let value = || Some(vec![self.submitted].into());
        match kind {
            Kind::Write if self.is_varied => {
                vec![swap(self.version, value()), swap(self.version + 1, value()), swap(self.version, None)]
            }
            Kind::Write => vec![swap(self.version, value())],
            Kind::Read => vec![Command::Read { key: "k".into() }],
            Kind::Chore | Kind::Reply => Vec::new(),
        }
    }

    fn on_submit(&mut self, _: NodeId, tag: Tag, command: &Command) {
        if matches!(command, Command::Swap { .. }) {
            self.submitted += 1;
        }
        self.history.invoke(tag, command.clone());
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
            Event::Refused { tag, .. } => self.history.reject(tag),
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
        ]
    }
}
