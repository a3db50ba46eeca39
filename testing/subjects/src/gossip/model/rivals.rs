//! Id conflicts: when a process yields to a *rival*, which is another process with its id.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_gossip::{
    Event, Message,
    message::{Body, Update},
};
use quorate_machine::NodeId;

use super::{Check, Members, Step};

#[derive(Clone, Debug)]
pub(super) struct Rivals {
    id: NodeId,
    life: u32,
    /// The process id of the last rival that has tried to join this process.
    joined_by: Option<u32>,
    /// The process ids of the rivals that other nodes have reported.
    reported: BTreeSet<u32>,
}

impl Rivals {
    pub(super) const fn new(id: NodeId, life: u32) -> Self {
        Self { id, life, joined_by: None, reported: BTreeSet::new() }
    }

    /// Checks a step of a process that is neither leaving nor gone.
    pub(super) fn on_step(&mut self, step: &Step<'_>, members: &Members) -> Check {
        let replaced_by = step.events().find_map(|event| match event {
            Event::Replaced { by } => Some(by),
            _ => None,
        });
        let Some(message) = step.received() else {
            ensure!(replaced_by.is_none(), "it is replaced without a message");
            return Ok(());
        };

        if !self.is_rival(&message.sender) {
            return self.on_updates(&message.updates, replaced_by);
        }

        let expected = self.must_yield(message, members).then_some(&message.sender.address);
        ensure!(replaced_by == expected, "it yields to {replaced_by:?} instead of {expected:?}");

        if let Body::Ping(number) = message.body {
            self.joined_by = Some(message.sender.version.life);
            ensure!(step.sent().any(|(_, sent)| sent.body == Body::Ack(number)), "it ignores a rival's join");
        }
        Ok(())
    }

    fn is_rival(&self, update: &Update) -> bool {
        update.node == self.id && update.version.life != self.life
    }

    /// A process without members yields to a rival that responds to its join. If each joins the other, the one with
    /// the higher process id stays.
    fn must_yield(&self, message: &Message, members: &Members) -> bool {
        let rival = message.sender.version.life;
        let wins_tie = self.joined_by == Some(rival) && self.life > rival;
        matches!(message.body, Body::Ack(_)) && members.count() == 0 && !wins_tie
    }

    /// The first update about a rival can be about a dead predecessor, so a process yields only to a later one.
    fn on_updates(&mut self, updates: &[Update], replaced_by: Option<&Bytes>) -> Check {
        let mut has_reason = false;
        for update in updates {
            if self.is_rival(update) {
                let is_first = self.reported.insert(update.version.life);
                has_reason |= !is_first && replaced_by == Some(&update.address);
            }
        }

        ensure!(replaced_by.is_none() || has_reason, "no rival at that address has contested its id");
        Ok(())
    }
}
