//! Idle groups of raft-rs, with a heartbeat every 100 ms. It leaves heartbeat coalescing and quiescence to
//! its users.

use raft::{Config, RawNode, StateRole, prelude::Message, storage::MemStorage};

const TICKS_PER_SECOND: u32 = 10;

type Replica = RawNode<MemStorage>;

pub(crate) struct Groups(Vec<[Replica; 3]>);

impl Groups {
    pub(crate) fn new(count: u32) -> Self {
        let mut groups = Self::without_leaders(count);
        groups.idle(20);
        groups.check();
        groups
    }

    fn without_leaders(count: u32) -> Self {
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let replica = |id| {
            let config = Config { id, heartbeat_tick: 1, election_tick: 10, ..Config::default() };
            let storage = MemStorage::new_with_conf_state((vec![1, 2, 3], vec![]));
            RawNode::new(&config, storage, &logger).expect("the configuration is valid")
        };
        Self((0..count).map(|_| [1, 2, 3].map(replica)).collect())
    }

    /// Panics unless each group has a leader.
    pub(crate) fn check(&self) {
        let has_leader =
            |group: &[Replica; 3]| group.iter().any(|member| member.raft.state == StateRole::Leader);
        assert!(self.0.iter().all(has_leader), "a group has no leader");
    }

    /// Returns how many messages were sent.
    pub(crate) fn idle(&mut self, seconds: u32) -> u64 {
        let mut count = 0;
        let mut messages = Vec::new();
        for _ in 0..seconds * TICKS_PER_SECOND {
            for group in &mut self.0 {
                for replica in group.iter_mut() {
                    replica.tick();
                    handle_ready(replica, &mut messages);
                }
                while let Some(message) = messages.pop() {
                    let replica =
                        group.iter_mut().find(|member| member.raft.id == message.to).expect("it is a member");
                    replica.step(message).expect("the message is valid");
                    handle_ready(replica, &mut messages);
                    count += 1;
                }
            }
        }
        count
    }
}

fn handle_ready(replica: &mut Replica, messages: &mut Vec<Message>) {
    if replica.has_ready() {
        let mut ready = replica.ready();
        replica.store().wl().append(ready.entries()).expect("the entries follow the log");
        messages.extend(ready.take_messages().into_iter().chain(ready.take_persisted_messages()));
        messages.extend(replica.advance(ready).take_messages());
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
