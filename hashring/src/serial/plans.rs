//! Stores plans and their progress.

use alloc::{
    string::{String, ToString as _},
    sync::Arc,
    vec::Vec,
};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};

use super::{Version, Versioned};
use crate::plan::{Change, Fingerprint, Fraction, Parts, Plan, PlanError, Progress, Region, Stage};

impl<R> Versioned for Plan<R> {
    const VERSION: &'static str = "plan/1";
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Plan", deny_unknown_fields)]
struct Stored<C> {
    version: Version<Plan<()>>,
    old: Fingerprint,
    new: Fingerprint,
    /// The sum over all regions of extent times replicas in the new table.
    all: u128,
    unavoidable: u128,
    minimum: Fraction,
    changes: C,
}

/// A plan in a human-readable format. `sums` has `all` and `unavoidable` as strings. Older data may have the two
/// numbers instead.
#[derive(Serialize, Deserialize)]
#[serde(rename = "Plan", deny_unknown_fields)]
struct Readable<C> {
    version: Version<Plan<()>>,
    old: Fingerprint,
    new: Fingerprint,
    #[serde(default, skip_serializing, deserialize_with = "sum")]
    all: Option<u128>,
    #[serde(default, skip_serializing, deserialize_with = "sum")]
    unavoidable: Option<u128>,
    minimum: Fraction,
    changes: C,
    #[serde(default)]
    sums: Option<[String; 2]>,
}

/// A plain number, also in formats that mark options.
fn sum<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u128>, D::Error> {
    super::wide::number(deserializer).map(Some)
}

impl<R: Region + Serialize> Serialize for Plan<R> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Parts { old, new, all, unavoidable, minimum } = self.parts();
        let version = Version::THIS;
        let changes = self.changes();
        if !serializer.is_human_readable() {
            return Stored { version, old, new, all, unavoidable, minimum, changes }.serialize(serializer);
        }

        let sums = Some([all.to_string(), unavoidable.to_string()]);
        Readable { version, old, new, all: None, unavoidable: None, minimum, changes, sums }
            .serialize(serializer)
    }
}

impl<'de, R: Region + Deserialize<'de>> Deserialize<'de> for Plan<R> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let stored: Stored<Vec<Change<R>>> = if deserializer.is_human_readable() {
            let stored = Readable::deserialize(deserializer)?.stored();
            stored.ok_or_else(|| {
                D::Error::custom("a plan needs either `all` and `unavoidable`, or two numbers in `sums`")
            })?
        } else {
            Stored::deserialize(deserializer)?
        };

        let Stored { old, new, all, unavoidable, minimum, changes, .. } = stored;
        if changes.iter().any(Change::drops_last_replica) {
            return Err(D::Error::custom(PlanError::DropsLastReplica));
        }

        let parts = Parts { old, new, all, unavoidable, minimum };
        Self::restored(parts, changes).ok_or(D::Error::custom("this plan is impossible for any two tables"))
    }
}

impl<C> Readable<C> {
    fn stored(self) -> Option<Stored<C>> {
        let Self { version, old, new, minimum, changes, .. } = self;
        let (all, unavoidable) = match (self.all, self.unavoidable, self.sums) {
            (Some(all), Some(unavoidable), None) => (all, unavoidable),
            (None, None, Some([all, unavoidable])) => (all.parse().ok()?, unavoidable.parse().ok()?),
            _ => return None,
        };
        Some(Stored { version, old, new, all, unavoidable, minimum, changes })
    }
}

#[derive(Deserialize)]
#[serde(rename = "Change", deny_unknown_fields)]
struct StoredChange<R> {
    region: R,
    old: Vec<Arc<str>>,
    new: Vec<Arc<str>>,
}

impl<'de, R: Deserialize<'de>> Deserialize<'de> for Change<R> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let StoredChange { region, old, new } = StoredChange::deserialize(deserializer)?;
        Self::restored(region, old, new)
            .ok_or_else(|| D::Error::custom("a change needs two different lists, each with distinct nodes"))
    }
}

impl Versioned for Progress {
    const VERSION: &'static str = "progress/1";
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Progress", deny_unknown_fields)]
struct StoredProgress<S> {
    version: Version<Progress>,
    plan: Fingerprint,
    /// One per move.
    stages: S,
    /// Moves with the number of their failed steps.
    failures: Vec<(u32, u32)>,
}

impl Serialize for Progress {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let plan = self.plan();
        let stages = self.stages();
        let failures = self.failures().collect();
        StoredProgress { version: Version::THIS, plan, stages, failures }.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Progress {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let StoredProgress { plan, stages, failures, .. } =
            StoredProgress::<Vec<Stage>>::deserialize(deserializer)?;
        Self::restored(plan, stages, failures)
            .ok_or(D::Error::custom("this progress is impossible for any plan"))
    }
}
