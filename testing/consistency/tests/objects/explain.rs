//! Explanations: their order is valid, their reasons are true, and they say what they omit.

use std::collections::BTreeSet;

use crate::common::{
    Domain, HistoryOf, Rng, SMALL, Shape, StateOf,
    domains::for_every_domain,
    erased::{ErasedSpec, erased},
    linearizable_history, with_changed_result,
};
use quorate_consistency::{
    Counterexample, Explanation, History, HistoryBuilder, Linearizer, Nondeterministic, OpId, Options,
    Outcome, Reductions, Verdict, check,
    explain::{Debugged, Next},
    format::{self, Case, Entry, FailedCas, Format, Object, ObjectKind, Value},
    spec::{CasOp, CasRegister, CasRet, Register, RegisterOp, RegisterRet},
};
use quorate_sim::depth;

const HISTORIES: u64 = 1_500;
/// Gives these tests other histories than the tests that use the same seeds.
const SEED_SALT: u64 = 0xe7 << 30;

type CounterexampleOf<D> = Counterexample<<<D as Domain>::Spec as Nondeterministic>::Key, StateOf<D>>;

/// Generates a linearizable history, and changes a result twice. Returns `None` if it is still linearizable.
fn random_violation<D: Domain>(
    domain: &D,
    seed: u64,
    options: Options,
) -> Option<(HistoryOf<D>, CounterexampleOf<D>)> {
    let mut rng = Rng(seed ^ SEED_SALT);
    let mut history = linearizable_history(domain, &mut rng, Shape { operations: 14, processes: 4, ..SMALL });
    for _ in 0..2 {
        history = with_changed_result(domain, &mut rng, &history);
    }
    match Linearizer::new(&domain.spec(), &history, options).run(u64::MAX) {
        Verdict::Violation(found) => Some((history, found)),
        _ => None,
    }
}

/// The search with and without reductions. The two store their orders in different ways.
fn option_sets() -> [Options; 2] {
    let mut options = Options::default();
    options.shortcuts = false;
    let mut plain = options;
    plain.reductions = Reductions::NONE;
    [options, plain]
}

/// The states that a key may have after these operations.
fn replay<S: Nondeterministic>(
    spec: &S,
    history: &History<S::Op, S::Ret>,
    key: &S::Key,
    order: &[OpId],
) -> Vec<S::State> {
    order.iter().fold(vec![spec.init(key)], |states, id| {
        let operation = history.get(*id).unwrap();
        let mut next = Vec::new();
        for state in &states {
            spec.step_all(state, &operation.op, operation.ret(), &mut next);
        }
        next.dedup();
        next
    })
}

#[test]
fn a_counterexample_linearizes_all_earlier_returns_and_reaches_its_first_state() {
    fn check_domain<D: Domain>(name: &str, domain: &D) {
        let spec = domain.spec();
        let mut violations = 0;
        let mut longest = 0;
        let counterexamples = option_sets().into_iter().flat_map(|options| {
            (0..depth::scaled(HISTORIES)).filter_map(move |seed| random_violation(domain, seed, options))
        });
        for (history, found) in counterexamples {
            let first = &found.configurations[0];
            let states = replay(&spec, &history, &found.key, &found.order);
            assert!(states.contains(&first.state), "{history:?} {found:?}");

            let culprit_return = history.get(found.op).unwrap().returned().unwrap();
            let ordered: BTreeSet<_> = found.order.iter().copied().collect();
            assert_eq!(ordered.len(), found.order.len(), "no operation is in the order twice");

            // The order respects real time, and has only operations that were invoked before the culprit
            // returned.
            let mut latest_invocation = 0;
            for id in &found.order {
                let operation = history.get(*id).unwrap();
                latest_invocation = latest_invocation.max(operation.called());
                assert!(latest_invocation < culprit_return);
                assert!(operation.returned().is_none_or(|returned| returned > latest_invocation));
            }

            // It contains every operation of the key that returned before the culprit.
            for event in history.events().iter().take(culprit_return) {
                if let quorate_consistency::Event::Return(id) = event {
                    let is_of_key = spec.key(&history.get(*id).unwrap().op) == found.key;
                    assert!(!is_of_key || ordered.contains(id), "{id} had returned: {history:?} {found:?}");
                }
            }
            assert!(first.waiting.iter().all(|id| !ordered.contains(id)));

            violations += 1;
            longest = longest.max(found.order.len());
        }

        println!("{name}: {violations} violations, orders of up to {longest} operations");
    }
    for_every_domain!(check_domain);
}

#[test]
fn an_explanation_rejects_the_culprit_in_every_state_and_counts_all_operations() {
    fn check_domain<D: Domain>(name: &str, domain: &D) {
        let mut refused = 0;
        let mut leads = 0;
        let mut idle = 0;
        for (history, found) in
            (0..depth::scaled(HISTORIES)).filter_map(|seed| random_violation(domain, seed, option_sets()[0]))
        {
            let spec = domain.spec();
            let explanation = Explanation::new(&spec, &history, &found, &Debugged, 8).unwrap();
            assert_eq!(explanation.operations[explanation.culprit].id, found.op);
            assert_eq!(explanation.situations.len(), found.configurations.len());
            for (situation, configuration) in explanation.situations.iter().zip(&found.configurations) {
                assert_eq!(situation.candidates[0].operation, explanation.culprit);
                assert!(matches!(situation.candidates[0].next, Next::Refused(_)), "{history:?}");
                assert_eq!(situation.candidates.len(), configuration.waiting.len());
                for candidate in &situation.candidates {
                    match candidate.next {
                        Next::Refused(_) => refused += 1,
                        Next::Leads(_) => leads += 1,
                        Next::Idle => idle += 1,
                    }
                }
            }

            // Each operation is either shown or counted as left out, however few are shown.
            let not_failed = history.operations().iter().filter(|op| !matches!(op.outcome, Outcome::Failed));
            for explanation in [&explanation, &explanation.narrowed(4), &explanation.narrowed(1)] {
                let left_out = explanation.left_out;
                let counted =
                    explanation.operations.len() + left_out.earlier + left_out.later + left_out.elsewhere;
                assert_eq!(counted, not_failed.clone().count(), "{history:?}");
                assert_eq!(explanation.operations[explanation.culprit].id, found.op);
                assert!(explanation.timeline(80).contains('✗'));
            }
        }

        println!("{name}: {refused} refused, {leads} change the state, {idle} change nothing");
    }
    for_every_domain!(check_domain);
}

fn stale_read_history() -> History<CasOp<u64>, CasRet<u64>> {
    let mut history = HistoryBuilder::new();
    history.invoke(1, CasOp::Write(1)).unwrap();
    history.ok(1, CasRet::Written).unwrap();
    history.invoke(3, CasOp::Cas { from: 1, to: 7 }).unwrap();
    history.invoke(2, CasOp::Read).unwrap();
    history.ok(2, CasRet::Value(0)).unwrap();
    history.finish()
}

#[test]
fn a_stale_read_is_explained_in_words() {
    let spec = ErasedSpec::new(CasRegister { initial: 0_u64 });
    let history = erased(&stale_read_history());
    let Verdict::Violation(found) = check(&spec, &history) else { panic!("it is stale") };
    let explanation = Explanation::new(&spec, &history, &found, &Debugged, 20).unwrap();
    let expected = "\
no order explains that `Read` of process 2 returned Value(0)
where the object holds 1:
  `Read` cannot return Value(0): the object holds 1
  `Cas { from: 1, to: 7 }` leads to 7
where the object holds 7:
  `Read` cannot return Value(0): the object holds 7
holds      0     1                                   ✗
              Write(1) → Written
process 1     ├──1──────────────┤
                                      Read → Value(0)
process 2                             ╞══════════════✗
                                   Cas { from: 1, to: 7 }
process 3                          ├┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄┄▷
";
    println!("{explanation}");
    assert_eq!(explanation.to_string(), expected);
    assert_eq!(explanation.narrowed(1).remark().unwrap(), "operations not shown: 1 earlier");

    let other_history = HistoryBuilder::new().finish();
    assert_eq!(Explanation::new(&spec, &other_history, &found, &Debugged, 20), None);
}

#[test]
fn a_violation_found_by_a_shortcut_is_explained_without_situations() {
    let spec = ErasedSpec::new(Register { initial: 0_u64 });
    let mut history = HistoryBuilder::new();
    history.invoke(1, RegisterOp::<u64>::Read).unwrap();
    history.ok(1, RegisterRet::Value(3_u64)).unwrap();
    let history = erased(&history.finish());
    let Verdict::Violation(found) = check(&spec, &history) else { panic!("nobody wrote 3") };
    let explanation = Explanation::new(&spec, &history, &found, &Debugged, 20).unwrap();
    assert!(explanation.situations.is_empty() && explanation.to_string().contains("✗"), "{explanation}");
}

const RECORDED: &str = "\
{:process 0, :type :invoke, :f :acquire, :value nil}
{:process 0, :type :ok, :f :acquire, :value nil}
{:process 1, :type :invoke, :f :acquire, :value nil}
{:process 1, :type :ok, :f :acquire, :value nil}
";

#[test]
fn explanations_use_the_notation_of_the_recording() {
    fn explain(kind: ObjectKind, init: Option<&Value>, text: &str) -> String {
        let entries = format::read(text, Format::Edn).unwrap();
        let object = Object::new(kind, init).unwrap();
        let case = Case::new(&object, &entries, FailedCas::Mismatch).unwrap();
        let verdict = case.trial(Options::default()).run(u64::MAX);
        let Verdict::Violation(found) = verdict else { panic!("this is wrong") };
        case.explain(&found, 20).unwrap().to_string()
    }

    let text = explain(ObjectKind::Mutex, None, RECORDED);
    assert!(text.contains("`acquire` cannot return: the mutex is held"), "{text}");

    let text = explain(
        ObjectKind::CasRegister,
        Some(&Value::Int(0)),
        "{:process 0, :type :invoke, :f :cas, :value [0 1]}\n{:process 0, :type :fail, :f :cas, :value [0 1]}",
    );
    assert!(text.contains("`cas [0 1]` cannot return false: the register holds 0"), "{text}");

    let key = "{:process 0, :type :invoke, :f :get, :key 7}\n{:process 0, :type :ok, :f :get, :key 7, :value \"x\"}";
    let text = explain(ObjectKind::Kv, None, key);
    assert!(text.contains("no order of key 7 explains that `get` of process 0 returned \"x\""), "{text}");
    assert!(text.contains("cannot return \"x\": the key holds nil"), "{text}");
}

#[test]
fn written_entries_are_read_back_unchanged() {
    let special_text = Value::Text("\" \\ \n \t \r é 🦀 </script> #{ :x".to_owned());
    let edn = Value::List(vec![
        Value::Nil,
        Value::Int(-3),
        Value::Word("word".to_owned()),
        Value::Set(BTreeSet::from([Value::Int(1), special_text.clone()])),
        Value::Map(vec![
            (Value::Int(1), Value::Bool(true)),
            (Value::Word("a".to_owned()), special_text.clone()),
        ]),
    ]);
    let json = Value::List(vec![
        Value::Nil,
        Value::Bool(false),
        special_text.clone(),
        Value::Map(vec![(Value::Text("a\u{1}\"".to_owned()), Value::Int(9))]),
    ]);

    for (format, value, key) in [
        (Format::Edn, edn.clone(), Some(special_text.clone())),
        (Format::Json, json, Some(Value::Text("k".to_owned()))),
        (Format::Etcd, Value::List(vec![Value::Nil, Value::Int(4)]), None),
    ] {
        let kinds = [format::Kind::Invoke, format::Kind::Ok, format::Kind::Fail, format::Kind::Info];
        let entry = |(nth, kind): (usize, format::Kind)| Entry {
            line: nth + 1,
            process: nth as u64,
            kind,
            f: "cas".to_owned(),
            value: value.clone(),
            key: key.clone(),
        };

        let mut entries: Vec<_> = kinds.into_iter().enumerate().map(entry).collect();
        let mut again = format::read(&format::write(&entries, format), format).unwrap();
        // A string may span several lines, so the line numbers are not compared.
        for entry in entries.iter_mut().chain(&mut again) {
            entry.line = 0;
        }
        assert_eq!(again, entries, "{format:?}");
    }

    let with_quotes = Entry {
        line: 1,
        process: 0,
        kind: format::Kind::Invoke,
        f: "an \"f\" {".to_owned(),
        value: Value::Nil,
        key: None,
    };

    let again =
        format::read(&format::write(core::slice::from_ref(&with_quotes), Format::Edn), Format::Edn).unwrap();
    assert_eq!(again, [with_quotes]);
}
