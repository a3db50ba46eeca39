//! Sagas whose steps fail or time out, and two-phase commit with some votes against.

use alloc::vec;
use core::time::Duration;

use quorate_machine::{Durable, NodeId, Seed, Time};
use quorate_txn::{
    commit::{self, Commit, Vote},
    saga::{
        self, Plan, Report, Step,
        executor::{self, Executor},
    },
};

use crate::{
    cluster::{self, Application, IDS, Image, payload},
    digest::Digest,
};

pub(crate) fn saga(digest: &mut Digest) {
    let tally = cluster::run::<Services>(digest);
    tally.assert_at_least(50, "Completed");
    tally.assert_at_least(10, "Compensated");
    tally.assert_at_least(5, "Retry");
}

pub(crate) fn two_phase_commit(digest: &mut Digest) {
    let tally = cluster::run::<Participant>(digest);
    tally.assert_at_least(20, "Lost");
    tally.assert_at_least(50, "Decided");
    tally.assert_at_least(100, "Finish");
}

#[derive(Default)]
struct Services {
    calls: u64,
}

impl Application for Services {
    type Machine = Executor;
    const PACE: Duration = Duration::from_millis(500);

    fn start(id: NodeId, image: Image<Self>, seed: Seed, now: Time) -> Executor {
        let bookings = [Step::undoable("hotel"), Step::undoable("car")];
        let plan = Plan::new("trip").stage(bookings).stage([Step::pivot("pay")]);
        Executor::recover(saga::Config::new(id, vec![plan]), image, seed, now).unwrap()
    }

    fn command(number: u64) -> executor::Command {
        executor::Command::Start { id: None, plan: "trip", input: payload(number) }
    }

    fn label(event: &executor::Event) -> Option<&'static str> {
        match event {
            executor::Event::Run(run) if run.attempt > 1 => Some("Retry"),
            executor::Event::Ended { outcome: Ok(_), .. } => Some("Completed"),
            executor::Event::Ended { outcome: Err(_), .. } => Some("Compensated"),
            _ => None,
        }
    }

    /// An executor sends no messages, so it is the responses of the services that are lost.
    fn react(&mut self, event: executor::Event) -> Option<executor::Command> {
        let executor::Event::Run(run) = event else { return None };
        self.calls += 1;
        if self.calls.is_multiple_of(23) {
            return None;
        }

        let report = if self.calls.is_multiple_of(7) {
            Report::Failed("refused".into())
        } else {
            Report::Done(payload(self.calls))
        };
        Some(executor::Command::Report { key: run.key, report })
    }
}

#[derive(Default)]
struct Participant {
    votes: u64,
}

impl Application for Participant {
    type Machine = Commit;

    fn start(id: NodeId, image: Image<Self>, seed: Seed, now: Time) -> Commit {
        Commit::recover(commit::Config::new(id), image, seed, now).unwrap()
    }

    fn command(number: u64) -> commit::Command {
        commit::Command::Begin { shares: IDS.map(|id| (id, payload(number))).into() }
    }

    fn react(&mut self, event: commit::Event) -> Option<commit::Command> {
        match event {
            commit::Event::Prepare { txn, .. } => {
                self.votes += 1;
                let vote = if self.votes.is_multiple_of(9) { Vote::No } else { Vote::Yes };
                Some(commit::Command::Vote { txn, vote })
            }
            commit::Event::EmptyWal => Some(commit::Command::CreateWal), // no disk is lost here
            commit::Event::Finish { txn, .. } => Some(commit::Command::Done { txn }),
            _ => None,
        }
    }
}
