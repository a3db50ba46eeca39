//! The faults of the network.

use std::{collections::BTreeMap, sync::mpsc::Sender, time::Duration};

use quorate_machine::{Lab, NodeId, Rng};

use crate::{
    node::{Node, Packet},
    settings::Draw,
};

/// No message takes longer.
pub const DELAY_MAX: Duration = Duration::from_millis(DELAY_MILLIS_MAX);
const DELAY_MILLIS_MAX: u64 = 1_500;
/// Heartbeats and votes are shorter, and messages with data are longer.
const SHORT_BYTES_MAX: usize = 74;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Link {
    pub from: NodeId,
    pub to: NodeId,
}

#[derive(Clone, Copy, Debug)]
pub enum Outage {
    AllMessages,
    LongMessages,
}

pub struct Duplicate {
    pub link: Link,
    pub message: Packet,
}

/// The default is a network that delivers each message once, in order.
#[derive(Clone, Debug, Default)]
pub struct Network {
    loss_percent: u64,
    duplicate_percent: u64,
    late_percent: u64,
    jitter_millis: u64,
    pub outages: BTreeMap<Link, Outage>,
}

impl Network {
    pub fn draw(rng: &mut Rng) -> Self {
        Self {
            loss_percent: rng.pick(&[0, 0, 2, 20]),
            duplicate_percent: rng.pick(&[0, 0, 10]),
            late_percent: rng.pick(&[0, 0, 3]),
            jitter_millis: rng.pick(&[0, 1, 10, 30]),
            outages: BTreeMap::new(),
        }
    }

    /// Applies these faults to all later messages. The caller must deliver what it receives from `duplicates`.
    pub fn install(&self, lab: &mut Lab<Node>, rng: &mut Rng, duplicates: Sender<Duplicate>) {
        let network = self.clone();
        let mut losses = Rng::new(rng.draw());
        lab.lose(move |from, to, message| {
            let link = Link { from, to };
            let is_lost = network.is_down(link, message) || losses.percent(network.loss_percent);
            if !is_lost && losses.percent(network.duplicate_percent) {
                duplicates.send(Duplicate { link, message: message.clone() }).unwrap();
            }
            is_lost
        });

        let network = self.clone();
        let mut delays = Rng::new(rng.draw());
        lab.delay(move |_, _, _| network.delay(&mut delays));
    }

    fn is_down(&self, link: Link, message: &Packet) -> bool {
        match self.outages.get(&link) {
            Some(Outage::AllMessages) => true,
            Some(Outage::LongMessages) => message.bytes.len() > SHORT_BYTES_MAX,
            None => false,
        }
    }

    fn delay(&self, rng: &mut Rng) -> Duration {
        if rng.percent(self.late_percent) {
            return rng.millis_below(&[60, 400, DELAY_MILLIS_MAX]);
        }
        Duration::from_micros(500 + rng.below(1 + 1_000 * self.jitter_millis))
    }
}
