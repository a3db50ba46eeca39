//! What members see of each other's keys while these change.

use std::collections::BTreeSet;

use bytes::Bytes;
use litemap::LiteMap;
use quorate_gossip::{Event, Gossip, Why};
use quorate_machine::NodeId;
use quorate_sim::{Invariant, Step, StepKind, View};

use super::{Group, forgets_soon};
use crate::observe::events;

/// The key of a job, which is set once and deleted once. It is long, so that a few tombstones fill a node's
/// state.
pub(super) fn job(k: u64, nth: u64) -> Bytes {
    format!("job {k:0150}.{nth}").into()
}

/// What the events of one process have said about the keys of another one.
#[derive(Debug, Default)]
struct Mirror {
    /// The publisher's process to which the keys belong.
    life: u32,
    /// The jobs that it has seen end.
    deleted: BTreeSet<Bytes>,
}

/// A member that has seen a deletion never sees the key again.
#[derive(Debug, Default)]
pub(super) struct Keys {
    /// One mirror for each observer and publisher.
    mirrors: LiteMap<(NodeId, NodeId), Mirror>,
}

fn gossip<'a>(view: &View<'a, Group>, id: NodeId) -> Option<&'a Gossip> {
    Some(view.node(id)?.machine()?.gossip())
}

impl Keys {
    /// Applies an event of `observer`.
    fn apply(&mut self, view: &View<'_, Group>, observer: NodeId, event: &Event) -> Result<(), String> {
        let (Event::Up(quorate_gossip::Member { id, .. })
        | Event::Gone { id, .. }
        | Event::Set { node: id, .. }) = event
        else {
            return Ok(());
        };

        let mirror = self.mirrors.entry((observer, *id)).or_default();
        match event {
            Event::Up(member) if member.life != mirror.life => {
                *mirror = Mirror { life: member.life, ..Mirror::default() };
            }
            Event::Gone { why, .. } if *why == Why::Restarted || forgets_soon(view.plan()) => {
                *mirror = Mirror::default();
            }
            Event::Set { key, value: Some(_), .. } if mirror.deleted.contains(key) => {
                return Err(format!("{observer} sees {key:?} of {id} again"));
            }
            Event::Set { key, value: None, .. } => {
                // A resync may remove a key that still exists, until its next page arrives.
                let publisher =
                    gossip(view, *id).filter(|publisher| publisher.summary().version.life == mirror.life);
                let is_deleted = publisher
                    .is_some_and(|publisher| publisher.published(*id).all(|(other, _)| other != key));
                if is_deleted && key.starts_with(b"job") {
                    mirror.deleted.insert(key.clone());
                }
            }
            _ => {}
        }

        Ok(())
    }
}

impl Invariant<Group> for Keys {
    fn name(&self) -> &'static str {
        "deleted keys stay deleted"
    }

    fn after(&mut self, view: &View<'_, Group>, step: &Step<'_, Group>) -> Result<(), String> {
        if step.kind == StepKind::Started {
            self.mirrors.retain(|(observer, _), _| *observer != step.node);
        }

        for event in events(step) {
            self.apply(view, step.node, event)?;
        }
        Ok(())
    }
}
