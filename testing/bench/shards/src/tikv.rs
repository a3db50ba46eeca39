//! Idle groups of raft-rs, with a heartbeat every 100 ms. It leaves heartbeat coalescing and quiescence to
//! its users.

use raft::{Config, RawNode, StateRole, prelude::Message, storage::MemStorage};

type Copy = RawNode<MemStorage>;

pub(crate) struct Groups(Vec<[Copy; 3]>);

impl Groups {
    pub(crate) fn new(count: u32) -> Self {
        let mut groups = Self::without_leaders(count);
        groups.idle(20);
        groups.check();
        groups
    }

    fn without_leaders(count: u32) -> Self {
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let copy = |id| {
            let config = Config { id, heartbeat_tick: 1, election_tick: 10, ..Config::default() };
            let storage = MemStorage::new_with_conf_state((vec![1, 2, 3], vec![]));
            RawNode::new(&config, storage, &logger).expect("the configuration is valid")
        };
        Self((0..count).map(|_| [1, 2, 3].map(copy)).collect())
    }

    /// Panics unless each group has a leader.
    pub(crate) fn check(&self) {
        let has_leader = |group: &[Copy; 3]| group.iter().any(|it| it.raft.state == StateRole::Leader);
        assert!(self.0.iter().all(has_leader), "a group has no leader");
    }

    /// Returns how many messages were sent.
    pub(crate) fn idle(&mut self, seconds: u32) -> u64 {
        let (mut count, mut messages) = (0, Vec::new());
        for _ in 0..seconds * 10 {
            for group in &mut self.0 {
                for copy in group.iter_mut() {
                    copy.tick();
                    drain(copy, &mut messages);
                }
                while let Some(message) = messages.pop() {
                    let copy = group.iter_mut().find(|it| it.raft.id == message.to).expect("it is a member");
                    copy.step(message).expect("the message is valid");
                    drain(copy, &mut messages);
                    count += 1;
                }
            }
        }
        count
    }
}

fn drain(copy: &mut Copy, messages: &mut Vec<Message>) {
    if copy.has_ready() {
        let mut ready = copy.ready();
        copy.store().wl().append(ready.entries()).expect("the entries follow the log");
        messages.extend(ready.take_messages().into_iter().chain(ready.take_persisted_messages()));
        messages.extend(copy.advance(ready).take_messages());
    }
}

#[cfg(test)]
mod tests {
    #[test]
    #[should_panic(expected = "a group has no leader")]
    fn groups_that_are_idle_because_they_have_no_leader_are_rejected() {
        super::Groups::without_leaders(2).check();
    }
}
