//! Determines the order of operations that one process must have seen.
//!
//! The view of a process is a partial order of all writes and its own reads. It is closed if, for each of
//! these reads, every other write of the key that comes before the read also comes before the write that it
//! returned. Assume that a closed view has no cycle, and no write before a read of the initial value. Then
//! there is an order of all writes and these reads in which each read returns the last write of its key. To
//! construct it, place one read after the other, each right after everything that comes before it and is not
//! placed yet. The reads form a chain, so exactly what comes before this read is then placed, and the write
//! that it returned is the last one of its key. Conversely, every such order satisfies the closure. So the
//! closure decides PRAM if it starts with the order within each process, and causal memory if it starts with
//! the causal order (Bouajjani et al., POPL 2017, §5).

use alloc::vec::Vec;

use super::{
    accesses::{Kind, Node, Process, RegisterHistory},
    graph::Graph,
    pattern::BadPattern,
};

impl RegisterHistory {
    /// Checks CM: the views start with the causal order.
    pub(super) fn check_causal_memory(&self) -> Result<(), BadPattern> {
        for process in &self.processes {
            self.close_view(process, self.causal_edges())?;
        }
        Ok(())
    }

    /// Checks PRAM: the view of a process starts with the order within each process, and with the edges from
    /// writes to its own reads.
    pub(super) fn check_pram(&self) -> Result<(), BadPattern> {
        for (index, process) in (0..).zip(&self.processes) {
            let mut edges = self.causal_edges();
            edges.retain(|(from, to)| {
                let target_process = self.ops[*to].process;
                self.ops[*from].process == target_process || target_process == index
            });
            self.close_view(process, edges)?;
        }
        Ok(())
    }

    /// Closes the view of a process that starts with these edges.
    ///
    /// Each round adds the consequences of all reads before it sorts again. So the number of rounds is the
    /// length of the longest series of consequences, which is short, and not their total number.
    fn close_view(&self, process: &Process, mut edges: Vec<(Node, Node)>) -> Result<(), BadPattern> {
        let reads: Vec<Node> = process.ops().filter(|node| !self.is_write(*node)).collect();
        if reads.is_empty() {
            return Ok(());
        }

        loop {
            let graph = Graph::new(self.ops.len(), &edges);
            let order = graph
                .sort()
                .map_err(|cycle| BadPattern::CyclicHb { process: process.id, cycle: self.ids(&cycle) })?;
            let clocks = self.vector_clocks(&graph, &order);

            let old_edge_count = edges.len();
            for &read in &reads {
                let op = &self.ops[read];
                for writes in &self.writers[op.key as usize] {
                    let Some(latest) = self.latest_visible(&clocks, writes, read) else { continue };
                    match op.kind {
                        Kind::ReadInitial => {
                            return Err(BadPattern::WriteHbInitRead {
                                process: process.id,
                                write: self.id(latest),
                                read: op.id,
                            });
                        }
                        Kind::ReadFrom(source) if !self.precedes_or_is(&clocks, latest, source) => {
                            edges.push((latest, source));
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
