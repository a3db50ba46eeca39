//! The scenarios that only quorate runs. foca has neither keys nor acknowledged broadcasts, and takes minutes to
//! build tables with many departed members.

use std::{collections::BTreeMap, mem, time::Duration};

use quorate_gossip::{Command, Event};

use crate::{
    network::{Host, Network, Settings},
    quorate_member::Quorate,
    scenarios::{LIMIT, Outcome, SECOND, crash, divide, quiet_group},
};

/// Runs a scenario, or returns `None` if there is none with this name.
pub(crate) fn run(name: &str, number: u32, settings: Settings) -> Option<Outcome> {
    let scenario = match name {
        "join-after" => join_after_departures,
        "keys" => write_keys,
        "tell-crash" => broadcast_during_crash,
        "tell-restart" => broadcast_during_restarts,
        _ => return None,
    };

    let mut network = quiet_group(settings);
    let time = scenario(&mut network, number);
    Some(Outcome { time, counts: network.counts })
}

fn submit(network: &mut Network<Quorate>, host: Host, tag: u64, command: Command) {
    network.call(host, |member, now, out| member.submit(now, tag, command, out));
}

fn take_events(network: &mut Network<Quorate>, host: Host) -> Vec<(Duration, Event)> {
    let member = network.process(host).member.as_mut().expect("it runs");
    mem::take(&mut member.events)
}

/// Ten members join one after the other. Returns the longest time until one of them knows all others.
fn join_after_departures(network: &mut Network<Quorate>, departures: u32) -> Option<Duration> {
    const FIRST_DEPARTED: Host = 1 << 20;
    for host in network.live.clone() {
        let departed = FIRST_DEPARTED..FIRST_DEPARTED + departures as usize;
        network.call(host, |member, now, _| member.remember_departed(now, departed));
    }

    let mut slowest = Duration::ZERO;
    for _ in 0..10 {
        let host = network.unused_host();
        let began = network.now;
        network.start(host);
        while network.processes[&host].view != network.live {
            if network.now - began >= LIMIT {
                return None;
            }
            network.run(Duration::from_millis(1));
        }

        slowest = slowest.max(network.now - began);
        network.run(5 * SECOND);
    }
    Some(slowest)
}

/// For a minute, each member writes once in `seconds`. Returns the longest time until a write has reached
/// all members.
fn write_keys(network: &mut Network<Quorate>, seconds: u32) -> Option<Duration> {
    let members = network.settings.members;
    let pause = divide(seconds.max(1) * SECOND, members);
    let end = network.now + 60 * SECOND;

    let mut written_at = Vec::new();
    while network.now < end {
        let nth = written_at.len();
        let command = Command::Set { key: "load".into(), value: Some(nth.to_string().into()) };
        submit(network, nth % members, 0, command);
        written_at.push(network.now);
        network.run(pause);
    }
    network.run(30 * SECOND);

    let mut slowest = Duration::ZERO;
    for host in 0..members {
        // The first write of each member that this one has not seen. A value also stands for earlier ones.
        let mut unseen: Vec<usize> = (0..members).collect();
        for (at, event) in take_events(network, host) {
            let Event::Set { value: Some(value), .. } = event else { continue };
            let nth: usize = String::from_utf8_lossy(&value).parse().expect("a number");
            slowest = slowest.max(at - written_at[unseen[nth % members]]);
            unseen[nth % members] = nth + members;
        }

        if (0..members).any(|writer| writer != host && unseen[writer] < written_at.len()) {
            return None;
        }
    }
    Some(slowest)
}

/// One member crashes while another one sends `rate` broadcasts per second. Returns the longest time until a
/// healthy member has received one.
fn broadcast_during_crash(network: &mut Network<Quorate>, rate: u32) -> Option<Duration> {
    crash(network, 1);

    let mut sent_at = Vec::new();
    for _ in 0..rate * if network.settings.is_wan { 120 } else { 30 } {
        broadcast(network, &mut sent_at);
        network.run(SECOND / rate);
    }

    let healthy = network.live.range(1..).copied().collect();
    check_broadcasts(network, &sent_at, healthy)
}

/// Every five seconds, a member crashes and restarts immediately, while another one broadcasts every
/// millisecond for 20 ms.
fn broadcast_during_restarts(network: &mut Network<Quorate>, restarts: u32) -> Option<Duration> {
    let restarted = network.pick(restarts as usize);
    let mut sent_at = Vec::new();
    for &host in &restarted {
        network.crash(host);
        network.start(host);
        for _ in 0..20 {
            broadcast(network, &mut sent_at);
            network.run(Duration::from_millis(1));
        }
        network.run(5 * SECOND);
    }

    let healthy = network.live.range(1..).copied().filter(|host| !restarted.contains(host)).collect();
    check_broadcasts(network, &sent_at, healthy)
}

/// Host 0 broadcasts the number of its earlier attempts.
fn broadcast(network: &mut Network<Quorate>, sent_at: &mut Vec<Duration>) {
    let nth = sent_at.len() as u64;
    sent_at.push(network.now);
    submit(network, 0, nth, Command::Tell(nth.to_string().into()));
}

/// Counts the failed broadcasts, and returns the longest time until a healthy member has received one.
fn check_broadcasts(
    network: &mut Network<Quorate>,
    sent_at: &[Duration],
    healthy: Vec<Host>,
) -> Option<Duration> {
    network.run(60 * SECOND);

    let mut slowest = Duration::ZERO;
    let mut receivers: BTreeMap<u64, u64> = BTreeMap::new();
    let expected = healthy.len() as u64;
    for host in healthy {
        for (at, event) in take_events(network, host) {
            let Event::Told { message, .. } = event else { continue };
            let nth: usize = String::from_utf8_lossy(&message).parse().expect("a number");
            slowest = slowest.max(at - sent_at[nth]);
            *receivers.entry(nth as u64).or_default() += 1;
        }
    }

    let mut ended = 0;
    for (at, event) in take_events(network, 0) {
        if at < sent_at[0] {
            continue; // the outcome of its `Join`
        }
        if let Event::Done { tag } = event {
            let received = receivers.get(&tag.0).copied().unwrap_or(0);
            network.counts.failed_broadcasts += expected.abs_diff(received);
            ended += 1;
        } else if let Event::Refused { .. } = event {
            network.counts.failed_broadcasts += 1;
            ended += 1;
        }
    }
    (ended == sent_at.len()).then_some(slowest)
}
