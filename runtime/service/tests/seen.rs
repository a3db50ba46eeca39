//! Clients that move between nodes and read locally, with a token.

use quorate_service::{Error, Seen, block_on};

use crate::common::{cluster, start_all, stop_all};

#[test]
fn a_client_finds_what_it_has_seen_on_every_node() {
    let folder = tempfile::tempdir().unwrap();
    let nodes = start_all(&cluster(folder.path(), 3));
    let mut seen = Seen::default();
    for (number, node) in (1..=30).zip(nodes.iter().cycle()) {
        let sum = block_on(node.write(number)).unwrap();
        seen = seen.merge(node.seen());
        for other in &nodes {
            assert_eq!(block_on(other.read_at_least(seen, |counter| counter.0)), Ok(sum));
        }
    }

    // A node without a quorum still serves clients that have seen no more than it has. For other clients, it
    // needs the leader.
    let (last, others) = nodes.split_first().unwrap();
    stop_all(others);
    assert_eq!(block_on(last.read_at_least(seen, |counter| counter.0)), Ok((1..=30).sum()));

    // This token stands for the index 0xffff.
    let ahead = "sffff".parse().unwrap();
    assert_eq!(block_on(last.read_at_least(ahead, |counter| counter.0)), Err(Error::NoLeader));
}
