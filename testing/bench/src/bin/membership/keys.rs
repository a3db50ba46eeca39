//! The scenario `keys`. Only quorate runs it, because foca has no keys.

use std::time::Duration;

use quorate_bench::gossip::{Command, quorate};

use crate::{
    network::Network,
    scenarios::{Outcome, SECOND, divide, form_quiet_group},
};

pub(crate) fn run(network: &mut Network<quorate::Node>, seconds: u32) -> Outcome {
    form_quiet_group(network);
    let time = write_keys(network, seconds);
    Outcome { time, counts: network.counts.clone() }
}

/// For a minute, each member writes once in `seconds`. Returns the longest time until a write has reached
/// all members.
fn write_keys(network: &mut Network<quorate::Node>, seconds: u32) -> Option<Duration> {
    let members = network.settings.members;
    let pause = divide(seconds.max(1) * SECOND, members);
    let end = network.now + 60 * SECOND;

    let mut written_at = Vec::new();
    while network.now < end {
        let nth = written_at.len();
        network.submit(nth % members, Command::Publish(nth));
        written_at.push(network.now);
        network.run(pause);
    }
    network.run(30 * SECOND);

    let mut slowest = Duration::ZERO;
    for host in 0..members {
        // The first write of each member that this one has not seen. A value also stands for earlier ones.
        let mut unseen: Vec<usize> = (0..members).collect();
        for &(at, nth) in &network.processes[&host].published {
            slowest = slowest.max(at - written_at[unseen[nth % members]]);
            unseen[nth % members] = nth + members;
        }

        if (0..members).any(|writer| writer != host && unseen[writer] < written_at.len()) {
            return None;
        }
    }
    Some(slowest)
}
