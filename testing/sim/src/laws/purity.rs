use core::{fmt::Debug, time::Duration};

use quickcheck::{Arbitrary as _, Gen};
use quorate_machine::{Machine as _, Time};

use crate::{
    laws::{
        Finding, Scripted,
        harness::{Harness, Inputs, digest},
    },
    subject::EffectOf,
};

/// What must be equal for two machines after a step.
#[derive(PartialEq, Eq)]
struct Act {
    effects: String,
    digest: u64,
    deadline: Option<Time>,
}

fn act<S: Scripted>(harness: &Harness<'_, S>, effects: &[EffectOf<S>]) -> Act {
    let (digest, deadline) = harness.state();
    Act { effects: described(effects), digest, deadline }
}

/// Effects may not implement `PartialEq`, so compare their `Debug` output.
fn described(effects: &[impl Debug]) -> String {
    format!("{effects:?}")
}

fn same(turn: usize, first: &Act, second: &Act) -> Result<(), String> {
    let (what, first, second) = if first.effects != second.effects {
        ("effects", first.effects.clone(), second.effects.clone())
    } else if first.deadline != second.deadline {
        ("deadlines", format!("{:?}", first.deadline), format!("{:?}", second.deadline))
    } else if first.digest != second.digest {
        ("digests", format!("{:x}", first.digest), format!("{:x}", second.digest))
    } else {
        return Ok(());
    };
    Err(format!("at input {turn} the {what} differ: {first} and {second}"))
}

/// Two instances that get the same inputs behave identically.
///
/// # Errors
/// Returns the first difference.
pub fn deterministic<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut first = Harness::with_history(subject, g)?;
    let mut second = first.duplicate(first.now)?;
    let mut acts = Vec::new();
    let script = first.play(g, Inputs::Arbitrary, |harness, _, effects| {
        acts.push(act(harness, effects));
        Ok(())
    })?;
    for (turn, (now, input)) in script.into_iter().enumerate() {
        let effects = second.feed(now, input)?;
        same(turn, &acts[turn], &act(&second, &effects))?;
    }
    Ok(Finding::Kept)
}

/// A clone behaves like the original, and stepping one does not affect the other.
///
/// # Errors
/// Returns the first difference.
pub fn forks_identically<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut original = Harness::with_history(subject, g)?;
    original.play(g, Inputs::Arbitrary, |_, _, _| Ok(()))?;
    let untouched = original.state();
    let mut fork = original.duplicate(original.now)?;
    fork.machine = original.machine.clone();
    fork.out = original.out.clone();
    fork.all = original.all.clone();
    let mut acts = Vec::new();
    let script = fork.play(g, Inputs::Arbitrary, |harness, _, effects| {
        acts.push(act(harness, effects));
        Ok(())
    })?;
    if original.state() != untouched {
        return Err("stepping a clone changed the original".to_owned());
    }
    for (turn, (now, input)) in script.into_iter().enumerate() {
        let effects = original.feed(now, input)?;
        same(turn, &acts[turn], &act(&original, &effects))?;
    }
    Ok(Finding::Kept)
}

/// Shifting the times of all inputs by a constant shifts the deadlines by the same constant, and changes
/// nothing else.
///
/// # Errors
/// Returns the first difference.
pub fn shifts_with_time<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut first = Harness::with_history(subject, g)?;
    let shift = Duration::from_nanos(u64::from(u32::arbitrary(g)) << 10);
    let mut second = first.duplicate(first.now + shift)?;
    let shifted = |deadline: Option<Time>| deadline.map(|due| due + shift);
    if second.machine.deadline() != shifted(first.machine.deadline()) {
        return Err("the first deadline does not shift".to_owned());
    }
    let mut acts = Vec::new();
    let script = first.play(g, Inputs::Plausible, |harness, _, effects| {
        acts.push(Act {
            effects: described(effects),
            digest: digest(&harness.machine),
            deadline: shifted(harness.machine.deadline()),
        });
        Ok(())
    })?;
    for (turn, (now, input)) in script.into_iter().enumerate() {
        let effects = second.feed(now + shift, input)?;
        same(turn, &acts[turn], &act(&second, &effects))?;
    }
    Ok(Finding::Kept)
}
