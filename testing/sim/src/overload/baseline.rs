//! The baseline: how a protocol does in ordinary conditions, as a table in the repository. A change that
//! helps in one condition cannot harm another one unnoticed.
//!
//! Any change of timing gives a seed another run. So `OVERLOAD_RECORD=1` measures many sets of seeds, and
//! stores a limit for each figure that allows for its spread. A check measures the first set.

mod outage;
mod steady;
mod table;

use std::{env, fs, ops::Range};

use self::{
    outage::Outage,
    steady::{Condition, Load},
    table::{Figure, Row},
};
use super::{IDS, Snapshots, Workload};
use crate::depth;

/// How many sets of seeds are recorded.
const SETS: u64 = 20;

/// Asserts that a protocol keeps the [`Baseline::with_steady_load`] in the table at `path`.
#[track_caller]
pub fn assert_baseline<W: Workload>(path: &str) {
    Baseline::default().with_steady_load::<W>().assert(path);
}

/// The cases of one table.
#[derive(Default)]
#[expect(missing_debug_implementations, reason = "it consists of closures")]
#[must_use]
pub struct Baseline {
    cases: Vec<Case>,
}

struct Case {
    name: String,
    /// The size of a set of seeds. Where chance matters, more seeds keep the figures steady.
    seeds: u64,
    measure: Box<dyn Fn(Range<u64>) -> Vec<Figure>>,
}

impl Baseline {
    /// Adds a light load and half the capacity, on good and bad links.
    pub fn with_steady_load<W: Workload>(mut self) -> Self {
        // The seed selects one of three places for the clients, and one of two stalls.
        let conditions = [
            (Condition::Lan, 3),
            (Condition::WanWithJitter, 6),
            (Condition::Loss(5), 12),
            (Condition::Loss(20), 12),
            (Condition::SlowNode, 3),
            (Condition::LossAfterStall, 12),
        ];
        for (condition, seeds) in conditions {
            self.add_steady::<W>(condition, Load::Light, seeds);
            self.add_steady::<W>(condition, Load::Half, seeds);
        }
        self
    }

    /// Adds a few cases of [`with_steady_load`](Self::with_steady_load), for a cluster that is expensive to
    /// simulate.
    pub fn with_light_load<W: Workload>(mut self) -> Self {
        self.add_steady::<W>(Condition::Lan, Load::Light, 1);
        self.add_steady::<W>(Condition::Loss(5), Load::Light, 6);
        self
    }

    /// Adds frequent writes on long, lossy links while one node is down.
    pub fn with_one_node_down<W: Workload>(mut self) -> Self {
        self.add_steady::<W>(Condition::LongLinkAndNodeDown, Load::Frequent, 6);
        self
    }

    /// Adds a node that catches up after a restart. The workload must report its progress.
    pub fn with_restarts<W: Workload>(mut self) -> Self {
        self.add_outage::<W>(Outage::RESTART_ON_SLOW_LINK, 1);
        self.add_outage::<W>(Outage::RESTART_ON_LAN, 1);
        self
    }

    /// Adds a node that catches up after it was cut off. The workload must report its progress.
    pub fn with_partitions<W: Workload>(mut self) -> Self {
        self.add_outage::<W>(Outage::PARTITION, 3);
        self.add_outage::<W>(Outage::END_OF_BURST, 3);
        self
    }

    /// Adds a follower that compacts its own log while it receives a snapshot.
    pub fn with_snapshot<W: Snapshots>(mut self) -> Self {
        self.add::<W>("a compaction during a snapshot transfer", 1, |seeds| {
            outage::measure_snapshot::<W>(seeds.start)
        });
        self
    }

    fn add_steady<W: Workload>(&mut self, condition: Condition, load: Load, seeds: u64) {
        let name = format!("{condition}, {load}");
        self.add::<W>(&name, seeds, move |seeds| steady::measure::<W>(condition, load, seeds));
    }

    fn add_outage<W: Workload>(&mut self, outage: Outage, seeds: u64) {
        self.add::<W>(outage.name, seeds, move |seeds| outage.measure::<W>(seeds));
    }

    fn add<W: Workload>(
        &mut self,
        name: &str,
        seeds: u64,
        measure: impl Fn(Range<u64>) -> Vec<Figure> + 'static,
    ) {
        let name =
            if W::NODES == IDS.len() { name.to_owned() } else { format!("{} nodes: {name}", W::NODES) };
        self.cases.push(Case { name, seeds, measure: Box::new(measure) });
    }

    /// Asserts that no figure exceeds its limit in the table at `path`, which is relative to the package. The
    /// quick tier measures only the first case.
    #[track_caller]
    #[expect(clippy::print_stdout, reason = "this is the output of a test")]
    pub fn assert(self, path: &str) {
        if env::var_os("OVERLOAD_RECORD").is_some() {
            let rows: Vec<Row> = self.cases.iter().flat_map(Case::record).collect();
            fs::write(path, table::render(&rows)).expect("the table can be written");
            return;
        }

        let recorded = fs::read_to_string(path).expect("the table exists");
        let cases = if depth::is_full() { &self.cases[..] } else { &self.cases[..1] };
        let mut failures = Vec::new();
        for case in cases {
            for figure in case.measure_set(0) {
                let limit = table::limit(&recorded, &case.name, figure.name);
                let limit_text = limit.map_or("not recorded".to_owned(), |limit| limit.to_string());
                let line =
                    format!("{}: {}: {:.2} (limit: {limit_text})", case.name, figure.name, figure.value);
                println!("{line}");

                if !limit.is_some_and(|limit| figure.value <= limit) {
                    failures.push(line);
                }
            }
        }

        assert!(
            failures.is_empty(),
            "{path}:\n{}\nTo accept that, run this test with OVERLOAD_RECORD=1, and give the reason in the commit.",
            failures.join("\n")
        );
    }
}

impl Case {
    fn measure_set(&self, set: u64) -> Vec<Figure> {
        (self.measure)(set * self.seeds..(set + 1) * self.seeds)
    }

    fn record(&self) -> Vec<Row> {
        let sets: Vec<_> = (0..SETS).map(|set| self.measure_set(set)).collect();

        let mut rows = Vec::new();
        for (nth, figure) in sets[0].iter().enumerate() {
            let values: Vec<f64> = sets.iter().map(|set| set[nth].value).collect();
            rows.push(Row::new(&self.name, figure, &values));
        }
        rows
    }
}
