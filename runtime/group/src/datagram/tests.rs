use quickcheck::quickcheck;
use quorate_gossip::{Body, Claim, Message, Status, Version};
use quorate_machine::NodeId;

use super::{DATAGRAM_BYTES_MAX, DropReason, Key, MESSAGE_BYTES_MAX, TAG_BYTES, VERSION};

fn claim(node: u64, address: &'static str) -> Claim {
    Claim {
        node: NodeId(node),
        version: Version { number: 3, life: 77 },
        status: Status::Up,
        by: NodeId(0),
        keys: 2,
        address: address.into(),
    }
}

fn message() -> Message {
    Message {
        sender: claim(300, "192.0.2.7:9301"),
        sum: 5,
        body: Body::Ping(9),
        claims: vec![claim(2, "[2001:db8::2]:9302")],
    }
}

fn sealed(message: &Message) -> Vec<u8> {
    let mut datagram = b"an earlier datagram".to_vec();
    assert!(Key::new("secret").seal(message, &mut datagram));
    datagram
}

/// A datagram with the right tag for any content.
fn signed(version: u8, message: &[u8]) -> Vec<u8> {
    let rest = [&[version], message].concat();
    [&Key::new("secret").tag(&rest).to_le_bytes()[..], &rest].concat()
}

/// Members of all versions must agree on these bytes.
#[test]
fn the_format_does_not_change() {
    let golden = [
        // The tag, as a second implementation of SipHash computes it.
        &b"\x3b\xe3\xb7\x34\xcc\xc7\x59\x12\x53\x32\x99\xb4\xd0\xf9\x72\x4c"[..],
        b"\x01",                                       // the version of the protocol
        b"\xac\x02\x03\x4d\0\0\x02\x0e192.0.2.7:9301", // the sender
        b"\x05",                                       // the checksum of its table
        b"\x01\x09",                                   // the body
        b"\x01\x02\x03\x4d\0\0\x02\x12[2001:db8::2]:9302",
    ]
    .concat();
    assert_eq!(sealed(&message()), golden);
}

#[test]
fn a_datagram_is_read_with_the_same_secret_only() {
    let datagram = sealed(&message());
    assert_eq!(Key::new("secret").open(&datagram), Ok(message()));
    assert_eq!(Key::new("Secret").open(&datagram), Err(DropReason::Tag));
}

#[test]
fn each_flaw_is_told_apart() {
    let key = Key::new("secret");
    let datagram = sealed(&message());
    assert_eq!(key.open(&datagram[..TAG_BYTES]), Err(DropReason::Length));
    assert_eq!(key.open(&signed(VERSION, &[0; MESSAGE_BYTES_MAX + 1])), Err(DropReason::Length));
    assert_eq!(key.open(&signed(VERSION + 1, &datagram[TAG_BYTES + 1..])), Err(DropReason::Version));
    assert_eq!(key.open(&datagram[..datagram.len() - 1]), Err(DropReason::Tag));
    assert_eq!(key.open(&signed(VERSION, b"nonsense")), Err(DropReason::Message));
    let by_name = Message { claims: vec![claim(2, "node2.example:9302")], ..message() };
    assert_eq!(
        key.open(&sealed(&by_name)),
        Err(DropReason::Message),
        "a datagram must not cause a DNS lookup"
    );
}

#[test]
fn a_message_that_is_too_long_is_not_sealed() {
    let tell = |bytes| Message { claims: vec![claim(2, "192.0.2.2:1"); bytes], ..message() };
    assert!(!Key::new("secret").seal(&tell(DATAGRAM_BYTES_MAX / 15), &mut Vec::new()));
}

quickcheck! {
    fn no_changed_datagram_is_read(position: usize, change: u8) -> bool {
        let mut datagram = sealed(&message());
        let length = datagram.len();
        datagram[position % length] ^= change;
        Key::new("secret").open(&datagram).is_ok() == (change == 0)
    }

    fn what_strangers_send_is_ignored(datagram: Vec<u8>) -> bool {
        Key::new("secret").open(&datagram).is_err()
    }

    /// A member of the group may run a version with a bug.
    fn what_members_send_is_read_or_ignored(position: usize, content: Vec<u8>) -> bool {
        let mut body = sealed(&message()).split_off(TAG_BYTES + 1);
        let position = position % body.len();
        body.splice(position.., content);
        !matches!(Key::new("secret").open(&signed(VERSION, &body)), Err(DropReason::Tag | DropReason::Version))
    }
}
