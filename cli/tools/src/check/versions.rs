//! Checks session guarantees of a store whose replies name the versions that they include.

use std::path::Path;

use quorate_consistency::{
    Guarantees, VersionError, VersionedHistory,
    format::{Entry, assemble_versions},
};

use super::{report::Verdict, weak::WeakReport};
use crate::problem::Problem;

pub(super) fn check(file: &Path, entries: &[Entry]) -> Result<WeakReport, Problem> {
    let name = file.display();
    let versions = assemble_versions(entries).map_err(|error| Problem::new(format!("{name}: {error}")))?;
    let line = |index: usize| versions.lines.get(index).copied().unwrap_or_default();

    let history = VersionedHistory::new(&versions.ops).map_err(|error| {
        Problem::new(match error {
            VersionError::InstalledTwice { first, second } => {
                format!("{name}: line {}: installs the same version as line {}", line(second), line(first))
            }
            VersionError::NeverInstalled { read } => {
                format!("{name}: line {}: covers a version that no write installs", line(read))
            }
            other => format!("{name}: {other}"),
        })
    })?;

    let mut reason = None;
    if let Err(violations) = history.check(Guarantees::ALL) {
        let mut descriptions = Vec::new();
        for violation in &violations {
            let read = line(violation.read);
            let write = line(violation.write);
            let because = line(violation.because);
            let guarantee = violation.guarantee.name();
            descriptions.push(format!(
                "not {guarantee}: line {read} does not cover line {write}, although line {because} requires it"
            ));
        }
        reason = Some(descriptions.join("\n  "));
    }

    let verdict = if reason.is_none() { Verdict::True } else { Verdict::False };
    Ok(WeakReport::new(verdict, reason, versions.ops.len()))
}
