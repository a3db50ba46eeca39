//! Joins and partition healing: a process keeps pinging its seed addresses and those of dead nodes, and no others.

use core::time::Duration;
use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_gossip::{Config, Event, message::Body};
use quorate_machine::{Effect, Time};

use super::{Check, Members, Step};

#[derive(Clone, Debug)]
pub(super) struct Reconnects {
    own_address: Bytes,
    heal_every: Duration,
    /// The addresses of all accepted `Join` commands.
    seeds: BTreeSet<Bytes>,
    /// When the next ping to a seed address is due, if there is one.
    seed_due: Option<Time>,
    /// When the next ping to the address of a dead node is due, if there is one.
    lost_due: Option<Time>,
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
            heal_every: config.heal_every,
            seeds: BTreeSet::new(),
            seed_due: None,
            lost_due: None,
        }
    }

    /// Applies an accepted command.
    pub(super) fn join(&mut self, step: &Step<'_>, addresses: &[Bytes]) -> Check {
        let others = || addresses.iter().filter(|address| **address != self.own_address);
        ensure!(pinged(step).eq(others()), "it does not ping exactly the seed addresses of other nodes");

        for address in others() {
            self.seeds.insert(address.clone());
            self.seed_due.get_or_insert(step.now + self.heal_every);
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
