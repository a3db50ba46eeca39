//! Finds all dependencies and anomalies of transactions on registers, directly by the definitions and one
//! pair at a time.

use std::collections::BTreeSet;

use quorate_consistency::txn::{Anomaly, Models, Options, RegisterOp, Status, check_rw_register};

use super::common::txn::{Registers, cycles_are_closed, oracle_discrepancy};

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

type Edge = (usize, usize, Kind);

/// A history with its dependencies and anomalies.
struct Analysis<'a> {
    history: &'a Registers,
    options: Options,
    edges: BTreeSet<Edge>,
    anomalies: BTreeSet<Anomaly>,
    /// Whether the order of all versions is known for every key.
    is_total: bool,
}

impl<'a> Analysis<'a> {
    fn new(history: &'a Registers, options: Options) -> Self {
        let edges = BTreeSet::new();
        let anomalies = BTreeSet::new();
        let mut analysis = Self { history, options, edges, anomalies, is_total: true };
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

    fn has_committed(&self, txn: usize) -> bool {
        let is_seen = |reader: usize| {
            self.has_status(reader, Status::Committed)
                && self.ops(reader).iter().any(|op| match op {
                    RegisterOp::Read(key, Some(value)) => self.writer(*key, *value) == Some(txn),
                    _ => false,
                })
        };
        self.has_status(txn, Status::Committed)
            || self.has_status(txn, Status::Unknown) && self.txns().any(is_seen)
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

    fn check_reads(&mut self) {
        for txn in self.txns() {
            if !self.has_status(txn, Status::Committed) {
                continue;
            }
            for (op_index, op) in self.ops(txn).iter().enumerate() {
                let RegisterOp::Read(key, value) = op else { continue };
                let before = self.ops(txn)[..op_index].iter().rfind(|op| key_of(op) == *key);
                let expected = match before {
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

    /// The first and the last version of a key that a transaction used.
    fn versions_used(&self, txn: usize, key: u8) -> Option<(Version, Version)> {
        let is_real = |version: &Version| version.is_none_or(|writer| self.has_committed(writer));
        let seen = self.version_read(txn, key).filter(is_real);
        let own = (!self.writes(txn, key).is_empty()).then_some(Some(txn));
        self.has_committed(txn).then_some((seen.or(own)?, own.or(seen)?))
    }

    /// The pairs of versions whose order is known directly.
    fn version_edges(&self, key: u8) -> BTreeSet<(Version, Version)> {
        let mut version_edges = BTreeSet::new();
        let committed: Vec<usize> = self.txns().filter(|txn| self.has_committed(*txn)).collect();
        for txn in committed.iter().copied().filter(|txn| !self.writes(*txn, key).is_empty()) {
            version_edges.insert((None, Some(txn)));
            version_edges.extend(self.version_read(txn, key).map(|seen| (seen, Some(txn))));
        }

        let follows = |one: usize, other: usize| match self.options {
            Options { linearizable_keys: true, .. } => self.ended_before(one, other),
            Options { sequential_keys: true, .. } => self.in_session(one, other),
            _ => false,
        };

        let users: Vec<usize> =
            committed.into_iter().filter(|txn| self.versions_used(*txn, key).is_some()).collect();
        for one in &users {
            for other in users.iter().filter(|other| follows(*one, **other)) {
                if users.iter().any(|third| follows(*one, *third) && follows(*third, *other)) {
                    continue;
                }
                version_edges.insert((
                    self.versions_used(*one, key).unwrap().1,
                    self.versions_used(*other, key).unwrap().0,
                ));
            }
        }
        version_edges.retain(|(one, other)| one != other);
        version_edges
    }

    /// Finds the dependencies and the anomalies on one key.
    fn check_key(&mut self, key: u8) {
        let mut version_edges = self.version_edges(key);
        let all = transitive_closure(&version_edges);
        if all.iter().any(|(one, other)| one == other) {
            self.anomalies.insert(Anomaly::CyclicVersions);
        }
        version_edges.retain(|(one, other)| !all.contains(&(*other, *one)));
        let before = transitive_closure(&version_edges);
        let next: Vec<(Version, usize)> = before
            .iter()
            .filter(|(one, other)| !before.iter().any(|(a, b)| a == one && before.contains(&(*b, *other))))
            .filter_map(|(one, other)| Some((*one, (*other)?)))
            .collect();
        let committed: Vec<usize> = self.txns().filter(|txn| self.has_committed(*txn)).collect();
        for (one, other) in &next {
            if let Some(one) = one.filter(|one| self.has_committed(*one)) {
                self.edges.insert((one, *other, Kind::Ww));
            }
        }

        let mut updated = BTreeSet::new();
        for txn in committed.iter().copied() {
            let Some(seen) = self.version_read(txn, key) else { continue };
            if let Some(writer) = seen.filter(|writer| !self.has_status(*writer, Status::Aborted)) {
                self.edges.insert((writer, txn, Kind::Wr));
            }
            let after = next.iter().filter(|(one, other)| *one == seen && *other != txn);
            self.edges.extend(after.map(|(_, other)| (txn, *other, Kind::Rw)));
            if self.writes(txn, key).is_empty() {
                continue;
            }
            if !updated.insert(seen) {
                self.anomalies.insert(Anomaly::LostUpdate);
            }
            if seen.is_some_and(|writer| self.has_status(writer, Status::Aborted)) {
                self.anomalies.insert(Anomaly::DirtyUpdate);
            }
        }

        let writers = committed.iter().filter(|txn| !self.writes(**txn, key).is_empty());
        let writers: Vec<Version> = writers.map(|txn| Some(*txn)).chain([None]).collect();
        self.is_total &= writers.iter().all(|one| {
            writers.iter().all(|other| {
                one == other || before.contains(&(*one, *other)) || before.contains(&(*other, *one))
            })
        });
    }

    fn add_order_edges(&mut self) {
        let committed: Vec<usize> = self.txns().filter(|txn| self.has_committed(*txn)).collect();
        for one in &committed {
            for other in &committed {
                let next = |follows: &dyn Fn(usize, usize) -> bool| {
                    follows(*one, *other)
                        && !committed.iter().any(|third| follows(*one, *third) && follows(*third, *other))
                };
                if next(&|one, other| self.in_session(one, other)) {
                    self.edges.insert((*one, *other, Kind::Process));
                }
                if next(&|one, other| self.ended_before(one, other)) {
                    self.edges.insert((*one, *other, Kind::Realtime));
                }
            }
        }
    }

    /// Classifies the cycles of each strongly connected component.
    fn classify_cycles(&mut self) {
        let reach = transitive_closure(&self.edges.iter().map(|(from, to, _)| (*from, *to)).collect());
        let mut remaining: BTreeSet<usize> =
            self.txns().filter(|txn| reach.contains(&(*txn, *txn))).collect();
        while let Some(first) = remaining.first().copied() {
            let component: BTreeSet<usize> = remaining
                .iter()
                .copied()
                .filter(|txn| reach.contains(&(first, *txn)) && reach.contains(&(*txn, first)))
                .collect();
            remaining.retain(|txn| !component.contains(txn));
            let inside =
                self.edges.iter().filter(|(from, to, _)| component.contains(from) && component.contains(to));
            let edges: Vec<Edge> = inside.copied().collect();
            let mut walks = Vec::new();
            for start in &component {
                simple_cycles(&edges, *start, &mut vec![], &mut walks);
            }
            self.anomalies.extend(classify(&edges, &walks));
        }
    }
}

fn key_of(op: &RegisterOp<u8, u32>) -> u8 {
    let (RegisterOp::Read(key, _) | RegisterOp::Write(key, _)) = op;
    *key
}

fn transitive_closure<T: Copy + Ord>(pairs: &BTreeSet<(T, T)>) -> BTreeSet<(T, T)> {
    let mut all = pairs.clone();
    loop {
        let more: Vec<(T, T)> = all
            .iter()
            .flat_map(|(a, b)| all.iter().filter(move |(c, _)| b == c).map(move |(_, d)| (*a, *d)))
            .filter(|pair| !all.contains(pair))
            .collect();
        if more.is_empty() {
            return all;
        }
        all.extend(more);
    }
}

/// All cycles that start at `start`, pass no transaction twice, and have no smaller transaction.
fn simple_cycles(edges: &[Edge], start: usize, walk: &mut Vec<Edge>, found: &mut Vec<Vec<Kind>>) {
    let txn = walk.last().map_or(start, |(_, to, _)| *to);
    for edge in edges.iter().filter(|(from, to, _)| *from == txn && *to >= start) {
        if edge.1 == start {
            found.push(walk.iter().chain([edge]).map(|(.., kind)| *kind).collect());
        } else if walk.iter().all(|(_, to, _)| *to != edge.1) {
            walk.push(*edge);
            simple_cycles(edges, start, walk, found);
            walk.pop();
        }
    }
}

/// The additional edges of each variant, and the one that it needs.
const VARIANTS: [(&[Kind], Option<Kind>); 3] = [
    (&[], None),
    (&[Kind::Process], Some(Kind::Process)),
    (&[Kind::Process, Kind::Realtime], Some(Kind::Realtime)),
];

const CLASSES: [[Anomaly; 3]; 5] = {
    use Anomaly as A;
    [
        [A::G0, A::G0Process, A::G0Realtime],
        [A::G1c, A::G1cProcess, A::G1cRealtime],
        [A::GSingle, A::GSingleProcess, A::GSingleRealtime],
        [A::GNonadjacent, A::GNonadjacentProcess, A::GNonadjacentRealtime],
        [A::G2Item, A::G2ItemProcess, A::G2ItemRealtime],
    ]
};

fn is_of_class(class: usize, walk: &[Kind]) -> bool {
    let count = |kind: Kind| walk.iter().filter(|one| **one == kind).count();
    let next = walk.iter().cycle().skip(1);
    let is_adjacent = walk.iter().zip(next).any(|(one, next)| *one == Kind::Rw && *next == Kind::Rw);
    match class {
        0 => count(Kind::Ww) > 0 && count(Kind::Wr) + count(Kind::Rw) == 0,
        1 => count(Kind::Wr) > 0 && count(Kind::Rw) == 0,
        2 => count(Kind::Rw) == 1,
        3 => count(Kind::Rw) > 1 && !is_adjacent,
        _ => count(Kind::Rw) > 1 && is_adjacent,
    }
}

/// The anomalies of a component: for each class, the first variant that occurs.
fn classify(edges: &[Edge], walks: &[Vec<Kind>]) -> Vec<Anomaly> {
    let mut names = Vec::new();
    let is_allowed = |kind: &Kind, variant: usize| *kind <= Kind::Rw || VARIANTS[variant].0.contains(kind);
    let needs = |variant: usize, walk: &[Kind]| VARIANTS[variant].1.is_none_or(|kind| walk.contains(&kind));
    for (class, anomalies) in CLASSES.into_iter().enumerate() {
        let first = (0..3).find(|variant| {
            let is_single_shown = CLASSES[2][..=*variant].iter().any(|anomaly| names.contains(anomaly));
            let is_simple = walks.iter().any(|walk| {
                is_of_class(class, walk)
                    && walk.iter().all(|kind| is_allowed(kind, *variant))
                    && needs(*variant, walk)
            });
            let allowed = edges.iter().filter(|(.., kind)| is_allowed(kind, *variant)).copied();
            is_simple
                || class == 3 && !is_single_shown && nonadjacent_walk(&allowed.collect::<Vec<_>>(), *variant)
        });
        names.extend(first.map(|variant| anomalies[variant]));
    }
    names
}

/// Whether there is a closed walk with two rw edges that are not adjacent. It may pass transactions twice.
fn nonadjacent_walk(edges: &[Edge], variant: usize) -> bool {
    edges.iter().filter(|(.., kind)| *kind == Kind::Rw).any(|(start, to, _)| {
        let mut seen = BTreeSet::from([(*to, true, false, VARIANTS[variant].1.is_none())]);
        let mut waiting: Vec<_> = seen.iter().copied().collect();
        while let Some((txn, is_after_rw, is_second, has_order_edge)) = waiting.pop() {
            if txn == *start && !is_after_rw && is_second && has_order_edge {
                return true;
            }
            for (_, to, kind) in edges.iter().filter(|(from, ..)| *from == txn) {
                let is_rw = *kind == Kind::Rw;
                let next =
                    (*to, is_rw, is_second || is_rw, has_order_edge || VARIANTS[variant].1 == Some(*kind));
                if !(is_rw && is_after_rw) && seen.insert(next) {
                    waiting.push(next);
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

    // A component with a cycle that has one rw edge may also have one with several, which only a longer walk
    // shows.
    let is_extra =
        |anomaly: Anomaly| CLASSES[3].contains(&anomaly) && analysis.violated() == report.violated();
    if let Some(missed) = analysis.anomalies.difference(&anomalies).find(|anomaly| !is_extra(**anomaly)) {
        return Some(if is_cycle(*missed) {
            "definitions: a cycle missed"
        } else {
            "definitions: a missed anomaly"
        });
    }
    if !cycles_are_closed(history, &report, writes, reads) {
        return Some("an invalid cycle");
    }
    if options.sequential_keys || options.linearizable_keys {
        return None;
    }
    let is_known = history.transactions().iter().all(|txn| txn.status != Status::Unknown);
    oracle_discrepancy(history, &report, analysis.is_total && is_known)
}

fn is_cycle(anomaly: Anomaly) -> bool {
    anomaly >= Anomaly::G0
}

fn writes(ops: &[RegisterOp<u8, u32>], key: u8, value: u32) -> bool {
    ops.contains(&RegisterOp::Write(key, value))
}

fn reads(ops: &[RegisterOp<u8, u32>], key: u8, value: Option<u32>) -> bool {
    ops.iter().any(
        |op| matches!(op, RegisterOp::Read(op_key, read) if *op_key == key && (value.is_none() || *read == value)),
    )
}
