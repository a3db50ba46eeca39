//! Who is in the group: how claims change the table, how a new node finds the others, and how a group that was split heals.
//!
//! Only a node itself raises its version, so its word always outranks what others say about it. A restarted process goes far above its predecessor, and
//! if that one answers, the newcomer gives up.

use alloc::vec::Vec;

use bytes::Bytes;
use quorate_machine::{NodeId, OutboxOf, Rng, Time};

use crate::{
    claim::{Claim, Status},
    config::ADDRESS_BYTES_MAX,
    event::{Event, Refusal, Why},
    node::{Gossip, Presence},
    task::Task,
};

/// The ids from here on stand for addresses whose node is not known yet.
pub(crate) const FIRST_CONTACT: NodeId = NodeId(u64::MAX - 63);
/// How many addresses of each kind are kept to find the group again: those that the caller has given, and those of forgotten nodes.
const CONTACTS_MAX: usize = 32;
/// Higher numbers are nonsense: no node lives long enough to reach them.
const NUMBER_MAX: u64 = 1 << 60;
/// How far a new process goes above its predecessor's number. Later claims about the predecessor stay below.
const LIVES_APART: u64 = 1 << 20;

/// Keeps an address, if need be instead of another one, and returns its place.
fn remember(contacts: &mut Vec<Bytes>, address: Bytes, rng: &mut Rng) -> usize {
    if let Some(place) = contacts.iter().position(|known| *known == address) {
        return place;
    }
    if contacts.len() < CONTACTS_MAX {
        contacts.push(address);
        return contacts.len() - 1;
    }
    let place = usize::try_from(rng.below(CONTACTS_MAX as u64)).unwrap_or(0);
    contacts[place] = address;
    place
}

/// Another process with this node's id, which this one has taken for dead and overtaken.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Predecessor {
    life: u32,
    /// Until when it may object, because it was there first. Not at all if the others had already taken it for dead.
    until: Time,
}

/// Without the time, which belongs to one run.
impl core::hash::Hash for Predecessor {
    fn hash<H: core::hash::Hasher>(&self, state: &mut H) {
        self.life.hash(state);
    }
}

/// A node that is not up any more.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Gone {
    since: Time,
    /// The node that gets no answer from it.
    pub(crate) by: NodeId,
}

impl Gossip {
    pub(crate) fn join(&mut self, addresses: &[Bytes], out: &mut OutboxOf<Self>) -> Result<(), Refusal> {
        let is_long = |address: &Bytes| address.len() > ADDRESS_BYTES_MAX;
        if addresses.len() > CONTACTS_MAX || addresses.iter().any(is_long) {
            return Err(Refusal::Addresses);
        }
        for address in addresses {
            if *address != self.config.address {
                let place = remember(&mut self.contacts, address.clone(), &mut self.rng);
                self.ping_at(NodeId(FIRST_CONTACT.0 + place as u64), address.clone(), out);
            }
        }
        Ok(())
    }

    pub(crate) fn on_heal_due(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        self.agenda.add(now + self.config.heal_every, Task::Heal);
        self.forget_old(now);
        self.reach_out(out);
    }

    /// Tries a node that is gone, or a contact. If it lives after all, both sides learn of each other's members.
    pub(crate) fn reach_out(&mut self, out: &mut OutboxOf<Self>) {
        let contacts = self.contacts.len() + self.forgotten.len();
        let pick = usize::try_from(self.rng.below((self.gone.len() + contacts) as u64)).unwrap_or(0);
        if let Some(address) = self.contacts.iter().chain(&self.forgotten).nth(pick).cloned() {
            return self.ping_at(NodeId(FIRST_CONTACT.0 + pick as u64), address, out);
        }
        let gone = self.gone.keys().nth(pick - contacts.min(pick)).copied();
        if let Some(row) = gone.and_then(|id| self.table.get(id)).filter(|row| row.status == Status::Down) {
            self.ping_at(row.id, row.address.clone(), out);
        }
    }

    /// Hears a claim from `teller`. News is passed on; what a comparison of tables has shown is not, since others compare, too.
    pub(crate) fn hear(
        &mut self,
        now: Time,
        teller: NodeId,
        mut claim: Claim,
        is_news: bool,
        out: &mut OutboxOf<Self>,
    ) {
        let is_nonsense = claim.node >= FIRST_CONTACT
            || claim.version.number >= NUMBER_MAX
            || claim.address.len() > ADDRESS_BYTES_MAX;
        if is_nonsense {
            self.counters.nonsense += 1;
            return;
        }
        if claim.node == self.config.id {
            return self.hear_of_self(now, &claim, out);
        }
        let Some(row) = self.table.get(claim.node) else {
            return self.meet(now, teller, &claim, is_news, out);
        };
        let (version, status) = (row.version, row.status);
        if !claim.replaces(version, status) {
            if claim.version == version && claim.status == Status::Suspect && status == Status::Suspect {
                self.confirm(now, &claim);
            }
            return;
        }
        if !is_news && claim.status == Status::Down && status.is_live() {
            // After a split each side takes the other for down. Who lives shall have the time to say so.
            (claim.status, claim.by) = (Status::Suspect, teller);
            if !claim.replaces(version, status) {
                return;
            }
        }
        self.table.update(&claim);
        self.on_changed(now, &claim, Some((version.life, status)), out);
        self.note_news(now, teller, &claim, is_news || claim.status == Status::Suspect, out);
    }

    /// Hears of a node for the first time. If it is gone already, only news of that counts: otherwise every newcomer would remember the dead
    /// anew, and remind those who had forgotten them. Its address is kept: perhaps it is on the other side of a split.
    fn meet(&mut self, now: Time, teller: NodeId, claim: &Claim, is_news: bool, out: &mut OutboxOf<Self>) {
        if !is_news && !claim.status.is_live() {
            return self.remember_address(claim.status, &claim.address);
        }
        if self.table.len() >= self.config.members_max && !self.forget_one() {
            if !core::mem::replace(&mut self.is_full, true) {
                out.emit(Event::Full);
            }
            return;
        }
        self.is_full = false;
        self.table.insert(claim);
        self.on_changed(now, claim, None, out);
        self.note_news(now, teller, claim, is_news, out);
    }

    fn note_news(
        &mut self,
        now: Time,
        teller: NodeId,
        claim: &Claim,
        is_news: bool,
        out: &mut OutboxOf<Self>,
    ) {
        if is_news {
            self.spread(now, claim.node);
        }
        self.want_keys(now, teller, claim.node, out);
    }

    /// Tells the caller what has changed, and begins or ends what depends on it.
    fn on_changed(
        &mut self,
        now: Time,
        claim: &Claim,
        before: Option<(u32, Status)>,
        out: &mut OutboxOf<Self>,
    ) {
        let id = claim.node;
        let was_live = before.is_some_and(|(_, status)| status.is_live());
        let is_same = before.is_some_and(|(life, _)| life == claim.version.life);
        if was_live && !(is_same && claim.status.is_live()) {
            self.published.remove(&id);
            self.newest.retain(|known| *known != id);
            let why = match claim.status {
                _ if !is_same => Why::Restarted,
                Status::Left => Why::Left,
                Status::Up | Status::Suspect | Status::Down => Why::Silent { by: claim.by },
            };
            out.emit(Event::Gone { id, why });
        }
        if claim.status.is_live() && !(was_live && is_same) {
            self.gone.remove(&id);
            self.note_newest(id);
            if let Some(row) = self.table.get(id) {
                out.emit(Event::Up(row.member()));
            }
        }
        self.end_suspicion(id);
        if claim.status == Status::Suspect {
            self.suspect(now, claim);
        } else if !claim.status.is_live() && !self.gone.contains_key(&id) {
            self.gone.insert(id, Gone { since: now, by: claim.by });
        }
    }

    fn forget_old(&mut self, now: Time) {
        let old = self.gone.iter().filter(|(_, gone)| gone.since + self.config.forget_after <= now);
        for id in old.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.forget(id);
        }
    }

    fn forget_one(&mut self) -> bool {
        let oldest = self.gone.iter().min_by_key(|(_, gone)| gone.since).map(|(id, _)| *id);
        oldest.inspect(|id| self.forget(*id)).is_some()
    }

    /// Removes a node that is gone. Its address is kept: perhaps it was only the network that was gone.
    fn forget(&mut self, id: NodeId) {
        self.gone.remove(&id);
        self.rumours.drop(id);
        self.heard.remove(&id);
        if let Some((status, address)) = self.table.get(id).map(|row| (row.status, row.address.clone())) {
            self.remember_address(status, &address);
        }
        self.table.remove(id);
    }

    fn remember_address(&mut self, status: Status, address: &Bytes) {
        if status == Status::Down {
            remember(&mut self.forgotten, address.clone(), &mut self.rng);
        }
    }

    /// Objects to claims that this node is suspect or gone, and takes over from an earlier process with its id.
    fn hear_of_self(&mut self, now: Time, claim: &Claim, out: &mut OutboxOf<Self>) {
        let own = self.own();
        if !claim.replaces(own.version, own.status) || !matches!(self.presence, Presence::Here) {
            return;
        }
        let number = claim.version.number;
        if claim.version.life == own.version.life {
            self.counters.objections += 1;
            self.worsen(1);
            self.renew(now, number + 1, |_| {});
        } else if self.predecessor.is_some_and(|it| it.life == claim.version.life && now < it.until) {
            // This process has gone far above the number of the other one, which has answered: it lives, and was first.
            out.emit(Event::Replaced { by: claim.address.clone() });
            self.fall_silent(out);
        } else {
            self.overtake(now, claim);
        }
    }

    /// Goes far above the number of another process with this node's id. If that one lives, it hears of it and objects. If it does so too late,
    /// it was frozen, and has been replaced meanwhile: this process overtakes it once more, so that the other one gives way.
    fn overtake(&mut self, now: Time, claim: &Claim) {
        let life = claim.version.life;
        let is_late = self.predecessor.is_some_and(|it| it.life == life);
        let until = if claim.status.is_live() || is_late { now + self.longest_wait() } else { now };
        self.predecessor = Some(Predecessor { life, until });
        self.renew(now, claim.version.number + LIVES_APART, |_| {});
    }
}
