//! Finishes the trips that `trip` has stored up to version 0.1.13, when it ran a plain executor. `quorate-service` cannot
//! open that directory. Run this where you ran `trip`, while its three services are up:
//!
//! ```sh
//! cargo run -p quorate-examples --example drain_trips
//! ```
//!
//! Once no trip is open, it renames the directory, so that `trip` starts. If it is interrupted, run it again.
#![allow(clippy::print_stdout, reason = "it answers on the terminal")]
#![allow(clippy::wildcard_enum_match_arm, reason = "it needs no other events")]

#[path = "trip.rs"]
#[allow(dead_code, reason = "only its steps are needed")]
pub(crate) mod trip;

use std::{collections::BTreeMap, error::Error, fs, io, path::Path};

use quorate_host::{
    Application, Commands, Config, Folder, Handle, Host, Limits, Listener, Postcard, Tag, Time,
};
use quorate_txn::saga::{
    self, Script,
    executor::{Command, Event, Executor},
};
use tokio::{
    sync::mpsc::{self, UnboundedReceiver, UnboundedSender},
    time::timeout,
};

use self::trip::{CALL_TIMEOUT, RETRY_AFTER, Services, with_steps};

const DATA: &str = "quorate-data/trips";
const DRAINED: &str = "quorate-data/trips-drained";

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    tracing_subscriber::fmt().with_max_level(tracing::Level::WARN).with_writer(io::stderr).init();
    drain(trip::addresses()).await
}

/// Forwards the events, since their handler has to wait for a service.
struct Events(UnboundedSender<Event>);

impl Application for Events {
    type Machine = Executor;
    type Codec = Postcard;

    fn on_event(&mut self, _: Time, event: Event, _: &mut Commands<Command>) {
        let _ = self.0.send(event);
    }
}

pub(crate) async fn drain(services: Services) -> Result<(), Box<dyn Error>> {
    let identity = Folder::owner(Path::new(DATA))?.ok_or_else(|| format!("there are no trips in {DATA}"))?;
    println!("Finishing the trips of {DATA}.");

    // The directory's node id is part of its idempotency keys.
    let scripts = [with_steps(Script::postcard("trip")), with_steps(Script::json("trip-2"))];
    let plans = scripts.iter().map(Script::plan).collect();
    let sagas = saga::Config {
        call_timeout: CALL_TIMEOUT,
        retry_after: RETRY_AFTER,
        ..saga::Config::new(identity.node, plans)
    };

    let (sender, events) = mpsc::unbounded_channel();
    let config = Config { identity, data: DATA.into(), peers: BTreeMap::new(), limits: Limits::default() };
    let host = Host::open(config, Listener::bind("127.0.0.1:0".parse()?)?, sagas, Events(sender))?;
    let handle = host.handle();
    let running = tokio::spawn(host.run());

    let ended = finish(services, &scripts, &handle, events).await;
    handle.stop();
    running.await??; // if the host has failed, that is the reason
    ended?;

    fs::rename(DATA, DRAINED).map_err(|why| format!("cannot rename {DATA} to {DRAINED}: {why}"))?;
    println!("No trip of {DATA} is open. That directory is now {DRAINED}, and you can delete it.");
    Ok(())
}

async fn finish(
    services: Services,
    [postcard, json]: &[Script<Services, String>; 2],
    handle: &Handle<Events>,
    mut events: UnboundedReceiver<Event>,
) -> Result<(), Box<dyn Error>> {
    while handle.inspect(|sagas, _| sagas.open()).await? > 0 || !events.is_empty() {
        match events.recv().await.ok_or("the host has stopped")? {
            Event::Run(run) => {
                let script = if run.plan == "trip" { postcard } else { json };
                let call = timeout(run.timeout, script.execute(services, &run));
                let handle = handle.clone();
                tokio::spawn(async move {
                    if let Ok(report) = call.await {
                        let _ = handle.submit(Tag(0), report).await;
                    }
                });
            }
            Event::Retrying { key, error, .. } => println!("Call {key} is retried: {error}."),
            Event::Ended { saga, outcome: Ok(_), .. } => println!("Trip {saga} is booked."),
            Event::Ended { saga, outcome: Err(why), .. } => println!("Trip {saga} is not possible: {why}."),
            _ => {}
        }
    }
    Ok(())
}
