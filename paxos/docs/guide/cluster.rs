// For the guide's examples: nodes in one thread, with a clock that only `run` advances.

include!("node.rs");

use quorate_paxos::Voters;

pub struct Cluster {
    pub nodes: std::collections::BTreeMap<NodeId, Node>,
    pub now: Time,
}

pub fn config(id: u64) -> Config {
    Config::new(NodeId(id), Voters::majority([1, 2, 3].map(NodeId)).unwrap())
}

impl Cluster {
    pub fn new(configs: [Config; 3]) -> Self {
        let mut cluster = Self { nodes: Default::default(), now: Time::ZERO };
        configs.into_iter().for_each(|config| cluster.start(config, Vec::new()));
        cluster
    }

    pub fn start(&mut self, config: Config, wal: Vec<Record>) {
        let id = config.id;
        self.nodes.insert(id, Node::start(config, wal, id.0, self.now).unwrap());
    }

    pub fn stop(&mut self, id: u64) -> Vec<Record> {
        self.nodes.remove(&NodeId(id)).unwrap().wal
    }

    pub fn node(&mut self, id: u64) -> &mut Node {
        self.nodes.get_mut(&NodeId(id)).unwrap()
    }

    pub fn submit(&mut self, id: u64, command: Command) -> quorate_paxos::Tag {
        let now = self.now;
        self.node(id).log.submit(now, command)
    }

    /// Lets two seconds pass.
    pub fn run(&mut self) {
        for _ in 0..400 {
            self.now = self.now + std::time::Duration::from_millis(5);
            let mut sent = Vec::new();
            for (from, node) in &mut self.nodes {
                node.drive(self.now, |to, message| sent.push((*from, to, message)));
            }
            for (from, to, message) in sent {
                if let Some(node) = self.nodes.get_mut(&to) {
                    node.log.receive(self.now, from, message);
                }
            }
        }
    }
}
