//! Measures puts and gets per second of the store, etcd and Redis, on the same machine and disk.
#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "it measures time, with real processes"
)]
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "it prints figures, progress and errors")]

mod check;
mod client;
mod engine;
mod etcd;
mod load;
mod process;
mod report;
mod resp;

use std::{
    fs,
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};

use clap::Parser;
use quorate_bench_store::{Problem, file_system, new_folder, until_stopped};

use crate::{
    engine::{Cluster, Engine},
    load::{Load, WORKLOADS, Workload},
    report::Report,
};

/// Starts three nodes of quorate, three members of etcd and one Redis server that syncs each write, and prints their puts and gets
/// per second, with latencies.
///
/// quorate and etcd answer a put when it is on the disks of a majority of three nodes, Redis when it is on its one disk.
#[derive(Debug, Parser)]
#[command(name = "store.sh")]
struct Options {
    /// Which engines to start
    #[arg(long, value_enum, value_delimiter = ',', default_values_t = [Engine::Quorate, Engine::Etcd, Engine::Redis])]
    engines: Vec<Engine>,
    /// Also measure this other build of quorate
    #[arg(long, value_name = "PROGRAM")]
    before: Option<PathBuf>,
    /// How many clients send at the same time
    #[arg(long, value_delimiter = ',', default_values_t = [1, 16, 256], value_parser = clap::value_parser!(u16).range(1..))]
    clients: Vec<u16>,
    /// Spread the clients over all nodes, followers first, instead of connecting them to the leader
    #[arg(long)]
    spread: bool,
    /// How often each engine has its turn; the table has the medians
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..))]
    turns: u16,
    /// The length of a turn
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    seconds: u16,
    /// Where the engines keep their data, in new directories that are removed at the end
    #[arg(long, default_value = "target")]
    folder: PathBuf,
    /// Also write the results to this file, with each turn
    #[arg(long)]
    json: Option<PathBuf>,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    // When the other branch wins, `measure` is dropped, and with it all servers.
    let outcome = tokio::select! {
        outcome = measure(Options::parse()) => outcome,
        stopped = until_stopped() => stopped.map_err(Into::into),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(problem) => {
            eprintln!("error: {problem}");
            ExitCode::FAILURE
        }
    }
}

async fn measure(options: Options) -> Result<(), Problem> {
    let folder = new_folder(&options.folder)?;
    let mut clusters = start_clusters(&options, folder.path()).await?;
    if clusters.is_empty() {
        return Err("there is nothing to measure".into());
    }

    let mut report = Report::new(&clusters, file_system(folder.path())?);
    for turn in 0..options.turns {
        eprintln!("turn {} of {}", turn + 1, options.turns);
        for load in loads(&options.clients, Duration::from_secs(options.seconds.into())) {
            for cluster in &mut clusters {
                let engine = cluster.engine;
                if !engine.supports(load.work) {
                    continue;
                }

                let servers = cluster.servers(options.spread).await?;
                let result = load::run(cluster, &servers, load)
                    .await
                    .map_err(|problem| format!("{engine}: {problem}"))?;
                report.add(engine, load, result);
            }
        }
    }

    print!("{}", report.table()?);
    if let Some(path) = options.json {
        let written = fs::write(&path, report.json()?);
        written.map_err(|error| format!("{} cannot be written: {error}", path.display()))?;
    }
    Ok(())
}

/// Starts each engine that is installed, checks it, and creates all keys in it.
async fn start_clusters(options: &Options, directory: &Path) -> Result<Vec<Cluster>, Problem> {
    let mut programs: Vec<_> = options.engines.iter().map(|engine| (*engine, engine.program())).collect();
    if let Some(program) = &options.before {
        programs.push((Engine::Before, program.clone()));
    }

    let mut clusters = Vec::new();
    for (engine, program) in programs {
        let version = match engine.version(&program) {
            Ok(version) => version,
            Err(missing) => {
                eprintln!("{engine} is left out: {missing}");
                continue;
            }
        };

        eprintln!("starting {engine} ({version})");
        let data = directory.join(engine.to_string());
        let mut cluster = Cluster::start(engine, &program, version, &data).await?;
        let servers = cluster.servers(true).await?;
        check::read_back(engine, &servers).await.map_err(|problem| format!("{engine}: {problem}"))?;
        load::fill(&mut cluster).await.map_err(|problem| format!("{engine}: {problem}"))?;
        clusters.push(cluster);
    }
    Ok(clusters)
}

/// Single commands at each number of clients, and pipelines of one client.
fn loads(clients: &[u16], length: Duration) -> impl Iterator<Item = Load> {
    WORKLOADS.into_iter().flat_map(move |work| {
        let clients = if matches!(work, Workload::Put | Workload::Get) { clients } else { &[1] };
        clients.iter().map(move |clients| Load { work, clients: *clients, length })
    })
}
