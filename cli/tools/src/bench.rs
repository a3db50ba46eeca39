//! `quorate bench`: measures throughput, latency and errors.

mod client;
mod options;
mod summary;
mod tally;

use std::{
    pin::Pin,
    process::ExitCode,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use tokio::task::JoinSet;

use self::{
    client::{BenchClient, Load},
    summary::Summary,
    tally::Tally,
};
use crate::{
    connection::Connection,
    problem::Problem,
    terminal::{self, format_count},
};

pub use self::options::Options;

const MILLIS_PER_SECOND: u64 = 1_000;
const REDRAW_EVERY: Duration = Duration::from_millis(100);

pub fn run(options: Options) -> Pin<Box<dyn Future<Output = Result<ExitCode, Problem>>>> {
    // An async function would be compiled in the crate that awaits it. A boxed future is compiled here.
    Box::pin(measure(options))
}

async fn measure(options: Options) -> Result<ExitCode, Problem> {
    let credentials = options.access.credentials()?;
    // If no node can be reached, report an error instead of a measurement.
    drop(Connection::open_any(&options.clients, &credentials, options.timeout).await?);
    let start = Instant::now();
    let end = start + Duration::from_secs(options.seconds);
    let tally = Arc::new(Mutex::new(Tally::new(start)?));
    let load = Arc::new(Load::new(&options, credentials, end));

    let mut clients = JoinSet::new();
    for id in 0..options.connections {
        clients.spawn(BenchClient::new(id, Arc::clone(&load), Arc::clone(&tally)).run());
    }

    let progress_bar = show_progress(&tally, start, options.seconds);
    let all_done = async { while clients.join_next().await.is_some() {} };
    tokio::select! {
        () = all_done => {}
        never = progress_bar => match never {},
        interrupted = tokio::signal::ctrl_c() => interrupted.map_err(Problem::new)?,
    }

    let mut tally = tally.lock().unwrap_or_else(PoisonError::into_inner);
    tally.update_longest_gap(Instant::now());
    let summary = Summary::new(&options, &tally, start.elapsed());

    if options.json {
        terminal::print(serde_json::to_string_pretty(&summary).map_err(Problem::new)?);
    } else {
        terminal::print(summary);
    }
    Ok(if tally.succeeded() == 0 { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

/// Updates the progress bar until it is dropped.
async fn show_progress(tally: &Mutex<Tally>, start: Instant, seconds: u64) -> std::convert::Infallible {
    let bar = terminal::bar(seconds * MILLIS_PER_SECOND, "{bar:30} {msg}");
    let mut previously_done = 0;
    loop {
        tokio::time::sleep(REDRAW_EVERY).await;
        let (done, failed) = {
            let tally = tally.lock().unwrap_or_else(PoisonError::into_inner);
            (tally.succeeded(), tally.failed())
        };

        bar.set_position(u64::try_from(start.elapsed().as_millis()).unwrap_or(u64::MAX));
        let rate = (done - previously_done) * MILLIS_PER_SECOND
            / u64::try_from(REDRAW_EVERY.as_millis()).unwrap_or(1);
        bar.set_message(format!(
            "{} op/s  {} done  {} failed",
            format_count(rate),
            format_count(done),
            format_count(failed)
        ));
        previously_done = done;
    }
}
