//! Starts, kills, pauses and queries the nodes of the demo.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use quorate_consistency::spec::KvOp;
use tokio::{
    sync::mpsc,
    time::{Instant, sleep, timeout},
};

use super::history::Recorder;
use crate::{
    connection::{Connection, Credentials},
    info::{self, NodeInfo},
    init,
    problem::Problem,
    process::{Layout, NodeEvent, NodeProcess},
};

/// No step of the demo takes this long, unless something is wrong.
const TIMEOUT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(30);
/// The timeout of an INFO request.
const INFO_TIMEOUT: Duration = Duration::from_millis(500);

/// A node that a majority follows.
pub(super) struct Leader {
    pub(super) id: u16,
    term: u64,
}

/// The nodes of the demo.
pub(super) struct Nodes {
    layout: Layout,
    processes: BTreeMap<u16, NodeProcess>,
    event_sender: mpsc::UnboundedSender<(u16, NodeEvent)>,
    events: mpsc::UnboundedReceiver<(u16, NodeEvent)>,
}

impl Nodes {
    /// Starts all nodes in a new directory, creates their cluster, and waits for their first leader.
    pub(super) async fn open(layout: Layout) -> Result<Self, Problem> {
        let (event_sender, events) = mpsc::unbounded_channel();
        let mut nodes = Self { layout, processes: BTreeMap::new(), event_sender, events };
        for id in nodes.ids() {
            nodes.start(id).await?;
        }
        init::request(&nodes.layout.client(1).to_string(), &Credentials::default(), TIMEOUT).await?;

        let Leader { id, term } = nodes.wait_for_leader().await?;
        crate::terminal::print(format_args!("   Node {id} is the leader in term {term}."));
        Ok(nodes)
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = u16> + use<> {
        self.layout.ids()
    }

    pub(super) fn clients(&self) -> Vec<SocketAddr> {
        self.ids().map(|id| self.layout.client(id)).collect()
    }

    pub(super) async fn start(&mut self, id: u16) -> Result<(), Problem> {
        self.processes.insert(id, NodeProcess::start(&self.layout, id, self.event_sender.clone())?);
        self.wait_for(id, |event| matches!(event, NodeEvent::Ready)).await
    }

    pub(super) async fn kill(&mut self, id: u16) -> Result<(), Problem> {
        if let Some(node) = self.processes.get(&id) {
            node.kill();
        }
        self.wait_for(id, |event| matches!(event, NodeEvent::Exited(_))).await?;
        self.processes.remove(&id);
        Ok(())
    }

    pub(super) fn pause(&self, id: u16) {
        if let Some(node) = self.processes.get(&id) {
            node.pause();
        }
    }

    pub(super) fn resume(&self, id: u16) {
        if let Some(node) = self.processes.get(&id) {
            node.resume();
        }
    }

    async fn wait_for(&mut self, id: u16, is_expected: impl Fn(&NodeEvent) -> bool) -> Result<(), Problem> {
        let mut first_error = None;
        let deadline = Instant::now() + TIMEOUT;
        while let Ok(Some((from, event))) = tokio::time::timeout_at(deadline, self.events.recv()).await {
            if from != id {
                continue;
            }
            if is_expected(&event) {
                return Ok(());
            }

            match event {
                NodeEvent::Stderr(line) => first_error = first_error.or(Some(line)),
                NodeEvent::Exited(_) => break,
                NodeEvent::Ready | NodeEvent::Role { .. } => {}
            }
        }

        let reason = first_error.unwrap_or_else(|| "it gave no reason".to_owned());
        Err(Problem::new(format!("node {id} failed during the demo ({reason})")))
    }

    pub(super) async fn wait_for_leader(&self) -> Result<Leader, Problem> {
        let found = async {
            loop {
                if let Some(leader) = self.try_leader().await {
                    return leader;
                }
                sleep(POLL_INTERVAL).await;
            }
        };
        timeout(TIMEOUT, found).await.map_err(|_| Problem::new("no leader was elected"))
    }

    async fn try_leader(&self) -> Option<Leader> {
        // How many nodes report each term and leader.
        let mut reports: BTreeMap<(u64, u64), u16> = BTreeMap::new();
        for id in self.processes.keys() {
            if let Ok(NodeInfo { term, leader: Some(leader), .. }) = self.fetch_info(*id).await {
                *reports.entry((term, leader)).or_default() += 1;
            }
        }

        let ((term, leader), _) = reports.into_iter().find(|(_, count)| *count > self.layout.nodes / 2)?;
        let id = u16::try_from(leader).ok()?;
        let is_running = self.processes.contains_key(&id);
        is_running.then_some(Leader { id, term })
    }

    /// Waits until a node has applied everything that was committed when this was called.
    pub(super) async fn wait_until_caught_up(&self, id: u16) -> Result<(), Problem> {
        let leader = self.wait_for_leader().await?.id;
        let caught_up = async {
            let commit_index = loop {
                match self.fetch_info(leader).await {
                    Ok(info) => break info.committed,
                    Err(_) => sleep(POLL_INTERVAL).await,
                }
            };
            while self.fetch_info(id).await.map_or(0, |info| info.applied) < commit_index {
                sleep(POLL_INTERVAL).await;
            }
        };
        timeout(TIMEOUT, caught_up).await.map_err(|_| Problem::new(format!("node {id} does not catch up")))
    }

    async fn fetch_info(&self, id: u16) -> Result<NodeInfo, String> {
        info::ask(&self.layout.client(id).to_string(), &Credentials::default(), INFO_TIMEOUT).await
    }

    /// Reads all keys through each node.
    pub(super) async fn read_all_keys(&self, recorder: &Recorder) -> Result<(), Problem> {
        for address in self.clients() {
            let mut connection =
                Connection::open_any(&[address.to_string()], &Credentials::default(), TIMEOUT).await?;
            for key in recorder.keys() {
                let call = recorder.begin(KvOp::Get(key.clone()));
                let reply = connection.call(&["GET", &key]).await.map_err(Problem::new)?;
                recorder.end(call, &reply);
            }
        }

        Ok(())
    }

    pub(super) async fn close(mut self) {
        for node in self.processes.values_mut() {
            node.stop();
        }

        let all_exited = async {
            while !self.processes.is_empty() {
                match self.events.recv().await {
                    Some((id, NodeEvent::Exited(_))) => {
                        self.processes.remove(&id);
                    }
                    Some(_) => {}
                    None => return,
                }
            }
        };

        // Nodes that do not stop in time are killed when this process ends.
        let _ = timeout(TIMEOUT, all_exited).await;
    }
}
