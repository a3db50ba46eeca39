//! Single rules of the broadcast state machine: what it rejects, returns and ignores.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use quorate_machine::{Durable, Effect, Input, Machine, NodeId, OutboxOf, Seed, Tag, Time};
use quorate_sim::harness;
use quorate_vclock::{
    Dot, DotRange, VClock,
    broadcast::{
        Broadcast, Command, Config, Content, Entry, Event, Image, Message, Origin, Record, RecordError,
        RecoverError, Refusal, Snapshot, Want,
    },
};

use super::group::started_lab;

pub(crate) const ONE: NodeId = NodeId(1);
pub(crate) const TWO: NodeId = NodeId(2);

pub(crate) const fn origin(node: NodeId) -> Origin {
    Origin { node, birth: 1 }
}

pub(crate) fn dot(node: NodeId, counter: u64) -> Dot<Origin> {
    Dot::new(origin(node), counter).expect("counted from 1")
}

fn config() -> Config {
    Config::new(ONE, vec![ONE, TWO])
}

/// A node with its outbox and its disk.
pub(crate) struct Rig {
    pub(crate) node: Broadcast,
    now: Time,
    out: OutboxOf<Broadcast>,
    image: Image,
    emitted: Vec<Event>,
    pub(crate) sent: Vec<Message>,
    /// The repair requests that it has sent, with their receivers.
    pub(crate) requests: Vec<(NodeId, Want)>,
}

impl Rig {
    pub(crate) fn new(change: impl FnOnce(&mut Config)) -> Self {
        let mut config = config();
        change(&mut config);
        Self::recovered(config, Image::default())
    }

    fn recovered(config: Config, image: Image) -> Self {
        Self::recovered_at(1, config, image)
    }

    fn recovered_at(unix_nanos: u64, config: Config, image: Image) -> Self {
        let node = Broadcast::recover(config, image.clone(), Seed::from_parts(0, unix_nanos), Time::ZERO)
            .expect("usable");
        let mut rig = Self {
            node,
            now: Time::ZERO,
            out: OutboxOf::<Broadcast>::new(),
            image,
            emitted: vec![],
            sent: vec![],
            requests: vec![],
        };
        rig.feed(Input::Wake);
        rig.emitted.clear();
        rig.sent.clear();
        rig
    }

    /// Feeds an input, completes all writes immediately, and wakes the node as long as its deadline is due.
    fn feed(&mut self, input: Input<Message, Command>) {
        let mut inputs = vec![input];
        while let Some(input) = inputs.pop() {
            self.node.step(self.now, input, &mut self.out);
            for effect in self.out.drain() {
                match effect {
                    Effect::Send { to, message } => {
                        if let Message::Digest { want: Some(want), .. } = &message {
                            self.requests.push((to, want.clone()));
                        }
                        self.sent.push(message);
                    }
                    Effect::Emit(event) => self.emitted.push(event),
                    Effect::Persist { ticket, record } => {
                        Broadcast::absorb(&mut self.image, record).expect("its own");
                        inputs.extend(ticket.map(Input::Persisted));
                    }
                }
            }
            if inputs.is_empty() && self.node.deadline() == Some(self.now) {
                inputs.push(Input::Wake);
            }
        }
    }

    /// Lets this many of the default digest intervals pass.
    pub(crate) fn run(&mut self, ticks: u32) {
        for _ in 0..ticks {
            self.now += Duration::from_millis(100);
            self.feed(Input::Wake);
        }
    }

    pub(crate) fn submit(&mut self, command: Command) -> Vec<Event> {
        self.feed(Input::Submit { tag: Tag(7), command });
        core::mem::take(&mut self.emitted)
    }

    pub(crate) fn receive(&mut self, message: Message) -> Vec<Event> {
        self.receive_from(TWO, message)
    }

    pub(crate) fn receive_from(&mut self, from: NodeId, message: Message) -> Vec<Event> {
        self.feed(Input::Receive { from, message });
        core::mem::take(&mut self.emitted)
    }

    pub(crate) fn receive_digest(&mut self, delivered: &[(Origin, u64)]) -> Vec<Event> {
        self.receive(digest(delivered))
    }

    /// Restarts the node from its disk, and does not wake it.
    fn restart(&mut self, config: Config) {
        self.node =
            Broadcast::recover(config, self.image.clone(), Seed::from_parts(0, 0), self.now).expect("usable");
    }

    /// The command is returned unchanged with this reason, and nothing else happens.
    fn is_rejected(&mut self, command: &Command, refusal: Refusal) {
        let before = self.image.clone();
        let expected = Event::Refused { tag: Tag(7), command: command.clone(), refusal };
        assert_eq!(self.submit(command.clone()), [expected]);
        assert_eq!(self.image, before);
    }
}

fn say(text: &'static str) -> Command {
    Command::Broadcast(Bytes::from_static(text.as_bytes()))
}

fn compact(cut: &[(Origin, u64)]) -> Command {
    Command::Compact { cut: cut.iter().copied().collect(), state: "state".into() }
}

pub(crate) fn digest(delivered: &[(Origin, u64)]) -> Message {
    Message::Digest { birth: 1, delivered: delivered.iter().copied().collect(), answer: false, want: None }
}

/// A request for the first message of node 1.
fn request(answer: bool) -> Message {
    let ranges = DotRange::new(origin(ONE), 1, 1).into_iter().collect();
    let want = Some(Want { ranges, cut: VClock::new() });
    Message::Digest { birth: 1, delivered: VClock::new(), answer, want }
}

/// One message that follows no message of another origin.
pub(crate) fn single(dot: Dot<Origin>, payload: Content) -> Message {
    Message::Data { entries: vec![Entry { dot, after: VClock::new(), payload }.into()] }
}

/// One message of node 2.
pub(crate) fn data(counter: u64, after: &[(Origin, u64)], text: &'static str) -> Message {
    let after = after.iter().copied().collect();
    let payload = Content::Payload(Bytes::from_static(text.as_bytes()));
    Message::Data { entries: vec![Entry { dot: dot(TWO, counter), after, payload }.into()] }
}

fn texts(events: &[Event]) -> Vec<&[u8]> {
    let mut texts: Vec<&[u8]> = vec![];
    for event in events {
        let Event::Delivered { entries, .. } = event else { continue };
        for entry in entries {
            let Content::Payload(bytes) = &entry.payload else { continue };
            texts.push(bytes);
        }
    }
    texts
}

#[test]
fn a_broadcast_is_done_and_delivered_once_it_is_on_disk() {
    let mut rig = Rig::new(|_| ());
    let events = rig.submit(say("hello"));
    assert_eq!(events[0], Event::Done { tag: Tag(7), dot: dot(ONE, 1) });
    assert_eq!(texts(&events), [b"hello"]);
    assert!(rig.image.holds(&dot(ONE, 1)));
    assert!(!rig.image.holds(&dot(ONE, 2)));
    assert!(matches!(&rig.sent[..], [Message::Data { entries }] if entries[0].dot == dot(ONE, 1)));
}

#[test]
fn broadcasts_beyond_a_limit_or_from_a_non_member_are_rejected() {
    let mut rig = Rig::new(|config| {
        config.payload_bytes_max = 4;
        config.snapshot_bytes_max = 4;
        config.window_max = 1;
    });
    rig.is_rejected(&say("hello"), Refusal::TooLong { bytes: 5, max: 4 });
    let state = Bytes::from_static(b"hello");
    rig.is_rejected(&Command::Compact { cut: VClock::new(), state }, Refusal::TooLong { bytes: 5, max: 4 });
    assert_eq!(texts(&rig.submit(say("one"))), [b"one"]);
    rig.is_rejected(&say("two"), Refusal::Window { max: 1 });
    rig.receive_digest(&[(origin(ONE), 1)]); // now it is stable
    assert_eq!(texts(&rig.submit(say("two"))), [b"two"]);

    let mut stranger = Rig::new(|config| config.founders = vec![TWO]);
    stranger.is_rejected(&say("hi"), Refusal::NotMember);
    let mut few = Rig::new(|config| config.members_max = 2);
    few.is_rejected(&Command::Admit(NodeId(3)), Refusal::TooManyMembers { max: 2 });
    let mut narrow = Rig::new(|config| config.origins_max = 1);
    narrow.receive(data(1, &[], "first"));
    narrow.is_rejected(&say("hi"), Refusal::TooManyOrigins { max: 1 });
}

#[test]
fn a_snapshot_must_be_of_a_cut() {
    let mut rig = Rig::new(|_| ());
    rig.submit(say("one"));
    rig.receive(data(1, &[(origin(ONE), 1)], "two"));
    let ahead = [(origin(ONE), 2)];
    rig.is_rejected(&compact(&ahead), Refusal::NotACut);
    let without_its_cause = [(origin(TWO), 1)];
    rig.is_rejected(&compact(&without_its_cause), Refusal::NotACut);
    assert_eq!(rig.submit(compact(&[(origin(ONE), 1)])), [Event::Compacted { tag: Tag(7) }]);
    let back = [];
    rig.is_rejected(&compact(&back), Refusal::NotACut);
}

#[test]
fn stable_compacted_messages_are_dropped_and_served_as_a_snapshot() {
    let mut rig = Rig::new(|_| ());
    rig.submit(say("one"));
    rig.receive_digest(&[(origin(ONE), 1)]);
    let cut = [(origin(ONE), 1)];
    rig.submit(compact(&cut));
    assert_eq!((rig.node.status().store_entries, rig.node.status().store_bytes), (0, 0));
    assert_eq!(rig.image.entries().count(), 0);
    rig.sent.clear();
    rig.receive(request(false));
    assert!(matches!(&rig.sent[..], [Message::Snapshot { snapshot, .. }] if snapshot.cut == cut.into()));

    // It continues counting where it was.
    let mut again = Rig::recovered_at(99, config(), rig.image);
    let events = again.submit(say("two"));
    assert_eq!(events[0], Event::Done { tag: Tag(7), dot: dot(ONE, 2) });
}

/// If a snapshot lacks messages that exist only in this node's own snapshot, they must come with it.
/// Otherwise installing it would lose them.
#[test]
pub(crate) fn a_snapshot_that_would_lose_delivered_messages_is_not_installed_without_them() {
    let mut rig = Rig::new(|_| ());
    rig.submit(say("ours"));
    let ours = rig.image.entries().next().cloned().expect("it is on disk");
    rig.receive_digest(&[(origin(ONE), 1)]);
    rig.submit(compact(&[(origin(ONE), 1)]));
    assert_eq!(rig.image.entries().count(), 0, "it is only in the state");

    let theirs = Snapshot {
        cut: [(origin(TWO), 1)].into_iter().collect(),
        members: rig.node.members().clone(),
        state: Bytes::from_static(b"theirs"),
    };
    let offer = |entries: Vec<Arc<Entry>>| Message::Snapshot { snapshot: Arc::new(theirs.clone()), entries };
    assert_eq!(rig.receive(offer(vec![])), []);
    assert_eq!(*rig.node.delivered(), [(origin(ONE), 1)].into_iter().collect());

    let events = rig.receive(offer(vec![Arc::new(ours)]));
    assert!(matches!(&events[0], Event::Restored { snapshot } if **snapshot == theirs));
    assert_eq!(texts(&events), [b"ours"], "it is delivered again, after the other state");
    assert_eq!(*rig.node.delivered(), [(origin(ONE), 1), (origin(TWO), 1)].into_iter().collect());

    assert_eq!(rig.receive(offer(vec![])), [], "it has nothing new");
    assert_eq!((rig.node.counters().full, rig.node.counters().duplicates), (1, 1));
}

#[test]
fn early_messages_wait_and_invalid_ones_are_counted() {
    let mut rig = Rig::new(|config| config.payload_bytes_max = 8);
    assert_eq!(texts(&rig.receive(data(2, &[], "second"))), [b""; 0]);
    assert_eq!(rig.node.waiting(), 1);
    let events = rig.receive(data(1, &[], "first"));
    assert_eq!(texts(&events), [&b"first"[..], b"second"]);

    let unborn = Dot { actor: Origin { node: TWO, birth: 0 }, ..dot(TWO, 1) };
    let unborn_digest = Message::Digest { birth: 0, delivered: VClock::new(), answer: true, want: None };
    for (name, message) in [
        ("a message that follows itself", data(3, &[(origin(TWO), 3)], "itself")),
        ("a payload beyond the limit", data(3, &[], "much too long")),
        ("a message of incarnation 0", single(unborn, Content::Admit(TWO))),
        ("a digest of incarnation 0", unborn_digest),
    ] {
        let invalid = rig.node.counters().invalid;
        rig.receive(message);
        assert_eq!(rig.node.counters().invalid, invalid + 1, "{name}");
    }

    rig.receive(data(1, &[], "first"));
    rig.receive_from(NodeId(9), data(3, &[], "strange"));
    let counters = rig.node.counters();
    assert_eq!((counters.duplicates, counters.invalid, counters.non_members), (1, 4, 1));
}

/// Otherwise a link that holds one message at a time would lose the requested messages again and again.
#[test]
fn requested_messages_are_sent_before_the_digest() {
    let mut rig = Rig::new(|_| ());
    rig.submit(say("one"));
    rig.sent.clear();
    rig.receive(request(true));
    let [Message::Data { entries }, Message::Digest { .. }] = &rig.sent[..] else { panic!("{:?}", rig.sent) };
    assert_eq!(entries[0].dot, dot(ONE, 1));
}

/// The sender may not ask for it, but its message is stable only once it has the digest.
#[test]
fn a_delivery_is_acknowledged_once_although_the_peer_is_not_behind() {
    let mut rig = Rig::new(|_| ());
    rig.receive(data(1, &[], "first"));
    rig.receive_digest(&[(origin(TWO), 1)]);
    rig.run(3);
    assert_eq!(rig.sent, [digest(&[(origin(TWO), 1)])]);
}

/// Members that know of a membership change cannot be apart from their group, so they need not wait for a contact.
#[test]
fn messages_are_kept_for_an_unknown_contact_only_among_the_initial_members() {
    for (command, kept) in [(say("one"), 1), (Command::Admit(TWO), 0)] {
        let mut rig = Rig::new(|config| config.contacts = vec![NodeId(3)]);
        rig.submit(command.clone());
        rig.receive_digest(&[(origin(ONE), 1)]);
        rig.submit(compact(&[(origin(ONE), 1)]));
        assert_eq!(rig.node.status().store_entries, kept, "after {command:?}");
    }
}

/// After a rollback of its disk, a node may use a dot that the others have already compacted.
#[test]
fn a_broadcast_completes_although_a_snapshot_covers_its_dot_before_it_is_written() {
    let mut rig = Rig::new(|_| ());
    let cut = [(origin(ONE), 1)];
    rig.node.step(rig.now, Input::Submit { tag: Tag(1), command: say("one") }, &mut rig.out);
    rig.node.step(rig.now, Input::Receive { from: TWO, message: digest(&cut) }, &mut rig.out);

    let snapshot = Snapshot { cut: cut.into(), members: rig.node.members().clone(), state: Bytes::new() };
    let events = rig.receive(Message::Snapshot { snapshot: snapshot.into(), entries: vec![] });
    assert!(events.iter().any(|event| event.tag() == Some(Tag(1))), "{events:?}");
}

/// Its disk was rolled back, or another process uses its name. It must stop sending, so that it does not
/// reuse dots.
#[test]
fn a_node_that_detects_an_impostor_stops_sending() {
    let mut rig = Rig::new(|_| ());
    assert_eq!(rig.receive_digest(&[(origin(ONE), 3)]), [Event::Impostor { seen: dot(ONE, 3) }]);
    rig.is_rejected(&say("hello"), Refusal::Impostor);
    assert_eq!(rig.receive_digest(&[(origin(ONE), 4)]), [], "it is reported once");
    assert_eq!(texts(&rig.receive(data(1, &[], "others"))), [b"others"], "it still delivers");
}

#[test]
fn digests_of_an_earlier_incarnation_are_ignored() {
    let mut rig = Rig::new(|_| ());
    for (birth, counter) in [(5, 1), (4, 9)] {
        let delivered = VClock::from([(origin(TWO), counter)]);
        rig.receive(Message::Digest { birth, delivered, answer: false, want: None });
    }
    assert_eq!((rig.node.birth_of(TWO), rig.node.counters().former), (5, 1));
}

/// Nodes with the same messages have the same members, in whatever order concurrent messages arrived. An
/// admission wins over a concurrent removal.
#[test]
fn concurrent_membership_changes_converge() {
    let changes = [
        single(dot(TWO, 1), Content::Remove(NodeId(3))),
        single(dot(NodeId(4), 1), Content::Admit(NodeId(3))),
        single(dot(NodeId(5), 1), Content::Remove(NodeId(4))),
    ];
    let mut ends = vec![];
    for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
        let mut rig = Rig::new(|config| config.founders = [1, 2, 3, 4].map(NodeId).to_vec());
        for at in order {
            rig.receive(changes[at].clone());
        }
        ends.push(rig.node.members().clone());
    }
    assert!(ends.iter().all(|members| *members == ends[0]));
    assert_eq!(ends[0].iter().collect::<Vec<_>>(), [1, 2, 3].map(NodeId));
}

#[test]
fn foreign_and_contradictory_journals_are_rejected() {
    let mut image = Image::default();
    Broadcast::absorb(&mut image, Record::Birth(origin(TWO))).expect("the first");
    Broadcast::absorb(&mut image, Record::Birth(origin(TWO))).expect("the same incarnation");
    let expected = RecordError::Reborn { before: origin(TWO), origin: origin(ONE) };
    let rejected = Broadcast::absorb(&mut image, Record::Birth(origin(ONE)));
    assert_eq!(rejected, Err(RecoverError::Record(expected)));
    let pruned = Record::Pruned(VClock::from([(origin(ONE), 1)]));
    let rejected = Broadcast::absorb(&mut image, pruned);
    assert_eq!(rejected, Err(RecoverError::Record(RecordError::PrunedTooMuch)));
    let recovered =
        Broadcast::recover(Config::new(ONE, vec![ONE]), image, Seed::from_parts(0, 0), Time::ZERO);
    assert_eq!(recovered.err(), Some(RecoverError::Foreign { found: TWO, expected: ONE }));
}

/// Receives the digest twice. Only the first must change the node's state.
fn assert_duplicate_changes_nothing(rig: &mut Rig, delivered: &[(Origin, u64)]) {
    let initial = harness::digest(&rig.node);
    rig.receive_digest(delivered);
    let before = harness::digest(&rig.node);
    assert_ne!(before, initial, "the first digest has not changed the state");

    assert_eq!(rig.receive_digest(delivered), []);
    assert_eq!(harness::digest(&rig.node), before, "the duplicate has changed the state");
}

/// The messages of an impostor enter the send window in the order of their arrival.
#[test]
pub(crate) fn a_duplicate_digest_acknowledges_nothing_more() {
    let mut rig = Rig::new(|_| ());
    for counter in [3, 1, 2] {
        rig.receive(single(dot(ONE, counter), Content::Payload(Bytes::new())));
    }
    assert_duplicate_changes_nothing(&mut rig, &[(origin(ONE), 2)]);
}

/// The first digest ends a response, and so causes the next request.
#[test]
fn a_duplicate_digest_does_not_change_the_next_request() {
    let mut rig = Rig::new(|_| ());
    let delivered = [(origin(TWO), 9)];
    rig.receive_digest(&delivered);
    while rig.node.counters().wants == 0 {
        rig.now = rig.node.deadline().expect("messages are missing");
        rig.feed(Input::Wake);
    }

    rig.receive(data(1, &[], "first"));
    assert_duplicate_changes_nothing(&mut rig, &delivered);
    assert_eq!(rig.node.counters().wants, 2);
}

#[test]
pub(crate) fn a_command_before_the_first_wake_sees_the_stored_membership_changes() {
    let three = NodeId(3);
    let config = Config { window_max: 1, ..config() };
    let submit_after_restart = |stored: Command, command: Command| {
        let mut rig = Rig::recovered(config.clone(), Image::default());
        rig.feed(Input::Submit { tag: Tag(1), command: stored });

        rig.restart(config.clone());
        rig.feed(Input::Submit { tag: Tag(2), command });
        rig.emitted.into_iter().find(|event| event.tag() == Some(Tag(2)))
    };

    let outcome = submit_after_restart(Command::Admit(three), Command::Remove(three));
    assert!(matches!(outcome, Some(Event::Done { .. })), "{outcome:?}");

    let outcome = submit_after_restart(Command::Remove(ONE), Command::Remove(TWO));
    assert!(matches!(outcome, Some(Event::Refused { refusal: Refusal::NotMember, .. })), "{outcome:?}");
}

/// An application that compacts on a timer has an empty state until it gets `Restored`.
#[test]
pub(crate) fn a_compaction_before_the_first_wake_must_include_the_stored_snapshot() {
    let mut rig = Rig::new(|_| ());
    rig.submit(say("one"));
    rig.submit(compact(&[(origin(ONE), 1)]));
    let stored = rig.image.clone();

    rig.restart(config());
    let events = rig.submit(compact(&[]));

    assert!(matches!(events[0], Event::Refused { refusal: Refusal::NotACut, .. }), "{events:?}");
    assert_eq!(rig.image, stored);
}

/// An application with a disk of its own can compact before it gets any event.
#[test]
pub(crate) fn a_snapshot_from_before_the_first_wake_is_not_followed_by_its_own_messages() {
    let mut rig = Rig::new(|_| ());
    rig.submit(say("one"));
    rig.submit(say("two"));

    rig.restart(config());
    let cut = VClock::from([(origin(ONE), 1)]);
    let events = rig.submit(Command::Compact { cut: cut.clone(), state: "one".into() });

    assert!(matches!(&events[1], Event::Restored { snapshot } if snapshot.cut == cut), "{events:?}");
    assert_eq!(texts(&events), [b"two"]);
}

#[test]
pub(crate) fn a_broadcast_after_a_lost_disk_is_delivered() {
    let config = |id| Config::new(id, vec![ONE, TWO]);
    let mut lab = started_lab([ONE, TWO].map(config));
    lab.submit(ONE, say("before"));
    lab.run(Duration::from_secs(1));

    lab.replace_disk(ONE, Image::default());
    lab.start(ONE, config(ONE)).expect("valid settings");
    lab.submit(ONE, say("after"));
    lab.run(Duration::from_secs(1));

    let peer = lab.node(TWO).expect("it runs");
    let births: Vec<u64> = peer.delivered().iter().map(|dot| dot.actor.birth).collect();
    assert_eq!(births, [1, peer.birth_of(ONE)], "it delivers one message of each incarnation");
}
