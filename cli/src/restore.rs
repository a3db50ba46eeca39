//! `quorate restore`: loads a dump into an empty store.

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
};

use clap::Args;

use crate::{
    connection::Access,
    dump,
    problem::Problem,
    terminal::{self, format_count},
    units,
};

const EXAMPLES: &str = "\
Examples:
  quorate restore store.quorate                      into the store of `quorate cluster`
  quorate restore store.quorate --client 8001        into the store of this node
  gunzip -c store.gz | quorate restore -             from standard input

The whole file is checked before anything is written. The store must be empty; FLUSHALL empties it.";

/// Restore a backup into an empty store
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Options {
    /// File from `quorate dump`, or - for standard input
    file: PathBuf,
    /// Client address of a node
    #[arg(long, value_name = "ADDRESS", value_parser = units::reachable, default_value = "127.0.0.1:7001")]
    client: String,
    #[command(flatten)]
    access: Access,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode, Problem> {
    let Options { file, client, access } = &options;
    let file = if file.as_os_str() == "-" { Path::new("/dev/stdin") } else { file };
    let summary = quorate_kv::dump::restore_to(dump::server(client, access)?, file)
        .await
        .map_err(|error| dump::explain(&error))?;
    let keys = format_count(summary.keys);
    let bytes = format_count(summary.bytes);
    terminal::print(format_args!(
        "{keys} keys ({bytes} bytes of keys and values) are restored from {}",
        file.display()
    ));
    Ok(ExitCode::SUCCESS)
}
