//! Says which figures each plot shows. Each function takes the Markdown of a page, and returns SVG.

use std::collections::BTreeSet;

use crate::Result;
use crate::draw::{self, Axis, Bar, Bars, Curves, Labels, Row, Scale};
use crate::table::Table;

pub(crate) fn proposal(page: &str) -> Result<String> {
    let encoded = Table::under(page, "## Encoded writes")?;
    let plain = Table::under(page, "## Writes")?;
    let cases = [
        (&encoded, "256 bytes", "CPU instructions for 256 bytes, with encoded messages and records"),
        (&encoded, "4 kB, checksums", "CPU instructions for 4 kB, with encoding and checksums"),
        (&encoded, "allocations, 256 bytes", "Memory allocations for 256 bytes, with encoding"),
        (
            &plain,
            "instructions",
            "CPU instructions for 256 bytes, without encoding (noraft replicates no payload)",
        ),
    ];

    let mut groups = Vec::new();
    for (table, column, title) in cases {
        table.require_row("quorate-node")?;
        table.require_row("raft-rs-tuned")?;
        let mut rows = Vec::new();
        for row in &table.rows {
            let engine = &row.cells[0];
            let values = table.numbers::<2>(row, column)?.map(Some).to_vec();
            let bar = Bar { is_ours: engine.starts_with("quorate"), values };
            rows.push(Row { name: engine_label(engine).to_owned(), bars: vec![bar] });
        }
        groups.push(Bars { title: title.to_owned(), rows });
    }

    let labels = Labels {
        title: "The cost of committing one write (a proposal), summed over three nodes",
        note: "Shorter is better. Each panel has its own scale. The figures of raft-rs include its storage in memory.",
        legend: &["quorate", "other crates"],
    };
    draw::bars(&labels, &["single proposals", "per proposal, in batches of 64"], Scale::Linear, &groups)
}

/// The repository's README shows this plot too, without the table that explains the benchmark's names.
fn engine_label(engine: &str) -> &str {
    match engine {
        "quorate-node" => "Raft",
        "quorate-pair" => "Raft with gossip",
        "quorate-paxos" => "Paxos log",
        "raft-rs" => "raft-rs, default",
        "raft-rs-tuned" => "raft-rs, tuned",
        other => other,
    }
}

pub(crate) fn detection(page: &str) -> Result<String> {
    let table = Table::under(page, "## Accuracy of φ")?;
    let ours = ["Normal", "Tail", "Exponential"];
    for name in ours {
        table.require_row(name)?;
    }

    let mut groups = Vec::new();
    for (column, title) in [("ms, LAN", "LAN"), ("ms, WAN", "WAN"), ("ms, regime shifts", "Regime shifts")] {
        let mut rows = Vec::new();
        for row in &table.rows {
            let name = row.cells[0].clone();
            let is_ours = ours.iter().any(|model| name.starts_with(model));
            let values = table.figures::<2>(row, column)?.to_vec();
            rows.push(Row { name, bars: vec![Bar { is_ours, values }] });
        }
        groups.push(Bars { title: title.to_owned(), rows });
    }

    let labels = Labels {
        title: "Milliseconds to detect a crash, by the rate of false positives",
        note: "Further left is better. The axes are logarithmic. \"Not achieved\" means that no threshold reaches that rate.",
        legend: &["quorate", "other detectors"],
    };
    let columns = ["≤ 10⁻³ false positives per second", "≤ 10⁻⁵ false positives per second"];
    draw::bars(&labels, &columns, Scale::Logarithmic, &groups)
}

pub(crate) fn gossip(page: &str) -> Result<String> {
    let table = Table::under(page, "## Scoreboard")?;
    let mut groups: Vec<Bars> = Vec::new();
    for row in &table.rows {
        let mut ours = Bar { is_ours: true, values: Vec::new() };
        let mut theirs = Bar { is_ours: false, values: Vec::new() };
        for column in ["seconds", "false deaths", "kB"] {
            let [our_value, their_value] = table.numbers(row, column)?;
            ours.values.push(Some(our_value));
            theirs.values.push(Some(their_value));
        }

        let title = format!("{} members", table.text(row, "members")?);
        let scenario = Row { name: table.text(row, "what happens")?.to_owned(), bars: vec![ours, theirs] };
        match groups.iter_mut().find(|group| group.title == title) {
            Some(group) => group.rows.push(scenario),
            None => groups.push(Bars { title, rows: vec![scenario] }),
        }
    }

    let labels = Labels {
        title: "Gossip's recovery time, false deaths and traffic, by scenario",
        note: "Shorter is better. Each panel has its own scale. Traffic counts from the start of a disturbance until the recovery.",
        legend: &["quorate (upper bar)", "foca (lower bar)"],
    };
    draw::bars(&labels, &["seconds to recover", "false deaths", "kB per member"], Scale::Linear, &groups)
}

pub(crate) fn ring(page: &str) -> Result<String> {
    let table = Table::under(page, "## Ring lookups")?;
    let crates: Vec<&str> = table.columns.iter().skip(2).map(String::as_str).collect();
    let mut panels = ["Warm caches", "Cold caches"].map(|title| Curves {
        title: title.to_owned(),
        x: Axis { name: "tokens in the ring", scale: Scale::Logarithmic },
        y: Axis { name: "nanoseconds", scale: Scale::Logarithmic },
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
        note: "Lower is better. The axes are logarithmic.",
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

    let measures = [
        ("commands per second", "throughput", "commands per second"),
        ("99th percentile, ms", "latency, 99th percentile", "milliseconds"),
    ];
    let mut panels = Vec::new();
    for workload in workloads {
        for (column, measure, unit) in measures {
            let mut series = vec![Vec::new(); 3];
            for row in table.rows.iter().filter(|row| row.cells[0] == *workload) {
                let [clients] = table.numbers(row, "clients")?;
                for (points, value) in series.iter_mut().zip(table.numbers::<3>(row, column)?) {
                    points.push((clients, value));
                }
            }
            panels.push(Curves {
                title: format!("{workload}: {measure}"),
                x: Axis { name: "clients", scale: Scale::Logarithmic },
                y: Axis { name: unit, scale: Scale::Logarithmic },
                series,
            });
        }
    }

    let labels = Labels {
        title: "The store's throughput and latency, by the number of clients",
        note: "Higher is better on the left, and lower on the right. The axes are logarithmic. Runs vary by a fifth or more.",
        legend: &["quorate, three nodes", "etcd, three nodes", "Redis, not replicated"],
    };
    draw::curves(&labels, 2, 236, &panels)
}
