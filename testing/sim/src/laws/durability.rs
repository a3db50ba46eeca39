use quickcheck::Gen;
use quorate_machine::{Effect, Input, Ticket};

use crate::laws::{
    Finding, Scripted, below,
    rig::{Manners, Rig, checkpointed},
};

/// Tickets are emitted in strictly ascending order, and all of them were issued by the outbox.
///
/// # Errors
/// Returns the wrong ticket.
pub fn tickets_rise<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let mut rig = Rig::experienced(subject, g)?;
    let mut latest = Ticket::NONE;
    rig.play(g, Manners::Wild, |rig, _, effects| {
        for effect in effects {
            let Effect::Persist { ticket: Some(ticket), .. } = effect else { continue };
            if *ticket <= latest || !rig.out.has_issued(*ticket) {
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
    let mut rig = Rig::experienced(subject, g)?;
    rig.play(g, Manners::Tame, |rig, g, _| {
        let issued = rig.out.issued().0;
        let ticket = match below(g, 4) {
            0 => Ticket(issued.saturating_add(1)),
            1 => Ticket(u64::MAX),
            2 => rig.acknowledged,
            _ => Ticket(below(g, rig.acknowledged.0.saturating_add(1))),
        };
        let before = rig.state();
        let effects = rig.feed(rig.now, Input::Persisted(ticket))?;
        if !effects.is_empty() {
            return Err(format!("with {issued} tickets issued, {ticket:?} causes {effects:?}"));
        }
        if rig.state() == before {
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
    let mut rig = Rig::experienced(subject, g)?;
    rig.play(g, Manners::Tame, |rig, _, effects| {
        if !effects.iter().any(|effect| matches!(effect, Effect::Persist { .. })) {
            return Ok(());
        }
        let restarted = rig.restarted(rig.all.clone(), rig.now)?;
        if checkpointed(&restarted.machine)? == rig.all {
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
    let mut rig = Rig::experienced(subject, g)?;
    rig.play(g, Manners::Wild, |rig, _, effects| {
        if checkpointed(&rig.machine)? == rig.all {
            Ok(())
        } else {
            Err(format!("after {effects:?} its checkpoint and its records fold to different images"))
        }
    })?;
    Ok(Finding::Kept)
}
