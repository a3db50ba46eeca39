//! Starts, stops and kills the processes of the members, and collects what they report.

use std::{
    collections::BTreeMap,
    env,
    io::{BufRead, BufReader},
    net::UdpSocket,
    process::{Child, Command, Stdio},
    sync::mpsc::{self, Receiver, Sender},
    thread,
    time::Duration,
};

use crate::member::MEMBER;

const MEMBERS: u64 = 8;
/// A test that gets no report for this long has hung.
const PATIENCE: Duration = Duration::from_secs(120);

/// Eight members that know each other.
pub(crate) struct Group {
    processes: BTreeMap<u64, Child>,
    seen: BTreeMap<u64, Seen>,
    reports: Receiver<(u64, String)>,
    /// Ports of killed members. The others still send there, so no other process may get them.
    kept: Vec<UdpSocket>,
}

/// What a member has reported.
#[derive(Clone, Debug, Default)]
pub(crate) struct Seen {
    address: String,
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
        let (reports_in, reports) = mpsc::channel();
        let mut group = Self { processes: BTreeMap::new(), seen: BTreeMap::new(), reports, kept: Vec::new() };
        group.start_member(1, &[], &reports_in);
        group.wait_for("the first member listens", |_, seen| !seen.address.is_empty());
        let first = group.seen[&1].address.clone();
        (2..=MEMBERS).for_each(|id| group.start_member(id, &[&first], &reports_in));
        group.wait_for_agreement();
        group
    }

    fn start_member(&mut self, id: u64, join: &[&str], reports: &Sender<(u64, String)>) {
        let mut command = Command::new(env::current_exe().unwrap());
        command.args([MEMBER, &id.to_string()]).args(join);
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let (output, reports) = (process.stdout.take().unwrap(), reports.clone());
        thread::spawn(move || {
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                let _ = reports.send((id, line)); // fails once the test is over
            }
        });
        self.processes.insert(id, process);
        self.seen.insert(id, Seen::default());
    }

    /// Kills a member with SIGKILL.
    pub(crate) fn kill(&mut self, id: u64) {
        let process = self.processes.get_mut(&id).unwrap();
        process.kill().unwrap();
        process.wait().unwrap();
        self.kept.push(UdpSocket::bind(&self.seen[&id].address).unwrap());
    }

    #[cfg(unix)]
    pub(crate) fn signal(&self, whom: impl Fn(u64) -> bool, signal: rustix::process::Signal) {
        for (_, process) in self.processes.iter().filter(|(id, _)| whom(**id)) {
            rustix::process::kill_process(rustix::process::Pid::from_child(process), signal).unwrap();
        }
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
        while !is_true(&self.seen) {
            let report = self.reports.recv_timeout(PATIENCE);
            let (id, line) = report.unwrap_or_else(|_| panic!("{what}: not yet, but {:#?}", self.seen));
            self.seen.get_mut(&id).unwrap().hear(&line);
        }
    }
}

impl Seen {
    fn hear(&mut self, report: &str) {
        let words: Vec<&str> = report.split(' ').collect();
        match words[..] {
            ["listens", address] => address.clone_into(&mut self.address),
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

impl Drop for Group {
    fn drop(&mut self) {
        self.processes.values_mut().for_each(|process| drop(process.kill()));
        self.processes.values_mut().for_each(|process| drop(process.wait()));
    }
}
