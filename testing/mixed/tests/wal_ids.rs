//! Finds WAL ids in Raft's messages and records. It reads memberships by itself, so it does not trust the code that decides
//! how they are encoded.

use quorate_raft::{Body, Entries, Envelope, Message, Payload, Record};

/// Where the release can meet WAL ids.
pub const PLACES: &[&str] = &["hello", "envelope", "append", "snapshot", "stored membership"];

const MEMBERSHIP_PREFIX: [u8; 4] = [0x9b, 0x5e, 0xd1, 0x0c];
/// The whole prefix, and the index.
const HEADER_BYTES: usize = 24;
/// Among the roles of a member, the bits that the release does not know.
const NEW_BITS: u8 = 0b110_0000;

pub fn in_message(bytes: &[u8]) -> Option<&'static str> {
    let message: Message = postcard::from_bytes(bytes).unwrap();
    match &message.body {
        Body::Hello(_) => Some("hello"),
        _ if message.envelope != Envelope::ZERO => Some("envelope"),
        Body::Append { entries, .. } if are_in_entries(entries) => Some("append"),
        Body::Snapshot { bytes, .. } if are_in_payload(bytes) => Some("snapshot"),
        Body::Forward { payloads, .. } if payloads.iter().any(|it| are_in_payload(it)) => Some("forward"),
        _ => None,
    }
}

/// Whether these records have put a membership with WAL ids into effect.
pub fn are_stored(wal: &[Vec<u8>]) -> bool {
    let mut are_in_last_chunk = false;
    for record in wal {
        match postcard::from_bytes(record).unwrap() {
            Record::Append { entries, .. } if are_in_entries(&entries) => return true,
            Record::Part { bytes, .. } => are_in_last_chunk = are_in_payload(&bytes.into_stored()),
            Record::Snapshot { .. } if are_in_last_chunk => return true,
            _ => {}
        }
    }
    false
}

fn are_in_entries(entries: &Entries) -> bool {
    entries.iter().any(|entry| matches!(&entry.payload, Payload::Data(data) if are_in_payload(data)))
}

fn are_in_payload(payload: &[u8]) -> bool {
    if !payload.starts_with(&MEMBERSHIP_PREFIX) {
        return false;
    }

    // Each member has eight bytes of id, its roles, the length of its address, and the address.
    let mut members = &payload[HEADER_BYTES..];
    while !members.is_empty() {
        if members[8] & NEW_BITS != 0 {
            return true;
        }
        members = &members[10 + usize::from(members[9])..];
    }
    false
}
