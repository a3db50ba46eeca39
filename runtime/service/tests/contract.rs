//! Persistent state machines with bugs: what `check_contract` finds, and what a running node reports.
#![expect(clippy::wildcard_enum_match_arm, reason = "each method has only some of the bugs")]

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate_service::{
    Batch, Broken, Config, ContractError, Ended, Error, Metadata, Node, Persistent, PersistentStateMachine,
    Replies, Rows, block_on, check_contract,
};
use quorate_sim::ports::free_addresses;
use serde::{Deserialize, Serialize};

use crate::{common::name, kinds::start_database};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Bug {
    // The first four variants are correct implementations.
    None,
    SyncsEachBatch,
    RepliesWithIndex,
    InstallFailsSnapshots,

    IgnoresName,
    NeverEmpty,
    AlwaysEmpty,
    MetadataCountsAsData,
    KeepsFirstMetadata,
    DropsOtherMetadata,
    SyncsNothing,
    SyncsOnlyData,
    WritesDataThrough,
    WritesMetadataThrough,
    LocalReply,
    LocalData,
    ReadsBeforeBatch,
    BadReply,
    BadRow,
    MisreadReply,
    MisreadRow,
    SnapshotLacksUnsynced,
    InstallKeepsCache,
    InstallKeepsBuffer,
    SnapshotLacksRow,
    SnapshotLacksTotal,
    SnapshotStartsLate,
    SnapshotPagesLiveData,
    InstallEndsSnapshots,
    InstallSkipsSession,
    InstallIsNotSynced,
    InstallSyncsOnlyData,
    InstallMerges,
    StagesInPlace,
    RecoversStaged,
    KeepsStaged,
    KeepsStagedOfEarlierProcess,
    PanicsInCommit,
    PanicsInMidBatch,
}

/// A number that cannot be decoded if its value is `None`, and that is misread if its sign is `Plus`.
#[derive(Serialize, Deserialize)]
struct Number {
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "Option::deserialize")]
    value: Option<u64>,
    sign: Sign,
}

impl Number {
    const fn new(value: u64) -> Self {
        Self { value: Some(value), sign: Sign::None }
    }

    const fn undecodable() -> Self {
        Self { value: None, sign: Sign::None }
    }

    const fn misread(value: u64) -> Self {
        Self { value: Some(value), sign: Sign::Plus }
    }
}

/// `Plus` is decoded as `Minus`.
#[derive(Serialize, Deserialize)]
enum Sign {
    None,
    #[serde(rename(serialize = "Minus"))]
    Plus,
    #[serde(rename(serialize = "Plus"))]
    Minus,
}

#[derive(Serialize, Deserialize)]
struct Reply(Number);

type Counts = BTreeMap<String, u64>;

#[derive(Clone, Default)]
struct Tables {
    /// The count under the empty name is the total, which only replies show.
    counts: Counts,
    staged: Counts,
    metadata: BTreeMap<u32, Vec<u8>>,
    installs: u64,
}

type Shared = Arc<Mutex<Tables>>;

/// The metadata key of the first session.
const FIRST_SESSION_KEY: u32 = 1;

/// Counts names, and buffers its transactions until `sync`.
struct Db {
    bug: Bug,
    visible: Shared,
    disk: Shared,
    /// A number that differs between databases.
    local: u64,
    has_staged: bool,
    /// The total, as of the last command.
    cached_total: Option<u64>,
}

impl Db {
    fn open(bug: Bug, disk: Shared, local: u64) -> Self {
        let mut tables = disk.lock().unwrap().clone();
        if bug == Bug::RecoversStaged {
            tables.counts.append(&mut tables.staged);
        }

        Self {
            bug,
            visible: Arc::new(Mutex::new(tables)),
            disk,
            local,
            has_staged: false,
            cached_total: None,
        }
    }

    fn read(&self) -> Counts {
        let mut counts = self.visible.lock().unwrap().counts.clone();
        counts.remove("");
        counts
    }

    fn persist_data(&self) {
        let visible = self.visible.lock().unwrap().clone();
        let mut disk = self.disk.lock().unwrap();
        disk.counts = visible.counts;
        disk.staged = visible.staged;
    }

    fn persist_metadata(&self) {
        let metadata = self.visible.lock().unwrap().metadata.clone();
        self.disk.lock().unwrap().metadata = metadata;
    }
}

impl PersistentStateMachine for Db {
    type Command = String;
    type Reply = Reply;
    type Row = (String, Number);
    type Staging = (Bug, Shared);
    type Error = &'static str;

    fn metadata(&self, key: u32) -> Result<Option<Vec<u8>>, Self::Error> {
        Ok(self.visible.lock().unwrap().metadata.get(&key).cloned())
    }

    fn apply(&mut self, batch: Batch<String>) -> Result<Replies<Reply>, Self::Error> {
        let bug = self.bug;
        let mut tables = self.visible.lock().unwrap().clone();
        let before = tables.counts.clone();
        let replies = batch.try_map(|index, name| {
            assert!(name != "poison", "a bug at {index}");
            assert!(bug != Bug::PanicsInMidBatch || tables.counts == before, "a bug at {index}");

            let counts = if bug == Bug::ReadsBeforeBatch { &before } else { &tables.counts };
            let increment = if bug == Bug::LocalData { self.local } else { 1 };
            let new = counts.get(&name).unwrap_or(&0) + increment;
            tables.counts.insert(name, new);

            let total = tables.counts.entry(String::new()).or_default();
            if bug == Bug::InstallKeepsCache {
                *total = self.cached_total.unwrap_or(*total);
            }
            *total += 1;
            self.cached_total = Some(*total);

            let reply = match bug {
                Bug::LocalReply => Number::new(self.local),
                Bug::RepliesWithIndex => Number::new(index),
                Bug::BadReply => Number::undecodable(),
                Bug::MisreadReply => Number::misread(*total),
                _ => Number::new(*total),
            };
            Ok::<_, Self::Error>(Reply(reply))
        })?;
        assert!(bug != Bug::PanicsInCommit || tables.counts.is_empty(), "a bug in the commit");

        if bug == Bug::DropsOtherMetadata {
            tables.metadata.clear();
        }

        for (key, value) in replies.metadata().iter() {
            if bug != Bug::KeepsFirstMetadata || !tables.metadata.contains_key(&key) {
                tables.metadata.insert(key, value.to_vec());
            }
        }

        *self.visible.lock().unwrap() = tables;
        if matches!(bug, Bug::SyncsEachBatch | Bug::WritesDataThrough) {
            self.persist_data();
        }
        if matches!(bug, Bug::SyncsEachBatch | Bug::WritesMetadataThrough) {
            self.persist_metadata();
        }
        Ok(replies)
    }

    fn sync(&mut self) -> Result<(), Self::Error> {
        if self.bug != Bug::SyncsNothing {
            self.persist_data();
        }
        if self.bug != Bug::SyncsOnlyData {
            self.persist_metadata();
        }
        Ok(())
    }

    fn snapshot(&self) -> Result<Rows<Self::Row, Self::Error>, Self::Error> {
        let bug = self.bug;
        let live = Arc::clone(&self.visible);
        let mut source = live.lock().unwrap().clone();
        let mut previous = None::<String>;
        if bug == Bug::SnapshotLacksUnsynced {
            source = self.disk.lock().unwrap().clone();
        }

        let rows = std::iter::from_fn(move || {
            let live = live.lock().unwrap();
            match bug {
                Bug::SnapshotStartsLate if previous.is_none() => source = live.clone(),
                Bug::SnapshotPagesLiveData if previous.is_some() => source = live.clone(),
                Bug::InstallEndsSnapshots if live.installs != source.installs => return None,
                Bug::InstallFailsSnapshots if live.installs != source.installs => {
                    return Some(Err("replaced"));
                }
                _ => {}
            }
            let (name, count) = source.counts.iter().find(|(name, _)| Some(*name) > previous.as_ref())?;
            previous = Some(name.clone());
            let count = match bug {
                Bug::BadRow => Number::undecodable(),
                Bug::MisreadRow => Number::misread(*count),
                _ => Number::new(*count),
            };
            Some(Ok((name.clone(), count)))
        });

        let omitted = match bug {
            Bug::SnapshotLacksRow => Some("b"),
            Bug::SnapshotLacksTotal => Some(""),
            _ => None,
        };
        Ok(Box::new(rows.filter(move |row| !matches!(row, Ok((name, _)) if omitted == Some(name.as_str())))))
    }

    fn is_empty(&self) -> Result<bool, Self::Error> {
        let tables = self.visible.lock().unwrap();
        Ok(match self.bug {
            Bug::NeverEmpty => false,
            Bug::AlwaysEmpty => true,
            Bug::MetadataCountsAsData => tables.metadata.is_empty(),
            _ => tables.counts.is_empty(),
        })
    }

    fn begin_install(&mut self) -> Result<Self::Staging, Self::Error> {
        let keeps_staged = match self.bug {
            Bug::KeepsStaged => true,
            Bug::KeepsStagedOfEarlierProcess => !self.has_staged,
            _ => false,
        };
        self.has_staged = true;

        if !keeps_staged {
            self.visible.lock().unwrap().staged.clear();
        }
        Ok((self.bug, Arc::clone(&self.visible)))
    }

    fn write_chunk((bug, tables): &mut Self::Staging, chunk: Vec<Self::Row>) -> Result<(), Self::Error> {
        let tables = &mut *tables.lock().unwrap();
        tables.staged.extend(chunk.into_iter().map(|(name, count)| (name, count.value.unwrap())));
        if *bug == Bug::StagesInPlace {
            tables.counts.clone_from(&tables.staged);
        }
        Ok(())
    }

    fn finish_install(&mut self, _: Self::Staging, metadata: &Metadata) -> Result<(), Self::Error> {
        let bug = self.bug;
        let mut tables = self.visible.lock().unwrap();
        let mut unsynced = tables.counts.clone();
        unsynced.retain(|name, count| self.disk.lock().unwrap().counts.get(name) != Some(count));
        if bug != Bug::InstallMerges {
            tables.counts.clear();
        }

        let staged = std::mem::take(&mut tables.staged);
        tables.counts.extend(staged);
        if bug == Bug::InstallKeepsBuffer {
            tables.counts.extend(unsynced);
        }

        let stored =
            metadata.iter().filter(|(key, _)| bug != Bug::InstallSkipsSession || *key != FIRST_SESSION_KEY);
        tables.metadata.extend(stored.map(|(key, value)| (key, value.to_vec())));
        tables.installs += 1;
        drop(tables);

        if bug != Bug::InstallIsNotSynced {
            self.persist_data();
        }
        if bug != Bug::InstallSyncsOnlyData {
            self.persist_metadata();
        }
        Ok(())
    }
}

const COMMANDS: &[&str] = &["a", "b", "a", "c", "b", "d"];

fn check(bug: Bug, commands: &[&str]) -> Result<(), ContractError> {
    let disks = Mutex::new(BTreeMap::<String, Shared>::new());
    let open = |name: &str| {
        let disks = &mut *disks.lock().unwrap();
        let name = if bug == Bug::IgnoresName { "" } else { name };
        let disk = Arc::clone(disks.entry(name.into()).or_default());
        Ok(Db::open(bug, disk, disks.len() as u64))
    };
    check_contract(open, commands.iter().map(|command| (*command).to_owned()), |db| Ok(db.read()))
}

#[test]
fn correct_implementations_pass_the_contract_check() {
    for bug in [Bug::None, Bug::RepliesWithIndex, Bug::SyncsEachBatch, Bug::InstallFailsSnapshots] {
        assert_eq!(check(bug, COMMANDS), Ok(()), "{bug:?}");
    }
    assert_eq!(check(Bug::None, &["a", "a"]), Ok(()));
}

#[test]
fn each_bug_violates_its_rule() {
    let mut missed = Vec::new();
    for (bug, rule) in [
        (Bug::IgnoresName, "a database with a new name must have no metadata"),
        (Bug::NeverEmpty, "must be true for a new database"),
        (Bug::AlwaysEmpty, "must be false if there is data"),
        (Bug::MetadataCountsAsData, "must ignore the metadata"),
        (Bug::KeepsFirstMetadata, "`metadata(0)` does not return the latest value"),
        (Bug::DropsOtherMetadata, "keep the other keys: key 1"),
        (Bug::SyncsNothing, "data must survive `sync` and reopening: expected"),
        (Bug::SyncsOnlyData, "metadata must survive `sync`"),
        (Bug::WritesDataThrough, "kept or lost together"),
        (Bug::WritesMetadataThrough, "kept or lost together"),
        (Bug::LocalReply, "earlier writes of their batch: the reply to commands[0]"),
        (Bug::LocalData, "earlier writes of their batch: expected"),
        (Bug::ReadsBeforeBatch, "earlier writes of their batch: expected"),
        (Bug::BadReply, "Reply cannot be read back"),
        (Bug::BadRow, "Number) cannot be read back"),
        (Bug::MisreadReply, "Reply cannot be read back"),
        (Bug::MisreadRow, "Number) cannot be read back"),
        (Bug::SnapshotLacksUnsynced, "a snapshot must include unsynced"),
        (Bug::InstallKeepsCache, "an install must reset caches"),
        (Bug::InstallKeepsBuffer, "an install must discard unsynced"),
        (Bug::SnapshotLacksRow, "must have all data of its source"),
        (Bug::SnapshotLacksTotal, "all that later commands depend on"),
        (Bug::SnapshotStartsLate, "must not show later commands"),
        (Bug::SnapshotPagesLiveData, "must not show later commands"),
        (Bug::InstallEndsSnapshots, "the old rows or an error"),
        (Bug::InstallSkipsSession, "`finish_install` must store all of its metadata"),
        (Bug::InstallIsNotSynced, "an install must survive reopening: expected"),
        (Bug::InstallSyncsOnlyData, "the metadata of an install must survive"),
        (Bug::InstallMerges, "must replace all data"),
        (Bug::StagesInPlace, "staged rows must be invisible:"),
        (Bug::RecoversStaged, "invisible after reopening"),
        (Bug::KeepsStaged, "the rows of an abandoned one"),
        (Bug::KeepsStagedOfEarlierProcess, "that an earlier process has staged"),
        (Bug::PanicsInCommit, "a bug in the commit"),
    ] {
        let result = check(bug, COMMANDS);
        if !result.as_ref().is_err_and(|error| error.to_string().contains(rule)) {
            missed.push((bug, result));
        }
    }

    assert_eq!(missed, []);
}

#[test]
fn commands_that_would_check_nothing_are_rejected() {
    for commands in [&[][..], &["a"], &["a", ""], &["", "a"]] {
        assert!(check(Bug::None, commands).unwrap_err().to_string().contains("both halves"), "{commands:?}");
    }
}

fn start_alone(directory: &Path, bug: Bug) -> Node<Persistent<Db>> {
    let config = Config::new(&name(directory), 1, directory.join("1"), [(1, "127.0.0.1:0")]).unwrap();
    start_database(config, Persistent::new(Db::open(bug, Shared::default(), 0))).unwrap()
}

#[test]
fn a_panic_in_a_command_is_reported_with_its_index() {
    let directory = tempfile::tempdir().unwrap();
    let node = start_alone(directory.path(), Bug::None);
    assert!((0..20).any(|_| block_on(node.write("a".into())).is_ok()));
    assert!(block_on(node.write("poison".into())).is_err());

    let ended = block_on(node.ended());
    let Ended::Broken(Broken::Panicked { at, message }) = ended else { panic!("{ended}") };
    assert_eq!(message, format!("a bug at {}", at.0));
    assert_eq!(block_on(node.read_at_least(node.seen(), Db::read)), Err(Error::Stopped));
    assert_eq!(block_on(node.read_stale(Db::read)), Err(Error::Stopped));

    let in_a_batch = check(Bug::PanicsInMidBatch, COMMANDS).unwrap_err().to_string();
    assert!(in_a_batch.ends_with("4: a bug at 4"), "{in_a_batch}");
}

/// The other nodes may continue, so it is a failure of this database.
#[test]
fn a_panic_outside_the_commands_is_reported_with_its_batch() {
    let directory = tempfile::tempdir().unwrap();
    let node = start_alone(directory.path(), Bug::PanicsInCommit);
    assert!((0..20).all(|_| block_on(node.write("a".into())).is_err()));
    let ended = block_on(node.ended());
    let Ended::Broken(Broken::Database(why)) = ended else { panic!("{ended}") };
    assert!(why.to_string().contains("in the batch that ends at"), "{why}");
}

#[test]
fn a_retry_does_not_get_another_reply() {
    let directory = tempfile::tempdir().unwrap();
    let node = start_alone(directory.path(), Bug::MisreadReply);
    let session = block_on(node.open_session()).unwrap();
    let write = || block_on(node.write_once(session, 1, "a".into()));
    assert!(matches!(write(), Ok(Reply(Number { sign: Sign::Plus, .. }))));
    assert!(matches!(write(), Err(Error::Expired)));
    block_on(node.stop()).unwrap();
}

#[test]
fn a_row_that_cannot_be_read_back_fails_a_backup_with_advice() {
    for (bug, advice) in [(Bug::MisreadRow, "read as another value"), (Bug::BadRow, "missing field `value`")]
    {
        let directory = tempfile::tempdir().unwrap();
        let node = start_alone(directory.path(), bug);
        block_on(node.write("a".into())).unwrap();
        let error = block_on(node.stream_backup()).unwrap().write_to(Vec::new()).unwrap_err().to_string();
        assert!(error.contains("Number) cannot be read back"), "{bug:?}: {error}");
        assert!(error.contains(advice), "{bug:?}: {error}");
        block_on(node.stop()).unwrap();
    }
}

#[tokio::test]
async fn a_row_that_cannot_be_decoded_fails_its_stream_at_the_sender() {
    let directory = tempfile::tempdir().unwrap();
    let addresses = free_addresses::<2>();
    let path = directory.path();
    let nodes = [(1, &addresses[0][..]), (2, &addresses[1][..])];
    let database = |counts| {
        Persistent::new(Db::open(Bug::BadRow, Arc::new(Tables { counts, ..Tables::default() }.into()), 0))
    };

    let mut config = Config::new(&name(path), 1, path.join("1"), [nodes[0]]).unwrap();
    config.host.drain_max = Duration::from_millis(1); // `add` never ends
    let leader = Node::start_persistent_from_database(config, database([("a".into(), 1)].into())).unwrap();
    let config = Config::joining(&name(path), 2, path.join("2"), nodes).unwrap();
    let joining = Node::start_persistent(config, database(Counts::new())).unwrap();
    let add = async { while leader.add(2, addresses[1].parse().unwrap()).await.is_err() {} };
    let failure =
        async { while leader.metrics().await.unwrap().contains("\nquorate_streams_failed_total 0\n") {} };

    tokio::select! {
        () = add => panic!("the node has joined"),
        ended = joining.ended() => panic!("{ended}"),
        () = failure => {}
    }

    assert!(leader.metrics().await.unwrap().contains("\nquorate_streams_failed_total "));
    leader.stop().await.unwrap();
    joining.stop().await.unwrap();
}
