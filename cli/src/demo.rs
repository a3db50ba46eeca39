//! `quorate demo`: a scripted fault injection test of three real nodes.

mod client;
mod history;
mod stage;

use std::{process::ExitCode, sync::Arc, time::Duration};

use clap::Args;
use tokio::{task::JoinSet, time::Instant};

use self::{
    client::DemoClient,
    history::{Judgement, Recorder},
    stage::Stage,
};
use crate::{
    platform,
    problem::Problem,
    process::Layout,
    terminal::{self, count, span},
};

const EXAMPLES: &str = "\
Example:
  quorate demo

It uses free ports and a temporary directory, takes about 15 seconds, and leaves nothing behind. The exit code is \
1 if the clients' history is not linearizable.";

/// Crash and pause three real nodes, and check linearizability
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Options {
    /// Number of concurrent clients
    #[arg(long, value_name = "COUNT", default_value_t = 8, value_parser = clap::value_parser!(u64).range(1..=64))]
    clients: u64,
}

const NODES: u16 = 3;
/// How long to watch the clients after each event.
const WATCH: Duration = Duration::from_millis(1_500);
const PAUSE: Duration = Duration::from_secs(2);

pub(crate) async fn run(options: Options) -> Result<ExitCode, Problem> {
    terminal::detach(); // its clients must not wait for a reader
    tokio::select! {
        outcome = tour(options.clients) => outcome,
        interrupted = tokio::signal::ctrl_c() => {
            interrupted.map_err(Problem::new)?;
            Err(Problem::new("interrupted"))
        }
    }
}

async fn tour(clients: u64) -> Result<ExitCode, Problem> {
    let start = Instant::now();
    let folder = tempfile::tempdir()
        .map_err(|error| Problem::new(format!("cannot create a temporary directory: {error}")))?;
    let layout = Layout::on_free_ports(NODES, folder.path())?;
    let recorder = Arc::new(Recorder::new());

    terminal::say("1. Three nodes start, each with its own process and data directory, and elect a leader.");
    let mut stage = Stage::open(layout).await?;

    terminal::say(format_args!(
        "\n2. {clients} clients send GET, SET, SETNX and APPEND to all three nodes. Their history is recorded."
    ));
    let mut running = JoinSet::new();
    for nth in 0..clients {
        running.spawn(DemoClient::new(nth, stage.clients(), Arc::clone(&recorder)).run());
    }
    watch(&recorder).await;

    kill_the_leader(&mut stage, &recorder).await?;
    pause_the_leader(&mut stage, &recorder).await?;
    kill_all(&mut stage, &recorder).await?;

    running.shutdown().await;
    stage.read_everything(&recorder).await?;
    let verdict = recorder.judge();
    stage.close().await;
    terminal::say(format_args!(
        "\n6. The verdict, on {} calls to {} keys:",
        count(verdict.calls),
        count(verdict.keys)
    ));
    terminal::say(format_args!(
        "   {} calls were acknowledged, {} were rejected without effect, and the outcome of {} is unknown:",
        count(verdict.known),
        count(verdict.refused),
        count(verdict.unknown)
    ));
    terminal::say("   a node failed before it replied, so they may or may not have taken effect.");
    match verdict.judgement {
        Judgement::Linearizable => {}
        Judgement::Wrong(why) => {
            return Err(Problem::new("the history is not linearizable: ").details(why));
        }
        Judgement::Undecided => {
            return Err(Problem::new("the search for a linearization reached its limit")
                .hint("try again with fewer --clients"));
        }
    }
    terminal::say(
        "   The history is linearizable: it is as if a single server had executed one call at a time,",
    );
    terminal::say(
        "   each at some moment between its request and its reply. No acknowledged write was lost.",
    );
    terminal::say(format_args!(
        "\nThat took {}. `quorate cluster` starts a cluster that keeps running.",
        span(start.elapsed())
    ));
    Ok(ExitCode::SUCCESS)
}

async fn kill_the_leader(stage: &mut Stage, recorder: &Recorder) -> Result<(), Problem> {
    let (leader, _) = stage.leader().await?;
    terminal::say(format_args!("\n3. kill -9 of node {leader}, the leader. The others get no warning."));
    recorder.start_watch();
    stage.kill(leader).await?;
    stage.leader().await?;
    watch(recorder).await;
    tell_outage(recorder);
    terminal::say(format_args!("   Node {leader} recovers from its write-ahead log and catches up."));
    stage.start(leader).await?;
    stage.wait_until_caught_up(leader).await
}

async fn pause_the_leader(stage: &mut Stage, recorder: &Recorder) -> Result<(), Problem> {
    if !platform::CAN_PAUSE {
        terminal::say("\n4. Pausing the leader is skipped: this system has no SIGSTOP.");
        return Ok(());
    }
    let (leader, _) = stage.leader().await?;
    terminal::say(format_args!(
        "\n4. Node {leader}, the leader, is paused (SIGSTOP). The others elect a new leader."
    ));
    recorder.start_watch();
    stage.pause(leader);
    tokio::time::sleep(PAUSE).await;
    tell_outage(recorder);
    stage.resume(leader);
    terminal::say(
        "   It resumes as a stale leader, but serves no stale reads, because each read needs a quorum.",
    );
    watch(recorder).await;
    stage.wait_until_caught_up(leader).await
}

async fn kill_all(stage: &mut Stage, recorder: &Recorder) -> Result<(), Problem> {
    terminal::say("\n5. kill -9 of all three at once, and a restart. Only the data on disk survives.");
    recorder.start_watch();
    for id in stage.ids() {
        stage.kill(id).await?;
    }
    for id in stage.ids() {
        stage.start(id).await?;
    }
    stage.leader().await?;
    watch(recorder).await;
    tell_outage(recorder);
    Ok(())
}

async fn watch(recorder: &Recorder) {
    let before = recorder.acknowledged();
    tokio::time::sleep(WATCH).await;
    let done = recorder.acknowledged() - before;
    terminal::say(format_args!("   {} calls acknowledged in {}.", count(done), span(WATCH)));
}

fn tell_outage(recorder: &Recorder) {
    terminal::say(format_args!(
        "   Longest time without a reply to any client: {}.",
        span(recorder.longest_gap())
    ));
}
