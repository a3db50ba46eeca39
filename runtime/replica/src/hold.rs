//! Keeps Raft from starting until the host knows whether an empty node is new or must rejoin. Commands are
//! retried meanwhile, as if there were no leader.

use quorate_machine::{Durable as _, Input, InputOf, Seed, Time};
use quorate_raft::{Image, RaftNode, Refusal};

use crate::{
    Query, Replicated,
    protocol::{Out, Protocol, start_raft},
};

impl<S, Q> Protocol<S, Q> {
    /// Lets Raft start. With a stamp, it is replaced by one that rejoins. It has had no input, so nothing is lost.
    pub(crate) fn release(&mut self, now: Time, stamp: Option<u64>) {
        if !self.is_held {
            return;
        }

        if let Some(stamp) = stamp {
            let mut image = Image::default();
            image.rejoin_if_empty(stamp);

            // The same settings have been accepted at the start. If they were not, the node would stay held.
            let Ok(raft) = start_raft(
                &self.config,
                self.catch_up.as_deref(),
                image,
                Seed::from_parts(self.origin.id, 0),
                now,
            ) else {
                return;
            };
            self.raft = raft;
            self.raft.expect_checkpoints();
        }
        self.is_held = false;
    }
}

impl<S: Replicated, Q: Query<S::State>> Protocol<S, Q> {
    /// Rejects a read, and ignores all other inputs.
    #[cold]
    pub(crate) fn feed_while_held(&mut self, now: Time, input: &InputOf<RaftNode>, out: &mut Out<S, Q>) {
        if let Input::Submit { tag, command: quorate_raft::Command::Read } = input {
            self.on_read_refused(now, *tag, Refusal::NoLeader, out);
        }
    }
}
