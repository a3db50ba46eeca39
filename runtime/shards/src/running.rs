//! A node on a thread of its own, with sockets and a data folder.
#![allow(clippy::disallowed_types, reason = "this module runs a machine, so it needs random seeds")]

mod callers;
mod config;
mod start;

use std::{fmt, marker::PhantomData};

use quorate_host::{Address, Handle};
use quorate_machine::NodeId;
use serde::de::DeserializeOwned;
use tokio::sync::{oneshot, watch};

use self::callers::Callers;
pub use self::{
    config::Config,
    start::{Ended, StartError},
};
use crate::{
    Error, Key as _, Part, Status,
    machine::{self, Command, Node, Reply},
};

/// A handle to one node of a cluster whose keys are divided into parts of the type `S`. Cheap to clone.
///
/// The node runs on a thread of its own until [`stop`](Self::stop) is called or the process ends. Its futures can be awaited on any runtime, or with
/// [`block_on`](crate::block_on). Dropping one does not cancel its call.
#[derive(Clone)]
pub struct Shards<S> {
    id: u64,
    handle: Handle<Callers>,
    ended: watch::Receiver<Option<Ended>>,
    part: PhantomData<fn() -> S>,
}

impl<S: Part> Shards<S> {
    /// Starts a node, and returns once it has read its data folder.
    ///
    /// # Errors
    /// [`StartError`]
    pub fn start(config: Config) -> Result<Self, StartError> {
        let id = config.id;
        let (handle, ended) = start::start(config, machine::Config::new::<S>(id, []))?;
        Ok(Self { id: id.0, handle, ended, part: PhantomData })
    }

    /// Checks a change, applies it once, and returns its reply.
    ///
    /// # Errors
    /// After [`Error::Unknown`] the change may have been applied, or may still be.
    pub async fn write(&self, key: S::Key, change: S::Change) -> Result<S::Reply, Error> {
        only(&self.call(Command::write::<S>(key, change), Error::Unknown).await?)
    }

    /// Answers a query. It sees every write and transaction that has returned before this call, on any node.
    ///
    /// # Errors
    /// [`Error`], but never [`Error::Unknown`].
    pub async fn read(&self, key: S::Key, query: S::Query) -> Result<S::Answer, Error> {
        only(&self.call(Command::read::<S>(&key, &query), Error::Stopped).await?)
    }

    /// Applies all of these changes at one moment, or none if [`Part::check`] rejects one. Returns their replies in order. Each key may occur once.
    ///
    /// # Errors
    /// After [`Error::Unknown`] all changes may have been applied, or may still be.
    pub async fn transact(
        &self,
        changes: impl IntoIterator<Item = (S::Key, S::Change)>,
    ) -> Result<Vec<S::Reply>, Error> {
        self.call(Command::transact::<S>(changes), Error::Unknown).await?.iter().map(Reply::decode).collect()
    }

    /// Adds a node, or changes its address. Once the node runs, with [`Config::joining`], it gets its share of the parts. This call does not wait
    /// for that; [`settled`](Self::settled) does.
    ///
    /// # Errors
    /// [`Error::Rejected`] if the id was removed before, or the address is taken. After [`Error::Unknown`], call it again.
    pub async fn add(&self, id: u64, address: Address) -> Result<(), Error> {
        self.call(Command::add(NodeId(id), &address.to_string()), Error::Unknown).await.map(drop)
    }

    /// Moves all parts away from another node, which may be lost, and removes it. Waits for as long as that takes; then you may turn the node off.
    ///
    /// # Errors
    /// [`Error::Rejected`] if there is no such node. After [`Error::Unknown`], call it again.
    pub async fn remove(&self, id: u64) -> Result<(), Error> {
        if id == self.id {
            return Err(Error::Invalid(
                "a node cannot see its own removal end; call this on another one".to_owned(),
            ));
        }
        self.call(Command::remove(NodeId(id)), Error::Unknown).await?;
        self.until(move |node| node.is_gone(NodeId(id))).await.map_err(|_| Error::Unknown)
    }

    /// Lets a new range begin at this key, and waits for as long as that takes. Calls for its keys wait while they are copied.
    ///
    /// # Errors
    /// If keys are divided by hash, this one has more than 1,024 bytes, or [`Part::split_off`] is not implemented. After [`Error::Unknown`], call it again.
    pub async fn split(&self, at: S::Key) -> Result<(), Error> {
        let first = at.to_bytes();
        self.call(Command::split::<S>(&at), Error::Unknown).await?;
        self.until(move |node| node.has_range_at(&first)).await.map_err(|_| Error::Unknown)
    }

    /// Waits until no node is being added or removed, and no part has to move or split. That is for ever if a node that is to get parts does not run.
    ///
    /// # Errors
    /// If most nodes do not answer, one belongs to another cluster, or this one is stopped or removed.
    pub async fn settled(&self) -> Result<(), Error> {
        self.call(Command::refresh(), Error::Stopped).await?;
        tokio::select! {
            biased;
            settled = self.until(Node::is_settled) => settled,
            error = self.other_cluster().await? => Err(error),
        }
    }

    /// What this node knows of its cluster.
    ///
    /// # Errors
    /// [`Error::Stopped`]
    pub async fn status(&self) -> Result<Status, Error> {
        self.handle.inspect(|node, _| node.status()).await.map_err(|_| Error::Stopped)
    }

    /// The number of the part that has this key, as in [`Status::parts`].
    ///
    /// # Errors
    /// If the node has stopped, or has not heard of its cluster yet.
    pub async fn part_of(&self, key: S::Key) -> Result<u32, Error> {
        let key = key.to_bytes();
        let part = self.handle.inspect(move |node, _| node.part_of(&key)).await;
        part.map_err(|_| Error::Stopped)?.ok_or(Error::Unavailable)
    }

    /// Waits until the node ends, and returns why.
    pub async fn ended(&self) -> Ended {
        let mut ended = self.ended.clone();
        ended.wait_for(Option::is_some).await.ok().and_then(|ended| ended.clone()).unwrap_or(Ended::Panicked)
    }

    /// Lets other nodes lead, and stops this one once its calls are answered, or after `drain_max` of [`Limits`](crate::Limits). It can then be
    /// started again.
    ///
    /// # Errors
    /// If the node had ended by itself.
    pub async fn stop(&self) -> Result<(), Ended> {
        // Fails if the node has ended, which the following finds out.
        let _ = self.handle.enter(|callers, _| callers.leave()).await;
        self.handle.stop();
        let ended = self.ended().await;
        if matches!(ended, Ended::Stopped) { Ok(()) } else { Err(ended) }
    }

    /// Returns `lost` if the node ends before there is an outcome.
    async fn call(&self, command: Command, lost: Error) -> Result<Vec<Reply>, Error> {
        let (caller, result) = oneshot::channel();
        let entered = self.handle.enter(|callers, commands| commands.submit(callers.expect(caller), command));
        entered.await.map_err(|_| Error::Stopped)?;
        let result = result.await.unwrap_or(Err(lost));
        if result != Err(Error::Unavailable) {
            return result;
        }
        tokio::select! {
            biased;
            error = self.other_cluster().await? => Err(error),
            () = std::future::ready(()) => result,
        }
    }

    /// A future that is ready once a node turns out to belong to another cluster.
    async fn other_cluster(&self) -> Result<impl Future<Output = Error>, Error> {
        let nodes = self.handle.inspect(|node, _| node.expected()).await.map_err(|_| Error::Stopped)?;
        Ok(async move { Error::OtherCluster(self.handle.stranger_among(&nodes).await.0) })
    }

    async fn until(&self, holds: impl Fn(&Node) -> bool + Send + 'static) -> Result<(), Error> {
        let (caller, result) = oneshot::channel();
        // If this fails, it drops `caller`.
        let _ = self.handle.enter(|callers, _| callers.watch(Box::new(holds), caller)).await;
        result.await.unwrap_or(Err(Error::Stopped)).map(drop)
    }
}

fn only<T: DeserializeOwned>(replies: &[Reply]) -> Result<T, Error> {
    replies.first().map_or_else(|| unreachable!("each change and query has a reply"), Reply::decode)
}

impl<S> fmt::Debug for Shards<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shards").field("id", &self.id).finish_non_exhaustive()
    }
}
