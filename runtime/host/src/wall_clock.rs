//! Reads the system's clocks for [`Clocks`].

use std::{
    ops::Range,
    sync::{Mutex, PoisonError},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use quorate_machine::NodeId;

use crate::{
    clocks::{Clocks, are_far_apart},
    platform::uptime,
};

/// How often the local clock is checked, and reported to each peer.
pub(crate) const CHECK_EVERY: Duration = Duration::from_secs(1);

/// The clocks of this node and its peers, shared by the event loop, the connections and the application.
#[derive(Debug)]
pub(crate) struct WallClock {
    begun: Duration,
    clocks: Mutex<Clocks>,
}

impl WallClock {
    pub(crate) fn new() -> Self {
        Self { begun: uptime(), clocks: Mutex::default() }
    }

    /// The time since the Unix epoch that this host uses.
    pub(crate) fn now(&self) -> Duration {
        self.with(|clocks, at| clocks.median(at, system()))
    }

    /// Like [`now`](Self::now), if it includes the clock of a peer.
    pub(crate) fn shared(&self) -> Option<Duration> {
        self.with(|clocks, at| clocks.has_reports(at).then(|| clocks.median(at, system())))
    }

    /// Like [`now`](Self::now), once peers have had time to report the clocks that could change it.
    pub(crate) async fn settled(&self) -> Duration {
        loop {
            if let Some(now) = self.with(|clocks, at| clocks.settled(at, system())) {
                return now;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// The times that [`now`](Self::now) will skip if a forward jump of the only clock lasts.
    pub(crate) fn pending_jump(&self) -> Option<Range<Duration>> {
        self.with(|clocks, at| clocks.pending_jump(at, system()))
    }

    /// What this host reports to its peers.
    pub(crate) fn own(&self) -> Duration {
        self.with(|clocks, at| clocks.own(at, system()))
    }

    pub(crate) fn has_reports(&self) -> bool {
        self.with(|clocks, at| clocks.has_reports(at))
    }

    pub(crate) fn record_report(&self, peer: NodeId, wall: Duration) {
        self.with(|clocks, at| clocks.record_report(at, peer, wall));
    }

    /// Checks the local clock for as long as it is polled, so that the end of a jump is noticed, and warns
    /// while it is wrong.
    pub(crate) async fn watch(&self, node: NodeId) {
        let mut was_far_off = false;
        loop {
            let system = system();
            let now = self.now();
            let is_far_off = are_far_apart(system, now);
            if is_far_off && !was_far_off {
                let direction = if system > now { "ahead of" } else { "behind" };
                tracing::warn!(
                    node = node.0,
                    "this node's clock is {:.1} s {direction} the cluster's time: check the clocks of all nodes",
                    system.abs_diff(now).as_secs_f64()
                );
            } else if was_far_off && !is_far_off {
                tracing::warn!(node = node.0, "this node's clock is close to the cluster's time again");
            }

            was_far_off = is_far_off;
            tokio::time::sleep(CHECK_EVERY).await;
        }
    }

    fn with<R>(&self, act: impl FnOnce(&mut Clocks, Duration) -> R) -> R {
        let mut clocks = self.clocks.lock().unwrap_or_else(PoisonError::into_inner);
        act(&mut clocks, uptime().saturating_sub(self.begun))
    }
}

/// Zero if the clock is set to a time before the Unix epoch.
fn system() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}
