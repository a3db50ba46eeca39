use alloc::{vec, vec::Vec};

use super::{
    accesses::{Kind, RegisterHistory, Writes},
    clocks::Clocks,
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
            CausalModel::Causal => self.check_co().map(drop),
            CausalModel::CausalConvergent => {
                let (_, conflicts) = self.check_co()?;
                self.check_cf(conflicts)
            }
            CausalModel::CausalMemory => {
                self.check_co()?;
                self.check_hb()
            }
        }
    }

    pub(super) fn check_thin_air(&self) -> Result<(), BadPattern> {
        match self.ops.iter().find(|op| op.kind == Kind::ReadNothing) {
            Some(op) => Err(BadPattern::ThinAirRead { read: op.id }),
            None => Ok(()),
        }
    }

    /// Computes the causal order (Bouajjani et al., §2.3).
    fn causal_order(&self) -> Result<Clocks, BadPattern> {
        let graph = Graph::new(self.ops.len(), &self.edges());
        let order = graph.sort().map_err(|cycle| BadPattern::CyclicCo { cycle: self.ids(&cycle) })?;
        Ok(self.clocks(&graph, &order))
    }

    /// Computes what comes before each operation. `order` must agree with the graph.
    pub(super) fn clocks(&self, graph: &Graph, order: &[u32]) -> Clocks {
        let mut clocks = Clocks::new(self.ops.len(), self.processes.len());
        for at in order.iter().copied() {
            let op = self.op(at);
            clocks.raise(at, op.process, op.place + 1);
            for to in graph.after(at) {
                clocks.join(at, *to);
            }
        }
        clocks
    }

    /// Checks CC (§5, table 3). Also returns the conflicts: pairs of writes of which the first is causally
    /// before a read from the second.
    ///
    /// For each process, only its latest write before a read matters, because the earlier ones are before the
    /// latest. Along the reads of one process, this latest write only moves forward. So finding it takes
    /// linear time in the number of writes, once per process.
    fn check_co(&self) -> Result<(Clocks, Vec<(u32, u32)>), BadPattern> {
        let clocks = self.causal_order()?;
        let mut conflicts = Vec::new();
        let mut cursors: Vec<Vec<usize>> = self.writers.iter().map(|lists| vec![0; lists.len()]).collect();
        for (_, range) in &self.processes {
            for cursors in &mut cursors {
                cursors.fill(0);
            }
            for read in range.clone() {
                let op = self.op(read);
                if op.kind == Kind::Write {
                    continue;
                }
                let lists = &self.writers[op.key as usize];
                for (list, cursor) in lists.iter().zip(&mut cursors[op.key as usize]) {
                    let before = clocks.of(read)[list.process as usize];
                    while list.ops.get(*cursor).is_some_and(|write| self.op(*write).place < before) {
                        *cursor += 1;
                    }
                    let Some(latest) = cursor.checked_sub(1).map(|at| list.ops[at]) else { continue };
                    self.check_latest(&clocks, latest, read)?;
                    if let Kind::ReadFrom(write) = op.kind {
                        if latest != write {
                            conflicts.push((latest, write));
                        }
                    }
                }
            }
        }
        Ok((clocks, conflicts))
    }

    /// Checks `latest`, which is causally before the read of the same key.
    fn check_latest(&self, clocks: &Clocks, latest: u32, read: u32) -> Result<(), BadPattern> {
        match self.op(read).kind {
            Kind::ReadInitial => {
                Err(BadPattern::WriteCoInitRead { write: self.id(latest), read: self.id(read) })
            }
            Kind::ReadFrom(write) if write != latest && self.is_before(clocks, write, latest) => {
                Err(BadPattern::WriteCoRead {
                    overwritten: self.id(write),
                    write: self.id(latest),
                    read: self.id(read),
                })
            }
            Kind::ReadFrom(_) | Kind::ReadNothing | Kind::Write => Ok(()),
        }
    }

    /// Whether `one` is before `other`, or equal to it.
    pub(super) fn is_before(&self, clocks: &Clocks, one: u32, other: u32) -> bool {
        let op = self.op(one);
        clocks.of(other)[op.process as usize] > op.place
    }

    /// Checks CCv: the causal order and the conflicts must not form a cycle (§5, table 3, `CyclicCF`).
    fn check_cf(&self, mut conflicts: Vec<(u32, u32)>) -> Result<(), BadPattern> {
        conflicts.sort_unstable();
        conflicts.dedup();
        conflicts.extend(self.edges());
        let sorted = Graph::new(self.ops.len(), &conflicts).sort();
        sorted.map(drop).map_err(|cycle| BadPattern::CyclicCf { cycle: self.ids(&cycle) })
    }

    /// The latest of these writes that is in an operation's past.
    pub(super) fn latest(&self, list: &Writes, clock: &[u32]) -> Option<u32> {
        let before = clock[list.process as usize];
        let count = list.ops.partition_point(|write| self.op(*write).place < before);
        count.checked_sub(1).map(|at| list.ops[at])
    }
}
