//! The option `--restore` of `quorate serve` and `quorate cluster`.

use std::path::Path;

use quorate_kv::{
    NodeConfig,
    dump::Dump,
    restore::{RestoreError, restore},
};

use crate::{
    dump,
    problem::Problem,
    terminal::{self, format_count},
};

/// Reads a dump from a file, or from standard input if its name is `-`.
pub(crate) fn read(file: &Path) -> Result<Dump, Problem> {
    let file = if file.as_os_str() == "-" { Path::new("/dev/stdin") } else { file };
    Dump::read(file).map_err(|error| dump::explain(&error))
}

/// Fills the data directory of a node that has not run yet.
pub(crate) fn write(dump: &Dump, config: &NodeConfig) -> Result<(), Problem> {
    restore(dump, config).map_err(|error| explain(&error))?;

    let keys = format_count(dump.summary().keys);
    let bytes = format_count(dump.summary().bytes);
    let data = config.data.display();
    terminal::print(format_args!("{keys} keys ({bytes} bytes of keys and values) are restored into {data}"));
    Ok(())
}

fn explain(error: &RestoreError) -> Problem {
    let problem = Problem::new(error);
    if matches!(error, RestoreError::NotEmpty { .. }) {
        return problem.hint(
            "nothing was changed in it. --restore is only for the first start: remove it if this node was restored already, \
             or else choose another directory with --data",
        );
    }
    problem
}
