//! Collects the outcomes of all turns, and prints their medians.

use core::fmt::Write as _;

use serde::Serialize;

use crate::{
    Problem,
    engine::{Cluster, Engine},
    load::{Load, Outcome, Workload},
};

#[derive(Debug, Serialize)]
pub(crate) struct Report {
    /// The versions of the programs.
    versions: Vec<(Engine, String)>,
    file_system: String,
    rows: Vec<Row>,
}

#[derive(Debug, Serialize)]
struct Row {
    engine: Engine,
    #[serde(flatten)]
    load: Load,
    median: Outcome,
    turns: Vec<Outcome>,
}

impl Report {
    pub(crate) fn new(clusters: &[Cluster], file_system: String) -> Self {
        let versions = clusters.iter().map(|cluster| (cluster.engine, cluster.version.clone())).collect();
        Self { versions, file_system, rows: Vec::new() }
    }

    pub(crate) fn add(&mut self, engine: Engine, load: Load, outcome: Outcome) {
        if let Some(row) = self.rows.iter_mut().find(|row| row.engine == engine && row.load == load) {
            row.turns.push(outcome);
            row.median = Outcome::median(&row.turns);
        } else {
            self.rows.push(Row { engine, load, median: outcome, turns: vec![outcome] });
        }
    }

    /// A table in Markdown.
    pub(crate) fn table(&self) -> Result<String, Problem> {
        let mut table = format!("File system: {}\n\n", self.file_system);
        table.push_str(
            "| work | clients | engine | commands per second | median | 99 % | CPU per command | of it in the kernel |\n\
             |---|---:|---|---:|---:|---:|---:|---:|\n",
        );
        for Row { engine, load: Load { work, clients, .. }, median, .. } in &self.rows {
            let work = match work {
                Workload::Put => "put",
                Workload::Get => "get",
                Workload::Puts => "100 puts in a pipeline",
                Workload::PutsAndGets => "50 puts and 50 gets in turns in a pipeline",
            };
            let Outcome { per_second, median_us, p99_us, user_us, kernel_us } = median;
            let median = median_us / 1e3;
            let p99 = p99_us / 1e3;
            let cpu = user_us + kernel_us;
            let kernel = 100.0 * kernel_us / cpu.max(f64::MIN_POSITIVE);
            writeln!(
                table,
                "| {work} | {clients} | {engine} | {per_second:.0} | {median:.2} ms | {p99:.2} ms | {cpu:.1} µs | {kernel:.0} % |"
            )?;
        }
        Ok(table)
    }

    pub(crate) fn json(&self) -> Result<String, Problem> {
        Ok(serde_json::to_string_pretty(self)? + "\n")
    }
}

impl Outcome {
    /// The median of each figure on its own.
    fn median(turns: &[Self]) -> Self {
        let median_of = |figure: fn(&Self) -> f64| {
            let mut figures: Vec<f64> = turns.iter().map(figure).collect();
            figures.sort_by(f64::total_cmp);
            figures.get(figures.len() / 2).copied().unwrap_or_default()
        };
        Self {
            per_second: median_of(|turn| turn.per_second),
            median_us: median_of(|turn| turn.median_us),
            p99_us: median_of(|turn| turn.p99_us),
            user_us: median_of(|turn| turn.user_us),
            kernel_us: median_of(|turn| turn.kernel_us),
        }
    }
}

#[cfg(test)]
mod tests {
    use core::time::Duration;

    use super::Report;
    use crate::{
        engine::Engine,
        load::{Load, Outcome, Workload},
        process::CpuTime,
    };

    #[test]
    fn the_table_has_the_median_of_all_turns() {
        let mut report = Report::new(&[], String::new());
        let load = Load { work: Workload::Puts, clients: 1, length: Duration::from_secs(1) };
        let cpu = CpuTime { user: Duration::from_millis(30), kernel: Duration::from_millis(10) };
        for millis in [5, 1, 3] {
            let latencies = (1..=100).map(|nth| nth * Duration::from_micros(10 * millis)).collect();
            let outcome = Outcome::new(latencies, load.work, Duration::from_millis(1_000 * millis), cpu);
            report.add(Engine::Quorate, load, outcome);
        }
        let table = report.table().unwrap_or_default();
        let row = "| 100 puts in a pipeline | 1 | quorate | 3333 | 1.53 ms | 3.00 ms | 4.0 µs | 25 % |";
        assert_eq!(table.lines().last(), Some(row), "{table}");
    }
}
