//! Starts, stops and kills the processes of the members, and collects what they report.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use quorate_sim::{
    harness::{Process, TIMEOUT, child},
    ports::free_udp_addresses,
};

/// Members that know each other.
#[derive(Default)]
pub(crate) struct Group {
    addresses: BTreeMap<u64, String>,
    suspicion_multiplier: u32,
    processes: BTreeMap<u64, Process>,
    reports: BTreeMap<u64, Reported>,
}

/// What a member has reported.
#[derive(Clone, Debug, Default)]
pub(crate) struct Reported {
    /// The members that were declared dead, in order.
    pub(crate) dead: Vec<u64>,
    /// How many datagrams were plaintext or had another key, and were rejected for that.
    pub(crate) rejected: u64,
    /// How many others are up.
    pub(crate) live: usize,
    /// How many others are gone and not forgotten.
    pub(crate) remembered: usize,
    /// A checksum of the members that are up.
    checksum: u64,
}

impl Group {
    /// Starts up to eight members, without encryption, and waits until they know each other.
    pub(crate) fn start(size: u64, suspicion_multiplier: u32) -> Self {
        // The others keep sending to the port of a killed member, so no other test may get it.
        let addresses = (1..).zip(free_udp_addresses::<8>()).collect();
        let mut group = Self { addresses, suspicion_multiplier, ..Self::default() };
        for id in 1..=size {
            group.start_member(id, 0);
        }
        group.wait_for_agreement();
        group
    }

    /// Starts a member with the settings of one of the `ROUNDS`. It joins the running member with the lowest
    /// id.
    pub(crate) fn start_member(&mut self, id: u64, round: usize) {
        let seed_address = self.processes.keys().next().map(|other| &self.addresses[other]);
        let mut command = child("member");
        command.args([id.to_string(), self.suspicion_multiplier.to_string(), round.to_string()]);
        command.arg(&self.addresses[&id]).args(seed_address);

        let process = Process::interactive(&mut command);
        assert_eq!(process.line(), "ready");

        self.processes.insert(id, process);
        self.reports.insert(id, Reported::default());
    }

    /// Kills a member with SIGKILL.
    pub(crate) fn kill(&mut self, id: u64) {
        self.processes.remove(&id).unwrap().kill();
    }

    #[cfg(unix)]
    pub(crate) fn signal(&self, is_target: impl Fn(u64) -> bool, signal: &str) {
        for (id, process) in &self.processes {
            if is_target(*id) {
                process.signal(signal);
            }
        }
    }

    pub(crate) const fn reports(&self) -> &BTreeMap<u64, Reported> {
        &self.reports
    }

    /// Waits until all members know all others.
    pub(crate) fn wait_for_agreement(&mut self) {
        self.wait("all members agree", |all| {
            let checksum = all[&1].checksum;
            all.values().all(|report| report.live + 1 == all.len() && report.checksum == checksum)
        });
    }

    /// Waits until something is true of every member.
    pub(crate) fn wait_for(&mut self, what: &str, is_true: impl Fn(u64, &Reported) -> bool) {
        self.wait(what, |all| all.iter().all(|(id, report)| is_true(*id, report)));
    }

    fn wait(&mut self, what: &str, is_true: impl Fn(&BTreeMap<u64, Reported>) -> bool) {
        let start = Instant::now();
        while !is_true(&self.reports) {
            assert!(start.elapsed() < TIMEOUT, "{what}: not yet, but {:#?}", self.reports);
            for (id, process) in &self.processes {
                while let Some(line) = process.line_within(Duration::from_millis(5)) {
                    self.reports.get_mut(id).unwrap().update(&line);
                }
            }
        }
    }
}

impl Reported {
    fn update(&mut self, report: &str) {
        let words: Vec<&str> = report.split(' ').collect();
        match words[..] {
            ["dead", id] => self.dead.push(id.parse().unwrap()),
            ["view", live, remembered, checksum, rejected] => {
                self.rejected = rejected.parse().unwrap();
                self.live = live.parse().unwrap();
                self.remembered = remembered.parse().unwrap();
                self.checksum = checksum.parse().unwrap();
            }
            _ => panic!("unknown report: {report}"),
        }
    }
}
