//! What members that run 0.1.13 need: they cannot read a transaction with [`Transaction::missing_since`].

use core::{sync::atomic::Ordering, time::Duration};
use std::sync::Arc;

use quorate_replica::checks::has_wal_id;

use super::{STOPPED, Shared};
use crate::{core::Core, transaction::Transaction};

/// The version that a node reports to its peers. Those of 0.1.13 report 0.
pub(crate) const VERSION: u32 = 1;

const CHECK_EVERY: Duration = Duration::from_secs(1);

impl Shared {
    /// Runs until each member has reported this version, or the node stops.
    pub(super) async fn await_upgrade(self: Arc<Self>) {
        loop {
            let versions = self.handle.versions().await;
            let is_upgraded = move |core: &Core| {
                let knows_members = core.raft().leader().is_some() && !core.is_catching_up();
                let mut members = core.raft().members().addresses().keys();
                knows_members && members.all(|member| versions.get(member) >= Some(&VERSION))
            };

            match self.handle.inspect(move |core, _| is_upgraded(core)).await {
                Ok(false) => tokio::time::sleep(CHECK_EVERY).await,
                Ok(true) => break,
                Err(_) => return,
            }
        }

        self.is_upgraded.store(true, Ordering::Relaxed);
    }

    /// A form of the transaction that all members can read, or `None` if it has a conflict. While one of them may be of
    /// 0.1.13, only this node checks the missing keys, against the entries that it has applied.
    pub(super) async fn for_all_members(
        &self,
        transaction: Transaction,
    ) -> Result<Option<Transaction>, &'static str> {
        if transaction.missing_since.is_none() || self.is_upgraded.load(Ordering::Relaxed) {
            return Ok(Some(transaction));
        }

        let convert = move |core: &Core| {
            // No cluster with a member of 0.1.13 admits such a node.
            if has_wal_id(core.raft()) {
                return Some(transaction);
            }
            if core.store().has_appeared(&transaction) {
                return None;
            }
            Some(Transaction { missing_since: None, ..transaction })
        };
        self.handle.inspect(move |core, _| convert(core)).await.map_err(|_| STOPPED)
    }
}
