//! Compares each response of a quorum command with a sequential model, including the rejections.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_consistency::spec::Spec;
use quorate_machine::{Effect, NodeId, Tag, Ticket};
use quorate_replication::store::{Command, Event, Record, Refusal};
use quorate_sim::{Call, Entry, History, Invariant, Kind, Linearizable, Objection, Step, StepKind, View};

use super::{Cluster, Merged, Op, contract::has_dropped_values};

type Values = BTreeSet<Bytes>;

/// The history is linearizable, and each response that depends on a key's values was due at some moment
/// during its command. That need not be the moment of the write, since the store has no compare-and-set.
#[derive(Debug, Default)]
pub(super) struct Responses {
    /// The keys of each node's writes of values that are not durable yet. They count as siblings.
    unsynced: BTreeMap<NodeId, Vec<(Option<Ticket>, Bytes)>>,
    /// What each rejection has claimed about its key.
    rejections: BTreeMap<Tag, Condition>,
}

/// What a response claims about the values of its key.
#[derive(Clone, Copy, Debug)]
enum Condition {
    /// There are none, or the client has read one of them.
    Deletable,
    /// There are some, and the client has read none of them.
    Unread,
    /// There are some. The token has dropped values, so the node cannot tell whether the client has read them.
    Occupied,
    /// There are at least this many that the client has not read.
    Siblings(usize),
}

impl Invariant<Cluster> for Responses {
    fn name(&self) -> &'static str {
        "linearizable"
    }

    fn after(&mut self, _: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let unsynced = self.unsynced.entry(step.node).or_default();
        if step.kind == StepKind::Started {
            unsynced.clear();
        } else if let StepKind::Persisted(upto) = step.kind {
            unsynced.retain(|(ticket, _)| ticket.is_some_and(|ticket| ticket > upto));
        }

        for effect in step.effects {
            match effect {
                Effect::Persist { ticket, record: Record::Write { key, value: Some(_), .. } } => {
                    unsynced.push((*ticket, key.clone()));
                }
                Effect::Emit(Event::Refused {
                    tag,
                    command: Command::Put { seen, .. },
                    refusal: Refusal::Unread,
                }) => {
                    let condition =
                        if has_dropped_values(seen) { Condition::Occupied } else { Condition::Unread };
                    self.rejections.insert(*tag, condition);
                }
                Effect::Emit(Event::Refused { tag, command, refusal: Refusal::Siblings { max } }) => {
                    let pending = unsynced.iter().filter(|(_, key)| key == command.key()).count();
                    self.rejections.insert(*tag, Condition::Siblings(max.saturating_sub(pending)));
                }
                _ => {}
            }
        }

        Ok(())
    }

    fn at_end(&mut self, view: &View<'_, Cluster>) -> Result<(), Objection> {
        let entries = view.history().entries();
        let condition = |entry: &Entry<Call<Op, _>>| match (entry.kind, &entry.op.op) {
            (Kind::Ok, Op::Write { value: None, .. }) => Some((entry.process, Condition::Deletable)),
            (Kind::Fail, _) => Some((entry.process, *self.rejections.get(&entry.process)?)),
            _ => None,
        };

        let conditions: BTreeMap<_, _> = entries.iter().filter_map(condition).collect();
        let mut history = History::new();
        for Entry { process, kind, op: Call { op, ret }, at } in entries {
            history.push(*process, *kind, Call { op: (op.clone(), None), ret: ret.clone() }, *at);
            // Another client checks the condition during the same interval. Its tag is the bitwise
            // complement, which no real client has.
            let Some(condition) = conditions.get(process) else { continue };
            let checker = Tag(!process.0);
            let check = (op.clone(), Some(*condition));
            if *kind == Kind::Invoke {
                history.push(checker, Kind::Invoke, Call::asked(check), *at);
            } else {
                history.push(checker, Kind::Ok, Call::answered(check, None), *at);
            }
        }

        Linearizable::new(Model).judge(&history)
    }
}

/// Extends [`Merged`]: a write with a condition only checks it.
#[derive(Debug)]
struct Model;

impl Spec for Model {
    type Op = (Op, Option<Condition>);
    type Ret = Option<Values>;
    type State = Values;
    type Key = Bytes;

    fn init(&self, key: &Bytes) -> Values {
        Merged.init(key)
    }

    fn step(&self, values: &Values, (op, condition): &Self::Op, ret: Option<&Self::Ret>) -> Option<Values> {
        let (Op::Write { replaces, .. }, Some(condition)) = (op, condition) else {
            return Merged.step(values, op, ret);
        };

        let is_deletable = values.is_empty() || !values.is_disjoint(replaces);
        let holds = match condition {
            Condition::Deletable => is_deletable,
            Condition::Unread => !is_deletable,
            Condition::Occupied => !values.is_empty(),
            Condition::Siblings(min) => values.difference(replaces).count() >= *min,
        };
        holds.then(|| values.clone())
    }

    fn key(&self, (op, _): &Self::Op) -> Bytes {
        Merged.key(op)
    }

    fn is_read_only(&self, (op, condition): &Self::Op, ret: Option<&Self::Ret>) -> bool {
        condition.is_some() || Merged.is_read_only(op, ret)
    }
}
