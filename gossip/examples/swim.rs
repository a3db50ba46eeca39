//! SWIM in one file, following A. Das, I. Gupta and A. Motivala, *SWIM: Scalable Weakly-consistent
//! Infection-style Process Group Membership Protocol*. `cargo run --example swim` shows a
//! crash and a restart.
//!
//! Here all members are known from the start. The crate adds joining and leaving (`membership.rs`,
//! `leave.rs`), Lifeguard (`probe.rs`, `suspicion.rs`), a retransmission limit (`dissemination.rs`), metadata
//! (`keys.rs`) and broadcasts (`broadcast.rs`).
#![allow(clippy::print_stdout, missing_docs, reason = "a demo that uses the paper's names")]

use std::{collections::BTreeMap, convert::Infallible, hash, time::Duration};

use quorate_machine::{Durable, Input, InputOf, Lab, Machine, NodeId, OutboxOf, Rng, Seed, Time};

const PROTOCOL_PERIOD: Duration = Duration::from_secs(1);
/// How long to wait for a direct ack before probing indirectly.
const TIMEOUT: Duration = Duration::from_millis(200);
/// The number of indirect probes, the paper's *k*.
const HELPERS: usize = 2;
/// How long a suspected member has to refute the suspicion.
const SUSPICION: Duration = Duration::from_secs(5);
/// The number of updates that are piggybacked on one message.
const UPDATES: usize = 6;

/// A member's incarnation and state. The greater claim wins: the higher incarnation, and within one
/// incarnation the worse state. In the paper a death is final; here it can be refuted too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Claim {
    pub incarnation: u64,
    pub state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum State {
    Alive,
    Suspect,
    Dead,
}

#[derive(Clone, Debug)]
pub struct Message {
    pub probe: Probe,
    /// The protocol period of the probe's origin.
    pub period: u64,
    pub updates: Vec<(NodeId, Claim)>,
}

#[derive(Clone, Copy, Debug)]
pub enum Probe {
    Ping { origin: NodeId },
    PingReq { target: NodeId },
    Ack { origin: NodeId },
}

#[derive(Clone, Debug)]
pub struct Member {
    id: NodeId,
    /// All members, including this one.
    pub members: BTreeMap<NodeId, Known>,
    pub period: u64,
    /// The target of the current probe, until it acks.
    probed: Option<NodeId>,
    /// Whether indirect probes have been sent in this period.
    is_indirect: bool,
    due: Time,
    rng: Rng,
}

#[derive(Clone, Copy, Debug)]
pub struct Known {
    pub claim: Claim,
    since: Time,
    /// How often this update has been sent.
    sent: u64,
}

impl Machine for Member {
    type Message = Message;
    type Command = Infallible;
    type Record = Infallible;
    type Event = (NodeId, State);

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            Input::Receive { from, message: Message { probe, period, updates } } => {
                for (id, claim) in updates {
                    self.apply(now, id, claim, out);
                }
                match probe {
                    Probe::Ping { origin } => self.send(from, Probe::Ack { origin }, period, out),
                    Probe::PingReq { target } => self.send(target, Probe::Ping { origin: from }, period, out),
                    Probe::Ack { origin } if origin != self.id => self.send(origin, probe, period, out),
                    Probe::Ack { .. } if period == self.period => self.probed = None,
                    Probe::Ack { .. } => {} // too late
                }
            }
            Input::Wake if now < self.due => {}
            Input::Wake if self.is_indirect => self.begin_period(now, out),
            Input::Wake => self.probe_indirectly(now, out),
            Input::Submit { command, .. } => match command {},
            Input::Persisted(_) => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        Some(self.due)
    }

    fn digest(&self, mut hasher: &mut dyn hash::Hasher) {
        let claims: Vec<_> = self.members.values().map(|known| known.claim).collect();
        hash::Hash::hash(&(claims, self.probed, self.is_indirect), &mut hasher);
    }
}

impl Member {
    fn begin_period(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        // Suspect a member that has acked neither the direct nor an indirect probe.
        if let Some(silent) = self.probed.take() {
            self.apply(now, silent, Claim { state: State::Suspect, ..self.members[&silent].claim }, out);
        }

        for (id, known) in self.members.clone() {
            if known.claim.state == State::Suspect && now.since(known.since) >= SUSPICION {
                self.apply(now, id, Claim { state: State::Dead, ..known.claim }, out);
            }
        }

        // Dead members are probed too: they may have restarted, or the network may have been down.
        self.probed = self.some_others(1, self.id).pop();
        self.period += 1;
        self.is_indirect = false;
        self.due = now + TIMEOUT;
        if let Some(target) = self.probed {
            self.send(target, Probe::Ping { origin: self.id }, self.period, out);
        }
    }

    fn probe_indirectly(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        self.is_indirect = true;
        self.due = now + PROTOCOL_PERIOD.saturating_sub(TIMEOUT);

        let Some(target) = self.probed else { return };
        for helper in self.some_others(HELPERS, target) {
            self.send(helper, Probe::PingReq { target }, self.period, out);
        }
    }

    fn apply(&mut self, now: Time, id: NodeId, mut claim: Claim, out: &mut OutboxOf<Self>) {
        // Only a member itself raises its incarnation, to refute a suspicion.
        if id == self.id && claim.state != State::Alive {
            claim = Claim { incarnation: claim.incarnation.saturating_add(1), state: State::Alive };
        }

        let Some(known) = self.members.get_mut(&id) else { return };
        if claim <= known.claim {
            return;
        }
        if claim.state != known.claim.state {
            out.emit((id, claim.state));
        }
        *known = Known { claim, since: now, sent: 0 };
    }

    /// Piggybacks the least often sent updates. The claims about the sender and the receiver are always
    /// included, since a member that is considered dead must learn of that to refute it.
    fn send(&mut self, to: NodeId, probe: Probe, period: u64, out: &mut OutboxOf<Self>) {
        if to == self.id {
            return; // only an invalid message asks for this
        }

        let mut members: Vec<_> = self.members.iter_mut().collect();
        members.sort_by_key(|(id, known)| (**id != self.id && **id != to, known.sent));

        let mut updates = Vec::new();
        for (id, known) in members.into_iter().take(UPDATES) {
            known.sent += 1;
            updates.push((*id, known.claim));
        }
        out.send(to, Message { probe, period, updates });
    }

    fn some_others(&mut self, count: usize, except: NodeId) -> Vec<NodeId> {
        let mut others: Vec<_> = self.members.keys().copied().collect();
        others.retain(|id| *id != self.id && *id != except);
        others.sort_by_cached_key(|_| self.rng.draw());
        others.truncate(count);
        others
    }
}

impl Durable for Member {
    type Config = (NodeId, Vec<NodeId>);
    type Image = ();
    type Error = Infallible;

    fn absorb((): &mut (), record: Infallible) -> Result<(), Infallible> {
        match record {}
    }

    fn recover((id, all): Self::Config, (): (), seed: Seed, now: Time) -> Result<Self, Infallible> {
        let known = Known { claim: Claim { incarnation: 0, state: State::Alive }, since: now, sent: 0 };
        let members = all.into_iter().map(|id| (id, known)).collect();
        Ok(Self {
            id,
            members,
            period: 0,
            probed: None,
            is_indirect: true,
            due: now,
            rng: Rng::new(seed.number()),
        })
    }

    fn checkpoint(&self, _: &mut dyn FnMut(Infallible)) {}
}

fn main() {
    let all = [1, 2, 3, 4].map(NodeId);
    let mut lab: Lab<Member> = Lab::new();
    for id in all {
        let Ok(()) = lab.start(id, (id, all.to_vec()));
    }

    lab.crash(NodeId(3));
    println!("n3 crashes.");
    watch(&mut lab);

    let Ok(()) = lab.start(NodeId(3), (NodeId(3), all.to_vec()));
    println!("n3 restarts.");
    watch(&mut lab);
}

fn watch(lab: &mut Lab<Member>) {
    while let Some((id, (member, state))) = lab.next_event(Duration::from_secs(10)) {
        println!("After {:?}, {id} considers {member} {state:?}.", lab.now());
    }
}
