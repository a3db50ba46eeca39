//! Nodes that run different programs, and clients that write to all of them.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex,
        mpsc::{self, Receiver, SyncSender},
    },
    thread::{self, JoinHandle},
};

use quorate_service::{Ended, Node, StartError, Status, block_on};
use quorate_sim::{depth::is_full, harness::eventually};

use super::{
    bank_v2::Reply,
    database::Disk,
    programs::{Deposit, FirstVersion, Program},
};
use crate::common::Site;

/// A node of any program.
trait Server: Send + Sync {
    fn deposit(&self, deposit: Deposit) -> Option<Reply>;
    fn log_status(&self) -> Status;
    fn discard_log(&self);
    fn shut_down(&self);
}

impl<P: Program> Server for Node<P> {
    fn deposit(&self, deposit: Deposit) -> Option<Reply> {
        P::deposit(self, deposit)
    }

    fn log_status(&self) -> Status {
        block_on(self.status()).unwrap()
    }

    fn discard_log(&self) {
        // A leader would keep the entries that a member lacks, so it steps down first.
        let _ = block_on(self.transfer_leadership(None));
        block_on(self.compact()).unwrap();
    }

    fn shut_down(&self) {
        block_on(self.stop()).unwrap();
    }
}

type Servers = Mutex<BTreeMap<u64, Arc<dyn Server>>>;

fn running(servers: &Servers) -> Vec<Arc<dyn Server>> {
    servers.lock().unwrap().values().cloned().collect()
}

pub(super) struct Cluster {
    pub(super) site: Site,
    disks: BTreeMap<u64, Disk>,
    servers: Arc<Servers>,
    /// The clients by the id of their account. Each has an account of its own.
    clients: BTreeMap<u64, Client>,
}

struct Client {
    /// Has a message for each deposit. It is bounded, which limits the load during one step of a test.
    acknowledged: Receiver<()>,
    thread: JoinHandle<u64>,
}

impl Cluster {
    /// Starts the nodes 1 to 3, and the clients.
    pub(super) fn new<P: FirstVersion>() -> Self {
        let mut cluster = Self {
            site: Site::new(),
            disks: BTreeMap::new(),
            servers: Arc::default(),
            clients: BTreeMap::new(),
        };
        let nodes = [1, 2, 3].map(|id| cluster.spawn::<P>(id));

        for id in 1..=2 {
            let session = eventually("a session", || P::open_session(&nodes[0]));
            let servers = Arc::clone(&cluster.servers);
            let (acknowledge, acknowledged) = mpsc::sync_channel(if is_full() { 100 } else { 3 });
            let thread = thread::spawn(move || run_client(&servers, session, id, &acknowledge));
            cluster.clients.insert(id, Client { acknowledged, thread });
        }
        cluster
    }

    /// Starts a node that no client uses.
    pub(super) fn try_start<P: Program>(&mut self, id: u64) -> Result<Node<P>, StartError> {
        let config = self.site.config(id, &[1, 2, 3]);
        P::start(config, self.disks.entry(id).or_default().clone())
    }

    fn spawn<P: Program>(&mut self, id: u64) -> Node<P> {
        let node = self.try_start::<P>(id).unwrap();
        self.servers.lock().unwrap().insert(id, Arc::new(node.clone()));
        node
    }

    /// Starts a node, and waits until it has caught up.
    pub(super) fn start<P: Program>(&mut self, id: u64) -> Node<P> {
        let node = self.spawn::<P>(id);
        eventually("a read", || {
            assert_eq!(node.watch().borrow().broken, None, "node {id}");
            block_on(node.read(|_| ())).ok()
        });
        self.wait_for_deposits();
        node
    }

    pub(super) fn stop(&self, id: u64) {
        self.wait_for_deposits();
        let server = self.servers.lock().unwrap().remove(&id).unwrap();
        server.shut_down();
    }

    /// Waits for a further deposit of each client. They continue during the next step.
    pub(super) fn wait_for_deposits(&self) {
        for client in self.clients.values() {
            while client.acknowledged.try_recv().is_ok() {}
            client.acknowledged.recv().expect("the client continues");
        }
    }

    /// Runs a long step. In the full tier, the clients write throughout.
    pub(super) fn with_load<T: Send>(&self, step: impl FnOnce() -> T + Send) -> T {
        thread::scope(|scope| {
            let step = scope.spawn(step);
            while is_full() && !step.is_finished() {
                self.wait_for_deposits();
            }
            step.join().unwrap()
        })
    }

    /// Compacts the logs so far that any node that is not running needs a snapshot.
    pub(super) fn discard_logs(&self) {
        let servers = running(&self.servers);
        let missed = servers.iter().map(|server| server.log_status().last_index).max().unwrap() + 1;
        for server in servers {
            eventually("a compaction", || {
                self.wait_for_deposits();
                server.discard_log();
                (server.log_status().first_index > missed).then_some(())
            });
        }
    }

    /// Stops the clients, and returns the balances that they expect.
    pub(super) fn stop_clients(&mut self) -> BTreeMap<u64, u64> {
        let mut balances = BTreeMap::new();
        while let Some((id, client)) = self.clients.pop_first() {
            drop(client.acknowledged);
            balances.insert(id, client.thread.join().unwrap());
        }
        balances
    }
}

/// Deposits through each node in turn until the receiver is gone, and returns the balance.
fn run_client(servers: &Servers, session: u64, id: u64, acknowledge: &SyncSender<()>) -> u64 {
    let mut attempts = 0;
    let mut number = 0;
    loop {
        number += 1;
        let reply = eventually("a deposit", || {
            attempts += 1;
            let servers = running(servers);
            servers[attempts % servers.len()].deposit(Deposit { session, number, id })
        });
        assert_eq!(reply, Reply::Balance(number), "account {id}");

        if acknowledge.send(()).is_err() {
            return number;
        }
    }
}

/// Checks that a node stops by itself, before it has served a linearizable read.
pub(super) fn assert_breaks<P: Program>(node: &Node<P>) {
    eventually("the node breaks", || {
        assert!(block_on(node.read(|_| ())).is_err(), "the old program serves clients");
        node.watch().borrow().broken.clone()
    });
    assert!(matches!(block_on(node.stop()), Err(Ended::Broken(_))));
}
