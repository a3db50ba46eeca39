//! The cases of each state machine.

mod causal;
mod commit;
mod gossip;
mod leaderless;
mod logs;
mod primary_backup;
mod rebalancing;
mod registers;
mod sagas;

use bytes::Bytes;

use crate::case::Case;

const PAYLOAD: Bytes = Bytes::from_static(&[7; 100]);

pub(crate) fn all() -> Vec<Case> {
    let mut cases = logs::cases();
    cases.extend(registers::cases());
    cases.extend(leaderless::cases());
    cases.extend(primary_backup::cases());
    cases.extend(commit::cases());
    cases.extend(sagas::cases());
    cases.extend(gossip::cases());
    cases.extend(causal::cases());
    cases.extend(rebalancing::cases());
    cases
}

fn key(number: usize) -> Bytes {
    Bytes::copy_from_slice(&number.to_be_bytes())
}
