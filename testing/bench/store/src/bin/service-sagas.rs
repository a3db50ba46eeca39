//! Measures sagas on a running `quorate-service`: their rate, and what many open ones cost.
#![forbid(unsafe_code)]
#![allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "it measures time, with real nodes")]
#![expect(clippy::print_stdout, reason = "it prints figures")]

use std::{
    error::Error,
    net::TcpListener,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use clap::Parser;
use quorate_service::{
    Config, Node,
    sagas::{self, Act, Job, NotDone, SagaLog, Sagas, Script, Settings, Worker},
};
use tokio::task::JoinSet;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// Starts nodes in this process, and runs sagas of three steps on them.
#[derive(Debug, Parser)]
struct Options {
    /// Where the nodes keep their data, in new directories that are removed at the end
    #[arg(long, default_value = "target")]
    folder: PathBuf,
    /// The number of sagas that stay open in the second part
    #[arg(long, default_value_t = 100_000)]
    open: u32,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let options = Options::parse();
    for nodes in [1, 3] {
        let directory = tempfile::tempdir_in(&options.folder)?;
        let configs = configs(directory.path(), nodes)?;
        let cluster = Cluster::start(&configs, true).await?;
        cluster.print_rates("no open sagas").await?;

        let began = Instant::now();
        cluster.load(approval(), "open", 100, options.open / 100, false).await?;
        println!("{nodes} nodes: {} sagas began in {:.2?}", options.open, began.elapsed());
        cluster.print_rates("many open sagas").await?;
        cluster.stop().await?;

        let began = Instant::now();
        let cluster = Cluster::start(&configs, false).await?;
        cluster.load(order(), "after the restart", 1, 1, true).await?;
        println!("{nodes} nodes: from a restart to the end of a new saga: {:.2?}", began.elapsed());
        cluster.stop().await?;
    }
    Ok(())
}

fn order() -> Script<(), u32> {
    let step = |(), job: Job<u32>| async move { Ok(job.input) };
    Script::json("order")
        .stage([Act::undoable("reserve", step, |(), _| async { Ok(()) })])
        .stage([Act::pivot("charge", step)])
        .stage([Act::surely("ship", step)])
}

fn approval() -> Script<(), u32> {
    let ask = |(), _: Job<u32>| async { Err::<(), _>(NotDone::Pending) };
    let ask = Act::undoable("ask", ask, |(), _| async { Ok(()) });
    Script::json("approval").stage([ask.call_timeout(Duration::from_secs(3_600))])
}

fn configs(directory: &Path, nodes: u64) -> Result<Vec<Config>> {
    let mut listeners = Vec::new();
    let mut list = Vec::new();
    for id in 1..=nodes {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        list.push((id, listener.local_addr()?.to_string()));
        listeners.push(listener);
    }

    let list = list.iter().map(|(id, address)| (*id, address.as_str()));
    let config = |id: u64| Ok(Config::new("sagas", id, directory.join(id.to_string()), list.clone())?);
    (1..=nodes).map(config).collect()
}

struct Cluster {
    nodes: Vec<Node<SagaLog>>,
    sagas: Vec<Sagas>,
}

impl Cluster {
    async fn start(configs: &[Config], is_new: bool) -> Result<Self> {
        let mut nodes = Vec::new();
        for config in configs {
            nodes.push(Node::start(config.clone(), SagaLog::default())?);
        }
        if is_new {
            nodes[0].new_cluster().await?;
        }

        let mut sagas = Vec::new();
        for node in &nodes {
            let workers = [Worker::new(&order(), ()), Worker::new(&approval(), ())];
            sagas.push(Sagas::start(node.clone(), Settings::default(), workers).await?);
        }
        Ok(Self { nodes, sagas })
    }

    async fn print_rates(&self, name: &str) -> Result<()> {
        for (clients, each) in [(1, 500), (100, 200)] {
            let before = self.nodes[0].status().await?;
            let began = Instant::now();
            self.load(order(), &format!("{name} {clients}"), clients, each, true).await?;

            let sagas = f64::from(clients * each);
            let rate = sagas / began.elapsed().as_secs_f64();
            let after = self.nodes[0].status().await?;
            let entries = f64::from(u32::try_from(after.last_index - before.last_index)?) / sagas;
            let elections = after.term - before.term;
            println!(
                "{} nodes, {name}, {clients} clients: {rate:.0} sagas/s, {entries:.2} entries each, {elections} elections",
                self.nodes.len()
            );
        }
        Ok(())
    }

    /// The clients are spread over the nodes. Each begins one saga after the other.
    async fn load(
        &self,
        script: Script<(), u32>,
        name: &str,
        clients: u32,
        each: u32,
        waits: bool,
    ) -> Result<()> {
        let mut tasks = JoinSet::new();
        for (client, sagas) in (0..clients).zip(self.sagas.iter().cycle().cloned()) {
            let script = script.clone();
            let name = format!("{name} {client}");
            tasks.spawn(async move {
                for nth in 0..each {
                    let id = format!("{name} {nth}");
                    if waits {
                        assert!(sagas.run(&script, &id, &nth).await?.is_ok(), "no step fails");
                    } else {
                        sagas.begin(&script, &id, &nth).await?;
                    }
                }
                Ok::<(), sagas::Error>(())
            });
        }

        for result in tasks.join_all().await {
            result?;
        }
        Ok(())
    }

    async fn stop(self) -> Result<()> {
        for node in self.nodes {
            node.stop().await?;
        }
        Ok(())
    }
}
