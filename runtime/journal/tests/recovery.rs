//! Recovery from a checkpoint whose checksums are valid, but whose records are very large or cannot be decoded.

use std::{convert::Infallible, fs, path::Path};

use bytes::Bytes;
use quorate_journal::{
    Codec, Journal, JournalFolderError, Limits, NodeId, OpenError, Postcard, ReadOnlyFolder, Seed, Time,
};
use quorate_quorum::Voters;
use quorate_raft::{Builder, Config, RaftNode, Record, RecoverError};

use super::{
    read_only::{open, write},
    text::{Node, Text},
};

/// Writes a variant that `Record` does not have.
struct UnknownVariant;

impl Codec<Record> for UnknownVariant {
    type Error = Infallible;

    fn encode(_: &Record, buffer: &mut Vec<u8>) -> Result<(), Infallible> {
        buffer.push(127);
        Ok(())
    }

    fn decode(_: &Bytes) -> Result<Record, Infallible> {
        panic!("this codec only writes")
    }
}

fn start(data: &Path) -> Result<(RaftNode, Journal), OpenError<RecoverError>> {
    let config = Config::new(NodeId(1), Voters::majority([NodeId(1)]).unwrap());
    let recover = |image| Builder::from(config).start(image, Seed::from_parts(0, 0), Time::ZERO);
    let (raft, journal, _) =
        Journal::open::<RaftNode, Postcard>(open(data).unwrap(), Limits::default(), recover, |_| {})?;
    Ok((raft, journal))
}

fn write_undecodable_checkpoint(data: &Path) {
    write(data, &[1]);
    let (raft, mut journal) = start(data).unwrap();
    journal.request_checkpoint();
    journal.checkpoint_if_due::<_, UnknownVariant>(&raft);
    journal.finish().unwrap();
}

/// Also checks that the failed start leaves the checkpoint and the WAL as they are.
fn start_error(data: &Path) -> OpenError<RecoverError> {
    let contents = || ["CURRENT", "checkpoint-1", "journal-1"].map(|name| fs::read(data.join(name)).ok());
    let before = contents();
    let Err(error) = start(data) else { panic!("the node has started") };
    assert_eq!(contents(), before);
    error
}

#[test]
pub(crate) fn an_undecodable_checkpoint_prevents_the_start() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path();
    write_undecodable_checkpoint(data);

    let error = start_error(data);
    assert!(matches!(&error, OpenError::Record { path, .. } if path.ends_with("checkpoint-1")), "{error}");

    let image = ReadOnlyFolder::open(data).unwrap().unwrap().read_image::<RaftNode, Postcard>();
    assert!(matches!(image, Err(OpenError::Record { .. })));
}

#[test]
fn a_corrupt_or_missing_segment_is_reported_before_an_undecodable_checkpoint() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path();
    write_undecodable_checkpoint(data);

    fs::write(data.join("journal-1"), [1; 100]).unwrap();
    let error = start_error(data);
    assert!(matches!(error, OpenError::Journal(JournalFolderError::Damaged { .. })), "{error}");

    fs::remove_file(data.join("journal-1")).unwrap();
    let error = start_error(data);
    assert!(matches!(error, OpenError::Journal(JournalFolderError::Missing { .. })), "{error}");
}

/// The leaderless store combines the siblings of a key in this way.
#[test]
pub(crate) fn a_checkpoint_may_combine_records_beyond_their_size_limit() {
    let temporary = tempfile::tempdir().unwrap();
    let data = temporary.path();
    let piece = "x".repeat(Limits::default().record_bytes_max as usize / 2);

    let mut node = Node::open(data, Limits::default()).unwrap();
    node.append(&piece);
    node.append(&piece);
    node.journal.request_checkpoint();
    node.checkpoint_if_due();
    drop(node);
    assert!(!data.join("journal-0").exists());

    let text = piece.repeat(2);
    assert!(Node::open(data, Limits::default()).unwrap().text() == text);

    let folder = ReadOnlyFolder::open(data).unwrap().unwrap();
    let (pieces, dropped) = folder.read_image::<Text, Postcard>().unwrap();
    assert!(pieces == [text]);
    assert_eq!(dropped, None);
}
