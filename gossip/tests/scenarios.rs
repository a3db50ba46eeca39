//! Groups in which the test controls which processes run and which links work.

use core::time::Duration;
use std::{cell::Cell, collections::BTreeSet, rc::Rc};

use bytes::Bytes;
use quorate_gossip::{Command, Config, Event, Gossip, Message, Refusal, Why};
use quorate_machine::{Chance, Durable, NodeId, Rng, Seed, Tag, Time};
use quorate_sim::{Around, Crowd, depth};
use quorate_subjects::gossip::Driven;

use super::driver::SECOND;

/// The network between the processes, whose addresses are their numbers, and all their events.
struct Network {
    /// Whether a message from one process to another one is lost.
    loses: Box<dyn Fn(usize, usize) -> bool>,
    events: Vec<(usize, Event)>,
    broadcasts: usize,
    updates: usize,
    /// The size of the largest message.
    largest: usize,
}

impl Around<Driven> for Network {
    fn on_send(&mut self, _: Time, from: usize, to: NodeId, message: &Message) -> Option<(usize, Duration)> {
        self.broadcasts += usize::from(matches!(message.body, quorate_gossip::message::Body::Tell { .. }));
        self.updates += message.updates.len();
        self.largest = self.largest.max(message.bytes_bound());
        usize::try_from(to.0).ok().filter(|to| !(self.loses)(from, *to)).map(|to| (to, Duration::ZERO))
    }

    fn on_event(&mut self, _: Time, process: usize, event: Event) {
        if !matches!(event, Event::Contact { .. }) {
            self.events.push((process, event));
        }
    }
}

struct Lab(Crowd<Driven, Network>);

impl Lab {
    /// Nodes 0, 1, …, which know each other.
    fn of(nodes: usize) -> Self {
        Self::with(nodes, |_| {})
    }

    fn with(nodes: usize, adjust: impl Fn(&mut Config)) -> Self {
        Self::seeded(nodes, None, adjust)
    }

    /// All nodes get `shared_seed`, if there is one.
    fn seeded(nodes: usize, shared_seed: Option<u64>, adjust: impl Fn(&mut Config)) -> Self {
        let loses = Box::new(|_, _| false);
        let network = Network { loses, events: Vec::new(), broadcasts: 0, updates: 0, largest: 0 };
        let latency = Duration::from_millis(1)..Duration::from_millis(10);
        let mut lab = Self(Crowd::new(1, latency, Chance::NEVER, network));
        for node in 0..nodes {
            let process = lab.start_seeded(node as u64, shared_seed, &adjust);
            lab.submit(process, Command::Join(vec!["0".into()]));
        }
        lab.0.run_for(20 * SECOND);
        (0..nodes).for_each(|process| assert_eq!(lab.up(process).len(), nodes - 1, "{process}"));
        lab.0.around.events.clear();
        lab
    }

    fn start(&mut self, id: u64, adjust: impl Fn(&mut Config)) -> usize {
        self.start_seeded(id, None, adjust)
    }

    /// Starts a process that joins through process 0.
    fn join(&mut self, id: u64) -> usize {
        let process = self.start(id, |_| {});
        self.submit(process, Command::Join(vec!["0".into()]));
        process
    }

    fn start_seeded(&mut self, id: u64, seed: Option<u64>, adjust: impl Fn(&mut Config)) -> usize {
        let number = self.0.processes();
        let mut config = Config::new(NodeId(id), number.to_string());
        adjust(&mut config);
        let seed = seed.unwrap_or(100 + number as u64);
        let machine = Driven::recover(config, (), Seed::from_parts(seed, 0), self.0.now())
            .expect("a good configuration");
        self.0.start(NodeId(id), machine)
    }

    fn submit(&mut self, process: usize, command: Command) -> Tag {
        let tag = Tag(self.0.around.events.len() as u64);
        self.0.submit(process, tag, command);
        tag
    }

    fn lose(&mut self, loses: impl Fn(usize, usize) -> bool + 'static) {
        self.0.around.loses = Box::new(loses);
    }

    /// Runs with these losses for a while. Afterwards all links work.
    fn lose_for(&mut self, duration: Duration, loses: impl Fn(usize, usize) -> bool + 'static) {
        self.lose(loses);
        self.0.run_for(duration);
        self.lose(|_, _| false);
    }

    fn gossip(&self, process: usize) -> &Gossip {
        self.0.machine(process).expect("a running process").gossip()
    }

    fn up(&self, process: usize) -> BTreeSet<NodeId> {
        self.gossip(process).peers().map(|member| member.id).collect()
    }

    /// The departures that a process has reported.
    fn gone(&self, process: usize) -> Vec<(u64, Why)> {
        let events = self.0.around.events.iter().filter(|(of, _)| *of == process);
        events
            .filter_map(
                |(_, event)| if let Event::Gone { id, why } = event { Some((id.0, *why)) } else { None },
            )
            .collect()
    }

    fn count(&self, event: &Event) -> usize {
        self.0.around.events.iter().filter(|(_, other)| other == event).count()
    }
}

#[test]
pub(crate) fn a_broken_link_causes_no_false_positive() {
    let mut lab = Lab::of(6);
    lab.lose(|from, to| from + to == 1);
    lab.0.run_for(60 * SECOND);
    assert_eq!((0..6).flat_map(|process| lab.gone(process)).next(), None);
    let objections = |process| lab.gossip(process).summary().counters.objections;
    assert_eq!((0..6).map(objections).sum::<u64>(), 0, "others can reach both, so that nobody is suspected");
}

#[test]
pub(crate) fn all_members_detect_a_crash_without_false_positives() {
    let mut lab = Lab::of(8);
    lab.0.stop(3);
    lab.0.run_for(10 * SECOND);
    for process in [0, 1, 2, 4, 5, 6, 7] {
        assert!(matches!(lab.gone(process)[..], [(3, Why::Silent { .. })]), "{:?}", lab.gone(process));
    }
}

/// The nodes start in the same instant, so that their random choices are as similar as they can be.
#[test]
fn a_group_works_although_all_nodes_have_the_same_seed() {
    let nodes = if depth::is_full() { 70 } else { 8 }; // above 64 members, broadcasts use relays
    for seed in 0..depth::scaled(6) {
        let mut lab = Lab::seeded(nodes, Some(seed), |_| {});
        for process in 0..nodes {
            lab.submit(process, Command::Set { key: "key".into(), value: Some("value".into()) });
            lab.submit(process, Command::Tell("message".into()));
        }
        lab.0.run_for(30 * SECOND);
        let delivered = lab.0.around.events.iter().filter(|(_, event)| matches!(event, Event::Told { .. }));
        assert_eq!(delivered.count(), nodes * (nodes - 1), "seed {seed}");
        for process in 0..nodes {
            assert!(lab.up(process).iter().all(|id| lab.gossip(process).published(*id).count() == 1));
        }

        lab.0.stop(3);
        lab.0.run_for(60 * SECOND);
        let survivors = || (0..nodes).filter(|process| *process != 3);
        for process in survivors() {
            assert!(matches!(lab.gone(process)[..], [(3, Why::Silent { .. })]), "seed {seed}, {process}");
        }

        lab.lose_for(120 * SECOND, |from, to| from % 2 != to % 2);
        lab.0.run_for(60 * SECOND);
        for process in survivors() {
            assert_eq!(lab.up(process).len(), nodes - 2, "seed {seed}, {process}");
        }
    }
}

/// The others suspect it meanwhile.
#[test]
pub(crate) fn a_short_outage_is_refuted() {
    let mut lab = Lab::of(8);
    lab.lose_for(3 * SECOND, |from, to| from == 2 || to == 2);
    lab.0.run_for(30 * SECOND);
    assert_eq!((0..8).flat_map(|process| lab.gone(process)).next(), None);
}

#[test]
pub(crate) fn a_quiet_group_only_pings() {
    let mut lab = Lab::of(20);
    lab.0.around.updates = 0;
    lab.0.run_for(10 * SECOND);
    assert_eq!(lab.0.around.updates, 0, "there is no news");
}

/// A suspect may have refuted the suspicion during the pause, and messages sent meanwhile are lost.
#[test]
pub(crate) fn a_paused_node_declares_no_member_dead() {
    for seconds in [2, 5, 60] {
        let mut lab = Lab::of(5);
        lab.lose(|from, to| from == 3 || to == 3);
        lab.0.run_for(3 * SECOND);
        assert_eq!(lab.gossip(1).summary().suspects, 1);
        lab.0.pause(1, SECOND * seconds);
        lab.lose_for(SECOND * seconds, |_, to| to == 1);
        lab.0.run_for(SECOND * 60);
        assert_eq!(lab.gone(1), [], "after {seconds} s");
        (0..5).for_each(|process| assert_eq!(lab.up(process).len(), 4));
    }
}

#[test]
pub(crate) fn a_leave_is_acknowledged_before_the_process_exits() {
    let mut lab = Lab::of(8);
    lab.lose(|from, _| from == 2);
    let tag = lab.submit(2, Command::Leave);
    lab.0.run_for(SECOND / 2);
    lab.lose(|_, _| false);
    while lab.count(&Event::Done { tag }) == 0 {
        lab.0.run_for(Duration::from_millis(1));
    }
    lab.0.stop(2);
    lab.0.run_for(5 * SECOND);
    for process in [0, 1, 3, 4, 5, 6, 7] {
        assert_eq!(lab.gone(process), [(2, Why::Left)]);
    }
    let tag = lab.submit(0, Command::Leave);
    lab.0.run_for(SECOND);
    let command = Command::Tell("late".into());
    let late = lab.submit(0, command.clone());
    assert_eq!(lab.count(&Event::Done { tag }), 1);
    assert_eq!(lab.count(&Event::Refused { tag: late, command, refusal: Refusal::Gone }), 1);
}

#[test]
pub(crate) fn a_restarted_node_is_up_at_its_new_address() {
    let mut lab = Lab::of(5);
    lab.0.stop(1);
    let new = lab.join(1);
    lab.0.run_for(3 * SECOND);
    for process in [0, 2, 3, 4] {
        assert_eq!(lab.gone(process), [(1, Why::Restarted)]);
        let mut members = lab.gossip(process).peers();
        let known = members.find(|member| member.id == NodeId(1)).expect("it is up");
        assert_eq!(known.address, new.to_string());
    }
}

#[test]
pub(crate) fn the_later_of_two_processes_with_one_id_stops() {
    // Which process yields must not depend on the random process ids.
    for id in 1..10 {
        let mut lab = Lab::of(10);
        let double = lab.join(id);
        lab.0.run_for(60 * SECOND);
        assert_eq!(lab.count(&Event::Replaced { by: id.to_string().into() }), 1);
        assert!(!lab.gossip(double).summary().is_member);
        let before = lab.0.around.events.len();
        lab.0.run_for(60 * SECOND);
        assert_eq!(lab.0.around.events[before..], [], "the quarrel is over");
        for process in (0..10).filter(|process| *process as u64 != id) {
            let known = lab.gossip(process).peers().find(|member| member.id == NodeId(id));
            assert_eq!(known.map(|member| member.address), Some(id.to_string().into()));
        }
    }
}

#[test]
pub(crate) fn a_process_that_joins_a_lone_one_with_its_id_stops() {
    for seed in 0..10 {
        let mut lab = Lab::of(1);
        for _ in 0..seed {
            lab.start(100, |_| {});
        } // others draw other random names
        let double = lab.start(0, |_| {});
        // This holds whether or not it has submitted a `Join` itself.
        let dead = lab.start(101, |_| {});
        lab.0.stop(dead);
        lab.submit(0, Command::Join(vec![dead.to_string().into()]));
        lab.0.around.events.clear();
        lab.submit(double, Command::Join(vec!["0".into()]));
        lab.0.run_for(60 * SECOND);
        assert_eq!(lab.0.around.events[1..], [(double, Event::Replaced { by: "0".into() })]);
        assert!(lab.gossip(0).summary().is_member);
    }
}

#[test]
pub(crate) fn one_of_two_processes_with_one_id_that_join_each_other_stays() {
    for seed in 0..10 {
        let mut lab = Lab::of(1);
        for _ in 0..seed {
            lab.start(100, |_| {});
        }
        let double = lab.start(0, |_| {});
        lab.submit(0, Command::Join(vec![double.to_string().into()]));
        lab.submit(double, Command::Join(vec!["0".into()]));
        lab.0.run_for(60 * SECOND);
        let stay = [0, double].map(|process| lab.gossip(process).summary().is_member);
        assert_ne!(stay[0], stay[1]);
    }
}

/// Process 3 is frozen for `before` until its replacement starts, and for `after` beside it. Returns the replacement.
fn replace_frozen(lab: &mut Lab, before: Duration, after: Duration) -> usize {
    lab.0.pause(3, before + after);
    lab.lose(|_, to| to == 3);
    lab.0.run_for(before);
    let new = lab.join(3);
    lab.0.run_for(after);
    lab.lose(|_, _| false);
    lab.0.run_for(SECOND * 60);
    new
}

/// The others may have declared the frozen process dead, or may still suspect it.
#[test]
pub(crate) fn a_frozen_process_gives_way_to_its_replacement() {
    for (before, after) in [(60, 60), (60, 0), (2, 60)] {
        let mut lab = Lab::of(5);
        let new = replace_frozen(&mut lab, SECOND * before, SECOND * after);
        assert!(lab.gossip(new).summary().is_member, "frozen for {before} + {after} s");
        assert_eq!(lab.count(&Event::Replaced { by: new.to_string().into() }), 1);
        lab.0.stop(3);
        lab.0.around.events.clear();
        lab.0.run_for(SECOND * 60);
        assert_eq!((lab.up(0).len(), lab.gone(0)), (4, vec![]));
    }
}

/// Which process yields depends on how long the first one was frozen.
#[test]
pub(crate) fn one_of_two_processes_with_one_id_stays() {
    let mut rng = Rng::new(1);
    for _ in 0..depth::scaled(40) {
        let before = rng.span(Duration::ZERO..40 * SECOND);
        let after = rng.span(Duration::ZERO..40 * SECOND);
        let mut lab = Lab::of(5);
        let new = replace_frozen(&mut lab, before, after);
        let stay = [3, new].map(|process| lab.gossip(process).summary().is_member);
        assert_ne!(stay[0], stay[1], "frozen for {before:?}, and for {after:?} beside the new one");
        lab.0.around.events.clear();
        lab.0.run_for(SECOND * 60);
        assert_eq!(lab.0.around.events, [], "the quarrel is over");
    }
}

/// Seed addresses are retried when all members are gone.
#[test]
pub(crate) fn the_addresses_that_a_caller_has_given_outlast_all_others() {
    let mut lab = Lab::of(5);
    let given = lab.start(8, |_| {});
    lab.0.stop(given);
    let member = lab.start(9, |config| config.forget_after = 10 * SECOND);
    lab.submit(member, Command::Join(vec![given.to_string().into(), "0".into()]));
    for id in 10..250 {
        let guest = lab.join(id);
        lab.0.run_for(SECOND);
        lab.0.stop(guest);
    }
    lab.0.run_for(60 * SECOND);
    let is_tried = Rc::new(Cell::new(false));
    let tried = Rc::clone(&is_tried);
    lab.lose(move |_, to| {
        tried.set(tried.get() || to == given);
        true
    });
    lab.0.run_for(600 * SECOND);
    assert!(is_tried.get());
}

/// Otherwise joining nodes would learn of all dead ones, and a group with constant churn would never forget
/// any.
#[test]
pub(crate) fn a_joining_node_learns_only_of_live_members() {
    let mut lab = Lab::of(40);
    (20..40).for_each(|process| lab.0.stop(process));
    lab.0.run_for(60 * SECOND);
    assert_eq!(lab.gossip(0).summary().gone, 20);
    let new = lab.join(50);
    lab.0.run_for(60 * SECOND);
    assert_eq!((lab.up(new).len(), lab.gossip(new).summary().gone), (20, 0));
}

#[test]
pub(crate) fn the_last_member_soon_knows_that_it_is_alone() {
    let mut lab = Lab::of(2);
    lab.0.stop(0);
    lab.0.run_for(10 * SECOND);
    assert!(matches!(lab.gone(1)[..], [(0, Why::Silent { .. })]), "{:?}", lab.gone(1));
}

#[test]
pub(crate) fn a_healed_partition_causes_no_false_positives() {
    let mut lab = Lab::of(40);
    lab.lose_for(60 * SECOND, |from, to| from % 2 != to % 2);
    assert_eq!(lab.up(0).len(), 19);
    lab.0.around.events.clear();
    lab.0.run_for(60 * SECOND);
    (0..40).for_each(|process| assert_eq!((lab.up(process).len(), lab.gone(process)), (39, vec![])));
}

#[test]
pub(crate) fn a_joining_node_soon_knows_all_members() {
    let members = if depth::is_full() { 100 } else { 30 };
    let mut lab = Lab::of(members);
    let new = lab.join(100);
    lab.0.run_for(SECOND);
    assert_eq!(lab.up(new).len(), members);
}

#[test]
pub(crate) fn halves_that_have_forgotten_each_other_meet_again() {
    // The full tier keeps the default, 24 hours.
    let hour = if depth::is_full() { 3_600 * SECOND } else { 15 * SECOND };
    let mut lab = Lab::with(8, |config| config.forget_after = 24 * hour);
    lab.lose_for(30 * hour, |from, to| from % 2 != to % 2);
    assert_eq!(lab.up(0), [2, 4, 6].map(NodeId).into());
    assert_eq!(lab.gossip(0).summary().gone, 0, "forgotten");
    lab.0.around.events.clear();
    lab.0.run_for(120 * SECOND);
    (0..8).for_each(|process| assert_eq!((lab.up(process).len(), lab.gone(process)), (7, vec![])));
}

#[test]
pub(crate) fn state_that_exceeds_a_datagram_is_delivered() {
    let mut lab = Lab::of(4);
    let value = |key: u64| Bytes::from(vec![u8::try_from(key).expect("a small key"); 1_000]);
    for key in 0..60 {
        lab.submit(2, Command::Set { key: key.to_string().into(), value: Some(value(key)) });
    }
    lab.0.run_for(30 * SECOND);
    let late = lab.join(9);
    lab.0.run_for(30 * SECOND);
    for process in [0, 1, 3, late] {
        let gossip = lab.gossip(process);
        assert_eq!(gossip.published(NodeId(2)).count(), 60);
        let has_value = |key| gossip.published(NodeId(2)).any(|(_, published)| *published == value(key));
        assert!((0..60).all(has_value));
    }
    let command = Command::Set { key: "full".into(), value: Some(Bytes::from(vec![0; 60_000])) };
    let tag = lab.submit(2, command.clone());
    let refused = |event: &Event| matches!(event, Event::Refused { tag: of, refusal: Refusal::TooLarge { .. }, .. } if *of == tag);
    assert!(lab.0.around.events.iter().any(|(_, event)| refused(event)));
}

#[test]
pub(crate) fn a_broadcast_takes_one_message_per_member() {
    let others = if depth::is_full() { 99 } else { 29 };
    let mut lab = Lab::of(others + 1);
    lab.0.around.broadcasts = 0;
    let tag = lab.submit(7, Command::Tell("hello".into()));
    lab.0.run_for(5 * SECOND);
    assert_eq!(lab.count(&Event::Done { tag }), 1);
    assert_eq!(lab.count(&Event::Told { from: NodeId(7), message: "hello".into() }), others);
    assert_eq!(lab.0.around.broadcasts, others, "one message for each member");
}

/// Node 0 broadcasts ten messages. Returns the number of deliveries when all commands have completed.
fn broadcast_ten(lab: &mut Lab) -> usize {
    for number in 0..10 {
        lab.0.submit(0, Tag(1_000_000 + number), Command::Tell(number.to_string().into()));
    }
    while (0..10).any(|number| lab.count(&Event::Done { tag: Tag(1_000_000 + number) }) == 0) {
        lab.0.run_for(Duration::from_millis(1));
    }
    lab.0.around.events.iter().filter(|(_, event)| matches!(event, Event::Told { .. })).count()
}

#[test]
pub(crate) fn the_largest_message_to_all_fits_into_a_datagram() {
    let mut lab = Lab::of(3);
    let max = Config::new(NodeId(0), "").message_bytes_max;
    lab.submit(0, Command::Tell(vec![0; max].into()));
    let refused = |event: &Event| {
        if let Event::Refused { refusal: Refusal::TooLarge { max, .. }, .. } = event {
            Some(*max)
        } else {
            None
        }
    };
    let allowed = lab.0.around.events.iter().find_map(|(_, event)| refused(event));
    lab.0.around.largest = 0;
    lab.submit(0, Command::Tell(vec![0; allowed.expect("a limit")].into()));
    lab.0.run_for(SECOND);
    assert_eq!(lab.0.around.largest, max);
}

/// The joining nodes do not know the others yet.
#[test]
pub(crate) fn a_broadcast_reaches_old_members_while_others_join() {
    for (old, new) in [(3, 1), (3, 3), if depth::is_full() { (100, 20) } else { (20, 4) }] {
        let mut lab = Lab::of(old);
        for id in 0..new {
            lab.join(200 + id);
        }
        let others = lab.0.processes() - 1;
        while lab.up(0).len() < others {
            lab.0.run_for(Duration::from_millis(1));
        }
        assert_eq!(broadcast_ten(&mut lab), 10 * others, "{old} old members, {new} new ones");
    }
}

#[test]
pub(crate) fn a_broadcast_reaches_a_node_that_another_member_does_not_know() {
    for id in 10..20 {
        let mut lab = Lab::of(3);
        let new = lab.start(id, |_| {});
        lab.lose(|_, to| to == 1);
        lab.submit(new, Command::Join(vec!["0".into()]));
        lab.0.run_for(SECOND);
        lab.lose(|_, _| false);
        assert!(!lab.up(1).contains(&NodeId(id)));
        assert_eq!(broadcast_ten(&mut lab), 30, "node {id} joins");
    }
}

#[test]
pub(crate) fn a_broadcast_reaches_a_member_with_one_working_link() {
    let mut lab = Lab::of(6);
    lab.lose(|from, to| to == 1 && from != 2);
    for round in 0..depth::scaled(30) {
        let tag = Tag(1_000_000 + round);
        lab.0.submit(0, tag, Command::Tell(round.to_string().into()));
        lab.0.run_for(40 * SECOND);
        assert_eq!(lab.count(&Event::Done { tag }), 1, "round {round}");
    }
}

#[test]
pub(crate) fn a_full_table_is_reported_once() {
    let mut lab = Lab::of(3);
    let small = lab.start(9, |config| config.members_max = 3);
    lab.submit(small, Command::Join(vec!["0".into()]));
    lab.0.run_for(30 * SECOND);
    assert_eq!(lab.up(small).len(), 2);
    assert_eq!(lab.count(&Event::Full), 1);
}
