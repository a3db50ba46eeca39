//! The requests of clients.

use std::time::Duration;

use quorate_machine::Rng;
use quorate_txn::saga::replicated::Request;

use super::{
    orders::{MANY_DISKS, Order, script, steps},
    setup::{Setup, millis, pick},
};

/// A client that makes a few requests about one id. Others use the same id on other nodes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Visit {
    pub(super) number: u64,
    pub(super) seed: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Ask {
    pub(super) token: u64,
    pub(super) id: String,
    pub(super) kind: Kind,
}

#[derive(Clone, Debug)]
pub(super) enum Kind {
    Start { plan: &'static str, order: Order },
    Complete { plan: &'static str, step: (&'static str, u32) },
    Refuse { step: (&'static str, u32) },
    Settle { step: (&'static str, u32) },
    Cancel,
}

impl Ask {
    /// Its result or reason, which no other request or service gives.
    pub(super) fn text(&self) -> String {
        format!("decision {}", self.token)
    }

    pub(super) fn request(&self) -> Request {
        let id = &self.id;
        match &self.kind {
            Kind::Start { plan, order } => Request::start(script(plan), id, order).expect("a plain input"),
            Kind::Complete { plan, step } => {
                Request::complete(script(plan), id, (*step).into(), &self.text()).expect("a step of the plan")
            }
            Kind::Refuse { step } => Request::refuse(id, (*step).into(), &self.text()),
            Kind::Settle { step } => Request::settle(id, (*step).into()),
            Kind::Cancel => Request::cancel(id),
        }
    }
}

impl Visit {
    /// Its requests, each with its delay.
    pub(super) fn asks(self, setup: &Setup) -> Vec<(Duration, Ask)> {
        let rng = &mut Rng::new(self.seed);
        let number = if rng.below(4) == 0 { rng.below(3) } else { self.number / 2 };
        let is_other_order = rng.below(8) == 0;
        let (plan, order) = order(number, is_other_order, setup);

        let id = order.id.clone();
        let steps = steps(plan, &order);
        let mut kinds = Vec::new();
        if order.disks == MANY_DISKS {
            kinds.push((millis(rng, 200), Kind::Cancel));
        }
        for _ in 0..rng.below(6) {
            let step = if rng.below(3) == 0 { ("approval", 0) } else { pick(rng, &steps) };
            let kind = match rng.below(10) {
                0 => Kind::Cancel,
                1 | 2 => Kind::Refuse { step },
                3..6 => Kind::Settle { step },
                _ => Kind::Complete { plan, step },
            };
            let delay_max = pick(rng, &[2, 300, 1_000, 1_000]);
            kinds.push((millis(rng, delay_max), kind));
        }
        kinds.push((Duration::from_micros(1), Kind::Start { plan, order }));

        let ask = |(delay, kind)| (delay, Ask { token: rng.draw(), id: id.clone(), kind });
        kinds.into_iter().map(ask).collect()
    }
}

/// All clients of an id have the same order, apart from those that have the other one.
fn order(number: u64, is_other: bool, setup: &Setup) -> (&'static str, Order) {
    let rng = &mut Rng::new(setup.seed).fork(number).fork(is_other.into());
    let plan = pick(rng, &["vm", "vm", "backup"]);
    let disks = if rng.below(10) == 0 { MANY_DISKS } else { pick(rng, &[0, 1, 2, 3]) };

    let data_bytes_max = setup.limits.entry_bytes_max / 2;
    let note_bytes = match rng.below(24) {
        0 | 1 if disks < MANY_DISKS => data_bytes_max - 64,
        2 => data_bytes_max,
        _ => 0,
    };
    (plan, Order { id: format!("order-{number}"), disks, note: "n".repeat(note_bytes) })
}
