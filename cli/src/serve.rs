//! `quorate serve`: one node, in this process.

mod explain;
mod network;
mod options;

use std::{
    future::pending,
    io::{self, IsTerminal as _, Read as _},
    process::ExitCode,
    thread,
    time::Duration,
};

use quorate_kv::{Node, server::RoleView};
use quorate_raft::Role;
use tokio::sync::oneshot;
use tracing_subscriber::{
    filter::{LevelFilter, Targets},
    layer::SubscriberExt as _,
    util::SubscriberInitExt as _,
};

use crate::{
    platform::{notify, raise_open_files_limit},
    problem::Problem,
    process::{READY, ROLE},
    restore,
    signals::Signals,
    terminal,
};

pub(crate) use self::options::{DEFAULT_CLUSTER_ID, Options};

pub(crate) async fn run(options: Options) -> Result<ExitCode, Problem> {
    log_to_stderr(&options.log)?;
    let (network, config) = options.config()?;
    // Signals are not caught yet, so that they interrupt this.
    if let Some(file) = &options.restore {
        restore::write(&restore::read(file)?, &config)?;
    }

    let mut signals = Signals::catch()?;
    raise_open_files_limit();
    let mut node =
        Node::start_on(network, config).await.map_err(|error| explain::start_error(&error, &options))?;
    tokio::spawn(release_free_memory());

    announce(&node, &options);
    notify("READY=1");
    print_roles_until_stopped(&mut node, &mut signals, &options).await?;

    notify("STOPPING=1");
    tokio::select! {
        stopped = node.stop() => stopped.map_err(|error| explain::end_error(&error))?,
        () = signals.second_request() => return Err(Problem::new("second signal: stopped without draining")),
    }

    terminal::print(format_args!("stopped node={}", options.id));
    Ok(ExitCode::SUCCESS)
}

async fn print_roles_until_stopped(
    node: &mut Node,
    signals: &mut Signals,
    options: &Options,
) -> Result<(), Problem> {
    let mut role = node.role();
    let stdin_watcher = options.until_stdin_closes.then(stdin_closes);
    let stdin_closed = async {
        match stdin_watcher {
            Some(watcher) => drop(watcher.await),
            None => pending().await,
        }
    };

    tokio::pin!(stdin_closed);
    loop {
        tokio::select! {
            () = signals.next() => return Ok(()),
            () = &mut stdin_closed => return Ok(()),
            error = node.ended() => return Err(explain::end_error(&error)),
            Ok(()) = role.changed() => terminal::print(role_line(options.id, *role.borrow_and_update())),
        }
    }
}

/// Prints the `ready` line, with the node's addresses. `quorate cluster` waits for it.
fn announce(node: &Node, options: &Options) {
    let id = options.id;
    let pid = std::process::id();
    let client = node.client_address();
    let peer = node.peer_address();
    let data = options.data.display();
    let metrics = node.metrics_address().map_or_default(|address| format!(" metrics={address}"));
    terminal::print(format_args!(
        "{READY} node={id} pid={pid} client={client} peer={peer}{metrics} data={data}"
    ));
}

fn role_line(id: u64, view: RoleView) -> String {
    let role = match view.role {
        Role::Follower => "follower",
        Role::PreCandidate => "pre-candidate",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
    };
    let leader = view.leader.map_or_else(|| "none".to_owned(), |leader| leader.0.to_string());
    format!("{ROLE} node={id} role={role} term={} leader={leader}", view.term.0)
}

/// Makes the allocator return free memory to the system, even while the node is idle.
///
/// By itself, it does that only after thousands of further allocations.
async fn release_free_memory() {
    const INTERVAL: Duration = Duration::from_millis(500);

    loop {
        tokio::time::sleep(INTERVAL).await;
        mimalloc::collect(false);
    }
}

/// Resolves at the end of standard input. Uses a thread, because a read of standard input cannot be cancelled
/// and the runtime would wait for it.
fn stdin_closes() -> oneshot::Receiver<()> {
    let (closed, receiver) = oneshot::channel();
    thread::spawn(move || {
        let mut buffer = [0; 256];
        while matches!(io::stdin().lock().read(&mut buffer), Ok(1..)) {}
        // Fails if the node has stopped already.
        let _ = closed.send(());
    });
    receiver
}

/// Logs to standard error. From now on, output never blocks, because the process must respond to peers in
/// time.
pub(crate) fn log_to_stderr(filter: &str) -> Result<(), Problem> {
    let errors = terminal::detach();
    let mut log = tracing_subscriber::fmt::layer().with_writer(move || errors);
    if !io::stderr().is_terminal() {
        log = log.with_ansi(false);
    }
    tracing_subscriber::registry().with(targets(filter)?).with(log).init();
    Ok(())
}

/// Parses the filter of the log. An empty one logs only errors.
fn targets(filter: &str) -> Result<Targets, Problem> {
    let parts: Vec<_> = filter.split(',').filter(|part| !part.is_empty()).collect();
    if parts.is_empty() {
        return Ok(Targets::new().with_default(LevelFilter::ERROR));
    }
    parts.join(",").parse().map_err(|error| {
        Problem::new(format!("--log {filter}: {error}"))
            .hint("try --log info, or --log warn,quorate_host=debug")
    })
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::filter::LevelFilter;

    use super::targets;

    #[test]
    fn the_log_filter_selects_levels_per_crate() {
        let targets = |filter: &str| targets(filter).ok();
        // Counts the enabled levels of two crates: 0 is none, 1 is only errors, and 4 includes debug.
        let levels = |filter: &str| {
            let targets = targets(filter)?;
            Some(["quorate_host::ledger", "quorate_kv"].map(|name| {
                [LevelFilter::ERROR, LevelFilter::WARN, LevelFilter::INFO, LevelFilter::DEBUG]
                    .into_iter()
                    .filter_map(LevelFilter::into_level)
                    .filter(|level| targets.would_enable(name, level))
                    .count()
            }))
        };
        assert_eq!(levels("info"), Some([3, 3]));
        assert_eq!(levels("warn,quorate_host=debug"), Some([4, 2]));
        assert_eq!(levels("off"), Some([0, 0]));
        assert_eq!(levels(""), Some([1, 1]));
        assert_eq!(levels("warn,"), Some([2, 2]));
        assert_eq!(levels("quorate_host=loud"), None);
        assert_eq!(levels("a=b=c"), None);
    }
}
