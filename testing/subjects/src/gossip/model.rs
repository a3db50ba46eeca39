//! The reference model of one gossip process. It folds the commands, messages and events of each step, and
//! compares the result with the process's queries.
//!
//! The model is local: whatever a process reports or sends must follow from what it has received. If that holds for
//! all processes, a verdict or an acknowledgement is also true after any number of hops. Where the contract leaves a
//! choice, such as when to give up on a suspect, the model follows the process and checks that it had the right.

/// Returns a violation with this message unless the condition holds.
macro_rules! ensure {
    ($condition:expr, $($message:tt)+) => {
        let holds: bool = $condition;
        if !holds {
            return Err(format!($($message)+));
        }
    };
}

mod broadcasts;
mod fetches;
mod keys;
mod members;
mod presence;
mod probes;
mod reconnects;
mod relays;
mod rivals;
mod suspicions;
mod window;

use quorate_gossip::{Command, Config, Event, Gossip, Message, Refusal, message::Body};
use quorate_machine::{Clock, Effect, Input, InputOf, NodeId, Tag, Time};

use self::{
    broadcasts::Broadcasts, fetches::Fetches, keys::Keys, members::Members, presence::Presence,
    probes::Probes, reconnects::Reconnects, relays::Relays, rivals::Rivals, suspicions::Suspicions,
};
pub(super) use self::{members::CONFIRMING_GROUP_MIN, suspicions::suspicion_max};
use super::suspicion_min;

/// The result of a check. An error describes the violation.
type Check = Result<(), String>;

/// The most bytes that a message needs besides its sender's address and a broadcast, or a key with its value.
const HEADER_BYTES_MAX: usize = 100;

/// The input and the effects of one step.
struct Step<'a> {
    now: Time,
    input: &'a InputOf<Gossip>,
    effects: &'a [Effect<Message, (), Event>],
}

impl<'a> Step<'a> {
    /// The message, unless it names another sender than the transport does.
    fn received(&self) -> Option<&'a Message> {
        let Input::Receive { from, message } = self.input else { return None };
        (message.sender.node == *from).then_some(message)
    }

    const fn is_wake(&self) -> bool {
        matches!(self.input, Input::Wake)
    }

    fn events(&self) -> impl Iterator<Item = &'a Event> + use<'a> {
        self.effects.iter().filter_map(|effect| match effect {
            Effect::Emit(event) => Some(event),
            _ => None,
        })
    }

    fn sent(&self) -> impl Iterator<Item = (NodeId, &'a Message)> + use<'a> {
        self.effects.iter().filter_map(|effect| match effect {
            Effect::Send { to, message } => Some((*to, message)),
            _ => None,
        })
    }
}

#[derive(Clone, Debug)]
pub(super) struct Model {
    config: Config,
    clock: Clock,
    presence: Presence,
    rivals: Rivals,
    reconnects: Reconnects,
    members: Members,
    probes: Probes,
    relays: Relays,
    suspicions: Suspicions,
    keys: Keys,
    fetches: Fetches,
    broadcasts: Broadcasts,
}

impl Model {
    /// The model of a process that has just started with the process id `life`.
    pub(super) fn new(config: Config, life: u32, now: Time) -> Self {
        let suspicion_min = suspicion_min(&config);
        let tombstone_ttl = config.tombstone_ttl;

        Self {
            clock: Clock::starting(now),
            presence: Presence::new(config.clone(), life),
            rivals: Rivals::new(config.id, life),
            reconnects: Reconnects::new(&config),
            members: Members::new(config.clone(), suspicion_min),
            probes: Probes::new(config.probe_every),
            relays: Relays::new(config.probe_timeout),
            suspicions: Suspicions::new(&config, suspicion_min),
            keys: Keys::new(&config, tombstone_ttl),
            fetches: Fetches::new(config.probe_timeout),
            broadcasts: Broadcasts::new(&config, life),
            config,
        }
    }

    /// Checks one step. `gossip` is the process after that step.
    pub(super) fn check(
        &mut self,
        now: Time,
        input: &InputOf<Gossip>,
        effects: &[Effect<Message, (), Event>],
        gossip: &Gossip,
    ) -> Check {
        let step = Step { now: self.clock.advance(now), input, effects };
        let result = self.check_step(&step, gossip);
        result.map_err(|error| format!("{}: {error}; input: {input:?}; effects: {effects:?}", self.config.id))
    }

    fn check_step(&mut self, step: &Step<'_>, gossip: &Gossip) -> Check {
        let summary = gossip.summary();
        let had_stopped = self.presence.has_stopped();
        let answered = self.on_command(step)?;

        if had_stopped {
            ensure!(step.effects.len() == usize::from(answered.is_some()), "it acts after it has stopped");
        } else {
            self.members.on_step(step, self.probes.verified(step), summary.gone)?;
            self.probes.on_step(step, &mut self.members)?;
            self.members.check_sent(step)?;
            self.check_sizes(step)?;
            if self.presence.accepts_commands() {
                self.rivals.on_step(step, &self.members)?;
            }
            self.presence.on_step(step, &self.members, summary.version)?;
            self.keys.on_step(step, &self.members)?;
            self.broadcasts.on_step(step, &self.members)?;
            self.check_later_outcomes(step, answered)?;
        }
        if !self.presence.has_stopped() {
            self.fetches.on_step(step, &self.members)?;
            self.reconnects.on_step(step, &self.members)?;
            self.relays.on_step(step, &self.members)?;
            self.suspicions.on_step(step, &self.members)?;
        }

        ensure!(summary.id == self.config.id, "its summary has the id {}", summary.id);
        ensure!(summary.is_member != self.presence.has_stopped(), "`is_member` is {}", summary.is_member);
        self.members.compare(gossip, &summary)?;
        self.compare_keys(step, gossip)
    }

    /// Checks the acceptance or rejection of a command. Returns its tag if it must end in this step, and has.
    fn on_command(&mut self, step: &Step<'_>) -> Result<Option<Tag>, String> {
        let Input::Submit { tag, command } = step.input else { return Ok(None) };
        let outcomes: Vec<_> = step.events().filter(|event| event.tag() == Some(*tag)).collect();
        if matches!(command, Command::Tell(_)) {
            self.broadcasts.detect_stall(step.now);
        }

        if let [Event::Refused { command: returned, refusal, .. }] = outcomes[..] {
            ensure!(returned == command, "a rejection returns another command");
            ensure!(step.effects.len() == 1, "a rejected command has an effect");
            ensure!(self.may_reject(step.now, command, *refusal), "the reason of the rejection is false");
            return Ok(Some(*tag));
        }

        ensure!(self.presence.accepts_commands(), "it accepts a command after it has left or was replaced");
        ensure!(!has_invalid_addresses(command), "it accepts invalid addresses");
        ensure!(
            payload_bytes(command) < self.config.message_bytes_max,
            "it accepts more than a message holds"
        );
        match command {
            Command::Join(addresses) => self.reconnects.join(step, addresses)?,
            Command::Set { key, value } => self.keys.write(step.now, key, value.as_ref())?,
            Command::Tell(message) => self.broadcasts.begin(step.now, *tag, message, &self.members)?,
            Command::Leave => {
                self.presence.begin_leave(step.now, *tag, &self.members);
                self.reconnects.check_leave(step, &self.members)?;
            }
        }

        if matches!(command, Command::Tell(_) | Command::Leave) {
            return Ok(None);
        }
        ensure!(outcomes.len() == 1, "the command does not complete immediately and once");
        Ok(Some(*tag))
    }

    fn may_reject(&self, now: Time, command: &Command, refusal: Refusal) -> bool {
        if !self.presence.accepts_commands() {
            return refusal == Refusal::Gone;
        }

        match (command, refusal) {
            (Command::Set { key, value }, _) if !self.keys.grows(key, value.as_ref()) => false,
            (Command::Set { key, value: Some(value) }, Refusal::Full) => {
                self.keys.may_be_full(now, key, value)
            }
            (Command::Tell(_), Refusal::Busy) => self.broadcasts.is_busy(),
            (_, Refusal::Addresses) => has_invalid_addresses(command),
            (_, Refusal::TooLarge { bytes, max }) => {
                let needed = HEADER_BYTES_MAX + self.config.address.len() + payload_bytes(command);
                bytes > max && needed > self.config.message_bytes_max
            }
            _ => false,
        }
    }

    /// No encoded message exceeds the limit, unless it relays the broadcast of a node with a shorter address.
    fn check_sizes(&self, step: &Step<'_>) -> Check {
        for (_, message) in step.sent() {
            // The bound is quicker to compute than the encoding, and most messages are far below the limit.
            if message.bytes_bound() <= self.config.message_bytes_max / 2 {
                continue;
            }

            let mut max = self.config.message_bytes_max;
            if let Body::Tell { broadcast_id, .. } = message.body {
                let origin = self.members.row(broadcast_id.origin).unwrap_or(&message.sender);
                max += message.sender.address.len().saturating_sub(origin.address.len());
            }
            let bytes = postcard::to_vec(message).map_err(|error| error.to_string())?.len();
            ensure!(bytes <= max, "it sends {bytes} bytes");
        }
        Ok(())
    }

    /// Each `Tell` and `Leave` completes once, at the latest when the process stops.
    fn check_later_outcomes(&mut self, step: &Step<'_>, answered: Option<Tag>) -> Check {
        for event in step.events().filter(|event| event.tag().is_some() && event.tag() != answered) {
            let Event::Done { tag } = *event else { return Err("it rejects an accepted command".into()) };
            if self.presence.leave_tag() == Some(tag) {
                self.presence.end_leave(step.now, &self.members)?;
            } else {
                self.broadcasts.end(step.now, tag, self.presence.has_stopped(), &self.members)?;
            }
        }

        ensure!(
            !step.is_wake() || !self.presence.is_leave_overdue(step.now),
            "its leave does not end in time"
        );
        ensure!(!self.presence.has_stopped() || self.broadcasts.is_idle(), "a broadcast has no outcome");
        Ok(())
    }

    /// Compares the keys of each node that the step concerns. To compare all would take most of a run's time.
    fn compare_keys(&self, step: &Step<'_>, gossip: &Gossip) -> Check {
        self.keys.compare(gossip, self.config.id)?;
        if let Some(message) = step.received() {
            self.keys.compare(gossip, message.sender.node)?;
            if let Body::Keys { node, .. } | Body::Want { node, .. } = message.body {
                self.keys.compare(gossip, node)?;
            }
        }
        for id in self.members.changed() {
            self.keys.compare(gossip, id)?;
        }
        self.keys.compare_lookups(step, gossip)
    }
}

fn has_invalid_addresses(command: &Command) -> bool {
    let Command::Join(addresses) = command else { return false };
    addresses.len() > 32 || addresses.iter().any(|address| address.len() > 260)
}

/// The bytes of a command that must fit into one message.
fn payload_bytes(command: &Command) -> usize {
    match command {
        Command::Set { key, value: Some(value) } => key.len() + value.len(),
        Command::Tell(message) => message.len(),
        _ => 0,
    }
}
