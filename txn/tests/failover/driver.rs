//! Drives a runner as `quorate-service` does. Reads, writes and calls take time, and its runtime can be blocked.

use std::{mem, time::Duration};

use bytes::Bytes;
use quorate_machine::{OutboxOf, Rng, Time};
use quorate_raft::Index;
use quorate_txn::saga::{
    executor::{Command, Run},
    replicated::{Action, Log, Runner, Standing, View},
};

use super::{
    encoding::{Content, content, encode},
    orders::{script, serve},
    server::{Event, PAUSE, Server},
    setup::{Setup, millis},
};

#[derive(Clone, Debug)]
pub(super) struct Driver {
    runner: Runner,
    setup: Setup,
    rng: Rng,
    task: Task,
    /// Whether the log or the standing has changed since the latest read.
    is_notified: bool,
    blocked_until: Time,
    /// When each call ends, and how.
    calls: Vec<(Time, Command)>,
    /// The latest entry that is known to be applied.
    applied: Bytes,
}

#[derive(Clone, Debug)]
enum Task {
    /// It reads the log at this time.
    Reading(Time),
    /// At this time, it gets the view of the log at this index.
    Receiving(Time, Box<View>, Index),
    Writing(Bytes),
    Idle,
}

impl Driver {
    pub(super) const fn new(runner: Runner, setup: Setup, rng: Rng, now: Time) -> Self {
        Self {
            runner,
            setup,
            rng,
            task: Task::Reading(now),
            is_notified: false,
            blocked_until: now,
            calls: Vec::new(),
            applied: Bytes::new(),
        }
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        let at = match self.task {
            Task::Reading(at) | Task::Receiving(at, ..) => at,
            Task::Writing(_) => return None,
            Task::Idle if self.is_notified => Time::ZERO,
            Task::Idle => self.calls.iter().map(|(at, _)| *at).chain(self.runner.deadline()).min()?,
        };
        Some(at.max(self.blocked_until))
    }

    pub(super) fn is_at_rest(&self) -> bool {
        matches!(self.task, Task::Idle) && self.deadline().is_none()
    }

    pub(super) const fn notify(&mut self) {
        self.is_notified = true;
    }

    pub(super) fn block(&mut self, now: Time) {
        self.blocked_until = now + self.rng.span(Duration::ZERO..self.setup.limits.owner_timeout * 2);
    }

    pub(super) fn on_written(&mut self, now: Time, is_applied: bool) {
        let Task::Writing(data) = mem::replace(&mut self.task, Task::Reading(now + PAUSE)) else { return };
        if is_applied {
            self.applied = data;
            self.task = Task::Reading(now + self.read_time());
        }
    }

    /// Does what is due. Returns an entry to write.
    pub(super) fn poll(
        &mut self,
        now: Time,
        (log, index): (&Log, Index),
        standing: Standing,
        out: &mut OutboxOf<Server>,
    ) -> Option<Bytes> {
        if self.deadline()? > now {
            return None;
        }

        match mem::replace(&mut self.task, Task::Idle) {
            Task::Idle => self.task = Task::Reading(now + self.read_time()),
            Task::Reading(_) => {
                self.is_notified = false;
                let view = log.view(self.runner.query());
                self.task = Task::Receiving(now + self.read_time(), Box::new(view), index);
            }
            Task::Receiving(_, view, seen) => self.turn(now, standing, *view, seen, out),
            Task::Writing(_) => unreachable!("a write has no deadline"),
        }
        if let Task::Writing(data) = &self.task { Some(data.clone()) } else { None }
    }

    fn read_time(&mut self) -> Duration {
        self.rng.span(Duration::from_micros(1)..self.setup.read_max / 2)
    }

    fn turn(&mut self, now: Time, standing: Standing, view: View, seen: Index, out: &mut OutboxOf<Server>) {
        let (ended, running) = mem::take(&mut self.calls).into_iter().partition(|(at, _)| *at <= now);
        self.calls = running;
        let reports = Vec::into_iter(ended).map(|(_, command)| command).collect();

        for action in self.runner.turn(now, standing, view, reports) {
            assert!(matches!(self.task, Task::Idle), "{action:?} follows a write");
            match action {
                Action::Run(run) => self.call(now, run, out),
                Action::DropCalls => {
                    self.calls.clear();
                    out.emit(Event::GaveUp(standing));
                }
                Action::Write(entry) => {
                    let data = encode(&entry);
                    out.emit(Event::Wrote { data: data.clone(), standing, seen });
                    self.write(now, data);
                }
                Action::Retrying { .. } => {}
                Action::TookOver(result) => out.emit(Event::TookOver { standing, is_ok: result.is_ok() }),
            }
        }

        let is_due = self.runner.deadline().is_some_and(|at| at <= now);
        assert!(!is_due || matches!(self.task, Task::Writing(_)), "the driver spins on a past deadline");
    }

    fn write(&mut self, now: Time, data: Bytes) {
        assert!(data.len() <= self.setup.limits.entry_bytes_max, "an entry has {} bytes", data.len());
        assert!(data != self.applied, "the driver spins on an entry that has no effect");

        // A long entry is often the first part of several, between which a failover is otherwise rare.
        let is_long = matches!(content(&data), Content::Append { changes, .. } if changes.len() > 40);
        if is_long && self.rng.below(3) == 0 {
            self.block(now);
        }
        self.task = Task::Writing(data);
    }

    fn call(&mut self, now: Time, run: Run, out: &mut OutboxOf<Server>) {
        let (reply, has_acted) = serve(&run, self.setup.limits.entry_bytes_max / 2, &mut self.rng);
        let duration = millis(&mut self.rng, if run.index > 2 { 20 } else { 65 });
        if duration < run.timeout {
            self.calls.push((now + duration, script(run.plan).execute_now(reply, &run)));
        }
        out.emit(Event::Called { run, has_acted });
    }
}
