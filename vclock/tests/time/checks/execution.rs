//! Random executions, with happened-before as a set of earlier events for each event.

use quorate_machine::Rng;

/// The kind of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// It involves no other actor.
    Local,
    /// It sends a message with its stamp.
    Send,
    /// It receives the message that the event with this number has sent.
    Receive(usize),
}

/// An event. Its number is its position in the execution.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Event {
    pub(crate) actor: usize,
    pub(crate) kind: Kind,
    /// The real time of the event.
    pub(crate) instant: u64,
}

/// The events in real order, with their causes.
pub(crate) struct Execution {
    pub(crate) actors: usize,
    pub(crate) events: Vec<Event>,
    /// For each event, a bit set of the events that happened before it.
    past: Vec<Vec<u64>>,
}

impl Execution {
    /// Actors that exchange messages, which are delayed, reordered, duplicated and lost.
    pub(crate) fn random(seed: u64, actors: usize, events: usize) -> Self {
        let mut rng = Rng::new(seed);
        let mut execution = Self { actors, events: Vec::new(), past: Vec::new() };
        let mut sent = Vec::new();
        let mut instant = 100;
        for number in 0..events {
            instant += rng.below(3);
            let actor = pick(&mut rng, actors);
            let kind = match rng.below(5) {
                0 => Kind::Local,
                1 | 2 => Kind::Send,
                _ if sent.is_empty() => Kind::Local,
                _ => Kind::Receive(sent[pick(&mut rng, sent.len())]),
            };
            if kind == Kind::Send {
                sent.push(number);
            }
            execution.add(Event { actor, kind, instant });
        }
        execution
    }

    fn add(&mut self, event: Event) {
        let previous = self.events.iter().rposition(|earlier| earlier.actor == event.actor);
        let received = match event.kind {
            Kind::Receive(sent) => Some(sent),
            Kind::Local | Kind::Send => None,
        };
        let mut past = vec![0; self.events.len() / 64 + 1];
        for cause in [previous, received].into_iter().flatten() {
            past[cause / 64] |= 1 << (cause % 64);
            for (all, word) in past.iter_mut().zip(&self.past[cause]) {
                *all |= word;
            }
        }
        self.events.push(event);
        self.past.push(past);
    }

    /// Whether the first event happened before the second.
    pub(crate) fn led_to(&self, first: usize, second: usize) -> bool {
        self.past[second].get(first / 64).is_some_and(|word| word >> (first % 64) & 1 == 1)
    }

    /// All pairs of which the first event happened before the second.
    pub(crate) fn causes(&self) -> impl Iterator<Item = (usize, usize)> {
        let all = 0..self.events.len();
        all.clone().flat_map(move |later| {
            all.clone()
                .filter(move |earlier| self.led_to(*earlier, later))
                .map(move |earlier| (earlier, later))
        })
    }
}

pub(crate) fn pick(rng: &mut Rng, length: usize) -> usize {
    usize::try_from(rng.below(super::count(length))).unwrap_or(0)
}
