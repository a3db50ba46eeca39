//! A reference model of one process, for the simulation and the hostile search. It follows the inputs and records
//! of the process, and derives from them what the process must deliver, report and reject.
#![allow(clippy::wildcard_enum_match_arm, reason = "a rule looks only at the effects that it is about")]

mod commands;
mod history;
mod store;

use std::{collections::BTreeMap, sync::Arc};

use quorate_machine::{Effect, EffectOf, Input, InputOf, NodeId, Tag};
use quorate_vclock::{
    Dot, VClock,
    broadcast::{Broadcast, Config, Counters, Entry, Event, Image, Message, Origin, Record},
};

pub(crate) use self::history::History;
use self::{history::is_cause, store::Store};

pub(crate) struct Model {
    config: Config,
    origin: Origin,
    store: Store,
    /// The members after the messages that the store can deliver.
    members: Vec<NodeId>,
    /// The greatest counter that this origin has used, as far as the process can know.
    used: u64,
    /// The accepted messages of this process that are not `Done` yet.
    open: BTreeMap<Tag, Arc<Entry>>,
    /// The cut of the latest snapshot, as the application knows it.
    compacted: VClock<Origin>,
    /// The cut that the application gave for the snapshot that is being written.
    compacting: Option<VClock<Origin>>,
    /// All messages that the digests of each peer have named.
    acknowledged: BTreeMap<NodeId, VClock<Origin>>,
    /// What the events have reported so far.
    reported: Reported,
    /// The counters after the previous step.
    counters: Counters,
}

#[derive(Default)]
struct Reported {
    delivered: VClock<Origin>,
    stable: VClock<Origin>,
    /// `None` until the first wake.
    members: Option<Vec<NodeId>>,
    has_impostor: bool,
}

impl Model {
    /// The model of a process that starts from this disk. It takes `birth` if the disk is empty.
    pub(crate) fn new(config: Config, birth: u64, disk: &Image, history: &History) -> Self {
        let origin = disk.origin().unwrap_or(Origin { node: config.id, birth });
        let store = Store::new(disk);
        let own = disk.entries().filter(|entry| entry.dot.actor == origin);
        let used = own.map(|entry| entry.dot.counter.get()).fold(store.cut.get(&origin), u64::max);

        Self {
            origin,
            members: history.members(&config.founders, &store.delivered),
            used,
            open: BTreeMap::new(),
            compacted: store.cut.clone(),
            compacting: None,
            acknowledged: BTreeMap::new(),
            reported: Reported::default(),
            counters: Counters::default(),
            store,
            config,
        }
    }

    /// Whether this process knows of every message of its origin in the clock.
    pub(crate) fn has_used(&self, clock: &VClock<Origin>) -> bool {
        clock.get(&self.origin) <= self.used
    }

    pub(crate) const fn has_impostor(&self) -> bool {
        self.reported.has_impostor
    }

    /// Follows one step, and checks its effects and the state of the machine after it.
    pub(crate) fn step(
        &mut self,
        history: &mut History,
        input: &InputOf<Broadcast>,
        effects: &[EffectOf<Broadcast>],
        machine: &Broadcast,
    ) -> Result<(), String> {
        match input {
            Input::Submit { tag, command } => self.on_command(history, *tag, command, effects)?,
            Input::Receive { from, message } => {
                self.on_message(*from, message, effects, machine.counters())?;
            }
            Input::Persisted(ticket) => {
                self.store.confirm(*ticket)?;
                self.members = history.members(&self.config.founders, &self.store.delivered);
            }
            Input::Wake => self.store.flush(),
        }
        self.counters = machine.counters();

        for effect in effects {
            match effect {
                Effect::Persist { ticket, record } => {
                    if let Record::Entries(entries) = record {
                        history.check_genuine(entries)?;
                        self.check_permitted(entries)?;
                    }
                    self.store.write(*ticket, record);
                }
                Effect::Emit(event) => self.on_event(history, event)?,
                Effect::Send { .. } => {}
            }
        }

        // Most steps only exchange digests.
        let has_only_sent = effects.iter().all(|effect| matches!(effect, Effect::Send { .. }));
        if has_only_sent && !matches!(input, Input::Persisted(_)) {
            return Ok(());
        }
        self.check_state(history, machine)
    }

    fn on_message(
        &mut self,
        from: NodeId,
        message: &Message,
        effects: &[EffectOf<Broadcast>],
        counters: Counters,
    ) -> Result<(), String> {
        if self.reported.members.is_none() {
            return Ok(());
        }
        if counters.non_members > self.counters.non_members && self.members.contains(&from) {
            return Err(format!("the member {from} is ignored"));
        }

        if let Message::Digest { delivered, .. } = message {
            self.acknowledged.entry(from).or_default().merge(delivered);
        }
        if let Message::Data { entries } = message {
            self.store.offer(entries);
            self.store.permit(entries, &self.config);
            let has_capacity = self.store.bytes_max() <= self.config.store_bytes_max / 2;
            if counters.full > self.counters.full && has_capacity {
                return Err(format!("a message is dropped at {} bytes", self.store.bytes_max()));
            }
        }

        // Requests are counted too, but do not mean that the message was ignored.
        let is_ignored = Counters { wants: counters.wants, ..self.counters } != counters;
        let is_due = !self.reported.has_impostor && !self.has_used(&revealed(message));
        let is_reported = effects.iter().any(|effect| matches!(effect, Effect::Emit(Event::Impostor { .. })));
        if is_reported && !is_due {
            return Err(format!("{message:?} is no sign of an impostor"));
        }
        if is_due && !is_ignored && !is_reported {
            return Err(format!("{message:?} reveals an impostor, since {} messages were sent", self.used));
        }
        Ok(())
    }

    /// The process writes only its own messages, and those that were within the limits of its store.
    fn check_permitted(&mut self, entries: &[Arc<Entry>]) -> Result<(), String> {
        for Entry { dot, .. } in entries.iter().map(Arc::as_ref) {
            let is_permitted = self.store.permitted.remove(dot);
            if !is_permitted && !self.open.values().any(|own| own.dot == *dot) {
                return Err(format!("{dot} is accepted beyond the limits of the store"));
            }
        }
        Ok(())
    }

    fn on_event(&mut self, history: &History, event: &Event) -> Result<(), String> {
        match event {
            Event::Delivered { entries, delivered } => self.on_delivered(history, entries, delivered)?,
            Event::Restored { snapshot } => {
                self.reported.delivered.clone_from(&snapshot.cut);
                self.compacted.clone_from(&snapshot.cut);
            }
            Event::Members { members } => self.reported.members = Some(members.clone()),
            Event::Stable { clock } => self.on_stable(clock)?,
            Event::Done { tag, dot } => {
                let accepted = self.open.remove(tag).map(|entry| entry.dot);
                if accepted != Some(*dot) || !self.store.holds(dot) {
                    return Err(format!("{dot} is done, but it is not on disk or not {accepted:?}"));
                }
            }
            Event::Compacted { .. } => {
                self.compacted = self.compacting.take().ok_or("no snapshot was accepted")?;
            }
            Event::Impostor { .. } => self.reported.has_impostor = true,
            Event::Refused { .. } => {}
        }
        Ok(())
    }

    /// The clock of a delivery has exactly the payloads so far, so it is a correct cut for the application's state.
    fn on_delivered(
        &mut self,
        history: &History,
        entries: &[Arc<Entry>],
        delivered: &VClock<Origin>,
    ) -> Result<(), String> {
        history.check_genuine(entries)?;
        for (at, entry) in entries.iter().enumerate() {
            if let Some(cause) = entries[at..].iter().find(|later| is_cause(&later.dot, entry)) {
                return Err(format!("{} is delivered before {}", entry.dot, cause.dot));
            }
        }

        let mut dots: Vec<Dot<Origin>> = entries.iter().map(|entry| entry.dot).collect();
        dots.sort();
        let before = &self.reported.delivered;
        if !delivered.descends(before) || dots != history.payloads_between(before, delivered) {
            return Err(format!("{dots:?} do not lead from {before:?} to {delivered:?}"));
        }

        self.reported.delivered.clone_from(delivered);
        Ok(())
    }

    /// A message becomes stable only when every member has acknowledged it.
    fn on_stable(&mut self, clock: &VClock<Origin>) -> Result<(), String> {
        for member in self.reported.members.iter().flatten() {
            let has = if *member == self.config.id {
                Some(&self.store.delivered)
            } else {
                self.acknowledged.get(member)
            };
            for range in clock.diff(&self.reported.stable) {
                if has.is_none_or(|has| has.get(range.actor) < range.last.get()) {
                    return Err(format!("{clock:?} is stable, but {member} has {has:?}"));
                }
            }
        }

        self.reported.stable.clone_from(clock);
        Ok(())
    }

    fn check_state(&self, history: &History, machine: &Broadcast) -> Result<(), String> {
        let status = machine.status();
        self.store.check(&status)?;
        if status.members != self.members {
            return Err(format!("the members are {:?}, not {:?}", status.members, self.members));
        }
        if status.stable != self.reported.stable {
            return Err(format!(
                "{:?} is stable, but {:?} was reported",
                status.stable, self.reported.stable
            ));
        }

        let Some(members) = &self.reported.members else { return Ok(()) };
        if *members != self.members {
            return Err(format!("the members were reported as {members:?}, not {:?}", self.members));
        }
        let withheld = history.payloads_between(&self.reported.delivered, &self.store.delivered);
        if !withheld.is_empty() {
            return Err(format!("{withheld:?} are on disk with their causes, but were not delivered"));
        }
        Ok(())
    }
}

/// The messages whose existence a peer's message proves.
fn revealed(message: &Message) -> VClock<Origin> {
    match message {
        Message::Data { entries } => entries.iter().map(|entry| entry.dot).collect(),
        Message::Digest { delivered, .. } => delivered.clone(),
        Message::Snapshot { snapshot, .. } => snapshot.cut.clone(),
    }
}
