//! Finishes the trips that `trip` has stored up to version 0.1.13, when it ran a plain executor. `quorate-service` cannot
//! open that directory. A new program does not need this file.
#![allow(clippy::wildcard_enum_match_arm, reason = "it needs no other events")]

use std::{collections::BTreeMap, error::Error, path::Path, time::Duration};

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

use super::{RETRY_AFTER, Services, with_steps};

const DATA: &str = "quorate-data/trips";

/// Forwards the events, since their handler has to wait for a service.
struct Events(UnboundedSender<Event>);

impl Application for Events {
    type Machine = Executor;
    type Codec = Postcard;

    fn on_event(&mut self, _: Time, event: Event, _: &mut Commands<Command>) {
        let _ = self.0.send(event);
    }
}

/// Returns once the old directory has no open trip, or immediately if there is no such directory.
pub(super) async fn drain(services: Services, call_timeout: Duration) -> Result<(), Box<dyn Error>> {
    let Some(identity) = Folder::owner(Path::new(DATA))? else { return Ok(()) };
    println!("Finishing the trips of {DATA}.");

    // The directory's node id is part of its idempotency keys.
    let scripts = [with_steps(Script::postcard("trip")), with_steps(Script::json("trip-2"))];
    let plans = scripts.iter().map(Script::plan).collect();
    let sagas =
        saga::Config { call_timeout, retry_after: RETRY_AFTER, ..saga::Config::new(identity.node, plans) };

    let (sender, events) = mpsc::unbounded_channel();
    let config = Config { identity, data: DATA.into(), peers: BTreeMap::new(), limits: Limits::default() };
    let host = Host::open(config, Listener::bind("127.0.0.1:0".parse()?)?, sagas, Events(sender))?;
    let handle = host.handle();
    let running = tokio::spawn(host.run());

    let ended = finish(services, &scripts, &handle, events).await;
    handle.stop();
    running.await??; // if the host has failed, that is the reason
    ended?;

    println!("No trip of {DATA} is open, so you can delete that directory.");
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
