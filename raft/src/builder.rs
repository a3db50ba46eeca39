use alloc::{collections::BTreeMap, vec::Vec};
use core::time::Duration;

use bytes::Bytes;
use quorate_machine::{NodeId, Seed, Time};
use quorate_quorum::Voters;

use crate::{
    Chunk, Config, Identity, Image, Index, LogId, Members, MembersError, RaftNode, Record, RecoverError,
    Term,
    shared::identity::{Stage, WalId},
    snapshot::split,
};

/// The settings of a [`RaftNode`]. The defaults suit a local network.
///
/// ```
/// use std::time::Duration;
///
/// use quorate_raft::{Builder, Image, NodeId, Seed, Time};
///
/// let members = [(NodeId(1), "a:7000"), (NodeId(2), "b:7000"), (NodeId(3), "c:7000")];
/// let node = Builder::new(NodeId(2), members)?
///     .election_timeout(Duration::from_secs(1))
///     .max_message_bytes(60_000)
///     .configure(|config| config.log_bytes_max = 64 << 20)
///     .start(Image::default(), Seed::random(), Time::ZERO)?;
/// assert_eq!(node.address(NodeId(3)).unwrap(), "c:7000");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, PartialEq)]
pub struct Builder {
    config: Config,
    initial: BTreeMap<NodeId, Bytes>,
    inherited: Option<Identity>,
    added_wal: Option<WalId>,
}

impl Builder {
    /// The settings of node `id`, in a cluster with these `initial` members and
    /// addresses. Raft only stores the addresses, so they can have any form.
    ///
    /// A [new cluster](crate::Command::NewCluster) starts only if its initial members all have the same list. A node
    /// that joins later may list any nodes, such as only the leader, and waits until a member
    /// [adds](crate::Command::ChangeMembership) it. Once the WAL has the membership, that overrides the list.
    ///
    /// ```
    /// use quorate_raft::{Builder, NodeId};
    ///
    /// let initial = [(NodeId(1), "a:7000"), (NodeId(2), "b:7000"), (NodeId(3), "c:7000")];
    /// let initial_member = Builder::new(NodeId(2), initial)?;
    /// let joining_node = Builder::new(NodeId(4), [(NodeId(1), "a:7000")])?; // or the same list
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// If the list is empty, has an id twice or more than [`Voters::MAX`] of them, or an address is too long.
    #[doc(alias = "initialize")]
    pub fn new<A: AsRef<[u8]>>(
        id: NodeId,
        initial: impl IntoIterator<Item = (NodeId, A)>,
    ) -> Result<Self, MembersError> {
        let mut addresses = BTreeMap::new();
        let mut ids = Vec::new();
        for (member, address) in initial {
            addresses.insert(member, Bytes::copy_from_slice(address.as_ref()));
            ids.push(member);
        }

        let config = Config::new(id, Voters::majority(ids)?);
        match addresses.values().map(Bytes::len).find(|bytes| *bytes > Members::ADDRESS_BYTES_MAX) {
            Some(bytes) => Err(MembersError::AddressTooLong { bytes }),
            None => Ok(Self { initial: addresses, ..config.into() }),
        }
    }

    /// How long a follower waits for its leader before it starts an election: between this and twice as long.
    /// The default is 300 ms. Choose at least ten round trips and several disk syncs, and the same on every
    /// node.
    ///
    /// Heartbeats wait behind a large message. So unless the driver reports
    /// [partial messages](quorate_machine::Machine::receive_partial), it must also exceed the time to send
    /// the largest command, or 256 KiB if that is more, to all followers. Otherwise only `outcome_timeout`
    /// must.
    ///
    /// The heartbeat interval becomes a sixth of it. The timeouts for the disk and for commands rise to three
    /// and ten times as much, unless they are longer already.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use quorate_raft::{Builder, NodeId};
    /// # let builder = Builder::new(NodeId(1), [(NodeId(1), "a:7000")])?;
    /// // For round trips of up to 150 ms.
    /// let builder = builder.election_timeout(Duration::from_millis(1_500));
    /// builder.configure(|config| assert_eq!(config.heartbeat, Duration::from_millis(250)));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn election_timeout(mut self, timeout: Duration) -> Self {
        self.config = self.config.with_election_timeout(timeout);
        self
    }

    /// Limits every message and record to `bytes` in a compact encoding such as postcard. The default is a
    /// little over 1 MiB. Use the same limit on every node, and do not lower it later: stored entries keep
    /// their size.
    ///
    /// The largest proposal is 192 bytes smaller. So is the largest encoded membership, which takes 24 bytes,
    /// plus 18 and the address for each member. Snapshots are split to fit.
    ///
    /// ```
    /// # use quorate_raft::{Builder, NodeId};
    /// # let builder = Builder::new(NodeId(1), [(NodeId(1), "a:7000")])?;
    /// // Each message fits into one Ethernet frame.
    /// let builder = builder.max_message_bytes(1_400);
    /// builder.configure(|config| assert_eq!(config.proposal_bytes_max, 1_208));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    #[doc(alias("max_size_per_msg", "mtu"))]
    pub fn max_message_bytes(mut self, bytes: usize) -> Self {
        self.config = self.config.with_max_message_bytes(bytes);
        self
    }

    /// Enables leader leases, as [`Config::lease_reads`] describes. **Reads can then be stale if clocks are wrong.**
    #[must_use]
    #[doc(alias("LeaseBased", "leader_lease"))]
    pub const fn lease_reads(mut self, enabled: bool) -> Self {
        self.config.lease_reads = enabled;
        self
    }

    /// For a group that an entry of the group `parent` creates, in the same write-ahead log (WAL). It needs no
    /// [`Command::NewCluster`](crate::Command::NewCluster). For `quorate-shards`; not part of the public API.
    ///
    /// This skips the rules that protect an empty image, so the caller must guarantee what they would check. All nodes
    /// have the same initial members, with the same WALs in `members`. No member id starts twice from an empty image.
    ///
    /// `None` if the parent is not admitted, or if this node is an initial member and `members` names no WAL for one of them.
    #[doc(hidden)]
    #[must_use]
    pub fn within(mut self, parent: &Identity, members: &Members) -> Option<Self> {
        if parent.stage != Stage::Admitted {
            return None;
        }

        let mut initial = Vec::new();
        if self.config.voters.contains(self.config.id) {
            for &node in self.config.voters.ids() {
                initial.push(members.peer(node)?);
            }
        }

        // The configured list names the WALs without ids.
        if initial.iter().chain([&parent.own]).all(|member| member.wal == WalId::ZERO) {
            initial.clear();
        }
        self.inherited =
            Some(Identity { own: parent.own, stage: Stage::Admitted, cluster: parent.cluster, initial });
        Some(self)
    }

    /// In place of [`within`](Self::within), if the parent has the id zero: every member of this group has the WAL id
    /// zero, even one that is added later, as the stored memberships of such a group have. The caller must never
    /// start a member twice from an empty image. For `quorate-shards`; not part of the public API.
    #[doc(hidden)]
    #[must_use]
    pub fn without_wal_ids(mut self) -> Self {
        self.inherited = Some(Identity::unrecorded(self.config.id));
        self.added_wal = Some(WalId::ZERO);
        self
    }

    /// Edits any other setting. Later calls override earlier ones.
    ///
    /// ```
    /// # use quorate_raft::{Builder, Image, NodeId, Seed, Time};
    /// # let builder = Builder::new(NodeId(1), [(NodeId(1), "a:7000")])?;
    /// // The application has stored its state itself, and the log may take a gigabyte.
    /// # let last_applied = quorate_raft::Index::ZERO;
    /// let builder = builder.configure(|config| {
    ///     config.applied = last_applied;
    ///     config.log_bytes_max = 1 << 30;
    /// });
    /// # builder.start(Image::default(), Seed::random(), Time::ZERO)?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn configure(mut self, edit: impl FnOnce(&mut Config)) -> Self {
        edit(&mut self.config);
        self
    }

    /// Starts the node from the `image` of its write-ahead log (WAL): fold all its records with
    /// [`RaftNode::absorb`](crate::Durable::absorb). With an empty image, the node [waits](RaftNode::waiting) until it
    /// has created a [new cluster](crate::Command::NewCluster) with the other initial members, or a member has added it.
    ///
    /// The `seed` gives an empty WAL its id, and randomizes election timeouts. The node does nothing until it is polled.
    ///
    /// ```
    /// use quorate_raft::{Builder, Durable, Image, NodeId, RaftNode, Record, Seed, Stepper, Term, Time};
    /// # let builder = Builder::new(NodeId(1), [(NodeId(1), "a:7000"), (NodeId(2), "b:7000")])?;
    /// # let wal = [Record::Vote { term: Term(3), vote: None }];
    ///
    /// let mut image = Image::default();
    /// for record in wal {
    ///     RaftNode::absorb(&mut image, record)?;
    /// }
    /// let node = Stepper::new(builder.start(image, Seed::random(), Time::ZERO)?);
    /// assert_eq!(node.machine().status().term, Term(3));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// If the settings contradict each other or the image.
    #[expect(clippy::needless_pass_by_value, reason = "a seed must not be used again")]
    pub fn start(self, image: Image, seed: Seed, now: Time) -> Result<RaftNode, RecoverError> {
        let mut raft = RaftNode::from_image(self.config, self.initial, self.inherited, image, &seed, now)?;
        raft.membership.added_wal = self.added_wal;
        raft.campaign_if_sole_voter(now);
        Ok(raft)
    }

    /// The first records of a **new** cluster that begins with this `state`, as in
    /// [`Command::Compact`](crate::Command::Compact). Write them to an empty WAL, start this node from it, and
    /// then add the others. It migrates existing data, or [continues after a lost
    /// majority](crate::guide::advanced_topics#starting-from-existing-state).
    ///
    /// The `seed` gives the WAL and the cluster new ids, so nodes of the earlier cluster stay out. The log continues
    /// after `last`, or after index 1 of term 1 if that is later. If the state does not come from a log, pass
    /// [`LogId::ZERO`]. A node does not start from only some of the records.
    ///
    /// # Errors
    /// If the settings are invalid, or this node is not the only initial member. If `last` is so high that the
    /// log could not continue.
    #[doc(alias("force_new_cluster", "unsafe_recovery", "RecoverCluster"))]
    #[expect(clippy::needless_pass_by_value, reason = "a seed must not be used again")]
    pub fn bootstrap(
        &self,
        last: LogId,
        state: impl Into<Bytes>,
        seed: Seed,
    ) -> Result<Vec<Record>, RecoverError> {
        let Config { id, voters, snapshot_part_bytes_max, .. } = &self.config;
        if voters.ids() != [*id] {
            return Err(RecoverError::NotSoleMember { id: *id });
        }
        self.config.validate()?;
        if last.term.0.max(last.index.0) > u64::MAX / 2 {
            return Err(RecoverError::InvalidStart { last });
        }

        let last = LogId { term: last.term.max(Term(1)), index: last.index.max(Index(1)) };
        let identity = Identity::sole_member(*id, &seed);
        let members = Members::initial(voters.clone(), &self.initial).name(identity.own);
        let mut chunks = split(&state.into(), *snapshot_part_bytes_max);
        chunks.push(members.at_index(last.index).encode());

        let parts = u32::try_from(chunks.len()).unwrap_or(u32::MAX);
        let mut records = Vec::new();
        for (part, bytes) in (0..parts).zip(chunks) {
            records.push(Record::Part { last, part, bytes: Chunk(bytes) });
        }
        records.push(Record::Snapshot { last, parts, base: last, keep: false });
        records.push(Record::Identity(identity));
        // The term comes last, because recovery rejects the other records without it.
        records.push(Record::Vote { term: last.term, vote: None });
        Ok(records)
    }
}

/// For a configuration that was read from a file. Its `voters` are the initial members, without addresses.
impl From<Config> for Builder {
    fn from(config: Config) -> Self {
        Self { config, initial: BTreeMap::new(), inherited: None, added_wal: None }
    }
}
