//! Preallocated WAL files, and what a power failure leaves of them.
#![allow(clippy::cast_possible_truncation, reason = "the files are short")]

use std::{
    collections::BTreeSet,
    convert::Infallible,
    fs,
    path::Path,
    sync::mpsc::{self, Receiver},
};

use quorate_journal::{
    Bytes, Codec, Folder, Identity, Journal, JournalFolderError, Limits, NodeId, OpenError, ReadOnlyFolder,
    Recovery, Report, Seed, Ticket, Time,
};
use quorate_machine::Rng;
use quorate_quorum::Voters;
use quorate_raft::{Builder, Config, RaftNode, Record, RecoverError, Term};

const SECTOR_BYTES: usize = 512;
/// A record's term is its position in the WAL, plus this for each earlier start.
const TERMS_PER_START: u64 = 1_000;
/// The lengths that records are padded with, in turn. Their number divides `TERMS_PER_START`.
const PADDING_BYTES: [usize; 5] = [30, 700, 100, 1_500, 1];

/// Pads a vote to a length that depends only on its position. So a record ends exactly where the one that it
/// replaces did, and the stale frame after it would be the next in sequence.
struct Padded;

impl Codec<Record> for Padded {
    type Error = Infallible;

    fn encode(record: &Record, buffer: &mut Vec<u8>) -> Result<(), Infallible> {
        let term = if let Record::Vote { term, .. } = record { term.0 } else { 0 };
        buffer.extend(term.to_le_bytes());
        buffer.extend(vec![0xAA; PADDING_BYTES[term as usize % PADDING_BYTES.len()]]);
        Ok(())
    }

    fn decode(bytes: &Bytes) -> Result<Record, Infallible> {
        Ok(Record::Vote { term: Term(u64::from_le_bytes(bytes[..8].try_into().unwrap())), vote: None })
    }
}

struct Node {
    raft: RaftNode,
    journal: Journal,
    recovery: Recovery,
    /// The term of the last record that was recovered.
    term: u64,
    progressed: Receiver<()>,
}

impl Node {
    fn open(data: &Path) -> Result<Self, OpenError<RecoverError>> {
        let folder = Folder::open(data, Identity { cluster: "test".into(), node: NodeId(1) }).unwrap();
        let config = Config::new(NodeId(1), Voters::majority([NodeId(1)]).unwrap());
        let mut term = 0;
        let (notify, progressed) = mpsc::channel();
        let recover = |image: quorate_raft::Image| {
            term = image.term.0;
            Builder::from(config).start(image, Seed::from_parts(0, 0), Time::ZERO)
        };

        let inherit_mutant = crate::inherit_mutant();
        let observe = move |report: Report<'_>| {
            inherit_mutant();
            if matches!(report, Report::Progress) {
                let _ = notify.send(());
            }
        };

        let (raft, journal, recovery) =
            Journal::open::<RaftNode, Padded>(folder, Limits::default(), recover, observe)?;
        Ok(Self { raft, journal, recovery, term, progressed })
    }

    /// Writes a record, and waits until it is synced.
    fn write_synced(&mut self, term: u64) {
        self.write(term, Some(Ticket(term)));
    }

    /// Writes a record, and waits until it is in the file.
    fn write_unsynced(&mut self, term: u64) {
        self.write(term, None);
    }

    fn write(&mut self, term: u64, ticket: Option<Ticket>) {
        let record = Record::Vote { term: Term(term), vote: None };
        self.journal.persist::<_, Padded>(ticket, record).unwrap();
        self.journal.flush();
        self.progressed.recv().unwrap();
        assert_eq!(self.journal.progress().unwrap().is_some(), ticket.is_some());
    }
}

/// Stops the node, and removes the evidence that it has stopped cleanly.
fn crash(node: Node, data: &Path) {
    let marker = fs::read(data.join("CURRENT")).unwrap();
    drop(node);
    fs::write(data.join("CURRENT"), marker).unwrap();
}

/// The file after a power failure during the sync that would have turned `synced` into `written`. It has the
/// length of either or one in between, and each sector of either.
fn interrupted(synced: &[u8], written: &[u8], rng: &mut Rng) -> Vec<u8> {
    let mut file = synced.to_vec();
    file.resize(written.len(), 0);
    let surviving_quarters = rng.below(5);

    for (old, new) in file.chunks_mut(SECTOR_BYTES).zip(written.chunks(SECTOR_BYTES)) {
        if rng.below(4) < surviving_quarters {
            old.copy_from_slice(new);
        }
    }

    let between = synced.len() + rng.below((written.len() - synced.len()) as u64 + 1) as usize;
    file.truncate([synced.len(), between, written.len()][rng.below(3) as usize]);
    file
}

#[test]
pub(crate) fn any_unsynced_sectors_may_survive() {
    // The mutants' tests include this file, and do not depend on `quorate_sim`.
    let is_full = std::env::var("QUORATE_TEST_DEPTH").is_ok_and(|depth| depth == "full");
    let seeds = if is_full { 12 } else { 2 };
    let mut frames_after_a_hole = 0;
    for seed in 0..seeds {
        let temporary = tempfile::tempdir().unwrap();
        let rng = &mut Rng::new(seed);
        let data = temporary.path();
        let wal = temporary.path().join("journal-0");
        let mut terms = Vec::new();
        let mut acknowledged = 0;
        let mut torn_bytes = 0;
        for start in 0..12 {
            let mut node = Node::open(data).unwrap();
            let recovered = node.recovery.records as usize;
            assert!((acknowledged..=terms.len()).contains(&recovered), "seed {seed}, start {start}");

            terms.truncate(recovered);
            assert_eq!(node.term, terms.last().map_or(0, |term| *term));
            assert_eq!(node.recovery.torn_bytes, torn_bytes);

            // Write a few batches. The power fails during the sync of the last one.
            let mut synced = Vec::new();
            let mut written = fs::read(&wal).unwrap();
            for _ in 0..=rng.below(3) {
                acknowledged = terms.len();
                for writes_left in (0..=rng.below(6)).rev() {
                    let term = start * TERMS_PER_START + terms.len() as u64 + 1;
                    terms.push(term);
                    if writes_left == 0 {
                        node.write_synced(term);
                    } else {
                        node.write_unsynced(term);
                    }
                }
                synced = std::mem::replace(&mut written, fs::read(&wal).unwrap());
            }

            crash(node, data);
            let file = interrupted(&synced, &written, rng);
            fs::write(&wal, &file).unwrap();

            let folder = ReadOnlyFolder::open(data).unwrap().unwrap();
            let (_, dropped) = folder.read_image::<RaftNode, Padded>().unwrap();
            if file == synced || file == written {
                assert!(dropped.is_none(), "seed {seed}: {dropped:?}");
            }

            torn_bytes = dropped.as_ref().map_or(0, |dropped| dropped.bytes);
            frames_after_a_hole += dropped.map_or(0, |dropped| dropped.intact_records);
        }
    }

    assert!(!is_full || frames_after_a_hole > 10, "{frames_after_a_hole}");
}

#[test]
pub(crate) fn zeros_in_place_of_synced_records_are_reported() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path();
    let wal = temporary.path().join("journal-0");

    let mut node = Node::open(data).unwrap();
    for term in 1..=9 {
        node.write_synced(term);
    }

    let last_frame_offset = node.journal.journal_bytes() as usize;
    node.write_synced(10);
    let crashed = fs::read(&wal).unwrap();
    crash(node, data);

    let closed = fs::read(&wal).unwrap();

    for sector in 1..last_frame_offset / SECTOR_BYTES {
        let mut file = crashed.clone();
        file[sector * SECTOR_BYTES..][..SECTOR_BYTES].fill(0);
        fs::write(&wal, file).unwrap();
        assert!(matches!(Node::open(data), Err(OpenError::Journal(JournalFolderError::Damaged { .. }))));
    }

    // No later frame proves that the last one was synced, so zeros there count as a torn tail.
    for mut file in [closed.clone(), crashed] {
        file[last_frame_offset..closed.len()].fill(0);
        fs::write(&wal, file).unwrap();
        let recovery = Node::open(data).unwrap().recovery;
        assert_eq!(recovery.records, 9);
        assert_eq!(recovery.torn_bytes, (closed.len() - last_frame_offset) as u64);
    }
}

#[test]
pub(crate) fn small_syncs_rarely_change_the_length() {
    let temporary = tempfile::tempdir().unwrap();
    let mut node = Node::open(temporary.path()).unwrap();
    let mut lengths = BTreeSet::new();
    for term in 1..=100 {
        node.write_synced(term);
        lengths.insert(fs::metadata(temporary.path().join("journal-0")).unwrap().len());
    }

    assert!(lengths.len() <= 6, "{lengths:?}");
    assert!(lengths.last() < Some(&(3 * node.journal.journal_bytes())), "{lengths:?}");
}

#[test]
pub(crate) fn a_finished_segment_has_no_padding() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path().join("data");
    let kept = temporary.path().join("kept");
    let mut node = Node::open(&data).unwrap();
    node.write_synced(1);

    let length = node.journal.journal_bytes();
    // The checkpoint deletes the segment. After a crash before that, it would be read.
    fs::hard_link(data.join("journal-0"), &kept).unwrap();
    node.journal.request_checkpoint();
    node.journal.checkpoint_if_due::<RaftNode, Padded>(&node.raft);
    node.journal.finish().unwrap();
    assert_eq!(fs::metadata(kept).unwrap().len(), length);
}
