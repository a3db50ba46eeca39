//! The member table: the newest update about each node, and the events that must report its changes.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use quorate_gossip::{
    Config, Event, Gossip, Member, Summary, Why,
    message::{Body, Status, Update},
};
use quorate_machine::{NodeId, Time};

use super::{Check, Step};

/// A larger table is compared row by row only in the steps that change it.
const SMALL_TABLE: usize = 8;
/// With fewer other members, a suspicion has the minimum timeout even without confirmations.
pub(in crate::gossip) const CONFIRMING_GROUP_MIN: usize = 5;

/// The membership events of a step that the model has not explained yet.
type Events<'a> = VecDeque<&'a Event>;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    /// A recent update: gossip, the sender's own, or one that a probe has verified.
    Update,
    /// A row of another member's table, which can be of any age.
    Table,
}

#[derive(Clone, Debug)]
struct Live {
    update: Update,
    /// How many `Up` events preceded that of this member.
    admission: u64,
    /// When it got its version and status.
    since: Time,
    /// The first ping since then.
    pinged_at: Option<Time>,
    /// The other nodes that are said to suspect this version.
    suspected_by: BTreeSet<NodeId>,
    /// The nodes that are said to have declared this version dead.
    declared_by: Vec<NodeId>,
}

#[derive(Clone, Debug)]
struct Departed {
    update: Update,
    since: Time,
}

#[derive(Clone, Debug)]
pub(super) struct Members {
    config: Config,
    suspicion_min: Duration,
    live: BTreeMap<NodeId, Live>,
    departed: BTreeMap<NodeId, Departed>,
    /// The addresses of the dead nodes that it has forgotten, or knows only from the tables of others.
    unlisted_dead: BTreeSet<Bytes>,
    admissions: u64,
    suspects: usize,
    has_reported_full: bool,
    /// The old and the new update of each row that the current step has changed.
    changes: Vec<Update>,
    /// The nodes that the current step has forgotten.
    forgotten: Vec<NodeId>,
    /// Whether the current step has applied an update that an indirect probe has verified.
    has_verified: bool,
}

fn member(update: &Update) -> Member {
    Member { id: update.node, address: update.address.clone(), life: update.version.life }
}

/// The highest 64 ids are reserved, and no process reaches such a version.
const fn is_valid(update: &Update) -> bool {
    update.node.0 <= u64::MAX - 64 && update.version.number < 1 << 60 && update.address.len() <= 260
}

fn is_same_process(one: &Update, other: &Update) -> bool {
    one.version.life == other.version.life && one.address == other.address
}

fn expect(events: &mut Events<'_>, expected: &Event) -> Check {
    let event = events.pop_front();
    ensure!(event == Some(expected), "it reports {event:?} instead of {expected:?}");
    Ok(())
}

impl Members {
    pub(super) const fn new(config: Config, suspicion_min: Duration) -> Self {
        Self {
            config,
            suspicion_min,
            live: BTreeMap::new(),
            departed: BTreeMap::new(),
            unlisted_dead: BTreeSet::new(),
            admissions: 0,
            suspects: 0,
            has_reported_full: false,
            changes: Vec::new(),
            forgotten: Vec::new(),
            has_verified: false,
        }
    }

    /// The update about a member that is up or suspect.
    pub(super) fn live(&self, id: NodeId) -> Option<&Update> {
        Some(&self.live.get(&id)?.update)
    }

    /// The latest update about a node that was up or suspect at some point of the current step.
    pub(super) fn live_during_step(&self, id: NodeId) -> Option<&Update> {
        self.live(id)
            .or_else(|| self.changes.iter().rfind(|update| update.node == id && update.status.is_live()))
    }

    /// The update about a live or departed node.
    pub(super) fn row(&self, id: NodeId) -> Option<&Update> {
        self.live(id).or_else(|| Some(&self.departed.get(&id)?.update))
    }

    /// The addresses of the dead nodes, which may only be behind a partition.
    pub(super) fn lost_addresses(&self) -> impl Iterator<Item = &Bytes> {
        let dead = self.departed.values().filter(|departed| departed.update.status == Status::Down);
        self.unlisted_dead.iter().chain(dead.map(|departed| &departed.update.address))
    }

    pub(super) fn has_live_address(&self, address: &Bytes) -> bool {
        self.live.values().any(|live| live.update.address == *address)
    }

    pub(super) fn count(&self) -> usize {
        self.live.len()
    }

    /// Each suspect, and when its suspicion began.
    pub(super) fn suspected_since(&self) -> impl Iterator<Item = (NodeId, Time)> {
        let suspects = self.live.values().filter(|live| live.update.status == Status::Suspect);
        suspects.take(self.suspects).map(|live| (live.update.node, live.since))
    }

    /// The number of `Up` events so far.
    pub(super) const fn admissions(&self) -> u64 {
        self.admissions
    }

    /// The members that have been up ever since [`admissions`](Self::admissions) had this value.
    pub(super) fn up_since(&self, admissions: u64) -> impl Iterator<Item = NodeId> {
        self.live.values().filter(move |live| live.admission < admissions).map(|live| live.update.node)
    }

    pub(super) fn changed(&self) -> impl Iterator<Item = NodeId> {
        self.changes.iter().map(|update| update.node)
    }

    pub(super) fn forgotten(&self) -> &[NodeId] {
        &self.forgotten
    }

    /// Whether the sender of this step's message had a row when its body was handled. If it has departed, the node that
    /// its response has verified can have taken that row since.
    pub(super) fn knew_sender(&self, sender: NodeId) -> bool {
        self.row(sender).is_some() || self.has_verified
    }

    /// Explains each membership event. `verified` is an update whose indirect probe this step's message answers, and
    /// `remembered` is the number of departed nodes that the process reports.
    pub(super) fn on_step(&mut self, step: &Step<'_>, verified: Option<Update>, remembered: usize) -> Check {
        self.changes.clear();
        self.forgotten.clear();
        self.has_verified = false;
        let is_relevant = |event: &&Event| {
            matches!(event, Event::Up(_) | Event::Gone { .. } | Event::Full | Event::Replaced { .. })
        };
        let mut events: Events<'_> = step.events().filter(is_relevant).collect();

        if step.is_wake() {
            self.explain_verdicts(step.now, &mut events)?;
            self.forget_expired(step.now, remembered);
        } else {
            self.on_message(step, verified, &mut events)?;
        }

        events.retain(|event| !matches!(event, Event::Replaced { .. }));
        ensure!(events.is_empty(), "it has no reason for {events:?}");
        Ok(())
    }

    fn on_message(&mut self, step: &Step<'_>, verified: Option<Update>, events: &mut Events<'_>) -> Check {
        let Some(message) = step.received() else { return Ok(()) };
        if message.sender.node == self.config.id {
            return Ok(());
        }

        self.apply(step.now, &message.sender, Source::Update, events)?;
        let source = if matches!(message.body, Body::Synced { .. }) { Source::Table } else { Source::Update };
        for update in &message.updates {
            if update.node != self.config.id {
                self.apply(step.now, update, source, events)?;
            } else if matches!(events.front(), Some(Event::Replaced { .. })) {
                return Ok(());
            }
        }

        match verified {
            Some(update) if self.row(message.sender.node).is_some() => {
                self.has_verified = true;
                self.apply(step.now, &update, Source::Update, events)
            }
            _ => Ok(()),
        }
    }

    fn apply(&mut self, now: Time, update: &Update, source: Source, events: &mut Events<'_>) -> Check {
        if !is_valid(update) {
            return Ok(());
        }

        if let Some(row) = self.row(update.node) {
            if (update.version, update.status) <= (row.version, row.status) {
                self.note_suspicion(update);
                return Ok(());
            }
        } else if !update.status.is_live() && source == Source::Table {
            self.keep_address(update);
            return Ok(()); // such departures would otherwise circulate forever
        } else if !update.status.is_live() && update.address == self.config.address {
            return Ok(()); // the previous owner of its address
        } else if self.live.len() + 1 >= self.config.members_max {
            if !self.has_reported_full {
                expect(events, &Event::Full)?;
            }
            self.has_reported_full = true;
            return Ok(());
        }

        let is_member = self.live(update.node).is_some_and(|row| is_same_process(row, update));
        match update.status {
            Status::Down if is_member => self.on_verdict(now, update, events),
            Status::Suspect if !is_member => Ok(()),
            // The process may choose to probe it first.
            Status::Up
                if !is_member && source == Source::Table && !events.contains(&&Event::Up(member(update))) =>
            {
                Ok(())
            }
            _ => self.replace(now, update, events),
        }
    }

    /// Another node's verdict makes a member a suspect. The process may also accept it immediately.
    fn on_verdict(&mut self, now: Time, verdict: &Update, events: &mut Events<'_>) -> Check {
        let row = &self.live[&verdict.node].update;
        if row.version != verdict.version || row.status != Status::Suspect {
            self.replace(now, &Update { status: Status::Suspect, ..verdict.clone() }, events)?;
        }
        if let Some(live) = self.live.get_mut(&verdict.node) {
            live.declared_by.push(verdict.by);
        }

        match events.front() {
            Some(Event::Gone { id, why: Why::Silent { .. } }) if *id == verdict.node => {
                self.declare_dead(now, verdict, events)
            }
            _ => Ok(()),
        }
    }

    fn explain_verdicts(&mut self, now: Time, events: &mut Events<'_>) -> Check {
        while let Some(&&Event::Gone { id, why: Why::Silent { by } }) = events.front() {
            let Some(row) = self.live(id) else { break };
            self.declare_dead(now, &Update { status: Status::Down, by, ..row.clone() }, events)?;
        }
        Ok(())
    }

    fn declare_dead(&mut self, now: Time, verdict: &Update, events: &mut Events<'_>) -> Check {
        let Update { node, by, .. } = *verdict;
        let live = &self.live[&node];
        let has_ignored_ping = live.pinged_at.is_some_and(|at| now.since(at) >= self.config.probe_timeout);
        ensure!(live.update.status == Status::Suspect, "{node} is declared dead, but was no suspect");
        ensure!(has_ignored_ping, "{node} is declared dead, but this version has ignored no ping");

        if !live.declared_by.contains(&by) {
            ensure!(by == self.config.id, "{by} has not declared {node} dead");
            ensure!(
                now.since(live.since) >= self.time_to_refute(live),
                "{node} had too little time to refute"
            );
        }
        self.replace(now, verdict, events)
    }

    fn note_suspicion(&mut self, update: &Update) {
        let Some(live) = self.live.get_mut(&update.node) else { return };
        let is_current = update.status == Status::Suspect && update.version == live.update.version;
        if is_current && update.by != self.config.id {
            live.suspected_by.insert(update.by);
        }
    }

    /// A lower bound of Lifeguard's timeout. It assumes that a probe of the process itself has failed too.
    fn time_to_refute(&self, suspect: &Live) -> Duration {
        if self.live.len() < CONFIRMING_GROUP_MIN {
            return self.suspicion_min;
        }

        match suspect.suspected_by.len() {
            0 => self.suspicion_min * 6,
            1 => self.suspicion_min * 7 / 2,
            2 => self.suspicion_min * 2,
            _ => self.suspicion_min,
        }
    }

    /// Changes a row, and requires the events that report the change.
    fn replace(&mut self, now: Time, update: &Update, events: &mut Events<'_>) -> Check {
        let id = update.node;
        match self.row(id) {
            Some(old) => self.changes.push(old.clone()),
            None => self.make_space(),
        }
        self.changes.push(update.clone());

        let mut admission = self.admissions;
        if let Some(old) = self.live.remove(&id) {
            self.suspects -= usize::from(old.update.status == Status::Suspect);
            let gone = |why| Event::Gone { id, why };
            match update.status {
                _ if !is_same_process(&old.update, update) => expect(events, &gone(Why::Restarted))?,
                Status::Left => expect(events, &gone(Why::Left))?,
                Status::Down => expect(events, &gone(Why::Silent { by: update.by }))?,
                Status::Up | Status::Suspect => admission = old.admission,
            }
        }

        let departed = self.departed.remove(&id);
        if !update.status.is_live() {
            let since = departed.map_or(now, |departed| departed.since);
            self.departed.insert(id, Departed { update: update.clone(), since });
            return Ok(());
        }

        if admission == self.admissions {
            expect(events, &Event::Up(member(update)))?;
            self.admissions += 1;
        }
        self.suspects += usize::from(update.status == Status::Suspect);

        let live = Live {
            update: update.clone(),
            admission,
            since: now,
            pinged_at: None,
            suspected_by: BTreeSet::new(),
            declared_by: Vec::new(),
        };
        self.live.insert(id, live);
        self.note_suspicion(update);
        Ok(())
    }

    /// A table at its limit forgets the oldest departure.
    fn make_space(&mut self) {
        self.has_reported_full = false;
        if 1 + self.live.len() + self.departed.len() < self.config.members_max {
            return;
        }
        if let Some(oldest) = self.departed.values().min_by_key(|departed| departed.since) {
            self.forget(oldest.update.node);
        }
    }

    /// A departure may be forgotten after `forget_after`, and must be at most `heal_every` later.
    fn forget_expired(&mut self, now: Time, remembered: usize) {
        let mut age = self.config.forget_after;
        if remembered == self.departed.len() {
            age += self.config.heal_every;
        }
        if now.since(Time::ZERO) < age {
            return;
        }

        let expired = self.departed.values().filter(|departed| now.since(departed.since) >= age);
        let expired: Vec<_> = expired.map(|departed| departed.update.node).collect();
        for id in expired {
            self.forget(id);
        }
    }

    fn forget(&mut self, id: NodeId) {
        if let Some(departed) = self.departed.remove(&id) {
            self.keep_address(&departed.update);
            self.changes.push(departed.update);
            self.forgotten.push(id);
        }
    }

    fn keep_address(&mut self, departure: &Update) {
        if departure.status == Status::Down {
            self.unlisted_dead.insert(departure.address.clone());
        }
    }

    /// Applies a suspicion that the process has raised itself.
    pub(super) fn suspect(&mut self, now: Time, id: NodeId) -> Check {
        let update = Update { status: Status::Suspect, by: self.config.id, ..self.live[&id].update.clone() };
        self.replace(now, &update, &mut Events::new())
    }

    pub(super) fn note_ping(&mut self, now: Time, id: NodeId) {
        if let Some(live) = self.live.get_mut(&id) {
            live.pinged_at.get_or_insert(now);
        }
    }

    /// The process passes on only what its table says, and a gossiped verdict keeps its author.
    pub(super) fn check_sent(&self, step: &Step<'_>) -> Check {
        for (_, message) in step.sent() {
            let is_table = matches!(message.body, Body::Synced { .. });
            for update in message.updates.iter().filter(|update| update.node != self.config.id) {
                let is_source = |row: &Update| {
                    let has_author = update.by == row.by || (is_table && update.by == self.config.id);
                    (row.node, row.version, row.status, row.keys)
                        == (update.node, update.version, update.status, update.keys)
                        && row.address == update.address
                        && (update.status != Status::Down || has_author)
                };
                let row = self.row(update.node);
                let is_known = row.is_some_and(is_source) || self.changes.iter().any(is_source);
                ensure!(is_known, "it sends {update:?}, but knows {row:?}");
            }
        }
        Ok(())
    }

    pub(super) fn compare(&self, gossip: &Gossip, summary: &Summary) -> Check {
        ensure!(
            summary.live == self.live.len(),
            "it counts {} members, not {}",
            summary.live,
            self.live.len()
        );
        ensure!(
            summary.suspects == self.suspects,
            "it counts {} suspects, not {}",
            summary.suspects,
            self.suspects
        );
        ensure!(
            summary.gone == self.departed.len(),
            "it counts {} departures of {:?}",
            summary.gone,
            self.departed
        );
        for id in self.changed().chain([self.config.id]) {
            let expected = self.live.get(&id).map(|live| member(&live.update));
            ensure!(gossip.member(id) == expected, "`member` differs from the events for {id}");
        }
        if self.changes.is_empty() && summary.live + summary.gone > SMALL_TABLE {
            return Ok(());
        }

        let mut members: Vec<_> = gossip.peers().collect();
        members.sort_unstable_by_key(|member| member.id);
        let rows = || self.live.values().map(|live| &live.update);
        let expected = rows().map(|row| (row.node, row.version.life, &row.address));
        let listed = members.iter().map(|member| (member.id, member.life, &member.address));
        ensure!(listed.eq(expected), "`peers` differs from the events: {members:?}");

        let suspects = rows().filter(|row| row.status == Status::Suspect).take(self.suspects);
        ensure!(gossip.suspects().eq(suspects.map(member)), "`suspects` differs from the suspicions");
        Ok(())
    }
}
