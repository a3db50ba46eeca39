//! Compares the values on a node's disk with those that its clock implies.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_machine::Effect;
use quorate_replication::{
    Clock, Dot, Few, Origin,
    store::{Record, Version},
};
use quorate_sim::{Invariant, Step, StepKind, View};

use super::{Cluster, KEYS, durability::Disk, name};

/// After each sync and each start, a node has exactly the values of the writes in its clock that none of those
/// writes has replaced. Tombstones are not compared, because each node purges them at another time.
#[derive(Debug, Default)]
pub(super) struct ValuesMatchClock {
    /// The writes of each origin, in the order of their dots.
    writes: BTreeMap<Origin, Vec<Write>>,
}

#[derive(Debug)]
struct Write {
    key: Bytes,
    version: Version,
    replaces: Few<Dot>,
}

impl Invariant<Cluster> for ValuesMatchClock {
    fn name(&self) -> &'static str {
        "the values match the clock"
    }

    fn after(&mut self, view: &View<'_, Cluster>, step: &Step<'_, Cluster>) -> Result<(), String> {
        let Some(node) = view.node(step.node) else { return Ok(()) };
        let origin = node.machine().and_then(|store| store.status().origin);
        for effect in step.effects {
            let Effect::Persist { record: Record::Write { key, value, replaces }, .. } = effect else {
                continue;
            };
            let origin = origin.ok_or("a node writes without an origin")?;
            let writes = self.writes.entry(origin).or_default();
            let dot = Dot::new(origin, writes.len() as u64 + 1).ok_or("a counter is zero")?;
            let version = Version { dot, value: value.clone() };
            writes.push(Write { key: key.clone(), version, replaces: replaces.clone() });
        }

        if !matches!(step.kind, StepKind::Started | StepKind::Persisted(_)) {
            return Ok(());
        }

        let clock = Disk::recover(view, node)?.seen;
        if let (StepKind::Started, Some(origin)) = (step.kind, origin) {
            // The node reuses the dots of the writes that its crash has lost.
            self.writes.entry(origin).or_default().retain(|write| clock.contains(write.version.dot));
        }

        for key in (0..KEYS).map(name) {
            let versions = node.image().versions(&key);
            let held: Vec<_> = versions.iter().filter(|version| version.value.is_some()).collect();
            let implied = self.implied_by(&clock, &key);
            if held != implied {
                return Err(format!(
                    "{} has {held:?} in {key:?}, but {clock:?} implies {implied:?}",
                    step.node
                ));
            }
        }
        Ok(())
    }
}

impl ValuesMatchClock {
    /// The values of a key on a node with this clock, sorted by dot.
    fn implied_by(&self, clock: &Clock, key: &Bytes) -> Vec<&Version> {
        let is_seen = |write: &&Write| write.key == key && clock.contains(write.version.dot);
        let seen = self.writes.values().flatten().filter(is_seen);
        let replaced: BTreeSet<_> = seen.clone().flat_map(|write| write.replaces.iter()).collect();

        let versions = seen.map(|write| &write.version);
        versions.filter(|version| version.value.is_some() && !replaced.contains(&version.dot)).collect()
    }
}
