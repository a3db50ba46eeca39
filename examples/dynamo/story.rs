//! Runs the nodes in a `Lab`, whose network and clock are virtual, and describes what happens.

use std::{error::Error, time::Duration};

use quorate_gossip as gossip;
use quorate_machine::{
    Either::{First, Second},
    Lab, NodeId, Time,
};

use super::{
    message::{Command, Event, Outcome, Values, Write},
    node::{self, Node},
    store::Store,
};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

pub(crate) fn tell(seed: u64) -> Result<String> {
    let mut cluster = Cluster { lab: Lab::with_seed(seed), running: Vec::new(), lines: Vec::new() };
    cluster.lab.resolve(node::resolve);
    let [n1, n2, n3, n4, n5, n6] = [1, 2, 3, 4, 5, 6].map(NodeId);

    cluster.chapter("Five nodes start. Each knows only the address of n1.");
    for id in [n1, n2, n3, n4, n5] {
        cluster.start(id)?;
    }
    cluster.settle()?;
    let peers: Vec<_> = cluster.store(n5).peers.ids().collect();
    cluster.say(&format!("gossip tells n5 about {peers:?}"));
    for number in 1..30 {
        cluster.request(n1, put(&format!("key {number}"), "value", &Values::new()))?;
    }
    let cart = cluster.put(n1, "milk", &Values::new())?;
    cluster.show_placement()?;

    let crashed = cluster.store(n1).peers.owners("cart")[0];
    cluster.chapter(&format!("{crashed} crashes, and a client writes the cart immediately."));
    cluster.lab.crash(crashed);
    cluster.running.retain(|id| *id != crashed);
    let [a, b, c, d] = cluster.running[..].try_into()?;
    let cart = cluster.put(a, "milk, tea", &cart)?;
    let replicas = cluster.store(a).peers.replicas(cluster.lab.now(), "cart");
    cluster.say(&format!("φ suspects {crashed}, so that write has gone to {replicas:?}"));
    cluster.settle()?;
    cluster.say(&format!("gossip has declared {crashed} dead, and the others have restored its copies"));
    cluster.show_placement()?;

    cluster
        .chapter(&format!("A partition separates {a} and {b} from {c} and {d}. Both sides write the cart."));
    cluster.lab.lose(move |from, to, _| [a, b].contains(&from) != [a, b].contains(&to));
    cluster.put(a, "milk, tea, eggs", &cart)?;
    cluster.put(d, "milk, tea, bread", &cart)?;

    cluster.chapter("The partition heals. Neither write has seen the other, so both are kept as siblings.");
    cluster.lab.lose(|_, _, _| false);
    cluster.settle()?;
    let siblings = cluster.get(b)?;
    cluster.put(b, "milk, tea, eggs, bread", &siblings)?;
    cluster.get(c)?;

    cluster.chapter("A sixth node starts, and takes over its share of the keys.");
    cluster.start(n6)?;
    cluster.show_placement()?;
    cluster.get(n6)?;
    Ok(cluster.lines.join("\n").trim_start().to_owned())
}

/// A put that replaces the values that its client has read.
fn put(key: &str, value: &str, read: &Values) -> Command {
    Command::Put { key: key.to_owned(), write: Write { value: value.to_owned(), context: read.context() } }
}

struct Cluster {
    lab: Lab<Node>,
    running: Vec<NodeId>,
    lines: Vec<String>,
}

/// What the story does, and shows.
impl Cluster {
    fn start(&mut self, id: NodeId) -> Result<()> {
        self.lab.start(id, node::config(id, id.to_string()))?;
        self.running.push(id);
        let seed_address = self.running[0].to_string();
        self.lab.submit(id, First(gossip::Command::Join(vec![seed_address.into()])));
        Ok(())
    }

    fn put(&mut self, id: NodeId, value: &str, read: &Values) -> Result<Values> {
        let values = self.request(id, put("cart", value, read))?;
        self.say(&format!("{id}: put cart = {value:?}"));
        Ok(values)
    }

    fn get(&mut self, id: NodeId) -> Result<Values> {
        let values = self.request(id, Command::Get { key: "cart".to_owned() })?;
        self.say(&format!("{id}: get cart = {:?}", values.values().collect::<Vec<_>>()));
        Ok(values)
    }

    fn show_placement(&mut self) -> Result<()> {
        self.settle()?;
        let count = |id: &NodeId| format!("{id} has {}", self.store(*id).replica.keys().count());
        let counts: Vec<_> = self.running.iter().map(count).collect();
        self.say(&format!("of 30 keys, {}", counts.join(", ")));

        let owners = self.store(self.running[0]).peers.owners("cart");
        self.say(&format!("the ring puts the cart on {owners:?}"));
        Ok(())
    }

    fn chapter(&mut self, text: &str) {
        self.lines.push(format!("\n{text}"));
    }

    fn say(&mut self, text: &str) {
        let seconds = self.lab.now().since(Time::ZERO).as_secs_f64();
        self.lines.push(format!("{seconds:6.1} s  {text}"));
    }
}

/// The driver.
impl Cluster {
    /// Runs the nodes until the next event, or for a moment. Returns the event if it is one of a store.
    fn step(&mut self) -> Option<Event> {
        let (id, event) = self.lab.next_event(Duration::from_millis(100))?;
        if let Some(command) = node::react(&event) {
            self.lab.submit(id, command);
        }

        let Second(event) = event else { return None };
        Some(event)
    }

    fn request(&mut self, id: NodeId, command: Command) -> Result<Values> {
        let tag = self.lab.submit(id, Second(command));
        loop {
            match self.step() {
                Some(Event { tag: it, outcome: Outcome::Values(values) }) if it == tag => return Ok(values),
                Some(Event { outcome: Outcome::Timeout | Outcome::CatchingUp, .. }) => {
                    return Err("a request has timed out".into());
                }
                _ => {}
            }
        }
    }

    fn settle(&mut self) -> Result<()> {
        let limit = self.lab.now() + Duration::from_secs(120);
        while !self.running.iter().all(|id| self.has_settled(*id)) {
            if self.lab.now() > limit {
                return Err("the nodes do not converge".into());
            }
            self.step();
        }
        Ok(())
    }

    /// Whether a node knows exactly the running ones, and holds only its own keys, as their other owners do.
    fn has_settled(&self, id: NodeId) -> bool {
        let Store { peers, replica, has_caught_up, .. } = self.store(id);
        if !has_caught_up || !peers.ids().eq(self.running.iter().copied().filter(|other| *other != id)) {
            return false;
        }

        replica.keys().all(|key| {
            let owners = peers.owners(key);
            let has_same_values = |owner: &NodeId| self.store(*owner).replica.get(key) == replica.get(key);
            owners.contains(&id) && owners.iter().all(has_same_values)
        })
    }

    fn store(&self, id: NodeId) -> &Store {
        self.lab.node(id).expect("the node is running").second()
    }
}
