//! Histories of applications, checked by specifications: the conversion for the checkers, the text of
//! verdicts, and that an undecided history never passes.

use quorate_consistency::{
    Outcome,
    spec::{CasOp, CasRegister, CasRet, Kv, KvOp, KvRet, Register, RegisterOp, RegisterRet},
};
use quorate_machine::{Rng, Tag, Time};
use quorate_sim::{Call, History, Judged, Kind, Linearizable};

type Op = Call<RegisterOp<u64>, RegisterRet<u64>>;

fn record<Op>(history: &mut History<Op>, client: u64, kind: Kind, op: Op) {
    history.push(Tag(client), kind, op, Time::from_nanos(history.entries().len() as u64));
}

fn write(history: &mut History<Op>, client: u64, value: u64) {
    record(history, client, Kind::Invoke, Call::asked(RegisterOp::Write(value)));
    record(history, client, Kind::Ok, Call::answered(RegisterOp::Write(value), RegisterRet::Written));
}

fn read(history: &mut History<Op>, client: u64, seen: u64) {
    record(history, client, Kind::Invoke, Call::asked(RegisterOp::Read));
    record(history, client, Kind::Ok, Call::answered(RegisterOp::Read, RegisterRet::Value(seen)));
}

fn register() -> Linearizable<Register<u64>> {
    Linearizable::new(Register { initial: 0 })
}

#[test]
fn a_stale_read_and_a_lost_write_are_explained() {
    let mut history = History::new();
    read(&mut history, 1, 0);
    write(&mut history, 2, 7);
    write(&mut history, 3, 8);
    read(&mut history, 4, 8);
    assert_eq!(register().judge(&history), Ok(()));

    read(&mut history, 5, 7);
    let stale = register().judge(&history).expect_err("7 was overwritten");
    assert!(stale.is_violation());
    assert_eq!(stale.why(), "no order explains that `Read` of process 0 returned Value(7)");

    let explanation = stale.explanation().expect("it is explained");
    assert!(
        explanation
            .starts_with("where the object holds 8:\n  `Read` cannot return Value(7): the object holds 8\n"),
        "{explanation}"
    );
    assert!(
        explanation.contains("process 0  ") && !explanation.contains("process 1"),
        "one client after the other is one lane: {explanation}"
    );

    let mut fresh = History::new();
    read(&mut fresh, 1, 7);
    write(&mut fresh, 2, 7);
    assert!(register().judge(&fresh).is_err(), "it was read before anybody wrote it");
}

#[test]
fn a_write_of_unknown_outcome_may_come_late_but_not_twice() {
    let mut history = History::new();
    record(&mut history, 1, Kind::Invoke, Call::asked(RegisterOp::Write(7)));
    record(&mut history, 1, Kind::Info, Call::asked(RegisterOp::Write(7)));
    write(&mut history, 2, 8);
    read(&mut history, 3, 8);
    read(&mut history, 4, 7);
    assert_eq!(register().judge(&history), Ok(()));

    write(&mut history, 5, 9);
    read(&mut history, 6, 7);
    assert!(register().judge(&history).is_err());
}

#[test]
fn a_failed_write_must_not_be_visible() {
    let mut history = History::new();
    record(&mut history, 1, Kind::Invoke, Call::asked(RegisterOp::Write(7)));
    record(&mut history, 1, Kind::Fail, Call::asked(RegisterOp::Write(7)));
    read(&mut history, 2, 0);
    assert_eq!(register().judge(&history), Ok(()));
    read(&mut history, 3, 7);
    assert!(register().judge(&history).is_err());
}

/// All clients append their own letters at the same time. The final value has them in another order.
fn concurrent_appends() -> History<Call<KvOp<u64>, KvRet>> {
    let mut history = History::new();
    let mut text = String::new();
    let append = |client: u64| KvOp::Append(1, format!("{client},"));
    for client in 0..8 {
        record(&mut history, client, Kind::Invoke, Call::asked(append(client)));
    }

    for client in 0..8 {
        record(&mut history, client, Kind::Ok, Call::answered(append(client), KvRet::Done));
        text = format!("{client},{text}");
    }

    record(&mut history, 20, Kind::Invoke, Call::asked(KvOp::Get(1)));
    record(&mut history, 20, Kind::Ok, Call::answered(KvOp::Get(1), KvRet::Value(Some(text))));
    history
}

#[test]
fn reaching_the_step_limit_is_undecided() {
    let store = Linearizable::new(Kv::new(None));
    for steps in [0, 1, 10] {
        let given_up =
            store.clone().steps_max(steps).judge(&concurrent_appends()).expect_err("that is not enough");
        assert!(!given_up.is_violation());
        assert_eq!(given_up.why(), format!("Steps: no verdict on 9 operations within {steps} steps"));
    }
    assert_eq!(store.judge(&concurrent_appends()), Ok(()), "the default limit is enough");
}

#[test]
fn a_malformed_history_is_not_checked() {
    let mut unanswered: History<Op> = History::new();
    record(&mut unanswered, 1, Kind::Invoke, Call::asked(RegisterOp::Read));
    record(&mut unanswered, 1, Kind::Ok, Call::asked(RegisterOp::Read));

    let mut twice: History<Op> = History::new();
    record(&mut twice, 1, Kind::Invoke, Call::asked(RegisterOp::Read));
    record(&mut twice, 1, Kind::Invoke, Call::asked(RegisterOp::Read));

    let mut ended: History<Op> = History::new();
    record(&mut ended, 1, Kind::Fail, Call::asked(RegisterOp::Read));
    for (history, why) in [
        (unanswered, "Tag(1) completed an operation without a result"),
        (twice, "process 1 invokes an operation while its operation #0 is open"),
        (ended, "process 1 has no open operation"),
    ] {
        let refused = register().judge(&history).expect_err("the history is malformed");
        assert_eq!((refused.is_violation(), refused.why()), (false, why));
    }
}

/// An operation without a specification of its own. Two specifications can check it.
#[derive(Clone, Debug)]
struct CounterOp {
    value: u64,
    is_read: bool,
}

impl Judged<Register<u64>> for CounterOp {
    fn call(&self) -> Op {
        if self.is_read {
            Call::answered(RegisterOp::Read, RegisterRet::Value(self.value))
        } else {
            Call::answered(RegisterOp::Write(self.value), RegisterRet::Written)
        }
    }
}

impl Judged<CasRegister<u64>> for CounterOp {
    fn call(&self) -> Call<CasOp<u64>, CasRet<u64>> {
        if self.is_read {
            Call::answered(CasOp::Read, CasRet::Value(self.value))
        } else {
            Call::answered(CasOp::Cas { from: self.value - 1, to: self.value }, CasRet::Swapped(true))
        }
    }
}

#[test]
fn a_custom_operation_can_be_checked_against_two_specifications() {
    let mut history = History::new();
    let ops = [
        CounterOp { value: 1, is_read: false },
        CounterOp { value: 3, is_read: false },
        CounterOp { value: 3, is_read: true },
    ];
    for (client, op) in (0..).zip(ops) {
        record(&mut history, client, Kind::Invoke, op.clone());
        record(&mut history, client, Kind::Ok, op);
    }

    assert_eq!(register().judge(&history), Ok(()));
    let counter = Linearizable::new(CasRegister { initial: 0 });
    assert!(counter.judge(&history).is_err(), "the counter skips the value 2");
}

/// Each process of the application becomes one process of the converted history, with its operations in
/// order.
#[test]
fn conversion_preserves_processes_and_outcomes() {
    let mut rng = Rng::new(3);
    let mut history = History::new();
    // For each of nine clients, the value of its open write.
    let mut open = [None; 9];
    let mut returned = 0;
    let mut failed = 0;
    let mut unknown = 0;
    let mut invoked = Vec::new();
    // A client does nothing more after an unknown outcome.
    let mut retired = [false; 9];

    for value in 0..2_000 {
        let client = rng.below(9);
        let index = usize::try_from(client).expect("small");
        if retired[index] {
            continue;
        }

        let Some(asked) = open[index].take() else {
            invoked.push((client, value));
            record(&mut history, client, Kind::Invoke, Call::asked(RegisterOp::Write(value)));
            open[index] = Some(value);
            continue;
        };

        let op = RegisterOp::Write(asked);
        match rng.below(200) {
            0 => {
                record(&mut history, client, Kind::Info, Call::asked(op));
                retired[index] = true;
                unknown += 1;
            }
            1..40 => {
                record(&mut history, client, Kind::Fail, Call::asked(op));
                failed += 1;
            }
            _ => {
                record(&mut history, client, Kind::Ok, Call::answered(op, RegisterRet::Written));
                returned += 1;
            }
        }
    }

    let judged = history.judged::<Register<u64>>().expect("a history");
    let seen = judged.operations().iter().map(|operation| match operation.op {
        RegisterOp::Write(value) => (operation.process, value),
        RegisterOp::Read => unreachable!("nobody reads"),
    });
    assert_eq!(seen.collect::<Vec<_>>(), invoked);

    let count = |is: fn(&Outcome<RegisterRet<u64>>) -> bool| {
        judged.operations().iter().filter(|operation| is(&operation.outcome)).count()
    };
    let still_open = open.iter().flatten().count();
    let counted = [
        count(|outcome| matches!(outcome, Outcome::Returned(_))),
        count(|outcome| matches!(outcome, Outcome::Failed)),
        count(|outcome| matches!(outcome, Outcome::Unknown)) - still_open,
    ];
    let outcomes = [returned, failed, unknown];
    println!("{outcomes:?}, {still_open} open");
    assert_eq!(counted, outcomes);
    assert!(outcomes.iter().all(|count| *count > 0));
}
