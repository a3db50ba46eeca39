//! Says which figures each plot shows. Each function takes the Markdown of a page, and returns SVG.

use std::collections::BTreeSet;

use crate::Result;
use crate::draw::{self, Axis, Bar, Bars, Curves, Labels, Scale};
use crate::table::Table;

pub(crate) fn proposal(page: &str) -> Result<String> {
    let encoded = Table::under(page, "## Encoded writes")?;
    let plain = Table::under(page, "## Writes")?;
    let cases = [
        (&encoded, "256 bytes", "Instructions: 256 bytes, encoded"),
        (&encoded, "4 kB, checksums", "Instructions: 4 kB, encoded, with checksums"),
        (&encoded, "allocations, 256 bytes", "Allocations: 256 bytes, encoded"),
        (&plain, "instructions", "Instructions: 256 bytes, not encoded (noraft replicates no payload)"),
    ];

    let mut groups = Vec::new();
    for (table, column, title) in cases {
        table.require_row("quorate-node")?;
        table.require_row("raft-rs-tuned")?;
        let mut bars = Vec::new();
        for row in &table.rows {
            let name = row.cells[0].clone();
            let values = table.numbers(row, column)?.map(Some);
            bars.push(Bar { is_ours: name.starts_with("quorate"), name, values });
        }
        groups.push(Bars { title, bars });
    }

    let labels = Labels {
        title: "The cost of a committed proposal, summed over three nodes",
        note: "Shorter is better. Each panel has its own scale. The figures of raft-rs include its storage in memory.",
        legend: &["quorate", "other crates"],
    };
    draw::bars(&labels, ["single proposals", "batches of 64"], Scale::Linear, &groups)
}

pub(crate) fn detection(page: &str) -> Result<String> {
    let table = Table::under(page, "## Accuracy of φ")?;
    let ours = ["Normal", "Tail", "Exponential"];
    for name in ours {
        table.require_row(name)?;
    }

    let mut groups = Vec::new();
    for (column, title) in [("ms, LAN", "LAN"), ("ms, WAN", "WAN"), ("ms, regime shifts", "Regime shifts")] {
        let mut bars = Vec::new();
        for row in &table.rows {
            let name = row.cells[0].clone();
            let is_ours = ours.iter().any(|model| name.starts_with(model));
            bars.push(Bar { name, is_ours, values: table.figures(row, column)? });
        }
        groups.push(Bars { title, bars });
    }

    let labels = Labels {
        title: "Milliseconds to detect a crash, by the rate of false positives",
        note: "Further left is better. The axes are logarithmic.",
        legend: &["quorate", "other detectors"],
    };
    let sides = ["≤ 10⁻³ false positives per second", "≤ 10⁻⁵ false positives per second"];
    draw::bars(&labels, sides, Scale::Logarithmic, &groups)
}

pub(crate) fn gossip(page: &str) -> Result<String> {
    let table = Table::under(page, "## Scoreboard")?;
    let mut panels = Vec::new();
    for row in &table.rows {
        let [our_seconds, their_seconds] = table.numbers(row, "seconds")?;
        let [our_kb, their_kb] = table.numbers(row, "kB")?;
        panels.push(Curves {
            title: format!("{} ({})", table.text(row, "scenario")?, table.text(row, "members")?),
            x: Axis { name: "kB", scale: Scale::Linear },
            y: Axis { name: "seconds", scale: Scale::Linear },
            series: vec![vec![(our_kb, our_seconds)], vec![(their_kb, their_seconds)]],
        });
    }

    let labels = Labels {
        title: "Seconds until all views are right, against the kB that a member sends",
        note: "Lower and further left is better. Each panel shows a scenario (and the number of members), with its own scales.",
        legend: &["quorate", "foca"],
    };
    draw::curves(&labels, 4, 176, &panels)
}

pub(crate) fn ring(page: &str) -> Result<String> {
    let table = Table::under(page, "## Ring lookups")?;
    let crates: Vec<&str> = table.columns.iter().skip(2).map(String::as_str).collect();
    let mut panels = ["Warm caches", "Cold caches"].map(|title| Curves {
        title: title.to_owned(),
        x: Axis { name: "tokens in the ring", scale: Scale::Logarithmic },
        y: Axis { name: "ns", scale: Scale::Logarithmic },
        series: vec![Vec::new(); crates.len()],
    });

    for row in &table.rows {
        let [nodes] = table.numbers(row, "nodes")?;
        let [tokens] = table.numbers(row, "tokens per node")?;
        for (index, name) in crates.iter().enumerate() {
            for (panel, figure) in panels.iter_mut().zip(table.figures::<2>(row, name)?) {
                if let Some(nanoseconds) = figure {
                    panel.series[index].push((nodes * tokens, nanoseconds));
                }
            }
        }
    }

    let labels = Labels {
        title: "The time of a lookup, by the size of the ring",
        note: "Lower is better. Each panel has its own scales.",
        legend: &crates,
    };
    draw::curves(&labels, 2, 320, &panels)
}

pub(crate) fn store(page: &str) -> Result<String> {
    let table = Table::under(page, "# The key-value store")?;
    if !page.contains("quorate / etcd / Redis") {
        return Err("the page does not say that its cells list quorate / etcd / Redis".into());
    }
    let mut workloads: Vec<&String> = table.rows.iter().map(|row| &row.cells[0]).collect();
    let mut seen = BTreeSet::new();
    workloads.retain(|workload| seen.insert(*workload));

    let mut panels = Vec::new();
    for workload in workloads {
        for column in ["commands per second", "99th percentile, ms"] {
            let mut series = vec![Vec::new(); 3];
            for row in table.rows.iter().filter(|row| row.cells[0] == *workload) {
                let [clients] = table.numbers(row, "clients")?;
                for (points, value) in series.iter_mut().zip(table.numbers::<3>(row, column)?) {
                    points.push((clients, value));
                }
            }
            panels.push(Curves {
                title: format!("{workload}: {column}"),
                x: Axis { name: "clients", scale: Scale::Logarithmic },
                y: Axis { name: "", scale: Scale::Logarithmic },
                series,
            });
        }
    }

    let labels = Labels {
        title: "The store's throughput and latency, by the number of clients",
        note: "Higher is better on the left, and lower on the right. The journal is that of the file system.",
        legend: &["quorate, three nodes", "etcd, three nodes", "Redis, not replicated"],
    };
    draw::curves(&labels, 2, 236, &panels)
}
