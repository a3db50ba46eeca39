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
        let are_alike = step_both(step, &mut first, &mut second, now, &input)?;
        if !are_alike {
            first = first.restarted(first.latest_image.clone(), first.now)?;
            second = first.reseeded(u64::arbitrary(g))?;
        }
    }

    Ok(Finding::Kept)
}

/// The first time, from `now` on, at which both deadlines have passed. A driver may always wake a machine
/// late.
fn later_deadline<S: Scripted>(first: &Harness<'_, S>, second: &Harness<'_, S>, now: Time) -> Time {
    let due = |harness: &Harness<'_, S>| harness.machine.deadline().unwrap_or(now);
    now.max(due(first)).max(due(second))
}

/// Feeds the input to both machines, and returns whether their effects and digests are equal. A difference is
/// an error unless the input is a wake.
fn step_both<S: Scripted>(
    step: usize,
    first: &mut Harness<'_, S>,
    second: &mut Harness<'_, S>,
    now: Time,
    input: &InputOf<S::Machine>,
) -> Result<bool, String> {
    let first_effects = format!("{:?}", first.feed(now, input.clone())?);
    let second_effects = format!("{:?}", second.feed(now, input.clone())?);
    let alike = first_effects == second_effects && digest(&first.machine) == digest(&second.machine);
    if alike || matches!(input, Input::Wake) {
        return Ok(alike);
    }

    Err(format!(
        "at input {step}, with seeds {} and {}, {input:?} is answered by {first_effects} and {second_effects}{}",
        first.seed,
        second.seed,
        if first_effects == second_effects { ", and leaves different states" } else { "" }
    ))
}
