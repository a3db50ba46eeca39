use quickcheck::{Arbitrary as _, Gen};
use quorate_machine::{Input, InputOf, Machine as _, Time};

use crate::laws::{
    Finding, Scripted,
    harness::{Harness, Inputs, digest},
};

/// Two instances that differ only in their seeds respond identically to messages, commands and sync
/// acknowledgements. Their deadlines may differ, and so may the effects of a wake. After such a difference,
/// the test continues with two new instances that recover from the disk.
///
/// # Errors
/// Returns the input that got different responses.
pub fn decides_without_its_seed<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    if !subject.decides_without_its_seed() {
        return Ok(Finding::NotClaimed);
    }

    let mut first = Harness::after_restarts(subject, g)?;
    let mut second = first.reseeded(u64::arbitrary(g))?;
    for step in 0..g.size() {
        let (now, input) = first.next_input(g, Inputs::Plausible);
        let now = if matches!(input, Input::Wake) { later_deadline(&first, &second, now) } else { now };
        if !step_both(step, &mut first, &mut second, now, &input)? {
            first = first.restarted(first.latest_image.clone(), first.now)?;
            second = first.reseeded(u64::arbitrary(g))?;
        }
    }

    Ok(Finding::Kept)
}

/// A time when both have something to do. A driver may always be late.
fn later_deadline<S: Scripted>(first: &Harness<'_, S>, second: &Harness<'_, S>, now: Time) -> Time {
    let due = |harness: &Harness<'_, S>| harness.machine.deadline().unwrap_or(now);
    now.max(due(first)).max(due(second))
}

/// Returns whether they are still in the same state, according to digest and deadline.
fn step_both<S: Scripted>(
    step: usize,
    first: &mut Harness<'_, S>,
    second: &mut Harness<'_, S>,
    now: Time,
    input: &InputOf<S::Machine>,
) -> Result<bool, String> {
    let one = format!("{:?}", first.feed(now, input.clone())?);
    let other = format!("{:?}", second.feed(now, input.clone())?);
    let alike = one == other && digest(&first.machine) == digest(&second.machine);
    if alike || matches!(input, Input::Wake) {
        return Ok(alike);
    }

    Err(format!(
        "at input {step}, with seeds {} and {}, {input:?} is answered by {one} and {other}{}",
        first.seed,
        second.seed,
        if one == other { ", and leaves different states" } else { "" }
    ))
}
