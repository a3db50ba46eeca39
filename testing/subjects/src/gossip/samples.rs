//! Random messages and commands for the property tests.

use core::time::Duration;

use bytes::Bytes;
use quickcheck::{Arbitrary, Gen};
use quorate_gossip::{
    Command, Config, Gossip, Message,
    message::{Body, BroadcastId, Entry, Incarnation, Status, Update},
};
use quorate_machine::{NodeId, Rng};
use quorate_sim::{
    Plan, Subject,
    laws::{Encoded, Golden, Scripted, below, near, some_node},
};

use super::{Driven, Group};
use crate::properties::{SettingsGenerator, encode, survives_encoding, variants_of};

impl Scripted for Group {
    fn message(&self, g: &mut Gen, near: &Driven) -> Message {
        let gossip = near.gossip();
        let mut sender = random_update(g, gossip);
        if below(g, 4) > 0 {
            // The sender is usually up.
            sender.status = Status::Up;
            sender.by = NodeId(0);
        }
        let updates = (0..below(g, 6)).map(|_| random_update(g, gossip)).collect();
        Message { sender, sum: random_sum(g, gossip), body: random_body(g, gossip), updates }
    }

    fn plausible_command(&self, g: &mut Gen, _: &Driven) -> Command {
        match below(g, 32) {
            0 => Command::Leave,
            1..4 => Command::Join((0..below(g, 40)).map(|_| random_address(g)).collect()),
            _ => self.command(u64::arbitrary(g), &mut Rng::new(u64::arbitrary(g))),
        }
    }

    fn effects_max(&self) -> usize {
        250
    }

    fn bad_configs(&self, id: NodeId) -> Vec<Config> {
        let with = variants_of(Config::new(id, "1"));
        vec![
            with(|settings| settings.id = NodeId(u64::MAX)),
            with(|settings| settings.address = vec![0; 261].into()),
            with(|settings| settings.probe_every = Duration::ZERO),
            with(|settings| settings.probe_timeout = Duration::ZERO),
            with(|settings| settings.probe_timeout = settings.probe_every),
            with(|settings| settings.gossip_every = Duration::ZERO),
            with(|settings| settings.heal_every = Duration::ZERO),
            with(|settings| settings.forget_after = Duration::ZERO),
            with(|settings| settings.message_bytes_max = 1_099),
            with(|settings| settings.members_max = 0),
            with(|settings| settings.fanout = 0),
            with(|settings| settings.fanout = 65),
            with(|settings| settings.indirect_probes = 65),
            with(|settings| settings.suspicion_multiplier = 0),
            with(|settings| settings.suspicion_multiplier = 65),
            with(|settings| settings.tombstone_ttl = Some(Duration::ZERO)),
        ]
    }

    fn some_config(&self, g: &mut Gen, id: NodeId, _: &Plan) -> Option<Config> {
        let mut settings = SettingsGenerator::new(g);
        let config = Config {
            probe_every: settings.millis(100),
            probe_timeout: settings.millis(40),
            gossip_every: settings.millis(20),
            heal_every: settings.millis(300),
            forget_after: settings.millis(1_000),
            message_bytes_max: settings.size(1_300),
            members_max: settings.size(10),
            state_bytes_max: settings.size(1_000),
            ..Config::new(id, id.0.to_string())
        };

        let fanout = settings.size(3);
        let indirect_probes = settings.size(3);
        let suspicion_multiplier = u32::try_from(settings.number(4)).unwrap_or(u32::MAX);
        let ttl = settings.millis(50);
        let tombstone_ttl = bool::arbitrary(g).then_some(ttl);
        Some(Config { fanout, indirect_probes, suspicion_multiplier, tombstone_ttl, ..config })
    }

    /// A generous estimate for the member table with its suspicions and keys, the contacts, and the
    /// broadcasts in progress.
    fn state_bytes_max(&self, config: &Config) -> Option<usize> {
        let member = 600 + 3 * config.state_bytes_max;
        let broadcasts = 4_200 * (config.message_bytes_max + 300);
        Some(20_000 + config.members_max * member + broadcasts)
    }

    fn golden(&self) -> Option<Golden> {
        let node = NodeId(300);
        let version = Incarnation { number: 5, life: 70_000 };
        let update =
            |node, status| Update { node, version, status, by: NodeId(2), keys: 4, address: "b:1".into() };
        let broadcast_id = BroadcastId { origin: node, life: 70_000, number: 9, first: 1, last: u64::MAX };
        let entries = vec![
            Entry { at: 3, key: "a".into(), value: Some("b".into()) },
            Entry { at: 4, key: "c".into(), value: None },
        ];

        let bodies = [
            ("news", Body::News),
            ("ping", Body::Ping(300)),
            ("pong", Body::Ack(300)),
            ("relay", Body::PingReq { number: 300, target: NodeId(3) }),
            ("silent", Body::Nack(300)),
            ("compare", Body::Sync(vec![1, 300])),
            ("compared", Body::Synced { more: true }),
            ("want", Body::Want { node, after: 3 }),
            ("keys", Body::Keys { node, life: 70_000, after: 2, upto: 4, entries }),
            ("tell", Body::Tell { broadcast_id, message: "hello".into() }),
            ("told", Body::Told(broadcast_id)),
        ];
        let updates: Vec<_> =
            [Status::Suspect, Status::Down, Status::Left].map(|status| update(NodeId(3), status)).into();

        let mut golden = Golden::in_file("tests/golden/messages.hex");
        for (kind, body) in bodies {
            let message =
                Message { sender: update(node, Status::Up), sum: 77, body, updates: updates.clone() };
            golden = golden.sample(kind, encode(&message));
        }
        Some(golden)
    }

    fn round_trip(&self, what: Encoded<'_, Self>) -> Option<Result<(), String>> {
        let Encoded::Message(message) = what else { return None };
        let bytes = encode(message);
        if bytes.len() > message.bytes_bound() {
            return Some(Err(format!(
                "{message:?} takes {} bytes, not {}",
                bytes.len(),
                message.bytes_bound()
            )));
        }

        Some(survives_encoding(message))
    }
}

/// The life (process id) that messages give to a member that the node does not know.
const UNKNOWN_LIFE: u32 = 7;

/// In simulations, addresses are numbers. Some are padded to be long, or too long.
fn random_address(g: &mut Gen) -> Bytes {
    let number = below(g, 12);
    let width = [1, 1, 200, 300][g.choose(&[0, 1, 2, 3]).copied().unwrap_or(0)];
    format!("{number:0width$}").into()
}

/// An update about the status of any node. The property tests choose the sender, so it may be about the sender.
fn random_update(g: &mut Gen, gossip: &Gossip) -> Update {
    let node = if below(g, 8) == 0 { NodeId(u64::arbitrary(g)) } else { some_node(g, 5) };
    let known = gossip.peers().find(|member| member.id == node).map(|member| member.life);
    let own = gossip.summary().version;
    let life = if node == gossip.summary().id { own.life } else { known.unwrap_or(UNKNOWN_LIFE) };
    let life = if below(g, 8) == 0 { u32::arbitrary(g) } else { life };
    let version = Incarnation { number: near(g, own.number), life };
    let status = [Status::Up, Status::Up, Status::Suspect, Status::Down, Status::Left];
    let status = g.choose(&status).copied().unwrap_or(Status::Up);
    Update { node, version, status, by: some_node(g, 5), keys: below(g, 4), address: random_address(g) }
}

/// A checksum of a member table, which equals the node's own in half of all cases.
fn random_sum(g: &mut Gen, gossip: &Gossip) -> u64 {
    if below(g, 2) == 0 { gossip.summary().sum } else { u64::arbitrary(g) }
}

fn random_body(g: &mut Gen, gossip: &Gossip) -> Body {
    let number = below(g, 20);
    let node = some_node(g, 5);
    let life = gossip.peers().find(|member| member.id == node).map_or(UNKNOWN_LIFE, |member| member.life);
    let broadcast_id =
        BroadcastId { origin: node, life, number, first: u64::arbitrary(g), last: u64::arbitrary(g) };

    match below(g, 14) {
        0 | 1 => Body::Ping(number),
        2 | 3 => Body::Ack(number),
        4 => Body::PingReq { number, target: node },
        5 => Body::Nack(number),
        6 => {
            let sums = if below(g, 3) == 0 { 0 } else { 64 };
            Body::Sync((0..sums).collect())
        }
        7 => Body::Synced { more: bool::arbitrary(g) },
        8 => Body::Want { node, after: number },
        9 | 10 => {
            let entries = (0..below(g, 4)).map(|at| random_entry(g, number + at)).collect();
            Body::Keys { node, life, after: below(g, 5), upto: number + 3, entries }
        }
        11 | 12 => Body::Tell { broadcast_id, message: number.to_string().into() },
        _ => Body::Told(broadcast_id),
    }
}

fn random_entry(g: &mut Gen, at: u64) -> Entry {
    let size = [1, 10, 700][usize::try_from(below(g, 3)).unwrap_or(0)];
    Entry {
        at,
        key: below(g, 9).to_string().into(),
        value: (below(g, 4) > 0).then(|| vec![b'x'; size].into()),
    }
}
