//! The Paxos registers without a quorum.

use bytes::Bytes;
use quorate_machine::{Durable, NodeId, Time};
use quorate_paxos::{
    Voters,
    registers::{Command, Config, Image, Registers},
};

use super::{PAYLOAD, key};
use crate::{
    case::Case,
    net::{Net, seed},
    probe::Roles,
};

pub(super) fn cases() -> Vec<Case> {
    vec![
        case("swaps of many keys", |number| swap(long_key(number), 0)),
        case("swaps of one key", |number| swap(key(0), number as u64)),
        case("reads of many keys", |number| Command::Read { key: long_key(number) }),
        case("reads of one key", |_| Command::Read { key: key(0) }),
    ]
}

fn case(name: &str, commands: fn(usize) -> Command) -> Case {
    Case::new(format!("registers {name}: no quorum"), move |meter| {
        let net = Net::new(3, start, |_, _, event| usize::from(event.tag().is_some()));
        let mut net = net.created_by(Command::NewCluster);
        net.hosts[1].is_down = true;
        net.hosts[2].is_down = true;

        net.fill(0, meter.size, &commands);
        net.probe(meter, Roles::FIRST_NODE, &commands);
    })
}

fn start(id: NodeId) -> Registers {
    let voters = Voters::majority((0..3).map(NodeId)).expect("there are voters");
    Registers::recover(Config::new(id, voters), Image::default(), seed(id), Time::ZERO).expect("a new node")
}

fn swap(key: Bytes, version: u64) -> Command {
    Command::Swap { key, version, value: Some(PAYLOAD) }
}

/// It is so long that retransmissions are paced from 100 keys on. Otherwise the two sizes would be in different modes.
fn long_key(number: usize) -> Bytes {
    [&key(number), &[0; 1_000][..]].concat().into()
}
