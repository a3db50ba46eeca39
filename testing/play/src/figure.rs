//! The data of the diagram that the page draws beside a protocol's network.

use std::collections::BTreeMap;

use serde::Serialize;

/// How many entries at the end of a log the page can show.
pub(crate) const CELLS_MAX: usize = 8;

#[derive(Debug, Serialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub(crate) enum Figure {
    /// A table of the nodes' logs.
    Logs,
    /// A plot of how many nodes have the update, and how many consider all nodes alive.
    Gossip,
    /// The hash ring. Positions are the upper 32 bits of hashes.
    Ring {
        /// The position and the owner of each virtual node, in ring order.
        tokens: Vec<(u64, u64)>,
        /// The position and name of each key.
        keys: Vec<(u64, char)>,
    },
    /// A space-time diagram.
    Clocks {
        #[serde(rename = "marks")]
        events: Vec<DiagramEvent>,
    },
    /// A plot of one node's φ for each of its peers over time.
    Phi {
        thresholds: &'static [f64],
        /// The upper end of the φ axis.
        top: f64,
        /// The plot of each observer, with the time at which it has replaced the previous one.
        plots: Vec<(u64, PhiPlot)>,
    },
}

/// One node's φ for its peers, for as long as that node runs.
#[derive(Debug, Serialize)]
pub(crate) struct PhiPlot {
    pub(crate) observer: u64,
    /// For each peer, the samples of time and φ.
    pub(crate) curves: BTreeMap<u64, Vec<(u64, f64)>>,
}

/// An event in a space-time diagram.
#[derive(Debug, Serialize)]
pub(crate) struct DiagramEvent {
    pub(crate) at: u64,
    pub(crate) node: u64,
    pub(crate) step: DeliveryStep,
    pub(crate) post: String,
    /// The post's vector clock.
    pub(crate) clock: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum DeliveryStep {
    Post,
    /// The post has arrived before one of its causes.
    Hold,
    Deliver,
}
