use std::{collections::VecDeque, convert::Infallible, hash::Hasher, time::Duration};

use quorate_machine::{
    Durable, Effect, EffectOf, Input, InputOf, Machine, NodeId, Outbox, OutboxOf, Rng, Seed, Stepper, Ticket,
    Time,
};

use crate::note::{Event, Note};

const PEER: NodeId = NodeId(2);
const NOW: Time = Time::ZERO;
const SECOND: Duration = Duration::from_secs(1);

/// Collects commands, and reports them as one batch a second after the first.
#[derive(Default)]
struct Batcher {
    batch: Vec<u8>,
    due: Option<Time>,
}

impl Machine for Batcher {
    type Message = ();
    type Command = u8;
    type Record = ();
    type Event = Vec<u8>;

    fn step(&mut self, now: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            Input::Submit { command, .. } => {
                self.batch.push(command);
                self.due.get_or_insert(now + SECOND);
            }
            // Ignores the time, so that an early wake-up shows.
            Input::Wake => {
                self.due = None;
                out.emit(std::mem::take(&mut self.batch));
            }
            Input::Receive { .. } | Input::Persisted(_) => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.due
    }

    fn digest(&self, hasher: &mut dyn Hasher) {
        hasher.write(&self.batch);
    }
}

fn drain(node: &mut Stepper<Note>) -> Vec<Effect<&'static str, &'static str, Event>> {
    std::iter::from_fn(|| node.poll(NOW)).collect()
}

#[test]
fn a_command_submitted_between_two_effects_queues_behind_them() {
    let mut node = Stepper::new(Note::default());
    let first = node.submit(NOW, (PEER, "a"));
    assert_eq!(node.poll(NOW), Some(Effect::Emit(Event::Sent(first))));
    let second = node.submit(NOW, (PEER, "b"));
    assert_ne!(first, second);
    let send = |message| Effect::Send { to: PEER, message };
    assert_eq!(drain(&mut node), [send("a"), Effect::Emit(Event::Sent(second)), send("b")]);
}

#[test]
fn poll_wakes_the_machine_at_its_deadline_and_not_before() {
    let mut node = Stepper::new(Batcher::default());
    node.submit(NOW, 1);
    node.submit(NOW, 2);
    assert_eq!(node.poll(NOW + SECOND / 2), None);
    assert_eq!(node.timeout(NOW + SECOND / 4), SECOND * 3 / 4);
    assert_eq!(node.poll(NOW + SECOND), Some(Effect::Emit(vec![1, 2])));
    assert_eq!(node.poll(NOW + SECOND), None);
}

#[test]
fn poll_at_the_last_instant_wakes_the_machine_for_an_earlier_deadline_only() {
    let mut node = Stepper::new(Batcher::default());
    node.submit(NOW, 1);
    assert_eq!(node.poll(Time::MAX), Some(Effect::Emit(vec![1])));

    node.submit(Time::MAX, 2);
    assert_eq!(node.poll(Time::MAX), None, "a timer that is set now would be due again and again");
}

#[test]
fn the_timeout_is_always_valid_for_a_socket() {
    let mut node = Stepper::new(Batcher::default());
    assert_eq!(node.timeout(NOW), SECOND * 3600, "no deadline");
    node.submit(NOW, 1);
    assert_eq!(node.timeout(NOW + SECOND * 2), Duration::from_nanos(1), "overdue");

    let mut node = Stepper::new(Note::default());
    node.submit(NOW, (PEER, "a"));
    assert_eq!(node.timeout(NOW), Duration::from_nanos(1), "effects are queued");
}

#[test]
fn a_checkpoint_replaces_the_queued_records_and_keeps_the_other_effects() {
    let mut node = Stepper::new(Note::default());
    let tag = node.submit(NOW, (PEER, "b"));
    assert_eq!(node.poll(NOW), Some(Effect::Emit(Event::Sent(tag))));
    node.receive(NOW, PEER, "a");
    let mut wal = Vec::new();
    let ticket = node.checkpoint(|records| {
        wal = records;
        Ok::<(), ()>(())
    });
    node.receive(NOW, PEER, "c");
    node.persisted(NOW, ticket.expect("written").expect("no event is queued"));
    assert_eq!(wal, ["a"]);
    assert_eq!(
        drain(&mut node),
        [
            Effect::Send { to: PEER, message: "b" },
            Effect::Persist { ticket: Some(Ticket(2)), record: "c" },
            Effect::Emit(Event::Noted("a")),
        ]
    );
}

#[test]
fn a_checkpoint_waits_for_the_queued_events() {
    let mut node = Stepper::new(Note::default());
    node.receive(NOW, PEER, "a");
    node.submit(NOW, (PEER, "b"));
    assert_eq!(node.checkpoint(|_| Err("the WAL was replaced")), Ok(None));

    assert_eq!(drain(&mut node).len(), 3);
    assert_eq!(node.checkpoint(|_| Ok::<(), ()>(())), Ok(Some(Ticket(1))));
}

#[test]
fn a_failed_checkpoint_loses_no_record() {
    let mut node = Stepper::new(Note::default());
    node.receive(NOW, PEER, "a");
    assert_eq!(node.checkpoint(|_| Err("disk full")), Err("disk full"));
    assert_eq!(drain(&mut node), [Effect::Persist { ticket: Some(Ticket(1)), record: "a" }]);
}

/// Has up to three random effects in each step, and randomly requests a wake.
#[derive(Clone)]
struct Chatty {
    rng: Rng,
    is_due: bool,
}

impl Machine for Chatty {
    type Message = u64;
    type Command = ();
    type Record = u64;
    type Event = u64;

    fn step(&mut self, _: Time, _: InputOf<Self>, out: &mut OutboxOf<Self>) {
        assert!(out.is_empty(), "the outbox was not drained");
        for _ in 0..self.rng.below(4) {
            let value = self.rng.draw();
            match self.rng.below(3) {
                0 => out.send(PEER, value),
                1 => out.note(value),
                _ => out.emit(value),
            }
        }
        self.is_due = self.rng.below(2) == 0;
    }

    fn deadline(&self) -> Option<Time> {
        self.is_due.then_some(NOW)
    }

    fn digest(&self, _: &mut dyn Hasher) {}
}

impl Durable for Chatty {
    type Config = ();
    type Image = ();
    type Error = Infallible;

    fn absorb((): &mut (), _: u64) -> Result<(), Infallible> {
        Ok(())
    }

    fn recover((): (), (): (), seed: Seed, _: Time) -> Result<Self, Infallible> {
        Ok(Self { rng: Rng::new(seed.number()), is_due: false })
    }

    fn checkpoint(&self, _: &mut dyn FnMut(u64)) {}
}

/// The model of a `Stepper`.
struct OneQueue {
    machine: Chatty,
    effects: VecDeque<EffectOf<Chatty>>,
}

impl OneQueue {
    fn step(&mut self) {
        let mut out = Outbox::new();
        self.machine.step(NOW, Input::Wake, &mut out);
        self.effects.extend(out.drain());
    }

    fn poll(&mut self) -> Option<EffectOf<Chatty>> {
        if self.effects.is_empty() && self.machine.is_due {
            self.step();
        }
        self.effects.pop_front()
    }
}

#[test]
fn effects_keep_their_order_in_any_sequence_of_calls() {
    let Ok(machine) = Chatty::recover((), (), Seed::from_parts(1, 0), NOW);
    let mut node = Stepper::new(machine.clone());
    let mut model = OneQueue { machine, effects: VecDeque::new() };
    let mut rng = Rng::new(2);

    for _ in 0..10_000 {
        match rng.below(10) {
            0 => {
                node.submit(NOW, ());
                model.step();
            }
            1 => {
                node.receive(NOW, PEER, 0);
                model.step();
            }
            2 => {
                node.persisted(NOW, Ticket::NONE);
                model.step();
            }
            3 => {
                let ticket = node.checkpoint(|_| Ok::<(), ()>(())).expect("written");
                let has_event = model.effects.iter().any(|effect| matches!(effect, Effect::Emit(_)));
                assert_eq!(ticket.is_none(), has_event);
                if !has_event {
                    model.effects.retain(|effect| !matches!(effect, Effect::Persist { .. }));
                }
            }
            _ => assert_eq!(node.poll(NOW), model.poll()),
        }

        let has_work = model.machine.is_due || !model.effects.is_empty();
        assert_eq!(node.timeout(NOW) == Duration::from_nanos(1), has_work);
    }
}
