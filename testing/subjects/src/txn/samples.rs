//! Random messages, commands and configurations for the property tests.

use core::time::Duration;

use bytes::Bytes;
use quickcheck::{Arbitrary, Gen};
use quorate_machine::{Effect, NodeId, Rng};
use quorate_sim::{
    EffectOf, Plan, Subject,
    laws::{Encoded, Golden, Scripted, below, some_node},
};
use quorate_txn::{
    commit::{self, Body, Commit, Outcome, Txn, Vote, Wal, WalId},
    saga::{
        self, End, Key, Report, SagaId,
        executor::{self, Executor},
    },
    three_phase::{self, Site, State},
};

use super::{limits::Limits, three_phase::Sites, transfers::Transfers, trips::Trips, vms::Vms};
use crate::{
    observe::image,
    properties::{SettingsGenerator, encode, round_trip, survives_encoding},
};

/// A node numbers the transactions of its first incarnation from here on.
const FIRST_INCARNATION: u64 = 1 << 32;

/// One of the few transactions that the property tests use.
fn random_txn(g: &mut Gen, node: &Commit) -> Txn {
    let in_doubt = node.in_doubt().map(|(txn, _)| txn).next();
    let known = if in_doubt.is_some() && below(g, 3) == 0 { in_doubt } else { None };
    let number = if below(g, 16) == 0 { u64::arbitrary(g) } else { FIRST_INCARNATION + 1 + below(g, 4) };
    known.unwrap_or(Txn { node: some_node(g, 5), number })
}

/// Usually the same WAL for each coordinator, which is zero for some.
fn random_wal(g: &mut Gen, node: &Commit, coordinator: NodeId) -> WalId {
    if below(g, 16) == 0 {
        return WalId(below(g, 3));
    }
    match image(node).own {
        Some(own) if own.node == coordinator => own.id,
        _ => WalId(coordinator.0 % 2),
    }
}

fn random_vote(g: &mut Gen) -> Vote {
    g.choose(&[Vote::Yes, Vote::Yes, Vote::No, Vote::ReadOnly]).copied().unwrap_or(Vote::Yes)
}

fn random_outcome(g: &mut Gen) -> Outcome {
    if bool::arbitrary(g) { Outcome::Commit } else { Outcome::Abort }
}

/// A participant's branch (`share`) that the simulated accounts can decode.
fn random_share(g: &mut Gen) -> Bytes {
    Bytes::copy_from_slice(&i64::try_from(below(g, 100)).unwrap_or(0).to_be_bytes())
}

impl Scripted for Transfers {
    fn message(&self, g: &mut Gen, near: &Commit) -> commit::Message {
        let body = match below(g, 9) {
            0 | 1 => {
                let others = (0..below(g, 3)).map(|_| some_node(g, 5)).collect();
                Body::Prepare { share: random_share(g), others }
            }
            2 | 3 => Body::Voted(random_vote(g)),
            4 => Body::Finish(random_outcome(g)),
            5 => Body::Finished,
            6 => Body::Ask,
            7 => Body::Withdraw,
            _ => Body::OtherWal,
        };
        let txn = random_txn(g, near);
        commit::Message {
            oldest: FIRST_INCARNATION + below(g, 5),
            txn,
            wal: random_wal(g, near, txn.node),
            body,
        }
    }

    fn plausible_command(&self, g: &mut Gen, near: &Commit) -> commit::Command {
        let creations = if near.wal().is_none() { 28 } else { 1 };
        if below(g, 32) < creations {
            return commit::Command::CreateWal;
        }

        let txn = random_txn(g, near);
        match below(g, 10) {
            0 | 1 => self.command(0, &mut Rng::new(u64::arbitrary(g))),
            2 | 3 => commit::Command::Begin {
                shares: (0..below(g, 4)).map(|_| (some_node(g, 5), random_share(g))).collect(),
            },
            4 | 5 => commit::Command::Vote { txn, vote: random_vote(g) },
            6 | 7 => commit::Command::Done { txn },
            8 => commit::Command::GiveUpOn { node: some_node(g, 5) },
            _ => commit::Command::Forget { node: txn.node, below: FIRST_INCARNATION + below(g, 5) },
        }
    }

    fn effects_max(&self) -> usize {
        250
    }

    fn bad_configs(&self, id: NodeId) -> Vec<commit::Config> {
        let good = commit::Config::new(id);
        vec![
            commit::Config { vote_timeout: Duration::ZERO, ..good.clone() },
            commit::Config { resend_after: Duration::ZERO, ..good.clone() },
            commit::Config { open_max: 0, ..good },
        ]
    }

    fn some_config(&self, g: &mut Gen, id: NodeId, _: &Plan) -> Option<commit::Config> {
        let mut settings = SettingsGenerator::new(g);
        let vote_timeout = settings.millis(600);
        let resend_after = settings.millis(100);
        let share_bytes_max = settings.size(8);
        let open_max = settings.size(20);
        Some(commit::Config {
            id,
            vote_timeout,
            resend_after,
            share_bytes_max,
            open_max,
            ..commit::Config::new(id)
        })
    }

    /// A generous estimate for the transactions that a node coordinates or takes part in, and for what it
    /// remembers of ended ones.
    fn state_bytes_max(&self, config: &commit::Config) -> Option<usize> {
        Some(5_000 + config.open_max * 2_000)
    }

    fn golden(&self) -> Option<Golden> {
        let txn = Txn { node: NodeId(300), number: FIRST_INCARNATION + 5 };
        let share = Bytes::from_static(b"share");
        let others = vec![NodeId(2), NodeId(3)];
        let bodies = [
            ("prepare", Body::Prepare { share: share.clone(), others: others.clone() }),
            ("voted", Body::Voted(Vote::ReadOnly)),
            ("finish", Body::Finish(Outcome::Abort)),
            ("finished", Body::Finished),
            ("ask", Body::Ask),
            ("withdraw", Body::Withdraw),
            ("other wal", Body::OtherWal),
        ];

        let records = [
            ("started", commit::Record::Started(300)),
            ("committed", commit::Record::Committed { number: 300, participants: others.clone() }),
            ("ended", commit::Record::Ended { number: 300 }),
            ("prepared", commit::Record::Prepared { txn, share, others }),
            ("finished", commit::Record::Finished { txn, outcome: Outcome::Commit }),
            ("forgotten", commit::Record::Forgotten { node: NodeId(2), below: 300 }),
            ("created", commit::Record::Created(Wal { node: NodeId(2), id: WalId(300) })),
            ("met", commit::Record::Met(Wal { node: NodeId(2), id: WalId(300) })),
        ];

        let mut golden = Golden::in_file("tests/golden/commit.hex");
        for (kind, body) in bodies {
            let message = commit::Message { oldest: 3, txn, wal: WalId::ZERO, body };
            golden = golden.sample(format!("message {kind}"), encode(&message));
        }
        let message = commit::Message { oldest: 3, txn, wal: WalId(300), body: Body::Ask };
        golden = golden.sample("message of a wal", encode(&message));
        for (kind, record) in records {
            golden = golden.sample(format!("record {kind}"), encode(&record));
        }
        Some(golden)
    }

    fn depends_on_disk(&self, effect: &EffectOf<Self>) -> Option<bool> {
        match effect {
            Effect::Send { message, .. } => (message.body == Body::Voted(Vote::Yes)).then_some(true),
            Effect::Emit(_) | Effect::Persist { .. } => None,
        }
    }

    fn round_trip(&self, what: Encoded<'_, Self>) -> Option<Result<(), String>> {
        round_trip(&what)
    }
}

/// One of the few calls that the property tests use.
fn random_key(g: &mut Gen, open: usize) -> Key {
    let number = 1 + below(g, open as u64 + 2);
    let saga = SagaId { node: if below(g, 16) == 0 { some_node(g, 5) } else { NodeId(1) }, number };
    Key { saga, step: u32::try_from(below(g, 6)).unwrap_or(0), undo: below(g, 4) == 0 }
}

impl Scripted for Trips {
    fn message(&self, _: &mut Gen, _: &Executor) {}

    fn plausible_command(&self, g: &mut Gen, near: &Executor) -> executor::Command {
        let key = match near.stuck().next() {
            Some(stuck) if bool::arbitrary(g) => stuck,
            _ => random_key(g, near.open()),
        };
        match below(g, 12) {
            0 => executor::Command::Start { id: None, plan: "nowhere", input: Bytes::new() },
            1..4 => self.command(u64::arbitrary(g), &mut Rng::new(0)),
            4 => executor::Command::Settle { key },
            5 => executor::Command::Report { key, report: Report::Failed("refused".into()) },
            6 => executor::Command::Report { key, report: Report::Unknown("no response".into()) },
            _ => executor::Command::Report { key, report: Report::Done(Bytes::from_static(b"done")) },
        }
    }

    fn effects_max(&self) -> usize {
        500
    }

    #[expect(clippy::cloned_ref_to_slice_refs, reason = "a list of stages reads better with one form")]
    fn bad_configs(&self, id: NodeId) -> Vec<saga::Config> {
        let with = |change: &dyn Fn(&mut saga::Config)| {
            let mut bad = saga::Config::new(id, super::trips::plans(&Limits::default()));
            change(&mut bad);
            bad
        };

        let plan = |stages: &[&[saga::Step]]| {
            let plan =
                stages.iter().fold(saga::Plan::new("bad"), |plan, steps| plan.stage(steps.iter().cloned()));
            with(&move |config| config.plans = vec![plan.clone()])
        };

        let [undoable, pivot, surely] =
            [saga::Step::undoable("a"), saga::Step::pivot("b"), saga::Step::surely("c")];
        vec![
            plan(&[]),
            plan(&[&[]]),
            plan(&[&[surely.clone()]]),
            plan(&[&[undoable.clone(), pivot.clone()]]),
            plan(&[&[pivot.clone()], &[undoable.clone()]]),
            plan(&[&[undoable.clone()], &[undoable.clone()]]),
            plan(&[&[undoable.clone().takes("b")], &[pivot]]),
            plan(&[&[undoable.clone().call_timeout(Duration::ZERO)]]),
            plan(&[&[undoable.clone().retry_after(Duration::ZERO)]]),
            plan(&[&[undoable.clone().attempts_max(0)]]),
            plan(&[&[undoable.clone().running_max(0)]]),
            plan(&[&[undoable.takes("a")]]),
            with(&|config| config.plans.push(config.plans[0].clone())),
            with(&|config| config.call_timeout = Duration::ZERO),
            with(&|config| config.retry_after = Duration::ZERO),
            with(&|config| config.attempts_max = 0),
            with(&|config| config.running_max = 0),
            with(&|config| config.sagas_max = 0),
            with(&|config| config.remember_for = Duration::ZERO),
            with(&|config| config.remembered_max = 0),
        ]
    }

    fn some_config(&self, g: &mut Gen, id: NodeId, _: &Plan) -> Option<saga::Config> {
        let mut settings = SettingsGenerator::new(g);
        let call_timeout = settings.millis(150);
        let retry_after = settings.millis(20);
        let attempts_max = u32::try_from(settings.number(3)).unwrap_or(u32::MAX);
        let [running_max, sagas_max, data_bytes_max] = [3, 20, 10].map(|sensible| settings.size(sensible));
        let remember_for = settings.millis(300);
        let [remember_bytes, remembered_max] = [1_000, 5].map(|sensible| settings.size(sensible));
        let plans = super::trips::plans(&Limits::default());

        Some(saga::Config {
            id,
            plans,
            call_timeout,
            retry_after,
            attempts_max,
            running_max,
            sagas_max,
            data_bytes_max,
            remember_for,
            remember_bytes,
            remembered_max,
        })
    }

    fn state_bytes_max(&self, config: &saga::Config) -> Option<usize> {
        Some(1_000 + config.sagas_max * (1_000 + 8 * config.data_bytes_max))
    }

    fn golden(&self) -> Option<Golden> {
        let number = 300;
        let step = |end| saga::Record::Step { number, step: 2, end };
        let records = [
            (
                "begun",
                saga::Record::Begun { number, plan: "trip".into(), fingerprint: 7, input: "in".into() },
            ),
            ("done", step(End::Done("ok".into()))),
            ("failed", step(End::Failed)),
            ("unknown", step(End::Unknown)),
            ("undone", step(End::Undone)),
            ("ended", saga::Record::Ended { number }),
            ("node", saga::Record::Node(NodeId(7))),
        ];
        let golden = Golden::in_file("tests/golden/saga.hex");
        Some(records.into_iter().fold(golden, |golden, (kind, record)| golden.sample(kind, encode(&record))))
    }

    fn depends_on_disk(&self, effect: &EffectOf<Self>) -> Option<bool> {
        match effect {
            Effect::Emit(event) => match event {
                executor::Event::Started { .. } | executor::Event::Run(_) | executor::Event::Ended { .. } => {
                    Some(true)
                }
                _ => None,
            },
            Effect::Send { .. } | Effect::Persist { .. } => None,
        }
    }

    fn round_trip(&self, what: Encoded<'_, Self>) -> Option<Result<(), String>> {
        if let Encoded::Record(record) = what { Some(survives_encoding(record)) } else { None }
    }
}

impl Scripted for Vms {
    fn message(&self, _: &mut Gen, _: &Executor) {}

    fn plausible_command(&self, g: &mut Gen, near: &Executor) -> executor::Command {
        let mut key = random_key(g, near.open());
        if let Some(open) = near.list().nth(usize::from(u8::arbitrary(g) % 4)) {
            key.saga = open.saga;
        }

        match below(g, 16) {
            0..3 => self.command(u64::arbitrary(g), &mut Rng::new(u64::arbitrary(g))),
            3 | 4 => executor::Command::Cancel { saga: key.saga },
            5 => executor::Command::Settle { key: near.stuck().next().unwrap_or(key) },
            6 => executor::Command::Report { key, report: Report::Failed("refused".into()) },
            7 | 8 => executor::Command::Report { key, report: Report::Unknown("no response".into()) },
            9 => executor::Command::Pending { key },
            _ => executor::Command::Report { key, report: Report::Done(Bytes::from_static(b"done")) },
        }
    }

    fn effects_max(&self) -> usize {
        500
    }

    fn bad_configs(&self, id: NodeId) -> Vec<saga::Config> {
        Trips.bad_configs(id)
    }

    fn some_config(&self, g: &mut Gen, id: NodeId, plan: &Plan) -> Option<saga::Config> {
        let plans = super::vms::Settings::draw(plan, &mut Rng::new(u64::arbitrary(g))).plans();
        Some(saga::Config { plans, ..Trips.some_config(g, id, plan)? })
    }

    fn state_bytes_max(&self, config: &saga::Config) -> Option<usize> {
        let outcomes = config.remembered_max.checked_add(config.sagas_max)?;
        Trips.state_bytes_max(config)?.checked_add(outcomes.checked_mul(200)?)
    }

    fn golden(&self) -> Option<Golden> {
        Trips.golden()
    }

    fn depends_on_disk(&self, effect: &EffectOf<Self>) -> Option<bool> {
        use executor::Event::{CancelAccepted, Ended, Run, Started};
        matches!(effect, Effect::Emit(Started { .. } | Run(_) | CancelAccepted { .. } | Ended { .. }))
            .then_some(true)
    }

    fn round_trip(&self, what: Encoded<'_, Self>) -> Option<Result<(), String>> {
        if let Encoded::Record(record) = what { Some(survives_encoding(record)) } else { None }
    }
}

impl Scripted for Sites {
    fn message(&self, g: &mut Gen, _: &Site) -> three_phase::Message {
        let states = [State::Initial, State::Waiting, State::Prepared, State::Committed, State::Aborted];
        match below(g, 8) {
            0 | 1 => three_phase::Message::Prepare(Bytes::new()),
            2 => three_phase::Message::Voted(bool::arbitrary(g)),
            3 => three_phase::Message::PreCommit,
            4 => three_phase::Message::Noted,
            5 => three_phase::Message::Finish(random_outcome(g)),
            6 => three_phase::Message::Ask { takes_over: bool::arbitrary(g) },
            _ => three_phase::Message::Knows(g.choose(&states).copied().unwrap_or_default()),
        }
    }

    fn plausible_command(&self, g: &mut Gen, _: &Site) -> three_phase::Command {
        if below(g, 4) == 0 {
            three_phase::Command::Begin(Bytes::new())
        } else {
            three_phase::Command::Vote(below(g, 8) > 0)
        }
    }

    fn effects_max(&self) -> usize {
        50
    }

    fn bad_configs(&self, id: NodeId) -> Vec<three_phase::Config> {
        let timeout = Duration::from_millis(50);
        vec![
            three_phase::Config { id, nodes: vec![NodeId(77)], timeout },
            three_phase::Config { id, nodes: vec![id, id], timeout },
            three_phase::Config { id, nodes: vec![id], timeout: Duration::ZERO },
        ]
    }
}
