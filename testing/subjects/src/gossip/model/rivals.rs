//! Id conflicts: when a process yields to a *rival*, which is another process with its id.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_gossip::{Body, Claim, Event, Message};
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
            return self.on_claims(&message.claims, replaced_by);
        }

        let expected = self.must_yield(message, members).then_some(&message.sender.address);
        ensure!(replaced_by == expected, "it yields to {replaced_by:?} instead of {expected:?}");

        if let Body::Ping(number) = message.body {
            self.joined_by = Some(message.sender.version.life);
            ensure!(
                step.sent().any(|(_, sent)| sent.body == Body::Pong(number)),
                "it ignores a rival's join"
            );
        }
        Ok(())
    }

    fn is_rival(&self, claim: &Claim) -> bool {
        claim.node == self.id && claim.version.life != self.life
    }

    /// A process without members yields to a rival that responds to its join. If each joins the other, the one with
    /// the higher process id stays.
    fn must_yield(&self, message: &Message, members: &Members) -> bool {
        let rival = message.sender.version.life;
        let wins_tie = self.joined_by == Some(rival) && self.life > rival;
        matches!(message.body, Body::Pong(_)) && members.count() == 0 && !wins_tie
    }

    /// The first claim about a rival can be about a dead predecessor, so a process yields only to a later one.
    fn on_claims(&mut self, claims: &[Claim], replaced_by: Option<&Bytes>) -> Check {
        let mut has_reason = false;
        for claim in claims {
            if self.is_rival(claim) {
                let is_first = self.reported.insert(claim.version.life);
                has_reason |= !is_first && replaced_by == Some(&claim.address);
            }
        }

        ensure!(replaced_by.is_none() || has_reason, "no rival at that address has contested its id");
        Ok(())
    }
}
