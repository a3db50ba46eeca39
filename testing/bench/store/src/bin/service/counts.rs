//! Counts the instructions and the system calls of running nodes.

use std::{fs, path::Path, process::Command};

use crate::{
    Problem,
    cluster::Cluster,
    process::Process,
    protocol::{Load, Request},
};

/// Runs a node, and writes its counts to the next of the files `counts.1`, `counts.2`, … whenever it calls
/// `dump_instruction_count`. Each file covers the time since the one before.
pub(crate) const CALLGRIND: [&str; 6] = [
    "valgrind",
    "--quiet",
    "--tool=callgrind",
    "--fair-sched=yes",
    "--callgrind-out-file=counts",
    "--dump-before=service::protocol::dump_instruction_count",
];

const PERF: [&str; 3] = ["stat", "--field-separator=,", "--event=raw_syscalls:sys_enter"];

pub(crate) fn check_valgrind() -> Result<(), Problem> {
    check(Command::new("valgrind").arg("--version"), "--instructions needs valgrind")
}

pub(crate) fn check_perf() -> Result<(), Problem> {
    check(Command::new("perf").args(PERF).arg("true"), "--syscalls needs perf with kernel tracepoints")
}

fn check(command: &mut Command, need: &str) -> Result<(), Problem> {
    let output = command.output().map_err(|error| format!("{need}: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    Err(format!("{need}: {}", String::from_utf8_lossy(&output.stderr).trim_end()).into())
}

/// Instructions in user space per write, for a cluster that runs under [`CALLGRIND`].
pub(crate) fn instructions(cluster: &mut Cluster, load: Load) -> Result<f64, Problem> {
    cluster.call_all::<()>(Request::DumpInstructionCount)?;
    cluster.write(load)?;
    cluster.call_all::<()>(Request::DumpInstructionCount)?;
    let total: Result<f64, _> = cluster.folders().iter().map(|folder| last_dump(folder)).sum();
    Ok(total? / f64::from(load.writes))
}

fn last_dump(folder: &Path) -> Result<f64, Problem> {
    let dumps =
        (1..=u16::MAX).map(|nth| folder.join(format!("counts.{nth}"))).take_while(|file| file.exists());
    let dump =
        fs::read_to_string(dumps.last().ok_or("callgrind wrote no counts; is the program stripped?")?)?;
    let total = dump.lines().find_map(|line| line.strip_prefix("totals: "));
    Ok(total.ok_or("callgrind wrote no total")?.parse()?)
}

/// System calls per write. strace would slow the threads down, and so change how often they wait.
pub(crate) fn syscalls(cluster: &mut Cluster, load: Load) -> Result<f64, Problem> {
    let ids: Vec<String> = cluster.process_ids().map(|id| id.to_string()).collect();
    let report = tempfile::NamedTempFile::new()?;
    // perf counts while `cat` runs: from before its first response until its input is closed.
    let mut perf = Command::new("perf");
    perf.args(PERF).args(["--pid", &ids.join(","), "--output"]).arg(report.path()).arg("cat");
    let mut perf = Process::start(&mut perf)?;
    perf.call::<()>(())?;
    cluster.write(load)?;
    perf.finish()?;
    let report = fs::read_to_string(report.path())?;
    let total = report.lines().find_map(|line| line.split(',').next()?.parse::<f64>().ok());
    Ok(total.ok_or_else(|| format!("perf counted nothing: {report}"))? / f64::from(load.writes))
}
