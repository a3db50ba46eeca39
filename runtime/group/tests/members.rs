//! Members on loopback, all in one process.

use std::{
    net::{SocketAddr, UdpSocket},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use quorate_group::{Config, Error, Event, GossipBuilder, Member, NodeId, Refusal, Why};
use quorate_sim::ports::free_udp_addresses;
use tokio::{sync::mpsc::Receiver, time::timeout};

const LOOPBACK: &str = "127.0.0.1:0";
/// The shortest secret that is allowed beyond loopback.
const LONG_SECRET: &str = "exactly 16 bytes";
const SHORT_SECRET: &str = "merely 15 bytes";

/// Probes are frequent, so that the tests are quick.
fn config(id: u64, secret: &str) -> Config {
    let mut config = Config::new(id, LOOPBACK, secret);
    config.gossip.probe_every = Duration::from_millis(200);
    config.gossip.probe_timeout = Duration::from_millis(80);
    config.gossip.gossip_every = Duration::from_millis(20);
    config.gossip.heal_every = Duration::from_millis(400);
    config
}

async fn start(id: u64, secret: &str) -> (Member, Receiver<Event>) {
    Member::start(config(id, secret)).await.unwrap()
}

/// Two members that have joined each other.
async fn pair() -> [(Member, Receiver<Event>); 2] {
    let (one, mut events_of_one) = start(1, "secret").await;
    let (two, mut events_of_two) = start(2, "secret").await;
    two.join([one.address().to_string()]).await.unwrap();

    assert_eq!(events_of_one.recv().await, Some(Event::Up { id: NodeId(2), address: two.address() }));
    assert_eq!(events_of_two.recv().await, Some(Event::Up { id: NodeId(1), address: one.address() }));
    [(one, events_of_one), (two, events_of_two)]
}

#[tokio::test]
async fn members_find_each_other_through_any_of_them() {
    let [(one, mut events), (two, _)] = pair().await;
    let (three, mut other_events) = start(3, "secret").await;
    three.join([two.address().to_string()]).await.unwrap();
    assert_eq!(events.recv().await, Some(Event::Up { id: NodeId(3), address: three.address() }));

    let mut found = [other_events.recv().await.unwrap(), other_events.recv().await.unwrap()];
    found.sort_by_key(|event| matches!(event, Event::Up { id: NodeId(2), .. }));
    assert_eq!(
        found,
        [(1, &one), (2, &two)].map(|(id, member)| Event::Up { id: NodeId(id), address: member.address() })
    );
}

#[tokio::test]
async fn a_broadcast_fails_if_its_sender_leaves_before_it_is_acknowledged() {
    let [(one, _events), (two, mut events_of_two)] = pair().await;

    // The other member stops without notice, and is still considered alive.
    drop(two);
    while events_of_two.recv().await.is_some() {}

    let (told, left) = tokio::join!(one.tell("hello"), one.leave());
    assert!(matches!(told, Err(Error::Refused(Refusal::Gone))), "{told:?}");
    left.unwrap();
}

#[tokio::test]
async fn a_host_is_found_by_its_name() {
    let (one, mut events) = start(1, "secret").await;
    let (two, _) = start(2, "secret").await;
    two.join([format!("localhost:{}", one.address().port())]).await.unwrap();
    assert_eq!(events.recv().await, Some(Event::Up { id: NodeId(2), address: two.address() }));
}

#[tokio::test]
async fn published_keys_and_broadcasts_reach_another_member() {
    let [(one, mut events), (two, _)] = pair().await;
    let set = |value: Option<&'static str>| Event::Set {
        id: NodeId(2),
        key: "port".into(),
        value: value.map(Into::into),
    };

    two.set("port", "80").await.unwrap();
    assert_eq!(events.recv().await, Some(set(Some("80"))));

    two.unset("port").await.unwrap();
    assert_eq!(events.recv().await, Some(set(None)));

    two.tell("hello").await.unwrap();
    assert_eq!(events.recv().await, Some(Event::Told { id: NodeId(2), message: "hello".into() }));

    two.leave().await.unwrap();
    assert_eq!(events.recv().await, Some(Event::Gone { id: NodeId(2), why: Why::Left }));
    assert!(matches!(two.tell("too late").await, Err(Error::Refused(Refusal::Gone))));

    one.tell("no member has to receive this").await.unwrap();
}

#[tokio::test]
async fn a_snapshot_has_the_live_members_with_their_current_keys() {
    let [(one, mut events), (two, _)] = pair().await;
    one.set("role", "proxy").await.unwrap();
    two.set("job", "runs").await.unwrap();
    events.recv().await.unwrap();
    two.set("role", "cache").await.unwrap();
    events.recv().await.unwrap();
    two.unset("job").await.unwrap();
    events.recv().await.unwrap();

    let mut members = one.snapshot().await.unwrap();
    for (id, member, role) in [(1, &one, "proxy"), (2, &two, "cache")] {
        assert_eq!(members[&NodeId(id)].address, member.address());
        assert_eq!(members[&NodeId(id)].keys, [("role".into(), role.into())].into());
    }

    two.leave().await.unwrap();
    assert!(matches!(events.recv().await, Some(Event::Gone { .. })));

    members.remove(&NodeId(2));
    assert_eq!(one.snapshot().await.unwrap(), members);
    assert!(matches!(two.snapshot().await, Err(Error::Refused(Refusal::Gone))));
}

#[tokio::test]
async fn both_sides_report_a_wrong_or_missing_key() {
    let start = |id, key: Option<u8>| match key {
        Some(key) => Member::start(config(id, "secret").encrypt([key; 32])),
        None => Member::start(config(id, "secret")),
    };

    for (group_key, own_key) in [(Some(1), Some(2)), (Some(1), None), (None, Some(2))] {
        let (group, _) = start(1, group_key).await.unwrap();
        let (new, _) = start(2, own_key).await.unwrap();
        let joined = new.join_within(Duration::from_secs(60), [group.address().to_string()]).await;
        assert_eq!(
            joined.unwrap_err().to_string(),
            "a group with another secret or encryption key has answered"
        );

        let datagrams = group.watch().borrow().datagrams;
        assert_eq!(datagrams.received, 0);
        assert_eq!(datagrams.not_decrypted > 0, own_key.is_some());
        assert_eq!(datagrams.not_encrypted > 0, own_key.is_none());
    }
}

/// The group still accepts what the new member sends, so it responds with a message instead of a hint.
#[tokio::test]
async fn a_member_that_has_missed_a_round_of_a_rotation_learns_why_it_cannot_join() {
    let old = [1; 32];
    let new = [2; 32];
    let cases = [
        (config(1, "secret").encrypt(new).accept_plaintext(), config(2, "secret")),
        (config(1, "secret").encrypt(new).accept_key(old), config(2, "secret").encrypt(old)),
        (config(1, "secret").accept_key(new), config(2, "secret").encrypt(new)),
        (config(1, "new").accept_secret("old"), config(2, "old")),
    ];

    for (row, (group, joining)) in cases.into_iter().enumerate() {
        let (group, _) = Member::start(group).await.unwrap();
        let (joining, _) = Member::start(joining).await.unwrap();
        let joined = joining.join_within(Duration::from_secs(20), [group.address().to_string()]).await;
        assert!(matches!(joined, Err(Error::OtherSecret)), "row {row}: {joined:?}");
    }
}

/// A member that listens on all addresses, but is reached over loopback.
fn beyond_loopback(id: u64, secret: &str) -> Config {
    let [address] = free_udp_addresses();
    let mut config = Config::new(id, address.replace("127.0.0.1", "0.0.0.0"), secret);
    config.gossip.address = address.into();
    config
}

#[tokio::test]
async fn a_member_beyond_loopback_needs_encryption_and_long_secrets() {
    let key = [1; 32];

    // It has no seeds, so nothing is sent to this address.
    let behind_a_forwarder = |id, secret: &str| {
        let mut config = config(id, secret);
        config.gossip.address = "192.0.2.7:9301".into();
        config
    };

    for config in [beyond_loopback, behind_a_forwarder] {
        for plaintext in [config(1, LONG_SECRET), config(1, LONG_SECRET).accept_key(key)] {
            let started = Member::start(plaintext).await;
            assert!(matches!(started, Err(Error::NoEncryption { .. })), "{started:?}");
        }

        for short in [config(1, SHORT_SECRET), config(1, LONG_SECRET).accept_secret(SHORT_SECRET)] {
            let started = Member::start(short.encrypt(key)).await;
            assert!(matches!(started, Err(Error::ShortSecret { .. })), "{started:?}");
        }

        Member::start(config(1, LONG_SECRET).encrypt(key)).await.unwrap();
    }
}

#[tokio::test]
async fn a_member_on_loopback_needs_the_same_for_a_seed_beyond_it() {
    // This is no loopback address, but a datagram to it would only reach this socket.
    let socket = UdpSocket::bind(LOOPBACK).unwrap();
    let seed = format!("0.0.0.0:{}", socket.local_addr().unwrap().port());
    let join = async |config| Member::start(config).await.unwrap().0.join([&seed]).await;

    let joined = join(config(1, LONG_SECRET)).await;
    assert!(matches!(joined, Err(Error::NoEncryption { .. })), "{joined:?}");

    let joined = join(config(1, SHORT_SECRET).encrypt([1; 32])).await;
    assert!(matches!(joined, Err(Error::ShortSecret { .. })), "{joined:?}");

    join(config(1, LONG_SECRET).encrypt([1; 32])).await.unwrap();
}

#[tokio::test]
async fn each_step_of_the_rotations_works_with_the_next_beyond_loopback() {
    const OLD_KEY: [u8; 32] = [1; 32];
    const NEW_KEY: [u8; 32] = [2; 32];
    const NEW_SECRET: &str = "another long secret";
    let steps: [fn(u64) -> Config; 9] = [
        // This member sends plaintext, so it must be on loopback.
        |id| config(id, LONG_SECRET).accept_key(OLD_KEY),
        |id| beyond_loopback(id, LONG_SECRET).encrypt(OLD_KEY).accept_plaintext(),
        |id| beyond_loopback(id, LONG_SECRET).encrypt(OLD_KEY),
        |id| beyond_loopback(id, LONG_SECRET).encrypt(OLD_KEY).accept_key(NEW_KEY),
        |id| beyond_loopback(id, LONG_SECRET).encrypt(NEW_KEY).accept_key(OLD_KEY),
        |id| beyond_loopback(id, LONG_SECRET).encrypt(NEW_KEY),
        |id| beyond_loopback(id, LONG_SECRET).encrypt(NEW_KEY).accept_secret(NEW_SECRET),
        |id| beyond_loopback(id, NEW_SECRET).encrypt(NEW_KEY).accept_secret(LONG_SECRET),
        |id| beyond_loopback(id, NEW_SECRET).encrypt(NEW_KEY),
    ];

    for (step, [earlier, later]) in steps.array_windows().enumerate() {
        let (one, _) = Member::start(earlier(1)).await.unwrap();
        let (two, _) = Member::start(later(2)).await.unwrap();
        let joined = two.join_within(Duration::from_secs(60), [one.address().to_string()]).await;
        assert!(matches!(joined, Ok(1)), "step {step}: {joined:?}");
    }
}

#[test]
fn debug_output_does_not_depend_on_the_keys() {
    let debug = |key| format!("{:?}", config(1, "secret").encrypt(key).accept_key(key));
    assert_eq!(debug([1; 32]), debug([2; 32]));
}

#[tokio::test]
async fn a_group_with_another_secret_is_ignored() {
    let (one, mut events) = start(1, "secret").await;
    let (stranger, _) = start(2, "another").await;
    stranger.join([one.address().to_string()]).await.unwrap();
    one.watch().wait_for(|view| view.datagrams.wrong_tag > 0).await.unwrap();
    let (friend, _) = start(3, "secret").await;
    friend.join([one.address().to_string()]).await.unwrap();
    assert_eq!(events.recv().await, Some(Event::Up { id: NodeId(3), address: friend.address() }));
    assert_eq!(stranger.watch().borrow().group.live, 0);
}

#[tokio::test]
async fn the_second_of_two_members_with_the_same_id_stops() {
    let [(first, _), (other, mut other_events)] = pair().await;
    first.set("key", "value").await.unwrap();
    assert!(matches!(other_events.recv().await, Some(Event::Set { .. })));

    let (second, mut events) = start(1, "secret").await;
    second.join([other.address().to_string()]).await.unwrap();
    let mut last = None;
    while let Some(event) = events.recv().await {
        last = Some(event);
    }

    assert_eq!(last, Some(Event::Replaced { by: first.address() }));
    assert!(matches!(second.leave().await, Err(Error::Refused(Refusal::Gone))));
}

#[tokio::test]
async fn a_join_returns_the_member_count_or_the_cause_of_its_failure() {
    let (one, _) = start(1, "secret").await;
    let (two, _) = start(2, "secret").await;
    let (stranger, _) = start(3, "another").await;
    let at = [one.address().to_string()];
    assert_eq!(two.join_within(Duration::from_secs(60), &at).await.unwrap(), 1);

    let error = stranger.join_within(Duration::from_secs(60), &at).await;
    assert!(matches!(error, Err(Error::OtherSecret)), "{error:?}");

    let unresponsive = UdpSocket::bind(LOOPBACK).unwrap();
    let unresponsive_address = unresponsive.local_addr().unwrap().to_string();
    let (isolated, _) = start(4, "secret").await;
    let error = isolated.join_within(Duration::from_millis(10), [unresponsive_address]).await;
    assert!(matches!(error, Err(Error::NobodyAnswered)), "{error:?}");

    // This holds even if there is no third member to reveal the conflict.
    for (id, at) in [(1, one.address()), (4, isolated.address())] {
        let (duplicate, _) = start(id, "secret").await;
        let error = duplicate.join_within(Duration::from_secs(60), [at.to_string()]).await;
        assert!(matches!(error, Err(Error::IdInUse)), "{error:?}");
    }
}

#[tokio::test]
async fn an_address_of_another_group_does_not_fail_the_join() {
    let (stranger, _) = start(1, "another").await;
    let (friend, _) = start(2, "secret").await;
    let (new, _) = start(3, "secret").await;

    // The member of the right group gets the request only after the other group has responded.
    let proxy = tokio::net::UdpSocket::bind(LOOPBACK).await.unwrap();
    let addresses = [stranger.address(), proxy.local_addr().unwrap()].map(|address| address.to_string());
    let forward = async {
        let mut datagram = [0; 1_400];
        let length = proxy.recv(&mut datagram).await.unwrap();
        new.watch().wait_for(|view| view.datagrams.other_secret > 0).await.unwrap();
        proxy.send_to(&datagram[..length], friend.address()).await.unwrap();
    };

    let (joined, ()) = tokio::join!(new.join_within(Duration::from_secs(60), addresses), forward);
    assert_eq!(joined.unwrap(), 1);
}

#[tokio::test]
async fn another_secret_is_reported_at_the_timeout_if_other_addresses_do_not_respond() {
    let (stranger, _) = start(1, "another").await;
    let (new, _) = start(2, "secret").await;
    let unresponsive = UdpSocket::bind(LOOPBACK).unwrap();
    let addresses =
        [stranger.address(), unresponsive.local_addr().unwrap()].map(|address| address.to_string());

    // On a busy host, the response can miss an attempt.
    let mut joined = Err(Error::NobodyAnswered);
    for _ in 0..100 {
        joined = new.join_within(Duration::from_millis(100), &addresses).await;
        if !matches!(joined, Err(Error::NobodyAnswered)) {
            break;
        }
    }
    assert!(matches!(joined, Err(Error::OtherSecret)), "{joined:?}");
}

#[tokio::test]
async fn each_phase_of_a_secret_rotation_works_with_the_next() {
    // In each phase, a member has its own secret, and perhaps another one that it accepts.
    let phases = [("old", None), ("old", Some("new")), ("new", Some("old")), ("new", None)];
    let start = |id, phase: usize| {
        let (secret, accepted) = phases[phase];
        match accepted {
            Some(accepted) => Member::start(config(id, secret).accept_secret(accepted)),
            None => Member::start(config(id, secret)),
        }
    };

    for phase in 0..3 {
        let (one, _) = start(1, phase).await.unwrap();
        let (two, _) = start(2, phase + 1).await.unwrap();
        assert_eq!(two.join_within(Duration::from_secs(60), [one.address().to_string()]).await.unwrap(), 1);
    }

    let (done, _) = start(1, 3).await.unwrap();
    let (late, _) = start(2, 1).await.unwrap();
    let joined = late.join_within(Duration::from_secs(60), [done.address().to_string()]).await;
    assert!(
        matches!(joined, Err(Error::OtherSecret)),
        "an accepted secret is not used for sending: {joined:?}"
    );
    assert!(matches!(Member::start(config(1, "old").accept_secret("")).await, Err(Error::NoSecret)));
    assert!(!format!("{:?}", config(1, "old").accept_secret("hidden")).contains("hidden"));
}

#[tokio::test]
async fn a_member_on_ipv4_cannot_advertise_an_ipv6_address() {
    let mut config = config(1, "secret");
    config.gossip.address = "[::1]:9301".into();
    let error = Member::start(config).await.map(|(member, _)| member.address()).unwrap_err();
    assert!(
        error.to_string().starts_with("cannot advertise [::1]:9301 while listening on 127.0.0.1:"),
        "{error}"
    );
}

#[tokio::test]
async fn unread_events_take_bounded_memory() {
    let [(_member, mut unread), (other, mut events)] = pair().await;
    for nth in 0..16_000 {
        other.tell(nth.to_string()).await.unwrap();
    }

    // Dead members are detected sooner if there is a third member for indirect probes.
    let (witness, _) = start(3, "secret").await;
    witness.join([other.address().to_string()]).await.unwrap();
    assert!(matches!(events.recv().await, Some(Event::Up { id: NodeId(3), .. })));

    // Member 1 stops reading its socket once its queue of events is full. This loop ends nevertheless,
    // because that member is then declared dead.
    for nth in 16_000..17_000 {
        other.tell(nth.to_string()).await.unwrap();
    }

    assert!(matches!(events.recv().await, Some(Event::Gone { id: NodeId(1), why: Why::Silent { .. } })));
    assert!(unread.len() < 17_000);

    let read_all = async { while unread.recv().await.is_some() {} };
    tokio::select! {
        event = events.recv() => assert!(matches!(event, Some(Event::Up { id: NodeId(1), .. }))),
        () = read_all => panic!("the member has ended"),
    }
}

/// A thread that sends datagrams to a member as fast as it can, until this value is dropped.
struct Flood {
    is_over: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Flood {
    fn begin(to: SocketAddr) -> Self {
        let socket = UdpSocket::bind(LOOPBACK).unwrap();
        let is_over = Arc::new(AtomicBool::new(false));
        let over = Arc::clone(&is_over);
        let thread = thread::spawn(move || {
            while !over.load(Ordering::Relaxed) {
                let _ = socket.send_to(&[1; 1_000], to);
            }
        });
        Self { is_over, thread: Some(thread) }
    }
}

impl Drop for Flood {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

/// This test and the member share a thread.
#[tokio::test]
async fn other_tasks_run_while_datagrams_are_queued() {
    let (member, _) = start(1, "secret").await;
    let socket = UdpSocket::bind(LOOPBACK).unwrap();
    for _ in 0..200 {
        socket.send_to(&[0], member.address()).unwrap();
    }

    let view = *member.watch().wait_for(|view| view.datagrams.wrong_length > 0).await.unwrap();
    assert!(view.datagrams.wrong_length < 200, "the member has kept the thread until its socket was empty");
}

#[tokio::test]
async fn a_flood_of_datagrams_does_not_delay_timers() {
    let (member, _) = start(1, "secret").await;
    let _flood = Flood::begin(member.address());
    member.watch().wait_for(|view| view.datagrams.wrong_tag > 100).await.unwrap();

    // A contact that never answers is tried again and again.
    let contact = tokio::net::UdpSocket::bind(LOOPBACK).await.unwrap();
    member.join([contact.local_addr().unwrap().to_string()]).await.unwrap();
    for _ in 0..4 {
        let received = timeout(Duration::from_secs(60), contact.recv(&mut [0; 1_400])).await;
        assert!(matches!(received, Ok(Ok(_))), "the member has stopped retrying: {received:?}");
    }
}

#[tokio::test]
async fn configuration_errors_name_their_cause() {
    let error =
        |result: Result<_, Error>| result.map(|_: (Member, Receiver<Event>)| ()).unwrap_err().to_string();
    assert_eq!(error(Member::start(config(1, "")).await), "the group's secret is empty");

    let no_port = Config::new(1, "127.0.0.1", "secret");
    assert!(error(Member::start(no_port).await).starts_with("\"127.0.0.1\" is not an address"));
    assert!(!format!("{:?}", config(1, "hidden")).contains("hidden"));

    let mut unspecified = config(1, "secret");
    unspecified.gossip.address = "0.0.0.0:9301".into();
    assert!(error(Member::start(unspecified).await).starts_with("others cannot send to 0.0.0.0:9301"));

    let (member, _) = start(1, "secret").await;
    let taken = Config::new(2, member.address().to_string(), "secret");
    assert!(
        error(Member::start(taken).await).starts_with(&format!("cannot listen on {}: ", member.address()))
    );

    let mut other_id = config(2, "secret");
    other_id.gossip = config(1, "secret").gossip;
    assert!(error(Member::start(other_id).await).starts_with("`gossip.id` is 1, but this is member 2"));

    let mut large = config(2, "secret");
    large.gossip.message_bytes_max = 1_384;
    assert!(error(Member::start(large).await).contains("holds at most 1383"));

    let joined = member.join(["127.0.0.1"]).await.unwrap_err();
    assert_eq!(format!("{joined:?}"), joined.to_string());
    assert!(joined.to_string().starts_with("\"127.0.0.1\" is not an address"));
    assert!(matches!(member.tell(vec![0; 1_400]).await, Err(Error::Refused(Refusal::TooLarge { .. }))));
}

#[tokio::test]
async fn the_settings_of_a_builder_take_effect() {
    let builder = GossipBuilder::lan(NodeId(1), "");
    let error = Member::start(Config::from_builder(builder.clone().fanout(0), LOOPBACK, "secret")).await;
    assert_eq!(error.unwrap_err().to_string(), "fanout is 0, but must be between 1 and 64");

    for (ttl, expires) in [(Duration::from_nanos(1), true), (Duration::MAX, false)] {
        let mut config = Config::from_builder(builder.clone().tombstone_ttl(ttl), LOOPBACK, "secret");
        config.gossip.state_bytes_max = 100;
        let (member, _) = Member::start(config).await.unwrap();

        let mut accepts_all = true;
        for job in 0..50 {
            accepts_all &= member.set(job.to_string(), "runs").await.is_ok();
            member.unset(job.to_string()).await.unwrap();
        }
        assert_eq!(accepts_all, expires);
    }
}
