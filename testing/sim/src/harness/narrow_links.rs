//! Byte streams of a finite rate between the nodes of a [`Lab`], with a driver that reports partial messages.

use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

use quorate_machine::{Durable, Lab, NodeId};

/// How often bytes arrive.
const TICK: Duration = Duration::from_millis(5);
const TICKS_PER_SECOND: usize = 200;

/// An ordered link in each direction between any two nodes.
#[derive(Debug)]
pub struct NarrowLinks<T> {
    /// The links that were used so far, by sender and receiver.
    links: BTreeMap<(NodeId, NodeId), Link<T>>,
    /// The initial rate of each link.
    bytes_per_second: usize,
    /// The size of a message in bytes.
    size_of: fn(&T) -> usize,
}

#[derive(Debug)]
struct Link<T> {
    bytes_per_second: usize,
    /// Each message, with the number of its bytes that have not arrived.
    queue: VecDeque<(T, usize)>,
}

impl<T> NarrowLinks<T> {
    /// Links that all have this rate.
    pub fn new(bytes_per_second: usize, size_of: fn(&T) -> usize) -> Self {
        Self { links: BTreeMap::new(), bytes_per_second, size_of }
    }

    /// Changes the rate of one direction. Nothing arrives below 200 bytes per second.
    pub fn set_rate(&mut self, from: NodeId, to: NodeId, bytes_per_second: usize) {
        self.link(from, to).bytes_per_second = bytes_per_second;
    }

    /// Runs the lab on these links. It replaces the lab's rule for losses.
    pub fn run<M: Durable<Message = T>>(&mut self, lab: &mut Lab<M>, duration: Duration) {
        // The lab drops every message, and the links take them from its list of lost ones.
        lab.lose(|_, _, _| true);
        let end = lab.now() + duration;
        while lab.now() < end {
            lab.run(TICK);
            for (from, to, message) in lab.lost() {
                let bytes = (self.size_of)(&message);
                self.link(from, to).queue.push_back((message, bytes));
            }
            for (&(from, to), link) in &mut self.links {
                link.carry(from, to, lab);
            }
        }
    }

    fn link(&mut self, from: NodeId, to: NodeId) -> &mut Link<T> {
        let bytes_per_second = self.bytes_per_second;
        self.links.entry((from, to)).or_insert_with(|| Link { bytes_per_second, queue: VecDeque::new() })
    }
}

impl<T> Link<T> {
    /// Delivers the bytes of one tick.
    fn carry<M: Durable<Message = T>>(&mut self, from: NodeId, to: NodeId, lab: &mut Lab<M>) {
        let mut capacity = self.bytes_per_second / TICKS_PER_SECOND;
        while capacity > 0 {
            let Some((message, missing)) = self.queue.pop_front() else { return };
            if missing > capacity {
                self.queue.push_front((message, missing - capacity));
                lab.send_partial(from, to);
                return;
            }

            capacity -= missing;
            lab.send(from, to, message);
        }
    }
}
