//! The program of a member. It reports on its standard output what it sees.

use std::{
    env,
    io::{self, Read},
    process, thread,
    time::Duration,
};

use quorate_group::{Config, Event, Member, View};

/// The first argument of a process that is to run a member. The others are its id and the addresses to join.
pub(crate) const MEMBER: &str = "run-a-member";

/// Runs a member if the arguments say so, until the process is killed. Otherwise returns `false`.
pub(crate) fn run_if_asked() -> bool {
    let args: Vec<String> = env::args().collect();
    let [_, first, id, addresses @ ..] = &args[..] else { return false };
    if first != MEMBER {
        return false;
    }
    thread::spawn(|| {
        // The test holds the other end, so this member exits whenever the test does.
        let _ = io::stdin().read_to_end(&mut Vec::new());
        process::exit(0);
    });
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(run(id.parse().unwrap(), addresses));
    true
}

async fn run(id: u64, addresses: &[String]) {
    let mut config = Config::new(id, "127.0.0.1:0", "processes");
    config.gossip.probe_every = Duration::from_millis(200);
    config.gossip.probe_timeout = Duration::from_millis(80);
    config.gossip.gossip_every = Duration::from_millis(40);
    config.gossip.heal_every = Duration::from_millis(400);
    config.gossip.forget_after = Duration::from_secs(1);
    let (member, mut events) = Member::start(config).await.unwrap();
    println!("listens {}", member.address());
    member.join(addresses).await.unwrap();
    let mut view = member.watch();
    let mut shown = String::new();
    loop {
        tokio::select! {
            event = events.recv() => {
                if let Event::Gone { id, .. } = event.expect("nobody replaces this member") {
                    println!("gone {}", id.0);
                }
            }
            changed = view.changed() => {
                changed.unwrap();
                let line = describe(&view.borrow_and_update());
                if line != shown {
                    println!("{line}");
                    shown.clone_from(&line);
                }
            }
        }
    }
}

fn describe(view: &View) -> String {
    format!("view {} {} {}", view.group.live, view.group.gone, view.group.sum)
}
