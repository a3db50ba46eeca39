use std::{
    io,
    sync::mpsc::{self, Receiver},
    thread,
    time::Duration,
};

use quorate_raft::Role;
use quorate_replica::Broken;
use tokio::sync::watch;

use crate::block_on;

/// How long a node waits until its callers can see a change.
const PUBLISH_TIMEOUT: Duration = Duration::from_millis(5);

/// A node's role, term and leader, for display and routing.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct View {
    /// The node's role.
    pub role: Role,
    /// The node's term.
    pub term: u64,
    /// The leader of this term, if the node knows it.
    pub leader: Option<u64>,
    /// The voters, as they will be once any membership change is complete.
    pub members: Vec<u64>,
    /// Whether a membership change is in progress.
    pub are_members_changing: bool,
    /// Why the node has stopped participating in the cluster, if it has. It is then a follower without a
    /// leader.
    pub broken: Option<Broken>,
}

impl View {
    pub(crate) fn first(config: &quorate_replica::Config) -> Self {
        let members = config.raft.voters.ids().iter().map(|id| id.0).collect();
        let role = Role::Follower;
        Self { role, term: 0, leader: None, members, are_members_changing: false, broken: None }
    }
}

/// Publishes a node's view to its callers. The view cannot be updated while a caller borrows it, so a
/// separate thread does the waiting. Otherwise the node would miss its heartbeats.
pub(crate) struct Publisher {
    view: watch::Sender<View>,
    published: Published,
}

/// Receives each view once callers can see it.
struct Published(Receiver<View>);

/// The writer of a view and its two readers.
pub(crate) struct Channel {
    pub(crate) publisher: Publisher,
    /// For the node's own handles, which borrow it only briefly.
    pub(crate) view: watch::Receiver<View>,
    /// For callers.
    pub(crate) published: watch::Receiver<View>,
}

/// Starts the thread that copies each new view to the callers' reader.
pub(crate) fn channel(first: View) -> io::Result<Channel> {
    let (view, own) = watch::channel(first.clone());
    let (published_in, published) = watch::channel(first);
    let (copied, seen) = mpsc::channel();

    let mut latest = own.clone();
    thread::Builder::new().name("view".to_owned()).spawn(move || {
        while block_on(latest.changed()).is_ok() {
            let view = latest.borrow_and_update().clone();
            published_in.send_replace(view.clone());
            let _ = copied.send(view); // fails if the node has ended
        }
        drop(published_in);
        drop(copied);
    })?;

    Ok(Channel { publisher: Publisher { view, published: Published(seen) }, view: own, published })
}

impl Publisher {
    /// Updates the view, and waits briefly for it to be published, so that a caller that gets a response
    /// finds a view that is at least as new.
    pub(crate) fn change(&self, change: impl FnOnce(&mut View)) {
        self.view.send_modify(change);
        let latest = self.view.borrow().clone();
        while let Ok(published) = self.published.0.recv_timeout(PUBLISH_TIMEOUT) {
            if published == latest {
                break;
            }
        }
    }

    pub(crate) fn term(&self) -> u64 {
        self.view.borrow().term
    }
}

impl Drop for Published {
    /// Gives callers a moment to see the end, too. By now the sender of the view is dropped.
    fn drop(&mut self) {
        while self.0.recv_timeout(PUBLISH_TIMEOUT).is_ok() {}
    }
}
