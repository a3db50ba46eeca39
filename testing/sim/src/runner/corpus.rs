use std::{
    fs, io,
    path::{Path, PathBuf},
    time::Instant,
};

use thiserror::Error;

use crate::{
    any_subject::AnySubject,
    parse::PlanError,
    plan::Plan,
    runner::check::Check,
    subject::Subject,
    tally::{Failure, Tally},
};

/// Replays a regression corpus: every `*.plan` file in the directory, ordered by name. A missing directory
/// counts as empty.
///
/// # Errors
/// Returns the first plan that does not pass or cannot be read.
pub fn replay_corpus<S: Subject>(subject: &S, directory: impl AsRef<Path>) -> Result<Tally, CorpusError> {
    replay_any(subject, directory.as_ref())
}

fn replay_any(subject: &dyn AnySubject, directory: &Path) -> Result<Tally, CorpusError> {
    let start = Instant::now();
    let mut tally = Tally::default();
    for path in plans_in(directory)? {
        let plan = read_plan(&path)?;
        let plan_tally = Check::default()
            .run_file(subject, &plan, &path)
            .map_err(|failure| CorpusError::Failed { path, failure })?;
        tally += &plan_tally;
    }

    tally.elapsed = start.elapsed();
    Ok(tally)
}

/// The error of [`replay_corpus`].
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum CorpusError {
    /// A plan did not pass.
    #[error("{}: {failure}", path.display())]
    Failed {
        /// The file.
        path: PathBuf,
        /// The failure.
        failure: Box<Failure>,
    },
    /// A file could not be read.
    #[error("{}: {error}", path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The reason.
        error: io::Error,
    },
    /// A file does not contain a valid plan.
    #[error("{}: {error}", path.display())]
    NotAPlan {
        /// The file.
        path: PathBuf,
        /// The reason.
        error: PlanError,
    },
}

fn plans_in(directory: &Path) -> Result<Vec<PathBuf>, CorpusError> {
    let entries = match fs::read_dir(directory) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(CorpusError::Unreadable { path: directory.to_owned(), error }),
    };

    let mut paths: Vec<_> = entries
        .filter_map(|entry| entry.ok().map(|entry| entry.path()))
        .filter(|path| path.extension().is_some_and(|extension| extension == "plan"))
        .collect();
    paths.sort();
    Ok(paths)
}

pub(super) fn read_plan(path: &Path) -> Result<Plan, CorpusError> {
    let text =
        fs::read_to_string(path).map_err(|error| CorpusError::Unreadable { path: path.to_owned(), error })?;
    text.parse().map_err(|error| CorpusError::NotAPlan { path: path.to_owned(), error })
}
