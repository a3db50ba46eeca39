//! Banks and long forks: transactions that are checked by the values of their reads.

use std::collections::BTreeSet;

use quorate_consistency::{
    format::{Format, assemble_bank, assemble_long_fork, bank_places, read},
    txn::{
        Bank, BankFault, BankOp, HistoryBuilder, NoLongFork, Options, Places, RegisterOp, check_long_fork,
    },
};
use quorate_sim::depth;

use super::{
    common::Rng,
    workloads::{ACCOUNTS, BankBug, TOTAL, bank, bank_discrepancy, groups, long_fork_discrepancy},
};

const HISTORIES: u64 = 2_000;

fn strict_checker() -> Bank<u8> {
    let mut checker = Bank::default();
    checker.total = Some(TOTAL);
    checker.accounts = Some((0..ACCOUNTS).collect::<BTreeSet<_>>());
    checker
}

#[test]
fn bank_findings_match_the_definitions() {
    for bug in [BankBug::None, BankBug::Torn, BankBug::Overdrawn] {
        let mut faulty = 0;
        for seed in 0..depth::scaled(HISTORIES) {
            let history = bank(&mut Rng(seed), bug, 40);
            assert_eq!(bank_discrepancy(&history, &strict_checker()), None, "seed {seed}: {history:?}");
            faulty += u64::from(!strict_checker().check(&history).is_empty());
            if bug == BankBug::None {
                // Without an expected total, reads are compared with each other.
                assert_eq!(Bank::default().check(&history), []);
            }
        }

        println!("{bug:?}: {faulty} of {HISTORIES} histories have findings");
        if bug == BankBug::None {
            assert_eq!(faulty, 0);
        } else {
            assert!(faulty > depth::scaled(HISTORIES) / 2, "{bug:?}: {faulty}");
        }
    }
}

#[test]
fn each_kind_of_bank_fault_is_reported() {
    let checker = strict_checker();
    let faults = |balances: Vec<(u8, Option<i64>)>| {
        let mut builder = HistoryBuilder::new();
        builder.invoke(0, vec![BankOp::Read(Vec::new())]).unwrap();
        builder.ok(0, vec![BankOp::Read(balances)]).unwrap();
        let findings = checker.check(&builder.finish());
        for finding in &findings {
            println!("{finding}");
        }
        findings.into_iter().map(|finding| finding.fault).collect::<Vec<_>>()
    };

    // The checker expects the accounts 0 to 3, with a total of 40.
    let a = (0, Some(10));
    let b = (1, Some(10));
    let c = (2, Some(10));
    assert_eq!(faults(vec![a, b, c, (3, Some(10))]), []);
    assert_eq!(faults(vec![a, b, c]), [BankFault::WrongTotal { total: 30, expected: 40 }]);
    assert_eq!(faults(vec![a, b, c, (3, None)]), [BankFault::NilBalance(3)]);
    assert_eq!(faults(vec![a, b, c, (9, Some(10))]), [BankFault::UnexpectedAccount(9)]);
    assert_eq!(faults(vec![a, b, (2, Some(-1)), (3, Some(21))]), [BankFault::NegativeBalance(2, -1)]);

    let huge = i128::from(i64::MAX);
    let maximal = vec![(0, Some(i64::MAX)), (1, Some(i64::MAX))];
    assert_eq!(faults(maximal), [BankFault::WrongTotal { total: huge * 2, expected: 40 }]);

    // Without an expected total, the first read sets it.
    let mut lenient = Bank::default();
    lenient.may_be_negative = true;
    let mut builder = HistoryBuilder::new();
    for total in [3, 3, 4] {
        builder.invoke(0, vec![BankOp::Read(Vec::new())]).unwrap();
        builder.ok(0, vec![BankOp::Read(vec![('a', Some(-1)), ('b', Some(total + 1))])]).unwrap();
    }

    let found = lenient.check(&builder.finish());
    let messages: Vec<_> = found.iter().map(ToString::to_string).collect();
    assert_eq!(messages, ["wrong-total: operation 0 of T2 reads a total of 4 instead of 3"]);
}

#[test]
fn long_fork_verdicts_match_the_oracle() {
    let mut forked = 0;
    for seed in 0..HISTORIES {
        let mut rng = Rng(seed);
        let transactions = 2 + rng.below(3);
        let history = groups(&mut rng, transactions);
        assert_eq!(long_fork_discrepancy(&history, Options::default()), None, "seed {seed}: {history:?}");
        forked += u64::from(!check_long_fork(&history, Options::default()).unwrap().is_empty());
    }

    println!("{forked} of {HISTORIES} histories have findings");
    assert!((HISTORIES / 20..HISTORIES / 2).contains(&forked), "{forked}");
}

#[test]
fn check_long_fork_rejects_histories_of_another_shape() {
    type Op = RegisterOp<char, u8>;
    let w = |key| Op::Write(key, 1);
    let r = |key| Op::Read(key, Some(1));
    let r_initial = |key| Op::Read(key, None);
    // Returns the findings as text, and the ids of the transactions, which are all concurrent.
    let check = |txns: Vec<Vec<Op>>| {
        let mut builder = HistoryBuilder::new();
        let ids: Vec<_> =
            (0..).zip(&txns).map(|(process, ops)| builder.invoke(process, ops.clone()).unwrap()).collect();
        for (process, ops) in (0..).zip(txns) {
            builder.ok(process, ops).unwrap();
        }
        let found = check_long_fork(&builder.finish(), Options::default());
        (found.map(|found| found.iter().map(ToString::to_string).collect::<Vec<_>>()), ids)
    };

    let (mixed, ids) = check(vec![vec![w('x')], vec![w('y'), r('x')]]);
    assert_eq!(mixed, Err(NoLongFork::Shape(ids[1])));
    let (twice, ids) = check(vec![vec![r('x'), r('x')]]);
    assert_eq!(twice, Err(NoLongFork::Shape(ids[0])));
    let (twice, ids) = check(vec![vec![w('x')], vec![r('x')], vec![w('x')]]);
    assert_eq!(twice, Err(NoLongFork::WrittenTwice { first: ids[0], second: ids[2] }));
    for other in [vec![r('x')], vec![r('x'), r('z')], vec![r('z'), r('y')]] {
        let (other, ids) = check(vec![vec![r('x'), r('y')], other]);
        assert_eq!(other, Err(NoLongFork::OtherKeys { one: ids[0], other: ids[1] }));
    }

    let (forked, _) =
        check(vec![vec![w('x')], vec![w('y')], vec![r('x'), r_initial('y')], vec![r('y'), r_initial('x')]]);
    assert_eq!(forked.unwrap(), ["long-fork: T2 sees x written and y not, T3 sees y written and x not"]);
    let (garbage, _) = check(vec![vec![r('x')]]);
    assert_eq!(garbage.unwrap(), ["garbage-read: T0 reads a value that was never written to x"]);
}

#[test]
fn recorded_bank_histories_are_parsed_and_checked() {
    let edn = |lines: &[&str]| read(&lines.join("\n"), Format::Edn).unwrap();
    // Returns the number of findings if the read returns `last`, or the line of the error.
    let bank = |last: &str| {
        let history = assemble_bank(&edn(&[
            "{:process 0, :type :invoke, :f :transfer, :value {:from 0, :to 1, :amount 3}}",
            "{:process 0, :type :ok, :f :transfer, :value {:from 0, :to 1, :amount 3}}",
            "{:process 1, :type :invoke, :f :read, :value nil}",
            &format!("{{:process 1, :type :ok, :f :read, :value {last}}}"),
        ]));
        let mut checker = Bank::default();
        checker.total = Some(10);
        history.map(|found| checker.check(&found.history).len()).map_err(|error| error.line)
    };

    assert_eq!(bank("{0 2, 1 8}"), Ok(0));
    assert_eq!(bank("{0 5, 1 8}"), Ok(1));
    assert_eq!(bank("{0 5, 1 nil}"), Ok(1));
    assert_eq!(bank("{0 5, 1 :x}"), Err(4));
    assert_eq!(bank("[2 8]"), Err(4));

    let findings_with_total = |total: i64| {
        let history = edn(&[
            "{:process 0, :type :invoke, :f :read, :value nil}",
            "{:process 0, :type :ok, :f :read, :value {0 2.25M, 1 7.9, 2 -0.15}}",
        ]);
        let mut checker = Bank::default();
        checker.total = Some(total);
        checker.may_be_negative = true;
        let findings = checker.check(&assemble_bank(&history).unwrap().history);
        findings.iter().map(|finding| finding.shown(bank_places(&history))).collect::<Vec<_>>()
    };

    assert_eq!(findings_with_total(1_000), Vec::<String>::new(), "hundredths are counted, so sums are exact");
    assert_eq!(
        findings_with_total(-5),
        ["wrong-total: operation 0 of T0 reads a total of 10.00 instead of -0.05"]
    );

    // JSON keys are strings.
    let json = r#"{"process": 0, "type": "invoke", "f": "read", "value": null}
        {"process": 0, "type": "ok", "f": "read", "value": {"0": 2, "x": 8, "01": 0}}"#;
    let found = assemble_bank(&read(json, Format::Json).unwrap()).unwrap();
    let BankOp::Read(balances) = &found.history.transactions()[0].ops[0] else { panic!("{found:?}") };
    let names: Vec<String> = balances.iter().map(|(name, _)| name.to_string()).collect();
    assert_eq!(
        names.iter().collect::<BTreeSet<_>>(),
        ["0", "\"01\"", "\"x\""].map(String::from).iter().collect()
    );

    let unknown_operation = edn(&["{:process 0, :type :invoke, :f :deposit, :value 3}"]);
    assert_eq!(assemble_bank(&unknown_operation).unwrap_err().line, 1);
}

#[test]
fn recorded_long_fork_histories_are_parsed_and_checked() {
    // Returns the number of findings if the last transaction has the name `f` and the operations `last`.
    let fork = |f: &str, last: &str| {
        let mut lines = Vec::new();
        for kind in ["invoke", "ok"] {
            lines.push(format!("{{:process 0, :type :{kind}, :f :write, :value [[:w 0 1]]}}"));
            lines.push(format!("{{:process 1, :type :{kind}, :f :write, :value [[:w 1 1]]}}"));
            lines.push(format!("{{:process 2, :type :{kind}, :f :read, :value [[:r 0 1] [:r 1 nil]]}}"));
            lines.push(format!("{{:process 3, :type :{kind}, :f {f}, :value {last}}}"));
        }

        let found = assemble_long_fork(&read(&lines.join("\n"), Format::Edn).unwrap());
        found.map(|found| check_long_fork(&found.history, Options::default()).unwrap().len())
    };

    assert_eq!(fork(":read", "[[:r 1 1] [:r 0 nil]]"), Ok(1));
    assert_eq!(fork(":txn", "[[:r 1 1] [:r 0 1]]"), Ok(0));
    assert_eq!(fork(":scan", "[[:r 1 1] [:r 0 1]]").unwrap_err().line, 4);
}

#[test]
fn amounts_are_counted_in_their_smallest_unit() {
    // An amount, its number of decimal places, and its value in hundredths.
    let cases = [
        ("0", 0, Some(0)),
        ("-7", 0, Some(-700)),
        ("1.50", 1, Some(150)),
        ("-0.05", 2, Some(-5)),
        ("1.005", 3, None),
    ];

    for (amount, places, hundredths) in cases {
        assert_eq!(Places::of(amount), Some(Places(places)), "{amount}");
        assert_eq!(Places(2).count(amount), hundredths, "{amount}");
    }

    for malformed in ["", "-", ".5", "5.", "1.2.3", "1e3", "+1", "x", "1.-5"] {
        assert_eq!((Places::of(malformed), Places(2).count(malformed)), (None, None), "{malformed}");
    }
    assert_eq!(Places(2).count("92233720368547758.08"), None, "too large");
    assert_eq!([-5, 0, 1_234].map(|units| Places(2).show(units)), ["-0.05", "0.00", "12.34"]);
}
