//! A random search in which one node gets bursts of large writes, while links and disks stall.
//!
//! Each step of that node is compared with an independent count of its slots and bytes. Afterwards, all of them
//! must be free again.
//!
//! The search omits restarts.

pub(crate) mod hot_key;
mod ledger;

use core::{mem, time::Duration};
use std::collections::VecDeque;

use bytes::Bytes;
use quorate_machine::{Lab, NodeId, Rng, Time};
use quorate_replication::store::{Command, Config, Copies, Event, Record, Store};
use quorate_sim::depth;
use quorate_subjects::replication::store::started_lab;

use self::ledger::{Change, Ledger, Reached};
use crate::lab::{Envelope, any, nobody};

/// The node that gets all writes that the ledger counts.
const WRITER: NodeId = NodeId(1);
const LEVELS: [Copies; 5] = [Copies::One, Copies::Majority, Copies::Majority, Copies::All, Copies::All];
const KIB: usize = 1 << 10;
const MIB: usize = 1 << 20;

const fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

#[derive(Clone, Copy, PartialEq)]
enum Workload {
    ManyKeys,
    OneKey,
}

struct Run {
    workload: Workload,
    rng: Rng,
    lab: Lab<Store>,
    members: Vec<u64>,
    flight: Vec<Envelope>,
    ledger: Ledger,
    /// Each value is a prefix of this, so that it takes no memory.
    zeros: Bytes,
    /// The number of writes so far. It is added to the length of each value, which thereby identifies its write.
    writes: usize,
    /// The outcomes on all nodes.
    outcomes: Vec<Event>,
}

impl Run {
    fn new(seed: u64, zeros: Bytes, workload: Workload) -> Self {
        let mut rng = Rng::new(seed);
        let members: Vec<_> = (1..=any(&mut rng, &[1, 2, 3, 3, 3, 4])).collect();
        let mut config = Config {
            requests_max: any(&mut rng, &[4, 16, 50]),
            siblings_max: any(&mut rng, &[1, 2, 1_000]),
            bytes_max: any(&mut rng, &[20 * MIB, usize::MAX, usize::MAX]),
            value_bytes_max: zeros.len(),
            sibling_bytes_max: usize::MAX,
            ..Config::new(WRITER, members.iter().copied().map(NodeId))
        };
        if workload == Workload::OneKey {
            config.requests_max = 32;
            config.siblings_max = any(&mut rng, &[2, 3, 8]);
            config.give_up_after = millis(400);
        }

        let mut lab = started_lab(seed, config.members.iter().map(|id| Config { id: *id, ..config.clone() }));
        lab.lose(|_, _, _| true);

        let ledger = Ledger::new(seed, config);
        Self {
            workload,
            rng,
            lab,
            members,
            flight: Vec::new(),
            ledger,
            zeros,
            writes: 0,
            outcomes: Vec::new(),
        }
    }

    /// Takes one step if any is due by this time, and returns its node.
    fn step(&mut self, end: Time) -> Option<NodeId> {
        let id = self.lab.next_step(end)?;
        for (from, to, message) in self.lab.lost() {
            self.flight.push(Envelope { from: from.0, to: to.0, message });
        }

        let events: Vec<_> = self.lab.take_events().into_iter().map(|(_, event)| event).collect();
        if id == WRITER && self.workload == Workload::ManyKeys {
            self.check_step(&events);
        }

        self.outcomes.extend(events);
        Some(id)
    }

    fn check_step(&mut self, events: &[Event]) {
        let now = self.lab.now();
        let mut outcomes: VecDeque<_> =
            events.iter().map(|event| (event.tag().expect("no disk is lost"), event)).collect();

        for record in self.lab.unsynced(WRITER) {
            let Record::Write { value: Some(value), .. } = record else { continue };
            let Some(write) = self.ledger.unissued_write_of(value) else { continue };

            // A write is issued before the outcomes of later commands, unless one of them has to open its window.
            while let Some(&(tag, event)) = outcomes.front() {
                let follows_older = outcomes.iter().any(|(other, _)| *other < write);
                if !follows_older && self.ledger.may_admit(now, write) {
                    break;
                }
                outcomes.pop_front();
                self.ledger.check_change(now, tag, Change::Ended(event));
            }
            self.ledger.check_change(now, write, Change::Issued);
        }

        for (tag, event) in outcomes {
            self.ledger.check_change(now, tag, Change::Ended(event));
        }
        self.ledger.check_status(now, &self.lab.node(WRITER).expect("it runs").status());
    }

    fn wait(&mut self, span: Duration) {
        let end = self.lab.now() + span;
        while self.step(end).is_some() {}
    }

    fn submit(&mut self, command: Command) {
        self.wait(Duration::ZERO);
        let tag = self.lab.submit(WRITER, command.clone());
        if self.workload == Workload::OneKey {
            return;
        }
        self.ledger.submit(self.lab.now(), tag, command);

        self.step(self.lab.now());
        self.ledger.check_submitted(tag);
    }

    fn write(&mut self, key: Bytes, bytes: usize) {
        self.writes += 1;
        let value = Some(self.zeros.slice(..bytes + self.writes));
        let copies = any(&mut self.rng, &LEVELS);
        self.submit(Command::Put { key, value, copies, seen: nobody() });
    }

    fn burst(&mut self) {
        let sizes = any(&mut self.rng, &[[0, 0, 16 * KIB], [0, 64 * KIB, MIB], [0, MIB, 4 * MIB]]);
        // Most writes have a key of their own, and some share it with the next few.
        let first_key = self.writes;
        for _ in 0..=self.rng.below(12) {
            let key = any(&mut self.rng, &[first_key, self.writes, self.writes]).to_string().into();
            if self.rng.below(6) == 0 {
                let copies = any(&mut self.rng, &LEVELS);
                self.submit(Command::Get { key, copies, seen: nobody() });
            } else {
                let bytes = any(&mut self.rng, &sizes);
                self.write(key, bytes);
            }
        }
    }

    /// Delivers the messages that are in flight among these nodes. The others stay there.
    fn deliver(&mut self, among: &[u64]) {
        for envelope in mem::take(&mut self.flight) {
            if !among.contains(&envelope.from) || !among.contains(&envelope.to) {
                self.flight.push(envelope);
                continue;
            }

            self.wait(Duration::ZERO);
            self.lab.send(NodeId(envelope.from), NodeId(envelope.to), envelope.message);
            let stepped = self.step(self.lab.now());

            // If a timeout has opened a window, its held writes may wait until the next message.
            if stepped == Some(WRITER) {
                self.ledger.check_held_writes();
            }
        }
    }

    fn exchange(&mut self, among: &[u64], rounds: u64) {
        for _ in 0..rounds {
            self.deliver(among);
            self.wait(millis(20));
        }
    }

    fn act(&mut self) {
        match self.rng.below(16) {
            0..5 if self.workload == Workload::OneKey => self.burst_on_one_key(),
            0..5 => self.burst(),
            5..11 => {
                let mut among = self.members.clone();
                among.retain(|_| self.rng.below(6) > 0);
                let rounds = 1 + self.rng.below(4);
                self.exchange(&among, rounds);
            }
            11..14 => {
                let span = any(&mut self.rng, &[10, 100, 100, 600, 1_400]);
                self.wait(millis(span));
            }
            14 => self.flight.retain(|_| self.rng.below(2) == 0),
            _ => {
                let id = any(&mut self.rng, &self.members);
                let sync = any(&mut self.rng, &[1, 1, 30, 700]);
                self.lab.delay_disk(NodeId(id), millis(sync));
            }
        }
    }

    /// Ends the faults. The writer must then serve as many commands as it has slots, and the others a read each.
    fn recover(&mut self) {
        let members = self.members.clone();
        for id in &members {
            self.lab.delay_disk(NodeId(*id), millis(1));
        }
        self.exchange(&members, 250);
        for id in &members {
            let status = self.lab.node(NodeId(*id)).expect("it runs").status();
            match self.workload {
                Workload::ManyKeys => self.ledger.check_at_rest(&status),
                Workload::OneKey => assert!(status.requests == 0 && status.tombstones == 0, "{status:?}"),
            }
        }

        self.outcomes.clear();
        let slots = self.ledger.config.requests_max;
        for nth in 0..slots {
            self.write(format!("last {nth}").into(), 0);
        }
        for id in &members[1..] {
            self.lab
                .submit(NodeId(*id), Command::Get { key: "0".into(), copies: Copies::All, seen: nobody() });
        }
        self.exchange(&members, 50);
        self.ledger.check_served(&self.outcomes, slots + members.len() - 1);
    }
}

#[test]
pub(crate) fn rejections_are_due_and_all_capacity_returns() {
    let zeros = Bytes::from(vec![0; 5 * MIB]);
    let mut reached = Reached::default();
    for seed in depth::seeds(600) {
        let mut run = Run::new(seed, zeros.clone(), Workload::ManyKeys);
        run.exchange(&run.members.clone(), 10);
        for _ in 0..60 {
            run.act();
        }
        run.recover();
        reached.append(&mut run.ledger.reached);
    }

    let missed: Vec<_> = ledger::MARKS.iter().filter(|mark| !reached.contains(*mark)).collect();
    assert!(!depth::requires_coverage() || missed.is_empty(), "no run reached these marks: {missed:?}");
}
