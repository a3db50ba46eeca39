//! Each numeric setting of each state machine, at 0, 1 and its maximum. Either it is rejected with an error,
//! or three nodes run a workload with a crash, a restart and message loss, and none panics or spins.
#![allow(clippy::print_stdout, reason = "each run prints its settings")]

use std::collections::{BTreeMap, BTreeSet};
use std::{cell::Cell, fmt::Debug, time::Duration};

use quorate_kv::{Operation, Query};
use quorate_machine::{Durable, Lab, NodeId};
use quorate_raft::{Config, Voters};
use quorate_replication::Seen;
use quorate_txn::saga::{self, Plan, Step, executor, executor::Event as SagaEvent};

use crate::state_machines::{Accounts, Words};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const INTERVAL: Duration = Duration::from_millis(100);

trait Number: Copy {
    /// Zero, one and three large values, because some settings must be smaller than others.
    const EXTREMES: [Self; 5];
}

macro_rules! extremes {
    ($($type:ty),* => $values:expr) => { $(impl Number for $type { const EXTREMES: [Self; 5] = $values; })* };
}
extremes!(u32, u64, usize => [0, 1, Self::MAX / 2, Self::MAX - 1000, Self::MAX]);
extremes!(u8 => [0, 1, 127, 254, 255]);
extremes!(f64 => [0.0, 1.0, Self::MAX / 2.0, Self::MAX, Self::INFINITY]);
extremes!(Duration =>
    [Self::ZERO, Self::from_nanos(1), Self::from_nanos(u64::MAX), Self::from_secs(u64::MAX / 2), Self::MAX]);

/// The settings of one run.
#[derive(Clone, Default)]
struct Trial {
    /// The settings that have an extreme value, each with its index in [`Number::EXTREMES`].
    extremes: BTreeMap<&'static str, usize>,
    asked_for: BTreeSet<&'static str>,
}

impl Trial {
    /// The extreme value of a setting, if it has one in this run.
    fn get<T: Number>(&mut self, name: &'static str) -> Option<T> {
        self.asked_for.insert(name);
        self.extremes.get(name).map(|index| T::EXTREMES[*index])
    }

    /// Fails if a numeric field, within these levels of the configuration, was never asked for.
    fn assert_covers(&self, config: &dyn Debug, levels: usize) {
        let too_deep = "    ".repeat(levels + 1);
        for line in format!("{config:#?}").lines().filter(|line| !line.starts_with(&too_deep)) {
            let Some((name, value)) = line.trim().split_once(": ") else { continue };
            let may_be_number = value.starts_with(char::is_numeric) || ["Some(", "None,"].contains(&value);
            assert!(!may_be_number || self.asked_for.contains(name), "{name} is never varied");
        }
    }
}

/// How to run a state machine.
#[expect(clippy::type_complexity, reason = "aliases would hide the arguments of the callbacks")]
struct Cluster<'a, M: Durable> {
    /// Starts a node, or returns `None` if its settings are rejected.
    start: &'a dyn Fn(&mut Lab<M>, NodeId, &mut Trial) -> Option<()>,
    /// The commands with this number. Each node gets two consecutive numbers in each phase.
    commands: fn(&M, usize) -> Vec<M::Command>,
    /// Handles an event as an application would, and returns whether it reports a success.
    handle: &'a dyn Fn(&mut Lab<M>, NodeId, M::Event) -> bool,
}

impl<M: Durable> Cluster<'_, M> {
    /// Tries each setting alone at each extreme, and then many together.
    fn check(&self) {
        let mut ordinary = Trial::default();
        assert!(self.run(&mut ordinary) > 0, "nothing succeeds with ordinary settings");

        let all = Vec::from_iter(ordinary.asked_for);
        let mut successes = 0;
        for name in &all {
            for index in 0..5 {
                successes += self.run(&mut Trial { extremes: [(*name, index)].into(), ..Trial::default() });
            }
        }
        assert!(successes > 0, "nothing succeeds with any extreme setting");

        // Extreme timers and thresholds stop most work, so the limits are also combined without them.
        let limits: Vec<_> = all.iter().copied().filter(|name| name.ends_with("_max")).collect();
        for indices in [&[0, 1][..], &[1], &[4, 3, 2]] {
            self.run(&mut self.combine(&all, indices));
            self.run(&mut self.combine(&limits, indices));
        }
    }

    /// Gives each setting the first of these extremes that is accepted together with the others.
    fn combine(&self, names: &[&'static str], indices: &[usize]) -> Trial {
        let mut accepted = Trial::default();
        // A value may be accepted only after a later setting has changed, so each gets a second turn.
        for name in names.repeat(2) {
            for index in indices {
                let mut trial = accepted.clone();
                trial.extremes.insert(name, *index);
                if (self.start)(&mut Lab::new(), NODES[0], &mut trial).is_some() {
                    accepted = trial;
                    break;
                }
            }
        }
        accepted
    }

    /// Runs the workload, unless the settings are rejected. Returns the number of successes.
    fn run(&self, trial: &mut Trial) -> usize {
        println!("trying these indices of `Number::EXTREMES`: {:?}", trial.extremes);
        let mut lab = Lab::new();
        if !NODES.iter().all(|id| (self.start)(&mut lab, *id, trial).is_some()) {
            return 0;
        }

        // Phase 2 is so short that the crash interrupts its commands.
        let mut successes = 0;
        for (phase, millis) in [2500, 300, 3, 1500, 300, 700, 700, 3500].into_iter().enumerate() {
            let mut losses = [false, false, phase >= 6].into_iter().cycle();
            lab.lose(move |_, _, _| losses.next().unwrap());
            if phase == 3 {
                lab.crash(NODES[0]);
            } else if phase == 5 {
                (self.start)(&mut lab, NODES[0], trial).expect("the node restarts");
            }

            for nth in 0..6 {
                let Some(node) = lab.node(NODES[nth / 2]) else { continue };
                for command in (self.commands)(node, 6 * phase + nth) {
                    lab.submit(NODES[nth / 2], command);
                }
            }

            // With a timer of a nanosecond, a phase would have a billion steps.
            let start = lab.now();
            let mut steps = 0;
            while steps < 500 && lab.next_step(start + Duration::from_millis(millis)).is_some() {
                steps += 1;
                for (id, event) in lab.take_events() {
                    successes += usize::from((self.handle)(&mut lab, id, event));
                }
            }
            assert!(lab.now() > start, "a node spins at {start:?}");
        }
        successes
    }
}

/// Defines a test from the fields of a [`Cluster`], which may use the names in the given module.
macro_rules! check {
    ($name:ident, $machine:ty, use $($module:ident)::+; $($fields:tt)*) => {
        #[test]
        fn $name() {
            use $($module)::+::*;
            Cluster::<$machine> { $($fields)* }.check();
        }
    };
}

/// Gives these fields of a configuration their values of this run, and checks that it has no other numbers.
macro_rules! vary {
    ($trial:ident, $config:expr; $($field:ident)*) => {{
        let mut config = $config;
        $(config.$field = $trial.get(stringify!($field)).unwrap_or(config.$field);)*
        $trial.assert_covers(&config, 1);
        config
    }};
}

/// Some payloads fit even a limit of 0 or 1 bytes.
fn payload(nth: usize) -> bytes::Bytes {
    vec![b'x'; [0, 1, 2, 30, 300][nth % 5]].into()
}

/// The log keeps no compacted entries, so that the node that restarts needs a snapshot.
fn raft(id: NodeId, trial: &mut Trial) -> Config {
    let mut config = Config { log_keep_entries: 0, ..Config::new(id, Voters::majority(NODES).unwrap()) };
    config.applied.0 = trial.get("applied").unwrap_or(0);
    vary!(trial, config; election_timeout heartbeat disk_timeout outcome_timeout proposal_bytes_max
        batch_bytes_max batch_entries_max inflight_messages_max inflight_bytes_max log_bytes_max
        outstanding_max snapshot_part_bytes_max snapshot_parts_max log_keep_entries)
}

check! { raft_node, RaftNode, use quorate_raft::node;
    start: &|lab, id, trial| {
        let mut builder = Builder::from(raft(id, trial)).lease_reads(true);
        if let Some(timeout) = trial.get("builder's election_timeout") {
            builder = builder.election_timeout(timeout);
        }
        if let Some(bytes) = trial.get("max_message_bytes") {
            builder = builder.max_message_bytes(bytes);
        }
        if let (Some(stamp), NodeId(1)) = (trial.get("rejoin_stamp"), id) {
            builder = builder.rejoin(stamp);
        }
        trial.assert_covers(&builder, 1);
        lab.start(id, builder).ok()
    },
    commands: |node, nth| vec![Command::Propose(payload(nth)), Command::Read,
        Command::Compact { upto: node.status().committed, state: payload(nth) }],
    handle: &|_, _, event| matches!(event, Event::Proposed { .. }),
}

check! { paxos_log, Log, use quorate_paxos::log;
    start: &|lab, id, trial| {
        let mut config = Config { log_keep_entries: 0, ..Config::new(id, Voters::majority(NODES).unwrap()) };
        config = config.with_max_message_bytes(trial.get("max_message_bytes").unwrap_or(1 << 20));
        config.applied.0 = trial.get("applied").unwrap_or(0);
        lab.start(id, vary!(trial, config; election_timeout heartbeat disk_timeout outcome_timeout
            proposal_bytes_max batch_bytes_max batch_entries_max inflight_bytes_max log_bytes_max
            outstanding_max snapshot_part_bytes_max snapshot_parts_max log_keep_entries)).ok()
    },
    commands: |node, nth| vec![Command::Propose(payload(nth)), Command::Read,
        Command::Compact { upto: node.status().committed, parts: vec![payload(nth); 2] }],
    handle: &|_, _, event| matches!(event, Event::Proposed { .. }),
}

check! { paxos_registers, Registers, use quorate_paxos::registers;
    start: &|lab, id, trial| lab.start(id, vary!(trial, Config::new(id, Voters::majority(NODES).unwrap());
        resend_after backoff outcome_timeout key_bytes_max value_bytes_max registers_max outstanding_max
        unsynced_max)).ok(),
    commands: |_, nth| vec![Command::Read { key: payload(nth) },
        Command::Swap { key: payload(nth % 3), version: nth as u64 / 12, value: Some(payload(nth)) }],
    handle: &|_, _, event| matches!(event, Event::Value { version: 1.., .. }),
}

check! { gossip, Gossip, use quorate_gossip;
    start: &|lab, id, trial| {
        let config = Config { probe_timeout: INTERVAL, ..Config::new(id, id.to_string()) };
        let config = vary!(trial, Config { probe_every: 2 * INTERVAL, ..config }; probe_every probe_timeout
            gossip_every heal_every forget_after message_bytes_max members_max state_bytes_max);
        let builder = Builder::from(config)
            .fanout(trial.get("fanout").unwrap_or(3))
            .indirect_probes(trial.get("indirect_probes").unwrap_or(3))
            .suspicion_multiplier(trial.get("suspicion_multiplier").unwrap_or(4))
            .tombstone_ttl(trial.get("tombstone_ttl").unwrap_or(10 * INTERVAL));
        trial.assert_covers(&builder, 2);
        lab.resolve(|event| if let Event::Contact { id, .. } = event { Some((*id, NODES[1])) } else { None });
        lab.start_with(id, |(), seed, now| builder.start(seed, now)).ok()
    },
    commands: |_, nth| vec![Command::Join(vec![NODES[1].to_string().into()]), Command::Tell(payload(nth)),
        Command::Set { key: payload(nth % 3), value: (nth % 4 > 0).then(|| payload(nth)) }],
    handle: &|_, id, event| matches!(event, Event::Told { from, .. } if from != id),
}

check! { two_phase_commit, Commit, use quorate_txn::commit;
    start: &|lab, id, trial|
        lab.start(id, vary!(trial, Config::new(id); vote_timeout resend_after share_bytes_max open_max)).ok(),
    commands: |_, nth| vec![Command::Begin { shares: NODES.map(|id| (id, payload(nth)))[nth % 3..].into() }],
    handle: &|lab, id, event| {
        if let Event::Prepare { txn, .. } = event {
            lab.submit(id, Command::Vote { txn, vote: Vote::Yes });
        } else if let Event::Finish { txn, .. } = event {
            lab.submit(id, Command::Done { txn });
        }
        matches!(event, Event::Decided { outcome: Outcome::Commit, .. })
    },
}

// The only transaction begins just before its coordinator crashes.
check! { three_phase_commit, Site, use quorate_txn::three_phase;
    start: &|lab, id, trial|
        lab.start(id, vary!(trial, Config { id, nodes: NODES.into(), timeout: INTERVAL }; timeout)).ok(),
    commands: |_, nth| vec![if nth == 12 { Command::Begin(payload(nth)) } else { Command::Vote(true) }],
    handle: &|_, _, event| matches!(event, Event::Finish(_)),
}

check! { sagas, Executor, use quorate_txn::saga::executor;
    start: &|lab, id, trial| {
        let first = Step::undoable("first")
            .call_timeout(trial.get("step's call_timeout").unwrap_or(INTERVAL))
            .retry_after(trial.get("step's retry_after").unwrap_or(INTERVAL))
            .attempts_max(trial.get("step's attempts_max").unwrap_or(3));
        let plan = Plan::new("plan").stage([first]).stage([Step::undoable("second")]);
        lab.start(id, vary!(trial, Config { call_timeout: INTERVAL, ..Config::new(id, vec![plan]) };
            call_timeout retry_after attempts_max running_max sagas_max data_bytes_max)).ok()
    },
    commands: |_, nth| vec![Command::Start { plan: "plan", input: payload(nth) }],
    handle: &|lab, id, event| {
        let Event::Run(run) = event else { return matches!(event, Event::Ended { .. }) };
        let report = match (run.input.len(), run.step) {
            (0, "second") => Report::Failed,
            (2, "first") | (30, "second") => return false, // the call times out
            _ => Report::Done(run.input),
        };
        lab.submit(id, Command::Report { key: run.key, report });
        false
    },
}

check! { leaderless_store, Store, use quorate_replication::store;
    start: &|lab, id, trial| lab.start(id, vary!(trial, Config::new(id, NODES); compare_every give_up_after
        requests_max key_bytes_max value_bytes_max siblings_max bytes_max message_bytes_max)).ok(),
    commands: |_, nth| vec![Command::Get { key: payload(nth), copies: Copies::All, seen: Seen::default() },
        Command::Put { key: payload(nth % 3), value: Some(payload(nth)), copies: Copies::Majority,
            seen: Seen::default() }],
    handle: &|_, _, event| matches!(event, Event::Stored { .. }),
}

check! { causal_broadcast, Broadcast, use quorate_vclock::broadcast;
    start: &|lab, id, trial| lab.start(id, vary!(trial, Config::new(id, 7, NODES.into()); birth
        digest_interval payload_bytes_max batch_bytes_max repair_bytes_max window_max store_bytes_max
        snapshot_bytes_max members_max origins_max)).ok(),
    commands: |node, nth| vec![Command::Broadcast(payload(nth)),
        Command::Compact { cut: node.delivered().clone(), state: payload(nth) }],
    handle: &|_, _, event| matches!(event, Event::Stable { .. }),
}

check! { failure_monitor, Monitor<_>, use quorate_phi_detector::monitor;
    start: &|lab, id, trial| {
        let mut config = Config::for_interval(id, trial.get("interval").unwrap_or(INTERVAL)).ok()?;
        config.levels = vec![quorate_phi_detector::Threshold::new(trial.get("phi").unwrap_or(8.0)).ok()?];
        config.beat = trial.get("beat").or(config.beat);
        config.stall = trial.get("stall").or(config.stall);
        config.unlearned = trial.get("unlearned");
        lab.start(id, vary!(trial, config; batch peers_max peers_reserved fires_max)).ok()
    },
    commands: |_, _| NODES.map(|peer| Command::Watch { peer, duty: Duty::Both }).into(),
    handle: &|_, _, event| matches!(event, Event::Reached { peer: NodeId(1), .. }),
}

#[test]
fn persistent_replica() {
    use quorate_replica::{Command::*, Config, Event::Applied, detached::*, persistent as disk};
    let appliers = BTreeMap::from(NODES.map(|id| (id, Cell::new(None::<disk::Applier<Words, fn(&Words)>>))));
    Cluster::<Detached<disk::Persistent<Words>, fn(&Words)>> {
        start: &|lab, id, trial| {
            let config = vary!(trial, Config::new(raft(id, trial));
                commands_max give_up_after retry_after snapshot_log_bytes_min snapshot_piece_bytes);
            let is_new = lab.disk(id).is_none();
            let words = if is_new { Words::default() } else { appliers[&id].take()?.state().clone() };
            let mut state = disk::Persistent::new(words)
                .with_trailing_log_bytes(trial.get("trailing_log_bytes").unwrap_or(100))
                .with_archive_bytes_max(trial.get("archive_bytes_max").unwrap_or(1 << 30))
                .with_sync_interval(trial.get("sync_interval").unwrap_or(INTERVAL))
                .with_stream_bytes_per_second(trial.get("stream_bytes_per_second").unwrap_or(1 << 20))
                .with_stream_timeout(trial.get("stream_timeout").unwrap_or(INTERVAL))
                .with_backlog_bytes_max(trial.get("backlog_bytes_max").unwrap_or(1 << 30))
                .with_sessions_max(trial.get("sessions_max").unwrap_or(16));
            let owner = disk::Owner::new("cluster", id, 1);
            if is_new {
                disk::initialize(&mut state, &config, &owner).unwrap();
            }
            let applier = disk::Applier::open(state, config, &owner).unwrap();
            let setup = applier.setup();
            trial.assert_covers(&setup, 2);
            appliers[&id].set(Some(applier));
            lab.start(id, setup).ok()
        },
        commands: |_, nth| [Write(nth.to_string()), ReadBarrier, OpenSession].map(Command::Ask).into(),
        handle: &|lab, id, event| {
            let Event::Work(job) = event else { return matches!(event, Event::Tell(Applied { .. })) };
            let mut applier = appliers[&id].take().unwrap();
            applier.push(job);
            while let Some(done) = applier.work(lab.now()) {
                lab.submit(id, Command::Done(done));
            }
            appliers[&id].set(Some(applier));
            false
        },
    }
    .check();
}

check! { on_leader, OnLeader<saga::Executor>, use quorate_replica::on_leader;
    start: &|lab, id, trial| {
        let machine = saga::Config::new(NodeId(9), vec![Plan::new("plan").stage([Step::pivot("only")])]);
        let records_max = trial.get("records_max").unwrap_or(8);
        lab.start(id, Config { raft: raft(id, trial), machine, tag_of: SagaEvent::tag, records_max }).ok()
    },
    commands: |_, nth| vec![executor::Command::Start { plan: "plan", input: payload(nth) }],
    handle: &|_, _, event| matches!(event, Event::Machine(SagaEvent::Started { .. })),
}

// The store passes its settings on to a `Replica`.
check! { key_value_store, Core, use quorate_kv::core;
    start: &|lab, id, trial| lab.start(id, vary!(trial,
        Config { snapshot_log_bytes_min: 100, ..Config::new(raft(id, trial)) }; memory_bytes_max commands_max
        give_up_after retry_after snapshot_log_bytes_min snapshot_piece_bytes)).ok(),
    commands: |_, nth| vec![Command::Read { at_ms: 1, queries: vec![Query::Get { key: payload(nth) }] },
        Command::Write { at_ms: 1, operations: vec![Operation::Increment { key: payload(nth), by: 1 }] }],
    handle: &|_, _, event| matches!(event, Event::Answered { .. }),
}

check! { shards, Node, use quorate_shards::machine;
    start: &|lab, id, trial| {
        let mut config = Config::new::<Accounts>(id, NODES);
        config.settings.layout = quorate_shards::Layout::Hash(trial.get("layout").unwrap_or(2));
        config.settings.snapshot_log_bytes_min = 100;
        config.settings = vary!(trial, config.settings; copies moves_max heartbeat election_timeout
            call_timeout calls_max calls_bytes_max snapshot_log_bytes_min piece_bytes);
        lab.start(id, config).ok()
    },
    commands: |_, nth| vec![Command::read::<Accounts>(&nth.to_string(), &()),
        Command::transact::<Accounts>([(nth.to_string(), 1), ("bank".into(), -1)])],
    handle: &|_, _, event| matches!(event, Event::Done { result: Ok(_), .. }),
}
