//! Random histories of one group: churn, reuse of ids and addresses, partitions, zombies and short-lived
//! keys, in any order.
//!
//! After each incident all views must be right within a time that does not depend on what happened before.

use std::collections::BTreeSet;

use quorate_gossip::{Command, Event, Refusal, Tag, Why};
use quorate_sim::depth;

use super::fleet::{Fleet, Process, SECOND};

/// The situations that some history must reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Mark {
    AddressReusedByAnotherId,
    PartitionAfterManyDeparted,
    ZombieRemembered,
    ZombieForgotten,
    StateFull,
    SuccessorDuringLeave,
}

struct History {
    fleet: Fleet,
    seed: u64,
    marks: BTreeSet<Mark>,
}

impl History {
    fn run(seed: u64) -> BTreeSet<Mark> {
        let fleet = Fleet::checked(seed, 3 + seed % 4, |config| config.state_bytes_max = 400);
        let mut history = Self { fleet, seed, marks: BTreeSet::new() };
        for member in history.fleet.members.clone() {
            history.set_initial_keys(member);
        }
        history.converge_within(10, "the first writes");

        let incidents: [fn(&mut Self); 6] = [
            Self::churn,
            Self::replace,
            Self::replace_during_leave,
            Self::partition,
            Self::zombie,
            Self::write_keys,
        ];
        for _ in 0..8 {
            let incident = incidents[history.below(6) as usize];
            incident(&mut history);
            assert!(history.fleet.crowd.around.replaced.is_empty(), "seed {seed}: a member was replaced");
        }
        history.marks
    }

    fn below(&mut self, limit: u32) -> u32 {
        u32::try_from(self.fleet.rng.below(limit.into())).expect("less than the limit")
    }

    fn flip(&mut self) -> bool {
        self.below(2) == 0
    }

    fn converge_within(&mut self, seconds: u32, after: &str) {
        self.fleet.converge_within(seconds, &format!("{after} with seed {}", self.seed));
    }

    fn churn(&mut self) {
        let batches = self.below(40);
        let leave = self.flip();
        self.fleet.churn(batches.into(), leave);
    }

    /// The successor keeps the id, the address, both or neither.
    fn replace(&mut self) {
        let old = self.fleet.any_member();
        let leave = self.below(4) == 0;
        self.fleet.stop(&[old], leave);
        let [id, address] =
            [old.id, old.address].map(|previous| if self.flip() { previous } else { self.fleet.unused() });
        if !leave && id != old.id && address == old.address {
            self.marks.insert(Mark::AddressReusedByAnotherId);
        }
        let successor = self.fleet.start(id, address);
        self.set_initial_keys(successor);
        self.converge_within(40, "a replacement");
    }

    /// These keys are set only once, so no later write repairs a member that has missed one.
    fn set_initial_keys(&mut self, process: Process) {
        for nth in 0..self.below(8) {
            let value = process.number.to_string();
            assert_eq!(self.fleet.set(process, &format!("initial {nth}"), Some(&value)), Ok(()));
        }
    }

    /// The successor has the same id, and starts while its predecessor waits for a member that is cut off.
    fn replace_during_leave(&mut self) {
        self.fleet.run(10); // earlier suspicions end
        let old = self.fleet.any_member();
        self.fleet.members.retain(|member| *member != old);
        self.fleet.crowd.around.cut_off.insert(self.fleet.members[1].number);
        self.fleet.crowd.around.changes.clear();
        self.fleet.crowd.submit(old.number, Tag(0), Command::Leave);

        let address = self.fleet.unused();
        let successor = self.fleet.start(old.id, address);
        self.set_initial_keys(successor);
        self.fleet.crowd.run_for(SECOND / 2);
        if self.fleet.gossip(old).summary().is_member {
            self.marks.insert(Mark::SuccessorDuringLeave);
        }

        self.fleet.crowd.around.cut_off.clear();
        self.fleet.run(1);
        assert!(!self.fleet.gossip(old).summary().is_member, "seed {}: the leave does not end", self.seed);
        self.fleet.crash(old);
        self.converge_within(40, "a replacement during a leave");
        for (_, _, event) in &self.fleet.crowd.around.changes {
            let is_verdict = matches!(event, Event::Gone { why: Why::Silent { .. }, .. });
            assert!(!is_verdict, "seed {}: {event:?}", self.seed);
        }
    }

    fn partition(&mut self) {
        let member = self.fleet.any_member();
        if self.fleet.gossip(member).summary().gone >= 200 {
            self.marks.insert(Mark::PartitionAfterManyDeparted);
        }
        let side = (0..=self.below(3)).map(|_| self.fleet.any_member().number).collect();
        self.fleet.crowd.around.cut_off = side;
        let seconds = self.below(120);
        self.fleet.run(seconds);
        self.fleet.crowd.around.cut_off.clear();
        // Verdicts from before the end of the partition can still arrive.
        self.fleet.run(10);
        self.converge_within(30, "a partition");
    }

    /// A member is frozen or isolated, declared dead and replaced, and then returns.
    fn zombie(&mut self) {
        let zombie = self.fleet.any_member();
        let freeze = self.flip();
        let restart = self.flip();
        let overlap = 2 + self.below(40);
        self.fleet.lose(zombie, 200 + overlap, freeze);
        let start = self.fleet.crowd.now();
        self.fleet.run(160);
        if restart {
            self.fleet.rolling_restart();
        }
        self.marks.insert(if restart { Mark::ZombieForgotten } else { Mark::ZombieRemembered });
        let elapsed = self.fleet.crowd.now().since(start).as_secs();
        self.fleet.run(200 - u32::try_from(elapsed).expect("a few minutes"));
        let address = self.fleet.unused();
        self.fleet.start(zombie.id, address);
        self.fleet.run(overlap);
        self.fleet.crowd.around.cut_off.clear();
        self.fleet.run(40);
        let replaced = std::mem::take(&mut self.fleet.crowd.around.replaced);
        assert_eq!(replaced, [zombie.number], "seed {}: only the zombie stops", self.seed);
        self.fleet.crash(zombie);
        self.converge_within(30, "a zombie's return");
    }

    /// A key that was accepted can be overwritten with as many bytes, and removed.
    fn write_keys(&mut self) {
        let member = self.fleet.any_member();
        for _ in 0..self.below(100) {
            let key = self.below(200).to_string();
            let bytes = self.below(20) as usize;
            if self.fleet.set(member, &key, Some(&"a".repeat(bytes))) == Err(Refusal::Full) {
                self.marks.insert(Mark::StateFull);
                continue;
            }
            assert_eq!(self.fleet.set(member, &key, Some(&"b".repeat(bytes))), Ok(()), "seed {}", self.seed);
            if self.below(8) > 0 {
                assert_eq!(self.fleet.set(member, &key, None), Ok(()), "seed {}", self.seed);
            }
        }
        self.converge_within(10, "writes");
    }
}

#[test]
pub(crate) fn views_converge_after_any_history() {
    let marks: Vec<_> =
        depth::seeds(40).flat_map(History::run).collect::<BTreeSet<_>>().into_iter().collect();
    let all = [
        Mark::AddressReusedByAnotherId,
        Mark::PartitionAfterManyDeparted,
        Mark::ZombieRemembered,
        Mark::ZombieForgotten,
        Mark::StateFull,
        Mark::SuccessorDuringLeave,
    ];
    assert!(!depth::requires_coverage() || marks == all, "only these situations occurred: {marks:?}");
}

/// More nodes join than the tables hold. Then some stop, and the others must find each other.
#[test]
pub(crate) fn views_converge_after_the_tables_were_full() {
    for seed in depth::seeds(40) {
        let mut fleet = Fleet::checked(seed, 3, |config| config.members_max = 6);
        for _ in 0..3 {
            fleet.crowd.around.full_tables = 0;
            for _ in 0..4 {
                let name = fleet.unused();
                let process = fleet.start(name, name);
                assert_eq!(fleet.set(process, "role", Some("cache")), Ok(()));
            }
            fleet.run(5);
            assert!(fleet.crowd.around.full_tables > 0, "seed {seed}: no table is full");

            // The oldest member stays, because the others join through it.
            while fleet.members.len() > 3 {
                let process = fleet.any_member();
                let leave = fleet.rng.below(2) == 0;
                if process != fleet.members[0] {
                    fleet.stop(&[process], leave);
                }
            }
            fleet.converge_within(300, &format!("full tables with seed {seed}"));
        }
    }
}
