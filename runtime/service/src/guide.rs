//! Guides to topics that span several types.
//!
//! [the Raft guide]: quorate_raft::guide#snapshots-and-log-compaction
#![doc = include_str!("../docs/guide.md")]

// The first definition of a link wins: these in rustdoc, those of the page in the repository.

/// [Backups]: crate::guide::operating#backups
/// [A lost majority]: crate::guide::operating#a-lost-majority
#[doc = include_str!("../docs/database.md")]
pub mod database {}

/// [No leader, or a lagging follower]: crate::guide::operating#no-leader-or-a-lagging-follower
/// [Values that cannot be stored]: crate::guide::upgrading#values-that-cannot-be-stored
#[doc = include_str!("../docs/operating/metrics.md")]
pub mod metrics {}

/// [Several hosts]: crate::guide::operating#several-hosts
/// [Certificates and passwords]: crate::guide::operating#certificates-and-passwords
/// [Metrics and health checks]: crate::guide::metrics
/// [Maintenance]: crate::guide::operating#maintenance
/// [Membership change]: crate::guide::operating#membership-change
/// [Backups]: crate::guide::operating#backups
/// [No leader, or a lagging follower]: crate::guide::operating#no-leader-or-a-lagging-follower
/// [A lost disk]: crate::guide::operating#a-lost-disk
/// [A lost majority]: crate::guide::operating#a-lost-majority
/// [Readiness]: crate::guide::metrics#readiness
/// [Replace the node]: crate::guide::operating#replace-the-node
/// [Rolling restart]: crate::guide::operating#rolling-restart
/// [Renew certificates]: crate::guide::operating#renew-certificates
/// [Add or remove a node]: crate::guide::operating#add-or-remove-a-node
/// [Rescue and restore]: crate::guide::operating#rescue-and-restore
/// [If the node does not come back]: crate::guide::operating#if-the-node-does-not-come-back
/// [Volume snapshots]: crate::guide::operating#volume-snapshots
/// [Catching up]: crate::guide::database#catching-up
/// [If nodes were started from such copies]: crate::guide::operating#if-nodes-were-started-from-such-copies
/// [Overload]: crate::guide#overload
/// [Large commands]: crate::guide#large-commands
/// [The list of nodes]: crate::guide::operating#the-list-of-nodes
/// [Back up and restore]: crate::guide::operating#back-up-and-restore
#[doc = include_str!("../docs/operating/README.md")]
#[doc = include_str!("../docs/operating/hosts.md")]
#[doc = include_str!("../docs/operating/certificates.md")]
#[doc = include_str!("../docs/operating/maintenance.md")]
#[doc = include_str!("../docs/operating/membership.md")]
#[doc = include_str!("../docs/operating/backups.md")]
#[doc = include_str!("../docs/operating/no-leader.md")]
#[doc = include_str!("../docs/operating/lost-disk.md")]
#[doc = include_str!("../docs/operating/lost-majority.md")]
pub mod operating {}

/// [Testing your implementation]: crate::guide::database#testing-your-implementation
/// [Upgrading your state machine]: crate::guide::upgrading
#[doc = include_str!("../docs/testing.md")]
pub mod testing {}

#[doc = include_str!("../docs/transport.md")]
pub mod transport {}

/// [Rolling restart]: crate::guide::operating#rolling-restart
/// [Replace the node]: crate::guide::operating#replace-the-node
/// [Back up and restore]: crate::guide::operating#back-up-and-restore
/// [A lost majority]: crate::guide::operating#a-lost-majority
#[doc = include_str!("../docs/upgrading.md")]
pub mod upgrading {}
