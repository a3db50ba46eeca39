//! Runs a custom state machine: it adds numbers, stops, and recovers from its data directory.
//! It treats a missing directory as a first start, since it has no peers that could notice the loss.
#![allow(clippy::print_stdout, reason = "an example shows what it does")]

use std::{convert::Infallible, error::Error, hash::Hasher};

use quorate_host::{
    Application, Commands, Config, Durable, Host, Identity, Input, InputOf, Limits, Listener, Machine,
    NodeId, OutboxOf, Postcard, Seed, Tag, Ticket, Time,
};
use tokio::sync::mpsc;

/// Adds numbers, and emits each sum once it is on disk.
#[derive(Clone)]
pub(crate) struct Sum {
    sum: u64,
    unsynced: Vec<(Ticket, Tag, u64)>,
}

impl Machine for Sum {
    type Message = ();
    type Command = u64;
    type Record = u64;
    type Event = (Tag, u64);

    fn step(&mut self, _: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            Input::Submit { tag, command } => {
                self.sum = self.sum.saturating_add(command);
                let ticket = out.persist(command);
                self.unsynced.push((ticket, tag, self.sum));
            }
            Input::Persisted(upto) if out.has_issued(upto) => {
                let durable = self.unsynced.partition_point(|(ticket, ..)| *ticket <= upto);
                for (_, tag, sum) in self.unsynced.drain(..durable) {
                    out.emit((tag, sum));
                }
            }
            Input::Persisted(_) | Input::Receive { .. } | Input::Wake => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        hasher.write_u64(self.sum);
    }
}

impl Durable for Sum {
    type Config = ();
    type Image = u64;
    type Error = Infallible;

    fn absorb(image: &mut u64, record: u64) -> Result<(), Infallible> {
        *image = image.saturating_add(record);
        Ok(())
    }

    fn recover((): (), image: u64, _: Seed, _: Time) -> Result<Self, Infallible> {
        Ok(Self { sum: image, unsynced: Vec::new() })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(u64)) {
        record(self.sum);
    }
}

/// Passes the sums to `add_once`.
struct Sums(mpsc::UnboundedSender<u64>);

impl Application for Sums {
    type Machine = Sum;
    type Codec = Postcard;

    fn on_event(&mut self, _: Time, (_, sum): (Tag, u64), _: &mut Commands<u64>) {
        let _ = self.0.send(sum);
    }
}

async fn add_once(config: Config, number: u64) -> Result<u64, Box<dyn Error>> {
    let (sums_in, mut sums) = mpsc::unbounded_channel();
    let listener = Listener::bind("127.0.0.1:0".parse()?)?;
    let host = Host::open(config, listener, (), Sums(sums_in))?;
    let handle = host.handle();
    let running = tokio::spawn(host.run());
    handle.submit(Tag(1), number).await?;

    let sum = sums.recv().await.ok_or("the host has stopped")?;
    handle.stop();
    running.await??;
    Ok(sum)
}

fn main() -> Result<(), Box<dyn Error>> {
    let folder = tempfile::tempdir()?;
    let config = Config {
        identity: Identity { cluster: "example".into(), node: NodeId(1) },
        data: folder.path().join("n1"),
        peers: [].into(), // the addresses of the other nodes
        limits: Limits::default(),
    };

    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        println!("{}", add_once(config.clone(), 40).await?);
        println!("{} after a restart", add_once(config, 2).await?);
        Ok(())
    })
}
