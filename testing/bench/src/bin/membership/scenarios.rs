//! The scenarios that both libraries run.

use std::time::Duration;

use quorate_bench::gossip::{Command, Member, SEEDS};

use crate::network::{Counts, Host, Network};

pub(crate) const SECOND: Duration = Duration::from_secs(1);
/// The duration of loss, of slowness and of an idle run.
const DISTURBANCE: Duration = Duration::from_secs(120);
/// How long links stay broken.
const LINK_OUTAGE: Duration = Duration::from_secs(180);
/// How long the views may take to become right.
const LIMIT: Duration = Duration::from_mins(15);

/// The result of one run.
pub(crate) struct Outcome {
    /// `None` if it exceeds [`LIMIT`].
    pub(crate) time: Option<Duration>,
    pub(crate) counts: Counts,
}

/// Runs a scenario, or returns `None` if there is none with this name.
pub(crate) fn run<M: Member<Command = Command>>(
    network: &mut Network<M>,
    name: &str,
    number: u32,
) -> Option<Outcome> {
    if name != "start" {
        form_quiet_group(network);
    }

    // The number as a percentage of the members; 0 stands for one member.
    let share = (network.settings.members * number as usize / 100).max(1);

    match name {
        "start" => start_all(network),
        "idle" => network.run(DISTURBANCE),
        "join" => network.start(network.unused_host()),
        "crash" => crash(network, share),
        "leave" => leave(network, share, SECOND),
        "leave-together" => leave(network, share, Duration::ZERO),
        "loss" => lose(network, number),
        "lossy-crash" => {
            network.loss_per_mille = 10 * u64::from(number);
            crash(network, 1);
        }
        "slow" => stutter(network, number * SECOND, Stutter::HeldMessages),
        "freeze" => stutter(network, number * SECOND, Stutter::Frozen),
        "cut" => partition(network, number * SECOND),
        "bridge" => separate_zones(network, Direction::Both),
        "bridge-one-way" => separate_zones(network, Direction::One),
        "links" => break_random_links(network, number),
        "deploy" => deploy(network, Hosts::New),
        "deploy-in-place" => deploy(network, Hosts::Same),
        "absence" => absence(network),
        _ => return None,
    }
    Some(recover(network))
}

/// Starts all members, and runs until all views are right and nothing is being gossiped.
pub(crate) fn form_quiet_group<M: Member<Command = Command>>(network: &mut Network<M>) {
    let members = network.settings.members;
    for host in 0..members {
        network.start(host);
        network.submit(host, Command::Introduce(0..members as u64));
        network.run(divide(SECOND, members));
    }

    network.settle(LIMIT).expect("the group forms");
    network.run(SECOND * if network.settings.is_wan { 90 } else { 30 });
    network.counts = Counts::default();
}

/// Measures the time until all views are right and stay so. Bytes are counted until then.
fn recover<M: Member<Command = Command>>(network: &mut Network<M>) -> Outcome {
    let began = network.now;
    loop {
        if network.settle(LIMIT.saturating_sub(network.now - began)).is_none() {
            return Outcome { time: None, counts: network.counts.clone() };
        }

        // Suspicions may still be pending.
        let time = Some(network.now - began);
        let before = network.counts.clone();
        network.run(SECOND * if network.settings.is_wan { 75 } else { 15 });

        let after = network.counts.clone();
        let has_new_deaths =
            after.false_deaths > before.false_deaths || after.sick_deaths > before.sick_deaths;
        if !has_new_deaths && network.are_views_right() {
            return Outcome { time, counts: Counts { bytes: before.bytes, ..after } };
        }
    }
}

pub(crate) fn divide(duration: Duration, parts: usize) -> Duration {
    duration / u32::try_from(parts).expect("a small number")
}

/// All members start within two seconds, the seeds first.
fn start_all<M: Member<Command = Command>>(network: &mut Network<M>) {
    let members = network.settings.members;
    for host in 0..members {
        network.start(host);
        network.run(divide(2 * SECOND, members));
    }
}

fn crash<M: Member<Command = Command>>(network: &mut Network<M>, count: usize) {
    for host in network.pick(count) {
        network.crash(host);
    }
}

fn leave<M: Member<Command = Command>>(network: &mut Network<M>, count: usize, within: Duration) {
    for host in network.pick(count) {
        network.leave(host);
        network.run(divide(within, count));
    }
}

fn lose<M: Member<Command = Command>>(network: &mut Network<M>, percent: u32) {
    let usual = network.loss_per_mille;
    network.loss_per_mille = 10 * u64::from(percent);
    network.run(DISTURBANCE);
    network.loss_per_mille = usual;
}

#[derive(Clone, Copy)]
enum Stutter {
    /// The experiment of the Lifeguard paper: timers keep running.
    HeldMessages,
    Frozen,
}

/// A tenth of the members are out of action for `length` at a time, with half a second in between.
fn stutter<M: Member<Command = Command>>(network: &mut Network<M>, length: Duration, kind: Stutter) {
    let sick = network.pick(network.settings.members / 10);
    let end = network.now + DISTURBANCE;
    while network.now < end {
        let until = network.now + length;
        for &host in &sick {
            let process = network.process(host);
            process.is_sick = true;
            match kind {
                Stutter::HeldMessages => process.held_until = until,
                Stutter::Frozen => process.frozen_until = until,
            }
        }
        network.run(length + SECOND / 2);
    }
}

/// A third of the members are cut off from the others. The time counts from a second after the partition.
fn partition<M: Member<Command = Command>>(network: &mut Network<M>, length: Duration) {
    for host in network.pick(network.settings.members / 3) {
        network.process(host).side = 1;
    }

    network.is_partitioned = true;
    network.run(length);
    network.is_partitioned = false;
    network.run(SECOND);
}

/// The directions in which the links between two zones are broken.
#[derive(Clone, Copy, PartialEq)]
enum Direction {
    One,
    Both,
}

/// Two zones of equal size cannot reach each other, but one member reaches both.
fn separate_zones<M: Member<Command = Command>>(network: &mut Network<M>, direction: Direction) {
    let bridge = network.pick(1)[0];
    let hosts: Vec<Host> = network.live.iter().copied().filter(|host| *host != bridge).collect();
    let (first_zone, second_zone) = hosts.split_at(hosts.len() / 2);
    for &from in first_zone {
        for &to in second_zone {
            network.broken_links.insert((from, to));
            if direction == Direction::Both {
                network.broken_links.insert((to, from));
            }
        }
    }

    network.run(LINK_OUTAGE);
    network.broken_links.clear();
}

/// Each direction of each link is broken with a chance of `percent`.
fn break_random_links<M: Member<Command = Command>>(network: &mut Network<M>, percent: u32) {
    for &from in &network.live {
        for &to in &network.live {
            if network.rng.below(100) < u64::from(percent) {
                network.broken_links.insert((from, to));
            }
        }
    }

    network.run(LINK_OUTAGE);
    network.broken_links.clear();
}

/// Where the replacements of a deployment run.
#[derive(Clone, Copy, PartialEq)]
enum Hosts {
    Same,
    New,
}

/// Every five seconds, a twentieth of the members leave. Their replacements start two seconds later.
fn deploy<M: Member<Command = Command>>(network: &mut Network<M>, hosts: Hosts) {
    let old = network.pick(network.live.len() - SEEDS);
    for wave in old.chunks(network.settings.members.div_ceil(20)) {
        network.run(3 * SECOND);
        for &host in wave {
            network.leave(host);
        }

        network.run(2 * SECOND);
        for &host in wave {
            network.start(if hosts == Hosts::Same { host } else { network.unused_host() });
        }
    }
}

/// One member is cut off during a deployment, and for another minute.
fn absence<M: Member<Command = Command>>(network: &mut Network<M>) {
    let absent = network.pick(1)[0];
    network.process(absent).side = 1;
    network.is_partitioned = true;

    network.live.remove(&absent); // so that it is not replaced
    deploy(network, Hosts::New);
    network.live.insert(absent);

    network.run(60 * SECOND);
    network.is_partitioned = false;
}
