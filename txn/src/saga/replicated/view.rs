//! What a runner reads of the log. The log lives on another thread, so the runner asks for a copy of what it needs.

use alloc::vec::Vec;

use quorate_machine::NodeId;

use super::{
    entry::{Position, Request},
    log::Log,
    open_sagas::OpenSagas,
};

/// How many requests a view has at most.
const REQUESTS_MAX: usize = 1_024;

/// What a runner needs for its next [turn](super::Runner::turn).
#[derive(Clone, Copy, Debug)]
pub struct Query {
    /// The id under which the runner claims or owns the log.
    pub(super) owner: Option<NodeId>,
    pub(super) is_claiming: bool,
}

/// The response to a [`Query`].
#[derive(Clone, Debug)]
pub struct View {
    pub(super) position: Position,
    pub(super) open_count: usize,
    pub(super) ended_count: u64,
    pub(super) has_requests: bool,
    /// The oldest requests that wait, if the runner owns the log.
    pub(super) requests: Vec<Request>,
    /// The sagas, if the runner's claim has just succeeded.
    pub(super) sagas: Option<OpenSagas>,
}

impl Log {
    /// Copies what `query` asks for.
    pub fn view(&self, query: Query) -> View {
        let waiting = self.requests.waiting();
        let mut view = View {
            position: self.position,
            open_count: self.image.sagas.len(),
            ended_count: self.ended_count,
            has_requests: !waiting.is_empty(),
            requests: Vec::new(),
            sagas: None,
        };
        if query.owner.is_none() || query.owner != self.position.owner {
            return view;
        }

        view.requests = waiting.iter().take(REQUESTS_MAX).map(|(_, request)| request.clone()).collect();
        if query.is_claiming {
            view.sagas = Some(self.for_owner());
        }
        view
    }
}
