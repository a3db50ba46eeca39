//! The numbers of the independent random streams that are forked from a plan's seed. They are arbitrary, but
//! stored plans depend on them, so they must not change.
#![allow(dead_code, reason = "each feature uses a part of it")]

/// The limits in the configurations of the nodes.
pub(crate) const LIMITS: u64 = 0x636f_6e66;
/// Whether a replicated log holds only a few entries.
pub(crate) const SHORT_LOG: u64 = 0x7368_6f72;
/// Whether Raft uses leases.
pub(crate) const LEASES: u64 = 0x6c65_6173;
/// Whether the settings of leases differ between nodes and starts, and those of one start.
pub(crate) const LEASE_SETTINGS: u64 = 0x7661_7279;
/// The contacts of a joining Paxos node.
pub(crate) const CONTACTS: u64 = 0x636f_6e74;
/// The settings of a cluster in the endurance tests.
pub(crate) const ENDURANCE_SETTINGS: u64 = 0x7365_7474;
/// The options that all members of a gossip group share.
pub(crate) const SHARED_OPTIONS: u64 = 0x6f70_7473;
/// The options of each single member of a gossip group.
pub(crate) const NODE_OPTIONS: u64 = 0x7475_6e65;
/// Whether the clients of a leaderless store mix consistency levels.
pub(crate) const MIXED_LEVELS: u64 = 0x6c65_766c;
/// The order in which each node of a leaderless store lists the members.
pub(crate) const MEMBER_ORDER: u64 = 0x6f72_6472;
/// The directories and lists of a log that loses its WALs.
pub(crate) const WALS: u64 = 0x7761_6c73;
/// The rates of links and disks.
pub(crate) const BANDWIDTH: u64 = 0x7261_7465;

// Each generator of plans has its own stream.
pub(crate) const AIMED_PLAN: u64 = 0x6169_6d73;
pub(crate) const BRIDGED_PLAN: u64 = 0x6272_6964;
pub(crate) const CATCH_UP_FROM_JOINED_PLAN: u64 = 0x6465_746f;
pub(crate) const LEAPS_PLAN: u64 = 0x6c65_6170;
pub(crate) const LEASE_STRESS_PLAN: u64 = 0x7374_7261;
pub(crate) const MAYFLIES_PLAN: u64 = 0x6d61_7966;
pub(crate) const MIRE_PLAN: u64 = 0x6d69_7265;
pub(crate) const OUTAGE_PLAN: u64 = 0x6f75_7461;
pub(crate) const SESSIONS_PLAN: u64 = 0x7365_7373;
pub(crate) const SIEGE_PLAN: u64 = 0x7369_6567;
pub(crate) const SPLIT_PLAN: u64 = 0x7370_6c69;
pub(crate) const STEADY_PLAN: u64 = 0x7374_6561;
pub(crate) const TIDES_PLAN: u64 = 0x7469_6465;
pub(crate) const WALS_PLAN: u64 = 0x7761_6c70;
