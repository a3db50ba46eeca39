//! `SIM_SHIFT` gives sweeps and properties other seeds.
#![expect(clippy::disallowed_types, reason = "the threads of a sweep record their seeds")]

use std::{env, process::Output, sync::Mutex};

use quorate_sim::{Bounds, generate, harness, laws, sweep};
use quorate_subjects::toy::Toy;

/// It passes with any shift, so the tests below can run it in a process of its own.
#[test]
fn a_sweep_and_a_property_begin_with_the_same_seed() {
    let seeds = Mutex::new(Vec::new());
    let plan = |seed| {
        seeds.lock().unwrap().push(seed);
        generate::calm(seed, &Bounds::default())
    };
    sweep(&Toy::default(), 0..1, plan).unwrap();

    let broken = laws::prove("never holds", &(), |(), _| Err("it does not".to_owned())).unwrap_err();
    assert_eq!(seeds.into_inner().unwrap(), [broken.seed]);
    println!("the first seed is {}.", broken.seed);
}

fn run_with_shift(shift: &str) -> Output {
    let mut test = harness::command(env::current_exe().expect("the path of this program"));
    test.args(["--exact", "--nocapture", "shift::a_sweep_and_a_property_begin_with_the_same_seed"]);
    test.env("SIM_SHIFT", shift).output().expect("this program runs")
}

#[test]
fn the_shift_is_added_to_the_seeds() {
    let output = run_with_shift("1000000");
    assert!(String::from_utf8_lossy(&output.stdout).contains("the first seed is 1000000."), "{output:?}");
}

#[test]
fn an_invalid_shift_fails_the_test() {
    for shift in ["", "-1", "1e6", "18446744073709551615"] {
        let output = run_with_shift(shift);
        assert!(!output.status.success(), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stderr).contains("SIM_SHIFT is"), "{output:?}");
    }
}
