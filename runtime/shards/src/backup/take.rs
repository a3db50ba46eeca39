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
/// The same for requests that may clone a state, so that a node does not clone many in one step.
const CLONES_MAX: usize = 8;

type Outcomes = Vec<Result<Vec<Reply>, Error>>;
type Round = BTreeMap<GroupId, Description>;

/// Writes a backup with your own driver, as [`Shards::backup`](crate::Shards::backup) does.
///
/// `status` is that of a node, and `id` a random number. `execute` submits all the commands that it gets to
/// that node, and then returns their results in the same order. Run one backup per node at a time.
///
/// # Errors
/// As [`Shards::backup`](crate::Shards::backup).
pub async fn backup<F: Future<Output = Vec<Result<Vec<Reply>, Error>>>>(
    cluster: &str,
    id: u64,
    status: &Status,
    mut execute: impl FnMut(Vec<Command>) -> F,
    to: impl Write,
) -> Result<(), BackupError> {
    let unavailable = || BackupError::Node { part: 1, source: Error::Unavailable };
    let layout = status.layout.ok_or_else(unavailable)?;
    let known = status.parts.iter().filter(|part| layout != Layout::Ranges || part.first.is_some());
    // Nothing is paused unless every shard is available.
    let first = ask(&mut execute, known.map(|part| part.id), QUERIES_MAX, |_| Query::Describe).await?;
    let session = first.values().next().ok_or_else(unavailable)?.call;
    let reachable = status.nodes.iter().filter(|node| !status.unreachable.contains(node));
    let mut nodes: BTreeSet<_> = reachable.copied().map(NodeId).collect();
    let written = async {
        let captured = capture(&mut execute, session, &first).await?;
        nodes.extend(captured.values().map(|it| it.leader));
        execute(to_all(&nodes, session, Action::Resume)).await;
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
    execute(to_all(&nodes, session, Action::EndBackup)).await;
    written
}

/// Repeats rounds until one finds what the previous one has found.
async fn capture<F: Future<Output = Outcomes>>(
    execute: &mut impl FnMut(Vec<Command>) -> F,
    session: CallId,
    first: &Round,
) -> Result<Round, BackupError> {
    let mut before =
        ask(execute, shards(first), QUERIES_MAX, |_| Query::Capture { session, at: None }).await?;
    loop {
        let at = |part| before.get(&part).map(|it| it.applied);
        let round =
            ask(execute, shards(&before), CLONES_MAX, |part| Query::Capture { session, at: at(part) });
        let round = round.await?;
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
    concurrency: usize,
    query: impl Fn(GroupId) -> Query,
) -> Result<Round, BackupError> {
    let mut round = Round::new();
    for batch in Vec::from_iter(parts).chunks(concurrency) {
        let commands = batch.iter().map(|part| Command::export(*part, Step::Leader(query(*part))));
        let mut outcomes = execute(commands.collect()).await.into_iter();
        for &part in batch {
            round.insert(part, reply(outcomes.next()).map_err(failed(part))?);
        }
    }
    Ok(round)
}

fn to_all(nodes: &BTreeSet<NodeId>, session: CallId, action: Action) -> Vec<Command> {
    nodes.iter().map(|&node| Command::export(DIRECTORY, Step::Holder { node, session, action })).collect()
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
