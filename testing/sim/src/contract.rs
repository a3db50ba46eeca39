//! The built-in invariants, which apply to every state machine. Both simulation and model checking use them.
//!
//! To *fold* records is to apply them in order to an *image*, the durable state from which a node recovers.

use core::fmt::Debug;

use quorate_machine::{Durable, Machine, NodeId, Tag, Time};

use crate::{explore::Breach, journal::fold_of_checkpoint};

/// A machine must recover from whatever a crash leaves of its records.
pub(crate) fn recovers<M>(id: NodeId, built: Result<M, impl Debug>) -> Result<M, Breach> {
    built.map_err(|error| Breach::new("every image recovers", format!("{id} cannot recover: {error:?}")))
}

/// Right after recovery, a machine's checkpoint must fold to the image that it came from.
pub(crate) fn recovery_equals_the_fold<M: Durable<Error: Debug>>(
    id: NodeId,
    machine: &M,
    image: &M::Image,
) -> Result<(), Breach> {
    if fold_of_checkpoint(machine).map_err(|error| fold_failure(id, &error))? != *image {
        let why = format!("{id}: right after recovery, its checkpoint folds to a different image");
        return Err(Breach::new("recovery equals the fold", why));
    }
    Ok(())
}

/// After a wake at `now` the deadline must be later, or the machine's driver would spin.
pub(crate) fn deadline_moves(id: NodeId, machine: &impl Machine, now: Time) -> Result<(), Breach> {
    let Some(deadline) = machine.deadline() else { return Ok(()) };
    if deadline > now {
        return Ok(());
    }
    Err(Breach::new("deadline moves", format!("{id}: after a wake at {now:?} its deadline is {deadline:?}")))
}

/// The violation that a record could not be applied to the image.
pub(crate) fn fold_failure(id: NodeId, error: &dyn Debug) -> Breach {
    Breach::new("every record folds", format!("{id}: {error:?}"))
}

/// The violation that a checkpoint describes another state than the records that it replaces.
pub(crate) fn checkpoint_differs(id: NodeId) -> Breach {
    let why = format!("{id}: its checkpoint and its records fold to different images");
    Breach::new("checkpoint equals the fold", why)
}

/// The violation that an event responds to an unknown command, or to a command for the second time.
pub(crate) fn unexpected_answer(id: NodeId, tag: Tag, event: &dyn Debug) -> Breach {
    Breach::new("one answer per command", format!("{id} answers {tag:?}, which is not open, with {event:?}"))
}

pub(crate) fn message_to_itself(id: NodeId, effect: &dyn Debug) -> Breach {
    Breach::new("no message to itself", format!("{id} does {effect:?}"))
}
