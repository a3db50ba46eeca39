//! Full stores and windows reject broadcasts for a while, but never block a group.

use core::time::Duration;
use std::collections::BTreeMap;

use quorate_machine::{Lab, NodeId};
use quorate_vclock::{
    VClock,
    broadcast::{Broadcast, Command, Config, Content, Event, Image, Message, Origin},
};

use super::group::started_lab;

const MEMBERS: [NodeId; 4] = [NodeId(1), NodeId(2), NodeId(3), NodeId(4)];
const SURVIVORS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const DEAD: NodeId = NodeId(4);
const SECOND: Duration = Duration::from_secs(1);
const STORE: usize = 100_000;

/// The store holds about 80 messages.
fn config(id: NodeId) -> Config {
    Config {
        payload_bytes_max: 1_000,
        batch_bytes_max: 10_000,
        store_bytes_max: STORE,
        members_max: MEMBERS.len(),
        origins_max: 8,
        ..Config::new(id, MEMBERS.to_vec())
    }
}

/// The members and their applications, which compact once a second.
struct Group {
    lab: Lab<Broadcast>,
    /// The messages that each application has received.
    emitted: BTreeMap<NodeId, VClock<Origin>>,
}

impl Group {
    fn new(change: impl Fn(&mut Config)) -> Self {
        let mut configs = MEMBERS.map(config);
        for config in &mut configs {
            change(config);
        }

        let mut group = Self { lab: started_lab(configs), emitted: BTreeMap::new() };
        group.work(1);
        group
    }

    fn start(&mut self, id: NodeId, config: Config) {
        self.emitted.remove(&id);
        self.lab.start(id, config).unwrap();
    }

    fn next_event(&mut self, within: Duration) -> Option<Event> {
        let (id, event) = self.lab.next_event(within)?;
        if let Event::Delivered { delivered: clock, .. } = &event {
            self.emitted.insert(id, clock.clone());
        }
        if let Event::Restored { snapshot } = &event {
            self.emitted.insert(id, snapshot.cut.clone());
        }
        Some(event)
    }

    fn work(&mut self, seconds: usize) {
        for _ in 0..seconds {
            self.lab.run(SECOND);
            while self.next_event(Duration::ZERO).is_some() {}
            for id in MEMBERS {
                let cut = self.emitted.get(&id).cloned().unwrap_or_default();
                self.lab.submit(id, Command::Compact { cut, state: "state".into() });
            }
        }
    }

    /// Whether the node accepts the command.
    fn accepts(&mut self, id: NodeId, command: Command) -> bool {
        let tag = self.lab.submit(id, command);
        while let Some(event) = self.next_event(SECOND) {
            if matches!(event, Event::Done { tag: done, .. } if done == tag) {
                return true;
            }
            if matches!(event, Event::Refused { tag: rejected, .. } if rejected == tag) {
                return false;
            }
        }
        false
    }

    /// Broadcasts until the node rejects, and returns how many messages it has accepted.
    fn fill(&mut self, id: NodeId) -> usize {
        self.fill_with(id, usize::MAX)
    }

    /// The same, with at most this many messages.
    fn fill_with(&mut self, id: NodeId, messages_max: usize) -> usize {
        let message = Command::Broadcast(vec![7; 1_000].into());
        (0..messages_max).take_while(|_| self.accepts(id, message.clone())).count()
    }

    fn assert_converges_after_healing(&mut self, seconds: usize) {
        self.lab.lose(|_, _, _| false);
        self.work(seconds);
        self.assert_converged();
    }

    /// Every member has delivered every message, and the stores are empty.
    fn assert_converged(&self) {
        let all: Vec<_> = MEMBERS.iter().filter_map(|id| self.lab.node(*id)).map(Broadcast::status).collect();
        assert_eq!(all.len(), MEMBERS.len());
        for status in &all {
            assert_eq!(status.delivered, all[0].delivered);
            // Messages that wait for lost ones stay. They take at most half of a store, and the last batch.
            assert!(status.store_entries <= status.waiting, "{status:?}");
            assert!(status.store_bytes <= STORE / 2 + 2_000, "{status:?}");
        }
    }
}

/// Members whose stores filled up during a partition deliver all messages when it heals. This holds even if
/// they reconnect in pairs first, so that all stores are full and no message is on every node.
#[test]
pub(crate) fn full_stores_empty_when_members_meet() {
    // The nodes may also be started again with smaller limits in between.
    for (store_bytes_max, repair_bytes_max) in [(STORE, STORE), (STORE / 5, 1)] {
        let mut group = Group::new(|_| ());
        let pairs = |from: NodeId, to: NodeId, _: &Message| (from.0 <= 2) != (to.0 <= 2);
        group.lab.lose(pairs);
        // In each pair, the first message comes from the member with the higher id, which is not
        // retransmitted first.
        for id in MEMBERS.into_iter().rev() {
            group.fill_with(id, 1);
            group.work(1);
        }

        group.lab.lose(|_, _, _| true);
        for id in MEMBERS {
            group.fill(id);
        }
        group.lab.lose(pairs);
        group.work(20);

        for id in MEMBERS {
            group.start(id, Config { store_bytes_max, repair_bytes_max, ..config(id) });
        }
        group.assert_converges_after_healing(120);
    }
}

/// If a disk is lost with the first of many messages, the others are never delivered. They use capacity, but
/// leave enough for progress.
#[test]
pub(crate) fn messages_without_their_causes_block_no_member() {
    let mut group = Group::new(|_| ());
    let lost = NodeId(4);
    for _ in 0..4 {
        // No peer receives its first message or learns of it.
        group.lab.lose(move |from, _, message| {
            from == lost
                && match message {
                    Message::Data { entries } => entries.iter().any(|entry| entry.dot.counter.get() == 1),
                    Message::Digest { .. } | Message::Snapshot { .. } => true,
                }
        });
        group.fill(lost);
        group.lab.replace_disk(lost, Image::default());
        group.start(lost, config(lost));
        group.assert_converges_after_healing(20);

        for id in MEMBERS.into_iter().filter(|id| *id != lost) {
            let accepted = group.fill(id);
            assert!(accepted >= 20, "{id} has room for {accepted} messages beside those that wait");
            group.work(20);
            group.assert_converged();
        }
    }
}

/// A lost message is sent again even if it is larger than `repair_bytes_max`.
#[test]
pub(crate) fn the_largest_message_is_repaired() {
    let mut group = Group::new(|config| config.repair_bytes_max = 1);
    group.lab.lose(|_, _, message| match message {
        Message::Data { entries } => entries.iter().any(|entry| matches!(entry.payload, Content::Payload(_))),
        Message::Digest { .. } | Message::Snapshot { .. } => false,
    });
    group.accepts(MEMBERS[0], Command::Broadcast(vec![7; 1_000].into()));
    group.work(1);

    group.assert_converges_after_healing(10);
}

/// Membership changes are not delivered as messages, so the application's cut never includes the last ones.
#[test]
pub(crate) fn changes_of_members_do_not_fill_the_store() {
    let mut group = Group::new(|_| ());
    for nth in 0..20 {
        for _ in 0..100 {
            assert!(group.accepts(MEMBERS[0], Command::Admit(MEMBERS[1])), "rejected in round {nth}");
        }
        group.work(3);
        group.assert_converged();
    }
}

/// Partitioned members may all send their first messages, although their clocks then have more origins than
/// allowed.
#[test]
pub(crate) fn first_messages_fit_into_full_clocks() {
    let mut group = Group::new(|config| config.origins_max = 2);
    group.lab.lose(|_, _, _| true);
    for id in MEMBERS {
        group.fill_with(id, 1);
    }

    group.assert_converges_after_healing(10);
    assert_eq!(group.lab.node(MEMBERS[0]).unwrap().delivered().len(), MEMBERS.len());
}

/// This is the example in `submit.rs`.
#[test]
pub(crate) fn a_full_window_accepts_one_removal_of_a_member() {
    let mut group = Group::new(|config| config.window_max = 2);
    let sender = MEMBERS[0];
    group.lab.crash(DEAD);

    // All of these arrive before the first one is on disk.
    let broadcast = Command::Broadcast("update".into());
    let commands = [
        broadcast.clone(),
        broadcast.clone(),
        broadcast,
        Command::Remove(NodeId(9)),
        Command::Remove(DEAD),
        Command::Remove(DEAD),
    ];
    group.lab.delay_disk(sender, Duration::from_millis(5));
    let tags = commands.map(|command| group.lab.submit(sender, command));

    let mut counters = BTreeMap::new();
    while let Some(event) = group.next_event(SECOND) {
        if let Event::Done { tag, dot } = event {
            counters.insert(tag, dot.counter.get());
        }
    }
    assert_eq!(tags.map(|tag| counters.remove(&tag)), [Some(1), Some(2), None, None, Some(3), None]);

    for id in SURVIVORS {
        let status = group.lab.node(id).unwrap().status();
        assert_eq!(status.members, SURVIVORS);
        assert_eq!(status.stable.total(), 3);
    }
    assert_eq!(group.fill_with(sender, 2), 2);
}

/// Together, the survivors have sent more than a store holds, so each must submit the removal itself.
#[test]
pub(crate) fn full_stores_accept_a_removal_and_then_empty() {
    let mut group = Group::new(|_| ());
    group.lab.crash(DEAD);
    group.lab.lose(|_, _, _| true);
    for id in SURVIVORS {
        group.fill(id);
    }
    group.lab.lose(|_, _, _| false);
    group.work(5);

    for id in SURVIVORS {
        assert_eq!(group.fill(id), 0);
        assert!(group.accepts(id, Command::Remove(DEAD)), "{id} rejects the removal");
    }
    group.work(20);

    for id in SURVIVORS {
        let status = group.lab.node(id).unwrap().status();
        assert_eq!(status.members, SURVIVORS);
        assert_eq!(status.store_entries, 0);
    }
}

/// Concurrent first broadcasts make the clocks longer than `origins_max`, and so the messages larger than a member's
/// share of the smallest legal store.
#[test]
fn full_stores_drain_if_the_clocks_exceed_the_limit_of_origins() {
    const SMALLEST_STORE: usize = 2_112;
    let ids: Vec<_> = (1..=8).map(NodeId).collect();
    let mut lab = started_lab(ids.iter().map(|id| Config {
        payload_bytes_max: 8,
        store_bytes_max: SMALLEST_STORE,
        members_max: ids.len(),
        origins_max: 1,
        ..Config::new(*id, ids.clone())
    }));
    let compact_for = |lab: &mut Lab<Broadcast>, seconds| {
        for _ in 0..seconds {
            for id in &ids {
                let cut = lab.node(*id).unwrap().delivered().clone();
                lab.submit(*id, Command::Compact { cut, state: "state".into() });
            }
            lab.run(SECOND);
        }
    };

    // The first round lengthens the clocks, and the second fills the stores. The halves of the group meet first.
    for broadcasts in [1, 20] {
        lab.lose(|_, _, _| true);
        for id in ids.repeat(broadcasts) {
            lab.submit(id, Command::Broadcast(vec![7; 8].into()));
        }
        lab.run(SECOND);
        lab.lose(|from, to, _| (from.0 <= 4) != (to.0 <= 4));
        compact_for(&mut lab, 3);
        lab.lose(|_, _, _| false);
        compact_for(&mut lab, 20);
    }
    for id in ids {
        assert_eq!(lab.node(id).unwrap().status().store_entries, 0, "{id}");
    }
}
