//! The program of a member. It reports on its standard output what it sees.

use std::time::Duration;

use quorate_group::{Config, Event, Member, View};

/// The arguments are its id, its address, and the addresses to join.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(arguments: &[&str]) {
    let [id, address, others @ ..] = arguments else { panic!("{arguments:?}") };
    let mut config = Config::new(id.parse::<u64>().unwrap(), *address, "processes");
    config.gossip.probe_every = Duration::from_millis(200);
    config.gossip.probe_timeout = Duration::from_millis(80);
    config.gossip.gossip_every = Duration::from_millis(40);
    config.gossip.heal_every = Duration::from_millis(400);
    config.gossip.forget_after = Duration::from_secs(1);
    let (member, mut events) = Member::start(config).await.unwrap();
    println!("ready");
    member.join(others).await.unwrap();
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
