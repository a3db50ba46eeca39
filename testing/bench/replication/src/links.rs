//! Catch-up and traffic on simulated links of finite rate.

use core::time::Duration;

use quorate_subjects::replication::links::{LATE, after_outage, catch_up, traffic_with_reads, wan};

pub(crate) fn report() {
    println!("| missed | link | round trip | sync | reads | time | sent |\n|---:|---:|---:|---:|---|---:|---:|");
    row(20, 10.0, 80, 1, false);
    row(20, 50.0, 1, 1, false);
    row(20, 50.0, 80, 1, true);
    row(50, 1_000.0, 1, 1, true);
    row(50, 1_000.0, 80, 1, false);
    row(500, 1_000.0, 80, 1, false);
    row(50, 1_000.0, 1, 1_200, false);

    println!("\nbytes sent per byte written, with reads: {:.1}", traffic_with_reads(2_000));
}

fn row(megabytes: usize, mbit: f64, round_trip_ms: u64, sync_ms: u64, has_reads: bool) {
    let mut cluster = after_outage(wan(mbit, round_trip_ms), megabytes);
    cluster.lab.delay_disk(LATE, Duration::from_millis(sync_ms));

    let time = match catch_up(&mut cluster, has_reads) {
        Some(time) => format!("{:.2} s", time.as_secs_f64()),
        None => "over 120 s".to_owned(),
    };
    let reads = if has_reads { "200/s" } else { "none" };
    let sent = cluster.bytes_sent / 1_000;
    println!("| {megabytes} MB | {mbit} Mbit/s | {round_trip_ms} ms | {sync_ms} ms | {reads} | {time} | {sent} kB |");
}
