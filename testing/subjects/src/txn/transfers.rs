//! Bank transfers with two-phase commit (2PC). Each node has an account in a database that prepares its
//! branch of a transaction.

mod account;
mod refusals;

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_machine::{Durable as _, Effect, NodeId, Rng, Seed, Tag, Time};
use quorate_sim::{
    Bounds, Fault, Invariant, Marks, NodeSet, Plan, Portrait, Step, StepKind, Subject, Trigger, View,
    generate,
};
use quorate_txn::commit::{
    Body, Command, Commit, Config, Event, Image, Message, Outcome, Record, RecoverError, Refusal, Txn, Vote,
    WalId,
};

pub use self::account::Account;
use self::refusals::RefusalsAreDue;
use crate::observe::{events, image};

/// The initial balance of each account.
const INITIAL: i64 = 100;
/// A *share* is a participant's branch of a transaction, here an amount to add to its balance. This special
/// amount changes something other than the balance.
const RENAME: i64 = i64::MAX;
/// Each share has the largest size.
const SHARE_BYTES_MAX: usize = size_of::<i64>();
/// A participant that is lost permanently. No plan has a node with this id.
const LOST: NodeId = NodeId(63);

/// Nodes with one account each.
#[derive(Clone, Copy, Debug, Default)]
pub struct Transfers;

impl Subject for Transfers {
    type Machine = Commit;
    type App = Account;

    /// With small limits, nodes are busy and forget early.
    fn config(&self, id: NodeId, plan: &Plan, _: &Account) -> Config {
        let vote_timeout = Duration::from_millis(600);
        let resend_after = Duration::from_millis(100);
        let open_max = match plan.seed / 2 % 4 {
            0 => 1,
            1 => 4,
            2 => 16,
            _ => 100,
        };
        Config {
            id,
            vote_timeout,
            resend_after,
            share_bytes_max: SHARE_BYTES_MAX,
            open_max,
            ..Config::new(id)
        }
    }

    /// In a third of the plans, each start draws whether the node uses cooperative termination. In the plans with
    /// careless callers, it also draws whether the node forgets as early as it may.
    fn build_machine(
        &self,
        plan: &Plan,
        config: Config,
        image: Image,
        seed: Seed,
        now: Time,
    ) -> Result<Commit, RecoverError> {
        let cooperative_termination = !plan.seed.is_multiple_of(3) || Rng::new(seed.number()).below(3) == 0;
        let forget_at_once = has_careless_callers(plan) && seed.number().is_multiple_of(2);
        let config = Config { forget_at_once, cooperative_termination, ..config };

        if has_old_wal(plan, config.id) {
            return Commit::recover_without_wal_id(config, image, now);
        }
        Commit::recover(config, image, seed, now)
    }

    fn app(&self, _: NodeId, plan: &Plan) -> Account {
        Account::new(INITIAL, has_careless_callers(plan), has_lost_participant(plan))
    }

    /// Moves money between some of the first three nodes. A node whose balance does not change only reads.
    fn command(&self, _: u64, rng: &mut Rng) -> Command {
        let mut shares: Vec<_> =
            (1..=3).map(NodeId).filter(|_| rng.below(4) > 0).map(|node| (node, 0)).collect();
        if let [(_, debit), .., (_, credit)] = &mut shares[..] {
            let amount = i64::try_from(rng.below(80)).unwrap_or(0);
            *debit = -amount;
            *credit = amount;
        } else if let [(_, amount)] = &mut shares[..] {
            *amount = RENAME;
        }

        if rng.below(2) == 0 {
            shares.reverse();
        }
        Command::Begin { shares: shares.into_iter().map(|(node, amount)| (node, encode(amount))).collect() }
    }

    fn tag_of(&self, event: &Event) -> Option<Tag> {
        event.tag()
    }

    quorate_sim::harness::encode_with_postcard!();

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        vec![
            Box::new(Atomicity::default()),
            Box::new(DurableCommits::default()),
            Box::new(DurableMessages::default()),
            Box::new(InquiriesAreAllowed::default()),
            Box::new(RefusalsAreDue::default()),
        ]
    }

    fn marks(&self) -> &'static [&'static str] {
        MARKS
    }

    fn mark(&self, view: &View<'_, Self>, step: &Step<'_, Self>, marks: &mut Marks) {
        for event in events(step) {
            match event {
                Event::Decided { outcome: Outcome::Commit, .. } => marks.hit(COMMITTED),
                Event::Decided { outcome: Outcome::Abort, .. } => marks.hit(ABORTED),
                Event::Recovered { promised } if !promised.is_empty() => marks.hit(IN_DOUBT),
                Event::Refused { refusal: Refusal::Participants, .. } => marks.hit(BAD_PARTICIPANTS),
                Event::Refused { refusal: Refusal::TooLarge { .. }, .. } => marks.hit(TOO_LARGE),
                Event::Refused { refusal: Refusal::Busy, .. } => marks.hit(BUSY),
                Event::Refused { command: Command::Vote { .. }, .. } => marks.hit(VOTE_NOT_ASKED),
                Event::Refused { command: Command::Done { .. }, .. } => marks.hit(DONE_NOT_ASKED),
                Event::Refused { refusal: Refusal::OwnId, .. } => marks.hit(OWN_ID),
                _ => {}
            }
        }

        if let StepKind::Receive(from) = step.kind {
            let is_abort_from_peer = |event: &Event| {
                let Event::Finish { txn, outcome: Outcome::Abort } = event else { return false };
                txn.node != from
            };
            if events(step).any(is_abort_from_peer) {
                marks.hit(COOPERATIVE_TERMINATION);
            }
        }

        let Some(node) = view.node(step.node).and_then(|node| node.machine()) else { return };
        for effect in step.effects {
            match effect {
                Effect::Send { message: Message { body: Body::Finish(Outcome::Abort), txn, .. }, to }
                    if *to == txn.node && !matches!(step.kind, StepKind::Receive(_)) =>
                {
                    marks.hit(ABORTED_UNILATERALLY);
                }
                Effect::Persist { record: Record::Forgotten { .. }, .. } => {
                    marks.hit(FORGOTTEN);
                    if holds_what_is_forgotten(node) {
                        marks.hit(OUTLIVED);
                    }
                }
                Effect::Persist { record: Record::Committed { participants, .. }, .. }
                    if is_marked_uncooperative(participants) =>
                {
                    marks.hit(NOT_COOPERATIVE);
                }
                Effect::Send { message: Message { body: Body::Voted(Vote::ReadOnly), .. }, .. }
                    if matches!(step.kind, StepKind::Receive(_)) =>
                {
                    marks.hit(READS_AGAIN);
                }
                _ => {}
            }
        }

        if node.counters().late > 0 {
            marks.hit(LATE);
        }
    }

    fn portrait(&self, node: &Commit) -> Portrait {
        Portrait {
            role: String::new(),
            state: format!("in doubt: {:?}", node.in_doubt().collect::<Vec<_>>()),
        }
    }

    /// The core has all nodes, because a transaction waits for all its participants. A broken link stays
    /// broken.
    fn core(&self, plan: &Plan, healthy: NodeSet, _: &mut Rng) -> NodeSet {
        broken_link(plan).iter().flatten().fold(healthy, |core, end| core.without(*end))
    }

    fn at_rest(&self, view: &View<'_, Self>) -> Result<(), String> {
        if let Some(ends) = broken_link(view.plan()) {
            return no_needless_blocking(view, ends);
        }

        let machines = || view.nodes().iter().filter_map(|node| node.machine());
        if let Some((txn, _)) = machines().flat_map(Commit::in_doubt).next() {
            return Err(format!("{txn} is in doubt"));
        }
        if machines().any(|machine| machine.open() > 0) {
            return Err("a coordinator still waits".to_owned());
        }
        if let Some(node) = view.nodes().iter().find(|node| !node.app().held.is_empty()) {
            return Err(format!("{} still holds {:?}", node.id(), node.app().held));
        }

        let total: i64 = view.nodes().iter().map(|node| node.app().balance).sum();
        if total == INITIAL * i64::from(view.plan().nodes) {
            Ok(())
        } else {
            Err(format!("there are {total} in all"))
        }
    }
}

const COMMITTED: &str = "a transaction was committed";
const ABORTED: &str = "a transaction was aborted";
const IN_DOUBT: &str = "a node restarted with a promise";
const LATE: &str = "a request came after the end";
const ABORTED_UNILATERALLY: &str = "the only participant aborted";
const FORGOTTEN: &str = "ended transactions were forgotten";
const OUTLIVED: &str = "a promise was kept when all others had forgotten it";
const READS_AGAIN: &str = "a request came again after a vote to read only";
const COOPERATIVE_TERMINATION: &str = "a participant heard of an abort from another one";
const NOT_COOPERATIVE: &str = "a transaction was committed without cooperative termination";
const BAD_PARTICIPANTS: &str = "a transaction had no participant, or one twice";
const TOO_LARGE: &str = "a share was too large";
const BUSY: &str = "a coordinator had too many open transactions";
const VOTE_NOT_ASKED: &str = "a vote was rejected";
const DONE_NOT_ASKED: &str = "an acknowledgement was rejected";
const OWN_ID: &str = "a node was asked to give up on itself";
const MARKS: &[&str] = &[
    COMMITTED,
    ABORTED,
    IN_DOUBT,
    LATE,
    ABORTED_UNILATERALLY,
    FORGOTTEN,
    OUTLIVED,
    READS_AGAIN,
    COOPERATIVE_TERMINATION,
    NOT_COOPERATIVE,
    BAD_PARTICIPANTS,
    TOO_LARGE,
    BUSY,
    VOTE_NOT_ASKED,
    DONE_NOT_ASKED,
    OWN_ID,
];

/// Whether the applications also submit commands that are invalid, early or repeated.
const fn has_careless_callers(plan: &Plan) -> bool {
    plan.seed % 7 == 6
}

/// Whether the node's WAL has the id zero, like one from before 0.2.0.
const fn has_old_wal(plan: &Plan, id: NodeId) -> bool {
    plan.seed % 13 < 4 && id.0 % 2 == 1
}

/// Whether the applications also begin transactions with [`LOST`], and give up on it.
fn has_lost_participant(plan: &Plan) -> bool {
    plan.seed % 11 == 10 && broken_link(plan).is_none()
}

/// The ends of a link that is broken until the end of the run.
fn broken_link(plan: &Plan) -> Option<[NodeId; 2]> {
    plan.faults.iter().find_map(|(_, fault)| match fault {
        Fault::Cut { from, to, span, .. } if *span > plan.safety + plan.liveness => {
            Some([from.iter().next()?, to.iter().next()?])
        }
        _ => None,
    })
}

/// A participant learns the outcome if it can reach the coordinator, or another participant that can.
fn no_needless_blocking(view: &View<'_, Transfers>, ends: [NodeId; 2]) -> Result<(), String> {
    for node in view.nodes() {
        let Some(machine) = node.machine() else { continue };
        let held = image(machine).held;
        for (txn, _) in machine.in_doubt() {
            let is_cut_off = ends.contains(&txn.node) && ends.contains(&node.id());
            let knows_peer =
                held.get(&txn).is_some_and(|held| held.others.iter().any(|other| *other != txn.node));
            if !is_cut_off || knows_peer {
                return Err(format!("{} does not hear how {txn} has ended", node.id()));
            }
        }
    }
    Ok(())
}

/// A commit record repeats its last participant if the transaction runs without cooperative termination.
fn is_marked_uncooperative(participants: &[NodeId]) -> bool {
    matches!(participants, [.., before, last] if before == last)
}

/// Whether the node is still prepared for a transaction whose number its coordinator has declared ended.
fn holds_what_is_forgotten(node: &Commit) -> bool {
    let image = image(node);
    let is_forgotten = |txn: &Txn| image.forgotten.get(&txn.node).is_some_and(|below| txn.number < *below);
    image.held.keys().any(is_forgotten)
}

fn encode(amount: i64) -> Bytes {
    Bytes::copy_from_slice(&amount.to_be_bytes())
}

/// All nodes apply the same outcome of a transaction, and report the same one.
#[derive(Debug, Default)]
struct Atomicity(BTreeMap<Txn, Outcome>);

impl Invariant<Transfers> for Atomicity {
    fn name(&self) -> &'static str {
        "all or nothing"
    }

    fn after(&mut self, view: &View<'_, Transfers>, step: &Step<'_, Transfers>) -> Result<(), String> {
        let applied = |txn| view.node(step.node).and_then(|node| node.app().applied.get(txn).copied());
        for event in events(step) {
            if let Event::Finish { txn, outcome: Outcome::Commit } = event
                && applied(txn).is_none()
            {
                return Err(format!("{} is to commit {txn}, and has undone it", step.node));
            }

            let reported = match event {
                Event::Decided { txn, outcome, .. } => Some((*txn, *outcome)),
                // A node that only reads need not know the outcome.
                Event::Finish { txn, outcome } => applied(txn).map(|_| (*txn, *outcome)),
                _ => None,
            };

            if let Some((txn, outcome)) = reported {
                let known = *self.0.entry(txn).or_insert(outcome);
                if known != outcome {
                    return Err(format!("{} hears {event:?}, but others {known:?}", step.node));
                }
            }
        }

        Ok(())
    }
}

/// No message or event announces a commit before its decision is durable.
#[derive(Debug, Default)]
struct DurableCommits {
    /// The transactions for which a coordinator has issued a commit record. A read-only one needs none.
    recorded: BTreeSet<Txn>,
    /// Only the first announcement is checked, since the decision is forgotten later.
    announced: BTreeSet<Txn>,
}

impl DurableCommits {
    /// The transaction whose commit this effect announces, if that needs a durable decision.
    fn announced_by(&self, effect: &Effect<Message, Record, Event>) -> Option<Txn> {
        match effect {
            Effect::Send { message: Message { txn, body: Body::Finish(Outcome::Commit), .. }, .. }
            | Effect::Emit(Event::Finish { txn, outcome: Outcome::Commit }) => Some(*txn),
            Effect::Emit(Event::Decided { txn, outcome: Outcome::Commit, .. }) => {
                self.recorded.get(txn).copied()
            }
            Effect::Send { .. } | Effect::Emit(_) | Effect::Persist { .. } => None,
        }
    }
}

impl Invariant<Transfers> for DurableCommits {
    fn name(&self) -> &'static str {
        "commits are durable before they are announced"
    }

    fn after(&mut self, view: &View<'_, Transfers>, step: &Step<'_, Transfers>) -> Result<(), String> {
        let Some(durable) = view.node(step.node).map(quorate_sim::Node::image) else { return Ok(()) };
        for effect in step.effects {
            if let Effect::Persist { record: Record::Committed { number, .. }, .. } = effect {
                self.recorded.insert(Txn { node: step.node, number: *number });
            }
        }

        for effect in step.effects {
            let Some(txn) = self.announced_by(effect) else { continue };
            let is_first = self.announced.insert(txn);
            let as_coordinator = txn.node == step.node && durable.committed.contains_key(&txn.number);
            let as_only_participant = durable.held.get(&txn).is_some_and(|held| held.others.is_empty());
            if is_first && !as_coordinator && !as_only_participant {
                return Err(format!("{} announces the commit of {txn}, which is not on its disk", step.node));
            }
        }
        Ok(())
    }
}

/// No node sends what a crash can undo.
#[derive(Debug, Default)]
struct DurableMessages {
    /// The transactions whose only participant decides.
    one_phase: BTreeSet<Txn>,
    /// The transactions that a participant has committed. Disks forget that.
    applied: BTreeSet<Txn>,
}

impl DurableMessages {
    /// Whether the sender's disk has all that the message claims.
    #[expect(clippy::match_same_arms, reason = "each kind of message has its own reason")]
    fn is_durable(&self, sender: NodeId, disk: &Image, message: &Message) -> bool {
        let txn = message.txn;
        let is_coordinator = txn.node == sender;

        // Neither a number nor a watermark may pass the first number that the sender would use after a crash.
        let reusable = ((disk.starts + 1) << 32) | 1;
        if message.oldest > reusable || (is_coordinator && txn.number >= reusable) {
            return false;
        }

        // A crash must not free the id of a WAL that others have met.
        if is_coordinator && message.wal != disk.own.map_or(WalId::ZERO, |own| own.id) {
            return false;
        }

        let decides_alone = !is_coordinator && self.one_phase.contains(&txn);
        let is_applied = self.applied.contains(&txn);
        let is_prepared = disk.held.contains_key(&txn);
        let is_forgotten = disk.forgotten.get(&txn.node).is_some_and(|below| txn.number < *below);
        let end = disk.ended.get(&txn).copied();
        match message.body {
            // A request reveals only its number.
            Body::Prepare { .. } | Body::Withdraw | Body::Ask => true,
            Body::Voted(Vote::Yes) => is_prepared,
            Body::Voted(Vote::ReadOnly) => end == Some(Outcome::Abort) || is_forgotten,
            Body::Voted(Vote::No) | Body::Finish(Outcome::Abort) if decides_alone => {
                end == Some(Outcome::Abort) || (is_forgotten && !is_applied)
            }
            // The coordinator decides, and counts only one vote of each participant.
            Body::Voted(Vote::No) => true,
            Body::Finish(Outcome::Commit) if decides_alone => is_prepared || end == Some(Outcome::Commit),
            Body::Finish(Outcome::Commit) if is_coordinator => disk.committed.contains_key(&txn.number),
            // An abort is presumed. It also answers a late inquiry about a commit that has ended.
            Body::Finish(Outcome::Abort) if is_coordinator => {
                is_applied || !disk.committed.contains_key(&txn.number)
            }
            // A participant passes on what the coordinator has sent, as an outcome or as a watermark.
            Body::Finish(Outcome::Commit | Outcome::Abort) => true,
            Body::Finished => !is_prepared,
            // No plan replaces a WAL.
            Body::OtherWal => false,
        }
    }
}

impl Invariant<Transfers> for DurableMessages {
    fn name(&self) -> &'static str {
        "no crash undoes a message"
    }

    fn after(&mut self, view: &View<'_, Transfers>, step: &Step<'_, Transfers>) -> Result<(), String> {
        let Some(disk) = view.node(step.node).map(quorate_sim::Node::image) else { return Ok(()) };
        for effect in step.effects {
            if let Effect::Emit(Event::Finish { txn, outcome: Outcome::Commit }) = effect {
                self.applied.insert(*txn);
            }

            let Effect::Send { message, .. } = effect else { continue };
            if matches!(&message.body, Body::Prepare { others, .. } if others.is_empty()) {
                self.one_phase.insert(message.txn);
            }
            if !self.is_durable(step.node, disk, message) {
                return Err(format!("{} sends {message:?}, but its disk has {disk:?}", step.node));
            }
        }
        Ok(())
    }
}

/// Without cooperative termination, a participant forgets a commit early, and would then report it as aborted. So no
/// request of such a transaction names another participant.
#[derive(Debug, Default)]
struct InquiriesAreAllowed {
    /// The transactions whose participants may ask each other.
    cooperative: BTreeSet<Txn>,
}

impl Invariant<Transfers> for InquiriesAreAllowed {
    fn name(&self) -> &'static str {
        "participants ask only those that remember"
    }

    fn after(&mut self, _: &View<'_, Transfers>, step: &Step<'_, Transfers>) -> Result<(), String> {
        for effect in step.effects {
            match effect {
                Effect::Send { message: Message { txn, body: Body::Prepare { others, .. }, .. }, .. }
                    if others.iter().any(|other| *other != txn.node) =>
                {
                    self.cooperative.insert(*txn);
                }
                Effect::Persist { record: Record::Committed { number, participants }, .. } => {
                    let txn = Txn { node: step.node, number: *number };
                    if is_marked_uncooperative(participants) && self.cooperative.contains(&txn) {
                        return Err(format!(
                            "the participants of {txn} may ask each other, but forget early"
                        ));
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// One link breaks permanently. Everything else works.
fn one_broken_link(seed: u64, bounds: &Bounds) -> Plan {
    let mut plan = generate::calm(seed, bounds);
    let mut rng = Rng::new(seed);
    let from = 1 + rng.below(3);
    // The other end is one of the two other nodes among the first three.
    let to = 1 + (from + rng.below(2)) % 3;
    let [from, to] = [from, to].map(|end| NodeSet::EMPTY.with(NodeId(end)));
    let at = Trigger::At(Time::ZERO + Duration::from_millis(rng.below(1_000)));
    let span = (plan.safety + plan.liveness) * 2;
    plan.faults.push((at, Fault::Cut { from, to, both: true, span }));
    plan
}

/// A fault schedule in which all nodes recover, because a transaction waits for each participant.
pub fn plan(seed: u64) -> Plan {
    let bounds = Bounds {
        nodes: 3..=4,
        disks_lost_max: 0,
        latency_max: Duration::from_millis(30),
        ..Bounds::default()
    };

    if seed % 10 == 9 {
        return one_broken_link(seed, &bounds);
    }
    if seed.is_multiple_of(2) {
        return generate::mix(seed, &bounds);
    }

    generate::mix(
        seed,
        &Bounds { outage_max: Duration::from_millis(300), faults_max: 60, commands_max: 60, ..bounds },
    )
}

/// A node's image.
pub type Disk = Image;
