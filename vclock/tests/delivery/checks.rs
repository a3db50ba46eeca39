//! Checks of causal delivery and stability.

use std::collections::{BTreeMap, BTreeSet};

use quorate_machine::Rng;
use quorate_sim::depth;
use quorate_vclock::{
    CausalBuffer, Dot, DotRange, MatrixClock, VClock,
    delivery::{CausalMessage, Received},
};

type Message = CausalMessage<u8, u64>;

/// The causes of a message as a set, to compare the clocks with.
type Past = BTreeSet<Dot<u8>>;

/// Nodes on a network that duplicates and reorders messages at random, but loses none forever.
struct Group {
    buffers: Vec<CausalBuffer<u8, u64>>,
    delivered: Vec<Vec<Dot<u8>>>,
    past: BTreeMap<Dot<u8>, Past>,
    under_way: Vec<(usize, Message)>,
    waited: usize,
}

impl Group {
    fn new(nodes: u8) -> Self {
        Self {
            buffers: (0..nodes).map(|_| CausalBuffer::new(usize::MAX)).collect(),
            delivered: vec![Vec::new(); usize::from(nodes)],
            past: BTreeMap::new(),
            under_way: Vec::new(),
            waited: 0,
        }
    }

    fn send(&mut self, node: usize, payload: u64) {
        let actor = u8::try_from(node).unwrap_or(0);
        let Ok(message) = self.buffers[node].send(actor, payload) else { return };
        let past = self.delivered[node].iter().copied().collect();
        self.past.insert(message.dot, past);
        self.delivered[node].push(message.dot);
        for to in (0..self.buffers.len()).filter(|to| *to != node) {
            self.under_way.push((to, message.clone()));
        }
    }

    /// Delivers a random message that is on its way; in one of ten cases it also stays and arrives again.
    fn receive(&mut self, rng: &mut Rng) {
        if self.under_way.is_empty() {
            return;
        }
        let pick = usize::try_from(rng.below(self.under_way.len() as u64)).unwrap_or(0);
        let (to, message) =
            if rng.below(10) == 0 { self.under_way[pick].clone() } else { self.under_way.swap_remove(pick) };
        let delivered = &mut self.delivered[to];
        let received = self.buffers[to].receive(message, |message| delivered.push(message.dot)).unwrap();
        self.waited += usize::from(received == Received::Waiting);
    }

    /// Each node has delivered each message once, in an order that respects causality.
    fn assert_causal(&self) {
        for (node, delivered) in self.delivered.iter().enumerate() {
            let mut before = Past::new();
            for dot in delivered {
                assert!(
                    self.past[dot].is_subset(&before),
                    "node {node} delivers {dot} before something that it follows"
                );
                assert!(before.insert(*dot), "node {node} delivers {dot} twice");
            }
        }
    }
}

/// Safety and liveness of causal delivery (Birman, Schiper and Stephenson 1991, §5.1), compared with sets of
/// causes.
#[test]
pub(crate) fn delivery_is_a_linear_extension() {
    let mut waited = 0;
    for seed in depth::seeds(60) {
        println!("seed {seed}");
        let mut rng = Rng::new(seed);
        let nodes = 2 + u8::try_from(seed % 4).unwrap_or(0);
        let mut group = Group::new(nodes);
        for payload in 0..200 {
            let node = usize::try_from(rng.below(u64::from(nodes))).unwrap_or(0);
            group.send(node, payload);
            for _ in 0..rng.below(2 * u64::from(nodes)) {
                group.receive(&mut rng);
            }
        }
        while !group.under_way.is_empty() {
            group.receive(&mut rng);
        }

        group.assert_causal();
        for (node, buffer) in group.buffers.iter().enumerate() {
            assert!(buffer.is_empty(), "node {node}");
            assert_eq!(buffer.missing().count(), 0, "node {node}");
            assert_eq!(group.delivered[node].len(), 200, "node {node}");
        }
        waited += group.waited;
    }
    assert_ne!(waited, 0, "no message was ever early");
}

/// After any arrivals, `missing` returns exactly the events that a message waits for and that have not
/// arrived.
#[test]
fn missing_lists_exactly_the_absent_dependencies() {
    let mut asked = 0;
    for seed in 0..300 {
        let mut rng = Rng::new(seed);
        let mut group = Group::new(3);
        for payload in 0..30 {
            let node = usize::try_from(rng.below(3)).unwrap_or(0);
            group.send(node, payload);
            group.receive(&mut rng);
        }

        for buffer in &group.buffers {
            let held: Past = buffer.waiting().map(|message| message.dot).collect();
            let mut lacking = Past::new();
            for message in buffer.waiting() {
                lacking.extend(&group.past[&message.dot]);
            }
            lacking.retain(|dot| !held.contains(dot) && !buffer.delivered().contains(dot));
            let missing: Past = buffer
                .missing()
                .flat_map(|DotRange { actor, first, last }| {
                    (first.get()..=last.get()).filter_map(|counter| Dot::new(*actor, counter))
                })
                .collect();
            assert_eq!(missing, lacking, "seed {seed}");
            asked += missing.len();
        }
    }
    assert!(asked > 0, "nothing was ever missing");
}

/// The stable events are those in every member's row, in whatever order observations arrive, and never
/// decrease.
#[test]
pub(crate) fn the_stable_clock_is_the_minimum_of_all_rows() {
    for seed in 0..400 {
        let mut rng = Rng::new(seed);
        let mut matrix = MatrixClock::new(0..4_u8);
        let mut rows: BTreeMap<u8, VClock<u8>> = (0..4).map(|member| (member, VClock::new())).collect();
        let mut stable = VClock::new();
        for step in 0..120 {
            let member = u8::try_from(rng.below(6)).unwrap_or(0);
            let mut seen: VClock<u8> = (0..5).map(|actor| (actor, rng.below(2 + step / 8))).collect();
            match rng.below(20) {
                0 => {
                    let removed = matrix.remove(&member).ok();
                    assert_eq!(
                        removed,
                        rows.remove(&member),
                        "seed {seed}: {member} was removed with another row"
                    );
                }
                1 => {
                    // A new member starts from a state that includes all stable events.
                    seen.merge(&stable);
                    let new = !rows.contains_key(&member);
                    assert_eq!(
                        matrix.admit(member, seen.clone()).is_ok(),
                        new,
                        "seed {seed}: {member} was admitted wrongly"
                    );
                    rows.entry(member).or_insert(seen);
                }
                _ => {
                    let observed = matrix.observe(&member, &seen);
                    assert_eq!(
                        observed.is_ok(),
                        rows.contains_key(&member),
                        "seed {seed}: {observed:?} of {member}"
                    );
                    rows.entry(member).and_modify(|row| row.merge(&seen));
                }
            }

            let mut all = rows.values().next().unwrap_or(&stable).clone();
            for row in rows.values() {
                all.meet(row);
            }
            assert!(
                matrix.stable().descends(&stable),
                "seed {seed}: {} was stable, now {}",
                stable,
                matrix.stable()
            );
            stable = matrix.stable().clone();
            assert_eq!(stable, all, "seed {seed}");
        }
    }
}
