//! Starts, stops and kills the processes of the members, and collects what they report.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use quorate_sim::{
    harness::{Process, TIMEOUT, child},
    ports::free_udp_addresses,
};

/// Eight members that know each other.
#[derive(Default)]
pub(crate) struct Group {
    processes: BTreeMap<u64, Process>,
    seen: BTreeMap<u64, Seen>,
}

/// What a member has reported.
#[derive(Clone, Debug, Default)]
pub(crate) struct Seen {
    /// The members that are gone, in order.
    pub(crate) gone: Vec<u64>,
    /// How many others are up.
    pub(crate) live: usize,
    /// How many others are gone and not forgotten.
    pub(crate) remembered: usize,
    /// A checksum of the members that are up.
    sum: u64,
}

impl Group {
    pub(crate) fn start() -> Self {
        // The others keep sending to the port of a killed member, so no other test may get it.
        let (mut group, addresses) = (Self::default(), free_udp_addresses::<8>());
        for (id, address) in (1..).zip(&addresses) {
            let join = (id > 1).then_some(&addresses[0]);
            let process = Process::interactive(child("member").args([&id.to_string(), address]).args(join));
            assert_eq!(process.line(), "ready");
            group.processes.insert(id, process);
            group.seen.insert(id, Seen::default());
        }
        group.wait_for_agreement();
        group
    }

    /// Kills a member with SIGKILL.
    pub(crate) fn kill(&mut self, id: u64) {
        self.processes.remove(&id).unwrap().kill();
    }

    #[cfg(unix)]
    pub(crate) fn signal(&self, whom: impl Fn(u64) -> bool, signal: &str) {
        self.processes.iter().filter(|(id, _)| whom(**id)).for_each(|(_, process)| process.signal(signal));
    }

    pub(crate) const fn seen(&self) -> &BTreeMap<u64, Seen> {
        &self.seen
    }

    /// Waits until all members know all others.
    pub(crate) fn wait_for_agreement(&mut self) {
        self.wait("all members agree", |all| {
            let sum = all[&1].sum;
            all.values().all(|seen| seen.live + 1 == all.len() && seen.sum == sum)
        });
    }

    /// Waits until something is true of every member.
    pub(crate) fn wait_for(&mut self, what: &str, is_true: impl Fn(u64, &Seen) -> bool) {
        self.wait(what, |all| all.iter().all(|(id, seen)| is_true(*id, seen)));
    }

    fn wait(&mut self, what: &str, is_true: impl Fn(&BTreeMap<u64, Seen>) -> bool) {
        let start = Instant::now();
        while !is_true(&self.seen) {
            assert!(start.elapsed() < TIMEOUT, "{what}: not yet, but {:#?}", self.seen);
            for (id, process) in &self.processes {
                while let Some(line) = process.line_within(Duration::from_millis(5)) {
                    self.seen.get_mut(id).unwrap().update(&line);
                }
            }
        }
    }
}

impl Seen {
    fn update(&mut self, report: &str) {
        let words: Vec<&str> = report.split(' ').collect();
        match words[..] {
            ["gone", id] => self.gone.push(id.parse().unwrap()),
            ["view", live, remembered, sum] => {
                self.live = live.parse().unwrap();
                self.remembered = remembered.parse().unwrap();
                self.sum = sum.parse().unwrap();
            }
            _ => panic!("unknown report: {report}"),
        }
    }
}
