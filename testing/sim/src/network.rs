use core::{ops::Range, time::Duration};

use quorate_machine::{Chance, NodeId, Rng, Time};

use crate::{
    fault::NodeSet,
    node::node_index,
    plan::{Burst, NetworkPlan, Plan},
    recording::Fate,
    report::Counters,
};

/// All directed links, and a sample of old messages for replays.
pub(crate) struct Network<M> {
    /// The settings of most links, followed by those of the exceptions.
    plans: Vec<NetworkPlan>,
    /// The number of nodes.
    nodes: usize,
    /// The link between two node indexes is at `from * nodes + to`.
    links: Vec<Link>,
    /// Old messages, of which one may be delivered again at any time.
    replay_pool: Vec<Envelope<M>>,
    /// The number of the latest message. Messages are numbered from 1.
    last_number: u64,
}

/// The links that a fault affects: those from one set of nodes to another.
#[derive(Clone, Copy)]
pub(crate) struct LinkSet {
    pub(crate) from: NodeSet,
    pub(crate) to: NodeSet,
    /// Whether the links in the opposite direction are included.
    pub(crate) both: bool,
}

struct Link {
    rng: Rng,
    /// The index of the link's settings.
    plan: usize,
    /// How many copies are in flight.
    in_flight: u32,
    /// Whether the link is in a burst of loss.
    in_burst: bool,
    /// How many partitions cut the link at the moment.
    cuts: u32,
    /// How many messages were sent on the link.
    sent: u64,
    /// Messages are held back until this time.
    clogged_until: Time,
    /// When the messages so far are transmitted.
    busy_until: Time,
    /// When the latest message arrives, for links that keep the order.
    latest_arrival: Time,
    /// Whether the link was healed for the liveness phase, so that it only has latency.
    is_healed: bool,
}

/// A message between two nodes, which are given as indexes.
#[derive(Clone)]
pub(crate) struct Envelope<M> {
    pub(crate) from: usize,
    pub(crate) to: usize,
    /// The message's number in the run. Copies have the same number.
    pub(crate) number: u64,
    /// Whether some of its bits are flipped.
    pub(crate) corrupt: bool,
    pub(crate) message: M,
}

const REPLAY_POOL_MAX: usize = 64;
/// One of this many messages is kept for replays.
const REPLAY_STRIDE: u64 = 8;
/// How many random bits decide whether a chance hits.
const CHANCE_BITS: u32 = 20;

impl<M: Clone> Network<M> {
    pub(crate) fn new(plan: &Plan, nodes: usize, rng: &Rng) -> Self {
        let link = |at| Link {
            rng: rng.fork(at),
            plan: 0,
            in_flight: 0,
            in_burst: false,
            cuts: 0,
            sent: 0,
            clogged_until: Time::ZERO,
            busy_until: Time::ZERO,
            latest_arrival: Time::ZERO,
            is_healed: false,
        };

        let mut links: Vec<Link> = (0..(nodes * nodes) as u64).map(link).collect();
        let mut plans = vec![plan.network.clone()];
        for other in &plan.links {
            let from = node_index(other.from);
            let to = node_index(other.to);
            if from < nodes && to < nodes {
                links[from * nodes + to].plan = plans.len();
                plans.push(other.network.clone());
            }
        }

        Self { plans, nodes, links, replay_pool: Vec::new(), last_number: 0 }
    }

    /// Occupies the link for the `duration` of one message, after those before it. Returns when that is over.
    pub(crate) fn transmit(&mut self, now: Time, (from, to): (usize, usize), duration: Duration) -> Time {
        let link = &mut self.links[from * self.nodes + to];
        if link.cuts == 0 {
            link.busy_until = link.busy_until.max(now) + duration;
        }
        link.busy_until.max(now)
    }

    /// Decides what happens to the link's n-th message. This depends only on the plan's seed, the link and n,
    /// so removing a fault elsewhere changes nothing here. Returns the message's number and its fate.
    pub(crate) fn send(
        &mut self,
        now: Time,
        (from, to): (usize, usize),
        message: M,
        counters: &mut Counters,
        mut deliver: impl FnMut(Time, Envelope<M>),
    ) -> (u64, Fate) {
        self.last_number += 1;
        let mut envelope = Envelope { from, to, number: self.last_number, corrupt: false, message };
        let link = &mut self.links[from * self.nodes + to];
        let plan = &self.plans[link.plan];
        let mut rng = link.rng.fork(link.sent);
        link.sent += 1;
        counters.sent += 1;
        if link.cuts > 0 {
            counters.cut += 1;
            return (envelope.number, Fate::Cut);
        }

        let arrival = now + pick_duration(&plan.latency, rng.draw());
        if link.is_healed {
            deliver(link.admit(arrival, plan.fifo), envelope);
            return (self.last_number, Fate::Sent);
        }

        // One draw decides about loss, spike and duplication, with separate bits for each.
        let random_bits = rng.draw();
        if hits(plan.loss, random_bits) || link.loses_in_burst(plan.burst, &mut rng) {
            counters.lost += 1;
            return (envelope.number, Fate::Lost);
        }

        if plan.capacity > 0 && link.in_flight >= plan.capacity {
            counters.overflowed += 1;
            return (envelope.number, Fate::Overflowed);
        }

        let mut fate = Fate::Sent;
        let mut arrival = link.admit(arrival, plan.fifo);
        if hits(plan.spike, random_bits >> CHANCE_BITS) {
            counters.spiked += 1;
            arrival += rng.span(Duration::ZERO..plan.spike_span);
        }

        if hits(plan.duplication, random_bits >> (2 * CHANCE_BITS)) {
            counters.duplicated += 1;
            fate = Fate::Duplicated;
            link.in_flight += 1;
            deliver(arrival + pick_duration(&plan.latency, rng.draw()), envelope.clone());
        }

        if plan.replay != Chance::NEVER {
            let sent = link.sent;
            let replay = plan.replay;
            let span = plan.replay_span;
            self.keep_for_replay(sent, &envelope, &mut rng);
            if rng.chance(replay) {
                self.replay(now, span, &mut rng, counters, &mut deliver);
            }
        }

        let link = &mut self.links[from * self.nodes + to];
        let corruption = self.plans[link.plan].corruption;
        if corruption != Chance::NEVER && rng.chance(corruption) {
            envelope.corrupt = true;
            fate = Fate::Corrupted;
        }

        link.in_flight += 1;
        deliver(arrival, envelope);
        (self.last_number, fate)
    }

    /// Takes a copy that arrived, or was lost, off the link.
    pub(crate) fn arrived(&mut self, envelope: &Envelope<M>) {
        let link = &mut self.links[envelope.from * self.nodes + envelope.to];
        link.in_flight = link.in_flight.saturating_sub(1);
    }

    fn keep_for_replay(&mut self, sent: u64, envelope: &Envelope<M>, rng: &mut Rng) {
        if self.replay_pool.len() < REPLAY_POOL_MAX {
            self.replay_pool.push(envelope.clone());
        } else if sent.is_multiple_of(REPLAY_STRIDE) {
            let index = to_index(rng.below(REPLAY_POOL_MAX as u64));
            self.replay_pool[index] = envelope.clone();
        }
    }

    fn replay(
        &mut self,
        now: Time,
        span: Duration,
        rng: &mut Rng,
        counters: &mut Counters,
        deliver: &mut impl FnMut(Time, Envelope<M>),
    ) {
        let Some(envelope) = self.replay_pool.get(to_index(rng.below(self.replay_pool.len() as u64))) else {
            return;
        };
        counters.replayed += 1;
        self.links[envelope.from * self.nodes + envelope.to].in_flight += 1;
        deliver(now + rng.span(Duration::ZERO..span), envelope.clone());
    }

    /// Whether a message that arrives now gets through.
    pub(crate) fn is_open(&self, from: usize, to: usize) -> bool {
        self.links[from * self.nodes + to].cuts == 0
    }

    /// Partitions these links. A node is never cut off from itself.
    pub(crate) fn cut(&mut self, links: LinkSet) {
        self.update_links_between_nodes(links, |link| link.cuts += 1);
    }

    /// Reverts one earlier [`cut`](Self::cut). A link stays cut while other partitions cover it.
    pub(crate) fn undo_cut(&mut self, links: LinkSet) {
        self.update_links_between_nodes(links, |link| link.cuts = link.cuts.saturating_sub(1));
    }

    /// Holds back the messages on these links until this time, including those from a node to itself.
    pub(crate) fn clog(&mut self, links: LinkSet, until: Time) {
        self.update_links_between_nodes(links, |link| link.clog(until));

        for node in node_indexes(links.from, self.nodes) {
            if links.to.contains(NodeId(node as u64 + 1)) {
                self.links[node * self.nodes + node].clog(until);
            }
        }
    }

    fn update_links_between_nodes(&mut self, links: LinkSet, update: impl Fn(&mut Link)) {
        for from in node_indexes(links.from, self.nodes) {
            for to in node_indexes(links.to, self.nodes).filter(|to| *to != from) {
                update(&mut self.links[from * self.nodes + to]);
                if links.both {
                    update(&mut self.links[to * self.nodes + from]);
                }
            }
        }
    }

    /// Heals all links inside `core`.
    pub(crate) fn heal(&mut self, core: NodeSet) {
        for from in node_indexes(core, self.nodes) {
            for to in node_indexes(core, self.nodes) {
                let link = &mut self.links[from * self.nodes + to];
                link.cuts = 0;
                link.clogged_until = Time::ZERO;
                link.is_healed = true;
            }
        }
    }
}

impl Link {
    /// Whether a burst of loss drops the message. The burst may begin or end with it.
    fn loses_in_burst(&mut self, burst: Burst, rng: &mut Rng) -> bool {
        if burst.begin == Chance::NEVER {
            return false;
        }
        let switch_chance = if self.in_burst { burst.end } else { burst.begin };
        if rng.chance(switch_chance) {
            self.in_burst = !self.in_burst;
        }
        self.in_burst && rng.chance(burst.loss)
    }

    /// Delays an arrival until the link is not clogged and, on a FIFO link, until after earlier messages.
    fn admit(&mut self, arrival: Time, fifo: bool) -> Time {
        let mut arrival = arrival.max(self.clogged_until);
        if fifo {
            arrival = arrival.max(self.latest_arrival);
            self.latest_arrival = arrival;
        }
        arrival
    }

    fn clog(&mut self, until: Time) {
        self.clogged_until = self.clogged_until.max(until);
    }
}

/// A duration in the range. `draw` is its position, as a fraction of 2⁶⁴.
fn pick_duration(range: &Range<Duration>, draw: u64) -> Duration {
    let width = range.end.saturating_sub(range.start).as_nanos();
    let offset = (u128::from(draw) * width) >> 64;
    range.start + Duration::from_nanos(u64::try_from(offset).unwrap_or(u64::MAX))
}

/// Whether the chance hits, as decided by the lowest [`CHANCE_BITS`] of `bits`.
fn hits(chance: Chance, bits: u64) -> bool {
    let fraction = bits % (1 << CHANCE_BITS);
    let ppm = (fraction * 1_000_000) >> CHANCE_BITS;
    ppm < u64::from(chance.as_ppm())
}

fn to_index(number: u64) -> usize {
    usize::try_from(number).unwrap_or(0)
}

/// The indexes of the members among `nodes` nodes.
fn node_indexes(set: NodeSet, nodes: usize) -> impl Iterator<Item = usize> {
    (0..nodes).filter(move |index| set.contains(NodeId(*index as u64 + 1)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::LinkPlan;

    const PLAN: fn() -> NetworkPlan = || NetworkPlan {
        latency: Duration::from_millis(1)..Duration::from_millis(90),
        spike: Chance::ppm(100_000),
        spike_span: Duration::from_secs(1),
        ..NetworkPlan::default()
    };

    fn plan_with(network: &NetworkPlan) -> Plan {
        Plan { network: network.clone(), ..Plan::default() }
    }

    /// The arrival times of a hundred messages, sent a millisecond apart; `None` for lost ones.
    fn arrivals(plan: &NetworkPlan) -> Vec<Option<Time>> {
        let mut network = Network::new(&plan_with(plan), 2, &Rng::new(5));
        let send = |n: u64| {
            let mut arrival = None;
            let now = Time::ZERO + Duration::from_millis(n);
            network.send(now, (0, 1), n, &mut Counters::default(), |at, _| arrival = Some(at));
            arrival
        };
        (0..100).map(send).collect()
    }

    #[test]
    fn a_fifo_link_keeps_the_order_and_another_does_not() {
        let steady = NetworkPlan { spike: Chance::NEVER, ..PLAN() };
        assert!(!arrivals(&steady).is_sorted());
        assert!(arrivals(&NetworkPlan { fifo: true, ..steady }).is_sorted());
    }

    #[test]
    fn losing_some_messages_does_not_disturb_the_others() {
        let all = arrivals(&PLAN());
        let some = arrivals(&NetworkPlan { loss: Chance::ppm(500_000), ..PLAN() });
        assert!((20..80).contains(&some.iter().flatten().count()));
        assert!(some.iter().zip(&all).all(|(some, all)| some.is_none() || some == all));
    }

    #[test]
    fn bursts_lose_neighbours_together() {
        let burst = Burst { begin: Chance::ppm(50_000), end: Chance::ppm(200_000), loss: Chance::ALWAYS };
        let some = arrivals(&NetworkPlan { burst, ..PLAN() });
        let lost = some.iter().filter(|arrival| arrival.is_none()).count();
        let bursts = some.windows(2).filter(|pair| pair[0].is_some() && pair[1].is_none()).count();
        assert!(bursts > 0 && lost >= 2 * bursts, "{lost} lost in {bursts} bursts");
    }

    #[test]
    fn a_full_link_drops_messages_until_one_arrives() {
        let plan = NetworkPlan { capacity: 2, ..PLAN() };
        let mut network = Network::new(&plan_with(&plan), 2, &Rng::new(5));
        let mut envelopes = Vec::new();
        let mut send = |network: &mut Network<u64>, n| {
            network
                .send(Time::ZERO, (0, 1), n, &mut Counters::default(), |_, envelope| envelopes.push(envelope))
                .1
        };

        let fates = [1, 2, 3].map(|n| send(&mut network, n));
        assert_eq!(fates, [Fate::Sent, Fate::Sent, Fate::Overflowed]);

        let first = Envelope { from: 0, to: 1, number: 1, corrupt: false, message: 1 };
        network.arrived(&first);
        assert_eq!([4, 5].map(|n| send(&mut network, n)), [Fate::Sent, Fate::Overflowed]);
        assert_eq!(envelopes.iter().map(|envelope| envelope.number).collect::<Vec<_>>(), [1, 2, 4]);
    }

    #[test]
    fn one_link_may_differ_from_all_others() {
        let lossy = NetworkPlan { loss: Chance::ALWAYS, ..PLAN() };
        let link = LinkPlan { from: NodeId(2), to: NodeId(1), network: lossy };
        let mut network = Network::new(&Plan { links: vec![link], ..plan_with(&PLAN()) }, 2, &Rng::new(5));
        let mut send = |link| network.send(Time::ZERO, link, 7, &mut Counters::default(), |_, _| ()).1;
        assert_eq!((send((0, 1)), send((1, 0))), (Fate::Sent, Fate::Lost));
    }

    #[test]
    fn hits_occur_at_the_configured_rate() {
        for (ppm, range) in
            [(0, 0..=0), (10_000, 700..=1_300), (500_000, 49_000..=51_000), (1_000_000, 100_000..=100_000)]
        {
            let mut rng = Rng::new(1);
            let hit = (0..100_000).filter(|_| hits(Chance::ppm(ppm), rng.draw() >> 20)).count();
            assert!(range.contains(&hit), "{ppm} ppm: {hit}");
        }
    }

    #[test]
    fn overlapping_cuts_heal_one_by_one() {
        let mut network = Network::<u64>::new(&plan_with(&PLAN()), 3, &Rng::new(5));
        let set = |id| NodeSet::EMPTY.with(NodeId(id));
        let one_way = LinkSet { from: set(1), to: set(2), both: false };
        let two_way = LinkSet { from: set(1).with(NodeId(3)), to: set(2), both: true };
        network.cut(one_way);
        network.cut(two_way);
        assert!(!network.is_open(0, 1) && !network.is_open(1, 0) && !network.is_open(2, 1));
        network.undo_cut(two_way);
        assert!(!network.is_open(0, 1) && network.is_open(1, 0) && network.is_open(2, 1));
        network.undo_cut(one_way);
        assert!(network.is_open(0, 1));
    }

    #[test]
    fn a_clog_holds_back_a_message_that_a_node_sends_to_itself() {
        let mut network = Network::<u64>::new(&plan_with(&PLAN()), 2, &Rng::new(5));
        let all = NodeSet::first(2);
        let until = Time::ZERO + Duration::from_secs(10);
        network.clog(LinkSet { from: all, to: all, both: false }, until);

        let mut arrival = None;
        network.send(Time::ZERO, (0, 0), 1, &mut Counters::default(), |at, _| arrival = Some(at));
        assert!(arrival >= Some(until), "it arrives at {arrival:?}");
    }
}
