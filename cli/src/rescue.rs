//! `quorate rescue`: disaster recovery from one node's data directory.

use std::{path::PathBuf, process::ExitCode};

use clap::Args;
use quorate_host::FolderError;
use quorate_kv::rescue::{RescueError, Rescued, rescue};

use crate::{
    dump,
    problem::Problem,
    terminal::{self, format_count},
};

const EXAMPLES: &str = "\
Example, after two of three nodes were lost permanently:
  quorate rescue quorate-data/n1 n1.quorate          the surviving node's data directory, and the dump
  quorate cluster --data new --restore n1.quorate    a new cluster with that data

Use this only if a majority of the nodes can never come back. Stop the node first. If several nodes \
survive, rescue all of them, and restore the dump with the highest term and, within that term, the most \
entries. That is only the best guess: a node with a lower term can have acknowledged writes that it lacks, \
so keep all dumps. Start each node of the new cluster with an empty data directory, `--restore` and another `--cluster-id`, so \
that an old node that is started by mistake cannot take part in it.

The data directory is only read, so its disk may be full or read-only, and the dump must go elsewhere. A torn or corrupt end of \
the write-ahead log is left out, with a warning. So is the last of several segments if it is missing.";

/// Dump a stopped node after its cluster has lost its quorum
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Options {
    /// The node's data directory
    data: PathBuf,
    /// The file for the dump, or - for standard output
    file: PathBuf,
}

pub(crate) fn run(options: &Options) -> Result<ExitCode, Problem> {
    let Options { data, file } = options;
    let file = dump::destination(file)?;
    let Rescued { summary, term, entries, dropped_tail, .. } =
        rescue(data, file).map_err(|error| explain(&error))?;
    let keys = format_count(summary.keys);
    let bytes = format_count(summary.bytes);
    dump::print_status(
        file,
        format_args!("{keys} keys ({bytes} bytes of keys and values) are in {}", file.display()),
    );
    dump::print_status(
        file,
        format_args!("the node's log ends in term {term}, after {} entries", format_count(entries)),
    );
    dump::print_status(
        file,
        "writes that only the lost nodes had are missing, even if they were acknowledged",
    );
    if let Some(dropped) = dropped_tail {
        terminal::eprint(format_args!("warning: {dropped}"));
    }
    Ok(ExitCode::SUCCESS)
}

fn explain(error: &RescueError) -> Problem {
    match error {
        RescueError::Dump(error) => dump::explain(error),
        RescueError::Folder(FolderError::Locked { .. }) => Problem::new(error).hint("stop the node first"),
        RescueError::OutputInData { .. } => Problem::new(error).hint("write the dump to another directory"),
        RescueError::NoNode => Problem::new(error)
            .hint("`quorate cluster` keeps its data directories in quorate-data/n1 and so on"),
        _ => Problem::new(error),
    }
}
