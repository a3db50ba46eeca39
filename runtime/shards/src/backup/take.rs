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
    id::{CallId, DIRECTORY, FIRST_SHARD, GroupId},
    machine::{Command, Reply},
};

/// How many shards are asked concurrently.
const QUERIES_MAX: usize = 256;
/// How many bytes of state the leaders clone for one batch of queries. A node is blocked while it clones.
const CLONED_BYTES_MAX: u64 = 8 << 20;
/// A larger shard counts as this size, so that several nodes can clone at the same time.
const COUNTED_BYTES_MAX: u64 = CLONED_BYTES_MAX / 8;

/// The results of a batch of commands, in the order of the commands.
type CommandResults = Vec<Result<Vec<Reply>, Error>>;
/// The description of each shard in one round of the double collect.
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
pub(crate) async fn cancellable_backup<F: Future<Output = CommandResults>>(
    cluster: &str,
    id: u64,
    status: &Status,
    mut execute: impl FnMut(Vec<Command>) -> F,
    on_cancel: impl FnMut(Command),
    to: impl Write,
) -> Result<(), BackupError> {
    let unavailable = || BackupError::Node { part: FIRST_SHARD, source: Error::Unavailable };
    let layout = status.layout.ok_or_else(unavailable)?;
    let encoding = status.encoding.ok_or_else(unavailable)?;

    // Nothing is paused unless every shard is available.
    let known_shards = status.parts.iter().filter(|shard| layout != Layout::Ranges || shard.first.is_some());
    let known_ids = known_shards.map(|shard| shard.id);
    let first_round = query_shards(&mut execute, known_ids, clones_nothing, |_| Query::Describe).await?;

    // The id of the first call identifies the backup.
    let session = first_round.values().next().ok_or_else(unavailable)?.call;
    let reachable = status.nodes.iter().filter(|node| !status.unreachable.contains(node));
    let mut holders = Holders { session, nodes: reachable.copied().map(NodeId).collect(), on_cancel };

    let capture_and_write = async {
        let captured = capture(&mut execute, session, &first_round, &mut holders.nodes).await?;
        execute(holders.commands(Action::Resume)).await;

        let parts = captured.len().try_into().unwrap_or(u32::MAX);
        let writer = Writer::new(to, encoding, &Head { cluster: cluster.to_owned(), id, layout, parts })?;
        write_shards(&mut execute, session, &captured, writer).await
    };
    let result = capture_and_write.await;

    // A node that misses this command resumes writes and drops its copies by itself.
    execute(holders.commands(Action::EndBackup)).await;
    holders.nodes.clear();
    result
}

/// Fetches the copies of the captured shards, and writes them in key order.
async fn write_shards<F: Future<Output = CommandResults>>(
    execute: &mut impl FnMut(Vec<Command>) -> F,
    session: CallId,
    captured: &Round,
    mut writer: Writer<impl Write>,
) -> Result<(), BackupError> {
    let mut next = Some(FIRST_SHARD);
    while let Some(shard) = next {
        let Some(description) = captured.get(&shard) else { break };
        let mut fetch = Fetch::new(shard, session, description);
        while let Some(bytes) = fetch.next(execute).await.map_err(shard_error(shard))? {
            writer.data(&bytes)?;
        }
        writer.end_shard(description.end.clone())?;
        next = description.next;
    }
    Ok(())
}

/// The nodes that may have paused writes or cloned shards for a backup. Dropping this ends the backup on
/// them.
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
        for command in self.commands(Action::EndBackup) {
            (self.on_cancel)(command);
        }
    }
}

/// Repeats rounds until two in a row find the same applied indexes, and returns the second.
/// Adds the nodes that reply to `leaders`.
async fn capture<F: Future<Output = CommandResults>>(
    execute: &mut impl FnMut(Vec<Command>) -> F,
    session: CallId,
    first: &Round,
    leaders: &mut BTreeSet<NodeId>,
) -> Result<Round, BackupError> {
    let pause = |_| Query::Capture { session, at: None };
    let mut previous = query_shards(execute, shard_ids(first), clones_nothing, pause).await?;
    leaders.extend(previous.values().map(|description| description.leader));

    loop {
        // A leader clones its shard if the applied index is still that of the previous round.
        let previous_index = |shard| previous.get(&shard).map(|description| description.applied);
        let cloned_bytes = |shard| previous.get(&shard).map_or(0, |description| description.bytes);
        let query = |shard| Query::Capture { session, at: previous_index(shard) };
        let round = query_shards(execute, shard_ids(&previous), cloned_bytes, query).await?;
        leaders.extend(round.values().map(|description| description.leader));

        let changed = round.iter().find(|(shard, current)| previous_index(**shard) != Some(current.applied));
        let Some((&changed_shard, _)) = changed else { return Ok(round) };
        if round.values().any(|description| !description.is_paused) {
            return Err(BackupError::Changing { part: changed_shard });
        }
        previous = round;
    }
}

/// The shards of a round, and those that were split off them.
fn shard_ids(round: &Round) -> BTreeSet<GroupId> {
    let successors = round.values().filter_map(|description| description.next);
    round.keys().copied().chain(successors).collect()
}

/// The `cloned_bytes` of a query that copies no state.
const fn clones_nothing(_: GroupId) -> u64 {
    0
}

/// Runs one round: sends a query to the leader of each shard, and collects the replies. `cloned_bytes`
/// estimates how much the query makes the leader clone.
async fn query_shards<F: Future<Output = CommandResults>>(
    execute: &mut impl FnMut(Vec<Command>) -> F,
    shards: impl IntoIterator<Item = GroupId>,
    cloned_bytes: impl Fn(GroupId) -> u64,
    query: impl Fn(GroupId) -> Query,
) -> Result<Round, BackupError> {
    let mut round = Round::new();
    for batch in batches(shards, cloned_bytes) {
        let commands = batch.iter().map(|shard| Command::export(*shard, Step::Leader(query(*shard))));
        let mut outcomes = execute(commands.collect()).await.into_iter();
        for shard in batch {
            round.insert(shard, decode_reply(outcomes.next()).map_err(shard_error(shard))?);
        }
    }
    Ok(round)
}

/// Divides the shards into batches that respect [`QUERIES_MAX`] and [`CLONED_BYTES_MAX`].
fn batches(
    shards: impl IntoIterator<Item = GroupId>,
    cloned_bytes: impl Fn(GroupId) -> u64,
) -> Vec<Vec<GroupId>> {
    let mut batches: Vec<Vec<GroupId>> = Vec::new();
    let mut bytes_left = 0;
    for shard in shards {
        let bytes = cloned_bytes(shard).min(COUNTED_BYTES_MAX);
        match batches.last_mut() {
            Some(batch) if batch.len() < QUERIES_MAX && bytes <= bytes_left => batch.push(shard),
            _ => {
                batches.push(vec![shard]);
                bytes_left = CLONED_BYTES_MAX;
            }
        }
        bytes_left -= bytes;
    }
    batches
}

fn decode_reply<T: serde::Serialize + serde::de::DeserializeOwned>(
    outcome: Option<Result<Vec<Reply>, Error>>,
) -> Result<T, Error> {
    let replies = outcome.unwrap_or(Err(Error::Stopped))?;
    replies.first().ok_or(Error::Stopped)?.decode()
}

fn shard_error(shard: GroupId) -> impl Fn(Error) -> BackupError {
    move |source| BackupError::Node { part: shard, source }
}

/// Fetches the copy of one shard from the node that has made it.
pub(crate) struct Fetch {
    shard: GroupId,
    session: CallId,
    node: NodeId,
    applied: u64,
    hash: Option<u64>,
    /// `None` after the last chunk.
    offset: Option<usize>,
}

impl Fetch {
    pub(crate) const fn new(shard: GroupId, session: CallId, copy: &Description) -> Self {
        Self { shard, session, node: copy.leader, applied: copy.applied, hash: None, offset: Some(0) }
    }

    pub(crate) const fn command(&self, action: Action) -> Command {
        Command::export(self.shard, Step::Holder { node: self.node, session: self.session, action })
    }

    /// Returns the next chunk of the copy, or `None` after the last one.
    pub(crate) async fn next<F: Future<Output = CommandResults>>(
        &mut self,
        execute: &mut impl FnMut(Vec<Command>) -> F,
    ) -> Result<Option<Bytes>, Error> {
        let Some(offset) = self.offset else { return Ok(None) };
        let result = execute(vec![self.command(Action::Fetch { offset })]).await.pop();
        let chunk: Option<Chunk> = decode_reply(result)?;
        let chunk = chunk.ok_or(Error::Unavailable)?;

        // All chunks must come from the same copy.
        let first_hash = *self.hash.get_or_insert(chunk.hash);
        if chunk.applied != self.applied || chunk.hash != first_hash {
            return Err(Error::Unavailable);
        }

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
