//! A table of live backends for a load balancer. See the README of this crate.
#![allow(
    clippy::print_stdout,
    clippy::wildcard_enum_match_arm,
    reason = "it prints a table, which few events change"
)]

use std::{collections::BTreeMap, env, error::Error};

use quorate_group::{Config, Event, Member};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let args: Vec<String> = env::args().skip(1).collect();
    let [id, listen, url, others @ ..] = &args[..] else {
        return Err("arguments: ID LISTEN_ADDRESS URL [SEED_ADDRESS]...".into());
    };
    let config = Config::new(id.parse()?, listen, "a long random text that only the members know");
    let (member, mut events) = Member::start(config).await?;
    member.set("url", url.clone()).await?;
    member.join(others).await?;

    let mut backends = BTreeMap::new();
    loop {
        tokio::select! {
            event = events.recv() => match event.ok_or("another process has this id")? {
                Event::Set { id, key, value } if key == "url" => {
                    backends.remove(&id);
                    backends.extend(value.map(|url| (id, url)));
                }
                Event::Gone { id, .. } => {
                    backends.remove(&id);
                }
                _ => continue,
            },
            _ = tokio::signal::ctrl_c() => return Ok(member.leave().await?),
        }
        println!("{backends:?}");
    }
}
