//! Takes a backup of a running cluster, with a double collect: it asks all leaders for their applied index,
//! and then again. If no index has changed and no key was locked, all shards had exactly these states at the
//! moment between the two rounds, and no transaction was partly applied.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Write,
};

use bytes::Bytes;
use quorate_machine::NodeId;

use super::{
    BackupError,
    file::{Head, Writer},
};
use crate::{
    Error, Layout, Status,
    export::{Action, Chunk, Description, Query, Step},
    id::{CallId, DIRECTORY, GroupId},
    machine::{Command, Reply},
};

/// How many shards are asked concurrently.
const QUERIES_MAX: usize = 256;
/// How many bytes are cloned concurrently, so that a node does not clone much in one step.
const CLONED_BYTES_MAX: u64 = 8 << 20;
/// A larger shard counts as this size, so that several nodes can clone at the same time.
const COUNTED_BYTES_MAX: u64 = CLONED_BYTES_MAX / 8;

type Outcomes = Vec<Result<Vec<Reply>, Error>>;
type Round = BTreeMap<GroupId, Description>;

/// Writes a backup with your own driver, as [`Shards::backup`](crate::Shards::backup) does.
///
/// `status` is that of a node, and `id` a random number. `execute` submits all the commands that it gets to
/// that node, and then returns their results in the same order. Run one backup per node at a time.
///
/// Poll the future to its end. Otherwise the pause of writes lasts until its time limit, and the leaders keep
/// their clones for an hour, or until that node restarts or takes another backup.
///
/// # Errors
/// As [`Shards::backup`](crate::Shards::backup).
pub async fn backup<F: Future<Output = Vec<Result<Vec<Reply>, Error>>>>(
    cluster: &str,
    id: u64,
    status: &Status,
    execute: impl FnMut(Vec<Command>) -> F,
    to: impl Write,
) -> Result<(), BackupError> {
    cancellable_backup(cluster, id, status, execute, drop, to).await
}

/// If the future is dropped, `on_cancel` gets the commands that end the backup.
pub(crate) async fn cancellable_backup<F: Future<Output = Outcomes>>(
    cluster: &str,
    id: u64,
    status: &Status,
    mut execute: impl FnMut(Vec<Command>) -> F,
    on_cancel: impl FnMut(Command),
    to: impl Write,
) -> Result<(), BackupError> {
    let unavailable = || BackupError::Node { part: 1, source: Error::Unavailable };
    let layout = status.layout.ok_or_else(unavailable)?;
    let known = status.parts.iter().filter(|part| layout != Layout::Ranges || part.first.is_some());
    // Nothing is paused unless every shard is available.
    let first = ask(&mut execute, known.map(|part| part.id), |_| 0, |_| Query::Describe).await?;
    let session = first.values().next().ok_or_else(unavailable)?.call;
    let reachable = status.nodes.iter().filter(|node| !status.unreachable.contains(node));
    let mut holders = Holders { session, nodes: reachable.copied().map(NodeId).collect(), on_cancel };
    let written = async {
        let captured = capture(&mut execute, session, &first, &mut holders.nodes).await?;
        execute(holders.commands(Action::Resume)).await;
        let parts = captured.len().try_into().unwrap_or(u32::MAX);
        let mut writer = Writer::new(to, &Head { cluster: cluster.to_owned(), id, layout, parts })?;
        let mut next = Some(1);
        while let Some((&part, description)) = next.and_then(|part| captured.get_key_value(&part)) {
            let mut fetch = Fetch::new(part, session, description);
            while let Some(bytes) = fetch.next(&mut execute).await.map_err(failed(part))? {
                writer.data(&bytes)?;
            }
            writer.end_shard(description.end.clone())?;
            next = description.next;
        }
        Ok(())
    };
    let written = written.await;
    // A node that misses this resumes writes and drops its copies by itself.
    execute(holders.commands(Action::EndBackup)).await;
    holders.nodes.clear();
    written
}

/// The nodes that may have paused writes or cloned shards for a backup.
struct Holders<C: FnMut(Command)> {
    session: CallId,
    nodes: BTreeSet<NodeId>,
    on_cancel: C,
}

impl<C: FnMut(Command)> Holders<C> {
    fn commands(&self, action: Action) -> Vec<Command> {
        let step = |&node: &NodeId| Step::Holder { node, session: self.session, action };
        self.nodes.iter().map(|node| Command::export(DIRECTORY, step(node))).collect()
    }
}

impl<C: FnMut(Command)> Drop for Holders<C> {
    fn drop(&mut self) {
        self.commands(Action::EndBackup).into_iter().for_each(&mut self.on_cancel);
    }
}

/// Repeats rounds until one finds what the previous one has found. Adds the nodes that reply to `leaders`.
async fn capture<F: Future<Output = Outcomes>>(
    execute: &mut impl FnMut(Vec<Command>) -> F,
    session: CallId,
    first: &Round,
    leaders: &mut BTreeSet<NodeId>,
) -> Result<Round, BackupError> {
    let mut before = ask(execute, shards(first), |_| 0, |_| Query::Capture { session, at: None }).await?;
    leaders.extend(before.values().map(|it| it.leader));
    loop {
        let at = |part| before.get(&part).map(|it| it.applied);
        let bytes = |part| before.get(&part).map_or(0, |it| it.bytes);
        let round = ask(execute, shards(&before), bytes, |part| Query::Capture { session, at: at(part) });
        let round = round.await?;
        leaders.extend(round.values().map(|it| it.leader));
        let Some((&part, _)) = round.iter().find(|(part, it)| at(**part) != Some(it.applied)) else {
            return Ok(round);
        };
        if round.values().any(|it| !it.is_paused) {
            return Err(BackupError::Changing { part });
        }
        before = round;
    }
}

/// The shards of a round, and those that were split off them.
fn shards(round: &Round) -> BTreeSet<GroupId> {
    round.iter().flat_map(|(part, it)| [Some(*part), it.next]).flatten().collect()
}

async fn ask<F: Future<Output = Outcomes>>(
    execute: &mut impl FnMut(Vec<Command>) -> F,
    parts: impl IntoIterator<Item = GroupId>,
    cloned_bytes: impl Fn(GroupId) -> u64,
    query: impl Fn(GroupId) -> Query,
) -> Result<Round, BackupError> {
    let mut round = Round::new();
    for batch in batches(parts, cloned_bytes) {
        let commands = batch.iter().map(|part| Command::export(*part, Step::Leader(query(*part))));
        let mut outcomes = execute(commands.collect()).await.into_iter();
        for part in batch {
            round.insert(part, reply(outcomes.next()).map_err(failed(part))?);
        }
    }
    Ok(round)
}

fn batches(
    parts: impl IntoIterator<Item = GroupId>,
    cloned_bytes: impl Fn(GroupId) -> u64,
) -> Vec<Vec<GroupId>> {
    let (mut batches, mut room) = (Vec::<Vec<_>>::new(), 0);
    for part in parts {
        let bytes = cloned_bytes(part).min(COUNTED_BYTES_MAX);
        if let Some(batch) = batches.last_mut().filter(|batch| batch.len() < QUERIES_MAX && bytes <= room) {
            batch.push(part);
        } else {
            batches.push(vec![part]);
            room = CLONED_BYTES_MAX;
        }
        room -= bytes;
    }
    batches
}

fn reply<T: serde::de::DeserializeOwned>(outcome: Option<Result<Vec<Reply>, Error>>) -> Result<T, Error> {
    outcome.ok_or(Error::Stopped)??.first().ok_or(Error::Stopped)?.decode()
}

fn failed(part: GroupId) -> impl Fn(Error) -> BackupError {
    move |source| BackupError::Node { part, source }
}

/// Fetches the copy of one shard from the node that has made it.
pub(crate) struct Fetch {
    part: GroupId,
    session: CallId,
    node: NodeId,
    applied: u64,
    hash: Option<u64>,
    /// `None` after the last chunk.
    offset: Option<usize>,
}

impl Fetch {
    pub(crate) const fn new(part: GroupId, session: CallId, copy: &Description) -> Self {
        Self { part, session, node: copy.leader, applied: copy.applied, hash: None, offset: Some(0) }
    }

    pub(crate) const fn command(&self, action: Action) -> Command {
        Command::export(self.part, Step::Holder { node: self.node, session: self.session, action })
    }

    pub(crate) async fn next<F: Future<Output = Outcomes>>(
        &mut self,
        execute: &mut impl FnMut(Vec<Command>) -> F,
    ) -> Result<Option<Bytes>, Error> {
        let Some(offset) = self.offset else { return Ok(None) };
        let chunk: Option<Chunk> = reply(execute(vec![self.command(Action::Fetch { offset })]).await.pop())?;
        let is_same = |it: &Chunk| it.applied == self.applied && *self.hash.get_or_insert(it.hash) == it.hash;
        let chunk = chunk.filter(is_same).ok_or(Error::Unavailable)?;
        self.offset = (!chunk.is_last).then(|| offset + chunk.bytes.len());
        Ok(Some(chunk.bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_has_many_small_shards_or_few_large_ones() {
        let lengths = |count, bytes| batches(1..=count, |_| bytes).iter().map(Vec::len).collect::<Vec<_>>();
        assert_eq!(lengths(300, 100), [256, 44]);
        assert_eq!(lengths(40, 256 << 10), [32, 8]);
        assert_eq!(lengths(12, u64::MAX), [8, 4]);
    }
}
