//! `examples/backup` under the shared properties, and in simulated clusters.

use std::{collections::BTreeMap, iter, time::Duration};

use bytes::Bytes;
use quickcheck::Gen;
use quorate_machine::{
    Chance, Durable, Effect, Input, InputOf, Lab, Machine, NodeId, OutboxOf, Rng, Seed, Stepper, Tag, Ticket,
    Time,
};
use quorate_replication::follower::{Answer, LogId, Place, Question, Reply};
use quorate_sim::{
    Bounds, Invariant, NodeSet, Plan, StepKind, Subject, View, depth, generate, invariant,
    laws::{Scripted, below, near},
    sweep,
};

use crate::overload::backup::{BACKUPS, Event, Message, Node, PRIMARY};

struct Cluster;

impl Subject for Cluster {
    type Machine = Node;
    type App = ();

    fn config(&self, id: NodeId, _: &Plan, (): &()) -> NodeId {
        NodeId(id.0 - 1)
    }

    /// The simulator numbers its nodes from 1, and the example from 0.
    fn step_machine(
        &self,
        _: &Plan,
        node: &mut Node,
        now: Time,
        mut input: InputOf<Node>,
        out: &mut OutboxOf<Node>,
    ) {
        if let Input::Receive { from, .. } = &mut input {
            from.0 = from.0.wrapping_sub(1);
        }
        node.step(now, input, out);

        let effects: Vec<_> = out.drain().collect();
        for effect in effects {
            match effect {
                Effect::Send { to, message } => out.send(NodeId(to.0 + 1), message),
                Effect::Persist { ticket, record } => out.place_record(ticket, record),
                Effect::Emit(event) => out.emit(event),
            }
        }
    }

    fn app(&self, _: NodeId, _: &Plan) {}

    fn command(&self, k: u64, _: &mut Rng) -> Bytes {
        k.to_string().into()
    }

    fn tag_of(&self, event: &Event) -> Option<Tag> {
        let (Event::Replicated(tag) | Event::Busy(tag) | Event::NotPrimary(tag)) = event;
        Some(*tag)
    }

    fn core(&self, _: &Plan, healthy: NodeSet, _: &mut Rng) -> NodeSet {
        healthy
    }

    fn at_rest(&self, view: &View<'_, Self>) -> Result<(), String> {
        let log = view.nodes()[0].image();
        match view.nodes().iter().find(|node| node.image() != log) {
            Some(node) => Err(format!("{} has {:?} instead of {log:?}", node.id(), node.image())),
            None => Ok(()),
        }
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        let mut submitted = BTreeMap::new();
        vec![invariant::<Self>("a replicated entry is on the disk of a backup", move |view, step| {
            for effect in step.effects {
                if let (StepKind::Submit(tag), Effect::Persist { record, .. }) = (step.kind, effect) {
                    submitted.insert(tag, record[0].clone());
                }

                let Effect::Emit(Event::Replicated(tag)) = effect else { continue };
                let entry = &submitted[tag];
                if !view.nodes()[1..].iter().any(|backup| backup.image().contains(entry)) {
                    return Err(format!("no backup has synced {entry:?}"));
                }
            }
            Ok(())
        })]
    }
}

impl Scripted for Cluster {
    fn message(&self, g: &mut Gen, node: &Node) -> Message {
        let last_epoch = node.entries().last().map_or(0, |entry| entry.epoch);
        let own_log = node.entries().first().map_or(LogId::LEGACY, |entry| entry.log);
        let log = if below(g, 8) == 0 { LogId::LEGACY } else { own_log };
        let last = Place { epoch: near(g, last_epoch), index: near(g, node.entries().len() as u64) };
        let epoch = near(g, last_epoch);
        let reply = match below(g, 8) {
            0 => return Message::Announce,
            1..4 => return Message::Question(Question { log: Some(log), epoch, last }),
            4 => Reply::Cut { end: last },
            _ => Reply::Append((0..below(g, 3)).map(|_| (epoch, "entry".into())).collect()),
        };
        Message::Answer(Answer { log, epoch, end: near(g, last.index), asked: last, reply })
    }

    fn plausible_command(&self, _: &mut Gen, _: &Node) -> Bytes {
        "entry".into()
    }

    /// One request can acknowledge all commands of a script.
    fn effects_max(&self) -> usize {
        400
    }
}

quorate_sim::machine_laws!(@scaled laws, Cluster);

#[test]
fn the_backups_get_the_log_of_the_primary() {
    let liveness = Duration::from_secs(60);
    let bounds = Bounds { nodes: 3..=3, disks_lost_max: 0, liveness, ..Bounds::default() };
    let plan = |seed| {
        let mut plan = generate::mix(seed, &bounds);
        if seed % 2 == 0 {
            // A repeated confirmation then arrives while later entries wait for the disk.
            plan.disk.repeat = Chance::ppm(500_000);
            plan.disk.tell = Duration::ZERO..Duration::from_millis(200);
        }
        plan
    };

    let tally = sweep(&Cluster, 0..depth::scaled(3_000), plan);
    println!("{}", tally.unwrap_or_else(|failure| panic!("{failure}")));
}

#[test]
fn a_ticket_that_is_confirmed_twice_acknowledges_no_later_entry() {
    let now = Time::ZERO;
    let mut backup =
        Stepper::new(Node::recover(BACKUPS[0], Vec::new(), Seed::from_parts(0, 0), now).unwrap());
    let mut confirmed = Ticket::NONE;

    for _ in 0..2 {
        let Some(Effect::Send { message: Message::Question(question), .. }) = backup.poll(now) else {
            panic!("the backup sends no request");
        };
        let reply = Reply::Append(vec![(1, "entry".into())]);
        backup.receive(
            now,
            PRIMARY,
            Message::Answer(Answer { log: LogId::LEGACY, epoch: 1, end: 2, asked: question.last, reply }),
        );
        backup.persisted(now, confirmed);

        let effects: Vec<_> = iter::from_fn(|| backup.poll(now)).collect();
        let [Effect::Persist { ticket: Some(ticket), .. }] = effects[..] else {
            panic!("the backup does not wait for its disk: {effects:?}");
        };
        backup.persisted(now, ticket);
        confirmed = ticket;
    }
}

#[test]
fn the_primary_restarts_in_a_new_epoch() {
    let mut lab = Lab::<Node>::new();
    lab.start(BACKUPS[0], BACKUPS[0]).unwrap();
    for entry in ["a", "b"] {
        lab.start(PRIMARY, PRIMARY).unwrap();
        let tag = lab.submit(PRIMARY, entry.into());
        assert_eq!(lab.next_event(Duration::from_secs(5)), Some((PRIMARY, Event::Replicated(tag))));
    }
    assert_eq!(stored(&lab), [(1, "a".into()), (2, "b".into())]);
}

/// The epochs and data of the entries on the first backup's disk.
fn stored(lab: &Lab<Node>) -> Vec<(u64, Bytes)> {
    let disk = lab.disk(BACKUPS[0]).expect("the backup has started");
    disk.iter().map(|entry| (entry.epoch, entry.data.clone())).collect()
}

#[test]
fn a_backup_waits_for_the_primary_that_has_its_log() {
    let wait = Duration::from_secs(40);
    let mut lab = Lab::<Node>::new();
    lab.start(BACKUPS[0], BACKUPS[0]).unwrap();
    lab.start(PRIMARY, PRIMARY).unwrap();
    let tag = lab.submit(PRIMARY, "a".into());
    assert_eq!(lab.next_event(wait), Some((PRIMARY, Event::Replicated(tag))));
    let disk = lab.disk(PRIMARY).unwrap().clone();

    // The primary runs with an empty disk, and gets ahead in entries and epochs.
    lab.replace_disk(PRIMARY, Vec::new());
    for entry in ["x", "y", "z"] {
        lab.start(PRIMARY, PRIMARY).unwrap();
        lab.submit(PRIMARY, entry.into());
        assert_eq!(lab.next_event(wait), None, "{entry} counts as replicated");
    }

    lab.replace_disk(PRIMARY, disk);
    lab.start(PRIMARY, PRIMARY).unwrap();
    let tag = lab.submit(PRIMARY, "b".into());
    assert_eq!(lab.next_event(wait), Some((PRIMARY, Event::Replicated(tag))));
    assert_eq!(stored(&lab), [(1, "a".into()), (2, "b".into())]);
}
