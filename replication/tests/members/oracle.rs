//! Compares the lists that node 1 accepts with a brute-force search for a majority that a read could miss.
//!
//! The oracle assumes that a removed node is stopped, and that any other can keep an earlier list and write with it.

use core::time::Duration;
use std::{collections::BTreeSet, sync::Arc};

use quorate_machine::{Durable, Effect, NodeId, Seed, Stepper, Time};
use quorate_replication::store::{Config, Delta, Image, Message, RecoverError, Store};
use quorate_sim::depth;

use crate::lab::IS_NEW_DISK;

/// A set of nodes, with the bit `1 << id` for each.
type Nodes = u32;

const OWN: Nodes = 1 << 1;

fn ids(nodes: Nodes) -> Vec<NodeId> {
    (1..32).filter(|id| nodes & (1 << id) != 0).map(NodeId).collect()
}

fn singles(nodes: Nodes) -> Vec<Nodes> {
    ids(nodes).iter().map(|id| 1 << id.0).collect()
}

/// The smallest majorities of a list that consist of running nodes.
fn majorities(list: Nodes, running: Nodes) -> Vec<Nodes> {
    let candidates = list & running;
    let mut found = Vec::new();
    let mut subset = candidates;
    while subset != 0 {
        if subset.count_ones() == list.count_ones() / 2 + 1 {
            found.push(subset);
        }
        subset = (subset - 1) & candidates;
    }
    found
}

fn overlap(left: &[Nodes], right: &[Nodes]) -> bool {
    left.iter().all(|left| right.iter().all(|right| left & right != 0))
}

#[derive(Clone, Debug)]
struct History {
    image: Image,
    members: Nodes,
    /// The lists that some member may still have.
    lists: Vec<Nodes>,
    /// The majorities that may have a write which node 1 lacks.
    holders: BTreeSet<Nodes>,
    /// The node that was added last, if any.
    newest: Nodes,
    next: Nodes,
    /// Whether all members have responded, and vouch.
    is_complete: bool,
}

impl History {
    fn new(size: u32) -> Self {
        let next = OWN << size;
        let members = next - OWN;
        let first_start = Self {
            image: Image::default(),
            members,
            lists: vec![members],
            holders: BTreeSet::new(),
            newest: 0,
            next,
            is_complete: false,
        };
        first_start.run(members, true)
    }

    fn recover(&self, members: Nodes, lost: Nodes) -> Result<Store, RecoverError> {
        let config = Config { lost: ids(lost), ..Config::new(NodeId(1), ids(members)) };
        Store::recover(config, self.image.clone(), Seed::from_parts(0, 0), Time::ZERO)
    }

    /// Node 1 runs, and these peers respond to it. All but the newest one vouch in any case.
    fn run(mut self, responders: Nodes, newest_vouches: bool) -> Self {
        let mut node = Stepper::new(self.recover(self.members, 0).expect("an accepted list"));
        for now in [Time::ZERO, Time::ZERO + Duration::from_millis(100)] {
            while let Some(effect) = node.poll(now) {
                match effect {
                    Effect::Persist { ticket, record } => {
                        Store::absorb(&mut self.image, record).expect("its own record");
                        node.persisted(now, ticket.expect("each record has a ticket"));
                    }
                    Effect::Send { to, message: Message::Ask { round, seen, .. } } => {
                        let peer = 1 << to.0;
                        if responders & peer != 0 {
                            let changes = Arc::new(Delta { since: Some(seen), ..Delta::default() });
                            let vouches = newest_vouches || peer != self.newest;
                            node.receive(
                                now,
                                to,
                                Message::Answer { round: round & !IS_NEW_DISK, vouches, changes },
                            );
                        }
                    }
                    _ => {}
                }
            }
        }

        let mut from_checkpoint = Image::default();
        node.machine()
            .checkpoint(&mut |record| Store::absorb(&mut from_checkpoint, record).expect("its own record"));
        assert_eq!(from_checkpoint, self.image, "a checkpoint loses something");

        self.holders.retain(|holders| holders & responders == 0);
        if newest_vouches && responders & self.newest != 0 {
            let newest = self.newest;
            self.lists.retain(|list| list & newest != 0); // all members have responded to it
        }
        self.is_complete = responders == self.members && newest_vouches;
        assert!(!self.is_complete || node.machine().status().settled, "it does not settle: {self:?}");
        self
    }

    /// The history after a change, if no read can miss a write.
    fn change(&self, members: Nodes) -> Option<Self> {
        let mut after = self.clone();
        after.members = members;
        after.lists.push(members);
        if members & self.next != 0 {
            after.newest = self.next;
            after.next <<= 1;
        }

        let writers = self.lists.iter().flat_map(|list| majorities(*list, self.members));
        after.holders.extend(writers.filter(|holders| holders & OWN == 0));
        let keeps_writes = after.holders.iter().all(|holders| holders & members != 0);

        let running: Vec<_> = after.lists.iter().flat_map(|list| majorities(*list, members)).collect();
        let is_small_step = overlap(&majorities(self.members, Nodes::MAX), &majorities(members, Nodes::MAX));
        if keeps_writes && is_small_step && overlap(&running, &running) { Some(after) } else { None }
    }

    /// All lists that differ in one or two members.
    fn candidates(&self) -> BTreeSet<Nodes> {
        let toggles = singles((self.members & !OWN) | self.next | (self.next << 1));
        let mut lists = BTreeSet::new();
        for first in &toggles {
            lists.extend(toggles.iter().map(|second| self.members ^ (first | second)));
        }
        lists.remove(&(self.members | (self.next << 1))); // one new node is like another
        lists
    }

    fn search(&self, changes: u32) {
        for members in self.candidates() {
            let is_single = ids(members ^ self.members).len() == 1;
            let removed = self.members & !members;
            if let Err(error) = self.recover(members, 0) {
                assert!(!is_single || !self.is_complete, "{error}: {self:?}");
                assert_eq!(
                    self.recover(members, removed).is_ok(),
                    is_single && removed != 0,
                    "{error}: {self:?}"
                );
                continue;
            }

            let Some(after) = self.change(members) else {
                panic!("{:?} is accepted after {self:?}", ids(members))
            };
            if changes > 1 {
                after.search_after_responses(changes - 1);
            }
        }
    }

    /// No peer responds, or any one of them, or all.
    fn search_after_responses(&self, changes: u32) {
        let mut choices = singles(self.members); // node 1 itself stands for none
        choices.push(self.members);
        for responders in choices {
            self.clone().run(responders, true).search(changes);
            if responders & self.newest != 0 {
                self.clone().run(responders, false).search(changes);
            }
        }
    }
}

#[test]
pub(crate) fn no_accepted_list_lets_a_read_miss_a_write() {
    let size_max = if depth::is_full() { 6 } else { 4 };
    for size in 1..=size_max {
        let changes = if depth::is_full() && size < 6 { 4 } else { 3 };
        History::new(size).search(changes);
    }
}
