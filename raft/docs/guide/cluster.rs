// Servers in one thread, for the examples of the guide.
include!("server.rs");

use quorate_raft::{Role, node::Change};

struct Cluster {
    servers: std::collections::BTreeMap<u64, Server>,
    now: Time,
}

fn builder(id: u64) -> Builder {
    Builder::new(NodeId(id), [(NodeId(1), "a:7000"), (NodeId(2), "b:7000"), (NodeId(3), "c:7000")]).unwrap()
}

impl Cluster {
    /// Three servers, of which the first leads.
    fn with(builder: impl Fn(u64) -> Builder) -> Result<Self> {
        let mut cluster = Self { servers: Default::default(), now: Time::ZERO };
        for id in 1..=3 {
            cluster.start(builder(id), Vec::new())?;
        }
        cluster.ask(1, Command::Campaign)?;
        Ok(cluster)
    }

    fn start(&mut self, builder: Builder, wal: Vec<Record>) -> Result<()> {
        let server = Server::start(builder, wal, self.now.as_nanos() + self.servers.len() as u64, self.now)?;
        self.servers.insert(server.node.machine().status().id.0, server);
        self.run(1)
    }

    /// Submits a command, lets half a second pass, and returns the outcome.
    fn ask(&mut self, id: u64, command: Command) -> Result<Event> {
        let tag = self.servers.get_mut(&id).ok_or("no such server")?.node.submit(self.now, command);
        self.run(500)?;
        Ok(self.servers[&id].events.iter().find(|event| event.tag() == Some(tag)).ok_or("no outcome")?.clone())
    }

    fn run(&mut self, millis: u64) -> Result<()> {
        for _ in 0..millis {
            self.now = self.now + std::time::Duration::from_millis(1);
            let mut sent = Vec::new();
            for (from, server) in &mut self.servers {
                server.poll(self.now, |to, message| sent.push((NodeId(*from), to, message)))?;
            }
            for (from, to, message) in sent {
                if let Some(server) = self.servers.get_mut(&to.0) {
                    server.node.receive(self.now, from, message);
                }
            }
        }
        Ok(())
    }
}
