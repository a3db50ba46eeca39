//! Finds WAL ids in the messages and records of the Paxos log.

use quorate_paxos::{
    identity::{Envelope, WalId},
    log::{Body, Entries, Members, Message, Payload, Record},
};

/// Where the release can meet WAL ids.
pub const PLACES: &[&str] = &["hello", "entries", "stored membership"];

pub fn in_message(bytes: &[u8]) -> Option<&'static str> {
    let message: Message = postcard::from_bytes(bytes).unwrap();
    match &message.body {
        Body::Hello(_) => Some("hello"),
        _ if message.envelope != Envelope::ZERO => Some("envelope"),
        Body::Accept { entries, .. } | Body::Fetched { entries, .. } | Body::Forward { entries, .. } => {
            are_in_entries(entries).then_some("entries")
        }
        Body::Part(chunk) => are_in(&chunk.epoch.voters).then_some("snapshot"),
        _ => None,
    }
}

pub fn are_stored(wal: &[Vec<u8>]) -> bool {
    wal.iter().any(|record| match postcard::from_bytes(record).unwrap() {
        Record::Append { entries, .. } => are_in_entries(&entries),
        Record::Snapshot { epoch, .. } => are_in(&epoch.voters),
        Record::Identity(_) => true,
        _ => false,
    })
}

fn are_in_entries(entries: &Entries) -> bool {
    entries.iter().any(|entry| matches!(&entry.payload, Payload::Voters(members) if are_in(members)))
}

fn are_in(members: &Members) -> bool {
    members.peers().any(|peer| peer.wal != WalId::ZERO)
}
