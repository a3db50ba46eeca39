//! Checks causal consistency by looking for the *bad patterns* of Bouajjani et al. (POPL 2017, §5). A history
//! satisfies a model if and only if it has none of that model's patterns.

use alloc::{vec, vec::Vec};

use super::{
    accesses::{Kind, Node, ProcessWrites, RegisterHistory},
    clocks::VectorClocks,
    graph::Graph,
    pattern::BadPattern,
};

/// Causal consistency models and PRAM.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CausalModel {
    /// PRAM (FIFO consistency): each process sees all writes in an order that respects the order within each
    /// process (Lipton and Sandberg, *PRAM*, 1988).
    Pram,
    /// Causal consistency (CC): each read is legal in some order of its causal past. This order may differ
    /// between reads (Bouajjani et al., POPL 2017, §3.1). CC does not imply PRAM.
    Causal,
    /// Causal convergence (CCv): like CC, but all reads share one order of the writes (§3.2). CCv and causal
    /// memory do not imply each other.
    CausalConvergent,
    /// Causal memory (CM): each process sees all writes in an order that respects the causal order (Ahamad et
    /// al., *Causal Memory*, Distributed Computing 1995; Bouajjani et al., §3.3). CM implies CC and PRAM.
    CausalMemory,
}

impl CausalModel {
    /// All models.
    pub const ALL: [Self; 4] = [Self::Pram, Self::Causal, Self::CausalConvergent, Self::CausalMemory];
}

impl RegisterHistory {
    /// Checks the history for a model. CC takes O(operations × processes). CCv takes additional time for each
    /// read, in proportion to the writers of its key. PRAM and CM take the time of CC for each process,
    /// multiplied by the length of the longest series of conclusions. That is usually short, but O(n³) in
    /// total at worst.
    ///
    /// # Errors
    /// Returns the first bad pattern that was found.
    pub fn check_causal(&self, model: CausalModel) -> Result<(), BadPattern> {
        self.check_thin_air()?;
        match model {
            CausalModel::Pram => self.check_pram(),
            CausalModel::Causal => self.check_causal_order().map(drop),
            CausalModel::CausalConvergent => {
                let conflicts = self.check_causal_order()?;
                self.check_conflict_order(conflicts)
            }
            CausalModel::CausalMemory => {
                self.check_causal_order()?;
                self.check_causal_memory()
            }
        }
    }

    pub(super) fn check_thin_air(&self) -> Result<(), BadPattern> {
        match self.ops.iter().find(|op| op.kind == Kind::ReadThinAir) {
            Some(op) => Err(BadPattern::ThinAirRead { read: op.id }),
            None => Ok(()),
        }
    }

    /// Computes the causal order (Bouajjani et al., §2.3).
    fn causal_order(&self) -> Result<VectorClocks, BadPattern> {
        let graph = Graph::new(self.ops.len(), &self.causal_edges());
        let order = graph.sort().map_err(|cycle| BadPattern::CyclicCo { cycle: self.ids(&cycle) })?;
        Ok(self.vector_clocks(&graph, &order))
    }

    /// Computes the transitive closure of a graph from its topological `order`.
    pub(super) fn vector_clocks(&self, graph: &Graph, order: &[Node]) -> VectorClocks {
        let mut clocks = VectorClocks::new(self.ops.len(), self.processes.len());
        for &node in order {
            let op = &self.ops[node];
            clocks.raise(node, op.process, op.position + 1);
            for successor in graph.successors(node) {
                clocks.merge(node, *successor);
            }
        }
        clocks
    }

    /// Checks CC (§5, table 3). Returns the conflicts: pairs of writes of which the first is causally before
    /// a read from the second.
    ///
    /// For each process, only its latest write before a read matters, because the earlier ones are before the
    /// latest. Along the reads of one process, this latest write only moves forward. So finding it takes
    /// linear time in the number of writes, once per process.
    fn check_causal_order(&self) -> Result<Vec<(Node, Node)>, BadPattern> {
        let clocks = self.causal_order()?;
        let mut conflicts = Vec::new();

        // For each key and writing process, how many of its writes precede the current read.
        let mut visible_counts: Vec<Vec<usize>> =
            self.writers.iter().map(|of_key| vec![0; of_key.len()]).collect();
        for process in &self.processes {
            for counts in &mut visible_counts {
                counts.fill(0);
            }

            for read in process.ops().filter(|node| !self.is_write(*node)) {
                let op = &self.ops[read];
                let key = op.key as usize;
                for (writes, visible_count) in self.writers[key].iter().zip(&mut visible_counts[key]) {
                    let visible_len = clocks.get(read, writes.process);
                    let is_visible = |write: &Node| self.ops[*write].position < visible_len;
                    while writes.ops.get(*visible_count).is_some_and(is_visible) {
                        *visible_count += 1;
                    }
                    let Some(&latest) = writes.ops[..*visible_count].last() else { continue };

                    self.check_visible_write(&clocks, latest, read)?;
                    if let Kind::ReadFrom(source) = op.kind
                        && latest != source
                    {
                        conflicts.push((latest, source));
                    }
                }
            }
        }
        Ok(conflicts)
    }

    /// Checks that a `write` that causally precedes a `read` of its key has not overwritten the value read.
    fn check_visible_write(&self, clocks: &VectorClocks, write: Node, read: Node) -> Result<(), BadPattern> {
        match self.ops[read].kind {
            Kind::ReadInitial => {
                Err(BadPattern::WriteCoInitRead { write: self.id(write), read: self.id(read) })
            }
            Kind::ReadFrom(source) if source != write && self.precedes_or_is(clocks, source, write) => {
                Err(BadPattern::WriteCoRead {
                    overwritten: self.id(source),
                    write: self.id(write),
                    read: self.id(read),
                })
            }
            Kind::ReadFrom(_) | Kind::ReadThinAir | Kind::Write => Ok(()),
        }
    }

    pub(super) fn precedes_or_is(&self, clocks: &VectorClocks, one: Node, other: Node) -> bool {
        let op = &self.ops[one];
        clocks.get(other, op.process) > op.position
    }

    /// Checks CCv: the causal order and the conflicts must not form a cycle (§5, table 3, `CyclicCF`).
    fn check_conflict_order(&self, mut conflicts: Vec<(Node, Node)>) -> Result<(), BadPattern> {
        conflicts.sort_unstable();
        conflicts.dedup();
        conflicts.extend(self.causal_edges());

        match Graph::new(self.ops.len(), &conflicts).sort() {
            Ok(_) => Ok(()),
            Err(cycle) => Err(BadPattern::CyclicCf { cycle: self.ids(&cycle) }),
        }
    }

    /// The latest of these writes that precedes a read.
    pub(super) fn latest_visible(
        &self,
        clocks: &VectorClocks,
        writes: &ProcessWrites,
        read: Node,
    ) -> Option<Node> {
        let visible_len = clocks.get(read, writes.process);
        let visible_count = writes.ops.partition_point(|write| self.ops[*write].position < visible_len);
        writes.ops[..visible_count].last().copied()
    }
}
