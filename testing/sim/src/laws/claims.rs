//! Properties that need more from the subject than its inputs. Most are optional: a subject *claims* one by
//! implementing a method of [`Scripted`].

use core::fmt::Debug;

use quickcheck::{Arbitrary as _, Gen};
use quorate_machine::{Durable as _, Effect, Input, Machine as _, NodeId, Seed, Time};

use crate::{
    laws::{
        Encoded, Finding, Scripted,
        harness::{Harness, Inputs, checkpoint_image},
    },
    subject::{EffectOf, ImageOf},
};

const fn finding(claimed: bool) -> Finding {
    if claimed { Finding::Kept } else { Finding::NotClaimed }
}

/// The state machine rejects the configurations in [`Scripted::bad_configs`].
///
/// # Errors
/// Returns the index of the configuration that was accepted.
pub fn refuses_bad_configs<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let harness = Harness::fresh(subject, g)?;
    let configs = subject.bad_configs(NodeId(1));
    let claimed = !configs.is_empty();
    for (index, config) in configs.into_iter().enumerate() {
        if S::Machine::recover(config, ImageOf::<S>::default(), Seed::from_parts(0, 0), harness.now).is_ok() {
            return Err(format!("bad configuration {index} is accepted"));
        }
    }
    Ok(finding(claimed))
}

/// With any accepted configuration, no input causes a panic, a record that cannot be folded into the image,
/// or a busy loop. The state machine can recover from what it wrote.
///
/// # Errors
/// Returns what went wrong. A panic is propagated.
pub fn accepted_configs_are_total<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut finding = Finding::NotClaimed;
    for _ in 0..CONFIGS {
        if test_random_config(subject, g)? {
            finding = Finding::Kept;
        }
    }
    Ok(finding)
}

/// How many random configurations are tried per seed.
const CONFIGS: usize = 3;

/// Tests one random configuration, and returns whether the state machine accepted it. The same configuration
/// is drawn again for each start, because configurations cannot be cloned.
fn test_random_config<S: Scripted>(subject: &S, g: &mut Gen) -> Result<bool, String> {
    let Harness { plan, id, now, seed, .. } = Harness::fresh(subject, g)?;
    let size = g.size();
    let config_seed = u64::arbitrary(g);
    let config = || subject.some_config(&mut Gen::from_size_and_seed(size, config_seed), id, &plan);
    let mut image = subject.first_image(id, &plan);
    let accepted = config().is_some_and(|config| {
        S::Machine::recover(config, image.clone(), Seed::from_parts(seed, 0), now).is_ok()
    });
    if !accepted {
        return Ok(false);
    }

    // The second run recovers from what the first one wrote.
    for _ in 0..2 {
        let Some(config) = config() else { return Ok(false) };
        let mut harness = Harness::configured(subject, plan.clone(), id, config, image, seed, now)?;
        harness.run_script(g, Inputs::Plausible, |harness, _, _| check_wake_moves_deadline(harness))?;
        harness.run_script(g, Inputs::Arbitrary, |_, _, _| Ok(()))?;
        image = checkpoint_image(&harness.machine)?;
    }
    Ok(true)
}

/// After a wake, the deadline must be later than now. `Time::MAX` is exempt, because nothing is later.
fn check_wake_moves_deadline<S: Scripted>(harness: &mut Harness<'_, S>) -> Result<(), String> {
    let now = harness.now;
    let is_due = |harness: &Harness<'_, S>| harness.machine.deadline().is_some_and(|due| due <= now);
    if now == Time::MAX || !is_due(harness) {
        return Ok(());
    }

    harness.feed(now, Input::Wake)?;
    if is_due(harness) {
        Err(format!("woken at {now:?}, it still wants to be woken at {:?}", harness.machine.deadline()))
    } else {
        Ok(())
    }
}

/// A duplicate of an idempotent message leaves the digest unchanged, persists nothing and emits nothing.
///
/// # Errors
/// Returns what the duplicate caused.
pub fn duplicates_are_harmless<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut harness = Harness::after_restarts(subject, g)?;
    let mut claimed = false;
    harness.run_script(g, Inputs::Plausible, |harness, g, _| {
        let Input::Receive { from, message } = harness.random_receive(g, Inputs::Plausible) else {
            return Ok(());
        };

        if harness.subject.is_idempotent(&message) != Some(true) {
            return Ok(());
        }

        claimed = true;
        let input = || Input::Receive { from, message: message.clone() };
        harness.feed(harness.now, input())?;

        let before = harness.state().digest;
        let effects = harness.feed(harness.now, input())?;
        if let Some(effect) = effects.iter().find(|effect| !matches!(effect, Effect::Send { .. })) {
            return Err(format!("a second {message:?} causes {effect:?}"));
        }

        if harness.state().digest == before {
            Ok(())
        } else {
            Err(format!("a second {message:?} changes its state"))
        }
    })?;
    Ok(finding(claimed))
}

/// While no record is durable, the state machine produces no effect that depends on durability.
///
/// # Errors
/// Returns the effect.
pub fn nothing_leaks_before_its_ticket<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut harness = Harness::fresh(subject, g)?;
    let mut claimed = false;
    harness.run_script(g, Inputs::Withheld, |harness, _, effects| {
        for effect in effects {
            match harness.subject.depends_on_disk(effect) {
                Some(true) => return Err(format!("it produces {effect:?} before any record is durable")),
                Some(false) => claimed = true,
                None => {}
            }
        }
        Ok(())
    })?;
    Ok(finding(claimed))
}

/// Messages, records and images are equal after encoding and decoding.
///
/// # Errors
/// Returns the difference.
pub fn round_trips<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut harness = Harness::after_restarts(subject, g)?;
    let mut claimed = false;
    let mut check = |subject: &S, what: Encoded<'_, S>| match subject.round_trip(what) {
        Some(result) => {
            claimed = true;
            result
        }
        None => Ok(()),
    };

    harness.run_script(g, Inputs::Arbitrary, |harness, g, effects| {
        check(harness.subject, Encoded::Image(&harness.latest_image))?;
        let message = harness.subject.message(g, &harness.machine);
        check(harness.subject, Encoded::Message(&message))?;
        effects.iter().try_for_each(|effect| check_effect::<S>(harness.subject, &mut check, effect))
    })?;
    Ok(finding(claimed))
}

/// The encodings match the golden file.
///
/// # Errors
/// Returns the difference, and how to accept it.
pub fn golden_bytes<S: Scripted>(subject: &S, _: &mut Gen) -> Result<Finding, String> {
    match subject.golden() {
        Some(golden) => golden.check().map(|()| Finding::Kept),
        None => Ok(Finding::NotClaimed),
    }
}

/// Messages, commands and effects print as one line that is neither empty nor very long.
///
/// # Errors
/// Returns the text.
pub fn prints_in_a_line<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut harness = Harness::after_restarts(subject, g)?;
    harness.run_script(g, Inputs::Arbitrary, |harness, g, effects| {
        check_readable("a message", &harness.subject.message(g, &harness.machine))?;
        check_readable("a command", &harness.subject.plausible_command(g, &harness.machine))?;
        effects.iter().try_for_each(|effect| match effect {
            Effect::Send { message, .. } => check_readable("a message", message),
            Effect::Persist { record, .. } => check_readable("a record", record),
            Effect::Emit(event) => check_readable("an event", event),
        })
    })?;
    Ok(Finding::Kept)
}

fn check_readable(what: &str, value: &impl Debug) -> Result<(), String> {
    let shown = format!("{value:?}");
    if shown.trim().is_empty() {
        return Err(format!("{what} prints nothing"));
    }
    if shown.contains('\n') {
        return Err(format!("{what} prints more than one line: {shown}"));
    }
    if shown.len() > SHOWN_BYTES_MAX {
        return Err(format!("{what} prints {} bytes, but the limit is {SHOWN_BYTES_MAX}", shown.len()));
    }

    Ok(())
}

const SHOWN_BYTES_MAX: usize = 10_000;

fn check_effect<S: Scripted>(
    subject: &S,
    check: &mut impl FnMut(&S, Encoded<'_, S>) -> Result<(), String>,
    effect: &EffectOf<S>,
) -> Result<(), String> {
    match effect {
        Effect::Send { message, .. } => check(subject, Encoded::Message(message)),
        Effect::Persist { record, .. } => check(subject, Encoded::Record(record)),
        Effect::Emit(_) => Ok(()),
    }
}
