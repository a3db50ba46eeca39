//! Coverage marks: what must happen in some of the runs.

use quorate_shards::{Encoding, Error, Layout, machine::Event};
use quorate_sim::{Effect, Marks, Step, StepKind, View};

use super::{Cluster, process::Process};

macro_rules! marks {
    ($($name:ident = $text:literal,)*) => {
        $(const $name: &str = $text;)*
        pub(super) const ALL: &[&str] = &[$($name),*];
    };
}

marks! {
    COMMITTED = "committed several keys",
    NAMES = "locked keys in a cluster that stores names",
    POSITIONS = "locked keys in a cluster that stores positions",
    REJECTED = "rejected a later key of a transaction",
    UNKNOWN = "gave up a write",
    BUSY = "rejected a call as busy",
    REMOVED = "rejected a call on a removed node",
    LOST = "removed a node that had lost its disk",
    ELECTED_WITH_LOCKS = "elected a leader while keys were locked",
    ELECTED_IN_MOVE = "elected a leader during a move",
    DEPOSED_IN_SPLIT = "lost the leader of a shard that was loading",
    LOCKED_IN_MOVE = "locked keys during a move",
    LOCKED_IN_SPLIT = "locked keys during a split",
    MOVED_IN_SPLIT = "moved a shard that was loading",
    REDIRECTED = "redirected a move",
    RETURNED = "brought a shard back to a node that had deleted it",
    RESUMED = "resumed a quiescent replica whose leader was unreachable",
}

pub(super) fn mark(view: &View<'_, Cluster>, step: &Step<'_, Cluster>, marks: &mut Marks) {
    for effect in step.effects {
        let Effect::Emit(Event::Done { result, .. }) = effect else { continue };
        match result {
            Ok(replies) if replies.len() > 1 => marks.hit(COMMITTED),
            Err(Error::Rejected { index: 1.., .. }) => marks.hit(REJECTED),
            Err(Error::Unknown) => marks.hit(UNKNOWN),
            Err(Error::Busy) => marks.hit(BUSY),
            Err(Error::Removed) => marks.hit(REMOVED),
            _ => {}
        }
    }

    if step.kind != StepKind::Wake {
        return;
    }

    let process = view.node(step.node).and_then(|node| node.machine());
    let Some(Process { status, previous_status, deleted, .. }) = process else { return };
    let mut hit_if = |mark, is_reached: bool| {
        if is_reached {
            marks.hit(mark);
        }
    };
    let has_left = |id| previous_status.nodes.contains(&id) && !status.nodes.contains(&id);
    hit_if(LOST, view.nodes().iter().any(|node| node.is_destroyed() && has_left(node.id().0)));
    let has_ranges = status.layout == Some(Layout::Ranges);

    for (old, new) in previous_status.parts.iter().zip(&status.parts) {
        let is_elected = old.leader != new.leader && new.leader == Some(step.node.0);
        let has_new_locks = !old.has_locks && new.has_locks;
        // A new shard has no first key until it has loaded its keys from the shard that splits.
        let is_loading = has_ranges && new.first.is_none();
        let has_new_target = new.nodes.iter().any(|node| !old.nodes.contains(node));
        let is_leader_unreachable = old.leader.is_some_and(|leader| status.unreachable.contains(&leader));
        hit_if(NAMES, has_new_locks && status.encoding == Some(Encoding::Names));
        hit_if(POSITIONS, has_new_locks && status.encoding == Some(Encoding::Positions));
        hit_if(ELECTED_WITH_LOCKS, is_elected && new.has_locks);
        hit_if(ELECTED_IN_MOVE, is_elected && new.is_moving);
        hit_if(DEPOSED_IN_SPLIT, is_loading && old.leader.is_some() && new.leader.is_none());
        hit_if(LOCKED_IN_MOVE, has_new_locks && new.is_moving);
        hit_if(
            LOCKED_IN_SPLIT,
            has_new_locks && has_ranges && status.parts.iter().any(|shard| shard.first.is_none()),
        );
        hit_if(MOVED_IN_SPLIT, is_loading && has_new_target);
        hit_if(REDIRECTED, old.is_moving && new.is_moving && has_new_target);
        hit_if(RETURNED, old.applied.is_none() && new.applied.is_some() && deleted.contains(&new.id));
        hit_if(RESUMED, old.is_resting && !new.is_resting && is_leader_unreachable);
    }
}
