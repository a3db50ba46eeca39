//! A node with a slow applier.

use core::{hash::Hasher, time::Duration};

use quorate_machine::{Rng, Time};
use quorate_raft::{Index, RaftNode};
use quorate_replica::{
    Config, Response, Seen,
    detached::{Applier, Detached, Done, Job},
};

use super::{
    Counters, Kind, SumQuery, read_sum,
    slow::{Replay, Slow, Worker},
};

pub(crate) type Late = Slow<Counters, LateApplier>;

/// An applier that needs up to a second for each unit of work. The results are delayed further.
#[derive(Clone, Debug)]
pub(crate) struct LateApplier {
    applier: Applier<Counters, SumQuery>,
    /// When it does the next part of its work.
    works_at: Option<Time>,
    rng: Rng,
}

impl LateApplier {
    fn pause(&mut self) -> Duration {
        let micros_max = match self.rng.below(100) {
            0 => 1_000_000,
            1..=9 => 50_000,
            10..=49 => 1_000,
            _ => 0,
        };
        Duration::from_nanos(1 + self.rng.below(1 + 1_000 * micros_max))
    }
}

impl Worker<Counters> for LateApplier {
    type Config = (Config, Counters);

    fn start((config, counters): Self::Config, rng: Rng) -> (Self, Config) {
        (Self { applier: Applier::new(counters, &config), works_at: None, rng }, config)
    }

    fn replay_long_log(&mut self, node: &mut Detached<Counters, SumQuery>) {
        node.replay_long_log(&mut self.applier, &mut |_, _| {}).unwrap();
    }

    fn push(&mut self, now: Time, job: Job<SumQuery>) {
        self.applier.push(job);
        self.works_at.get_or_insert(now.next());
    }

    fn work(&mut self, now: Time, mut report: impl FnMut(Time, Done<Response<i64>, i64>)) {
        if self.works_at.is_none_or(|at| now < at) {
            return;
        }

        let Some(done) = self.applier.work(now) else {
            self.works_at = self.applier.deadline();
            return;
        };

        self.works_at = Some(now + self.pause());
        report(now + self.pause(), done);
    }

    fn deadline(&self) -> Option<Time> {
        self.works_at
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        hasher.write_i64(read_sum(self.applier.state()));
        hasher.write_u8(u8::from(self.works_at.is_some()));
    }
}

impl Kind for Late {
    fn enable_replay_before_start(&mut self) {
        self.replay = Replay::Pending;
    }

    fn reply_as_service(&mut self) {
        self.enable_mailbox();
    }

    fn has_replayed_before_start(&self) -> bool {
        self.replay == Replay::Done
    }

    fn has_read_by_lease(&self) -> bool {
        self.has_read_by_lease
    }

    fn raft(&self) -> &RaftNode {
        self.inner.raft()
    }

    fn counters(&self) -> quorate_replica::Counters {
        self.inner.counters()
    }

    fn applied(&self) -> Index {
        self.inner.applied()
    }

    fn sum(&self) -> Option<i64> {
        // While results are on their way, the state is ahead of the node's applied index.
        (!self.has_results()).then(|| read_sum(self.worker.applier.state()))
    }

    fn sum_with(&self, seen: Seen) -> Option<i64> {
        self.worker.applier.state_with(seen).map(read_sum)
    }

    fn seen(&self) -> Seen {
        self.worker.applier.seen()
    }
}
