//! A cluster of banks in one thread.
#![allow(dead_code, reason = "each test program uses only some of these helpers")]

use std::{assert_matches, collections::BTreeMap, time::Duration};

use quorate_shards::{
    Error, Layout, Part, Settings, Status,
    machine::{Command, Config, Event, Lab, Node, NodeId, Reply, Tag},
};

use crate::bank::Bank;

/// Creates a cluster of the nodes 1 to `nodes`, and runs them until they have elected their leaders.
pub(crate) fn started_lab(nodes: u64, config: impl Fn(u64) -> Config) -> Lab<Node> {
    let mut lab = Lab::new();
    for id in 1..=nodes {
        lab.start(NodeId(id), config(id)).unwrap();
    }

    lab.submit(NodeId(1), Command::new_cluster());
    assert_matches!(lab.next_event(Duration::from_secs(20)), Some((_, Event::Done { result: Ok(_), .. })));
    lab.run(Duration::from_secs(8));
    lab
}

pub(crate) struct Cluster {
    pub(crate) lab: Lab<Node>,
    pub(crate) settings: Settings,
    initial_members: u64,
    results: BTreeMap<Tag, Result<Vec<Reply>, Error>>,
    pub(crate) broken: Vec<String>,
}

impl Cluster {
    pub(crate) fn new(nodes: u64, layout: Layout) -> Self {
        Self::with(nodes, |settings| settings.layout = layout)
    }

    pub(crate) fn with(initial_members: u64, edit: impl FnOnce(&mut Settings)) -> Self {
        let mut cluster = Self::unstarted(initial_members, edit);
        cluster.lab = started_lab(initial_members, |id| cluster.config::<Bank>(id));
        cluster
    }

    pub(crate) fn unstarted(initial_members: u64, edit: impl FnOnce(&mut Settings)) -> Self {
        let mut settings = Settings::default();
        edit(&mut settings);
        Self { lab: Lab::new(), settings, initial_members, results: BTreeMap::new(), broken: Vec::new() }
    }

    pub(crate) fn start(&mut self, id: u64) {
        self.start_as::<Bank>(id);
    }

    /// Starts or restarts a node with another type of shards.
    pub(crate) fn start_as<S: Part>(&mut self, id: u64) {
        self.lab.start(NodeId(id), self.config::<S>(id)).unwrap();
    }

    pub(crate) fn config<S: Part>(&self, id: u64) -> Config {
        let mut config = Config::new::<S>(NodeId(id), (1..=self.initial_members).map(NodeId));
        config.settings = self.settings.clone();
        config
    }

    /// Asks node 1 for a new cluster.
    pub(crate) fn create(&mut self) {
        self.call(1, Command::new_cluster()).unwrap();
    }

    pub(crate) fn run_millis(&mut self, millis: u64) {
        self.lab.run(Duration::from_millis(millis));
    }

    pub(crate) fn node(&self, id: u64) -> &Node {
        self.lab.node(NodeId(id)).unwrap()
    }

    pub(crate) fn status(&self, id: u64) -> Status {
        self.node(id).status()
    }

    /// How many shards a node leads.
    pub(crate) fn shards_led_by(&self, id: u64) -> usize {
        self.status(id).parts.iter().filter(|part| part.leader == Some(id)).count()
    }

    pub(crate) fn submit(&mut self, id: u64, command: Command) -> Tag {
        self.lab.submit(NodeId(id), command)
    }

    /// Runs the cluster until this command has ended, and returns its balances.
    pub(crate) fn result(&mut self, tag: Tag) -> Result<Vec<i64>, Error> {
        self.replies(tag)?.iter().map(Reply::decode).collect()
    }

    pub(crate) fn replies(&mut self, tag: Tag) -> Result<Vec<Reply>, Error> {
        while !self.results.contains_key(&tag) {
            let (_, event) = self.lab.next_event(self.settings.call_timeout * 2).expect("every call ends");
            if let Event::Done { tag, result } = event {
                assert_eq!(self.results.insert(tag, result), None);
            } else if let Event::Broken(why) = event {
                self.broken.push(why.to_string());
            }
        }
        self.results.remove(&tag).unwrap()
    }

    pub(crate) fn call(&mut self, id: u64, command: Command) -> Result<Vec<i64>, Error> {
        let tag = self.submit(id, command);
        self.result(tag)
    }

    pub(crate) fn write(&mut self, id: u64, account: u64, amount: i64) -> Result<i64, Error> {
        Ok(self.call(id, Command::write::<Bank>(account, amount))?[0])
    }

    pub(crate) fn read(&mut self, id: u64, account: u64) -> Result<i64, Error> {
        Ok(self.call(id, Command::read::<Bank>(&account, &()))?[0])
    }

    /// Adds a node and starts it.
    pub(crate) fn add(&mut self, on: u64, id: u64) {
        self.call(on, Command::add(NodeId(id), "")).unwrap();
        self.start(id);
    }

    /// Calls `meanwhile` until this node reports that no move or split is pending.
    pub(crate) fn settle_with(&mut self, id: u64, mut meanwhile: impl FnMut(&mut Self)) {
        for _ in 0..5_000 {
            if self.status(id).is_settled {
                return;
            }
            meanwhile(self);
            self.run_millis(20);
        }
        panic!("not settled: {:#?}", self.status(id));
    }

    pub(crate) fn settle(&mut self, id: u64) {
        self.settle_with(id, |_| {});
    }
}

pub(crate) fn transfer(from: u64, to: u64, amount: i64) -> Command {
    Command::transact::<Bank>([(from, -amount), (to, amount)])
}
