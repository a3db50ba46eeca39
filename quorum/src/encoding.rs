use alloc::vec::Vec;

use quorate_machine::{NodeId, config_file::list};
use serde::{Deserialize, Serialize};

use crate::{QuorumError, Voters};

/// The encoded form of [`Voters`]: two lists of ids. Decoding checks them like any other lists.
#[derive(Serialize, Deserialize)]
#[serde(rename = "Voters", deny_unknown_fields)]
pub(crate) struct Encoded {
    #[serde(deserialize_with = "list")]
    pub(crate) incoming: Vec<NodeId>,
    #[serde(default, deserialize_with = "list")]
    pub(crate) outgoing: Vec<NodeId>,
}

impl From<Voters> for Encoded {
    fn from(voters: Voters) -> Self {
        Self { incoming: voters.incoming().collect(), outgoing: voters.outgoing().collect() }
    }
}

impl TryFrom<Encoded> for Voters {
    type Error = QuorumError;

    fn try_from(encoded: Encoded) -> Result<Self, QuorumError> {
        if encoded.outgoing.is_empty() {
            return Self::majority(encoded.incoming);
        }
        Self::joint(encoded.outgoing, encoded.incoming)
    }
}
