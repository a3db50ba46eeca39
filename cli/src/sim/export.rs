//! Exports a run. The extension of the file chooses the format.

use std::path::Path;

use quorate_sim::Plan;
use quorate_tools::simulation::{HistoryFormat, Simulation};

use crate::problem::Problem;

/// The most events in a log.
const EVENTS_MAX: usize = 1_000_000;

pub(super) fn export(subject: &dyn Simulation, plan: &Plan, file: &Path) -> Result<String, Problem> {
    match file.extension().and_then(|extension| extension.to_str()) {
        Some("log") => Ok(subject.record(plan, EVENTS_MAX).recording.shiviz()),
        Some("edn") => Ok(subject.history(plan, HistoryFormat::Jepsen)),
        Some("json") => Ok(subject.history(plan, HistoryFormat::Porcupine)),
        _ => Err(Problem::new(format!("{}: the format is unknown", file.display()))
            .hint("the name must end in .edn (Jepsen), .json (porcupine) or .log (ShiViz)")),
    }
}
