//! A command is rejected exactly if a rejection is due, by the model's own counts.

use std::sync::Arc;

use quorate_machine::{Effect, EffectOf, Tag};
use quorate_vclock::{
    Dot, VClock,
    broadcast::{Broadcast, Command, Content, Entry, Event, Origin, Record, Refusal},
};

use super::{History, Model, store::bytes};

impl Model {
    pub(super) fn on_command(
        &mut self,
        history: &mut History,
        tag: Tag,
        command: &Command,
        effects: &[EffectOf<Broadcast>],
    ) -> Result<(), String> {
        let refusal = match effects {
            [Effect::Emit(Event::Refused { command: returned, refusal, .. })] if returned == command => {
                Some(*refusal)
            }
            _ => None,
        };

        let content = match command {
            Command::Broadcast(payload) => Content::Payload(payload.clone()),
            Command::Admit(node) => Content::Admit(*node),
            Command::Remove(node) => Content::Remove(*node),
            Command::Compact { cut, state } => {
                check_outcome(command, refusal, &self.reasons_not_to_compact(history, cut, state))?;
                if refusal.is_none() {
                    self.check_snapshot(history, cut, state, effects)?;
                    self.compacting = Some(cut.clone());
                }
                return Ok(());
            }
        };

        let dot = Dot::new(self.origin, self.used + 1).expect("it is not 0");
        let entry = Arc::new(Entry { dot, after: self.store.delivered.clone(), payload: content });
        check_outcome(command, refusal, &self.reasons_not_to_send(&entry, refusal))?;
        if refusal.is_none() {
            self.used += 1;
            self.store.offer(&[Arc::clone(&entry)]);
            self.open.insert(tag, Arc::clone(&entry));
            history.insert(entry);
        }
        Ok(())
    }

    /// While the size of the store is uncertain, `refusal` decides whether it counts as full.
    fn reasons_not_to_send(&self, entry: &Entry, refusal: Option<Refusal>) -> Vec<Refusal> {
        let config = &self.config;
        let mut reasons = Vec::new();
        if self.reported.has_impostor {
            reasons.push(Refusal::Impostor);
        }
        if !self.members.contains(&config.id) {
            reasons.push(Refusal::NotMember);
        }
        if self.used == 0 && self.store.delivered.len() >= config.origins_max {
            reasons.push(Refusal::TooManyOrigins { max: config.origins_max });
        }

        match &entry.payload {
            Content::Payload(payload) if payload.len() > config.payload_bytes_max => {
                reasons.push(Refusal::TooLong { bytes: payload.len(), max: config.payload_bytes_max });
            }
            Content::Admit(node)
                if !self.members.contains(node) && self.members.len() >= config.members_max =>
            {
                reasons.push(Refusal::TooManyMembers { max: config.members_max });
            }
            // The window and the store do not apply to the first removal of a member.
            Content::Remove(node) if self.members.contains(node) && !self.is_open(&entry.payload) => {
                return reasons;
            }
            _ => {}
        }

        let settled = self.reported.stable.get(&self.origin).max(self.store.base.get(&self.origin));
        if self.used.saturating_sub(settled) >= config.window_max {
            reasons.push(Refusal::Window { max: config.window_max });
        }

        let size =
            if refusal == Some(Refusal::Full) { self.store.bytes_max() } else { self.store.bytes_min() };
        if size - self.store.waiting_bytes() + bytes(entry) > config.store_bytes_max / 2 {
            reasons.push(Refusal::Full);
        }
        reasons
    }

    fn is_open(&self, content: &Content) -> bool {
        self.open.values().any(|entry| entry.payload == *content)
    }

    fn reasons_not_to_compact(&self, history: &History, cut: &VClock<Origin>, state: &[u8]) -> Vec<Refusal> {
        let mut reasons = Vec::new();
        let max = self.config.snapshot_bytes_max;
        if state.len() > max {
            reasons.push(Refusal::TooLong { bytes: state.len(), max });
        }
        if self.store.is_writing_snapshot() {
            reasons.push(Refusal::Busy);
        }

        // The snapshot on disk may have membership changes that the application's cut lacks.
        let mut joined = cut.clone();
        joined.merge(&self.store.cut);
        let is_closed = history.is_closed(&joined);
        if !is_closed || !cut.descends(&self.compacted) || !self.store.delivered.descends(cut) {
            reasons.push(Refusal::NotACut);
        }
        reasons
    }

    /// The snapshot claims no payload that the state lacks, and has the members of its cut.
    fn check_snapshot(
        &self,
        history: &History,
        cut: &VClock<Origin>,
        state: &[u8],
        effects: &[EffectOf<Broadcast>],
    ) -> Result<(), String> {
        let [Effect::Persist { record: Record::Snapshot { snapshot, .. }, .. }] = effects else {
            return Err(format!("a compaction has the effects {effects:?}"));
        };

        let has_same_payloads =
            snapshot.cut.descends(cut) && history.payloads_between(cut, &snapshot.cut).is_empty();
        let members = history.members(&self.config.founders, &snapshot.cut);
        if !has_same_payloads || snapshot.state != state || !snapshot.members.iter().eq(members) {
            return Err(format!("{snapshot:?} is not the state at {cut:?}"));
        }
        Ok(())
    }
}

/// If there are several reasons, a rejection may name any of them.
fn check_outcome(command: &Command, refusal: Option<Refusal>, reasons: &[Refusal]) -> Result<(), String> {
    match refusal {
        Some(refusal) if !reasons.contains(&refusal) => {
            Err(format!("{command:?} is rejected as {refusal:?}, but only {reasons:?} are due"))
        }
        None if !reasons.is_empty() => Err(format!("{command:?} is accepted despite {reasons:?}")),
        Some(_) | None => Ok(()),
    }
}
