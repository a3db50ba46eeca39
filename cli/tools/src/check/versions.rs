//! Checks session guarantees of a store whose replies name the versions that they include.

use std::path::Path;

use quorate_consistency::{
    Guarantees, VersionedHistory,
    format::{Entry, assemble_versions},
};

use super::{report::Verdict, weak::WeakReport};
use crate::problem::Problem;

pub(super) fn check(file: &Path, entries: &[Entry]) -> Result<WeakReport, Problem> {
    let name = file.display();
    let versions = assemble_versions(entries).map_err(|error| Problem::new(format!("{name}: {error}")))?;
    let line = |index: usize| versions.lines.get(index).copied().unwrap_or_default();
    let history = VersionedHistory::new(&versions.ops).map_err(|error| {
        use quorate_consistency::VersionError::{InstalledTwice, NeverInstalled};
        Problem::new(match error {
            InstalledTwice { first, second } => {
                format!("{name}: line {}: installs the same version as line {}", line(second), line(first))
            }
            NeverInstalled { read } => {
                format!("{name}: line {}: covers a version that no write installs", line(read))
            }
            other => format!("{name}: {other}"),
        })
    })?;
    let reason = history.check(Guarantees::ALL).err().map(|violations| {
        let descriptions = violations.iter().map(|violation| {
let read = line(violation.read);
let write = line(violation.write);
let because = line(violation.because);
            let guarantee = violation.guarantee.name();
            format!("not {guarantee}: line {read} does not cover line {write}, although line {because} requires it")
        });
        descriptions.collect::<Vec<_>>().join("\n  ")
    });
    let verdict = if reason.is_none() { Verdict::True } else { Verdict::False };
    Ok(WeakReport::new(verdict, reason, versions.ops.len()))
}
