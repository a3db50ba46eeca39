//! Who is in the group: how a new node finds the others, how claims change the table, and when a node that is gone is forgotten.

use alloc::vec::Vec;

use bytes::Bytes;
use quorate_machine::{NodeId, OutboxOf, Rng, Time};

use crate::{
    claim::{Claim, Status},
    config::ADDRESS_BYTES_MAX,
    event::{Event, Refusal, Why},
    node::Gossip,
    published::Published,
};

/// The ids from here on stand for addresses whose node is not known yet.
pub(crate) const FIRST_CONTACT: NodeId = NodeId(u64::MAX - 63);
/// How many addresses of each kind are kept to find the group again: those that the caller has given, and those of forgotten nodes.
pub(crate) const CONTACTS_MAX: usize = 32;
/// Higher numbers are nonsense: no node lives long enough to reach them.
const NUMBER_MAX: u64 = 1 << 60;

/// Keeps an address as the latest one, if need be instead of a random other one.
fn remember(contacts: &mut Vec<Bytes>, address: Bytes, rng: &mut Rng) {
    contacts.retain(|known| *known != address);
    if contacts.len() == CONTACTS_MAX {
        contacts.remove(usize::try_from(rng.below(CONTACTS_MAX as u64)).unwrap_or(0));
    }
    contacts.push(address);
}

/// A node that is not up any more.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Gone {
    pub(crate) since: Time,
    /// The node that gets no answer from it.
    pub(crate) by: NodeId,
}

impl Gossip {
    pub(crate) fn join(&mut self, addresses: &[Bytes], out: &mut OutboxOf<Self>) -> Result<(), Refusal> {
        let is_long = |address: &Bytes| address.len() > ADDRESS_BYTES_MAX;
        if addresses.len() > CONTACTS_MAX || addresses.iter().any(is_long) {
            return Err(Refusal::Addresses);
        }
        for (nth, address) in (0..).zip(addresses) {
            if *address != self.config.address {
                remember(&mut self.contacts, address.clone(), &mut self.rng);
                self.ping_at(NodeId(FIRST_CONTACT.0 + nth), address.clone(), out);
            }
        }
        Ok(())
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
        // A process never changes its address, so another address means another process even if it has reused the seed.
        let is_same = version.life == claim.version.life && row.address == claim.address;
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
        self.on_changed(now, &claim, Some((is_same, status)), out);
        self.note_news(now, teller, &claim, is_news || claim.status == Status::Suspect, out);
    }

    /// Hears of a node for the first time. If it is gone already, only news of that counts: otherwise every newcomer would remember the dead
    /// anew, and remind those who had forgotten them. Its address is kept: perhaps it is on the other side of a split.
    fn meet(&mut self, now: Time, teller: NodeId, claim: &Claim, is_news: bool, out: &mut OutboxOf<Self>) {
        if !is_news && !claim.status.is_live() {
            return self.remember_address(claim.status, &claim.address);
        }
        if !claim.status.is_live() && claim.address == self.config.address {
            return; // no news either: others ping a node that is down until they forget it, and this node has its address now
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

    /// Tells the caller what has changed, and begins or ends what depends on it. `before` says whether the row was about the same process, and
    /// has its status.
    fn on_changed(
        &mut self,
        now: Time,
        claim: &Claim,
        before: Option<(bool, Status)>,
        out: &mut OutboxOf<Self>,
    ) {
        let id = claim.node;
        let was_live = before.is_some_and(|(_, status)| status.is_live());
        let is_same = before.is_some_and(|(is_same, _)| is_same);
        self.reset_keys(claim, was_live, is_same);
        if was_live && !(is_same && claim.status.is_live()) {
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

    /// Keys are visible only while their process is up, and never in a state from before it came up.
    fn reset_keys(&mut self, claim: &Claim, was_live: bool, is_same: bool) {
        if !is_same {
            self.published.remove(&claim.node);
        }
        if !claim.status.is_live() {
            self.published.entry(claim.node).and_modify(Published::clear);
        } else if !(was_live && is_same) && claim.keys > 0 {
            self.published.entry(claim.node).or_default().hide_before(claim.keys, claim.version.number);
        }
    }

    pub(crate) fn forget_old(&mut self, now: Time) {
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
        self.published.remove(&id);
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
}
