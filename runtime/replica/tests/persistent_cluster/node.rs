//! A node with a slow database.

use core::time::Duration;
use std::{cell::RefCell, rc::Rc};

use quorate_machine::{Rng, Time};
use quorate_replica::{
    detached::{Done, Job},
    persistent::{Applier, Persistent, Setup},
};

use super::database::Database;
use crate::cluster::slow::{Slow, Worker};

type SumQuery = fn(&Database) -> i64;
type Reply = (u64, i64);
pub(crate) type Node = Slow<Persistent<Database>, SlowApplier>;
pub(crate) type NodeCommand = quorate_replica::Command<i64, SumQuery>;
pub(crate) type NodeEvent = quorate_replica::Event<Reply, i64>;

/// Each unit of its work takes some time, and the result is delayed further.
///
/// Clones share the applier and its database, so it is for random runs, not for the explorer.
#[derive(Clone, Debug)]
pub(crate) struct SlowApplier {
    applier: Rc<RefCell<Applier<Database, SumQuery>>>,
    works_at: Option<Time>,
    is_idle: bool,
    /// The longest time for a part of the work. Most take far less.
    pause_max: Duration,
    rng: Rng,
}

impl SlowApplier {
    fn pause(&mut self) -> Duration {
        let divisor = match self.rng.below(100) {
            0 => 1,
            1..=9 => 20,
            _ => 1_000,
        };
        self.rng.span(Duration::from_nanos(1)..self.pause_max / divisor)
    }
}

impl Worker<Persistent<Database>> for SlowApplier {
    /// The applier, and the longest time for a unit of its work.
    type Config = (Applier<Database, SumQuery>, Duration);

    fn start((applier, pause_max): Self::Config, rng: Rng) -> (Self, Setup) {
        let setup = applier.setup();
        let applier = Rc::new(RefCell::new(applier));
        (Self { applier, works_at: None, is_idle: true, pause_max, rng }, setup)
    }

    fn push(&mut self, now: Time, job: Job<SumQuery>) {
        self.applier.borrow_mut().push(job);
        if self.is_idle {
            self.works_at = Some(now);
            self.is_idle = false;
        }
    }

    /// Does all work that is due. A late wake finds several parts.
    fn work(&mut self, now: Time, mut report: impl FnMut(Time, Done<Reply, i64>)) {
        while let Some(at) = self.works_at.filter(|at| *at <= now) {
            let done = self.applier.borrow_mut().work(now);
            self.is_idle = done.is_none();
            let Some(done) = done else {
                self.works_at = self.applier.borrow().deadline();
                return;
            };
            self.works_at = Some(at + self.pause());
            report(now + self.pause(), done);
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.works_at
    }
}
