//! Finds the anomalies of lists that are not cycles of dependencies (Elle, §4.3 and §6.1).

use core::hash::Hash;

use super::{
    anomaly::Anomaly,
    append::{CommittedRead, Lists},
    history::{History, ListOp, TxnId},
    intern::{KeyId, WriteId},
    report::{Evidence, Findings},
};
use crate::index::IndexVec;

pub(super) fn find<K: Clone + Hash + Eq, V: Clone + Hash + Eq>(
    lists: &Lists<'_, K, V>,
    history: &History<ListOp<K, V>>,
    findings: &mut Findings<'_, K, V>,
) {
    let mut checker = Checker { lists, history, findings };
    checker.check_internal_consistency();
    checker.find_future_reads();
    checker.find_incompatible_reads();
    checker.find_reordered_appends();
    checker.find_garbage_and_duplicates();
    checker.find_intermediate_reads();
    checker.find_dirty_updates();
    checker.find_aborted_reads();
    checker.find_lost_updates();
}

struct Checker<'a, 'h, 'f, K, V> {
    lists: &'a Lists<'h, K, V>,
    history: &'h History<ListOp<K, V>>,
    findings: &'a mut Findings<'f, K, V>,
}

impl<'h, K: Clone + Hash + Eq, V: Clone + Hash + Eq> Checker<'_, 'h, '_, K, V> {
    /// Reports a read. `value` is the wrong value in it, and `writer` the transaction that appended that
    /// value.
    fn report(
        &mut self,
        anomaly: Anomaly,
        read: &CommittedRead<'_, V>,
        value: Option<&V>,
        writer: Option<TxnId>,
    ) {
        let key = self.findings.key(read.key);
        let evidence =
            Evidence::Read { reader: read.txn, op: read.op as usize, key, value: value.cloned(), writer };
        self.findings.add(anomaly, evidence);
    }

    /// A read must end with what its transaction has read from the key and appended since. If the transaction
    /// has read the key before, this must be the whole list.
    fn check_internal_consistency(&mut self) {
        let lists = self.lists;
        for read in lists.reads.iter().filter(|read| !read.is_external) {
            if !self.agrees_with_earlier_ops(read) {
                self.report(Anomaly::Internal, read, None, None);
            }
        }
    }

    fn agrees_with_earlier_ops(&self, read: &CommittedRead<'_, V>) -> bool {
        let read_key = self.lists.interner.keys[read.key];
        let earlier_ops = &self.history.txn(read.txn).ops[..read.op as usize];

        let mut unexplained = read.values;
        for operation in earlier_ops.iter().rev() {
            match operation {
                ListOp::Append(key, value) if key == read_key => match unexplained.split_last() {
                    Some((last, rest)) if last == value => unexplained = rest,
                    _ => return false,
                },
                ListOp::Read(key, values) if key == read_key => return unexplained == values.as_slice(),
                ListOp::Append(..) | ListOp::Read(..) => {}
            }
        }
        true
    }

    /// The values that a transaction appends to the key after this read.
    fn later_appends(&self, read: &CommittedRead<'_, V>) -> impl Iterator<Item = &'h V> + use<'h, K, V> {
        let read_key = self.lists.interner.keys[read.key];
        let later_ops = &self.history.txn(read.txn).ops[read.op as usize..];
        later_ops.iter().filter_map(move |operation| match operation {
            ListOp::Append(key, value) if key == read_key => Some(value),
            ListOp::Append(..) | ListOp::Read(..) => None,
        })
    }

    fn find_future_reads(&mut self) {
        let lists = self.lists;
        for read in lists.reads.iter() {
            for value in self.later_appends(read) {
                if lists.has_read_value(read, value) {
                    self.report(Anomaly::FutureRead, read, Some(value), None);
                }
            }
        }
    }

    /// Each read must be a prefix of the longest read of its key.
    fn find_incompatible_reads(&mut self) {
        let lists = self.lists;
        for read in lists.reads.iter().filter(|read| !read.is_prefix) {
            let Some(longest) = lists.longest_reads[read.key] else { continue };
            let longest = &lists.reads[longest];
            let evidence = Evidence::Reads {
                key: self.findings.key(read.key),
                one: (longest.txn, longest.op as usize),
                other: (read.txn, read.op as usize),
            };
            self.findings.add(Anomaly::IncompatibleOrder, evidence);
        }
    }

    /// A read that has an append must have the same transaction's previous append to the key before it.
    fn find_reordered_appends(&mut self) {
        let lists = self.lists;
        for append in lists.appends.iter() {
            let (Some(position), Some(previous)) = (append.position, append.previous) else { continue };
            let previous = &lists.appends[previous];
            if previous.position.is_none_or(|previous_position| previous_position > position) {
                let evidence = Evidence::Appends {
                    txn: append.txn,
                    key: self.findings.key(append.key),
                    one: previous.value.clone(),
                    other: append.value.clone(),
                };
                self.findings.add(Anomaly::IncompatibleOrder, evidence);
            }
        }
    }

    /// Finds values that were never appended, or that occur twice in a read. The longest read of a key stands
    /// for all its prefixes.
    fn find_garbage_and_duplicates(&mut self) {
        let lists = self.lists;
        let mut last_read_of: IndexVec<WriteId, _> = IndexVec::filled(None, lists.appends.len());
        for (id, read) in lists.reads.enumerate() {
            if read.is_prefix && lists.longest_reads[read.key] != Some(id) {
                continue;
            }

            for value in read.values {
                let Some(append) = lists.interner.find_write(read.key, value) else {
                    self.report(Anomaly::GarbageRead, read, Some(value), None);
                    continue;
                };
                if last_read_of[append] == Some(id) {
                    self.report(
                        Anomaly::DuplicateElements,
                        read,
                        Some(value),
                        Some(lists.appends[append].txn),
                    );
                }
                last_read_of[append] = Some(id);
            }
        }
    }

    /// Finds reads that end with an append after which its transaction appended to the key again (G1b).
    fn find_intermediate_reads(&mut self) {
        let lists = self.lists;
        for read in lists.reads.iter() {
            let Some(last) = lists.last_append_of(read) else { continue };
            let last = &lists.appends[last];
            if !last.is_final && last.txn != read.txn {
                self.report(Anomaly::G1b, read, Some(last.value), Some(last.txn));
            }
        }
    }

    /// Finds transactions that appended directly after an aborted one.
    fn find_dirty_updates(&mut self) {
        let lists = self.lists;
        for key in lists.interner.keys.indexes() {
            let mut aborted = None;
            for append in lists.append_order(key).iter().flatten() {
                let txn = lists.appends[*append].txn;
                if self.history.is_aborted(txn) {
                    aborted = Some(txn);
                } else if let Some(aborted) = aborted.take() {
                    self.findings.add_updates(Anomaly::DirtyUpdate, key, aborted, txn);
                }
            }
        }
    }

    /// Finds the first value of an aborted transaction in each read (G1a).
    fn find_aborted_reads(&mut self) {
        let lists = self.lists;
        let history = self.history;
        let is_aborted = |append: Option<WriteId>| {
            append.is_some_and(|append| history.is_aborted(lists.appends[append].txn))
        };

        let first_aborted_in = |key| lists.append_order(key).iter().copied().position(is_aborted);
        let first_aborted: IndexVec<KeyId, Option<usize>> =
            lists.interner.keys.indexes().map(first_aborted_in).collect();

        for read in lists.reads.iter() {
            let value = if read.is_prefix {
                first_aborted[read.key].and_then(|index| read.values.get(index))
            } else {
                read.values.iter().find(|value| is_aborted(lists.interner.find_write(read.key, value)))
            };
            let Some(value) = value else { continue };

            let writer = lists.interner.find_write(read.key, value).map(|append| lists.appends[append].txn);
            self.report(Anomaly::G1a, read, Some(value), writer);
        }
    }

    /// Finds committed transactions that read the same version of a key and then appended to it.
    fn find_lost_updates(&mut self) {
        let lists = self.lists;
        let mut first_updaters = IndexVec::filled(None, lists.next_appends.len());
        for read in lists.reads.iter().filter(|read| read.is_external && read.is_prefix) {
            if self.later_appends(read).next().is_none() {
                continue;
            }

            let version = lists.version(read.key, read.values.len());
            match first_updaters[version] {
                None => first_updaters[version] = Some(read.txn),
                Some(first) => self.findings.add_updates(Anomaly::LostUpdate, read.key, first, read.txn),
            }
        }
    }
}
