//! Fault schedules in which a deletion races with a write of the same key, and with two reads.

use core::time::Duration;

use bytes::Bytes;
use quorate_machine::{Effect, NodeId, Time};
use quorate_replication::store::{Command, Copies, Record};
use quorate_sim::{
    Bounds, Chance, Fault, NodeSet, Plan, Trigger,
    generate::{self, Aim},
};
use quorate_subjects::replication::store::Cluster;

const ROUND_TRIP_MAX: Duration = Duration::from_millis(40);

/// This is shorter than any sync.
const MOMENT: Duration = Duration::from_micros(100);

/// This exceeds the `give_up_after` of the simulated nodes, with a margin for their clocks.
const WAIT_AFTER_LOST_DISK: Duration = Duration::from_secs(2);

/// A schedule with few random faults, in which deletions start races.
pub(crate) fn plan(seed: u64) -> Plan {
    let bounds = Bounds { nodes: 3..=5, commands_max: 80, faults_max: 4, ..Bounds::default() };
    let mut plan = generate::uniform(seed, &bounds);
    // A tombstone is then durable before the responses to a read arrive.
    plan.network.latency = ROUND_TRIP_MAX / 4..ROUND_TRIP_MAX / 2;
    wait_after_lost_disks(&mut plan);

    let nodes = NodeSet::first(plan.nodes);
    let mut race_ends_at = Time::ZERO;
    generate::aimed(&Cluster { copies: Copies::Majority }, plan, |view, step, aim| {
        for effect in step.effects {
            let Effect::Persist { record: Record::Write { key, value: None, .. }, .. } = effect else {
                continue;
            };
            if view.now() >= race_ends_at {
                race_ends_at = view.now() + race(aim, step.node, nodes.without(step.node), key);
            }
        }
    })
}

/// Adds a race for a key whose tombstone `deleter` has just issued. Returns how long its faults last.
fn race(aim: &mut Aim<'_, Cluster>, deleter: NodeId, peers: NodeSet, key: &Bytes) -> Duration {
    let is_read = |command: &Command| matches!(command, Command::Get { .. }) && command.key() == key;
    let is_write =
        |command: &Command| matches!(command, Command::Put { value: Some(_), .. }) && command.key() == key;
    let alone = NodeSet::EMPTY.with(deleter);
    let hold_back = |span| Fault::Clog { from: alone, to: peers, both: false, span };
    let outage = ROUND_TRIP_MAX * u32::try_from(3 + aim.rng().below(4)).expect("a small number");
    let healed = ROUND_TRIP_MAX + outage;

    // The deleter reads the key. Its probes leave, but its tombstone is held back.
    aim.command(Duration::ZERO, deleter, is_read);
    aim.fault(MOMENT, hold_back(healed));

    // Once the peers have responded, they write and read the key. Their messages to the deleter are lost.
    aim.fault(ROUND_TRIP_MAX, Fault::Cut { from: peers, to: alone, both: false, span: outage });
    let writer = peers.iter().next().expect("a cluster has several nodes");
    aim.command(ROUND_TRIP_MAX, writer, is_write);
    for reader in peers.iter() {
        let delay = aim.rng().span(Duration::ZERO..ROUND_TRIP_MAX);
        aim.command(ROUND_TRIP_MAX + delay, reader, is_read);
    }

    // The peers get the tombstone and acknowledge it. The deleter's requests for their write are held back for
    // longer than its anti-entropy interval.
    aim.fault(healed + MOMENT * 2, hold_back(outage));
    healed + outage
}

/// Linearizability assumes that no read and no message outlasts the replacement of a disk. The races keep reads open
/// for long, so they depend on that.
fn wait_after_lost_disks(plan: &mut Plan) {
    for entry in &mut plan.faults {
        let (Trigger::At(at), Fault::Wipe { down, .. }) = entry else { continue };
        *down += WAIT_AFTER_LOST_DISK;

        // The end of the safety phase would restart the node early.
        plan.safety = plan.safety.max(at.since(Time::ZERO) + *down);
        // A replayed message can have any age.
        plan.network.replay = Chance::NEVER;
    }
}
