//! The rare situations that random fault schedules must reach.
#![expect(clippy::wildcard_enum_match_arm, reason = "a mark looks only at what it is about")]

use std::collections::BTreeMap;

use quorate_machine::Effect;
use quorate_sim::{Marks, Step};
use quorate_txn::saga::{
    End, Record,
    replicated::{Log, Standing},
};

use super::{
    Failover,
    encoding::{Answer, Change, Content, Part, content, snapshot},
    orders::MANY_DISKS,
    server::Event,
};

const PARTITIONED: &str = "an owner gave up because it was cut off from the leader";
const FENCED: &str = "an owner learned that it was fenced";
const LATE_CLAIM: &str = "a delayed claim came after that of another owner";
const LAGGING_CLAIM: &str = "the claim of a follower failed because the owner had appended";
const SPLIT: &str = "a failover came between the parts of a split append";
const SNAPSHOT: &str = "a follower found its answer in a snapshot";
const FOLLOWER: &str = "a follower took over";
const UNFIT: &str = "a node lacked the script of an open saga";
const DECIDED: &str = "a request has refused a step";
const SETTLED: &str = "an action was settled";
const OTHER_INPUT: &str = "a start had another input";
const FORGOTTEN: &str = "an outcome was forgotten";
const HEARTBEAT: &str = "an owner appended a heartbeat";

pub(super) const ALL: &[&str] = &[
    PARTITIONED,
    FENCED,
    LATE_CLAIM,
    LAGGING_CLAIM,
    SPLIT,
    SNAPSHOT,
    FOLLOWER,
    UNFIT,
    DECIDED,
    SETTLED,
    OTHER_INPUT,
    FORGOTTEN,
    HEARTBEAT,
];

pub(super) fn mark(step: &Step<'_, Failover>, marks: &mut Marks) {
    for effect in step.effects {
        let Effect::Emit(event) = effect else { continue };
        match event {
            Event::GaveUp(Standing::Disconnected) => marks.hit(PARTITIONED),
            Event::GaveUp(_) => marks.hit(FENCED),
            Event::Answered { is_from_snapshot: true, .. } => marks.hit(SNAPSHOT),
            Event::TookOver { is_ok: false, .. } => marks.hit(UNFIT),
            Event::TookOver { standing: Standing::Follower, .. } => marks.hit(FOLLOWER),
            Event::Applied { data, before_claim: Some(log), .. } => mark_claim(&content(data), log, marks),
            Event::Wrote { data, .. } => mark_changes(content(data), marks),
            _ => {}
        }
    }
}

fn mark_claim(claim: &Content, log: &Log, marks: &mut Marks) {
    let parts: Vec<Part> =
        snapshot(log).iter().map(|part| postcard::from_bytes(part).expect("a part")).collect();
    let (Content::Claim { owner, epoch, changes }, Some(Part::Counts { position })) = (claim, parts.last())
    else {
        return;
    };

    if *epoch != position.epoch {
        if position.owner != Some(*owner) {
            marks.hit(LATE_CLAIM);
        }
    } else if changes.is_some_and(|seen| seen != position.changes) {
        marks.hit(LAGGING_CLAIM);
    } else if has_half_of_a_cancellation(&parts) {
        marks.hit(SPLIT);
    }
}

/// One step of the executor ends all disks that wait for their first call, and the last disk is among them.
fn has_half_of_a_cancellation(parts: &[Part]) -> bool {
    let mut undone = BTreeMap::<u64, u32>::new();
    for part in parts {
        let Part::Record(Record::Step { number, step, end }) = part else { continue };
        if *step == MANY_DISKS - 1 {
            undone.remove(number);
        } else if *end == End::Undone {
            *undone.entry(*number).or_default() += 1;
        }
    }
    undone.values().any(|count| *count > 8)
}

fn mark_changes(content: Content, marks: &mut Marks) {
    let Content::Append { changes, .. } = content else { return };
    for change in changes {
        match change {
            Change::Heartbeat => marks.hit(HEARTBEAT),
            Change::Record(Record::Forgotten) => marks.hit(FORGOTTEN),
            Change::Answer { answer: Answer::IdInUse, .. } => marks.hit(OTHER_INPUT),
            Change::Answer { records, .. } => match records.last() {
                Some(Record::Step { end: End::Failed, .. }) => marks.hit(DECIDED),
                Some(Record::Step { end: End::Done(result), .. }) if result.is_empty() => marks.hit(SETTLED),
                _ => {}
            },
            _ => {}
        }
    }
}
