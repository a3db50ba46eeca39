//! Runners around one log, which applies each entry immediately.

use std::time::Duration;

use quorate_machine::{Seed, Time};
use quorate_txn::saga::{
    Act, Job, NotDone, Report, Script,
    executor::{Command, Run},
    replicated::{Action, Entry, Limits, Log, Request, RequestState, Runner, Settings, Standing},
};

use super::super::failover::encoding::encode;

pub(crate) const TIMEOUT: Duration = Duration::from_secs(12);
pub(crate) const LIMITS: Limits = Limits { entry_bytes_max: Limits::ENTRY_BYTES_MIN, owner_timeout: TIMEOUT };
pub(crate) const HOUR: Duration = Duration::from_secs(3_600);
pub(crate) const LEADER: Standing = Standing::Leader { term: 1 };

async fn pend((): (), _: Job<String>) -> Result<String, NotDone> {
    Err(NotDone::Pending)
}

/// The tests report the ends of its calls themselves.
pub(crate) fn script(name: &'static str) -> Script<(), String> {
    let hold = Act::undoable("hold", pend, |(), _| async { Ok(()) }).call_timeout(HOUR);
    Script::json(name).stage([hold]).stage([Act::pivot("pay", pend)]).stage([Act::surely("ship", pend)])
}

pub(crate) fn start(plan: &'static str, id: &str) -> Request {
    Request::start(&script(plan), id, &String::new()).expect("a plain input")
}

/// Writes a request, and returns its token.
pub(crate) fn ask(log: &mut Log, request: Request) -> u64 {
    let answered = log.cursor().answered;
    let token = (answered..u64::MAX)
        .find(|token| log.request(*token) == RequestState::Unknown)
        .expect("a free token");
    log.apply(Entry::request(token, answered, request).expect("a valid id"));
    token
}

pub(crate) struct Node {
    pub(crate) runner: Runner,
    pub(crate) standing: Standing,
    /// The calls that have not ended.
    pub(crate) calls: Vec<Run>,
    pub(crate) reports: Vec<Command>,
    /// The errors of the calls that were retried.
    pub(crate) errors: Vec<String>,
}

impl Node {
    pub(crate) fn new(random: u64, standing: Standing, plans: &[&'static str]) -> Self {
        Self::with(Seed::from_parts(random, 0), standing, plans, &Settings::default())
    }

    pub(crate) fn with(seed: Seed, standing: Standing, plans: &[&'static str], settings: &Settings) -> Self {
        let config = settings.config(plans.iter().map(|name| script(name).plan()).collect(), LIMITS);
        let runner = Runner::new(config, LIMITS, seed, Time::ZERO).expect("valid settings");
        Self { runner, standing, calls: Vec::new(), reports: Vec::new(), errors: Vec::new() }
    }

    /// Returns the entry to write. Without one, the driver sleeps, so the deadline must be in the future.
    pub(crate) fn turn(&mut self, log: &Log, now: Time) -> Option<Entry> {
        let view = log.view(self.runner.query());
        for action in self.runner.turn(now, self.standing, view, std::mem::take(&mut self.reports)) {
            match action {
                Action::Run(run) => self.calls.push(run),
                Action::DropCalls => self.calls.clear(),
                Action::Write(entry) => {
                    assert!(encode(&entry).len() <= LIMITS.entry_bytes_max, "an entry is too large");
                    return Some(entry);
                }
                Action::Retrying { error, .. } => self.errors.push(error),
                Action::TookOver(_) => {}
            }
        }

        assert!(self.runner.deadline().is_none_or(|at| at > now), "the driver spins");
        None
    }

    /// Takes turns until it has nothing to write. Returns the number of its entries.
    pub(crate) fn run(&mut self, log: &mut Log, now: Time) -> usize {
        let mut written = 0;
        while let Some(entry) = self.turn(log, now) {
            log.apply(entry);
            written += 1;
            assert!(written < 1_000, "the runner writes without end");
        }
        written
    }

    /// Lets each call succeed, until all sagas have ended. Returns the calls.
    pub(crate) fn finish(&mut self, log: &mut Log, now: Time) -> Vec<Run> {
        let mut ended = Vec::new();
        self.run(log, now);
        while let Some(run) = self.calls.pop() {
            self.succeed(&run, "ok");
            self.run(log, now);
            ended.push(run);
        }
        ended
    }

    pub(crate) fn succeed(&mut self, run: &Run, result: &str) {
        let command = script(run.plan).complete(run.key, run.step, &result.to_owned());
        let Ok(Command::Complete { result, .. }) = command else { unreachable!("the script has this step") };
        self.reports.push(Command::Report { key: run.key, report: Report::Done(result) });
    }
}
