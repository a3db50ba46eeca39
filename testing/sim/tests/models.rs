//! Replicated registers in correct and flawed schemes. Every checker must report the models that a scheme
//! violates, and accept those that it satisfies.

use std::collections::BTreeMap;

use quorate_consistency::{
    CausalModel, Guarantee, Guarantees, Linearizer, Options, RegisterHistory, Sequencer, VersionedHistory,
    check_convergence,
    spec::{Access, Registers},
};
use quorate_machine::Time;
use quorate_sim::{Check, Entry, History, Kind, Verdict, depth};
use quorate_subjects::replicas::{
    ASYNCHRONOUS, FOLLOWER_READS, LAST_WRITER_WINS, LEASES, MAJORITIES, Op, PRIMARY_READS, QUIET, Replicas,
    SLOPPY, SYNCHRONOUS, Trouble, history, machine::Scheme, plan, sessions,
};

/// The models and guarantees.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Model {
    Linearizable,
    Sequential,
    CausalConvergent,
    CausalMemory,
    Causal,
    Pram,
    ReadYourWrites,
    MonotonicReads,
    MonotonicWrites,
    WritesFollowReads,
    Converges,
}

use Clients::{Roaming, Sticky};
use Model::{
    Causal, CausalConvergent, CausalMemory, Converges, Linearizable, MonotonicReads, MonotonicWrites, Pram,
    ReadYourWrites, Sequential, WritesFollowReads,
};

const ALL: [Model; 11] = [
    Linearizable,
    Sequential,
    CausalConvergent,
    CausalMemory,
    Causal,
    Pram,
    ReadYourWrites,
    MonotonicReads,
    MonotonicWrites,
    WritesFollowReads,
    Converges,
];

/// The step limit of each search.
const STEPS: u64 = 3_000_000;

/// The models that this history satisfies.
fn satisfied_models(history: &History<Op>) -> BTreeMap<Model, bool> {
    let spec = Registers::new(0);
    let judged = history.judged::<Registers<u64, u64>>().expect("a history");
    let registers = RegisterHistory::new(&spec, &judged).expect("values are written once");
    let causal = |model| registers.check_causal(model).is_ok();
    let versions = VersionedHistory::new(&sessions(history)).expect("versions are unique");
    let keeps = |guarantee| versions.check(Guarantees::NONE.with(guarantee)).is_ok();
    let linearizable = Linearizer::new(&spec, &judged, Options::default()).run(STEPS).is_linearizable();
    let linearizable = linearizable.expect("it is decided");

    // A linearizable history is sequential, and one that is not causal is not sequential. So these need no
    // search.
    let is_causal = causal(CausalModel::CausalMemory) && causal(CausalModel::CausalConvergent);
    let search =
        || Sequencer::new(&spec, &judged, Options::default()).expect("sessions do one thing at a time");
    let needs_search = is_causal && !linearizable;
    let sequential =
        if needs_search { search().run(STEPS).is_sequential().expect("it is decided") } else { linearizable };

    let final_history = writes_and_final_reads(history).judged::<Registers<u64, u64>>().expect("a history");

    BTreeMap::from([
        (Linearizable, linearizable),
        (Sequential, sequential),
        (CausalConvergent, causal(CausalModel::CausalConvergent)),
        (CausalMemory, causal(CausalModel::CausalMemory)),
        (Causal, causal(CausalModel::Causal)),
        (Pram, causal(CausalModel::Pram)),
        (ReadYourWrites, keeps(Guarantee::ReadYourWrites)),
        (MonotonicReads, keeps(Guarantee::MonotonicReads)),
        (MonotonicWrites, keeps(Guarantee::MonotonicWrites)),
        (WritesFollowReads, keeps(Guarantee::WritesFollowReads)),
        (Converges, check_convergence(&final_history).is_ok()),
    ])
}

/// The writes, and the last reads after a quiet period.
fn writes_and_final_reads(history: &History<Op>) -> History<Op> {
    let mut last = History::new();
    for Entry { process, kind, op, at } in history.entries() {
        let is_late = *at >= Time::ZERO + QUIET;
        if is_late || matches!(op.call.op, Access::Write(..)) {
            last.push(*process, *kind, op.clone(), *at);
        }
    }
    last
}

/// A scheme and the models that it satisfies. It violates all others.
struct Row {
    name: &'static str,
    scheme: Scheme,
    clients: Clients,
    trouble: Trouble,
    keeps: &'static [Model],
}

/// Whether each client session stays on one node, or moves from node to node.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Clients {
    Sticky,
    Roaming,
}

const fn row(
    name: &'static str,
    scheme: Scheme,
    clients: Clients,
    trouble: Trouble,
    keeps: &'static [Model],
) -> Row {
    Row { name, scheme, clients, trouble, keeps }
}

/// All models except linearizability.
const NOT_LINEARIZABLE: &[Model] = &[
    Sequential,
    CausalConvergent,
    CausalMemory,
    Causal,
    Pram,
    ReadYourWrites,
    MonotonicReads,
    MonotonicWrites,
    WritesFollowReads,
    Converges,
];

/// Causal convergence and what follows from it. Replicas order two concurrent writes afterwards, so a client
/// may see them in both orders. That violates causal memory and PRAM.
const CAUSALLY_CONVERGENT: &[Model] = &[
    CausalConvergent,
    Causal,
    ReadYourWrites,
    MonotonicReads,
    MonotonicWrites,
    WritesFollowReads,
    Converges,
];

const ROWS: &[Row] = &[
    row("majorities", MAJORITIES, Sticky, Trouble::Skew, &ALL),
    row("majorities, sessions roam", MAJORITIES, Roaming, Trouble::Skew, &ALL),
    row("one node of three", SLOPPY, Sticky, Trouble::None, CAUSALLY_CONVERGENT),
    row("one node of three, sessions roam", SLOPPY, Roaming, Trouble::None, &[Converges]),
    row(
        "last writer wins",
        LAST_WRITER_WINS,
        Sticky,
        Trouble::Skew,
        &[ReadYourWrites, MonotonicReads, MonotonicWrites, Converges],
    ),
    row("reads at the primary", PRIMARY_READS, Sticky, Trouble::None, &ALL),
    row("reads at the primary, sessions roam", PRIMARY_READS, Roaming, Trouble::None, &ALL),
    row("reads at followers", FOLLOWER_READS, Sticky, Trouble::None, NOT_LINEARIZABLE),
    row(
        "reads at followers, sessions roam",
        FOLLOWER_READS,
        Roaming,
        Trouble::None,
        &[MonotonicWrites, WritesFollowReads, Converges],
    ),
    row("synchronous failover", SYNCHRONOUS, Sticky, Trouble::Crash, &ALL),
    row("asynchronous failover", ASYNCHRONOUS, Sticky, Trouble::Crash, &[Converges]),
    row("leases", LEASES, Sticky, Trouble::Cut, &ALL),
    row("leases, a clock jumps", LEASES, Sticky, Trouble::CutAndJump, NOT_LINEARIZABLE),
    row("majorities instead of leases, a clock jumps", SYNCHRONOUS, Sticky, Trouble::CutAndJump, &ALL),
];

const SEEDS: u64 = 200;

#[test]
fn each_scheme_violates_exactly_the_expected_models() {
    let mut wrong = Vec::new();
    for Row { name, scheme, clients, trouble, keeps } in ROWS {
        let mut broken: BTreeMap<Model, u64> = BTreeMap::new();
        let mut answered = 0;
        for seed in 0..depth::scaled(SEEDS) {
            let replicas = Replicas { scheme: *scheme, roams: *clients == Roaming, steps: None };
            let history = history(&replicas, &plan(seed, *trouble));
            answered += history.entries().iter().filter(|entry| entry.kind == Kind::Ok).count();
            for (model, holds) in satisfied_models(&history) {
                *broken.entry(model).or_default() += u64::from(!holds);
            }
        }

        println!("{name}: {} answers per run; broken in {broken:?}", answered as u64 / SEEDS);
        for model in ALL {
            let is_violated = broken[&model] > 0;
            // The quick tier's sample need not violate every model that can be violated.
            let is_wrong =
                if keeps.contains(&model) { is_violated } else { !is_violated && depth::is_full() };
            if is_wrong {
                wrong.push(format!("{name}: {model:?} broken in {} runs", broken[&model]));
            }
        }
    }

    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// A failure explains the linearizability violation, both in its message and on its HTML page.
#[test]
fn a_failure_explains_its_history() {
    let stale = Replicas { scheme: FOLLOWER_READS, roams: false, steps: Some(1_000_000) };
    let check = Check { environment: false, shrink_runs: 400, ..Check::default() };
    let failure = check.run(&stale, 0..9, |seed| plan(seed, Trouble::None)).expect_err("reads are stale");
    assert_eq!(failure.verdict().invariant(), Some("linearizable"));

    let text = failure.to_string();
    println!("{text}");

    let explanation = failure.report.explanation.as_ref().expect("it is explained");
    for part in [
        "no order of key ",
        "returned Value(",
        "cannot return Value(",
        "the object holds ",
        "process ",
        "✗",
        explanation.as_str(),
    ] {
        assert!(text.contains(part), "{part} is not in {text}");
    }

    let explained = text.find(explanation).expect("it is there");
    let planned = text.find("\nquorate plan 2\n");
    assert!(planned.is_some_and(|planned| explained < planned), "{text}");
    assert!(failure.after.commands <= 4, "a write, and reads: {}", failure.after);

    let page = failure.html(&stale);
    assert!(page.contains("<pre class=\"why\">where the object holds"));

    // The plan alone reproduces the failure.
    let again = check.run_plan(&stale, &failure.plan).expect_err("the plan is enough");
    assert_eq!(again.report.explanation, failure.report.explanation);
}

#[test]
fn an_undecided_history_fails_the_check() {
    let correct = Replicas { scheme: MAJORITIES, roams: false, steps: Some(1_000_000) };
    let check = Check { environment: false, ..Check::default() };
    check
        .run(&correct, 0..20, |seed| plan(seed, Trouble::None))
        .unwrap_or_else(|failure| panic!("{failure}"));
    let without_budget = Replicas { steps: Some(0), ..correct };
    let failure = check.run_plan(&without_budget, &plan(0, Trouble::None)).expect_err("nobody knows");
    assert!(matches!(failure.verdict(), Verdict::Undecided { invariant: "linearizable", .. }), "{failure}");
    assert!(failure.to_string().starts_with("seed 0: undecided: linearizable: Steps: no verdict on "));
}
