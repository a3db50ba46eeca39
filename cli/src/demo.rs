//! `quorate demo`: a scripted fault injection test of three real nodes.

mod client;
mod history;
mod nodes;

use std::{process::ExitCode, sync::Arc, time::Duration};

use clap::Args;
use tokio::{task::JoinSet, time::Instant};

use self::{
    client::DemoClient,
    history::{Linearizability, Recorder},
    nodes::Nodes,
};
use crate::{
    platform,
    problem::Problem,
    process::Layout,
    terminal::{self, format_count, format_duration},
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
const OBSERVATION_TIME: Duration = Duration::from_millis(1_500);
/// How long the leader is paused.
const PAUSE: Duration = Duration::from_secs(2);

pub(crate) async fn run(options: Options) -> Result<ExitCode, Problem> {
    terminal::detach(); // the clients must keep running even if the output is blocked
    tokio::select! {
        outcome = run_steps(options.clients) => outcome,
        interrupted = tokio::signal::ctrl_c() => {
            interrupted.map_err(Problem::new)?;
            Err(Problem::new("interrupted"))
        }
    }
}

async fn run_steps(clients: u64) -> Result<ExitCode, Problem> {
    let start = Instant::now();
    let directory = tempfile::tempdir()
        .map_err(|error| Problem::new(format!("cannot create a temporary directory: {error}")))?;
    let layout = Layout::on_free_ports(NODES, directory.path())?;
    let recorder = Arc::new(Recorder::new());

    terminal::print(
        "1. Three nodes start, each with its own process and data directory, and elect a leader.",
    );
    let mut nodes = Nodes::open(layout).await?;

    terminal::print(format_args!(
        "\n2. {clients} clients send GET, SET, SETNX and APPEND to all three nodes. Their history is recorded."
    ));

    let mut client_tasks = JoinSet::new();
    for id in 0..clients {
        client_tasks.spawn(DemoClient::new(id, nodes.clients(), Arc::clone(&recorder)).run());
    }

    print_throughput(&recorder).await;

    kill_the_leader(&mut nodes, &recorder).await?;
    pause_the_leader(&mut nodes, &recorder).await?;
    kill_all(&mut nodes, &recorder).await?;

    client_tasks.shutdown().await;
    nodes.read_all_keys(&recorder).await?;
    let verdict = recorder.check();
    nodes.close().await;

    terminal::print(format_args!(
        "\n6. The verdict, on {} calls to {} keys:",
        format_count(verdict.calls),
        format_count(verdict.keys)
    ));
    terminal::print(format_args!(
        "   {} calls were acknowledged, {} were rejected without effect, and the outcome of {} is unknown:",
        format_count(verdict.acknowledged),
        format_count(verdict.rejected),
        format_count(verdict.unknown)
    ));
    terminal::print("   a node failed before it replied, so they may or may not have taken effect.");

    match verdict.linearizability {
        Linearizability::Linearizable => {}
        Linearizability::Violated(reason) => {
            return Err(Problem::new("the history is not linearizable: ").details(reason));
        }
        Linearizability::Unknown => {
            return Err(Problem::new("the search for a linearization reached its limit")
                .hint("try again with fewer --clients"));
        }
    }

    terminal::print(
        "   The history is linearizable: it is as if a single server had executed one call at a time,",
    );
    terminal::print(
        "   each at some moment between its request and its reply. No acknowledged write was lost.",
    );
    terminal::print(format_args!(
        "\nThat took {}. `quorate cluster` starts a cluster that keeps running.",
        format_duration(start.elapsed())
    ));
    Ok(ExitCode::SUCCESS)
}

async fn kill_the_leader(nodes: &mut Nodes, recorder: &Recorder) -> Result<(), Problem> {
    let leader = nodes.wait_for_leader().await?.id;
    terminal::print(format_args!("\n3. kill -9 of node {leader}, the leader. The others get no warning."));
    recorder.reset_longest_gap();
    nodes.kill(leader).await?;
    nodes.wait_for_leader().await?;
    print_throughput(recorder).await;
    print_outage(recorder);

    terminal::print(format_args!("   Node {leader} recovers from its write-ahead log and catches up."));
    nodes.start(leader).await?;
    nodes.wait_until_caught_up(leader).await
}

async fn pause_the_leader(nodes: &mut Nodes, recorder: &Recorder) -> Result<(), Problem> {
    if !platform::CAN_PAUSE {
        terminal::print("\n4. Pausing the leader is skipped: this system has no SIGSTOP.");
        return Ok(());
    }

    let leader = nodes.wait_for_leader().await?.id;
    terminal::print(format_args!(
        "\n4. Node {leader}, the leader, is paused (SIGSTOP). The others elect a new leader."
    ));
    recorder.reset_longest_gap();
    nodes.pause(leader);
    tokio::time::sleep(PAUSE).await;
    print_outage(recorder);
    nodes.resume(leader);
    terminal::print(
        "   It resumes as a stale leader, but serves no stale reads, because each read needs a quorum.",
    );
    print_throughput(recorder).await;
    nodes.wait_until_caught_up(leader).await
}

async fn kill_all(nodes: &mut Nodes, recorder: &Recorder) -> Result<(), Problem> {
    terminal::print("\n5. kill -9 of all three at once, and a restart. Only the data on disk survives.");
    recorder.reset_longest_gap();
    for id in nodes.ids() {
        nodes.kill(id).await?;
    }

    for id in nodes.ids() {
        nodes.start(id).await?;
    }

    nodes.wait_for_leader().await?;
    print_throughput(recorder).await;
    print_outage(recorder);
    Ok(())
}

async fn print_throughput(recorder: &Recorder) {
    let before = recorder.acknowledged();
    tokio::time::sleep(OBSERVATION_TIME).await;
    let done = recorder.acknowledged() - before;
    terminal::print(format_args!(
        "   {} calls acknowledged in {}.",
        format_count(done),
        format_duration(OBSERVATION_TIME)
    ));
}

fn print_outage(recorder: &Recorder) {
    terminal::print(format_args!(
        "   Longest time without a reply to any client: {}.",
        format_duration(recorder.longest_gap())
    ));
}
