//! Fault schedules whose commands arrive in bursts, so that many of them wait on one node.

use core::time::Duration;

use quorate_machine::Rng;
use quorate_sim::Plan;
use quorate_subjects::replication::store;

/// The random stream of the bursts.
const STREAM: u64 = 0x6275_7273;

/// An ordinary schedule in which most commands follow the previous one on its node, within a fraction of a sync.
pub(crate) fn plan(seed: u64) -> Plan {
    let mut plan = store::plan(seed);
    let mut rng = Rng::new(seed).fork(STREAM);
    let gap_max = plan.disk.sync.end / 3;

    for nth in 1..plan.commands.len() {
        if rng.below(16) > 0 {
            let previous = plan.commands[nth - 1];
            plan.commands[nth].node = previous.node;
            plan.commands[nth].at = previous.at + rng.span(Duration::ZERO..gap_max);
        }
    }
    plan.commands.sort_by_key(|command| command.at);
    plan
}
