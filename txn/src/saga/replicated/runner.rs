//! Decides when this node claims the log, and runs the executor while it owns it.

use alloc::{boxed::Box, string::String, sync::Arc, vec::Vec};
use core::time::Duration;

use quorate_machine::{NodeId, Rng, Seed, Time};

use super::{
    entry::{Content, Entry, Position},
    open_sagas::OpenSagas,
    owner::Owner,
    settings::Limits,
    view::{Query, View},
};
use crate::saga::{
    Config, ConfigError, Key, RecoverError,
    executor::{Command, Run},
    retention::WallClock,
};

/// A new owner recovers every open saga before it appends anything, so each of them extends the owner's timeout.
const RECOVERY_PER_SAGA: Duration = Duration::from_micros(50);

/// This node's part in running the sagas of a cluster.
///
/// A new leader claims the log as soon as that has work. So does any node if the owner appends nothing although there is work: it may lack a
/// script, or its runtime may be blocked.
///
/// Its driver repeats three steps: it reads the [view](super::Log::view) for the runner's [`query`](Self::query), passes
/// it to [`turn`](Self::turn), and performs the actions. After a write has ended, it begins again immediately. Otherwise
/// it waits until the log or the [`Standing`] changes, a call ends, or the [`deadline`](Self::deadline) has come.
#[derive(Clone, Debug)]
pub struct Runner {
    config: Config,
    limits: Limits,
    rng: Rng,
    wall_clock: WallClock,
    phase: Phase,
    /// The log's position in the latest view.
    position: Position,
    /// Since when the log has had work without moving from that position.
    stalled_since: Option<Time>,
    /// When to claim the log, or as its owner, when to append a heartbeat.
    timer: Option<Time>,
    /// The latest term in which this node has claimed the log as the leader.
    claimed_in: Option<u64>,
    /// How many sagas had ended when an open one did not fit the plans. Until that can have ended, the other nodes go first.
    failed_at: Option<u64>,
}

#[derive(Clone, Debug)]
enum Phase {
    Watching,
    /// The fields are those of the claim.
    Claiming {
        owner: NodeId,
        epoch: u64,
        changes: Option<u64>,
    },
    Owning(Box<Owner>),
}

/// The node's place in the cluster that replicates the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Standing {
    /// It is the leader.
    Leader {
        /// Its term.
        term: u64,
    },
    /// It knows another leader.
    Follower,
    /// It knows no leader, so it may not learn that it is fenced.
    Disconnected,
}

/// What the driver of a [`Runner`] must do, in order.
#[derive(Clone, Debug)]
pub enum Action {
    /// Make this call, and pass its command to a later turn. Drop it after its timeout.
    Run(Run),
    /// Drop all calls, and the commands of those that have ended. The next owner repeats them.
    DropCalls,
    /// Write this entry, and ignore the outcome. It is the last action of its turn.
    Write(Entry),
    /// Log that a call is retried.
    Retrying {
        /// The id of its saga.
        id: Arc<str>,
        /// The call.
        key: Key,
        /// The name of its step.
        step: &'static str,
        /// The number of the attempt that has failed.
        attempt: u32,
        /// Why it has failed.
        error: String,
        /// Whether the call is stuck.
        is_stuck: bool,
    },
    /// Log that this node now runs the sagas, or why it cannot.
    TookOver(Result<(), RecoverError>),
}

impl Runner {
    /// `config` comes from [`Settings`](super::Settings).
    ///
    /// # Errors
    /// If a setting or a plan is invalid.
    #[expect(clippy::needless_pass_by_value, reason = "a seed is used once")]
    pub fn new(config: Config, limits: Limits, seed: Seed, now: Time) -> Result<Self, ConfigError> {
        config.validate()?;
        Ok(Self {
            config,
            limits,
            rng: Rng::new(seed.number()),
            wall_clock: WallClock { started: now, unix_nanos: seed.unix_nanos() },
            phase: Phase::Watching,
            position: Position::default(),
            stalled_since: None,
            timer: None,
            claimed_in: None,
            failed_at: None,
        })
    }

    /// What the next turn needs of the log.
    pub fn query(&self) -> Query {
        match &self.phase {
            Phase::Watching => Query { owner: None, is_claiming: false },
            Phase::Claiming { owner, .. } => Query { owner: Some(*owner), is_claiming: true },
            Phase::Owning(owner) => Query { owner: owner.position.owner, is_claiming: false },
        }
    }

    /// When the next turn is due, even if nothing happens.
    pub fn deadline(&self) -> Option<Time> {
        let Phase::Owning(owner) = &self.phase else { return self.timer };
        owner.deadline().into_iter().chain(self.timer).min()
    }

    /// Whether this node runs the sagas, as far as it knows.
    pub const fn is_owner(&self) -> bool {
        matches!(self.phase, Phase::Owning(_))
    }

    /// `view` must not be older than the previous one. `reports` are the commands of the calls that have ended.
    pub fn turn(
        &mut self,
        now: Time,
        standing: Standing,
        mut view: View,
        reports: Vec<Command>,
    ) -> Vec<Action> {
        let mut actions = Vec::new();
        self.watch(now, standing, &view);
        if standing == Standing::Disconnected || self.has_lost(view.position) {
            self.give_up(&mut actions);
        }

        if let (Phase::Claiming { .. }, Some(sagas)) = (&self.phase, view.sagas.take()) {
            self.take_over(now, standing, sagas, &mut actions);
            self.failed_at = if self.is_owner() { None } else { Some(view.ended_count) };
        }
        if matches!(self.phase, Phase::Watching) {
            self.claim_if_due(now, standing, &view);
        }

        let entry = match &mut self.phase {
            Phase::Watching => None,
            Phase::Claiming { owner, epoch, changes } => {
                Some(Entry(Content::Claim { owner: *owner, epoch: *epoch, changes: *changes }))
            }
            Phase::Owning(owner) => {
                // Reports come before the timers, so that a slow commit does not time out calls that have ended.
                owner.confirm(now, view.position, &mut actions);
                for report in reports {
                    owner.report(now, report, &mut actions);
                }
                owner.work(now, view.requests, &mut actions);

                let since = self.stalled_since.filter(|_| owner.has_open_sagas());
                self.timer = since.map(|since| since + self.limits.owner_timeout / 3);
                if self.timer.is_some_and(|at| at <= now) {
                    owner.heartbeat();
                }
                owner.next_entry()
            }
        };
        actions.extend(entry.map(Action::Write));
        actions
    }

    /// Measures how long the log has had work without a change.
    fn watch(&mut self, now: Time, standing: Standing, view: &View) {
        let has_work = view.open_count > 0 || view.has_requests;
        if !has_work || standing == Standing::Disconnected {
            self.stalled_since = None;
        } else if view.position != self.position || self.stalled_since.is_none() {
            self.stalled_since = Some(now);
        }

        self.position = view.position;
        self.timer = None;
    }

    /// Whether this runner is fenced, or its claim can no longer succeed.
    fn has_lost(&self, position: Position) -> bool {
        match &self.phase {
            Phase::Watching => false,
            Phase::Claiming { owner, epoch, changes } => {
                position.owner != Some(*owner) && !position.admits_claim(*epoch, *changes)
            }
            Phase::Owning(owner) => position.epoch != owner.position.epoch,
        }
    }

    fn give_up(&mut self, actions: &mut Vec<Action>) {
        if self.is_owner() {
            actions.push(Action::DropCalls);
        }
        self.phase = Phase::Watching;
    }

    /// A leader claims the log once per term, so that it does not keep fencing a node that can run what it cannot. Any
    /// other claim fails if the owner has appended something after all, so a node that only lags disturbs nothing.
    fn claim_if_due(&mut self, now: Time, standing: Standing, view: &View) {
        // Until the first request, nothing is written that an earlier version of the program could not read.
        let Some(stalled_since) = self.stalled_since else { return };

        let recovery = RECOVERY_PER_SAGA.saturating_mul(u32::try_from(view.open_count).unwrap_or(u32::MAX));
        let timeout = self.limits.owner_timeout.saturating_add(recovery);
        let has_failed = self.failed_at == Some(view.ended_count);
        let timeout = if has_failed { timeout.saturating_mul(2) } else { timeout };
        let due = stalled_since + timeout;

        let is_new_leader = matches!(standing, Standing::Leader { term } if self.claimed_in != Some(term));
        let changes = if is_new_leader {
            None
        } else if due <= now {
            Some(self.position.changes)
        } else {
            self.timer = Some(due);
            return;
        };

        self.phase = Phase::Claiming { owner: NodeId(self.rng.draw()), epoch: self.position.epoch, changes };
    }

    fn take_over(&mut self, now: Time, standing: Standing, sagas: OpenSagas, actions: &mut Vec<Action>) {
        let Phase::Claiming { owner, .. } = self.phase else { return };
        if let Standing::Leader { term } = standing {
            self.claimed_in = Some(term);
        }

        let config = Config { id: owner, ..self.config.clone() };
        let seed = Seed::from_parts(self.rng.draw(), self.wall_clock.at(now));

        match sagas.into_executor(config, &seed, now) {
            Ok(executor) => {
                let mut owner = Owner::new(executor, self.position, self.limits.data_bytes_max());
                actions.push(Action::TookOver(Ok(())));
                owner.resume(now, actions);
                self.phase = Phase::Owning(Box::new(owner));
            }
            Err(error) => {
                actions.push(Action::TookOver(Err(error)));
                self.phase = Phase::Watching;
            }
        }
    }
}
