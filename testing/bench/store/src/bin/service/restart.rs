//! Compares the peak memory of a running follower with that of its restart.

use std::{fs, time::Instant};

use crate::{
    Engine, Options, Problem,
    cluster::{self, Cluster},
    process,
    protocol::Load,
};

const VALUE_BYTES: u32 = 10_000;
const CALLERS: u32 = 100;

pub(crate) fn print(options: &Options, megabytes: u32) -> Result<(), Problem> {
    process::catch_signals()?;
    let keys = megabytes * (1_000_000 / VALUE_BYTES);
    let writes = (keys / 20).next_multiple_of(CALLERS);
    let load = Load { callers: CALLERS, writes, keys, value_bytes: VALUE_BYTES };

    println!("| WAL, MB | running, MB | restart, MB | afterwards, MB | written, MB | caught up, s |");
    println!("|---:|---:|---:|---:|---:|---:|");
    for _ in 0..options.rounds {
        for mut cluster in cluster::start_all(&[Engine::Memory], &options.folder, &[], load)? {
            print_row(&mut cluster, load)?;
        }
    }
    Ok(())
}

fn print_row(cluster: &mut Cluster, load: Load) -> Result<(), Problem> {
    let node = cluster.follower();
    let state_bytes = u64::from(load.keys) * u64::from(VALUE_BYTES);

    // The worst time for a restart is shortly before a checkpoint, when the WAL is as long as the state.
    cluster.write(Load { writes: load.keys, ..load })?;
    while !(state_bytes * 9 / 10..state_bytes).contains(&wal_bytes(cluster, node)?) {
        cluster.write(load)?;
    }
    let wal = wal_bytes(cluster, node)? / 1_000_000;
    let running = peak_megabytes(cluster, node)?;

    let begun = Instant::now();
    cluster.restart(node)?;
    let seconds = begun.elapsed().as_secs_f64();
    let restart = peak_megabytes(cluster, node)?;
    let written = statistic(cluster, node, "io", "wchar:")? / 1_000_000;

    // Enough for further snapshots.
    cluster.write(Load { writes: load.writes * 6, ..load })?;
    let afterwards = peak_megabytes(cluster, node)?;
    println!("| {wal} | {running} | {restart} | {afterwards} | {written} | {seconds:.1} |");
    Ok(())
}

fn wal_bytes(cluster: &Cluster, node: usize) -> Result<u64, Problem> {
    let mut bytes = 0;
    for file in fs::read_dir(cluster.folders()[node].join("wal"))? {
        let file = file?;
        if file.file_name().to_string_lossy().starts_with("journal-") {
            // A checkpoint may have deleted it just now.
            bytes += file.metadata().map_or(0, |metadata| metadata.len());
        }
    }
    Ok(bytes)
}

fn peak_megabytes(cluster: &Cluster, node: usize) -> Result<u64, Problem> {
    Ok(statistic(cluster, node, "status", "VmHWM:")? * 1024 / 1_000_000)
}

/// The number after `label` in a file of the node's process in `/proc`.
fn statistic(cluster: &Cluster, node: usize, file: &str, label: &str) -> Result<u64, Problem> {
    let id = cluster.process_ids().nth(node).ok_or("there is no such node")?;
    let text = fs::read_to_string(format!("/proc/{id}/{file}"))?;
    let number = text.split_whitespace().skip_while(|word| *word != label).nth(1);
    Ok(number.ok_or_else(|| format!("/proc/{id}/{file} lacks {label}"))?.parse()?)
}
