//! Groups with a history: reused addresses, departed members, removed keys and replaced processes.

use quorate_gossip::{Command, Config, NodeId, Refusal, Tag, message::Body};
use quorate_sim::depth;

use super::{
    driver::{SECOND, member_among, receive_from, sent_at},
    fleet::{Fleet, Process},
};

/// Crashes the newest member, and starts one with another id at its address.
fn reuse_an_address(fleet: &mut Fleet) -> Process {
    let dead = fleet.members[fleet.members.len() - 1];
    let id = fleet.unused();
    fleet.crash(dead);
    fleet.start(id, dead.address);
    dead
}

/// The new owner of an address gets no response from the old one. If it hardly probes, the others must find
/// out by themselves.
fn successor_is_idle(config: &mut Config) {
    if config.address != config.id.0.to_string() {
        config.probe_every = 1_000 * SECOND;
    }
}

#[test]
pub(crate) fn a_dead_member_is_detected_although_another_id_has_its_address() {
    for size in [2, 3, 8] {
        let mut fleet = Fleet::new(size, size, successor_is_idle);
        reuse_an_address(&mut fleet);
        fleet.converge_within(30, "the crash");
    }
}

/// The round trip exceeds the probe timeout, so the new owner of the address responds after it was asked for
/// an indirect probe.
#[test]
pub(crate) fn a_late_response_from_a_reused_address_is_not_an_indirect_ack() {
    let mut fleet = Fleet::new(1, 2, successor_is_idle);
    fleet.crowd.around.delay = SECOND / 6;
    reuse_an_address(&mut fleet);
    fleet.converge_within(60, "the crash");
}

#[test]
pub(crate) fn an_indirect_probe_of_a_reused_address_is_not_acknowledged() {
    let [requester, target, other] = [2, 3, 4];
    let acknowledges = |responder| {
        let mut relay = member_among(3);
        receive_from(&mut relay, 0, requester, Body::PingReq { number: 7, target: NodeId(target) });
        let Body::Ping(number) = sent_at(&mut relay, 0)[0].body else { panic!("it pings the target") };

        receive_from(&mut relay, 0, responder, Body::Ack(number));
        sent_at(&mut relay, 0).iter().any(|message| message.body == Body::Ack(7))
    };
    assert_eq!([target, other].map(acknowledges), [true, false]);
}

#[test]
pub(crate) fn a_response_from_another_id_fails_the_probe_without_indirect_probes() {
    let mut fleet = Fleet::new(1, 4, |_| {});
    let dead = reuse_an_address(&mut fleet);
    fleet.run(1);
    fleet.crowd.around.relays.clear();
    fleet.converge_within(30, "the crash");
    let asked = |member: &Process| fleet.crowd.around.relays.contains(&(member.number, NodeId(dead.id)));
    assert!(!fleet.members[..3].iter().any(asked));
}

#[test]
pub(crate) fn dead_members_are_forgotten_although_their_addresses_are_reused() {
    let mut fleet = Fleet::new(1, 4, |config| config.forget_after = 100 * SECOND);
    let dead = fleet.members[3];
    let id = fleet.unused();
    fleet.crash(dead);
    fleet.run(60);
    fleet.start(id, dead.address);
    fleet.run(70);
    assert!(fleet.members.iter().all(|member| fleet.gossip(*member).summary().gone == 0));
}

/// Cuts off the last `count` members for five minutes.
fn partition_heals(fleet: &mut Fleet, count: usize) {
    fleet.crowd.around.cut_off = fleet.members.iter().rev().take(count).map(|member| member.number).collect();
    fleet.run(300);
    fleet.crowd.around.cut_off.clear();
    fleet.converge_within(15, "the partition");
}

#[test]
pub(crate) fn a_partition_heals_quickly_after_many_have_left_or_died() {
    for leave in [true, false] {
        let mut fleet = Fleet::new(1, 6, |_| {});
        // The common seed address does not help.
        fleet.crash(fleet.members[0]);
        fleet.churn(if depth::is_full() { 60 } else { 12 }, leave);
        for count in [1, 2, 2] {
            partition_heals(&mut fleet, count);
        }
    }
}

#[test]
pub(crate) fn a_partition_heals_quickly_after_both_sides_and_many_others_were_forgotten() {
    for seed in 0..depth::scaled(10) {
        let mut fleet = Fleet::new(seed, 5, |config| config.forget_after = 60 * SECOND);
        fleet.crash(fleet.members[0]);
        fleet.churn(10, false);
        partition_heals(&mut fleet, 2);
    }
}

#[test]
pub(crate) fn a_partition_heals_although_members_died_during_it() {
    let mut fleet = Fleet::new(1, 25, |_| {});
    fleet.crash(fleet.members[0]);
    fleet.crowd.around.cut_off = fleet.members.iter().step_by(2).map(|member| member.number).collect();
    fleet.run(120);
    fleet.stop(&fleet.members.clone()[8..], false);
    fleet.run(120);
    fleet.crowd.around.cut_off.clear();
    fleet.converge_within(60, "the partition");
}

/// It has no address to join, so the others must find it.
#[test]
pub(crate) fn the_first_member_is_found_after_its_restart_and_much_churn() {
    let mut fleet = Fleet::new(1, 3, |_| {});
    fleet.churn(40, false);
    let first = fleet.members[0];
    fleet.stop(&[first], true);
    fleet.run(30);
    fleet.start_alone(first.id, first.address);
    fleet.converge_within(20, "the restart");
}

#[test]
pub(crate) fn members_that_have_left_are_not_pinged() {
    let mut fleet = Fleet::new(1, 4, |_| {});
    fleet.stop(&[fleet.members[3]], true);
    fleet.run(10);
    fleet.crowd.around.undelivered = (0, 0);
    fleet.run(100);
    assert_eq!(fleet.crowd.around.undelivered, (0, 0));
}

/// An update is sent a limited number of times, so none may be wasted on the dead.
#[test]
pub(crate) fn attempts_to_heal_are_few_and_carry_no_updates() {
    let mut fleet = Fleet::new(1, 2, |_| {});
    fleet.churn(20, false);
    fleet.crowd.around.undelivered = (0, 0);
    for round in 0..1_000 {
        assert_eq!(fleet.set(fleet.members[0], "round", Some(&round.to_string())), Ok(()));
        fleet.crowd.run_for(SECOND / 10);
    }
    let (pings, updates) = fleet.crowd.around.undelivered;
    assert!((20..=100).contains(&pings), "{pings} pings by two members in ten rounds");
    assert_eq!(updates, pings, "each says only that its receiver is considered down");
}

#[test]
pub(crate) fn a_full_member_accepts_every_write_that_does_not_grow_its_state() {
    let mut fleet = Fleet::new(1, 2, |config| config.state_bytes_max = 200);
    let member = fleet.members[0];
    assert_eq!(fleet.set(member, "ready", Some("yes")), Ok(()));
    assert_eq!(fleet.set(member, "padding", Some("")), Ok(()));
    let mut tasks = 0;
    while fleet.set(member, &tasks.to_string(), Some("")).is_ok() {
        assert_eq!(fleet.set(member, &tasks.to_string(), None), Ok(()));
        tasks += 1;
    }
    // This takes the last bytes.
    assert!((1..10).any(|bytes| fleet.set(member, "padding", Some(&"x".repeat(bytes))).is_err()));
    // The version of a change takes a second byte from 128 on.
    for _ in 0..200 {
        assert_eq!(fleet.set(member, "ready", Some("yes")), Ok(()));
    }
    assert_eq!(fleet.set(member, "ready", Some("not quite yet")), Err(Refusal::Full));
    assert_eq!(fleet.set(member, "ready", Some("no")), Ok(()));
    fleet.converge_within(5, "the change");
    assert_eq!(fleet.set(member, "ready", None), Ok(()));
    assert_eq!(fleet.set(member, "never published", None), Ok(()));
    fleet.converge_within(5, "the removal");
    assert_eq!(fleet.gossip(member).published(NodeId(member.id)).count(), 1);
}

#[test]
pub(crate) fn a_value_can_grow_into_the_space_of_the_one_that_it_replaces() {
    let mut fleet = Fleet::new(1, 1, |config| config.state_bytes_max = 1_000);
    for bytes in [600, 900] {
        assert_eq!(fleet.set(fleet.members[0], "key", Some(&"x".repeat(bytes))), Ok(()));
    }
}

/// Higher versions take more bytes, both in the entry and in the header of each message.
#[test]
pub(crate) fn the_largest_value_can_be_changed_and_fetched_after_many_writes() {
    let mut fleet = Fleet::new(1, 2, |config| config.state_bytes_max = 1_300);
    let member = fleet.members[0];
    let largest = (0..1_350).rev().find(|bytes| fleet.set(member, "k", Some(&"x".repeat(*bytes))).is_ok());
    for value in ["a", "b"] {
        let value = value.repeat(largest.expect("a value fits"));
        (0..200).for_each(|_| assert_eq!(fleet.set(member, "k", Some(&value)), Ok(())));
        fleet.converge_within(5, "the writes");
    }
}

/// The receiver's limit is twice that of the publisher, whose state can exceed its own by the growth of the
/// versions.
#[test]
pub(crate) fn a_full_state_can_be_replaced_as_a_whole() {
    let mut fleet = Fleet::new(1, 2, |config| config.state_bytes_max = 100);
    let member = fleet.members[0];
    for value in ["a", "b"] {
        (0..200).for_each(|_| assert_eq!(fleet.set(member, "k", Some(&value.repeat(95))), Ok(())));
        fleet.converge_within(5, "the writes");
    }
}

/// A member is lost, all others restart, and a replacement runs for `overlap` seconds before the lost process
/// returns.
fn zombie_yields(seed: u64, freeze: bool, overlap: u32) {
    let mut fleet = Fleet::new(seed, 3, |_| {});
    let zombie = fleet.members[2];
    (0..seed).for_each(|_| assert_eq!(fleet.set(zombie, "key", Some("raises the version")), Ok(())));
    fleet.lose(zombie, 130 + overlap, freeze);
    fleet.run(120);
    fleet.rolling_restart();
    let address = fleet.unused();
    fleet.start(zombie.id, address);
    fleet.run(overlap);
    fleet.crowd.around.cut_off.clear();
    fleet.run(60);
    assert_eq!(fleet.crowd.around.replaced, [zombie.number], "seed {seed}, overlap {overlap} s");
    fleet.converge_within(1, "the return");
}

#[test]
pub(crate) fn a_frozen_process_yields_although_no_member_remembers_its_death() {
    for seed in 0..5 {
        zombie_yields(seed, true, 2);
        zombie_yields(seed, true, 60);
    }
}

#[test]
pub(crate) fn an_isolated_process_yields_although_no_member_remembers_its_death() {
    for seed in 0..5 {
        zombie_yields(seed, false, 2);
        zombie_yields(seed, false, 60);
    }
}

/// The duplicate is in a group of its own at first, and has the lower version.
#[test]
pub(crate) fn a_freeze_long_ago_does_not_count_against_a_process() {
    let mut fleet = Fleet::new(1, 3, |_| {});
    let first = fleet.members[2];
    fleet.crowd.pause(first.number, 30 * SECOND);
    fleet.run(120);
    let name = fleet.unused();
    let address = fleet.unused();
    let join = |address: u64| Command::Join(vec![address.to_string().into()]);
    let other = fleet.start_alone(name, name);
    let duplicate = fleet.start_alone(first.id, address);
    fleet.crowd.submit(duplicate.number, Tag(0), join(other.address));
    fleet.run(5);
    fleet.crowd.submit(other.number, Tag(0), join(fleet.members[0].address));
    fleet.run(60);
    assert_eq!(fleet.crowd.around.replaced, [duplicate.number]);
}
