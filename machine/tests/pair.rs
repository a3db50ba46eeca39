//! A pair passes each input to the halves that it concerns.

use std::hash::{DefaultHasher, Hasher};

use quorate_machine::{
    Durable, Effect, EffectOf,
    Either::{First, Second},
    Input, InputOf, Machine, NodeId, OutboxOf, Pair, Stepper, Tag, Ticket, Time,
};

const PEER: NodeId = NodeId(2);
const NOW: Time = Time::ZERO;

/// Reports each input. It stores a command, and sets its deadline to that many nanoseconds.
#[derive(Clone, Debug, Default, PartialEq)]
struct Probe {
    records: Vec<u64>,
    deadline: Option<Time>,
    seed: u64,
    expects_checkpoints: bool,
}

impl Machine for Probe {
    type Message = u64;
    type Command = u64;
    type Record = u64;
    type Event = InputOf<Self>;

    fn step(&mut self, _: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            Input::Submit { command, .. } => {
                self.records.push(command);
                self.deadline = Some(Time::from_nanos(command));
                out.persist(command);
            }
            Input::Receive { from, message } => out.send(from, message + 1),
            Input::Wake => self.deadline = None,
            Input::Persisted(_) => {}
        }
        out.emit(input);
    }

    fn receive_partial(&mut self, _: Time, from: NodeId, out: &mut OutboxOf<Self>) {
        out.send(from, 0);
    }

    fn deadline(&self) -> Option<Time> {
        self.deadline
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        hasher.write_usize(self.records.len());
    }
}

impl Durable for Probe {
    /// Whether it is valid.
    type Config = bool;
    type Image = Vec<u64>;
    type Error = &'static str;

    fn absorb(image: &mut Vec<u64>, record: u64) -> Result<(), &'static str> {
        if record == 0 {
            return Err("corrupt");
        }
        image.push(record);
        Ok(())
    }

    fn recover(is_valid: bool, records: Vec<u64>, seed: u64, _: Time) -> Result<Self, &'static str> {
        if is_valid { Ok(Self { records, seed, ..Self::default() }) } else { Err("invalid") }
    }

    fn checkpoint(&self, record: &mut dyn FnMut(u64)) {
        self.records.iter().copied().for_each(record);
    }

    fn expect_checkpoints(&mut self) {
        self.expects_checkpoints = true;
    }
}

type Two = Pair<Probe, Probe>;
type Three = Pair<Probe, Two>;

fn two() -> Stepper<Two> {
    Stepper::new(Pair::new(Probe::default(), Probe::default()))
}

fn effects<M: Machine>(node: &mut Stepper<M>, now: Time) -> Vec<EffectOf<M>> {
    std::iter::from_fn(|| node.poll(now)).collect()
}

#[test]
fn a_message_goes_to_its_half() {
    let mut node = two();
    node.receive(NOW, PEER, First(1));
    node.receive(NOW, PEER, Second(5));

    let expected = [
        Effect::Send { to: PEER, message: First(2) },
        Effect::Emit(First(Input::Receive { from: PEER, message: 1 })),
        Effect::Send { to: PEER, message: Second(6) },
        Effect::Emit(Second(Input::Receive { from: PEER, message: 5 })),
    ];
    assert_eq!(effects(&mut node, NOW), expected);
}

#[test]
fn a_partial_message_reaches_both_halves() {
    let mut node = two();
    node.receive_partial(NOW, PEER);
    assert_eq!(
        effects(&mut node, NOW),
        [First(0), Second(0)].map(|message| Effect::Send { to: PEER, message })
    );
}

#[test]
fn the_halves_share_one_sequence_of_tickets() {
    let mut node = two();
    node.submit(NOW, Second(10));
    node.submit(NOW, First(20));

    let expected = [
        Effect::Persist { ticket: Some(Ticket(1)), record: Second(10) },
        Effect::Emit(Second(Input::Submit { tag: Tag(1), command: 10 })),
        Effect::Persist { ticket: Some(Ticket(2)), record: First(20) },
        Effect::Emit(First(Input::Submit { tag: Tag(2), command: 20 })),
    ];
    assert_eq!(effects(&mut node, NOW), expected);

    node.persisted(NOW, Ticket(3));
    assert_eq!(effects(&mut node, NOW), [], "that ticket was never issued");

    let persisted = || Input::Persisted(Ticket(2));
    node.persisted(NOW, Ticket(2));
    assert_eq!(effects(&mut node, NOW), [First(persisted()), Second(persisted())].map(Effect::Emit));
}

#[test]
fn each_half_is_woken_at_its_own_deadline() {
    let at = Time::from_nanos;
    let mut node = two();
    assert_eq!(node.machine().deadline(), None);

    for (first, second, woken) in [
        (10, 20, [First(Input::Wake), Second(Input::Wake)]),
        (20, 10, [Second(Input::Wake), First(Input::Wake)]),
    ] {
        node.submit(NOW, First(first));
        node.submit(NOW, Second(second));
        effects(&mut node, NOW);

        for (deadline, event) in [at(10), at(20)].into_iter().zip(woken) {
            assert_eq!(node.machine().deadline(), Some(deadline));
            assert_eq!(effects(&mut node, deadline), [Effect::Emit(event)]);
        }
    }
}

#[test]
fn nested_pairs_recover_with_a_seed_for_each_half() {
    let records = [First(1), Second(First(2)), Second(Second(3)), Second(Second(4))];
    let mut image = Default::default();
    for record in records {
        Three::absorb(&mut image, record).unwrap();
    }

    let mut seeds = Vec::new();
    for seed in [7, 8] {
        let mut node = Three::recover((true, (true, true)), image.clone(), seed, NOW).unwrap();
        node.expect_checkpoints();
        for half in [node.first(), node.second().first(), node.second().second()] {
            assert!(half.expects_checkpoints);
            assert!(!seeds.contains(&half.seed));
            seeds.push(half.seed);
        }

        let mut checkpoint = Vec::new();
        node.clone().checkpoint(&mut |record| checkpoint.push(record));
        assert_eq!(checkpoint, records);
    }
}

#[test]
fn an_error_names_its_half() {
    assert_eq!(Two::absorb(&mut Default::default(), First(0)), Err(First("corrupt")));
    assert_eq!(Two::absorb(&mut Default::default(), Second(0)), Err(Second("corrupt")));
    assert_eq!(Two::recover((false, true), Default::default(), 7, NOW).unwrap_err(), First("invalid"));
    assert_eq!(Two::recover((true, false), Default::default(), 7, NOW).unwrap_err(), Second("invalid"));
}

#[test]
fn the_digest_covers_both_halves() {
    let digest = |pair: &Two| {
        let mut hasher = DefaultHasher::new();
        pair.digest(&mut hasher);
        hasher.finish()
    };

    let mut pair = Pair::new(Probe::default(), Probe::default());
    let empty = digest(&pair);
    pair.first_mut().records.push(1);
    let with_first = digest(&pair);
    pair.second_mut().records.push(1);
    assert!(empty != with_first && with_first != digest(&pair));
}

#[test]
fn an_event_has_the_tag_that_its_half_finds() {
    let tags = [First(1), Second(1)].map(|event| event.tag(|it| Some(Tag(*it)), |it| Some(Tag(it + 1))));
    assert_eq!(tags, [Some(Tag(1)), Some(Tag(2))]);
}
