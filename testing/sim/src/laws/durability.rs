use quickcheck::Gen;
use quorate_machine::{Effect, Input, Ticket};

use crate::laws::{
    Finding, Scripted, below,
    harness::{Harness, Inputs, checkpoint_image},
};

/// Tickets are emitted in strictly ascending order, and all of them were issued by the outbox.
///
/// # Errors
/// Returns the wrong ticket.
pub fn tickets_rise<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut harness = Harness::after_restarts(subject, g)?;
    let mut latest = Ticket::NONE;
    harness.run_script(g, Inputs::Arbitrary, |harness, _, effects| {
        for effect in effects {
            let Effect::Persist { ticket: Some(ticket), .. } = effect else { continue };
            if *ticket <= latest || !harness.out.has_issued(*ticket) {
                return Err(format!("{effect:?} follows {latest:?}"));
            }
            latest = *ticket;
        }
        Ok(())
    })?;
    Ok(Finding::Kept)
}

/// Sync acknowledgements that are duplicated, stale or for unknown tickets have no effect.
///
/// # Errors
/// Returns the effect.
pub fn foreign_persisted_is_harmless<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut harness = Harness::after_restarts(subject, g)?;
    harness.run_script(g, Inputs::Plausible, |harness, g, _| {
        let issued = harness.out.issued().0;
        let ticket = match below(g, 4) {
            0 => Ticket(issued.saturating_add(1)),
            1 => Ticket(u64::MAX),
            2 => harness.acknowledged,
            _ => Ticket(below(g, harness.acknowledged.0.saturating_add(1))),
        };

        let before = harness.state();
        let effects = harness.feed(harness.now, Input::Persisted(ticket))?;
        if !effects.is_empty() {
            return Err(format!("with {issued} tickets issued, {ticket:?} causes {effects:?}"));
        }

        if harness.state() == before {
            Ok(())
        } else {
            Err(format!("with {issued} tickets issued, {ticket:?} changes its state"))
        }
    })?;
    Ok(Finding::Kept)
}

/// After recovery from an image, the state machine's checkpoint folds to that same image.
///
/// # Errors
/// Returns the difference, or why the state machine rejected the image.
pub fn recovery_equals_the_fold<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut harness = Harness::after_restarts(subject, g)?;
    harness.run_script(g, Inputs::Plausible, |harness, _, effects| {
        if !effects.iter().any(|effect| matches!(effect, Effect::Persist { .. })) {
            return Ok(());
        }
        let restarted = harness.restarted(harness.latest_image.clone(), harness.now)?;
        if checkpoint_image(&restarted.machine)? == harness.latest_image {
            Ok(())
        } else {
            Err("after recovery, the checkpoint folds to a different image".to_owned())
        }
    })?;
    Ok(Finding::Kept)
}

/// After every step, the checkpoint folds to the same image as all records issued so far.
///
/// # Errors
/// Returns the difference.
pub fn checkpoint_equals_the_fold<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut harness = Harness::after_restarts(subject, g)?;
    harness.run_script(g, Inputs::Arbitrary, |harness, _, effects| {
        if checkpoint_image(&harness.machine)? == harness.latest_image {
            Ok(())
        } else {
            Err(format!("after {effects:?} its checkpoint and its records fold to different images"))
        }
    })?;
    Ok(Finding::Kept)
}
