//! Contacts let a node catch up after the members that it knows have left. They admit no outsider.

use std::{cell::Cell, collections::BTreeMap, rc::Rc, sync::Arc, time::Duration};

use bytes::Bytes;
use quorate_machine::{Lab, NodeId};
use quorate_vclock::broadcast::{Broadcast, Command, Config, Content, Entry, Event, Image, Message};

const SECOND: Duration = Duration::from_secs(1);
const NOTHING: [&str; 0] = [];

/// A group with default settings. The state of each application is the list of the texts that it has received.
#[derive(Default)]
struct Group {
    lab: Lab<Broadcast>,
    founders: Vec<NodeId>,
    texts: BTreeMap<u64, Vec<String>>,
}

impl Group {
    /// Starts the initial members, each with these contacts.
    fn new(founders: u64, contacts: &[u64]) -> Self {
        let mut group = Self { founders: (1..=founders).map(NodeId).collect(), ..Self::default() };
        for id in 1..=founders {
            group.launch(id, contacts);
        }
        group.run(2 * SECOND);
        group
    }

    /// Starts a node, and lets no time pass.
    fn launch(&mut self, id: u64, contacts: &[u64]) {
        let contacts = contacts.iter().copied().map(NodeId).collect();
        let config = Config { contacts, ..Config::new(NodeId(id), self.founders.clone()) };
        self.lab.start(NodeId(id), config).expect("valid settings");
        self.texts.insert(id, Vec::new());
    }

    fn start(&mut self, id: u64, contacts: &[u64]) {
        self.launch(id, contacts);
        self.run(2 * SECOND);
    }

    /// Starts a node again with an empty disk, and lets no time pass.
    fn wipe(&mut self, id: u64, contacts: &[u64]) {
        self.lab.replace_disk(NodeId(id), Image::default());
        self.launch(id, contacts);
    }

    fn run(&mut self, duration: Duration) {
        self.lab.run(duration);
        for (id, event) in self.lab.take_events() {
            let texts = self.texts.entry(id.0).or_default();
            if let Event::Restored { snapshot } = &event {
                *texts = String::from_utf8_lossy(&snapshot.state).lines().map(String::from).collect();
            }

            let Event::Delivered { entries, .. } = event else { continue };
            for entry in entries {
                let Content::Payload(text) = &entry.payload else { continue };
                texts.push(String::from_utf8_lossy(text).into_owned());
            }
        }
    }

    fn submit(&mut self, id: u64, command: Command) {
        self.lab.submit(NodeId(id), command);
        self.run(2 * SECOND);
    }

    fn say(&mut self, id: u64, text: &'static str) {
        self.submit(id, Command::Broadcast(text.into()));
    }

    /// Submits a snapshot, and lets no time pass.
    fn begin_compaction(&mut self, id: u64) {
        let cut = self.node(id).delivered().clone();
        let state = self.texts[&id].join("\n").into();
        self.lab.submit(NodeId(id), Command::Compact { cut, state });
    }

    fn compact(&mut self, id: u64) {
        self.begin_compaction(id);
        self.run(2 * SECOND);
    }

    /// The member admits a new node, which has it as its contact.
    fn admit(&mut self, member: u64, new: u64) {
        self.submit(member, Command::Admit(NodeId(new)));
        self.start(new, &[member]);
    }

    /// The member removes a node, which is shut down.
    fn retire(&mut self, member: u64, old: u64) {
        self.submit(member, Command::Remove(NodeId(old)));
        self.lab.crash(NodeId(old));
    }

    fn isolate(&mut self, id: u64) {
        self.lab.lose(move |from, to, _| from == NodeId(id) || to == NodeId(id));
    }

    fn heal(&mut self) {
        self.lab.lose(|_, _, _| false);
    }

    fn heal_for(&mut self, duration: Duration) {
        self.heal();
        self.run(duration);
    }

    fn lose_admission_of(&mut self, id: u64) {
        self.lab.lose(move |_, _, message| {
            let Message::Data { entries } = message else { return false };
            entries.iter().any(|entry| entry.payload == Content::Admit(NodeId(id)))
        });
    }

    fn node(&self, id: u64) -> &Broadcast {
        self.lab.node(NodeId(id)).expect("it runs")
    }

    #[track_caller]
    fn assert_texts(&self, ids: &[u64], expected: &[&str]) {
        for id in ids {
            assert_eq!(self.texts[id], expected, "on node {id}");
        }
    }

    #[track_caller]
    fn assert_silent(&mut self, id: u64) {
        let sent = Rc::new(Cell::new(0));
        let counter = sent.clone();
        self.lab.lose(move |from, _, _| {
            if from == NodeId(id) {
                counter.set(counter.get() + 1);
            }
            false
        });

        self.run(10 * SECOND);
        assert_eq!(sent.get(), 0, "node {id} still sends messages");
    }
}

/// Three initial members have delivered "early". Then nodes from 4 on have replaced the first `replaced` of them.
fn renewed_group(replaced: u64) -> Group {
    let mut group = Group::new(3, &[]);
    group.say(1, "early");
    for old in 1..=replaced {
        group.admit(3, old + 3);
        group.retire(old + 3, old);
    }
    group
}

/// The only initial member has broadcast "early", and admitted nodes 2 and 3.
fn grown_group() -> Group {
    let mut group = Group::new(1, &[]);
    group.say(1, "early");
    group.admit(1, 2);
    group.admit(1, 3);
    group
}

#[test]
pub(crate) fn a_new_node_joins_whether_or_not_an_initial_member_is_left() {
    for replaced in [2, 3] {
        let mut group = renewed_group(replaced);
        group.submit(4, Command::Admit(NodeId(7)));
        group.start(7, &[4, 5]);
        group.say(4, "late");
        group.assert_texts(&[5, 7], &["early", "late"]);
        group.assert_silent(7);
    }
}

#[test]
fn a_member_recovers_from_a_lost_disk_after_all_initial_members_have_left() {
    let mut group = renewed_group(3);
    group.wipe(4, &[5, 6]);
    group.run(2 * SECOND);
    group.say(5, "late");
    group.assert_texts(&[4, 6], &["early", "late"]);
}

#[test]
pub(crate) fn a_member_catches_up_after_all_others_were_replaced_in_its_absence() {
    let mut group = Group::new(2, &[1, 2, 3]);
    group.isolate(2);
    group.admit(1, 3);
    group.retire(3, 1);
    group.say(3, "missed");

    group.heal_for(2 * SECOND);
    group.assert_texts(&[2], &["missed"]);
}

#[test]
pub(crate) fn the_last_initial_member_recovers_from_a_lost_disk() {
    for outage in [Duration::ZERO, 5 * SECOND] {
        let mut group = renewed_group(2);
        group.isolate(3);
        group.wipe(3, &[4, 5]);
        group.run(outage);

        group.heal_for(2 * SECOND);
        group.say(3, "late");
        group.assert_texts(&[3, 4], &["early", "late"]);
    }
}

/// It agrees with all members that it knows, so only its start makes it repeat a lost digest.
#[test]
pub(crate) fn the_only_initial_member_recovers_from_a_lost_disk() {
    for outage in [Duration::ZERO, SECOND / 2] {
        let mut group = grown_group();
        group.isolate(1);
        group.wipe(1, &[2, 3]);
        group.run(outage);

        group.heal_for(2 * SECOND);
        group.assert_texts(&[1], &["early"]);
        group.say(1, "late");
        group.assert_texts(&[1, 2], &["early", "late"]);
    }
}

/// If it dropped that message, neither its snapshot nor that of the others could replace the other.
#[test]
pub(crate) fn the_only_initial_member_keeps_what_it_broadcasts_before_it_has_caught_up() {
    let mut group = grown_group();
    group.compact(2);
    group.compact(3);

    group.wipe(1, &[2, 3]);
    group.lab.submit(NodeId(1), Command::Broadcast("hasty".into()));
    group.run(SECOND / 20);
    group.assert_texts(&[1], &["hasty"]);
    group.compact(1);
    group.assert_texts(&[1, 2, 3], &["early", "hasty"]);
}

/// Node 1 fetches the admission of node 2, but the others compact before it has their last message. Its own message became
/// stable while it knew no other member, and they have not received it.
#[test]
pub(crate) fn the_only_initial_member_keeps_its_messages_until_the_members_that_it_finds_have_them() {
    let mut group = grown_group();
    group.say(2, "late");

    let is_delayed = |entry: &Arc<Entry>| {
        ["late", "hasty"].iter().any(|text| entry.payload == Content::Payload((*text).into()))
    };
    group.lab.lose(move |_, _, message| match message {
        Message::Data { entries } => entries.iter().any(is_delayed),
        Message::Snapshot { .. } => true,
        Message::Digest { .. } => false,
    });
    group.wipe(1, &[2, 3]);
    group.lab.submit(NodeId(1), Command::Broadcast("hasty".into()));
    group.run(5 * SECOND);
    assert!(group.node(1).members().contains(NodeId(2)));
    for id in 1..=3 {
        group.compact(id);
    }

    group.heal_for(10 * SECOND);
    group.assert_texts(&[1, 2, 3], &["early", "late", "hasty"]);
}

/// Node 1 admits node 2 during its first digest intervals. The admission is lost, so no further message becomes stable.
#[test]
pub(crate) fn messages_that_were_kept_for_a_new_member_are_dropped_once_it_has_them() {
    let mut group = Group { founders: vec![NodeId(1)], ..Group::default() };
    group.launch(1, &[2]);
    group.lab.submit(NodeId(1), Command::Broadcast("first".into()));
    group.run(SECOND / 20);
    let entries = group.lab.disk(NodeId(1)).expect("it has run").entries().cloned().map(Arc::new).collect();

    group.submit(1, Command::Admit(NodeId(2)));
    group.compact(1);
    assert_eq!(group.node(1).status().store_entries, 2);

    group.lose_admission_of(2);
    group.start(2, &[1]);
    group.lab.send(NodeId(1), NodeId(2), Message::Data { entries });
    group.run(2 * SECOND);
    assert_eq!(group.node(1).status().store_entries, 1, "only the admission is left");
}

#[test]
pub(crate) fn a_later_admission_keeps_no_stable_message_in_the_store() {
    let mut group = Group::new(1, &[2]);
    group.say(1, "first");
    group.submit(1, Command::Admit(NodeId(2)));
    group.compact(1);
    assert_eq!(group.node(1).status().store_entries, 1, "only the admission is left");
}

#[test]
pub(crate) fn a_sole_member_drops_its_messages_once_no_contact_has_responded() {
    let mut group = Group::new(1, &[2]);
    group.say(1, "first");
    group.launch(1, &[2]);
    group.run(SECOND / 20);
    group.compact(1);
    assert_eq!(group.node(1).status().store_entries, 0);
}

/// Node 1 is removed without knowing it, and node 3 receives its digest, but never its last message.
#[test]
pub(crate) fn a_member_that_has_left_does_not_hold_up_the_contacts() {
    let mut group = renewed_group(0);
    group.isolate(1);
    group.admit(3, 4);
    group.retire(4, 2);
    group.submit(4, Command::Remove(NodeId(1)));
    group.say(1, "lost");

    group.lab.lose(|from, to, message| {
        let is_digest = matches!(message, Message::Digest { .. });
        to == NodeId(4) || (from == NodeId(1) && !is_digest)
    });
    group.wipe(3, &[4]);
    group.run(2 * SECOND);
    group.lab.crash(NodeId(1));

    group.heal_for(5 * SECOND);
    assert_eq!(group.node(3).status().members, [NodeId(3), NodeId(4)]);
}

/// The new node restarts when it has delivered the removal of its contact, but not the admission.
#[test]
pub(crate) fn a_new_node_joins_through_a_contact_that_was_admitted_again() {
    let mut group = Group::new(2, &[]);
    group.say(1, "early");
    group.submit(1, Command::Remove(NodeId(2)));
    group.submit(1, Command::Admit(NodeId(2)));
    group.retire(2, 1);

    group.lose_admission_of(2);
    group.admit(2, 3);
    assert_eq!(group.node(3).status().members, [NodeId(1)]);

    group.heal();
    group.start(3, &[2]);
    group.say(3, "late");
    group.assert_texts(&[2, 3], &["early", "late"]);
}

/// Node 3 is not an initial member. It is removed without knowing it, and its snapshot includes a later message.
#[test]
pub(crate) fn a_node_learns_of_a_removal_from_the_members_before_it_asks_a_contact() {
    let mut group = grown_group();
    group.compact(3);
    group.say(1, "inside"); // its sync also makes the dropping of the compacted messages durable
    group.lab.crash(NodeId(3));
    group.submit(1, Command::Remove(NodeId(3)));
    group.start(3, &[]);
    group.say(3, "outside");
    group.compact(3);

    group.wipe(2, &[1, 3]);
    group.run(5 * SECOND);
    group.assert_texts(&[1, 2], &["early", "inside"]);
}

/// The members ignore its last message. A node that started from its snapshot could never install theirs.
#[test]
pub(crate) fn a_node_that_knows_of_its_removal_sends_its_contacts_no_messages() {
    let mut group = grown_group();
    group.start(3, &[1, 4]);
    group.lab.lose(|from, _, _| from == NodeId(3));
    group.say(3, "outside");
    group.submit(1, Command::Remove(NodeId(3)));
    group.heal();
    assert!(!group.node(3).members().contains(NodeId(3)));

    group.start(4, &[1, 3]);
    group.assert_texts(&[4], &NOTHING);

    // It does not even send digests.
    group.lab.lost();
    group.lab.lose(|from, to, _| from == NodeId(3) && to == NodeId(4));
    group.run(2 * SECOND);
    assert_eq!(group.lab.lost(), []);
    group.heal();

    group.submit(1, Command::Admit(NodeId(4)));
    group.assert_texts(&[1, 4], &["early"]);
}

/// Every node lists these as its contacts, whether they are members or not.
const LISTED: &[u64] = &[1, 2, 3];

/// Node 3 is removed while it is down, so it returns and still counts itself as a member.
fn group_with_a_removed_node() -> Group {
    let mut group = Group::new(3, LISTED);
    group.lab.crash(NodeId(3));
    group.submit(1, Command::Remove(NodeId(3)));
    group.say(1, "inside");
    group.start(3, LISTED);
    group
}

#[test]
pub(crate) fn a_removed_contact_cannot_broadcast_to_a_member_that_restarts_alone() {
    let mut group = group_with_a_removed_node();
    group.say(3, "outside");
    group.lab.crash(NodeId(2));
    group.start(1, LISTED);
    group.start(2, LISTED);
    group.run(10 * SECOND);

    group.assert_texts(&[1, 2], &["inside"]);
    group.assert_texts(&[3], &["outside"]);
    group.assert_silent(1);
}

#[test]
fn a_removed_contact_cannot_admit_itself_when_all_members_restart() {
    let mut group = group_with_a_removed_node();
    group.submit(3, Command::Admit(NodeId(3)));
    group.lab.crash(NodeId(1));
    group.lab.crash(NodeId(2));
    group.start(1, LISTED);
    group.start(2, LISTED);
    group.run(10 * SECOND);
    assert_eq!(group.node(2).status().members, [NodeId(1), NodeId(2)]);
}

#[test]
fn a_removed_contact_cannot_remove_the_last_member() {
    let mut group = group_with_a_removed_node();
    group.isolate(3);
    group.submit(1, Command::Remove(NodeId(2)));
    group.submit(3, Command::Remove(NodeId(1)));
    group.heal_for(10 * SECOND);
    assert_eq!(group.node(1).status().members, [NodeId(1)]);
}

#[test]
fn the_last_member_is_silent() {
    let mut group = Group::new(3, LISTED);
    group.submit(1, Command::Remove(NodeId(2)));
    group.submit(1, Command::Remove(NodeId(3)));
    group.assert_silent(1);
}

#[test]
pub(crate) fn a_sole_member_is_silent_although_its_contacts_are_down() {
    let mut group = Group::new(1, LISTED);
    group.say(1, "first");
    group.assert_silent(1);
}

#[test]
pub(crate) fn a_contact_delivers_nothing_until_it_is_admitted() {
    let mut group = Group::new(1, LISTED);
    group.say(1, "first");
    group.start(2, LISTED);
    group.say(1, "second");
    group.assert_texts(&[2], &NOTHING);
    group.assert_silent(1);

    group.submit(1, Command::Admit(NodeId(2)));
    group.assert_texts(&[2], &["first", "second"]);
}

/// Node 3 is removed while it is down. It returns with the current contacts, gets no responses, and evicts the other two.
/// Then node 4 joins, which counts node 3 as a member until it has fetched the history.
#[test]
pub(crate) fn a_removed_node_cannot_evict_the_members_through_a_joining_node() {
    // Without the rule, the shorter history splits the group, and the longer one removes both members.
    for messages in [400, 1_000] {
        let mut group = Group::new(3, &[1, 2, 3]);
        group.lab.delay(|_, _, _| SECOND / 20);
        group.lab.crash(NodeId(3));
        let payload = Bytes::from(vec![0; 64 << 10]);
        for _ in 0..messages {
            group.lab.submit(NodeId(1), Command::Broadcast(payload.clone()));
        }
        group.lab.run(3 * SECOND);
        group.lab.take_events(); // as texts, they would be copied
        group.submit(1, Command::Remove(NodeId(3)));

        group.launch(3, &[1, 2, 4]);
        group.submit(3, Command::Remove(NodeId(1)));
        group.submit(3, Command::Remove(NodeId(2)));

        group.submit(1, Command::Admit(NodeId(4)));
        group.launch(4, &[1, 2, 4]);
        group.lab.run(20 * SECOND);
        for id in [1, 2, 4] {
            assert_eq!(group.node(id).status().members, [1, 2, 4].map(NodeId), "on node {id}");
        }
    }
}

/// Node 1 is cut off when it removes node 3, which admits node 4 meanwhile. Then node 2 retires. So all that node 1 lacks is
/// from a node that it has removed, and from a contact.
#[test]
fn a_member_catches_up_from_a_contact_that_a_removed_node_has_admitted() {
    let contacts = [1, 2, 3, 4];
    let mut group = Group::new(3, &contacts);
    group.isolate(1);
    group.submit(1, Command::Remove(NodeId(3)));
    group.launch(4, &contacts);
    group.submit(3, Command::Admit(NodeId(4)));
    group.retire(4, 2);
    group.lab.crash(NodeId(3));

    group.heal_for(10 * SECOND);
    for id in [1, 4] {
        assert_eq!(group.node(id).status().members, [NodeId(1), NodeId(4)], "on node {id}");
    }
}

/// Node 4 is listed, but never admitted. The members compact during their first digest intervals, and are then idle.
#[test]
pub(crate) fn a_contact_that_is_no_member_does_not_keep_messages_in_the_stores() {
    for nodes in [3, 4] {
        let mut group = Group { founders: [1, 2, 3].map(NodeId).to_vec(), ..Group::default() };
        for id in 1..=nodes {
            group.launch(id, &[1, 2, 3, 4]);
        }
        group.lab.submit(NodeId(1), Command::Broadcast("hello".into()));
        group.run(SECOND / 4);
        for id in 1..=3 {
            group.begin_compaction(id);
        }

        group.run(3 * SECOND);
        for id in 1..=3 {
            assert_eq!(group.node(id).status().store_entries, 0, "on node {id}");
        }
    }
}

/// The initial members acknowledge each other, and could drop a message that the rest of the group lacks. Nodes 3 and 4 are
/// in another zone, and have responded only before the later of the two broadcasts.
#[test]
pub(crate) fn initial_members_that_lose_their_disks_together_return_to_their_group() {
    let all = [1, 2, 3, 4];
    for delay in [SECOND / 100, SECOND * 15 / 100] {
        let mut group = Group::new(2, &all);
        group.lab.delay(|from, to, _| if (from.0 > 2) == (to.0 > 2) { SECOND / 1_000 } else { SECOND / 20 });
        for id in [3, 4] {
            group.submit(1, Command::Admit(NodeId(id)));
            group.start(id, &all);
        }
        group.say(1, "early");
        for id in all {
            group.compact(id);
        }

        group.wipe(1, &all);
        group.wipe(2, &all);
        group.run(delay);
        group.lab.submit(NodeId(1), Command::Broadcast("hasty".into()));
        group.run(SECOND / 100);
        group.begin_compaction(1);
        group.begin_compaction(2);

        group.run(20 * SECOND);
        group.assert_texts(&all, &["early", "hasty"]);
    }
}
