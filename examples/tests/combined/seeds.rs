//! State machines that derive identifiers from their seeds repeat none of them, with `Seed::random`.

use std::time::Duration;

use quorate_gossip::{self as gossip, Builder, Gossip};
use quorate_machine::{Durable, Fleet, FleetEvent, Keyed, Lab, NodeId, Seed};
use quorate_replication::{
    Command, Event, Seen, Store,
    store::{Config, Copies, Image},
};

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const WAIT: Duration = Duration::from_secs(5);

fn put(key: &'static str, value: &'static str, seen: Seen) -> Command {
    Command::Put { key: key.into(), value: Some(value.into()), copies: Copies::Majority, seen }
}

fn get(key: &'static str) -> Command {
    Command::Get { key: key.into(), copies: Copies::Majority, seen: Seen::default() }
}

fn start_gossip(lab: &mut Lab<Gossip>, id: NodeId) {
    lab.start_with(id, |(), _, now| Builder::lan(id, id.to_string()).start(Seed::random(), now)).unwrap();
}

#[test]
fn gossip_shows_the_new_value_of_a_key_after_a_restart() {
    let [watcher, publisher, _] = IDS;
    let mut lab = Lab::new();
    lab.resolve(|event: &gossip::Event| {
        let (id, address) = event.route()?;
        Some((id, String::from_utf8_lossy(&address).parse().ok()?))
    });
    start_gossip(&mut lab, watcher);

    for url in ["http://old", "http://new"] {
        start_gossip(&mut lab, publisher);
        lab.submit(publisher, gossip::Command::Join(vec![watcher.to_string().into()]));
        lab.submit(publisher, gossip::Command::Set { key: "url".into(), value: Some(url.into()) });
        lab.run(Duration::from_secs(60));
        assert_eq!(lab.node(watcher).unwrap().published_value(publisher, "url").unwrap(), url);
    }
}

fn start_store(lab: &mut Lab<Store>, id: NodeId) {
    lab.start_with(id, |image, _, now| Store::recover(Config::new(id, IDS), image, Seed::random(), now))
        .unwrap();
}

#[test]
fn a_store_with_a_new_disk_keeps_a_stored_write() {
    let [writer, reader, _] = IDS;
    let mut lab = Lab::new();
    for id in IDS {
        start_store(&mut lab, id);
    }
    lab.submit(writer, put("a", "first", Seen::default()));
    lab.run(WAIT);

    lab.replace_disk(writer, Image::default());
    lab.run(WAIT);
    lab.take_events();

    // The node writes before its peers can tell it which dots it has used.
    start_store(&mut lab, writer);
    lab.lose(|_, _, _| true);
    lab.submit(writer, put("b", "second", Seen::default()));
    lab.run(Duration::from_millis(50));
    lab.lose(|_, _, _| false);
    lab.run(WAIT);
    let events = lab.take_events();
    assert!(events.iter().any(|(_, event)| matches!(event, Event::Stored { .. })), "{events:?}");

    lab.submit(reader, get("b"));
    let Some((_, Event::Got { values, .. })) = lab.next_event(WAIT) else { panic!("the read has failed") };
    assert_eq!(values[..], ["second"]);
}

fn call(lab: &mut Lab<Fleet<u8, Store>>, store: u8, command: Command) -> Event {
    lab.submit(IDS[0], Keyed { key: store, inner: command });
    let Some((_, FleetEvent::Member(event))) = lab.next_event(WAIT) else { panic!("no response") };
    event.inner
}

#[test]
fn a_token_of_another_store_replaces_no_unread_value() {
    let mut lab = Lab::new();
    for id in IDS {
        let start = |_, _, now| {
            let mut seed = Seed::random();
            let mut stores = Fleet::new();
            for key in [0, 1] {
                let store = Store::recover(Config::new(id, IDS), Image::default(), seed.derive(), now);
                stores.try_insert(key, store.unwrap()).unwrap();
            }
            Ok(stores)
        };
        lab.start_with(id, start).unwrap();
    }
    lab.run(WAIT);

    call(&mut lab, 1, put("b", "bob", Seen::default()));
    let Event::Stored { seen, .. } = call(&mut lab, 0, put("a", "ann", Seen::default())) else {
        panic!("the write has failed")
    };
    call(&mut lab, 1, put("b", "ann", seen));

    let Event::Got { values, .. } = call(&mut lab, 1, get("b")) else { panic!("the read has failed") };
    assert!(values.iter().any(|value| value == "bob"), "{values:?}");
}
