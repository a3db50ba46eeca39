//! `quorate member`: membership changes and an operator's other commands in a running cluster.

mod cluster;
mod operator;
mod replace_disk;
mod view;

use std::{process::ExitCode, time::Duration};

use clap::{Args, Subcommand};
use tokio::time::{Instant, sleep};

pub(crate) use self::cluster::Cluster;
use self::{cluster::ChangeError, view::View};
use crate::{
    connection::{Access, DEFAULT_CLIENTS},
    interrupt,
    problem::Problem,
    terminal, units,
};

const EXAMPLES: &str = "\
Examples:
  quorate member list                           the members, with their lag and last contact
  quorate member add 4 10.0.0.4:7101            node 4, which was started with `quorate serve --join`
  quorate member replace 3 4 10.0.0.4:7101      node 4 replaces node 3, which may be down
  quorate member replace-disk 3 10.0.0.3:7101   node 3 has lost its data directory, and runs with an empty one
  quorate member remove 4                       then stop node 4, and delete its data directory
  quorate member ok-to-stop 2                   exit code 0 if the cluster stays available without node 2
  quorate member transfer 3                     node 3 becomes the leader
  quorate member compact 1                      node 1 takes a snapshot, and shrinks its write-ahead log

A new member catches up without a vote (`joining`), and then becomes a voter. Until then, another change can \
cancel this one. The commands wait until the change is complete; after Ctrl-C it continues in the \
background, except that `replace-disk` must be repeated. Clients can read and write throughout. Name all nodes with --client, so that the leader is \
among them.";

/// List, add, remove or replace nodes; transfer leadership; compact a log
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Options {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Show the members, their lag and last contact, and the progress of a membership change
    List(Nodes),
    /// Add a node that was started with `quorate serve --join`, or give a member the new address at which it runs
    Add {
        /// Node id
        id: u64,
        /// Its peer address
        #[arg(value_parser = units::reachable)]
        address: String,
        #[command(flatten)]
        nodes: Nodes,
    },
    /// Remove a member
    Remove {
        /// Node id
        id: u64,
        #[command(flatten)]
        nodes: Nodes,
    },
    /// Add a node and remove another, in one membership change
    Replace {
        /// Id of the member to remove
        id: u64,
        /// Id of the new node; it must never have been used
        new: u64,
        /// Peer address of the new node
        #[arg(value_parser = units::reachable)]
        address: String,
        #[command(flatten)]
        nodes: Nodes,
    },
    /// Let a member that has lost its data directory continue with an empty one, under the same id
    ///
    /// Start the node with the empty directory. This command removes the node, adds it again, and waits until it has the
    /// data from the others. You can repeat it: it resumes after an interruption, and changes nothing if the node
    /// responds with the directory that the cluster knows. The leader must be among the --client addresses.
    ReplaceDisk {
        /// Node id
        id: u64,
        /// Its peer address
        #[arg(value_parser = units::reachable)]
        address: String,
        #[command(flatten)]
        nodes: Nodes,
    },
    /// Check that the other voters form a responsive, up-to-date quorum
    OkToStop {
        /// Id of the member to stop
        id: u64,
        #[command(flatten)]
        nodes: Nodes,
    },
    /// Transfer leadership, without stopping the leader
    Transfer {
        /// Id of the next leader; by default the first voter that has the whole log
        id: Option<u64>,
        #[command(flatten)]
        nodes: Nodes,
    },
    /// Take a snapshot on a node, and compact its log
    Compact {
        /// Node id
        id: u64,
        #[command(flatten)]
        nodes: Nodes,
    },
}

#[derive(Debug, Args)]
struct Nodes {
    /// Client address of a node; repeat it for each node
    #[arg(long = "client", value_name = "ADDRESS", value_parser = units::reachable, default_values = DEFAULT_CLIENTS)]
    clients: Vec<String>,
    /// Timeout for a reply
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = units::duration)]
    timeout: Duration,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    access: Access,
}

impl Nodes {
    fn cluster(&self) -> Result<Cluster, Problem> {
        let Self { clients, timeout, access, .. } = self;
        Ok(Cluster { clients: clients.clone(), credentials: access.credentials()?, timeout: *timeout })
    }
}

/// How long to retry a change that does not begin, for example because there is no leader.
const BEGIN_TIMEOUT: Duration = Duration::from_secs(30);
/// The pause between two queries of a change's progress.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) async fn run(options: Options) -> Result<ExitCode, Problem> {
    let (change, nodes) = match options.action {
        Action::List(nodes) => {
            let view = nodes.cluster()?.fetch_view().await?;
            show(&view, &nodes)?;
            return Ok(ExitCode::SUCCESS);
        }
        Action::OkToStop { id, nodes } => return operator::ok_to_stop(id, &nodes).await,
        Action::Transfer { id, nodes } => return operator::transfer(id, &nodes).await,
        Action::Compact { id, nodes } => return operator::compact(id, &nodes).await,
        Action::ReplaceDisk { id, address, nodes } => return replace_disk::run(id, address, &nodes).await,
        Action::Add { id, address, nodes } => {
            let words = vec!["ADD".into(), id.to_string(), address];
            (Change { words, adds: Some(id), removes: None }, nodes)
        }
        Action::Remove { id, nodes } => {
            let words = vec!["REMOVE".into(), id.to_string()];
            (Change { words, adds: None, removes: Some(id) }, nodes)
        }
        Action::Replace { id, new, address, nodes } => {
            let words = vec!["REPLACE".into(), id.to_string(), new.to_string(), address];
            (Change { words, adds: Some(new), removes: Some(id) }, nodes)
        }
    };

    let cluster = nodes.cluster()?;
    let ctrl_c = tokio::signal::ctrl_c();
    tokio::pin!(ctrl_c);

    tokio::select! {
        begun = change.begin(&cluster) => begun?,
        _ = &mut ctrl_c => {
            terminal::eprint("interrupted; `quorate member list` shows whether the change has begun");
            return Ok(ExitCode::from(interrupt::EXIT_CODE));
        }
    }

    tokio::select! {
        view = change.complete(&cluster, None) => {
            show(&view?, &nodes)?;
            Ok(ExitCode::SUCCESS)
        }
        _ = &mut ctrl_c => {
            let cancel_hint = change.cancel_hint();
            terminal::eprint(format_args!(
                "the change continues in the background; `quorate member list` shows its progress{cancel_hint}"
            ));
            Ok(ExitCode::from(interrupt::EXIT_CODE))
        }
    }
}

fn show(view: &View, nodes: &Nodes) -> Result<(), Problem> {
    if nodes.json {
        terminal::print(serde_json::to_string_pretty(view).map_err(Problem::new)?);
    } else {
        terminal::print(view.table());
        for warning in view.warnings() {
            terminal::eprint(format_args!("warning: {warning}"));
        }
    }
    Ok(())
}

/// A membership change that the user has requested.
struct Change {
    /// The arguments of `QUORATE MEMBERS`.
    words: Vec<String>,
    /// The id of the node that the change adds.
    adds: Option<u64>,
    /// The id of the node that the change removes.
    removes: Option<u64>,
}

impl Change {
    /// Retries until a node has begun the change. The request is idempotent, because it names the desired
    /// members.
    async fn begin(&self, cluster: &Cluster) -> Result<(), Problem> {
        let give_up_at = Instant::now() + BEGIN_TIMEOUT;
        loop {
            let reason = match cluster.change(&self.words).await {
                Ok(()) => return Ok(()),
                Err(ChangeError::Rejected(problem)) => return Err(problem),
                Err(ChangeError::Transient(reason)) => reason,
            };

            // The change may have begun although its reply was lost.
            if cluster.fetch_view().await.is_ok_and(|view| self.has_begun_in(&view)) {
                return Ok(());
            }
            if Instant::now() >= give_up_at {
                return Err(Problem::new(reason)
                    .hint("is a majority of the nodes running? `quorate status` shows them"));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until the change is complete, and reports its progress. `in_progress` is a view that has the change.
    async fn complete(&self, cluster: &Cluster, mut in_progress: Option<View>) -> Result<View, Problem> {
        let mut last_message = String::new();
        let started_at = Instant::now();

        loop {
            let message = match cluster.fetch_view().await {
                // This node has not seen the change yet.
                Ok(view) if in_progress.as_ref().is_some_and(|seen| view.is_behind(seen)) => {
                    last_message.clone()
                }
                Ok(view) if view.settled && self.is_reflected_in(&view) => return Ok(view),
                Ok(view) if view.settled && in_progress.is_some() => {
                    return Err(Problem::new("another change has reverted this one"));
                }
                Ok(view) => {
                    if let Some(advice) = self.adds.and_then(|id| view.advice_if_restored(id)) {
                        return Err(Problem::new(advice).hint("the change then completes by itself"));
                    }

                    let message = view.progress_message(started_at.elapsed());
                    if !view.settled {
                        in_progress = Some(view);
                    }
                    message
                }
                Err(_) => "no reachable node knows a leader".to_owned(),
            };

            if message != last_message {
                terminal::eprint(&message);
                last_message = message;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Whether the view has the members that this change asks for, now or once its change in progress
    /// completes.
    fn is_reflected_in(&self, view: &View) -> bool {
        self.adds.is_none_or(|id| view.will_have(id)) && self.removes.is_none_or(|id| !view.will_have(id))
    }

    /// Like [`is_reflected_in`](Self::is_reflected_in), but a member that is to move must have its new address, which is the
    /// last argument.
    fn has_begun_in(&self, view: &View) -> bool {
        let address = self.words.last().map_or("", String::as_str);
        self.is_reflected_in(view) && self.adds.is_none_or(|id| view.has_address(id, address))
    }

    fn cancel_hint(&self) -> String {
        match (self.adds, self.removes) {
            (Some(id), None) => {
                format!("; `quorate member remove {id}` cancels it while node {id} is catching up")
            }
            _ => String::new(),
        }
    }
}
