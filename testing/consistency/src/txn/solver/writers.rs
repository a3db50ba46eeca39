//! An index of the writers of each key by chain. The writers in one chain have a known order, so a binary
//! search finds the latest one that precedes a moment.

use alloc::vec::Vec;
use core::ops::Range;

use super::{
    chains::{ChainId, Chains},
    moments::{Moments, TxnIndex},
    polygraph::{Version, VersionId},
};
use crate::{
    index::{Groups, IndexVec, indexes, to_u32},
    txn::intern::KeyId,
};

/// A transaction that writes a key. The order of the fields is the sort order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Writer {
    key: KeyId,
    pub(super) chain: ChainId,
    /// The position of the transaction's commit in the chain.
    pub(super) position: u32,
    pub(super) txn: TxnIndex,
    pub(super) version: VersionId,
}

/// All writers, grouped by key and chain.
#[derive(Debug)]
pub(super) struct Writers {
    sorted: Vec<Writer>,
    /// For each key, the chains that write it, in ascending order.
    runs: Groups<KeyId, Run>,
}

/// The part of [`Writers::sorted`] that has the writers of one key in one chain. It is never empty.
#[derive(Debug)]
struct Run {
    chain: ChainId,
    range: Range<u32>,
}

impl Writers {
    pub(super) fn new(
        key_count: usize,
        versions: &IndexVec<VersionId, Version>,
        moments: Moments,
        chains: &Chains,
    ) -> Self {
        let mut sorted = Vec::with_capacity(versions.len());
        for (version, &Version { key, writer, .. }) in versions.enumerate() {
            let commit = moments.commit(writer);
            let chain = chains.chain_of[commit];
            sorted.push(Writer { key, chain, position: chains.position_of[commit], txn: writer, version });
        }
        sorted.sort_unstable();

        let mut chunks =
            sorted.chunk_by(|one, other| one.key == other.key && one.chain == other.chain).peekable();
        let mut runs = Groups::new();
        let mut start = 0;
        for key in indexes::<KeyId>(key_count) {
            while let Some(chunk) = chunks.next_if(|chunk| chunk[0].key == key) {
                let end = start + to_u32(chunk.len());
                runs.items.push(Run { chain: chunk[0].chain, range: start..end });
                start = end;
            }
            runs.end_group();
        }
        Self { sorted, runs }
    }

    /// The writers of a key, as one slice for each chain that has any.
    pub(super) fn by_chain(&self, key: KeyId) -> impl Iterator<Item = &[Writer]> {
        self.runs.of(key).iter().map(|run| self.in_run(run))
    }

    /// The writers of a key in one chain, in their order.
    pub(super) fn in_chain(&self, key: KeyId, chain: ChainId) -> &[Writer] {
        let runs = self.runs.of(key);
        match runs.binary_search_by_key(&chain, |run| run.chain) {
            Ok(index) => self.in_run(&runs[index]),
            Err(_) => &[],
        }
    }

    fn in_run(&self, run: &Run) -> &[Writer] {
        &self.sorted[run.range.start as usize..run.range.end as usize]
    }
}

/// The latest of a chain's writers that commits within the first `prefix_len` moments of the chain.
pub(super) fn latest_in_prefix(writers: &[Writer], prefix_len: u32) -> Option<&Writer> {
    let count = writers.partition_point(|writer| writer.position < prefix_len);
    writers[..count].last()
}
