//! Members compare checksums of their tables, so all versions and platforms must compute the same ones.

use quorate_gossip::{
    Config, Durable, Gossip, Input, Machine, NodeId, Outbox, Seed, Tag, Time, message::Incarnation,
};

/// The value is that of the first release on a little-endian host.
#[test]
fn the_checksum_of_a_table_does_not_change() {
    let mut gossip =
        Gossip::recover(Config::new(NodeId(0x0102), "a"), (), Seed::from_parts(7, 0), Time::ZERO)
            .expect("valid");
    let command = quorate_gossip::Command::Set { key: "key".into(), value: Some("value".into()) };
    gossip.step(Time::ZERO, Input::Submit { tag: Tag(1), command }, &mut Outbox::new());
    let summary = gossip.summary();
    assert_eq!(summary.version, Incarnation { number: 1, life: 1_492_058_423 });
    assert_eq!(summary.sum, 940_681_184_577_001_705);
}
