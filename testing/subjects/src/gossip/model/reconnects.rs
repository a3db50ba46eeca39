//! Joins and partition healing: a process keeps pinging its seed addresses and those of dead nodes, and no others.

use core::time::Duration;
use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_gossip::{Config, Event, message::Body};
use quorate_machine::{Effect, Time};

use super::{Check, Members, Step};

/// How many seed addresses a process keeps.
const SEEDS_MAX: usize = 32;

#[derive(Clone, Debug)]
pub(super) struct Reconnects {
    own_address: Bytes,
    probe_every: Duration,
    heal_every: Duration,
    /// The addresses of all accepted `Join` commands.
    seeds: BTreeSet<Bytes>,
    /// When the next ping to a seed address is due, if there is one.
    seed_due: Option<Time>,
    /// When the next ping to the address of a dead node is due, if there is one.
    lost_due: Option<Time>,
    retry: Option<Retry>,
    has_had_members: bool,
}

/// A process must try all its seed addresses again after its first `Join`, and after it has found its first member.
/// Otherwise nodes that start together form separate groups.
#[derive(Clone, Debug)]
struct Retry {
    due: Time,
    /// The seed addresses that have neither been pinged again nor belonged to a member.
    pending: BTreeSet<Bytes>,
}

/// The addresses that a step pings right after it has reported them.
fn pinged<'a>(step: &Step<'a>) -> impl Iterator<Item = &'a Bytes> + use<'a> {
    step.effects.windows(2).filter_map(|pair| match pair {
        [Effect::Emit(Event::Contact { address, .. }), Effect::Send { message, .. }] => {
            matches!(message.body, Body::Ping(_)).then_some(address)
        }
        _ => None,
    })
}

impl Reconnects {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            own_address: config.address.clone(),
            probe_every: config.probe_every,
            heal_every: config.heal_every,
            seeds: BTreeSet::new(),
            seed_due: None,
            lost_due: None,
            retry: None,
            has_had_members: false,
        }
    }

    /// Applies an accepted command.
    pub(super) fn join(&mut self, step: &Step<'_>, addresses: &[Bytes]) -> Check {
        let others = || addresses.iter().filter(|address| **address != self.own_address);
        ensure!(pinged(step).eq(others()), "it does not ping exactly the seed addresses of other nodes");

        let had_seeds = !self.seeds.is_empty();
        for address in others() {
            self.seeds.insert(address.clone());
            self.seed_due.get_or_insert(step.now + self.heal_every);
        }

        if !had_seeds {
            self.expect_retry(step.now);
        }
        Ok(())
    }

    fn expect_retry(&mut self, now: Time) {
        self.retry = Some(Retry { due: now + self.probe_every, pending: self.seeds.clone() });
    }

    fn check_retry(&mut self, step: &Step<'_>, members: &Members) -> Check {
        let has_members = members.count() > 0;
        if has_members && !self.has_had_members {
            self.has_had_members = true;
            self.expect_retry(step.now);
        }

        let is_alone_again = self.has_had_members && !has_members;
        let has_evicted_seeds = self.seeds.len() > SEEDS_MAX;
        if is_alone_again || has_evicted_seeds {
            self.retry = None;
        }

        let Some(Retry { due, pending }) = &mut self.retry else { return Ok(()) };
        pending.retain(|address| !members.has_live_address(address));
        if step.is_wake() {
            for address in pinged(step) {
                pending.remove(address);
            }
            ensure!(
                step.now < *due || pending.is_empty(),
                "it does not retry the seed addresses {pending:?}"
            );
        }
        Ok(())
    }

    /// A seed node may already list a process that has no members yet.
    pub(super) fn check_leave(&self, step: &Step<'_>, members: &Members) -> Check {
        let is_unanswered = members.count() == 0 && !self.seeds.is_empty();
        ensure!(!is_unanswered || pinged(step).next().is_some(), "it leaves without notifying its seeds");
        Ok(())
    }

    pub(super) fn on_step(&mut self, step: &Step<'_>, members: &Members) -> Check {
        self.check_retry(step, members)?;

        let next = step.now + self.heal_every;
        if members.lost_addresses().next().is_some() {
            self.lost_due.get_or_insert(next);
        } else {
            self.lost_due = None;
        }
        if !step.is_wake() {
            return Ok(());
        }

        for address in pinged(step) {
            let is_seed = self.seeds.contains(address);
            let is_lost = members.lost_addresses().any(|lost| lost == address);
            ensure!(is_seed || is_lost, "{address:?} is neither a seed address nor that of a dead node");

            if is_seed {
                self.seed_due = Some(next);
            }
            if is_lost {
                self.lost_due = Some(next);
            }
        }

        ensure!(self.seed_due.is_none_or(|due| step.now < due), "it no longer pings its seed addresses");
        ensure!(self.lost_due.is_none_or(|due| step.now < due), "it no longer pings dead nodes");
        Ok(())
    }
}
