//! Primary-backup replication. Its types hold no commands, so the backlog is the entries that the backup lacks.

use quorate_replication::{
    Seed,
    follower::{Epochs, Follower, Leader, LogId},
};

use crate::{
    case::{Backlog, Case},
    meter::{Kind, Meter},
};

pub(super) fn cases() -> Vec<Case> {
    vec![Case::new("primary-backup: backup behind", backup_behind).backlog(Backlog::Stays)]
}

fn backup_behind(meter: &mut Meter<'_>) {
    let empty = Epochs::new(LogId::new(Seed::from_parts(1, 0)));
    let mut leader = Leader::new(1, empty.clone()).expect("the first epoch");
    let mut follower = Follower::new(empty);
    for _ in 0..meter.size {
        leader.append(1);
    }
    meter.measurement.waiting = meter.size;

    meter.count(Kind::Command, &mut || {
        leader.append(1);
        0
    });
    meter.count(Kind::Message, &mut || {
        let answer = leader.answer(follower.ask(), 8, Some).expect("the leader has all entries");
        follower.receive(answer).expect("the entries continue the log");
        0
    });
}
