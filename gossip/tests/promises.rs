//! Random schedules of partitions, freezes and deployments on a network without loss. Two promises hold:
//!
//! - Members on one side of a partition never report each other as gone.
//! - A healthy member never reports a process as up that has left.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use quorate_gossip::{Command, Event, NodeId, Tag, Time};
use quorate_sim::depth;

use super::fleet::{Fleet, Process, SECOND};

/// A member may still report a process as up while the news of its leave spreads.
const DISSEMINATION: Duration = Duration::from_secs(3);
/// A process that joins later may get the table of a member that gossip has missed. Anti-entropy corrects
/// that member within `heal_every`.
const ANTI_ENTROPY: Duration = Duration::from_secs(10);

/// The situations that some schedule must reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Mark {
    HealedBetweenVerdicts,
    ReturnedWithDepartedMembers,
    ReturnedWithBacklog,
    JoinedThroughReturningMember,
    NoMemberRemembersDepartures,
}

struct Schedule {
    fleet: Fleet,
    seed: u64,
    /// The processes that the current incident separates from the others.
    separated: BTreeSet<usize>,
    /// When each process has left. Ids are not reused.
    left_at: BTreeMap<NodeId, Time>,
    /// The newest process at the time of each leave.
    newest_at_leave: BTreeMap<NodeId, usize>,
    marks: BTreeSet<Mark>,
}

impl Schedule {
    fn run(seed: u64) -> BTreeSet<Mark> {
        let fleet = Fleet::checked(seed, 6 + seed % 13, |_| {});
        let mut schedule = Self {
            fleet,
            seed,
            separated: BTreeSet::new(),
            left_at: BTreeMap::new(),
            newest_at_leave: BTreeMap::new(),
            marks: BTreeSet::new(),
        };

        for _ in 0..3 {
            match schedule.fleet.rng.below(4) {
                0 | 1 => schedule.partitions(),
                2 => schedule.deployment_without_a_minority(),
                _ => schedule.deployment_without_a_member(),
            }

            schedule.fleet.converge_within(200, &format!("an incident with seed {seed}"));
            schedule.fleet.run(50); // suspicions may be pending
            schedule.check_promises();
        }
        schedule.marks
    }

    fn check_promises(&mut self) {
        let seed = self.seed;
        for (at, observer, event) in std::mem::take(&mut self.fleet.crowd.around.changes) {
            let is_separated = self.separated.contains(&observer);
            if let Event::Gone { id, .. } = event {
                let running = self.fleet.members.iter().find(|member| member.id == id.0);
                let is_false =
                    running.is_some_and(|other| self.separated.contains(&other.number) == is_separated);
                assert!(!is_false, "seed {seed}: process {observer} reports {event:?} on its own side");
            } else if let Event::Up(member) = &event {
                let is_later = self.newest_at_leave.get(&member.id).is_some_and(|newest| observer > *newest);
                let delay = if is_later { DISSEMINATION + ANTI_ENTROPY } else { DISSEMINATION };
                let has_left = self.left_at.get(&member.id).is_some_and(|left| *left + delay < at);
                assert!(!has_left || is_separated, "seed {seed}: process {observer} revives {}", member.id);
            }
        }
    }

    fn flip(&mut self) -> bool {
        self.fleet.rng.below(2) == 0
    }

    fn run_for_up_to(&mut self, seconds: u32) {
        let duration = self.fleet.rng.span(Duration::ZERO..seconds * SECOND);
        self.fleet.crowd.run_for(duration);
    }

    /// Chooses up to `count` members, but not the oldest, through which new ones join.
    fn separate(&mut self, count: usize) {
        let oldest = self.fleet.members[0].number;
        self.separated = (0..count).map(|_| self.fleet.any_member().number).collect();
        self.separated.remove(&oldest);
    }

    /// The same members are cut off up to three times, with short pauses.
    fn partitions(&mut self) {
        self.separate(self.fleet.members.len());
        for _ in 0..=self.fleet.rng.below(3) {
            self.fleet.crowd.around.cut_off = self.separated.clone();
            self.run_for_up_to(25);
            self.fleet.crowd.around.cut_off.clear();

            let summary = self.fleet.gossip(self.fleet.members[0]).summary();
            if summary.suspects > 0 && summary.live + 1 < self.fleet.members.len() {
                self.marks.insert(Mark::HealedBetweenVerdicts);
            }
            self.run_for_up_to(2);
        }
    }

    fn deployment_without_a_minority(&mut self) {
        self.separate(self.fleet.members.len() / 4);
        self.fleet.crowd.around.cut_off = self.separated.clone();
        self.deploy();
        self.fleet.run(10);
        self.fleet.crowd.around.cut_off.clear();
    }

    /// One member is cut off or frozen. When it returns, a new process may join through it.
    fn deployment_without_a_member(&mut self) {
        let absent = self.fleet.members[self.fleet.members.len() - 1];
        self.separated = [absent.number].into();
        let end = self.fleet.crowd.now() + 50 * SECOND;

        let is_frozen = self.flip();
        if is_frozen {
            self.fleet.crowd.pause(absent.number, 50 * SECOND);
        }
        if is_frozen && self.flip() {
            self.marks.insert(Mark::ReturnedWithBacklog);
        } else {
            self.fleet.crowd.around.cut_off = self.separated.clone();
        }

        self.deploy();
        self.fleet.crowd.run_for(end.since(self.fleet.crowd.now()));
        self.fleet.crowd.around.cut_off.clear();
        if self.fleet.gossip(absent).peers().any(|member| self.left_at.contains_key(&member.id)) {
            self.marks.insert(Mark::ReturnedWithDepartedMembers);
        }

        if self.flip() {
            self.marks.insert(Mark::JoinedThroughReturningMember);
            let name = self.fleet.unused();
            let process = self.fleet.start_alone(name, name);
            let seeds = [absent, self.fleet.members[0]].map(|seed| seed.address.to_string().into());
            self.fleet.crowd.submit(process.number, Tag(0), Command::Join(seeds.into()));
        }
    }

    /// Replaces the members that are not separated by processes with new ids.
    fn deploy(&mut self) {
        let mut old: Vec<Process> = self.fleet.members.clone();
        old.retain(|member| !self.separated.contains(&member.number));
        let oldest = old.remove(0);

        for process in old {
            assert_eq!(self.fleet.set(process, "state", Some("draining")), Ok(()));
            self.run_for_up_to(1);
            self.leave(process);

            let name = self.fleet.unused();
            self.fleet.start(name, name);
        }

        // The separated members can find only the oldest, or a successor at its address.
        if self.flip() {
            self.marks.insert(Mark::NoMemberRemembersDepartures);
            self.fleet.run(3);
            self.leave(oldest);

            let id = self.fleet.unused();
            let contact = self.fleet.members[self.fleet.members.len() - 1].address.to_string();
            let process = self.fleet.start_alone(id, oldest.address);
            self.fleet.crowd.submit(process.number, Tag(0), Command::Join(vec![contact.into()]));
            self.fleet.members.rotate_right(1); // later processes join through it
        }
    }

    fn leave(&mut self, process: Process) {
        self.left_at.insert(NodeId(process.id), self.fleet.crowd.now());
        let newest = self.fleet.members.iter().map(|member| member.number).max().unwrap_or(0);
        self.newest_at_leave.insert(NodeId(process.id), newest);
        self.fleet.stop(&[process], true);
    }
}

#[test]
pub(crate) fn members_report_neither_false_deaths_nor_departed_processes() {
    let marks: BTreeSet<Mark> = depth::seeds(200).flat_map(Schedule::run).collect();
    let all = [
        Mark::HealedBetweenVerdicts,
        Mark::ReturnedWithDepartedMembers,
        Mark::ReturnedWithBacklog,
        Mark::JoinedThroughReturningMember,
        Mark::NoMemberRemembersDepartures,
    ];
    assert!(!depth::requires_coverage() || marks == all.into(), "only these situations occurred: {marks:?}");
}
