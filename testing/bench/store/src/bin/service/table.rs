//! Runs each workload with each engine, and prints the table.

use core::time::Duration;
use std::thread::sleep;

use quorate_bench_store::file_system;

use crate::{
    Engine, Options, Problem,
    cluster::{self, Cluster},
    counts, process,
    protocol::{Load, Timing},
};

const SMALL: Load = Load { callers: 1, writes: 1_000, keys: 10_000, value_bytes: 100 };
const LARGE: Load = Load { callers: 64, writes: 4_096, keys: 100, value_bytes: 16 << 10 };
/// The loads of a group have the same keys and values, and share their clusters.
const GROUPS: [&[Load]; 2] = [
    &[
        SMALL,
        Load { callers: 64, writes: 32_000, ..SMALL },
        Load { callers: 1_024, writes: 102_400, ..SMALL },
    ],
    &[LARGE],
];

/// How long an engine can work after its round. That work counts as its CPU time, and must not slow down the next
/// engine. The service syncs redb up to a second after a write.
const DEFERRED_WORK: Duration = Duration::from_millis(1_200);

struct Row {
    load: Load,
    engine: Engine,
    /// The timing and the CPU time of each round.
    rounds: Vec<(Timing, Duration)>,
    instructions: Option<f64>,
    syscalls: Option<f64>,
}

pub(crate) fn print(options: &Options) -> Result<(), Problem> {
    process::catch_signals()?;
    let mut columns = vec!["writes/s", "median, ms", "99th percentile, ms", "CPU time, µs"];
    if options.instructions {
        counts::check_valgrind()?;
        columns.push("instructions");
    }
    if options.syscalls {
        counts::check_perf()?;
        columns.push("system calls");
    }
    println!("File system: {}\n", file_system(&options.folder)?);
    println!("| value, bytes | callers | engine | {} |", columns.join(" | "));
    println!("|---:|---:|---|{}", "---:|".repeat(columns.len()));
    for loads in groups(options)? {
        let loads = loads.iter().map(|load| Load { keys: options.keys.unwrap_or(load.keys), ..*load });
        let mut rows: Vec<Row> = loads
            .flat_map(|load| options.engines.iter().map(move |engine| Row::new(load, *engine)))
            .collect();
        measure(&mut rows, options)?;
        for row in rows {
            println!("| {} |", row.cells(options).join(" | "));
        }
    }
    Ok(())
}

fn groups(options: &Options) -> Result<Vec<Vec<Load>>, Problem> {
    let [value_bytes, callers, writes_each] = options.load[..] else {
        return Ok(GROUPS.iter().map(|loads| loads.to_vec()).collect());
    };
    let writes = callers.checked_mul(writes_each).ok_or("too many writes")?;
    let keys = if value_bytes < LARGE.value_bytes { SMALL.keys } else { LARGE.keys };
    Ok(vec![vec![Load { callers, writes, keys, value_bytes }]])
}

fn start(
    engines: &[Engine],
    wrapper: &[&str],
    load: Load,
    options: &Options,
) -> Result<Vec<Cluster>, Problem> {
    let mut clusters = cluster::start_all(engines, &options.folder, wrapper, load)?;
    for cluster in &mut clusters {
        cluster.callers_on = options.callers_on;
    }
    Ok(clusters)
}

fn measure(rows: &mut [Row], options: &Options) -> Result<(), Problem> {
    let mut clusters = start(&options.engines, &[], rows[0].load, options)?;
    for _ in 0..options.rounds {
        for row in &mut *rows {
            row.rounds.push(round(find(&mut clusters, row.engine)?, row.load)?);
        }
    }
    if options.syscalls {
        for row in &mut *rows {
            row.syscalls = Some(counts::syscalls(find(&mut clusters, row.engine)?, row.load)?);
        }
    }
    drop(clusters);
    if options.instructions {
        // Under callgrind, the timer that syncs redb would fire more often per write, and hiqlite would time out.
        let engines: Vec<_> =
            options.engines.iter().copied().filter(|engine| *engine == Engine::Memory).collect();
        let mut clusters = start(&engines, &counts::CALLGRIND, rows[0].load, options)?;
        for row in rows.iter_mut().filter(|row| engines.contains(&row.engine)) {
            // callgrind is slow. Large values keep their number, which is enough for a log compaction.
            let divisor = if row.load.value_bytes == SMALL.value_bytes { 4 } else { 1 };
            let load = Load { writes: row.load.writes / divisor, ..row.load };
            row.instructions = Some(counts::instructions(find(&mut clusters, row.engine)?, load)?);
        }
    }
    Ok(())
}

fn find(clusters: &mut [Cluster], engine: Engine) -> Result<&mut Cluster, Problem> {
    Ok(clusters.iter_mut().find(|cluster| cluster.engine == engine).ok_or("an engine has no cluster")?)
}

fn round(cluster: &mut Cluster, load: Load) -> Result<(Timing, Duration), Problem> {
    let before = cluster.cpu_time()?;
    let timing = cluster.write(load)?;
    sleep(DEFERRED_WORK);
    Ok((timing, cluster.cpu_time()?.saturating_sub(before)))
}

impl Row {
    const fn new(load: Load, engine: Engine) -> Self {
        Self { load, engine, rounds: Vec::new(), instructions: None, syscalls: None }
    }

    fn cells(&self, options: &Options) -> Vec<String> {
        let writes = f64::from(self.load.writes);
        let mut cells = vec![
            self.load.value_bytes.to_string(),
            self.load.callers.to_string(),
            self.engine.name().to_owned(),
            format!("{:.0}", writes / self.median_seconds(|(timing, _)| timing.elapsed)),
            format!("{:.2}", 1e3 * self.median_seconds(|(timing, _)| timing.median)),
            format!("{:.2}", 1e3 * self.median_seconds(|(timing, _)| timing.p99)),
            format!("{:.1}", 1e6 * self.median_seconds(|(_, cpu_time)| *cpu_time) / writes),
        ];
        if options.instructions {
            cells.push(self.instructions.map_or_else(|| "–".to_owned(), |count| format!("{count:.0}")));
        }
        cells.extend(self.syscalls.map(|count| format!("{count:.2}")));
        cells
    }

    fn median_seconds(&self, figure: fn(&(Timing, Duration)) -> Duration) -> f64 {
        let mut figures: Vec<Duration> = self.rounds.iter().map(figure).collect();
        figures.sort();
        figures[figures.len() / 2].as_secs_f64()
    }
}
