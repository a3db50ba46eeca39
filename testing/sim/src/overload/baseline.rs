//! The baseline: how a protocol does in ordinary conditions, as a table in the repository. A change that
//! helps in one condition cannot harm another one unnoticed.
//!
//! Seeds and loads are fixed, so the figures depend only on the code. `OVERLOAD_RECORD=1` writes the table.

use std::{env, fmt::Write as _, fs, time::Duration};

use quorate_machine::Chance;

use super::{Call, Cluster, IDS, Scenario, Transport, Workload};
use crate::depth;

const MILLI: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);
/// How long the last calls of a run may take.
const DRAIN_TIME: Duration = Duration::from_secs(6);
/// By what factor a figure may exceed the recorded one.
const TOLERANCE: f64 = 1.1;
/// How many large writes per second fill a link.
const LINK_CAPACITY: f64 = 250.0;
const SMALL_PAYLOAD_BYTES: f64 = 1e3;
const LARGE_PAYLOAD_BYTES: f64 = 50e3;
const COLUMNS: [&str; 3] = ["failed commands", "99th percentile, ms", "bytes per useful byte"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Condition {
    /// A round trip takes 2 ms.
    Lan,
    /// A round trip takes 80 ms, and each message up to 5 ms more.
    WanWithJitter,
    /// A round trip takes 20 ms, and this percentage of the messages is lost.
    Loss(u32),
    /// A node without clients has a tenth of the rate, a round trip of 200 ms and syncs of 100 ms.
    SlowNode,
    /// The links stall during a write. After an idle minute, one message with a payload is lost.
    LossAfterStall,
}

/// Each condition with its name in the table and its number of seeds. Where chance matters, more seeds keep
/// the figures steady.
const CONDITIONS: [(Condition, &str, u64); 6] = [
    (Condition::Lan, "LAN", 3),
    (Condition::WanWithJitter, "WAN with jitter", 12),
    (Condition::Loss(5), "5 % loss", 48),
    (Condition::Loss(20), "20 % loss", 48),
    (Condition::SlowNode, "one slow node", 6),
    (Condition::LossAfterStall, "a loss after a stall", 12),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Load {
    /// Ten small writes per second.
    Light,
    /// Large writes that take half of a link.
    Half,
}

/// One condition at one load.
struct Row {
    /// The first two cells.
    name: String,
    figures: [f64; COLUMNS.len()],
}

/// Asserts that no figure is more than 10 % above that in the table at `path`, which is relative to the
/// package. The quick tier measures only the first row.
#[track_caller]
#[expect(clippy::print_stdout, reason = "this is the output of a test")]
pub fn assert_baseline<W: Workload>(path: &str) {
    let is_recording = env::var_os("OVERLOAD_RECORD").is_some();
    let rows_max = if depth::is_full() || is_recording { usize::MAX } else { 1 };
    let rows: Vec<Row> = rows::<W>().take(rows_max).collect();
    let table = render(&rows);
    println!("{path}:\n{table}");
    if is_recording {
        fs::write(path, table).expect("the table can be written");
    }

    let recorded = fs::read_to_string(path).expect("the table exists");
    let worse = regressions(&rows, &recorded);
    assert!(
        worse.is_empty(),
        "{path}:\n{}\nTo accept that, run this test with OVERLOAD_RECORD=1, and give the reason in the commit.",
        worse.join("\n")
    );
}

fn rows<W: Workload>() -> impl Iterator<Item = Row> {
    CONDITIONS.into_iter().flat_map(|(condition, name, seeds)| {
        [(Load::Light, "light"), (Load::Half, "half")].into_iter().map(move |(load, load_name)| Row {
            name: format!("| {name} | {load_name} |"),
            figures: measure::<W>(condition, load, seeds),
        })
    })
}

fn measure<W: Workload>(condition: Condition, load: Load, seeds: u64) -> [f64; COLUMNS.len()] {
    let mut failures = 0;
    let mut latencies = Vec::new();
    let mut bytes_sent = 0;
    let mut useful_bytes = 0;
    for seed in 0..seeds {
        let cluster = run::<W>(condition, load, seed);
        failures += cluster.failures();
        latencies.extend(cluster.calls.iter().filter_map(Call::latency));
        bytes_sent += cluster.bytes_sent;
        useful_bytes += cluster.useful_bytes();
    }

    latencies.sort();
    let percentile = latencies.get(latencies.len() * 99 / 100).unwrap_or(&DRAIN_TIME);
    [failures as f64, percentile.as_secs_f64() * 1e3, bytes_sent as f64 / useful_bytes as f64]
}

fn scenario<W: Workload>(condition: Condition, load: Load, seed: u64) -> Scenario {
    let large_bytes = W::PAYLOAD_MAX.min(LARGE_PAYLOAD_BYTES);
    let payload = if load == Load::Light { large_bytes.min(SMALL_PAYLOAD_BYTES) } else { large_bytes };
    let bits_per_second = large_bytes * LINK_CAPACITY * 8.0;
    let mbit = bits_per_second / 1e6;
    let clients = W::CLIENTS[seed as usize % W::CLIENTS.len()];
    let lan = Scenario { seed, clients, ..Scenario::lan(mbit, payload as usize) };

    match condition {
        Condition::Lan | Condition::SlowNode | Condition::LossAfterStall => lan,
        Condition::WanWithJitter => {
            Scenario { round_trip: 80 * MILLI, transport: Transport::Jitter, jitter: 5 * MILLI, ..lan }
        }
        Condition::Loss(_) => Scenario { round_trip: 20 * MILLI, ..lan },
    }
}

fn run<W: Workload>(condition: Condition, load: Load, seed: u64) -> Cluster<W> {
    let scenario = scenario::<W>(condition, load, seed);
    let mut cluster = Cluster::<W>::start(scenario);
    let mut duration = if load == Load::Light { 20 * SECOND } else { 5 * SECOND };

    match condition {
        Condition::Lan | Condition::WanWithJitter => {}
        Condition::Loss(percent) => cluster.loss = Chance::ppm(percent * 10_000),
        Condition::SlowNode => slow_down_one_node(&mut cluster, scenario),
        Condition::LossAfterStall => {
            stall_and_idle(&mut cluster, seed);
            cluster.loses_next_payload = true;
            // So few writes follow that the percentile shows the loss. At light load, there is only one.
            duration = if load == Load::Light { Duration::ZERO } else { SECOND / 4 };
            cluster.submit();
        }
    }

    let per_second = if load == Load::Light { 10.0 } else { LINK_CAPACITY / 2.0 };
    cluster.offer(per_second, duration);
    cluster.run(DRAIN_TIME);
    cluster
}

/// Slows down the node before the leader in [`IDS`], because `Clients::OnFollower` uses the node after it.
fn slow_down_one_node<W: Workload>(cluster: &mut Cluster<W>, scenario: Scenario) {
    let slow = IDS[(cluster.leader() + IDS.len() - 1) % IDS.len()];
    cluster.clients.retain(|id| *id != slow);
    cluster.lab.delay_disk(slow, 100 * MILLI);
    cluster.reconfigure(slow, Scenario { mbit: scenario.mbit / 10.0, round_trip: 200 * MILLI, ..scenario });
}

/// Stalls a client's node during a write, and then idles for a minute. With an odd seed, the stall outlasts
/// the timeouts of elections and commands.
fn stall_and_idle<W: Workload>(cluster: &mut Cluster<W>, seed: u64) {
    let stall = if seed % 2 == 0 { 240 * MILLI } else { 4 * SECOND };
    cluster.stall(cluster.clients[0], stall);
    cluster.submit();
    cluster.run(stall + 60 * SECOND);
    cluster.forget_calls();
}

fn render(rows: &[Row]) -> String {
    let mut table = format!("| condition | load | {} |\n|---|---|---:|---:|---:|\n", COLUMNS.join(" | "));
    for Row { name, figures: [failures, percentile, cost] } in rows {
        writeln!(table, "{name} {failures} | {percentile:.2} | {cost:.2} |").expect("a string can grow");
    }
    table
}

/// One line for each figure that exceeds the recorded one by more than the tolerance, or has none.
fn regressions(rows: &[Row], recorded: &str) -> Vec<String> {
    let mut worse = Vec::new();
    for Row { name, figures } in rows {
        let line = recorded.lines().find_map(|line| line.strip_prefix(name.as_str()));
        let mut cells = line.unwrap_or_default().split('|');

        for (column, figure) in COLUMNS.iter().zip(figures) {
            match cells.next().and_then(|cell| cell.trim().parse::<f64>().ok()) {
                Some(before) if *figure <= before * TOLERANCE => {}
                Some(before) => worse.push(format!("{name} {column}: {figure:.2} instead of {before}")),
                None => worse.push(format!("{name} {column}: not recorded")),
            }
        }
    }
    worse
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(figures: [f64; 3]) -> [Row; 1] {
        [Row { name: "| LAN | light |".into(), figures }]
    }

    #[test]
    fn only_a_figure_that_is_over_a_tenth_worse_is_a_regression() {
        let recorded = render(&row([0.0, 100.0, 2.0]));
        assert_eq!(regressions(&row([0.0, 109.0, 1.0]), &recorded), [""; 0]);

        for figures in [[1.0, 100.0, 2.0], [0.0, 111.0, 2.0], [0.0, 100.0, 2.3]] {
            assert_eq!(regressions(&row(figures), &recorded).len(), 1, "{figures:?}");
        }
    }

    #[test]
    fn a_missing_row_is_reported() {
        assert_eq!(regressions(&row([0.0; 3]), &render(&[])).len(), COLUMNS.len());
    }
}
