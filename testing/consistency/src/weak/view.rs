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
    accesses::{Kind, RegisterHistory},
    graph::Graph,
    pattern::BadPattern,
};

impl RegisterHistory {
    /// Checks CM: the views start with the causal order.
    pub(super) fn check_hb(&self) -> Result<(), BadPattern> {
        (0..self.processes.len()).try_for_each(|process| self.close(process, self.edges()))
    }

    /// Checks PRAM: the views start with the order within each process, and with edges from writes to the
    /// reads of this one.
    pub(super) fn check_pram(&self) -> Result<(), BadPattern> {
        (0..self.processes.len()).try_for_each(|process| {
            let mut edges = self.edges();
            edges.retain(|(from, to)| {
                let reader = self.op(*to).process;
                self.op(*from).process == reader || reader as usize == process
            });
            self.close(process, edges)
        })
    }

    /// Closes the view of a process that starts with these edges.
    ///
    /// Each round adds the consequences of all reads before it sorts again. So the number of rounds is the
    /// length of the longest series of consequences, which is short, and not their total number.
    fn close(&self, process: usize, mut edges: Vec<(u32, u32)>) -> Result<(), BadPattern> {
        let (name, range) = &self.processes[process];
        if range.clone().all(|at| self.op(at).kind == Kind::Write) {
            return Ok(());
        }
        loop {
            let graph = Graph::new(self.ops.len(), &edges);
            let order = graph
                .sort()
                .map_err(|cycle| BadPattern::CyclicHb { process: *name, cycle: self.ids(&cycle) })?;
            let clocks = self.clocks(&graph, &order);
            let found = edges.len();
            for read in range.clone().filter(|at| self.op(*at).kind != Kind::Write) {
                let op = self.op(read);
                for list in &self.writers[op.key as usize] {
                    let Some(latest) = self.latest(list, clocks.of(read)) else { continue };
                    match op.kind {
                        Kind::ReadInitial => {
                            let (write, read) = (self.id(latest), op.id);
                            return Err(BadPattern::WriteHbInitRead { process: *name, write, read });
                        }
                        Kind::ReadFrom(source)
                            if source != latest && !self.is_before(&clocks, latest, source) =>
                        {
                            edges.push((latest, source));
                        }
                        Kind::ReadFrom(_) | Kind::ReadNothing | Kind::Write => {}
                    }
                }
            }
            if edges.len() == found {
                return Ok(());
            }
        }
    }
}
