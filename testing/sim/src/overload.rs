//! The overload property, for the tests of quorate's own protocols: **a cluster at half of its capacity
//! recovers from a disturbance by itself, at a bounded cost.**
//!
//! 1. A seed draws a [`Scenario`]: the links, the disks, the payload, the clients' nodes and a [`Trigger`].
//! 2. Callers that wait for their outcomes measure the capacity of three nodes.
//! 3. A new cluster is offered half of that, whatever becomes of earlier commands. Then comes the trigger.
//! 4. The [`Outcome`] must be within the protocol's [`Limits`].
//!
//! Links are independent of each other, and are ordered unless the scenario has another [`Transport`]. Disks
//! and CPUs have no rate. The [`Baseline`] guards the ordinary cases, which this property does not see.
//!
//! `OVERLOAD_SEEDS=100..220` selects other seeds, and `--nocapture` shows the outcome of each.
#![allow(
    clippy::cast_possible_truncation,
    clippy::cast_precision_loss,
    clippy::cast_sign_loss,
    reason = "rates and counts are small and positive"
)]

mod baseline;
mod cluster;
mod link;
mod network;
mod property;
pub mod repair;
mod scenario;
mod snapshot;

use std::{env, ops::Range, time::Duration};

use bytes::Bytes;
use quorate_machine::{Durable, Lab, Machine, NodeId, Tag};
use serde::Serialize;

pub use self::{
    baseline::{Baseline, assert_baseline},
    cluster::{Call, Cluster},
    property::{Limits, Outcome, mean_latency_with_loss, run},
    scenario::{Clients, Scenario, Transport, Trigger},
    snapshot::{Snapshots, after_compaction, assert_snapshot_arrives},
};
use crate::depth;

/// The nodes of a cluster of the default size.
pub const IDS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

/// The events of a workload's nodes.
pub type EventOf<W> = <<W as Workload>::Node as Machine>::Event;

/// The messages of a workload's nodes.
pub type MessageOf<W> = <<W as Workload>::Node as Machine>::Message;

/// The commands that have ended, and whether each has succeeded.
pub type Ended = Vec<(Tag, bool)>;

/// All that the property needs to know about a protocol.
pub trait Workload: Default {
    /// The state machine.
    type Node: Durable<Message: Clone + Serialize>;

    /// The size of the cluster, whose ids count from 0. Only [`Cluster`] and [`Baseline`] support other sizes.
    const NODES: usize = IDS.len();
    /// The largest payload to draw, in bytes.
    const PAYLOAD_MAX: f64 = 256e3;
    /// The fastest link to draw, in Mbit/s.
    const MBIT_MAX: f64 = 1_000.0;
    /// How many concurrent callers may measure the capacity.
    const CALLERS_MAX: usize = usize::MAX;
    /// How long a command may take in a cluster that has recovered.
    const LATENCY_MAX: Duration = Duration::from_secs(1);
    /// Where the clients may be.
    const CLIENTS: &[Clients] = &[Clients::OnLeader, Clients::OnFollower, Clients::OnAll];

    /// Starts or restarts a node.
    fn start(&mut self, lab: &mut Lab<Self::Node>, id: NodeId);

    /// Submits the `nth` write. `None` counts as a failure.
    fn write(&mut self, lab: &mut Lab<Self::Node>, id: NodeId, nth: usize, payload: Bytes) -> Option<Tag>;

    /// Submits a read after the `nth` write. `None` if the protocol has no reads.
    fn read(&mut self, _lab: &mut Lab<Self::Node>, _id: NodeId, _nth: usize) -> Option<Tag> {
        None
    }

    /// Reacts to an event as an application would, and reports the commands that it ends.
    fn on_event(&mut self, lab: &mut Lab<Self::Node>, id: NodeId, event: EventOf<Self>, ended: &mut Ended);

    /// Whether this node leads. In a protocol without a leader, all do.
    fn is_leader(_node: &Self::Node) -> bool {
        true
    }

    /// A number that grows with the writes that a node has, if all nodes must get all writes.
    fn progress(_node: &Self::Node) -> u64 {
        0
    }
}

/// `count` seeds in the full tier, and two of them in the quick one: an overload, and a burst on a follower.
#[expect(clippy::disallowed_methods, reason = "the caller of `cargo test` may choose the seeds")]
pub fn seeds(count: u64) -> Range<u64> {
    const FIRST: u64 = 3;
    /// Their links carry a fifth as many writes per second as those of the first two seeds.
    const CHEAP: Range<u64> = 51..53;
    const USAGE: &str = "OVERLOAD_SEEDS is a range such as 100..220";

    let Ok(range) = env::var("OVERLOAD_SEEDS") else {
        if !depth::is_full() && CHEAP.end <= FIRST + count {
            return CHEAP;
        }
        return FIRST..FIRST + depth::scaled(count);
    };
    let (first, end) = range.split_once("..").expect(USAGE);
    first.parse().expect(USAGE)..end.parse().expect(USAGE)
}

/// The scenarios of [`seeds`].
pub fn scenarios<W: Workload>(count: u64) -> impl Iterator<Item = Scenario> {
    seeds(count).map(Scenario::draw::<W>)
}

/// Asserts that the outcome of every scenario is within the limits.
#[track_caller]
pub fn assert_recovers<W: Workload>(scenarios: impl IntoIterator<Item = Scenario>, limits: Limits) {
    assert_most_recover::<W>(scenarios, limits, 0);
}

/// Runs the scenarios on `transport`, and asserts that at most this percentage of the outcomes exceeds the
/// limits. The quick tier skips the overloads, which take longest.
#[track_caller]
pub fn assert_recovers_on<W: Workload>(
    transport: Transport,
    scenarios: impl IntoIterator<Item = Scenario>,
    limits: Limits,
    failing_percent_max: usize,
) {
    let scenarios = scenarios
        .into_iter()
        .filter(|scenario| depth::is_full() || !matches!(scenario.trigger, Trigger::Overload(_)))
        .map(|scenario| Scenario { transport, ..scenario });
    assert_most_recover::<W>(scenarios, limits, failing_percent_max);
}

#[track_caller]
#[expect(clippy::print_stdout, reason = "this is the output of a test")]
fn assert_most_recover<W: Workload>(
    scenarios: impl IntoIterator<Item = Scenario>,
    limits: Limits,
    failing_percent_max: usize,
) {
    let mut runs = 0;
    let mut failures = Vec::new();
    for scenario in scenarios {
        let outcome = run::<W>(scenario);
        let line = format!("{scenario}: {outcome}");
        println!("{line}");

        runs += 1;
        if !outcome.is_within(limits) {
            failures.push(line);
        }
    }

    let summary = format!("{} of {runs} runs exceed {limits:?}:\n{}", failures.len(), failures.join("\n"));
    println!("{summary}");
    assert!(runs > 0, "no scenario was run");
    assert!(100 * failures.len() <= failing_percent_max * runs, "{summary}");
}
