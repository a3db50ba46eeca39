use quickcheck::quickcheck;
use quorate_gossip::{
    Message,
    message::{Body, BroadcastId, Incarnation, Status, Update},
};
use quorate_machine::NodeId;

use super::{
    DropReason, ENCRYPTED, HEADER_BYTES, Keyring, MESSAGE_BYTES_MAX, NONCE_BYTES, PLAINTEXT, Secret,
    TAG_BYTES,
};
use crate::Config;

const KEY: [u8; 32] = [7; 32];

fn config(secret: &str) -> Config {
    Config::new(1, "127.0.0.1:0", secret)
}

fn plain() -> Keyring {
    Keyring::new(&config("secret"))
}

fn encrypting() -> Keyring {
    Keyring::new(&config("secret").encrypt(KEY))
}

fn update(node: u64, address: &'static str) -> Update {
    Update {
        node: NodeId(node),
        version: Incarnation { number: 3, life: 77 },
        status: Status::Up,
        by: NodeId(0),
        keys: 2,
        address: address.into(),
    }
}

fn message() -> Message {
    Message {
        sender: update(300, "192.0.2.7:9301"),
        sum: 5,
        body: Body::Ping(9),
        updates: vec![update(2, "[2001:db8::2]:9302")],
    }
}

fn sealed(keyring: &Keyring, message: &Message) -> Vec<u8> {
    keyring.seal(message, &mut b"an earlier datagram".to_vec()).unwrap().to_vec()
}

/// A datagram with the right tag for any content.
fn signed(version: u8, message: &[u8]) -> Vec<u8> {
    let rest = [&[version], message].concat();
    [&Secret::new("secret").tag(&rest).to_le_bytes()[..], &rest].concat()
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
    assert_eq!(sealed(&plain(), &message()), golden);
}

/// The tag and the ciphertext are from libsodium.
#[test]
fn the_encrypted_format_does_not_change() {
    let golden = [
        &b"\x8a\x2d\x17\x40\x5e\xf5\xc0\xf1\xd7\xb8\xd0\xbb\xa3\xc4\x73\x95"[..],
        b"\x02",
        b"a nonce with 24 bytes...",
        b"\xa9\x43\x6b\xcc\x3a\x1b\xdf\xbe\x1e\xcf\x4e\xae\xe3\x78\x64\x01\x17",
        b"\xbe\xa6\xaa\x17\x42\xe0\xd1\x26\x37\x2d\xb9\x32\x19\x3b\xb9\x11\xe2",
        b"\x86\xeb\x5c\xf1\x4a\xf9\x5c\xa6\x5c\x65\x10\x11\xea\xc9\xfc\x23\xf2",
    ]
    .concat();
    assert_eq!(encrypting().open(&golden), Ok(message()));
}

#[test]
fn a_datagram_is_read_with_an_accepted_secret_and_key_only() {
    let plaintext = sealed(&plain(), &message());
    let encrypted = sealed(&encrypting(), &message());
    let receivers = [
        (config("secret"), None, Some(DropReason::NoKey)),
        (config("secret").accept_key(KEY), None, None),
        (config("secret").encrypt(KEY).accept_plaintext(), None, None),
        (config("secret").encrypt(KEY), Some(DropReason::Plaintext), None),
        (config("secret").encrypt([8; 32]), Some(DropReason::Plaintext), Some(DropReason::Key)),
        (config("other"), Some(DropReason::Tag), Some(DropReason::NoKey)),
        (config("other").encrypt(KEY).accept_plaintext(), Some(DropReason::Tag), Some(DropReason::Key)),
        (
            config("other").accept_secret("secret").encrypt([8; 32]).accept_key(KEY),
            Some(DropReason::Plaintext),
            None,
        ),
    ];
    for (row, (config, for_plaintext, for_encrypted)) in receivers.into_iter().enumerate() {
        let keyring = Keyring::new(&config);
        assert_eq!(keyring.open(&plaintext).err(), for_plaintext, "row {row}");
        assert_eq!(keyring.open(&encrypted).err(), for_encrypted, "row {row}");
    }
}

#[test]
fn encryption_hides_the_message_and_uses_a_new_nonce_each_time() {
    let keyring = encrypting();
    let restarted = encrypting();
    let mut nonces = Vec::new();
    for keyring in [&keyring, &keyring, &restarted] {
        let datagram = sealed(keyring, &message());
        assert!(!String::from_utf8_lossy(&datagram).contains("192.0.2.7"));

        let nonce = datagram[HEADER_BYTES..][..NONCE_BYTES].to_vec();
        assert!(!nonces.contains(&nonce));
        nonces.push(nonce);
    }
}

#[test]
fn each_kind_of_invalid_datagram_has_its_own_reason() {
    let keyring = plain();
    let datagram = sealed(&keyring, &message());
    assert_eq!(keyring.open(&datagram[..TAG_BYTES]), Err(DropReason::Length));
    assert_eq!(keyring.open(&signed(PLAINTEXT, &[0; MESSAGE_BYTES_MAX + 1])), Err(DropReason::Length));
    assert_eq!(keyring.open(&signed(ENCRYPTED + 1, &datagram[HEADER_BYTES..])), Err(DropReason::Version));
    assert_eq!(keyring.open(&datagram[..datagram.len() - 1]), Err(DropReason::Tag));
    assert_eq!(keyring.open(&signed(PLAINTEXT, b"nonsense")), Err(DropReason::Message));

    let by_name = Message { updates: vec![update(2, "node2.example:9302")], ..message() };
    let opened = keyring.open(&sealed(&keyring, &by_name));
    assert_eq!(opened, Err(DropReason::Message), "a datagram must not cause a DNS lookup");
}

#[test]
fn messages_have_the_same_limit_in_both_formats() {
    let broadcast_id = BroadcastId { origin: NodeId(1), life: 1, number: 1, first: 0, last: 0 };
    let tell =
        |bytes| Message { body: Body::Tell { broadcast_id, message: vec![0; bytes].into() }, ..message() };
    let overhead = sealed(&plain(), &tell(1_000)).len() - 1_000;
    let largest = 1_400 - overhead;

    for (keyring, length) in [(plain(), 1_400), (encrypting(), 1_424)] {
        let datagram = sealed(&keyring, &tell(largest));
        assert_eq!(datagram.len(), length);
        assert_eq!(keyring.open(&datagram), Ok(tell(largest)));
        assert!(keyring.seal(&tell(largest + 1), &mut Vec::new()).is_err());
    }
}

#[test]
fn no_changed_or_truncated_datagram_is_read() {
    let receiver = Keyring::new(&config("secret").accept_key(KEY));
    for sender in [plain(), encrypting()] {
        let datagram = sealed(&sender, &message());
        for position in 0..datagram.len() {
            let mut changed = datagram.clone();
            changed[position] ^= PLAINTEXT ^ ENCRYPTED; // turns each version into the other
            assert!(receiver.open(&changed).is_err(), "changed at {position}");
            assert!(receiver.open(&datagram[..position]).is_err(), "truncated at {position}");
        }
    }
}

quickcheck! {
    fn random_datagrams_are_rejected(datagram: Vec<u8>) -> bool {
        plain().open(&datagram).is_err() && encrypting().open(&signed(ENCRYPTED, &datagram)).is_err()
    }

    /// A member of the group may run a version with a bug.
    fn a_signed_datagram_with_any_body_is_decoded_or_dropped(position: usize, content: Vec<u8>) -> () {
        let mut body = sealed(&plain(), &message()).split_off(HEADER_BYTES);
        let position = position % body.len();
        body.splice(position.., content);
        let opened = plain().open(&signed(PLAINTEXT, &body));
        assert!(matches!(opened, Ok(_) | Err(DropReason::Message)), "{opened:?}");
    }
}
