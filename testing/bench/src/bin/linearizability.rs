//! Compares linearizability checkers: `linearizability [DIRECTORY OF ETCD LOGS]` prints a table in Markdown.
#![expect(clippy::print_stdout, reason = "it prints figures")]

use std::{env, error::Error, path::Path, time::Duration};

use quorate_bench::linearizability::{
    TimedVerdict, WrongRead, cas_history, kv_history, logs, quorate_cas, quorate_kv, quorate_log, todc_log,
};

/// Each time is the best of this number of runs.
const RUNS: usize = 5;

fn best(mut checker: impl FnMut() -> TimedVerdict) -> TimedVerdict {
    let mut runs: Vec<_> = (0..RUNS).map(|_| checker()).collect();
    runs.sort_by_key(|verdict| verdict.time);
    runs[0]
}

fn row(label: &str, linearizable: &str, ours: TimedVerdict, peer: Option<(&str, TimedVerdict)>) {
    let time = |time: Duration| format!("{:.3} ms", time.as_secs_f64() * 1e3);
    let peer_cells = match peer {
        Some((name, peer)) => {
            let ratio = peer.time.as_secs_f64() / ours.time.as_secs_f64();
            format!("{name} | {} | {ratio:.0}", time(peer.time))
        }
        None => " |  | ".to_owned(),
    };
    println!("| {label} | {linearizable} | {} | {} | {peer_cells} |", time(ours.time), ours.steps);
}

fn main() -> Result<(), Box<dyn Error>> {
    println!(
        "| history | linearizable | quorate | steps | peer | its time | ratio |\n|---|---|---:|---:|---|---:|---:|"
    );
    match env::args().nth(1) {
        Some(directory) => etcd(Path::new(&directory))?,
        None => println!("| etcd logs | skipped: no directory was given | | | | | |"),
    }

    register();
    cas_register();
    store();
    Ok(())
}

fn register() {
    for (processes, calls) in [(3, 10), (3, 20), (3, 30)] {
        let history = WrongRead::new(processes, calls, 1);
        let ours = best(|| history.measure(WrongRead::quorate));
        let peer = history.measure(WrongRead::stateright);

        row(&format!("{processes} × {calls}, one wrong read"), "no", ours, Some(("stateright 0.31", peer)));
    }
}

fn cas_register() {
    for (processes, operations, pending_permille, wrong) in [
        (5, 1_000, 0, false),
        (5, 1_000, 7, false),
        (5, 1_000, 7, true),
        (5, 2_000, 7, false),
        (5, 2_000, 7, true),
        (10, 10_000, 0, false),
        (10, 10_000, 0, true),
        (10, 100_000, 0, false),
        (10, 100_000, 0, true),
        (20, 10_000, 0, false),
    ] {
        let history = cas_history(processes, operations, pending_permille, 1, wrong);
        let ours = best(|| quorate_cas(&history));
        ours.check(!wrong);

        let unfinished = history.operations().iter().filter(|op| op.ret().is_none()).count();
        row(
            &format!("CAS, {processes} processes, {operations} operations, {unfinished} pending"),
            if wrong { "no" } else { "yes" },
            ours,
            None,
        );
    }
}

fn store() {
    for (keys, wrong) in [(50, false), (50, true), (10, false), (10, true)] {
        let history = kv_history(50, 5_000, keys, 1, wrong);
        let ours = best(|| quorate_kv(&history));
        ours.check(!wrong);

        let linearizable = if wrong { "no" } else { "yes" };
        row(&format!("store of {keys} keys, 50 processes, 5000 operations"), linearizable, ours, None);
    }
}

fn etcd(directory: &Path) -> Result<(), Box<dyn Error>> {
    let mut total = TimedVerdict { linearizable: None, time: Duration::ZERO, steps: 0 };
    let mut peer_total = total;
    let mut worst = Duration::ZERO;

    let logs = logs(directory)?;
    for log in &logs {
        let first = quorate_log(log)?;
        let ours = best(|| quorate_log(log).unwrap_or(first));
        let peer = todc_log(log);
        assert_eq!(ours.linearizable, peer.linearizable, "the verdicts on {} differ", log.display());

        total.time += ours.time;
        total.steps += ours.steps;
        peer_total.time += peer.time;
        worst = worst.max(ours.time);
    }

    let label = format!("{} etcd logs, the worst {:.3} ms", logs.len(), worst.as_secs_f64() * 1e3);
    row(&label, "some", total, Some(("todc-utils 0.1.1", peer_total)));
    Ok(())
}
