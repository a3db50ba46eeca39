//! Checks session guarantees when only the values of reads are known.
//!
//! For each of its reads, a session sees some order of writes, in which the read returns the last write of
//! its key. With monotonic reads, there is a single order for all reads, along which the session moves. The
//! guarantees say which writes must come before others in it. To decide whether such an order exists, this
//! uses the closure that `view.rs` describes. Here it works on any partial order, because without monotonic
//! writes, not even the writes of one process form a chain.

use alloc::{collections::BTreeSet, vec::Vec};

use super::{
    accesses::{Kind, Node, Process, RegisterHistory},
    graph::Graph,
    guarantees::{Guarantee, Guarantees},
    pattern::BadPattern,
};
use crate::index::{Idx as _, to_u32};

/// Besides its own node, each operation has an auxiliary node in each of three chains along its process. With
/// these, one edge orders an operation after all earlier writes, for example.
#[derive(Clone, Copy)]
enum Chain {
    /// The node follows the writes of the process so far.
    EarlierWrites = 1,
    /// The node precedes the remaining writes of the process.
    LaterWrites,
    /// The node follows the writes that the process has read so far.
    Observed,
}

/// An operation's own node, and one in each [`Chain`].
const NODES_PER_OP: usize = 4;

impl RegisterHistory {
    /// Checks several session guarantees together, which is stronger than checking each separately. With any
    /// set of guarantees, a read must return a value that was written, and not one that its own session
    /// writes later.
    ///
    /// Read your writes, monotonic reads and monotonic writes together are PRAM. All four are causal memory,
    /// CM (Brzezinski, Sobaniec and Wawrzyniak, *From Session Causality to Causal Consistency*, PDP 2004).
    /// This takes at least O(n²). For all four, [`CausalModel::CausalMemory`](crate::CausalModel) is faster.
    ///
    /// # Errors
    /// Returns the contradiction: `ThinAirRead`, `WriteHbInitRead` or `CyclicHb`.
    pub fn check_sessions(&self, guarantees: Guarantees) -> Result<(), BadPattern> {
        self.check_thin_air()?;

        let shared_edges = self.write_order_edges(guarantees);
        for session in &self.processes {
            let mut edges = shared_edges.clone();
            self.add_session_edges(guarantees, session, &mut edges);

            let reads: Vec<Node> = session.ops().filter(|node| !self.is_write(*node)).collect();
            if guarantees.has(Guarantee::MonotonicReads) {
                self.close_session_view(session, &reads, edges)?;
                continue;
            }

            // Each read has a view of its own, to which the other reads of the session do not belong.
            for read in &reads {
                let is_other_read = |node: &Node| node != read && reads.binary_search(node).is_ok();
                let own_edges = edges.iter().filter(|(from, to)| !is_other_read(from) && !is_other_read(to));
                self.close_session_view(session, &[*read], own_edges.copied().collect())?;
            }
        }
        Ok(())
    }

    /// A smallest set of guarantees that do not hold together, with the reason. `None` if all hold.
    pub fn broken_guarantees(&self) -> Option<(Guarantees, BadPattern)> {
        Guarantees::choices().find_map(|choice| Some((choice, self.check_sessions(choice).err()?)))
    }

    /// The node of an operation in a chain. The nodes of each chain follow those of the previous one.
    fn auxiliary(&self, chain: Chain, op: Node) -> Node {
        Node(chain as u32 * to_u32(self.ops.len()) + op.0)
    }

    fn is_auxiliary(&self, node: Node) -> bool {
        node.index() >= self.ops.len()
    }

    /// The order of writes that every session must see.
    fn write_order_edges(&self, guarantees: Guarantees) -> Vec<(Node, Node)> {
        let mut edges = Vec::new();
        for process in &self.processes {
            let mut last_write = None;
            let mut last_observed = None;
            for op in process.ops() {
                match self.ops[op].kind {
                    Kind::Write => {
                        if guarantees.has(Guarantee::MonotonicWrites) {
                            edges.extend(last_write.map(|previous| (previous, op)));
                        }
                        edges.extend(last_observed.map(|previous| (previous, op)));
                        last_write = Some(op);
                    }
                    Kind::ReadFrom(write) if guarantees.has(Guarantee::WritesFollowReads) => {
                        let observed = self.auxiliary(Chain::Observed, op);
                        edges.push((write, observed));
                        edges.extend(last_observed.map(|previous| (previous, observed)));
                        last_observed = Some(observed);
                    }
                    Kind::ReadFrom(_) | Kind::ReadInitial | Kind::ReadThinAir => {}
                }
            }
        }
        edges
    }

    /// Adds the order that only this session must see.
    fn add_session_edges(&self, guarantees: Guarantees, session: &Process, edges: &mut Vec<(Node, Node)>) {
        let mut last_op = None;
        let mut last_read = None;
        for op in session.ops() {
            let earlier_writes = self.auxiliary(Chain::EarlierWrites, op);
            let later_writes = self.auxiliary(Chain::LaterWrites, op);
            if let Some(previous) = last_op {
                edges.push((self.auxiliary(Chain::EarlierWrites, previous), earlier_writes));
                edges.push((self.auxiliary(Chain::LaterWrites, previous), later_writes));
            }
            last_op = Some(op);

            if self.is_write(op) {
                edges.push((op, earlier_writes));
                edges.push((later_writes, op));
                continue;
            }

            edges.push((op, later_writes));
            if guarantees.has(Guarantee::ReadYourWrites) {
                edges.push((earlier_writes, op));
            }
            if guarantees.has(Guarantee::MonotonicReads) {
                edges.extend(last_read.map(|previous| (previous, op)));
            }
            if let Kind::ReadFrom(write) = self.ops[op].kind {
                edges.push((write, op));
            }
            last_read = Some(op);
        }
    }

    /// Closes a view that contains these reads: for each read, every other write of its key that precedes it
    /// must also precede the write that it returned. Adds such edges until there is a contradiction or none
    /// is new.
    fn close_session_view(
        &self,
        session: &Process,
        reads: &[Node],
        mut edges: Vec<(Node, Node)>,
    ) -> Result<(), BadPattern> {
        let process = session.id;
        let mut derived: BTreeSet<(Node, Node)> = BTreeSet::new();
        loop {
            let reversed_edges: Vec<_> = edges.iter().map(|(from, to)| (*to, *from)).collect();
            let reversed = Graph::new(self.ops.len() * NODES_PER_OP, &reversed_edges);
            if let Err(mut cycle) = reversed.sort() {
                cycle.reverse();
                cycle.retain(|node| !self.is_auxiliary(*node));
                return Err(BadPattern::CyclicHb { process, cycle: self.ids(&cycle) });
            }

            let old_edge_count = edges.len();
            for &read in reads {
                let op = &self.ops[read];
                let writes_the_key = |node: &Node| {
                    !self.is_auxiliary(*node) && self.is_write(*node) && self.ops[*node].key == op.key
                };
                for write in reversed.reachable_from(read).into_iter().filter(writes_the_key) {
                    match op.kind {
                        Kind::ReadInitial => {
                            return Err(BadPattern::WriteHbInitRead {
                                process,
                                write: self.id(write),
                                read: op.id,
                            });
                        }
                        Kind::ReadFrom(source) if source != write => {
                            if derived.insert((write, source)) {
                                edges.push((write, source));
                            }
                        }
                        Kind::ReadFrom(_) | Kind::ReadThinAir | Kind::Write => {}
                    }
                }
            }

            if edges.len() == old_edge_count {
                return Ok(());
            }
        }
    }
}
