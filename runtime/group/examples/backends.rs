//! A table of live backends for a load balancer. See the README of this crate.
#![allow(clippy::print_stdout, reason = "it prints a table")]

use std::{env, error::Error, fs};

use quorate_group::{Config, Event, Member};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    tracing_subscriber::fmt().with_max_level(tracing::Level::WARN).with_writer(std::io::stderr).init();
    let args: Vec<String> = env::args().skip(1).collect();
    let [id, listen, url, seeds @ ..] = &args[..] else {
        return Err("arguments: ID LISTEN_ADDRESS URL [SEED_ADDRESS]...".into());
    };

    let secret = fs::read_to_string("group.secret").map_err(|error| format!("group.secret: {error}"))?;
    let key = fs::read("group.key").map_err(|error| format!("group.key: {error}"))?;
    let key = key.try_into().map_err(|_| "group.key must have 32 bytes")?;

    let config = Config::new(id.parse()?, listen, secret.trim()).encrypt(key);
    let (member, mut events) = Member::start(config).await?;
    member.set("url", url.clone()).await?;
    member.join(seeds).await?;

    let mut interrupt = std::pin::pin!(tokio::signal::ctrl_c());
    loop {
        println!("backends:");
        for (id, backend) in member.snapshot().await? {
            if let Some(url) = backend.keys.get("url".as_bytes()) {
                println!("  {id} {}", String::from_utf8_lossy(url));
            }
        }

        tokio::select! {
            event = events.recv() => match event {
                Some(Event::Replaced { .. }) => return Err("another process has this id".into()),
                Some(_) => {} // print the table again
                None => return Err("the member has stopped".into()),
            },
            _ = &mut interrupt => break,
        }
    }

    member.leave().await?;
    Ok(())
}
