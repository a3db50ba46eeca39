//! The program of a member. It reports on its standard output what it sees.

use std::time::Duration;

use quorate_group::{Config, Event, GossipBuilder, Member, NodeId, View, Why};

const OLD_KEY: [u8; 32] = [1; 32];
const NEW_KEY: [u8; 32] = [2; 32];

/// The settings in each round of a switch to encryption, and of the key rotation that follows it.
pub(crate) const ROUNDS: [fn(Config) -> Config; 7] = [
    |config| config,
    |config| config.accept_key(OLD_KEY),
    |config| config.encrypt(OLD_KEY).accept_plaintext(),
    |config| config.encrypt(OLD_KEY),
    |config| config.encrypt(OLD_KEY).accept_key(NEW_KEY),
    |config| config.encrypt(NEW_KEY).accept_key(OLD_KEY),
    |config| config.encrypt(NEW_KEY),
];

/// The arguments are its id, its suspicion multiplier, an index into [`ROUNDS`], its address, and the
/// addresses to join.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn run(arguments: &[&str]) {
    let [id, multiplier, round, address, others @ ..] = arguments else { panic!("{arguments:?}") };
    let id: NodeId = id.parse().unwrap();
    let round: usize = round.parse().unwrap();
    let builder = GossipBuilder::lan(id, "").suspicion_multiplier(multiplier.parse().unwrap());
    let mut config = ROUNDS[round](Config::from_builder(builder, *address, "processes"));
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
                let event = event.expect("nobody replaces this member");
                if let Event::Gone { id, why: Why::Silent { .. } } = event {
                    println!("dead {}", id.0);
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

fn describe(View { group, datagrams, .. }: &View) -> String {
    let rejected = datagrams.not_encrypted + datagrams.not_decrypted;
    format!("view {} {} {} {rejected}", group.live, group.gone, group.sum)
}
