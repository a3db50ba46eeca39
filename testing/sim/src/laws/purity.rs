use core::{fmt::Debug, time::Duration};

use quickcheck::{Arbitrary as _, Gen};
use quorate_machine::{Machine as _, Time};

use crate::{
    laws::{
        Finding, Scripted,
        harness::{Harness, Inputs, VisibleState, digest},
    },
    subject::EffectOf,
};

/// What must be equal for two machines after a step.
#[derive(PartialEq, Eq)]
struct Observation {
    effects: String,
    digest: u64,
    deadline: Option<Time>,
}

fn observe<S: Scripted>(harness: &Harness<'_, S>, effects: &[EffectOf<S>]) -> Observation {
    let VisibleState { digest, deadline } = harness.state();
    Observation { effects: described(effects), digest, deadline }
}

/// Effects may not implement `PartialEq`, so compare their `Debug` output.
fn described(effects: &[impl Debug]) -> String {
    format!("{effects:?}")
}

fn check_equal(step: usize, first: &Observation, second: &Observation) -> Result<(), String> {
    let (what, first, second) = if first.effects != second.effects {
        ("effects", first.effects.clone(), second.effects.clone())
    } else if first.deadline != second.deadline {
        ("deadlines", format!("{:?}", first.deadline), format!("{:?}", second.deadline))
    } else if first.digest != second.digest {
        ("digests", format!("{:x}", first.digest), format!("{:x}", second.digest))
    } else {
        return Ok(());
    };
    Err(format!("at input {step} the {what} differ: {first} and {second}"))
}

/// Two instances that get the same inputs behave identically.
///
/// # Errors
/// Returns the first difference.
pub fn deterministic<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut first = Harness::after_restarts(subject, g)?;
    let mut second = first.duplicate(first.now)?;
    let mut observations = Vec::new();
    let script = first.run_script(g, Inputs::Arbitrary, |harness, _, effects| {
        observations.push(observe(harness, effects));
        Ok(())
    })?;
    for (step, (now, input)) in script.into_iter().enumerate() {
        let effects = second.feed(now, input)?;
        check_equal(step, &observations[step], &observe(&second, &effects))?;
    }

    Ok(Finding::Kept)
}

/// A clone behaves like the original, and stepping one does not affect the other.
///
/// # Errors
/// Returns the first difference.
pub fn forks_identically<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut original = Harness::after_restarts(subject, g)?;
    original.run_script(g, Inputs::Arbitrary, |_, _, _| Ok(()))?;

    let untouched = original.state();
    let mut fork = original.duplicate(original.now)?;
    fork.machine = original.machine.clone();
    fork.out = original.out.clone();
    fork.latest_image = original.latest_image.clone();

    let mut observations = Vec::new();
    let script = fork.run_script(g, Inputs::Arbitrary, |harness, _, effects| {
        observations.push(observe(harness, effects));
        Ok(())
    })?;
    if original.state() != untouched {
        return Err("stepping a clone changed the original".to_owned());
    }

    for (step, (now, input)) in script.into_iter().enumerate() {
        let effects = original.feed(now, input)?;
        check_equal(step, &observations[step], &observe(&original, &effects))?;
    }
    Ok(Finding::Kept)
}

/// Shifting the times of all inputs by a constant shifts the deadlines by the same constant, and changes
/// nothing else.
///
/// # Errors
/// Returns the first difference.
pub fn shifts_with_time<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut first = Harness::after_restarts(subject, g)?;
    // The shift is up to about an hour.
    let shift = Duration::from_nanos(u64::from(u32::arbitrary(g)) << 10);
    let mut second = first.duplicate(first.now + shift)?;
    let shifted = |deadline: Option<Time>| deadline.map(|due| due + shift);
    if second.machine.deadline() != shifted(first.machine.deadline()) {
        return Err("the first deadline does not shift".to_owned());
    }

    let mut observations = Vec::new();
    let script = first.run_script(g, Inputs::Plausible, |harness, _, effects| {
        observations.push(Observation {
            effects: described(effects),
            digest: digest(&harness.machine),
            deadline: shifted(harness.machine.deadline()),
        });
        Ok(())
    })?;
    for (step, (now, input)) in script.into_iter().enumerate() {
        let effects = second.feed(now + shift, input)?;
        check_equal(step, &observations[step], &observe(&second, &effects))?;
    }

    Ok(Finding::Kept)
}
