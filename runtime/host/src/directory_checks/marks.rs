//! Detects a data directory that has gone back, such as a volume snapshot. `docs/design/old-copies.md` explains the rules.
//!
//! A directory's *mark* is the number of records that have become durable in it, which no crash or checkpoint lowers. A
//! host reports its mark in each notice, and stores the highest one of each peer's directory in the file `MARKS`.

use std::{
    collections::BTreeMap,
    fmt::Write as _,
    fs, io,
    path::Path,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use quorate_journal::{Folder, FolderId};
use quorate_machine::NodeId;
use siphasher::sip::SipHasher13;
use tokio::{sync::Notify, task::spawn_blocking, time::timeout};

use super::{Files, Trust};

const MARKS: &str = "MARKS";
const STORE_EVERY: Duration = Duration::from_secs(10);
/// For how many directories of one peer the marks are kept. A replaced directory may run beside its successor.
pub(crate) const DIRECTORIES_MAX: usize = 2;

/// The part of a notice that is about marks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Report {
    /// The sender's mark.
    pub(crate) own: u64,
    /// The highest marks that it has seen of the receiver's directories.
    pub(crate) seen: Vec<(FolderId, u64)>,
}

/// The marks of this node and of its peers.
#[derive(Debug)]
pub(crate) struct Marks {
    folder: FolderId,
    files: Files,
    own: AtomicU64,
    state: Mutex<State>,
    /// The text of the file, if it is known. Locked during a write.
    stored: Mutex<Option<String>>,
    /// Notified when a write should not wait for the next interval.
    is_urgent: Notify,
}

#[derive(Debug, Default)]
struct State {
    peers: BTreeMap<NodeId, Peer>,
    /// A peer that has seen a higher mark of this directory. This is permanent.
    witness: Option<NodeId>,
}

#[derive(Debug, Default)]
struct Peer {
    /// The highest mark of its latest directories. The latest comes first.
    seen: Vec<(FolderId, u64)>,
    /// What this node reports to it instead of its own mark: the mark of the first start that the peer has not checked.
    /// Otherwise an old copy could pass by writing enough records. The peer is never told more while the file has this.
    held: Option<u64>,
    /// Whether `held` ends with the next write of the file.
    is_released: bool,
}

/// Keeps the directory open until the marks are stored for the last time.
pub(crate) struct LastWrite {
    marks: Arc<Marks>,
    _folder: Option<Arc<Folder>>,
}

impl Drop for LastWrite {
    fn drop(&mut self) {
        self.marks.store();
    }
}

impl Marks {
    /// Reads what earlier runs have stored. A corrupt file only leaves old copies undetected, so it is no error.
    pub(crate) fn open(files: Files, node: NodeId, folder: FolderId) -> Self {
        let text = files.read(MARKS).ok().map(|text| text.unwrap_or_else(|| State::default().to_text()));
        let state = text.as_deref().and_then(State::parse).unwrap_or_else(|| {
            let path = files.path(MARKS);
            tracing::warn!(node = node.0, path = %path.display(), "ignoring the marks of the peers, whose file is corrupt");
            State::default()
        });

        Self {
            folder,
            files,
            own: AtomicU64::new(0),
            state: Mutex::new(state),
            stored: Mutex::new(text),
            is_urgent: Notify::new(),
        }
    }

    /// The peer that has shown this directory to be an old copy, in this run or an earlier one.
    pub(crate) fn witness(&self) -> Option<NodeId> {
        self.lock().witness
    }

    /// Holds the recovered mark until each peer has checked it. Call it before any record is written. This blocks.
    pub(crate) fn start(&self, own: u64, listed: impl IntoIterator<Item = NodeId>) {
        self.advance(own);

        let mut state = self.lock();
        for node in listed {
            state.peers.entry(node).or_default();
        }
        for peer in state.peers.values_mut() {
            peer.held = Some(peer.held.map_or(own, |held| held.min(own)));
        }

        drop(state);
        self.store();
    }

    pub(crate) fn advance(&self, own: u64) {
        self.own.store(own, Ordering::SeqCst);
    }

    pub(crate) fn report_to(&self, node: NodeId) -> Report {
        let state = self.lock();
        let peer = state.peers.get(&node);
        Report {
            own: peer.and_then(|peer| peer.held).unwrap_or_else(|| self.own.load(Ordering::SeqCst)),
            seen: peer.map_or_default(|peer| peer.seen.clone()),
        }
    }

    /// Returns the distrust if one of the two directories is an old copy.
    pub(crate) fn compare(&self, node: NodeId, folder: FolderId, report: &Report) -> Option<Trust> {
        let own = self.report_to(node);
        if mark_of(&report.seen, self.folder) > own.own {
            self.lock().witness.get_or_insert(node);
            return Some(Trust::OwnIsOldCopy);
        }
        (mark_of(&own.seen, folder) > report.own).then_some(Trust::PeerIsOldCopy)
    }

    /// Keeps the mark of a report that has passed the [comparison](Self::compare).
    pub(crate) fn record(&self, node: NodeId, folder: FolderId, report: &Report) {
        let mut state = self.lock();
        let peer = state.peers.entry(node).or_default();
        let highest = mark_of(&peer.seen, folder).max(report.own);
        peer.seen.retain(|(other, _)| *other != folder);
        peer.seen.insert(0, (folder, highest));
        peer.seen.truncate(DIRECTORIES_MAX);

        if peer.held.is_some() && !peer.is_released {
            peer.is_released = true;
            self.is_urgent.notify_one();
        }
    }

    /// Writes the file regularly, for as long as it is polled. It drops the marks of nodes that are no peers any more.
    pub(crate) async fn keep_storing(self: Arc<Self>, is_peer: impl Fn(NodeId) -> bool) {
        loop {
            // Right after a start, not all peers may be known yet.
            if timeout(STORE_EVERY, self.is_urgent.notified()).await.is_err() {
                self.retain(&is_peer);
            }

            let marks = Arc::clone(&self);
            let _ = spawn_blocking(move || marks.store()).await; // fails only while the runtime shuts down
        }
    }

    pub(crate) fn store_on_drop(self: &Arc<Self>) -> LastWrite {
        LastWrite { marks: Arc::clone(self), _folder: self.files.folder().ok() }
    }

    fn retain(&self, is_peer: impl Fn(NodeId) -> bool) {
        for (node, peer) in &mut self.lock().peers {
            if !is_peer(*node) {
                peer.seen.clear();
                peer.is_released = true;
            }
        }
    }

    /// Writes the file if it has changed, which blocks. After an error, the next call tries again.
    fn store(&self) {
        let mut stored = self.stored.lock().unwrap_or_else(PoisonError::into_inner);
        let state = self.lock();
        let text = state.to_text();
        let released = state.peers.iter().filter(|(_, peer)| peer.is_released);
        let released: Vec<NodeId> = released.map(|(node, _)| *node).collect();
        drop(state);

        if self.write(&mut stored, text).is_err() {
            return;
        }

        let mut state = self.lock();
        for node in released {
            let peer = state.peers.entry(node).or_default();
            peer.held = None;
            peer.is_released = false;
        }
        state.peers.retain(|_, peer| peer.held.is_some() || !peer.seen.is_empty());
    }

    fn write(&self, stored: &mut Option<String>, text: String) -> io::Result<()> {
        if stored.as_ref() != Some(&text) {
            *stored = None;
            self.files.write(MARKS, &text)?;
            *stored = Some(text);
        }
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The marks in the data directory of a stopped node. For the rescue of `quorate-shards`; not part of the public API.
#[derive(Debug)]
pub struct StoredMarks {
    peers: BTreeMap<NodeId, Peer>,
    has_witness: bool,
}

impl StoredMarks {
    /// Reads them without writing. A missing or corrupt file has no marks, but a corrupt one can still name a witness.
    pub fn read(data: &Path) -> Self {
        let text = fs::read_to_string(data.join(MARKS)).unwrap_or_default();
        Self {
            peers: State::parse(&text).unwrap_or_default().peers,
            has_witness: text.lines().any(|line| line.starts_with("witness ")),
        }
    }

    /// Whether the node has stopped because a peer has shown this directory to be an old copy.
    pub const fn has_witness(&self) -> bool {
        self.has_witness
    }

    /// The most records that the node has seen in this directory of a peer.
    pub fn seen(&self, peer: NodeId, folder: FolderId) -> u64 {
        self.peers.get(&peer).map_or(0, |peer| mark_of(&peer.seen, folder))
    }
}

fn mark_of(seen: &[(FolderId, u64)], folder: FolderId) -> u64 {
    seen.iter().find(|(other, _)| *other == folder).map_or(0, |(_, mark)| *mark)
}

impl State {
    /// The first line is a checksum, because a mark with a wrong digit would stop a healthy node.
    fn to_text(&self) -> String {
        let mut lines = String::new();
        for (NodeId(node), peer) in &self.peers {
            for (folder, mark) in &peer.seen {
                let _ = writeln!(lines, "seen {node} {folder} {mark}");
            }
            if let (Some(held), false) = (peer.held, peer.is_released) {
                let _ = writeln!(lines, "held {node} {held}");
            }
        }
        if let Some(NodeId(node)) = self.witness {
            let _ = writeln!(lines, "witness {node}");
        }
        format!("{}\n{lines}", checksum(&lines))
    }

    fn parse(text: &str) -> Option<Self> {
        let (first, lines) = text.split_once('\n')?;
        if first != checksum(lines) {
            return None;
        }

        let mut state = Self::default();
        for line in lines.lines() {
            let words: Vec<&str> = line.split(' ').collect();
            let node = NodeId(words.get(1)?.parse().ok()?);
            match words[..] {
                ["seen", _, folder, mark] => {
                    let seen = (FolderId::parse(folder)?, mark.parse().ok()?);
                    state.peers.entry(node).or_default().seen.push(seen);
                }
                ["held", _, mark] => state.peers.entry(node).or_default().held = Some(mark.parse().ok()?),
                ["witness", _] => state.witness = Some(node),
                _ => return None,
            }
        }
        Some(state)
    }
}

fn checksum(lines: &str) -> String {
    format!("checksum {:016x}", SipHasher13::new().hash(lines.as_bytes()))
}

#[cfg(test)]
mod tests;
