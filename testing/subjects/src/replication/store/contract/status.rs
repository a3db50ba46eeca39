//! Checks what a node reports about itself.

use quorate_machine::NodeId;
use quorate_replication::store::Status;

use super::{Checked, Contract, require};

impl Contract {
    pub(super) fn check_status(&self, id: NodeId, status: &Status) -> Checked {
        let replica = &self.replicas[&id];
        let state = replica.state();
        require(status.origin == replica.origin, "another origin is durable")?;
        require(status.requests == replica.requests.len(), "another number of commands is open")?;
        require(status.counters.strangers == 0, "all senders are members")?;
        require(status.counters.nonsense == 0, "all messages are valid")?;
        require(status.vouches == state.vouches, "only a sync or a start can change `vouches`")?;
        if state.since < self.step {
            return Ok(()); // the rest was checked when this state began
        }

        let keys = state.keys.values().filter(|versions| !versions.is_empty()).count();
        require(status.keys == keys, "it has another number of keys")?;
        require(status.tombstones == state.tombstones().count(), "it has another number of tombstones")?;
        require(status.bytes == state.bytes(), "it has another size")?;

        let of_this_disk = replica.states_since(replica.empty_at);
        if let [.., previous, _] = of_this_disk {
            require(state.includes(previous), "it has lost a durable write")?;
            require(state.vouches || !previous.vouches, "it has vouched before")?;
        }

        if state.vouches {
            let nodes = self.nodes_since(replica.empty_at, |other| state.includes(other));
            require(nodes == replica.config.members.len(), "it has not recovered the writes of all members")?;
        }
        Ok(())
    }
}
