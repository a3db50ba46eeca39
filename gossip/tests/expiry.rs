//! Expiry of tombstones, one rule at a time. The tests control which member fetches which page of keys, and
//! from where.

use core::time::Duration;
use std::collections::BTreeSet;

use quorate_gossip::{
    Builder, Bytes, Command, Effect, Event, Gossip, Input, InputOf, Machine, Message, NodeId, Outbox,
    Refusal, Seed, Tag, Time,
    message::{Body, Status, Update},
};
use quorate_machine::Rng;
use quorate_sim::depth;

use super::driver::lan;

const TTL: Duration = Duration::from_secs(60);
const PUBLISHER: NodeId = NodeId(1);

/// A node whose timers never run.
#[derive(Clone)]
pub(crate) struct Peer {
    pub(crate) gossip: Gossip,
    now: Time,
    /// Its latest request for keys.
    want: Option<Message>,
    /// Its `Event::Set`s, as `+key` and `-key`, without those about [`Peer::fill`]'s keys.
    changes: Vec<String>,
    refusal: Option<Refusal>,
}

impl Peer {
    /// Only the publisher has a TTL.
    pub(crate) fn new(id: u64, state_bytes_max: usize) -> Self {
        let builder = Builder::lan(NodeId(id), id.to_string())
            .configure(|config| config.state_bytes_max = state_bytes_max);
        let builder = if NodeId(id) == PUBLISHER { builder.tombstone_ttl(TTL) } else { builder };
        let gossip = builder.start(Seed::from_parts(id, 0), Time::ZERO).expect("valid settings");
        Self { gossip, now: Time::ZERO, want: None, changes: Vec::new(), refusal: None }
    }

    fn group(state_bytes_max: usize) -> [Self; 3] {
        [1, 2, 3].map(|id| Self::new(id, state_bytes_max))
    }

    fn step(&mut self, input: InputOf<Gossip>) -> Vec<Message> {
        let mut out = Outbox::new();
        let mut sent = Vec::new();
        self.gossip.step(self.now, input, &mut out);
        for effect in out.drain() {
            if let Effect::Send { message, .. } = effect {
                sent.push(message);
            } else if let Effect::Emit(Event::Set { key, value, .. }) = effect {
                let change = format!("{}{}", if value.is_some() { '+' } else { '-' }, text(&key));
                if !key.starts_with(b"0") {
                    self.changes.push(change);
                }
            } else if let Effect::Emit(Event::Refused { refusal, .. }) = effect {
                self.refusal = Some(refusal);
            }
        }
        let want = sent.iter().find(|message| matches!(message.body, Body::Want { .. }));
        self.want = want.cloned().or(self.want.take());
        sent
    }

    pub(crate) fn receive(&mut self, message: Message) -> Vec<Message> {
        self.step(Input::Receive { from: message.sender.node, message })
    }

    /// Writes a value of this length, or deletes the key.
    fn try_set(&mut self, key: &str, bytes: Option<usize>) -> Result<(), Refusal> {
        let command = Command::Set { key: key.to_owned().into(), value: bytes.map(|n| vec![b'x'; n].into()) };
        self.step(Input::Submit { tag: Tag(0), command });
        self.refusal.take().map_or(Ok(()), Err)
    }

    pub(crate) fn set(&mut self, keys: &[&str], bytes: Option<usize>) {
        for key in keys {
            assert_eq!(self.try_set(key, bytes), Ok(()), "{key}");
        }
    }

    /// Uses up the space with tombstones, and returns the key that was rejected.
    fn fill(&mut self) -> String {
        for _ in 0..1_000 {
            let key = format!("{:050}", self.gossip.summary().version.number);
            if self.try_set(&key, Some(0)).is_err() {
                return key;
            }
            self.set(&[&key], None);
        }
        unreachable!("tombstones expire before their TTL has passed")
    }

    /// Makes all tombstones expire.
    fn expire(&mut self) {
        let key = self.fill();
        self.now += TTL;
        self.set(&[&key], Some(0));
        self.set(&[&key], None);
    }

    /// A message with this node's current update about itself.
    pub(crate) fn ping(&mut self) -> Message {
        self.step(Input::Submit { tag: Tag(0), command: Command::Join(vec!["0".into()]) }).remove(0)
    }

    fn page_for(&mut self, asker: &Self) -> Option<Message> {
        let responses = self.receive(asker.want.clone()?);
        responses.into_iter().find(|message| matches!(message.body, Body::Keys { .. }))
    }

    pub(crate) fn fetch_page(&mut self, from: &mut Self) {
        let page = from.page_for(self).expect("it has newer keys");
        self.receive(page);
    }

    pub(crate) fn fetch_all(&mut self, from: &mut Self) {
        self.receive(from.ping());
        for _ in 0..20 {
            if self.want.is_some() && from.page_for(self).is_some() {
                self.fetch_page(from);
            }
        }
    }

    /// Receives a third member's update that the publisher is gone. A verdict would take effect only later.
    pub(crate) fn lose(&mut self, publisher: Update, third: &mut Self) {
        self.receive(Message { updates: vec![Update { status: Status::Left, ..publisher }], ..third.ping() });
        assert!(self.gossip.peers().all(|member| member.id != PUBLISHER));
    }

    pub(crate) fn keys(&self) -> Vec<String> {
        self.gossip.published(PUBLISHER).map(|(key, _)| text(key)).collect()
    }

    pub(crate) fn take_changes(&mut self) -> Vec<String> {
        core::mem::take(&mut self.changes)
    }
}

fn text(bytes: &Bytes) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Each of the three values takes a page. All members have them, and a key `job`.
fn group_with_three_pages() -> [Peer; 3] {
    let [mut publisher, mut member, mut third] = Peer::group(2_600);
    publisher.set(&["job"], Some(1));
    publisher.set(&["a", "b", "c"], Some(700));
    for peer in [&mut member, &mut third] {
        peer.fetch_all(&mut publisher);
        assert_eq!(peer.take_changes(), ["+job", "+a", "+b", "+c"]);
    }
    [publisher, member, third]
}

#[test]
pub(crate) fn short_lived_keys_can_be_published_forever() {
    let [mut publisher, mut member, _] = Peer::group(200);
    publisher.set(&["url"], Some(20));
    member.fetch_all(&mut publisher);
    member.take_changes();
    for job in 0..100 {
        let key = format!("job-{job}");
        for (bytes, sign) in [(Some(10), '+'), (None, '-')] {
            publisher.set(&[&key], bytes);
            member.receive(publisher.ping());
            member.fetch_page(&mut publisher);
            assert_eq!(member.take_changes(), [format!("{sign}{key}")]);
        }
        publisher.now += TTL / 4;
    }
    assert_eq!(member.keys(), ["url"]);
}

#[test]
pub(crate) fn a_tombstone_is_kept_for_its_ttl() {
    let mut publisher = Peer::new(1, 200);
    let key = publisher.fill();
    publisher.now += TTL.saturating_sub(Duration::from_nanos(1));
    assert_eq!(publisher.try_set(&key, Some(0)), Err(Refusal::Full));
    publisher.now += Duration::from_nanos(1);
    assert_eq!(publisher.try_set(&key, Some(0)), Ok(()));
}

#[test]
pub(crate) fn tombstones_do_not_expire_by_default() {
    let mut publisher = Peer::new(2, 200);
    let key = publisher.fill();
    publisher.now += TTL * 1_000_000;
    assert_eq!(publisher.try_set(&key, Some(0)), Err(Refusal::Full));
}

/// Otherwise the ages of tombstones would pile up while a key comes and goes.
#[test]
pub(crate) fn an_overwritten_tombstone_does_not_expire() {
    let [mut publisher, mut member, _] = Peer::group(200);
    for bytes in [Some(1), None, Some(1)] {
        publisher.set(&["key"], bytes);
    }
    member.receive(publisher.ping());
    let page = publisher.page_for(&member).expect("a page").body;

    publisher.now += TTL;
    assert_eq!(publisher.try_set("large", Some(200)), Err(Refusal::Full));
    assert_eq!(publisher.page_for(&member).expect("a page").body, page, "it has a watermark now");
}

#[test]
pub(crate) fn a_member_that_missed_a_tombstone_deletes_only_that_key() {
    let [mut publisher, mut member, _] = group_with_three_pages();
    publisher.set(&["job"], None);
    publisher.expire();
    member.fetch_all(&mut publisher);
    assert_eq!(member.take_changes(), ["-job"]);
    assert_eq!(member.keys(), ["a", "b", "c"]);
}

/// The member knows only an old version of the publisher, and the third member has stopped gossiping about
/// the new one.
#[test]
pub(crate) fn a_third_member_can_serve_a_resync() {
    let [mut publisher, mut member, mut third] = group_with_three_pages();
    publisher.set(&["job"], None);
    member.receive(publisher.ping());
    publisher.expire();
    third.fetch_all(&mut publisher);
    for _ in 0..20 {
        third.receive(member.ping());
    }
    member.fetch_all(&mut third);
    assert_eq!(member.take_changes(), ["-job"]);
    assert_eq!(member.keys(), ["a", "b", "c"]);
}

#[test]
pub(crate) fn pages_of_a_stale_member_bring_no_key_back() {
    let [mut publisher, mut member, mut stale] = group_with_three_pages();
    publisher.set(&["late"], Some(1));
    stale.fetch_all(&mut publisher);
    publisher.set(&["job", "late"], None);
    publisher.expire();
    member.receive(publisher.ping());
    let old_page = stale.page_for(&member).expect("it is ahead of the member");
    for _ in 0..3 {
        member.fetch_page(&mut publisher);
        member.receive(old_page.clone());
    }
    assert_eq!(member.take_changes(), ["-job"]);
}

/// The response to an earlier request overlaps with what the member has received since.
#[test]
pub(crate) fn a_delayed_page_repeats_no_change() {
    let [mut publisher, mut member, _] = Peer::group(200);
    publisher.set(&["a"], Some(1));
    member.receive(publisher.ping());
    let first = publisher.page_for(&member).expect("a page");
    publisher.set(&["b"], Some(1));
    let second = publisher.page_for(&member).expect("a page");
    member.receive(first);
    member.receive(second);
    assert_eq!(member.take_changes(), ["+a", "+b"]);
}

#[test]
pub(crate) fn a_page_after_a_gap_is_ignored() {
    let [mut publisher, mut member, mut third] = group_with_three_pages();
    publisher.set(&["job"], None);
    third.fetch_all(&mut publisher);
    publisher.set(&["new"], Some(1));
    third.receive(publisher.ping());
    member.receive(publisher.page_for(&third).expect("a page"));
    member.fetch_all(&mut publisher);
    assert_eq!(member.take_changes(), ["-job", "+new"]);
}

/// The member has considered the publisher dead, so it fetches all keys again: first from a stale member.
#[test]
pub(crate) fn a_returning_publisher_is_not_shown_with_deleted_keys() {
    let [mut publisher, mut member, mut stale] = group_with_three_pages();
    member.lose(publisher.ping().sender, &mut stale);
    publisher.set(&["job"], None);
    publisher.expire();
    member.receive(publisher.ping());
    member.fetch_all(&mut stale);
    assert_eq!((member.take_changes(), member.keys()), (vec![], vec![]));
    // The publisher stays ahead, so the keys become visible before the resync ends.
    member.fetch_page(&mut publisher);
    publisher.set(&["a"], Some(700));
    publisher.set(&["b"], Some(700));
    member.fetch_all(&mut publisher);
    assert!(member.take_changes().iter().all(|change| !change.contains("job")));
    assert_eq!(member.keys(), ["a", "b", "c"]);
}

/// Even the updates about the publisher's death and return are older than the deletion that the member has
/// seen.
#[test]
pub(crate) fn a_member_never_goes_back_to_an_older_state() {
    let [mut publisher, mut member, mut third] = Peer::group(200);
    let mut stale = Peer::new(4, 200);
    publisher.set(&["job"], Some(1));
    let before = publisher.ping();
    publisher.set(&["url"], Some(1));
    let after = publisher.ping();
    stale.fetch_all(&mut publisher);
    publisher.set(&["job"], None);
    third.fetch_all(&mut publisher);
    member.receive(before.clone());
    let page = third.page_for(&member).expect("a page");
    member.receive(Message { updates: Vec::new(), ..page });
    assert_eq!(member.take_changes(), ["+url", "-job"]);

    member.lose(before.sender, &mut third);
    member.receive(after);
    member.fetch_page(&mut stale);
    assert!(member.keys().is_empty());
    member.fetch_all(&mut publisher);
    assert_eq!(member.take_changes(), ["+url", "-job"]);
}

/// The key's latest tombstone is on a later page than the version from which the keys are visible again.
#[test]
pub(crate) fn a_deleted_value_does_not_return_while_its_key_is_reused() {
    for (losses, refutes) in [(1, false), (2, false), (1, true)] {
        let [mut publisher, mut member, mut stale] = Peer::group(2_600);
        publisher.set(&["url", "job"], Some(1));
        stale.fetch_all(&mut publisher);
        publisher.set(&["job"], None);
        publisher.set(&["a"], Some(700));
        member.fetch_all(&mut publisher);
        member.take_changes();
        for _ in 0..losses {
            member.lose(publisher.ping().sender, &mut stale);
            if refutes {
                // The publisher returns with a higher version, but unchanged keys.
                let pong = member.receive(publisher.ping()).remove(0);
                publisher.receive(pong);
                member.receive(publisher.ping());
            }
            publisher.set(&["x"], Some(1));
            member.receive(publisher.ping());
        }
        member.fetch_page(&mut stale);
        publisher.set(&["b", "job"], Some(700));
        publisher.set(&["job"], None);
        member.fetch_all(&mut publisher);
        let expected = ["+url", "+a", "+x", "+b", "-job"];
        assert_eq!(member.take_changes(), expected, "losses: {losses}, refutes: {refutes}");
    }
}

/// The member confuses the new process with the old one, whose keys had reached a higher version.
#[test]
pub(crate) fn keys_are_shown_after_a_restart_with_the_same_seed() {
    let [mut publisher, mut member, mut third] = group_with_three_pages();
    member.lose(publisher.ping().sender, &mut third);
    let mut restarted = Peer::new(1, 2_600);
    restarted.set(&["url"], Some(1));
    for response in member.receive(restarted.ping()) {
        restarted.receive(response);
    }
    member.fetch_all(&mut restarted);
    assert_eq!(member.take_changes(), ["+url"]);
}

#[test]
pub(crate) fn a_resync_ends_although_the_publisher_is_always_ahead() {
    let [mut publisher, mut member, _] = group_with_three_pages();
    publisher.set(&["job"], None);
    publisher.expire();
    member.receive(publisher.ping());
    for _ in 0..4 {
        member.fetch_page(&mut publisher);
        publisher.set(&["b", "c"], Some(700));
    }
    assert!(!member.keys().contains(&"job".to_owned()));
}

/// Between two pages, the publisher replaces all its keys and drops their tombstones.
#[test]
pub(crate) fn outdated_values_make_way_for_new_ones() {
    let [mut publisher, mut member, _] = Peer::group(1_600);
    publisher.set(&["a", "b"], Some(700));
    member.fetch_all(&mut publisher);
    for [old, new] in [[["a", "b"], ["c", "d"]], [["c", "d"], ["e", "f"]]] {
        publisher.set(&old, None);
        publisher.set(&new, Some(700));
        publisher.expire();
        member.receive(publisher.ping());
        member.fetch_page(&mut publisher);
    }
    member.fetch_all(&mut publisher);
    assert_eq!(member.keys(), ["e", "f"]);
}

#[test]
pub(crate) fn the_largest_value_fits_into_a_message_with_the_watermark() {
    let [mut publisher, mut member, _] = Peer::group(1_500);
    publisher.expire();
    publisher.now += TTL;
    assert!((1_200..1_350).rev().any(|bytes| publisher.try_set("large", Some(bytes)).is_ok()));
    publisher.set(&["a", "b", "c"], Some(0));
    member.receive(publisher.ping());
    while member.keys().is_empty() {
        let page = publisher.page_for(&member).expect("a page");
        assert!(page.bytes_bound() <= 1_350, "{} bytes", page.bytes_bound());
        member.receive(page);
    }
}

/// The second expiry has moved `last` beyond the goal of the first resync.
#[test]
pub(crate) fn a_deleted_key_stays_deleted_after_two_missed_expiries() {
    let [mut publisher, mut member, mut third] = group_with_three_pages();
    publisher.set(&["last"], Some(1));
    member.fetch_all(&mut publisher);
    member.take_changes();
    publisher.expire();
    member.receive(publisher.ping());
    member.fetch_page(&mut publisher);
    publisher.expire();
    third.fetch_all(&mut publisher);
    publisher.set(&["last"], None);
    member.receive(publisher.ping());
    member.fetch_all(&mut third);
    member.fetch_all(&mut publisher);
    assert_eq!(member.take_changes(), ["-last"]);
}

/// The member has missed no tombstone of the second expiry, whose values are beyond its goal.
#[test]
pub(crate) fn a_resync_keeps_the_values_of_a_later_expiry() {
    let [mut publisher, mut member, _] = group_with_three_pages();
    publisher.expire();
    member.receive(publisher.ping());
    (0..2).for_each(|_| member.fetch_page(&mut publisher));
    let last = publisher.page_for(&member).expect("a page");
    publisher.now += TTL;
    publisher.fill();
    member.receive(publisher.ping());
    member.receive(last);
    member.fetch_all(&mut publisher);
    assert_eq!(member.take_changes(), [""; 0]);
}

/// The third member was not behind the watermark, and has only the first of the values that were written
/// again.
#[test]
pub(crate) fn the_goal_of_a_resync_travels_with_the_watermark() {
    let [mut publisher, mut member, mut third] = group_with_three_pages();
    let key = publisher.fill();
    let mut fourth = Peer::new(4, 2_600);
    third.fetch_all(&mut publisher);
    publisher.set(&["job"], Some(0));
    for peer in [&mut member, &mut third] {
        peer.receive(publisher.ping());
    }
    publisher.now += TTL;
    publisher.set(&[&key], Some(0));
    fourth.fetch_all(&mut publisher);
    for _ in 0..20 {
        fourth.receive(member.ping()); // until it has no updates to gossip
    }
    third.fetch_page(&mut fourth);
    member.fetch_page(&mut third);
    assert_eq!(member.take_changes(), ["+job"]);
}

/// As above, but the third member's page has no space for the publisher's version.
#[test]
pub(crate) fn the_goal_of_a_resync_travels_with_the_largest_value() {
    let [mut publisher, mut member, mut third] = Peer::group(4_000);
    publisher.set(&["a", "b"], Some(700));
    let largest = (1_200..1_350).rev().find(|bytes| publisher.try_set("large", Some(*bytes)).is_ok());
    member.fetch_all(&mut publisher);
    member.take_changes();
    let key = publisher.fill();
    let mut fourth = Peer::new(4, 4_000);
    third.fetch_all(&mut publisher);
    publisher.set(&["large"], largest.map(|bytes| bytes - 1));
    for peer in [&mut member, &mut third] {
        peer.receive(publisher.ping());
    }
    publisher.now += TTL;
    publisher.set(&[&key], Some(0));
    fourth.fetch_all(&mut publisher);
    for _ in 0..20 {
        fourth.receive(member.ping()); // until it has no updates to gossip
    }
    for response in fourth.receive(third.want.clone().expect("it lacks keys")) {
        third.receive(response);
    }
    member.fetch_all(&mut third);
    assert_eq!(member.take_changes(), ["+large"]);
}

/// The third member knows that the stale one's values were written again, and drops them.
#[test]
pub(crate) fn a_member_serves_no_keys_while_it_fetches_them_again() {
    let [mut publisher, mut member, mut third] = group_with_three_pages();
    let mut stale = Peer::new(4, 2_600);
    publisher.expire();
    member.receive(publisher.ping());
    member.fetch_page(&mut publisher);
    stale.fetch_all(&mut publisher);
    let mut later = stale.clone();
    publisher.set(&["x"], Some(1));
    later.fetch_all(&mut publisher);
    publisher.expire();
    third.fetch_all(&mut publisher);
    third.lose(publisher.ping().sender, &mut stale);
    publisher.set(&["y"], Some(1));
    third.receive(publisher.ping());
    third.fetch_all(&mut stale);
    member.fetch_all(&mut third);
    member.fetch_all(&mut later);
    assert_eq!(member.take_changes(), ["+x"]);
}

/// Members fetch single pages from each other in a random order, and sometimes consider the publisher dead.
/// Each key is set once, so the model is simple: it is reported as deleted only if it is, and never returns.
#[test]
pub(crate) fn members_report_only_changes_that_the_publisher_made() {
    for seed in depth::seeds(600) {
        let mut rng = Rng::new(seed);
        let mut below = |limit: usize| usize::try_from(rng.below(limit as u64)).expect("an index");
        let mut peers = [1, 2, 3, 4].map(|id| Peer::new(id, 3_400));
        let mut deleted = [(); 4].map(|()| BTreeSet::new());
        peers[0].set(&["a", "b", "c"], Some(700));
        for step in 0..150 {
            let at = 1 + below(3);
            let from = below(4);
            let keys = peers[0].keys();
            let mut member = peers[at].clone();
            match below(16) {
                0 if keys.len() < 7 => _ = peers[0].try_set(&format!("job{step}"), Some(1)),
                1 if keys.len() > 3 => peers[0].set(&[&keys[3 + below(keys.len() - 3)]], None),
                2 => peers[0].expire(),
                3 if seed % 2 == 0 && from > 0 && from != at => {
                    member.lose(peers[0].ping().sender, &mut peers[from]);
                }
                3..6 => _ = member.receive(peers[0].ping()),
                _ if from == at => {}
                _ => _ = peers[from].page_for(&member).map(|page| member.receive(page)),
            }
            for change in member.take_changes() {
                let (sign, key) = change.split_at(1);
                let is_right = if sign == "-" {
                    !keys.iter().any(|other| other == key)
                } else {
                    !deleted[at].contains(key)
                };
                assert!(is_right, "seed {seed}, step {step}: {change}");
                if sign == "-" {
                    deleted[at].insert(key.to_owned());
                }
            }
            peers[at] = member;
        }
    }
}

#[test]
fn a_duplicate_page_and_a_request_for_no_change_get_no_response() {
    let [mut publisher, mut member, _] = Peer::group(2_600);
    publisher.set(&["a", "b"], Some(700));
    member.receive(publisher.ping());
    let page = publisher.page_for(&member).expect("a page");
    member.receive(page.clone());

    assert_eq!(member.receive(page), [], "a duplicate page");
    let want = Message { body: Body::Want { node: PUBLISHER, after: 1 }, ..publisher.ping() };
    assert_eq!(member.receive(want), [], "a request for no change");
}

#[test]
fn a_member_sends_the_update_of_the_publisher_in_a_page_only_with_a_watermark() {
    for has_watermark in [false, true] {
        let [mut publisher, mut member, mut third] = Peer::group(1_000);
        if has_watermark {
            publisher.expire();
        }
        // The member serves keys even if it had to fetch them again.
        publisher.set(&["url"], Some(1));
        member.fetch_all(&mut publisher);
        member.lose(publisher.ping().sender, &mut third);
        let after = publisher.gossip.summary().version.number;
        publisher.set(&["a"], Some(200));
        member.fetch_all(&mut publisher);

        let sent = member.receive(Message { body: Body::Want { node: PUBLISHER, after }, ..third.ping() });
        assert!(matches!(sent[0].body, Body::Keys { .. }), "{sent:?}");
        assert_eq!(sent[0].updates.len(), usize::from(has_watermark), "with a watermark: {has_watermark}");
    }
}

/// One value grows byte by byte, until it needs a page of its own.
#[test]
fn two_changes_share_a_page_if_they_fill_it_exactly() {
    const LARGE: usize = 700;
    let first_page_bytes = |other_value| {
        let [mut publisher, mut member, _] = Peer::group(2_600);
        publisher.set(&["a", "b"], Some(other_value));
        publisher.set(&["a"], Some(LARGE));
        member.receive(publisher.ping());
        publisher.page_for(&member).expect("a page").bytes_bound()
    };

    let largest = (LARGE - 200..LARGE).map(first_page_bytes).max();
    assert_eq!(largest, Some(lan().config().message_bytes_max));
}

#[test]
fn the_values_of_a_departed_publisher_are_freed() {
    let [mut publisher, mut member, mut third] = Peer::group(200);
    publisher.set(&["a"], Some(10));
    member.fetch_all(&mut publisher);
    let (_, value) = member.gossip.published(PUBLISHER).next().expect("a value");
    let value = value.clone();

    member.lose(publisher.ping().sender, &mut third);
    drop(publisher);
    assert!(value.is_unique(), "the member still holds the value");
}

/// The publisher stays ahead, so the new version of `c` is always on a later page.
#[test]
fn a_member_that_has_all_expired_tombstones_deletes_no_value() {
    let [mut publisher, mut member, _] = group_with_three_pages();
    let key = publisher.fill();
    member.fetch_all(&mut publisher);
    publisher.now += TTL;
    publisher.set(&[&key], Some(0));

    member.receive(publisher.ping());
    for _ in 0..4 {
        member.fetch_page(&mut publisher);
        publisher.set(&["a", "b", "c"], Some(700));
    }
    let changes = member.take_changes();
    assert!(changes.iter().all(|change| change.starts_with('+')), "{changes:?}");
}
