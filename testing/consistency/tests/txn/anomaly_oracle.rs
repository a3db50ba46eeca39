//! Finds all dependencies and anomalies of transactions on registers, directly by the definitions and one
//! pair at a time. The names of dependencies (ww, wr, rw) and of anomalies (G0, G1c, G-single and so on) are
//! those of Adya and of Elle. A transaction is given by its index in the history.

use std::collections::BTreeSet;

use quorate_consistency::txn::{Anomaly, Models, Options, RegisterOp, Status, check_rw_register};

use super::common::txn::{Registers, cycles_are_closed, oracle_discrepancy, transitive_closure};

/// A version of a key: its writer, `None` for the initial one.
type Version = Option<usize>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Ww,
    Wr,
    Rw,
    Process,
    Realtime,
}

/// A dependency between two transactions.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Edge {
    from: usize,
    to: usize,
    kind: Kind,
}

/// The first and the last version of a key that a transaction has read or written.
struct UsedVersions {
    first: Version,
    last: Version,
}

/// A history with its dependencies and anomalies.
struct Analysis<'a> {
    history: &'a Registers,
    options: Options,
    edges: BTreeSet<Edge>,
    anomalies: BTreeSet<Anomaly>,
    /// Whether the order of all versions is known for every key.
    is_version_order_total: bool,
}

impl<'a> Analysis<'a> {
    fn new(history: &'a Registers, options: Options) -> Self {
        let edges = BTreeSet::new();
        let anomalies = BTreeSet::new();
        let mut analysis = Self { history, options, edges, anomalies, is_version_order_total: true };
        analysis.check_reads();
        let keys: BTreeSet<u8> = analysis.txns().flat_map(|txn| analysis.ops(txn)).map(key_of).collect();
        for key in keys {
            analysis.check_key(key);
        }
        analysis.add_order_edges();
        analysis.classify_cycles();
        analysis
    }

    fn violated(&self) -> Models {
        let weakest =
            self.anomalies.iter().flat_map(|anomaly| anomaly.weakest_violated().iter().collect::<Vec<_>>());
        weakest.collect::<Models>().and_stronger()
    }

    fn txns(&self) -> std::ops::Range<usize> {
        0..self.history.transactions().len()
    }

    fn ops(&self, txn: usize) -> &'a [RegisterOp<u8, u32>] {
        &self.history.transactions()[txn].ops
    }

    fn has_status(&self, txn: usize, status: Status) -> bool {
        self.history.transactions()[txn].status == status
    }

    fn writes(&self, txn: usize, key: u8) -> Vec<u32> {
        let write = |op: &RegisterOp<u8, u32>| match op {
            RegisterOp::Write(op_key, value) if *op_key == key => Some(*value),
            _ => None,
        };
        self.ops(txn).iter().filter_map(write).collect()
    }

    fn writer(&self, key: u8, value: u32) -> Option<usize> {
        self.txns().find(|txn| self.writes(*txn, key).contains(&value))
    }

    /// Whether a transaction is known to have committed, by its status or because a committed one reads from
    /// it.
    fn has_committed(&self, txn: usize) -> bool {
        let reads_from_txn = |reader: usize| {
            self.ops(reader).iter().any(|op| match op {
                RegisterOp::Read(key, Some(value)) => self.writer(*key, *value) == Some(txn),
                _ => false,
            })
        };
        match self.history.transactions()[txn].status {
            Status::Committed => true,
            Status::Aborted => false,
            Status::Unknown => {
                self.txns().any(|reader| self.has_status(reader, Status::Committed) && reads_from_txn(reader))
            }
        }
    }

    fn committed_txns(&self) -> Vec<usize> {
        self.txns().filter(|txn| self.has_committed(*txn)).collect()
    }

    fn ended_before(&self, one: usize, other: usize) -> bool {
        let one = &self.history.transactions()[one];
        let other = &self.history.transactions()[other];
        one.status == Status::Committed && one.ended().is_some_and(|ended| ended < other.invoked())
    }

    fn in_session(&self, one: usize, other: usize) -> bool {
        let txns = self.history.transactions();
        one < other && txns[one].process == txns[other].process
    }

    /// The version that a committed transaction read before it wrote the key, if it has a writer.
    fn version_read(&self, txn: usize, key: u8) -> Option<Version> {
        let first = self.ops(txn).iter().find(|op| key_of(op) == key)?;
        match first {
            RegisterOp::Read(_, None) if self.has_status(txn, Status::Committed) => Some(None),
            RegisterOp::Read(_, Some(value)) if self.has_status(txn, Status::Committed) => {
                self.writer(key, *value).filter(|writer| *writer != txn).map(Some)
            }
            _ => None,
        }
    }

    /// Finds the anomalies that a single read shows.
    fn check_reads(&mut self) {
        for txn in self.txns() {
            if !self.has_status(txn, Status::Committed) {
                continue;
            }
            for (op_index, op) in self.ops(txn).iter().enumerate() {
                let RegisterOp::Read(key, value) = op else { continue };

                let previous_access = self.ops(txn)[..op_index].iter().rfind(|op| key_of(op) == *key);
                let expected = match previous_access {
                    Some(RegisterOp::Write(_, value)) => Some(Some(*value)),
                    Some(RegisterOp::Read(_, value)) => Some(*value),
                    None => None,
                };
                if expected.is_some_and(|expected| expected != *value) {
                    self.anomalies.insert(Anomaly::Internal);
                }

                let Some(value) = value else { continue };
                match self.writer(*key, *value) {
                    None => {
                        self.anomalies.insert(Anomaly::GarbageRead);
                    }
                    Some(writer) if writer == txn => {
                        if self.ops(txn)[op_index..].contains(&RegisterOp::Write(*key, *value)) {
                            self.anomalies.insert(Anomaly::FutureRead);
                        }
                    }
                    Some(writer) => {
                        if self.has_status(writer, Status::Aborted) {
                            self.anomalies.insert(Anomaly::G1a);
                        }
                        if self.writes(writer, *key).last() != Some(value) {
                            self.anomalies.insert(Anomaly::G1b);
                        }
                    }
                }
            }
        }
    }

    /// Returns `None` unless the transaction has committed and has used a committed version of the key.
    fn versions_used(&self, txn: usize, key: u8) -> Option<UsedVersions> {
        if !self.has_committed(txn) {
            return None;
        }
        let is_committed = |version: &Version| version.is_none_or(|writer| self.has_committed(writer));
        let read = self.version_read(txn, key).filter(is_committed);
        let written = (!self.writes(txn, key).is_empty()).then_some(Some(txn));
        Some(UsedVersions { first: read.or(written)?, last: written.or(read)? })
    }

    /// The pairs of versions whose order is known directly.
    fn version_edges(&self, key: u8) -> BTreeSet<(Version, Version)> {
        // A written version follows the initial one, and the one that its writer has read.
        let mut version_edges = BTreeSet::new();
        let committed = self.committed_txns();
        for txn in committed.iter().copied().filter(|txn| !self.writes(*txn, key).is_empty()) {
            version_edges.insert((None, Some(txn)));
            version_edges.extend(self.version_read(txn, key).map(|read| (read, Some(txn))));
        }

        // The options may say that versions also follow real time or the sessions.
        let precedes = |first: usize, second: usize| match self.options {
            Options { linearizable_keys: true, .. } => self.ended_before(first, second),
            Options { sequential_keys: true, .. } => self.in_session(first, second),
            _ => false,
        };
        let users: Vec<usize> =
            committed.into_iter().filter(|txn| self.versions_used(*txn, key).is_some()).collect();
        for (earlier, later) in immediate_pairs(&users, precedes) {
            let earlier = self.versions_used(earlier, key).unwrap();
            let later = self.versions_used(later, key).unwrap();
            version_edges.insert((earlier.last, later.first));
        }

        version_edges.retain(|(earlier, later)| earlier != later);
        version_edges
    }

    /// The transitive order of the versions of a key. Cycles are reported and left out.
    fn version_order(&mut self, key: u8) -> BTreeSet<(Version, Version)> {
        let mut version_edges = self.version_edges(key);
        let with_cycles = transitive_closure(&version_edges);
        if with_cycles.iter().any(|(earlier, later)| earlier == later) {
            self.anomalies.insert(Anomaly::CyclicVersions);
        }
        version_edges.retain(|(earlier, later)| !with_cycles.contains(&(*later, *earlier)));
        transitive_closure(&version_edges)
    }

    /// Finds the dependencies and the anomalies on one key.
    fn check_key(&mut self, key: u8) {
        let version_order = self.version_order(key);
        let precedes = |earlier: Version, later: Version| version_order.contains(&(earlier, later));
        let all_versions: Vec<Version> = self.txns().map(Some).chain([None]).collect();
        // Each version with the writers of the versions that directly follow it.
        let overwrites: Vec<(Version, usize)> = immediate_pairs(&all_versions, precedes)
            .into_iter()
            .filter_map(|(version, next)| Some((version, next?)))
            .collect();

        for &(version, overwriter) in &overwrites {
            if let Some(writer) = version.filter(|writer| self.has_committed(*writer)) {
                self.edges.insert(Edge { from: writer, to: overwriter, kind: Kind::Ww });
            }
        }

        let committed = self.committed_txns();
        let mut updated = BTreeSet::new();
        for &reader in &committed {
            let Some(read) = self.version_read(reader, key) else { continue };
            if let Some(writer) = read.filter(|writer| !self.has_status(*writer, Status::Aborted)) {
                self.edges.insert(Edge { from: writer, to: reader, kind: Kind::Wr });
            }
            for &(version, overwriter) in &overwrites {
                if version == read && overwriter != reader {
                    self.edges.insert(Edge { from: reader, to: overwriter, kind: Kind::Rw });
                }
            }

            if self.writes(reader, key).is_empty() {
                continue;
            }
            if !updated.insert(read) {
                self.anomalies.insert(Anomaly::LostUpdate);
            }
            if read.is_some_and(|writer| self.has_status(writer, Status::Aborted)) {
                self.anomalies.insert(Anomaly::DirtyUpdate);
            }
        }

        let writers = committed.into_iter().filter(|txn| !self.writes(*txn, key).is_empty());
        let versions: Vec<Version> = writers.map(Some).chain([None]).collect();
        let are_ordered =
            |one: Version, other: Version| one == other || precedes(one, other) || precedes(other, one);
        self.is_version_order_total &=
            versions.iter().all(|one| versions.iter().all(|other| are_ordered(*one, *other)));
    }

    /// Adds the edges of the session order and of real time.
    fn add_order_edges(&mut self) {
        let committed = self.committed_txns();
        for (from, to) in immediate_pairs(&committed, |first, second| self.in_session(first, second)) {
            self.edges.insert(Edge { from, to, kind: Kind::Process });
        }
        for (from, to) in immediate_pairs(&committed, |first, second| self.ended_before(first, second)) {
            self.edges.insert(Edge { from, to, kind: Kind::Realtime });
        }
    }

    /// Classifies the cycles of each strongly connected component.
    fn classify_cycles(&mut self) {
        let paths = transitive_closure(&self.edges.iter().map(|edge| (edge.from, edge.to)).collect());
        let mut remaining: BTreeSet<usize> =
            self.txns().filter(|txn| paths.contains(&(*txn, *txn))).collect();
        while let Some(first) = remaining.first().copied() {
            let is_in_component = |txn: usize| paths.contains(&(first, txn)) && paths.contains(&(txn, first));
            remaining.retain(|txn| !is_in_component(*txn));

            let edges: Vec<Edge> = self
                .edges
                .iter()
                .copied()
                .filter(|edge| is_in_component(edge.from) && is_in_component(edge.to))
                .collect();
            let mut cycles = Vec::new();
            for start in self.txns().filter(|txn| is_in_component(*txn)) {
                collect_simple_cycles(&edges, start, &mut vec![], &mut cycles);
            }
            self.anomalies.extend(classify(&edges, &cycles));
        }
    }
}

fn key_of(op: &RegisterOp<u8, u32>) -> u8 {
    let (RegisterOp::Read(key, _) | RegisterOp::Write(key, _)) = op;
    *key
}

/// The pairs in which the first item precedes the second, with no third item between them.
fn immediate_pairs<T: Copy>(items: &[T], precedes: impl Fn(T, T) -> bool) -> Vec<(T, T)> {
    let mut pairs = Vec::new();
    for &first in items {
        for &second in items.iter().filter(|second| precedes(first, **second)) {
            if !items.iter().any(|third| precedes(first, *third) && precedes(*third, second)) {
                pairs.push((first, second));
            }
        }
    }
    pairs
}

/// Collects all cycles that continue `path` from `start`, pass no transaction twice, and have no transaction
/// below `start`. A cycle is given by the kinds of its edges.
fn collect_simple_cycles(edges: &[Edge], start: usize, path: &mut Vec<Edge>, cycles: &mut Vec<Vec<Kind>>) {
    let txn = path.last().map_or(start, |edge| edge.to);
    for edge in edges.iter().filter(|edge| edge.from == txn && edge.to >= start) {
        if edge.to == start {
            cycles.push(path.iter().chain([edge]).map(|edge| edge.kind).collect());
        } else if path.iter().all(|earlier| earlier.to != edge.to) {
            path.push(*edge);
            collect_simple_cycles(edges, start, path, cycles);
            path.pop();
        }
    }
}

/// The class of a cycle, by its ww, wr and rw edges.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Class {
    G0,
    G1c,
    GSingle,
    GNonadjacent,
    G2Item,
}

impl Class {
    const ALL: [Self; 5] = [Self::G0, Self::G1c, Self::GSingle, Self::GNonadjacent, Self::G2Item];

    /// The anomaly for each of [`Variant::ALL`].
    const fn anomalies(self) -> [Anomaly; 3] {
        use Anomaly as A;
        match self {
            Self::G0 => [A::G0, A::G0Process, A::G0Realtime],
            Self::G1c => [A::G1c, A::G1cProcess, A::G1cRealtime],
            Self::GSingle => [A::GSingle, A::GSingleProcess, A::GSingleRealtime],
            Self::GNonadjacent => [A::GNonadjacent, A::GNonadjacentProcess, A::GNonadjacentRealtime],
            Self::G2Item => [A::G2Item, A::G2ItemProcess, A::G2ItemRealtime],
        }
    }

    fn matches(self, cycle: &[Kind]) -> bool {
        let rw_count = cycle.iter().filter(|kind| **kind == Kind::Rw).count();
        let next_kinds = cycle.iter().cycle().skip(1);
        let has_adjacent_rw = cycle.iter().zip(next_kinds).any(|pair| pair == (&Kind::Rw, &Kind::Rw));
        match self {
            Self::G0 => rw_count == 0 && cycle.contains(&Kind::Ww) && !cycle.contains(&Kind::Wr),
            Self::G1c => rw_count == 0 && cycle.contains(&Kind::Wr),
            Self::GSingle => rw_count == 1,
            Self::GNonadjacent => rw_count > 1 && !has_adjacent_rw,
            Self::G2Item => rw_count > 1 && has_adjacent_rw,
        }
    }
}

/// The variant of a cycle, by the kinds of edges that it has besides ww, wr and rw.
#[derive(Clone, Copy)]
enum Variant {
    Plain,
    Process,
    Realtime,
}

impl Variant {
    const ALL: [Self; 3] = [Self::Plain, Self::Process, Self::Realtime];

    fn allows(self, kind: Kind) -> bool {
        match self {
            Self::Plain => kind != Kind::Process && kind != Kind::Realtime,
            Self::Process => kind != Kind::Realtime,
            Self::Realtime => true,
        }
    }

    const fn required_kind(self) -> Option<Kind> {
        match self {
            Self::Plain => None,
            Self::Process => Some(Kind::Process),
            Self::Realtime => Some(Kind::Realtime),
        }
    }

    fn matches(self, cycle: &[Kind]) -> bool {
        let has_required_edge = self.required_kind().is_none_or(|kind| cycle.contains(&kind));
        has_required_edge && cycle.iter().all(|kind| self.allows(*kind))
    }
}

/// The anomalies of a component: for each class, the first variant that occurs.
fn classify(edges: &[Edge], cycles: &[Vec<Kind>]) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    for class in Class::ALL {
        for (index, variant) in Variant::ALL.into_iter().enumerate() {
            let mut occurs = cycles.iter().any(|cycle| class.matches(cycle) && variant.matches(cycle));

            // G-nonadjacent may also be a closed walk, unless G-single occurs in this or an earlier variant.
            let has_single =
                Class::GSingle.anomalies()[..=index].iter().any(|single| anomalies.contains(single));
            if class == Class::GNonadjacent && !has_single {
                occurs |= has_nonadjacent_walk(edges, variant);
            }

            if occurs {
                anomalies.push(class.anomalies()[index]);
                break;
            }
        }
    }
    anomalies
}

/// The state of a walk that begins with an rw edge.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Walk {
    end: usize,
    is_after_rw: bool,
    has_second_rw: bool,
    has_required_edge: bool,
}

/// Whether there is a closed walk with several rw edges, of which no two are adjacent. It may pass
/// transactions twice.
fn has_nonadjacent_walk(edges: &[Edge], variant: Variant) -> bool {
    edges.iter().filter(|edge| edge.kind == Kind::Rw).any(|first_edge| {
        let has_required_edge = variant.required_kind().is_none();
        let start = Walk { end: first_edge.to, is_after_rw: true, has_second_rw: false, has_required_edge };
        let mut visited = BTreeSet::from([start]);
        let mut stack = vec![start];

        while let Some(walk) = stack.pop() {
            let is_closed = walk.end == first_edge.from;
            if is_closed && !walk.is_after_rw && walk.has_second_rw && walk.has_required_edge {
                return true;
            }
            for edge in edges.iter().filter(|edge| edge.from == walk.end && variant.allows(edge.kind)) {
                let is_rw = edge.kind == Kind::Rw;
                if is_rw && walk.is_after_rw {
                    continue;
                }
                let longer = Walk {
                    end: edge.to,
                    is_after_rw: is_rw,
                    has_second_rw: walk.has_second_rw || is_rw,
                    has_required_edge: walk.has_required_edge || variant.required_kind() == Some(edge.kind),
                };
                if visited.insert(longer) {
                    stack.push(longer);
                }
            }
        }
        false
    })
}

/// Describes the register checker's error, if it disagrees with the definitions or the brute-force oracles.
pub(super) fn register_discrepancy(history: &Registers, options: Options) -> Option<&'static str> {
    let report = check_rw_register(history, options).unwrap();
    assert_eq!(report, check_rw_register(history, options).unwrap(), "the checker is not deterministic");
    assert!(!report.is_truncated);

    let analysis = Analysis::new(history, options);
    let anomalies: BTreeSet<Anomaly> = report.anomalies().into_iter().collect();
    if let Some(extra) = anomalies.difference(&analysis.anomalies).next() {
        return Some(if is_cycle(*extra) {
            "definitions: a false cycle"
        } else {
            "definitions: a false anomaly"
        });
    }

    // The checker may omit G-nonadjacent if that changes no verdict, as in a component that also has
    // G-single.
    let may_be_omitted = |anomaly: Anomaly| {
        Class::GNonadjacent.anomalies().contains(&anomaly) && analysis.violated() == report.violated()
    };
    if let Some(missed) = analysis.anomalies.difference(&anomalies).find(|anomaly| !may_be_omitted(**anomaly))
    {
        return Some(if is_cycle(*missed) {
            "definitions: a cycle missed"
        } else {
            "definitions: a missed anomaly"
        });
    }
    if !cycles_are_closed(history, &report, writes, reads) {
        return Some("an invalid cycle");
    }

    // The brute-force oracles make no assumptions about keys.
    if options.sequential_keys || options.linearizable_keys {
        return None;
    }
    let are_outcomes_known = history.transactions().iter().all(|txn| txn.status != Status::Unknown);
    oracle_discrepancy(history, &report, analysis.is_version_order_total && are_outcomes_known)
}

fn is_cycle(anomaly: Anomaly) -> bool {
    anomaly >= Anomaly::G0
}

fn writes(ops: &[RegisterOp<u8, u32>], key: u8, value: u32) -> bool {
    ops.contains(&RegisterOp::Write(key, value))
}

/// Whether the operations read the key, and get this value if one is given.
fn reads(ops: &[RegisterOp<u8, u32>], key: u8, value: Option<u32>) -> bool {
    ops.iter().any(
        |op| matches!(op, RegisterOp::Read(op_key, read) if *op_key == key && (value.is_none() || *read == value)),
    )
}
