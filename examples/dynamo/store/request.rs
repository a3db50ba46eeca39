//! Gets and puts. The client's node asks the key's three replicas, and waits for two of them.
//!
//! A put first goes to one replica alone, which gives the write its number. The others then merge that replica's values.

use std::{collections::BTreeSet, time::Duration};

use quorate_machine::{NodeId, OutboxOf, Tag, Time};

use super::{
    super::message::{Event, Message, Outcome, Values, Write},
    Store,
};

const QUORUM: usize = 2;
/// A retry can store a put twice, so this must exceed the usual round trip.
const RETRY_AFTER: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Clone, Debug)]
pub(super) struct Request {
    tag: Tag,
    key: String,
    /// The write of a put, until a replica has stored it.
    write: Option<Write>,
    /// The merged values of the replicas that have responded.
    values: Values,
    responded: BTreeSet<NodeId>,
    began_at: Time,
}

impl Store {
    pub(super) fn begin_request(
        &mut self,
        now: Time,
        tag: Tag,
        key: String,
        write: Option<Write>,
        out: &mut OutboxOf<Self>,
    ) {
        let id = self.rng.draw();
        let request =
            Request { tag, key, write, values: Values::new(), responded: BTreeSet::new(), began_at: now };
        self.requests.insert(id, request);
        self.ask_replicas(now, id, out);
    }

    pub(super) fn on_response(
        &mut self,
        now: Time,
        from: NodeId,
        id: u64,
        values: &Values,
        out: &mut OutboxOf<Self>,
    ) {
        let Some(request) = self.requests.get_mut(&id) else { return };
        request.values.sync(values);
        request.responded.insert(from);

        if request.responded.len() >= QUORUM {
            out.emit(Event { tag: request.tag, outcome: Outcome::Values(request.values.clone()) });
            self.requests.remove(&id);
        } else if request.write.is_some() {
            request.write = None;
            self.ask_replicas(now, id, out);
        }
    }

    /// A message may have been lost, or φ may now suspect a replica.
    pub(super) fn retry_requests(&mut self, now: Time, out: &mut OutboxOf<Self>) {
        for (id, request) in self.requests.clone() {
            let age = now.since(request.began_at);
            if age >= TIMEOUT {
                let outcome = if self.fetches.is_empty() { Outcome::Timeout } else { Outcome::CatchingUp };
                out.emit(Event { tag: request.tag, outcome });
                self.requests.remove(&id);
            } else if age >= RETRY_AFTER {
                self.ask_replicas(now, id, out);
            }
        }
    }

    fn ask_replicas(&mut self, now: Time, id: u64, out: &mut OutboxOf<Self>) {
        let Request { key, write, values, responded, .. } = self.requests[&id].clone();
        let replicas = self.peers.replicas(now, &key);
        if !self.has_caught_up || replicas.len() < QUORUM {
            return;
        }

        if let Some(write) = write {
            self.send(now, replicas[0], Message::Write { request: id, key, write }, out);
            return;
        }

        for replica in replicas {
            if !responded.contains(&replica) {
                let merge = Message::Merge { request: id, key: key.clone(), values: values.clone() };
                self.send(now, replica, merge, out);
            }
        }
    }
}
