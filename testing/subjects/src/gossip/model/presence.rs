//! What a process says about itself: refutations, its leave, and its end.

use std::collections::BTreeSet;

use quorate_gossip::{
    Config, Event,
    message::{Body, Incarnation, Status, Update},
};
use quorate_machine::{Effect, Tag, Time};

use super::{Check, Members, Step};

#[derive(Clone, Debug)]
struct Leave {
    tag: Tag,
    due: Time,
    /// The version number with which it began.
    number: u64,
    /// The numbers of the unacknowledged pings since then.
    pings: BTreeSet<u64>,
    missing_acks: usize,
    /// Whether a member that stays has acknowledged it.
    has_witness: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Presence {
    config: Config,
    version: Incarnation,
    /// The `Leave` that is in progress.
    leave: Option<Leave>,
    has_stopped: bool,
}

impl Presence {
    pub(super) const fn new(config: Config, life: u32) -> Self {
        Self { config, version: Incarnation { number: 0, life }, leave: None, has_stopped: false }
    }

    /// Whether the process has completed its leave, or was replaced.
    pub(super) const fn has_stopped(&self) -> bool {
        self.has_stopped
    }

    pub(super) const fn accepts_commands(&self) -> bool {
        !self.has_stopped && self.leave.is_none()
    }

    pub(super) fn leave_tag(&self) -> Option<Tag> {
        self.leave.as_ref().map(|leave| leave.tag)
    }

    pub(super) fn is_leave_overdue(&self, now: Time) -> bool {
        self.leave.as_ref().is_some_and(|leave| now >= leave.due)
    }

    pub(super) fn begin_leave(&mut self, now: Time, tag: Tag, members: &Members) {
        self.leave = Some(Leave {
            tag,
            due: now + self.config.probe_every,
            number: self.version.number,
            pings: BTreeSet::new(),
            missing_acks: members.count().min(3),
            has_witness: false,
        });
    }

    pub(super) fn end_leave(&mut self, now: Time, members: &Members) -> Check {
        let Some(leave) = self.leave.take() else { return Ok(()) };
        let is_acknowledged = leave.missing_acks == 0 && (leave.has_witness || members.count() == 0);
        ensure!(is_acknowledged || now >= leave.due, "its leave ends too early: {leave:?}");
        self.has_stopped = true;
        Ok(())
    }

    /// `version` is the one that the process has chosen in this step.
    pub(super) fn on_step(&mut self, step: &Step<'_>, members: &Members, version: Incarnation) -> Check {
        ensure!(
            version >= self.version && version.life == self.version.life,
            "its version is now {version:?}"
        );
        self.version = version;

        for effect in step.effects {
            let is_outcome = matches!(effect, Effect::Emit(Event::Done { .. }));
            ensure!(!self.has_stopped || is_outcome, "it acts after it was replaced");
            match effect {
                Effect::Send { message, .. } => self.check_own_update(&message.sender)?,
                Effect::Emit(Event::Replaced { .. }) => self.on_replaced()?,
                _ => {}
            }
        }

        if let Some(leave) = &mut self.leave {
            leave.count_acks(step, members);
        }
        self.check_refutation(step)
    }

    fn check_own_update(&self, update: &Update) -> Check {
        let status = if self.leave.is_some() { Status::Left } else { Status::Up };
        let is_own = update.node == self.config.id && update.address == self.config.address;
        let has_version = update.version.life == self.version.life && update.version <= self.version;
        ensure!(is_own && has_version && update.status == status, "it describes itself as {update:?}");

        // It may still announce earlier writes, and the end of its join.
        if let Some(leave) = &self.leave {
            ensure!(
                update.version.number <= leave.number.max(update.keys) + 1,
                "it contests its id while it leaves"
            );
        }
        Ok(())
    }

    fn on_replaced(&mut self) -> Check {
        ensure!(self.leave.is_none(), "it is replaced while it leaves, so its leave has no outcome");
        self.has_stopped = true;
        Ok(())
    }

    /// A process that stays overrides every update about its id that another node sends it.
    fn check_refutation(&self, step: &Step<'_>) -> Check {
        let Some(message) = step.received() else { return Ok(()) };
        if !self.accepts_commands() || message.sender.node == self.config.id {
            return Ok(());
        }

        for update in message.updates.iter().filter(|update| update.node == self.config.id) {
            ensure!(
                (update.version, update.status) <= (self.version, Status::Up),
                "it does not refute {update:?}"
            );
        }
        Ok(())
    }
}

impl Leave {
    fn count_acks(&mut self, step: &Step<'_>, members: &Members) {
        for (_, message) in step.sent() {
            if let Body::Ping(number) = message.body {
                self.pings.insert(number);
            }
        }

        let Some(message) = step.received() else { return };
        let Body::Ack(number) = message.body else { return };
        let Some(sender) = members.row(message.sender.node) else { return };
        if self.pings.remove(&number) {
            self.missing_acks = self.missing_acks.saturating_sub(1);
            self.has_witness |= sender.status != Status::Left;
        }
    }
}
