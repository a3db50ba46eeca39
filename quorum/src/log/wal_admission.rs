//! How a write-ahead log (WAL) gets into a cluster. `quorum/docs/design/wal-ids.md` explains why these rules are safe.
//!
//! 1. An empty WAL draws an id. It reports only what it has durably recorded.
//! 2. An initial member that has recently heard all others, with the same list, hashes their WAL ids into the cluster
//!    id. It pledges that id, once, if it has been asked for a new cluster or a peer has pledged the same.
//! 3. It is admitted once all others have pledged that id, or one of them shows that it has been admitted.
//! 4. Any other WAL is admitted by the first message that is addressed to it, which a membership must have named.
//! 5. A WAL that holds a backup pledges only with WALs that hold the same one, and unasked if there are any. Rule 4 does not admit it.
//!
//! If all initial members report that they run 0.3, they pledge another cluster id. So their pledges record that.
//!
//! The protocol sends the [`Hello`]s, writes the records, and names the WALs in its memberships.

use alloc::vec::Vec;
use core::{
    hash::{Hash, Hasher},
    time::Duration,
};

use quorate_machine::{NodeId, Rng, Time};

use super::{
    envelope::Envelope,
    identity::{ClusterId, Identity, Peer, Stage, WalId},
    waiting::Waiting,
};

/// For how many intervals between two requests a peer counts as recently heard.
const RECENT_INTERVALS: u32 = 10;

/// How many peers a node remembers, beyond the initial members.
const HEARD_MAX: usize = 256;

/// What a node has durably recorded about its write-ahead log (WAL). Any node may send it to any other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Hello {
    /// The sender's WAL.
    pub wal: WalId,
    /// Its stage.
    pub stage: Stage,
    /// Its cluster, from [`Stage::Pledged`] on. In [`Stage::Restored`], a hash of the backup and the initial members.
    pub cluster: ClusterId,
    /// A hash of the ids of the initial members that the sender lists, or zero once it is admitted.
    pub list: u64,
    /// Whether the receiver should respond with its own.
    pub is_request: bool,
    /// What an admitted sender knows about the receiver. It only explains why the receiver waits.
    pub standing: Standing,
    /// Whether the sender keeps a cluster version, as replicas do from 0.3 on. The message around this value encodes it.
    #[cfg_attr(feature = "serde", serde(skip))]
    pub is_upgraded: bool,
}

/// How a cluster regards a node that waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Standing {
    /// Its membership names no other WAL for that node.
    Unknown,
    /// Its membership names another WAL for that node.
    OtherWal,
    /// That is so for too many voters to leave a quorum.
    LostMajority,
}

/// Why a message is dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Misaddressed {
    /// It is from another cluster.
    OtherCluster,
    /// It is for another WAL of this node.
    OtherWal,
}

/// Why a node rejects the command to create a new cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoNewCluster {
    /// The node belongs to a cluster, or has just heard from one.
    Exists,
    /// The node does not list itself.
    NotListed,
}

/// The identity of a node's WAL, and what the node has heard about those of others.
#[derive(Clone, Debug)]
pub struct Admission {
    identity: Identity,
    /// Whether the WAL has a record of any identity, durable or not.
    is_recorded: bool,
    /// Whether `identity` needs a record.
    has_changed: bool,
    /// How many records of it are not durable yet.
    unsynced: usize,
    /// The initial members, sorted: those of the pledge or the restore, or else the configured ones.
    list: Vec<NodeId>,
    /// The latest report of each peer, sorted by node.
    heard: Vec<Heard>,
    interval: Duration,
    /// When to send the next requests. An admitted WAL sends them only in response to misaddressed messages.
    request_at: Time,
    /// What this node reports as [`Hello::is_upgraded`].
    is_upgraded: bool,
}

#[derive(Clone, Copy, Debug)]
struct Heard {
    node: NodeId,
    hello: Hello,
    at: Time,
}

impl Hello {
    /// The cluster to which the sender has bound itself.
    pub fn bound_to(&self) -> Option<ClusterId> {
        (self.stage >= Stage::Pledged).then_some(self.cluster)
    }

    /// The backup with which the sender waits for a new cluster.
    fn backup(&self) -> Option<ClusterId> {
        (self.stage == Stage::Restored).then_some(self.cluster)
    }
}

impl Admission {
    /// For a WAL with the `stored` identity, or else with the one from `assume`. A node that waits asks the nodes of
    /// its sorted `list` for their identities once per `interval`.
    pub fn new(
        stored: Option<Identity>,
        assume: impl FnOnce() -> Identity,
        list: &[NodeId],
        interval: Duration,
    ) -> Self {
        let is_recorded = stored.is_some();
        let identity = stored.unwrap_or_else(assume);
        let recorded: Vec<NodeId> = identity.initial.iter().map(|member| member.node).collect();
        let list = if recorded.is_empty() { list.to_vec() } else { recorded };

        Self {
            identity,
            is_recorded,
            has_changed: !is_recorded,
            unsynced: 0,
            list,
            heard: Vec::new(),
            interval,
            request_at: Time::ZERO,
            is_upgraded: false,
        }
    }

    /// Sets [`Hello::is_upgraded`] in all reports of this node.
    pub const fn report_upgraded(&mut self) {
        self.is_upgraded = true;
    }

    /// Whether [`report_upgraded`](Self::report_upgraded) was called.
    #[inline]
    pub const fn reports_upgraded(&self) -> bool {
        self.is_upgraded
    }

    /// The identity, which may not be durable yet.
    pub const fn identity(&self) -> &Identity {
        &self.identity
    }

    /// This node and its WAL.
    #[inline]
    pub const fn own(&self) -> Peer {
        self.identity.own
    }

    /// Whether the WAL belongs to a cluster. Until then, the protocol promises nothing, and starts no election.
    #[inline]
    pub fn is_admitted(&self) -> bool {
        self.identity.stage == Stage::Admitted
    }

    /// The envelope of a message to this WAL.
    #[inline]
    pub const fn envelope_to(&self, to: WalId) -> Envelope {
        Envelope { cluster: self.identity.cluster, from: self.identity.own.wal, to }
    }

    /// Whether this WAL is admitted, and the message is for it. If not, call [`on_other`](Self::on_other).
    #[inline]
    pub fn accepts(&self, envelope: &Envelope) -> bool {
        envelope.to == self.identity.own.wal
            && envelope.cluster == self.identity.cluster
            && self.is_admitted()
    }

    /// Handles the envelope of a message that is not [accepted](Self::accepts). `Ok` means that it has admitted
    /// this WAL.
    ///
    /// # Errors
    /// If the message must be dropped.
    #[cold]
    pub fn on_other(&mut self, now: Time, from: NodeId, envelope: &Envelope) -> Result<(), Misaddressed> {
        let is_bound = self.identity.stage >= Stage::Pledged;
        let is_other_cluster = is_bound && envelope.cluster != self.identity.cluster;
        if !is_other_cluster && envelope.to == self.identity.own.wal && self.backup().is_none() {
            self.identity.cluster = envelope.cluster;
            self.enter(Stage::Admitted);
            return Ok(());
        }

        // The sender counts on another WAL of this node.
        self.note_sender(now, from, envelope, Standing::OtherWal);
        Err(if is_other_cluster { Misaddressed::OtherCluster } else { Misaddressed::OtherWal })
    }

    /// Notes that the sender of a dropped message is admitted, and how it regards this node.
    pub fn note_sender(&mut self, now: Time, from: NodeId, envelope: &Envelope, standing: Standing) {
        // Its last response may have said more.
        let reported = self.report_of(now, from).map_or(Standing::Unknown, |hello| hello.standing);
        let hello = Hello {
            wal: envelope.from,
            stage: Stage::Admitted,
            cluster: envelope.cluster,
            list: 0,
            is_request: false,
            standing: reported.max(standing),
            is_upgraded: false,
        };
        self.on_hello(now, from, hello);
    }

    /// Admits this WAL to `cluster` if it is empty. That makes it no member.
    pub fn join(&mut self, cluster: ClusterId) {
        if self.identity.stage == Stage::Empty {
            self.identity.cluster = cluster;
            self.enter(Stage::Admitted);
        }
    }

    /// Notes a peer's report, which can take this WAL to its next stage.
    pub fn on_hello(&mut self, now: Time, from: NodeId, hello: Hello) {
        let recent = self.recent();
        self.heard.retain(|heard| heard.node != from && now.since(heard.at) <= recent);
        if self.heard.len() < HEARD_MAX || self.list.contains(&from) {
            let place = self.heard.partition_point(|heard| heard.node < from);
            self.heard.insert(place, Heard { node: from, hello, at: now });
        }
        self.advance(now);
    }

    /// Lets this initial member create a new cluster. A repeated request changes nothing.
    ///
    /// # Errors
    /// If there is a cluster, or this node is no initial member.
    pub fn request_new_cluster(&mut self, now: Time) -> Result<(), NoNewCluster> {
        if self.is_admitted() || self.members(now).next().is_some() {
            return Err(NoNewCluster::Exists);
        }
        if !self.list.contains(&self.identity.own.node) {
            return Err(NoNewCluster::NotListed);
        }

        if self.identity.stage == Stage::Empty {
            self.enter(Stage::Requested);
        }
        if self.identity.stage < Stage::Pledged {
            self.pledge(now);
        }
        Ok(())
    }

    fn advance(&mut self, now: Time) {
        match self.identity.stage {
            // The request was a mistake. If it stayed, it could create a second cluster at any later start.
            Stage::Requested if self.members(now).next().is_some() => self.enter(Stage::Empty),
            Stage::Restored | Stage::Empty | Stage::Requested if self.is_wanted(now) => self.pledge(now),
            Stage::Pledged if self.is_founded(now) => self.enter(Stage::Admitted),
            Stage::Restored | Stage::Empty | Stage::Requested | Stage::Pledged | Stage::Admitted => {}
        }
    }

    fn enter(&mut self, stage: Stage) {
        self.identity.stage = stage;
        self.has_changed = true;
    }

    fn is_wanted(&self, now: Time) -> bool {
        let is_pledged_by_peer = self.reports(now).any(|(_, hello)| hello.stage == Stage::Pledged);
        self.is_requested() || is_pledged_by_peer
    }

    /// Rule 2.
    fn pledge(&mut self, now: Time) {
        let Ok(initial) = self.initial_members(now) else { return };
        let cluster = self.cluster_of(now, &initial);
        if self.objector(now, cluster).is_some() {
            return;
        }

        self.identity.cluster = cluster;
        self.identity.initial = initial;
        self.enter(Stage::Pledged);
    }

    /// The id to pledge. A peer may have pledged the plain one before the last initial member was upgraded.
    fn cluster_of(&self, now: Time, initial: &[Peer]) -> ClusterId {
        let plain = ClusterId::of(initial);
        let agrees = |hello: &Hello| hello.is_upgraded && hello.bound_to() != Some(plain);
        let do_others_agree = self.others().all(|node| self.report_of(now, node).is_some_and(agrees));
        if self.is_upgraded && do_others_agree { ClusterId::of_upgraded(initial) } else { plain }
    }

    /// A restore is the operator's request for a new cluster. But a sole initial member has no peer to ask whether it has
    /// lost the WAL of a cluster that has grown since. Its driver listens for that cluster, and then makes the request.
    fn is_requested(&self) -> bool {
        self.identity.stage == Stage::Requested || (self.backup().is_some() && self.list.len() > 1)
    }

    /// The backup with which this WAL waits for a new cluster.
    fn backup(&self) -> Option<ClusterId> {
        (self.identity.stage == Stage::Restored).then_some(self.identity.cluster)
    }

    /// The initial members with their WALs, if this node is one of them, and all have just reported the same list and backup.
    fn initial_members(&self, now: Time) -> Result<Vec<Peer>, Waiting> {
        let own = self.identity.own;
        if !self.list.contains(&own.node) {
            return Err(Waiting::Addition);
        }

        // A peer that has pledged has compared the backups of the WALs in its pledge.
        let differs = |hello: &Hello| hello.bound_to().is_none() && hello.backup() != self.backup();
        if let Some(node) = self.others().find(|node| self.report_of(now, *node).is_some_and(differs)) {
            return Err(Waiting::OtherBackup { node });
        }

        let list = self.list_hash();
        let has_other_list =
            |node: &NodeId| self.report_of(now, *node).is_some_and(|hello| hello.list != list);
        if let Some(node) = self.others().find(has_other_list) {
            return Err(Waiting::OtherList { node });
        }

        let mut initial = alloc::vec![own];
        for node in self.others() {
            let hello = self.report_of(now, node).ok_or(Waiting::InitialMember { node })?;
            initial.push(Peer { node, wal: hello.wal });
        }
        initial.sort_unstable();
        Ok(initial)
    }

    /// A peer that has been admitted, or has pledged another cluster than this one.
    fn objector(&self, now: Time, cluster: ClusterId) -> Option<NodeId> {
        let objects = |hello: &Hello| {
            hello.stage == Stage::Admitted || hello.bound_to().is_some_and(|other| other != cluster)
        };
        self.reports(now).find(|(_, hello)| objects(hello)).map(|(node, _)| node)
    }

    /// Rule 3: whether the pledges of all initial members are durable.
    fn is_founded(&self, now: Time) -> bool {
        let cluster = self.identity.cluster;
        let is_shown = self.members(now).any(|(_, hello)| hello.cluster == cluster);
        self.is_durable() && (is_shown || self.missing_pledge(now).is_none())
    }

    fn missing_pledge(&self, now: Time) -> Option<NodeId> {
        let pledge_of = |node| self.report_of(now, node).and_then(Hello::bound_to);
        self.others().find(|node| pledge_of(*node) != Some(self.identity.cluster))
    }

    fn others(&self) -> impl Iterator<Item = NodeId> {
        self.list.iter().copied().filter(|node| *node != self.identity.own.node)
    }

    fn list_hash(&self) -> u64 {
        self.list.iter().fold(Rng::new(0), |hash, node| hash.fork(node.0)).draw()
    }

    const fn recent(&self) -> Duration {
        self.interval.saturating_mul(RECENT_INTERVALS)
    }

    fn is_recent(&self, now: Time, heard: &Heard) -> bool {
        now.since(heard.at) <= self.recent()
    }

    fn reports(&self, now: Time) -> impl Iterator<Item = (NodeId, &Hello)> {
        let recent = self.heard.iter().filter(move |heard| self.is_recent(now, heard));
        recent.map(|heard| (heard.node, &heard.hello))
    }

    /// The reports of admitted WALs, of whichever cluster.
    fn members(&self, now: Time) -> impl Iterator<Item = (NodeId, &Hello)> {
        self.reports(now).filter(|(_, hello)| hello.stage == Stage::Admitted)
    }

    fn report_of(&self, now: Time, node: NodeId) -> Option<&Hello> {
        let place = self.heard.binary_search_by_key(&node, |heard| heard.node).ok()?;
        let heard = &self.heard[place];
        self.is_recent(now, heard).then_some(&heard.hello)
    }
}

/// The records.
impl Admission {
    /// The identity, if it needs a record. That must precede every other record of the step, and its ticket
    /// must lead to [`on_durable`](Self::on_durable).
    pub fn take_record(&mut self) -> Option<Identity> {
        if !self.has_changed {
            return None;
        }

        self.has_changed = false;
        self.is_recorded = true;
        self.unsynced += 1;
        Some(self.identity.clone())
    }

    /// The oldest record from [`take_record`](Self::take_record) is durable. That can change the identity again.
    pub fn on_durable(&mut self, now: Time) {
        self.unsynced = self.unsynced.saturating_sub(1);
        self.request_at = now;
        self.advance(now);
    }

    /// The identity for a checkpoint, in which it must come first.
    pub fn recorded(&self) -> Option<&Identity> {
        self.is_recorded.then_some(&self.identity)
    }

    const fn is_durable(&self) -> bool {
        !self.has_changed && self.unsynced == 0
    }

    /// Hashes the protocol state. What an admitted node has heard only explains things.
    pub fn digest(&self, mut hasher: &mut dyn Hasher) {
        (&self.identity, self.is_recorded, self.has_changed, self.unsynced).hash(&mut hasher);
        if self.is_admitted() {
            return;
        }
        for heard in &self.heard {
            (heard.node, heard.hello.wal, heard.hello.stage, heard.hello.cluster).hash(&mut hasher);
            (heard.hello.list, heard.hello.standing).hash(&mut hasher);
        }
    }
}

/// The messages.
impl Admission {
    /// When to call [`take_requests`](Self::take_requests), unless the WAL is admitted.
    pub const fn deadline(&self) -> Time {
        self.request_at
    }

    /// The nodes to which this waiting node must send a [`request`](Self::request) now: those that it lists, and the
    /// members that have contacted it. This can change the identity.
    pub fn take_requests(&mut self, now: Time) -> Vec<NodeId> {
        if self.is_admitted() || now < self.request_at {
            return Vec::new();
        }
        self.request_at = now + self.interval;
        self.advance(now); // no report arrives on a sole initial member

        let unlisted = self.members(now).map(|(node, _)| node).filter(|node| !self.list.contains(node));
        self.others().chain(unlisted).collect()
    }

    /// The request with which an admitted node answers a [misaddressed](Self::on_other) message, at most once per interval.
    /// It shows the sender that this node runs with another WAL.
    pub fn take_objection(&mut self, now: Time) -> Option<Hello> {
        if !self.is_admitted() || now < self.request_at {
            return None;
        }
        self.request_at = now + self.interval;
        self.request()
    }

    /// Asks a peer for its identity. `None` while this node's own is not durable (rule 1).
    pub fn request(&self) -> Option<Hello> {
        Some(Hello { is_request: true, ..self.response(Standing::Unknown)? })
    }

    /// The response to a request. `None` while this node's identity is not durable (rule 1).
    pub fn response(&self, standing: Standing) -> Option<Hello> {
        let Identity { own, stage, cluster, .. } = self.identity;
        let list = if self.is_admitted() { 0 } else { self.list_hash() };
        let is_upgraded = self.is_upgraded;
        let hello = Hello { wal: own.wal, stage, cluster, list, is_request: false, standing, is_upgraded };
        self.is_durable().then_some(hello)
    }

    /// Whether a membership of this node's cluster may name the sender of `hello`.
    pub fn may_name(&self, hello: &Hello) -> bool {
        if hello.backup().is_some() {
            return false;
        }
        !hello.is_request && hello.bound_to().is_none_or(|cluster| cluster == self.identity.cluster)
    }
}

/// The explanations.
impl Admission {
    /// Whether `member` has just reported another WAL than the one that the membership names, or another cluster.
    pub fn has_other_wal(&self, now: Time, member: Peer) -> bool {
        self.report_of(now, member.node).is_some_and(|hello| {
            hello.wal != member.wal
                || hello.bound_to().is_some_and(|cluster| cluster != self.identity.cluster)
        })
    }

    /// Whether `member` has [another WAL](Self::has_other_wal) that this cluster has not admitted. Otherwise that WAL may
    /// have replaced the named one, in a membership that this node lacks.
    pub fn has_lost_wal(&self, now: Time, member: Peer) -> bool {
        let is_admitted =
            |hello: &Hello| hello.stage == Stage::Admitted && hello.cluster == self.identity.cluster;
        self.has_other_wal(now, member) && !self.report_of(now, member.node).is_some_and(is_admitted)
    }

    /// The WAL that `node` has just reported, if that holds a backup and so cannot join an existing cluster.
    pub fn restored_wal_of(&self, now: Time, node: NodeId) -> Option<WalId> {
        let hello = self.report_of(now, node)?;
        (hello.stage == Stage::Restored).then_some(hello.wal)
    }

    /// What this node waits for, if it has no leader. An admitted one `has_lost_majority` if the voters that have not
    /// [lost their WALs](Self::has_lost_wal) cannot form a quorum.
    pub fn waiting(&self, now: Time, has_lost_majority: bool) -> Option<Waiting> {
        match self.identity.stage {
            Stage::Restored => match self.members(now).next() {
                Some((node, _)) => Some(Waiting::Restored { node }),
                None => self.is_requested().then(|| self.why_no_pledge(now)),
            },
            Stage::Empty | Stage::Requested => {
                let standing = self.members(now).map(|(_, hello)| hello.standing).max();
                Some(standing.map_or_else(|| self.why_no_pledge(now), Standing::reason))
            }
            Stage::Pledged => Some(self.why_not_founded(now)),
            Stage::Admitted => self.why_no_leader(now, has_lost_majority),
        }
    }

    fn why_no_leader(&self, now: Time, has_lost_majority: bool) -> Option<Waiting> {
        if let Some((node, _)) = self.members(now).find(|(_, hello)| hello.cluster != self.identity.cluster) {
            return Some(Waiting::OtherCluster { node });
        }
        if has_lost_majority {
            return Some(Waiting::LostMajority);
        }

        let standing = self.members(now).map(|(_, hello)| hello.standing).max()?;
        (standing != Standing::Unknown).then(|| standing.reason())
    }

    fn why_no_pledge(&self, now: Time) -> Waiting {
        let mut reports = self.reports(now);
        let requester = reports.find(|(_, hello)| hello.stage >= Stage::Requested).map(|(node, _)| node);
        let is_requested = self.is_requested() || requester.is_some();

        let initial = match self.initial_members(now) {
            Err(Waiting::InitialMember { .. }) | Ok(_) if !is_requested => return Waiting::NewCluster,
            Err(reason) => return reason,
            Ok(initial) => initial,
        };
        if let Some(node) = self.objector(now, self.cluster_of(now, &initial)) {
            return Waiting::Interrupted { node };
        }
        Waiting::InitialMember { node: requester.unwrap_or(self.identity.own.node) }
    }

    fn why_not_founded(&self, now: Time) -> Waiting {
        let mut initial = self.identity.initial.iter();
        if let Some(changed) = initial.find(|member| self.has_other_wal(now, **member)) {
            return Waiting::Interrupted { node: changed.node };
        }

        let list = self.list_hash();
        let node = self.missing_pledge(now).unwrap_or(self.identity.own.node);
        if self.report_of(now, node).is_some_and(|hello| hello.list != list) {
            return Waiting::OtherList { node };
        }
        Waiting::InitialMember { node }
    }
}

impl Standing {
    const fn reason(self) -> Waiting {
        match self {
            Self::Unknown => Waiting::Addition,
            Self::OtherWal => Waiting::Replacement,
            Self::LostMajority => Waiting::LostMajority,
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_machine::Seed;

    use super::*;

    /// If each report caused a scan of all reports for each member, this would take ten billion comparisons.
    #[test]
    fn a_report_does_not_take_quadratic_time() {
        let list: Vec<NodeId> = (1..=3_000).map(NodeId).collect();
        let empty = || Identity::empty(NodeId(1), &Seed::from_parts(1, 0));
        let mut admission = Admission::new(Some(empty()), empty, &list, Duration::from_millis(50));
        let request = admission.request().expect("the identity is stored");

        for node in list[1..].iter().rev() {
            admission.on_hello(Time::ZERO, *node, Hello { wal: WalId(node.0), ..request });
        }
        assert_eq!(admission.waiting(Time::ZERO, false), Some(Waiting::NewCluster));

        assert_eq!(admission.request_new_cluster(Time::ZERO), Ok(()));
        let Identity { stage, initial, .. } = admission.identity();
        assert_eq!(*stage, Stage::Pledged);
        assert_eq!(initial.len(), list.len());
        assert!(initial[1..].iter().all(|member| member.wal == WalId(member.node.0)));
    }
}
