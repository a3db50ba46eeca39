//! `quorate member replace-disk` against a server with scripted replies.

use std::process::Output;

use crate::{
    common::{assert_contains, output, stderr},
    members::{bulk, reply_in_turn},
};

const REPEAT: &str = "run the same command again";

/// A leader's view, whose latest change is at this index.
fn leader(changed_at: u64) -> String {
    let header = format!("node=1 leads=1 leader=1 term=1 changed-at={changed_at} settled=1 log=9");
    bulk(&format!("{header}\nid=3 state=member address=c:1\n"))
}

/// The first request gets `reply`, and the later connections get `later`.
fn replace_disk(reply: &str, later: &[String]) -> Output {
    let replies = [&[leader(5), leader(5) + reply], later].concat();
    output(&["member", "replace-disk", "3", "c:1", "--client", &reply_in_turn(replies)])
}

#[test]
fn a_replacement_continues_with_the_next_leader() {
    let next_leader = [leader(6) + "+OK\r\n" + &leader(8), leader(8)];
    for reply in ["-ERR this node is not the leader; ask node 2\r\n", "+OK\r\n-ERR the node has stopped\r\n"]
    {
        let replaced = replace_disk(reply, &next_leader);
        assert!(replaced.status.success(), "{}", stderr(&replaced));
    }
}

#[test]
fn a_replacement_that_finds_no_next_leader_says_that_it_must_be_repeated() {
    let failed = replace_disk("-UNKNOWN the outcome is unknown\r\n", &[]);
    assert_contains(&stderr(&failed), "no node responds");
    assert_contains(&stderr(&failed), REPEAT);
}
