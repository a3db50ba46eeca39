use alloc::collections::BTreeSet;
use core::time::Duration;

use quickcheck::Gen;
use quorate_machine::{Effect, Input, InputOf, Machine as _, Time};

use crate::laws::{
    Finding, Scripted, below,
    harness::{Harness, Inputs, VisibleState, checkpoint_image, config, digest},
};

/// No input from peers, clocks or drivers causes a panic.
///
/// # Errors
/// Returns an error if the state machine's own records cannot be folded. A panic is propagated.
pub fn total_on_garbage<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut harness = Harness::after_restarts(subject, g)?;
    harness.run_script(g, Inputs::Arbitrary, |harness, _, _| {
        checkpoint_image(&harness.machine)?;
        Ok(())
    })?;
    Ok(Finding::Kept)
}

/// No step has more than [`Scripted::effects_max`] effects, and no node sends a message to itself.
///
/// # Errors
/// Returns the number of effects, or the message.
pub fn bounded<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut harness = Harness::after_restarts(subject, g)?;
    let max = subject.effects_max();
    harness.run_script(g, Inputs::Arbitrary, |harness, _, effects| {
        if effects.len() > max {
            return Err(format!("{} effects in one step, but the limit is {max}", effects.len()));
        }
        match effects.iter().find(|effect| matches!(effect, Effect::Send { to, .. } if *to == harness.id)) {
            Some(effect) => Err(format!("it sends a message to itself: {effect:?}")),
            None => Ok(()),
        }
    })?;
    Ok(Finding::Kept)
}

/// The state stays within its claimed size, however many messages and duplicates arrive, as long as the
/// driver keeps its contract.
///
/// # Errors
/// Returns the size of the state.
pub fn bounded_state<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut harness = Harness::after_restarts(subject, g)?;
    let config = config(subject, &harness.plan, harness.id);
    let Some(max) = subject.state_bytes_max(&config) else { return Ok(Finding::NotClaimed) };
    let check_size = |harness: &Harness<'_, S>, after: &str| {
        let bytes = subject.state_bytes(&harness.machine);
        if bytes <= max {
            return Ok(());
        }
        Err(format!("after {after} its state takes {bytes} bytes, but the limit is {max}"))
    };

    for _ in 0..ROUNDS {
        harness.run_script(g, Inputs::Plausible, |_, _, _| Ok(()))?;
        check_size(&harness, "a script")?;
        let Some(input) = find_growing_input(&harness, g) else { continue };
        for _ in 0..REPEATS {
            harness.feed(harness.now, input.clone())?;
        }
        check_size(&harness, &format!("{input:?}, {REPEATS} times"))?;
    }

    Ok(Finding::Kept)
}

/// Looks for a message that makes the state grow even when it is repeated. If a queue has no limit, there is
/// such a message.
fn find_growing_input<S: Scripted>(harness: &Harness<'_, S>, g: &mut Gen) -> Option<InputOf<S::Machine>> {
    let mut candidates = (0..CANDIDATES).map(|_| harness.random_receive(g, Inputs::Plausible));
    candidates.find(|input| {
        let mut machine = harness.machine.clone();
        let mut out = harness.out.clone();
        machine.step(harness.now, input.clone(), &mut out);
        let once = harness.subject.state_bytes(&machine);
        machine.step(harness.now, input.clone(), &mut out);
        harness.subject.state_bytes(&machine) > once
    })
}

/// How many scripts `bounded_state` runs.
const ROUNDS: usize = 5;
/// How many messages it tries after each script, to find one that makes the state grow.
const CANDIDATES: usize = 16;
/// How often it then repeats that message.
const REPEATS: usize = 1_000;

/// Each command gets at most one response, and there is no response without a command. A state machine that never
/// responds passes too, because a script may end before any response is due.
///
/// # Errors
/// Returns the unexpected response.
pub fn answers_once<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut harness = Harness::after_restarts(subject, g)?;
    let mut answered = BTreeSet::new();
    harness.run_script(g, Inputs::Plausible, |harness, _, effects| {
        for effect in effects {
            let Effect::Emit(event) = effect else { continue };
            let Some(tag) = harness.subject.tag_of(event) else { continue };
            if tag.0 >= harness.next_tag() {
                return Err(format!("{event:?} answers {tag:?}, but no command has this tag"));
            }
            if !answered.insert(tag) {
                return Err(format!("{event:?} answers {tag:?} again"));
            }
        }
        Ok(())
    })?;
    Ok(Finding::Kept)
}

/// A wake before the deadline has no effects, and changes neither the digest nor the deadline.
///
/// # Errors
/// Returns what the wake changed.
pub fn early_wake_is_a_no_op<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut harness = Harness::after_restarts(subject, g)?;
    harness.run_script(g, Inputs::Plausible, |harness, g, _| {
        let before = harness.state();
        let early = match before.deadline {
            Some(due) if due <= harness.now => return Ok(()),
            Some(due) => between(g, harness.now, due),
            None => harness.now + Duration::from_secs(below(g, 1_000)),
        };

        // Use a clone, so that the script can continue.
        let mut clone = harness.machine.clone();
        let mut out = harness.out.clone();
        clone.step(early, Input::Wake, &mut out);

        let after = VisibleState { digest: digest(&clone), deadline: clone.deadline() };
        if !out.is_empty() {
            return Err(format!(
                "woken at {early:?}, before {:?}, it produces {:?}",
                before.deadline,
                out.effects()
            ));
        }

        if after == before {
            Ok(())
        } else {
            Err(format!(
                "woken at {early:?}, before {:?}, its state changes; next deadline {:?}",
                before.deadline, after.deadline
            ))
        }
    })?;
    Ok(Finding::Kept)
}

/// An instant that is at least `start` and before `end`.
fn between(g: &mut Gen, start: Time, end: Time) -> Time {
    const STEPS: u64 = 1 << 16;

    let width = u64::try_from(end.since(start).as_nanos()).unwrap_or(u64::MAX);
    let offset = u128::from(width) * u128::from(below(g, STEPS)) / u128::from(STEPS);
    start + Duration::from_nanos(u64::try_from(offset).unwrap_or(0))
}

/// After a wake, the machine has no deadline or a later one.
///
/// # Errors
/// Returns the deadline that did not move.
pub fn due_wake_progresses<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut harness = Harness::after_restarts(subject, g)?;
    harness.run_script(g, Inputs::Plausible, |harness, g, _| {
        let Some(due) = harness.machine.deadline() else { return Ok(()) };
        // Half of the wakes are late, by up to a second.
        let late_nanos = if below(g, 2) == 0 { 0 } else { below(g, 1 << 30) };
        let now = due.max(harness.now) + Duration::from_nanos(late_nanos);
        harness.feed(now, Input::Wake)?;

        match harness.machine.deadline() {
            Some(next) if next <= now => {
                Err(format!("woken at {now:?}, due at {due:?}, its deadline is {next:?}"))
            }
            Some(_) | None => Ok(()),
        }
    })?;
    Ok(Finding::Kept)
}
