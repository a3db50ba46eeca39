//! Ties a data directory to its database. The file `DATABASE` has a random number, which the database's
//! metadata repeats, and the state of the first start. That start writes, in this order: the file, the
//! database, the log, and the file again. Each step can be repeated after a crash.

use std::{
    collections::BTreeSet,
    fs,
    io::{self, Read},
    path::Path,
    sync::Arc,
};

use quorate_host::{OpenError, begin_from};
use quorate_journal::{Directory, Folder, FolderError, ReadOnlyFolder, conflict};
use quorate_machine::{NodeId, Seed};
use quorate_raft::{Image, RaftNode, Record, Term};
use quorate_replica::persistent::{
    DatabaseError, Owner, Persistent, PersistentStateMachine, bootstrap, initialize,
    offline::{check_bootstrap, check_initialize, check_replaceable},
};
use quorate_wire::Postcard;

use super::backup::BackupReader;
use crate::{
    BackupError, Config, StartError,
    backup::{check_complete, write_records},
};

const DATABASE: &str = "DATABASE";
const NEW: &str = "new";
const RESTORING: &str = "restoring";
const READY: &str = "ready";

/// The content of the file.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Link {
    /// The random number that identifies the write-ahead log (WAL).
    wal: u64,
    /// [`NEW`], [`RESTORING`] or [`READY`].
    state: &'static str,
}

/// Whether this is the data directory of a persistent state machine.
pub(crate) fn is_persistent(data: &Path) -> bool {
    data.join(DATABASE).exists()
}

/// The owner that the database of a stopped node must have.
pub(super) fn stored_owner(config: &Config) -> Result<Owner, BackupError> {
    let link = read(&config.data)?.ok_or(BackupError::OtherKind)?;
    if link.state == RESTORING {
        return Err(BackupError::Interrupted { path: config.data.clone() });
    }
    Ok(Owner::new(&config.cluster, NodeId(config.id), link.wal))
}

/// Returns the owner that the database must have. At the first start, it gets that owner.
pub(super) fn open<S: PersistentStateMachine>(
    config: &Config,
    state: &mut Persistent<S>,
) -> Result<Owner, StartError> {
    let first = FirstStart::inspect(config)?;
    if first.found.is_some_and(|link| link.state == READY) {
        return Ok(first.owner());
    }
    if first.has_marker {
        let folder = first.lock()?;
        return first.finish(&folder);
    }
    if first.found.is_some_and(|link| link.state == RESTORING) {
        return Err(BackupError::Interrupted { path: config.data.clone() }.into());
    }

    let first = first.claim(|owner| check_initialize(state, owner))?;
    let folder = first.lock()?;
    first.write(&folder, NEW)?;
    initialize(state, &first.owner())?;
    first.begin_log(&folder, None, Vec::new())
}

/// Fills the directory of a new cluster, whose first state is the data in the database.
pub(super) fn import<S: PersistentStateMachine>(
    config: &Config,
    state: &mut Persistent<S>,
) -> Result<Owner, StartError> {
    let first = FirstStart::inspect(config)?;
    if first.has_marker || first.found.is_some_and(|link| link.state != NEW) {
        return Err(BackupError::NotNew { path: config.data.clone() }.into());
    }

    let first = first.claim(|owner| check_bootstrap(state, &config.replica, owner))?;
    let folder = first.lock()?;
    first.write(&folder, NEW)?;
    let records = bootstrap(state, &config.replica, &first.owner(), Seed::random())?;
    first.begin_log(&folder, Some(first.wal), records)
}

/// Opens the directory for the files that the node keeps beside its log. Fails if the node may not start from it, or
/// if it has taken the place of the one that belongs to `owner`.
pub(super) fn open_files(config: &Config, owner: &Owner) -> Result<Arc<Directory>, StartError> {
    let mut directory = Directory::open(&config.data).map_err(|error| unwritable(config, error))?;
    directory.open_lock().map_err(|error| unwritable(config, error))?;
    conflict::check(&directory).map_err(OpenError::Folder)?;

    if stored_owner(config)? != *owner {
        return Err(DatabaseError::OtherLog.into());
    }
    Ok(Arc::new(directory))
}

/// Fills the database and the directory of a new node from a backup.
pub(super) fn restore<S: PersistentStateMachine>(
    config: &Config,
    state: &mut Persistent<S>,
    backup: BackupReader<impl Read>,
) -> Result<Owner, StartError> {
    let first = FirstStart::inspect(config)?;
    if first.has_marker || first.found.is_some_and(|link| link.state != RESTORING) || !first.is_founder() {
        return Err(BackupError::NotNew { path: config.data.clone() }.into());
    }

    let first = first.claim(|owner| check_replaceable(state, owner))?;
    let folder = first.lock()?;
    first.write(&folder, RESTORING)?;
    let origin = backup.id;
    let records = backup.restore(state, &config.replica, &first.owner())?;
    first.begin_log(&folder, Some(origin), records)
}

/// What a directory has before anything is written to it.
struct FirstStart<'a> {
    config: &'a Config,
    found: Option<Link>,
    wal: u64,
    /// Whether an interrupted first start has completed the log.
    has_marker: bool,
}

impl<'a> FirstStart<'a> {
    fn inspect(config: &'a Config) -> Result<Self, StartError> {
        check_complete(&config.data)?;
        let found = read(&config.data).map_err(OpenError::Folder)?;

        let mut log = Image::default();
        if found.is_none_or(|link| link.state != READY)
            && let Some(folder) = ReadOnlyFolder::open(&config.data).map_err(OpenError::Folder)?
        {
            let (image, _) = folder.read_image::<RaftNode, Postcard>().map_err(BackupError::Open)?;
            log = image;
        }
        if found.is_none() && (log.incarnation > 0 || log.term > Term(0)) {
            return Err(DatabaseError::InMemoryLog.into());
        }

        let wal = match found {
            Some(link) => link.wal,
            None => Seed::random().number(),
        };
        Ok(Self { config, found, wal, has_marker: log.snapshot.is_some() })
    }

    fn owner(&self) -> Owner {
        Owner::new(&self.config.cluster, NodeId(self.config.id), self.wal)
    }

    /// Checks the database, and keeps the number of an earlier attempt only if this database has it.
    /// Otherwise that attempt may have given it to another database, and both would match this directory.
    fn claim(self, check: impl Fn(&Owner) -> Result<(), DatabaseError>) -> Result<Self, DatabaseError> {
        let renewed = Self { wal: Seed::random().number(), ..self };
        match check(&renewed.owner()) {
            Ok(()) => Ok(renewed),
            Err(DatabaseError::OtherLog) => {
                check(&self.owner())?;
                Ok(self)
            }
            Err(error) => Err(error),
        }
    }

    fn founders(&self) -> BTreeSet<NodeId> {
        self.config.replica.raft.voters.ids().iter().copied().collect()
    }

    fn is_founder(&self) -> bool {
        self.founders().contains(&NodeId(self.config.id))
    }

    /// Creates and locks the directory. Fails if another process has been faster.
    fn lock(&self) -> Result<Arc<Folder>, StartError> {
        let data = &self.config.data;
        let folder =
            Folder::open_for(data, self.config.identity(), &self.founders()).map_err(OpenError::Folder)?;
        let text = folder.read_text(DATABASE).map_err(OpenError::Folder)?;
        if text.as_deref().map(parse) != self.found.map(Some) {
            return Err(OpenError::Folder(FolderError::Locked { path: data.clone() }).into());
        }
        Ok(Arc::new(folder))
    }

    fn write(&self, folder: &Folder, state: &str) -> Result<(), StartError> {
        let text = format!("{:016x} {state}\n", self.wal);
        folder.write_text(DATABASE, &text).map_err(|error| unwritable(self.config, error))
    }

    /// An `origin` tells the host that the cluster begins with data.
    fn begin_log(
        &self,
        folder: &Arc<Folder>,
        origin: Option<u64>,
        records: Vec<Record>,
    ) -> Result<Owner, StartError> {
        if self.is_founder() {
            let origin = origin.map(u64::to_le_bytes);
            let data = origin.as_ref().map(<[u8; 8]>::as_slice);
            begin_from(folder, &self.founders(), data).map_err(|error| unwritable(self.config, error))?;
        }
        if !records.is_empty() {
            write_records(folder, self.config, records)?;
        }
        self.finish(folder)
    }

    fn finish(&self, folder: &Folder) -> Result<Owner, StartError> {
        self.write(folder, READY)?;
        Ok(self.owner())
    }
}

fn unwritable(config: &Config, source: io::Error) -> StartError {
    OpenError::Folder(FolderError::Unwritable { path: config.data.clone(), source }).into()
}

fn read(data: &Path) -> Result<Option<Link>, FolderError> {
    let path = data.join(DATABASE);
    let text = match fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
            return Ok(None);
        }
        Err(source) => return Err(FolderError::Unwritable { path, source }),
    };

    let link = parse(&text).ok_or(FolderError::Damaged { path })?;
    Ok(Some(link))
}

fn parse(text: &str) -> Option<Link> {
    let (wal, state) = text.trim().split_once(' ')?;
    let state = [NEW, RESTORING, READY].into_iter().find(|known| *known == state)?;
    let wal = u64::from_str_radix(wal, 16).ok()?;
    Some(Link { wal, state })
}
