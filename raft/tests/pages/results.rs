//! The code of "Returning the result of a command" in the guide.
#![allow(clippy::wildcard_enum_match_arm, reason = "the page leaves out the other events")]

use std::collections::BTreeMap;

use quorate_raft::{Command, Event, Seed, Tag};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// The reply to a proposal.
#[derive(Debug, PartialEq)]
enum Reply {
    /// The total after this proposal.
    Total(u64),
    /// The proposal is committed, but this node has received it as part of a snapshot.
    CommittedWithoutResult,
    Rejected,
    Unknown,
}

/// A replicated counter. A proposal adds to it, and returns the new total.
#[derive(Default)]
struct Server {
    total: u64,
    /// A random number, new at each start.
    start: u64,
    last_sequence: u64,
    /// The tag of each proposal without a reply, by sequence number.
    unanswered: BTreeMap<u64, Tag>,
    /// The sequence number of each proposal without an outcome, by tag.
    in_flight: BTreeMap<Tag, u64>,
    /// A real server sends each reply to the client that waits for its tag.
    replies: BTreeMap<Tag, Reply>,
}

impl Server {
    fn new() -> Self {
        Self { start: Seed::random().number(), ..Self::default() }
    }

    fn propose(&mut self, amount: u64, submit: impl FnOnce(Command) -> Tag) -> Result<Tag> {
        self.last_sequence += 1;
        let data = postcard::to_vec(&(self.start, self.last_sequence, amount))?;
        let tag = submit(Command::Propose(data.into()));

        self.unanswered.insert(self.last_sequence, tag);
        self.in_flight.insert(tag, self.last_sequence);
        Ok(tag)
    }

    fn handle(&mut self, event: Event) -> Result<()> {
        match event {
            Event::Committed { entries, .. } => {
                for data in entries.data() {
                    let (start, sequence, amount): (u64, u64, u64) = postcard::from_bytes(data)?;
                    self.total = self.total.saturating_add(amount);
                    if start == self.start {
                        self.reply(sequence, Reply::Total(self.total));
                    }
                }
            }
            Event::Restore { snapshot } => self.total = postcard::from_bytes(&snapshot.parts().concat())?,
            Event::Proposed { tag, .. } => self.finish(tag, Reply::CommittedWithoutResult),
            Event::Rejected { tag, .. } => self.finish(tag, Reply::Rejected),
            Event::Unknown { tag } => self.finish(tag, Reply::Unknown),
            _ => {} // compaction is left out here
        }
        Ok(())
    }

    fn finish(&mut self, tag: Tag, reply: Reply) {
        if let Some(sequence) = self.in_flight.remove(&tag) {
            self.reply(sequence, reply);
        }
    }

    /// Only the first reply to a proposal counts.
    fn reply(&mut self, sequence: u64, reply: Reply) {
        if let Some(tag) = self.unanswered.remove(&sequence) {
            self.replies.insert(tag, reply);
        }
    }
}

#[test]
fn a_proposal_gets_its_own_result_after_a_lost_wal() -> Result<()> {
    use std::time::Duration;

    use quorate_subjects::raft::started_lab;

    use crate::node::{A, B, C, builder, remove_and_add, wipe};

    let mut lab = started_lab(0, &[A, B, C], builder);

    // Both proposals have the sequence number 1, because the node loses its WAL between them.
    for (amount, total) in [(5, 5), (2, 7)] {
        let mut server = Server::new();
        let tag = server.propose(amount, |command| lab.submit(C, command))?;
        lab.run(Duration::from_secs(2));
        for (_, event) in lab.take_events().into_iter().filter(|(node, _)| *node == C) {
            server.handle(event)?;
        }
        assert_eq!(server.replies[&tag], Reply::Total(total));

        wipe(&mut lab, C);
        lab.run(Duration::from_secs(2));
        remove_and_add(&mut lab, A, C);
    }
    Ok(())
}
