//! A group on loopback survives a partition and a deployment without a false event.
//!
//! Each member advertises the address of a proxy, which drops the datagrams from the other side of a partition.
#![expect(clippy::disallowed_types, reason = "the tasks of the proxies share the partition")]

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate_group::{Config, Event, Member, NodeId};
use quorate_sim::{depth, ports::free_udp_addresses};
use tokio::{net::UdpSocket, sync::mpsc, time::timeout};

/// All members join through this one, which is neither cut off nor replaced.
const SEED: u64 = 1;
const PATIENCE: Duration = Duration::from_secs(300);

/// The addresses at which the members on one side of a partition listen.
type CutOff = Arc<Mutex<BTreeSet<SocketAddr>>>;

struct Running {
    member: Member,
    listen: SocketAddr,
    /// The other members that are up, according to its events.
    view: BTreeSet<u64>,
}

struct Group {
    running: BTreeMap<u64, Running>,
    cut_off: CutOff,
    /// The members that are or were last cut off.
    minority: BTreeSet<u64>,
    /// The members that have left, once all others of their side have reported that.
    departed: BTreeSet<u64>,
    events_in: mpsc::UnboundedSender<(u64, Event)>,
    events: mpsc::UnboundedReceiver<(u64, Event)>,
}

async fn proxy(socket: UdpSocket, to: SocketAddr, cut_off: CutOff) {
    let mut datagram = [0; 2_000];
    loop {
        let Ok((length, from)) = socket.recv_from(&mut datagram).await else { continue };
        let is_cut_off = |address| cut_off.lock().unwrap().contains(&address);
        if is_cut_off(from) == is_cut_off(to) {
            let _ = socket.send_to(&datagram[..length], to).await; // fails if the member has left
        }
    }
}

impl Group {
    fn new() -> Self {
        let (events_in, events) = mpsc::unbounded_channel();
        Self {
            running: BTreeMap::new(),
            cut_off: CutOff::default(),
            minority: BTreeSet::new(),
            departed: BTreeSet::new(),
            events_in,
            events,
        }
    }

    async fn start(&mut self, id: u64) {
        let [listen] = free_udp_addresses();
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let mut config = Config::new(id, &listen, "incidents");
        config.gossip.address = socket.local_addr().unwrap().to_string().into();
        config.gossip.probe_every = Duration::from_millis(400);
        config.gossip.probe_timeout = Duration::from_millis(200);
        config.gossip.gossip_every = Duration::from_millis(100);
        config.gossip.heal_every = Duration::from_secs(1);

        let listen = listen.parse().unwrap();
        tokio::spawn(proxy(socket, listen, Arc::clone(&self.cut_off)));
        let (member, mut events) = Member::start(config).await.unwrap();
        if let Some(seed) = self.running.get(&SEED) {
            member.join([seed.member.address().to_string()]).await.unwrap();
        }

        let events_in = self.events_in.clone();
        tokio::spawn(async move {
            while let Some(event) = events.recv().await {
                let _ = events_in.send((id, event)); // fails once the test has ended
            }
        });
        self.running.insert(id, Running { member, listen, view: BTreeSet::new() });
    }

    fn cut(&mut self, minority: BTreeSet<u64>) {
        *self.cut_off.lock().unwrap() = minority.iter().map(|id| self.running[id].listen).collect();
        self.minority = minority;
    }

    fn heal(&self) {
        self.cut_off.lock().unwrap().clear();
    }

    /// Checks events until the condition holds.
    async fn wait_until(&mut self, what: &str, is_true: impl Fn(&Self) -> bool) {
        let wait = async {
            while !is_true(self) {
                let (observer, event) = self.events.recv().await.unwrap();
                self.check(observer, &event);
            }
        };
        timeout(PATIENCE, wait).await.expect(what);
    }

    fn check(&mut self, observer: u64, event: &Event) {
        let is_in_minority = self.minority.contains(&observer);
        if let Event::Gone { id: NodeId(id), .. } = event {
            let is_on_same_side = self.minority.contains(id) == is_in_minority;
            assert!(!is_on_same_side || !self.running.contains_key(id), "{observer} reports {event:?}");
        }

        let Some(running) = self.running.get_mut(&observer) else { return };
        if let Event::Up { id: NodeId(id), .. } = event {
            assert!(!self.departed.contains(id), "{observer} revives {id}");
            running.view.insert(*id);
        } else if let Event::Gone { id: NodeId(id), .. } = event {
            running.view.remove(id);
        } else {
            panic!("{observer} reports {event:?}");
        }
    }

    /// Whether the members other than `absent` know exactly each other.
    fn agrees_without(&self, absent: Option<u64>) -> bool {
        let is_present = |id: &u64| Some(*id) != absent;
        let present: BTreeSet<u64> = self.running.keys().copied().filter(is_present).collect();
        present.iter().all(|id| {
            let view = self.running[id].view.iter().copied().filter(is_present);
            view.eq(present.iter().copied().filter(|other| other != id))
        })
    }
}

#[tokio::test]
async fn a_group_survives_a_partition_and_a_deployment_without_a_false_event() {
    let size = if depth::is_full() { 50 } else { 6 };
    let mut group = Group::new();
    for id in 1..=size {
        group.start(id).await;
    }
    group.wait_until("the group forms", |group| group.agrees_without(None)).await;

    // The partition heals while the verdicts of each side are spreading.
    group.cut((1..=size).filter(|id| id % 3 == 0).collect());
    let has_lost_members = |group: &Group| group.running[&SEED].view.len() as u64 <= size - 1 - size / 6;
    group.wait_until("the partition is detected", has_lost_members).await;
    group.heal();
    group.wait_until("the partition heals", |group| group.agrees_without(None)).await;
    for running in group.running.values() {
        let mut view = running.member.watch();
        timeout(PATIENCE, view.wait_for(|view| view.group.suspects == 0)).await.unwrap().unwrap();
    }
    group
        .wait_until("no verdict is left", |group| group.events.is_empty() && group.agrees_without(None))
        .await;

    // One member misses the replacement of all others.
    let absent = size;
    group.cut([absent].into());
    let old: Vec<u64> = (SEED + 1..absent).collect();
    for wave in old.chunks(8) {
        for id in wave {
            group.running.remove(id).unwrap().member.leave().await.unwrap();
        }
        group.wait_until("all know of the departures", |group| group.agrees_without(Some(absent))).await;
        group.departed.extend(wave);

        for id in wave {
            group.start(size + id).await;
        }
        group.wait_until("all know the new members", |group| group.agrees_without(Some(absent))).await;
    }

    group.heal();
    group.wait_until("the absent member returns", |group| group.agrees_without(None)).await;
}
