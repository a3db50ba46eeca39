//! One ordered connection for each direction between two processes, as in the host's transport.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    net::SocketAddr,
    time::Duration,
};

use quorate_host::admission::{FolderId, Notice, Trust};
use quorate_machine::{Input, NodeId, Time};
use quorate_raft::Message;
use tokio::sync::watch;

use super::world::World;

const NOTICE_EVERY: Duration = Duration::from_secs(1);
/// How long a connection can stay open after the host of its sender has failed.
const KEEPALIVE: Duration = Duration::from_secs(5);

/// A sender and a receiver.
pub(super) type Route = (NodeId, NodeId);

#[derive(Default)]
pub(super) struct Network {
    connections: BTreeMap<Route, Connection>,
    /// No connection can be made on these routes.
    pub(super) cut: BTreeSet<Route>,
    /// Frames wait on these routes.
    pub(super) stalled: BTreeSet<Route>,
}

enum Frame {
    Notice(Box<Notice>),
    Message(Message),
}

struct Connection {
    /// The index of the sender's directory.
    directory: usize,
    frames: VecDeque<Frame>,
    changes: watch::Receiver<()>,
    announced: BTreeMap<NodeId, FolderId>,
    next_notice: Time,
    trust: Trust,
    /// If the sender has stopped, when the receiver will notice that.
    ends_at: Option<Time>,
}

impl World {
    pub(super) fn run_network(&mut self) {
        let running: Vec<NodeId> = self.processes.keys().copied().collect();
        for from in &running {
            for to in running.iter().filter(|to| *to != from) {
                self.dial_sometimes((*from, *to));
                self.send_notice_if_due((*from, *to));
            }
        }

        let routes: Vec<Route> = self.network.connections.keys().copied().collect();
        for route in routes {
            while !self.network.stalled.contains(&route) && self.rng.below(8) > 0 && self.deliver(route) {}
        }
    }

    pub(super) fn send(&mut self, from: NodeId, to: NodeId, message: Message) {
        self.send_notice_if_due((from, to));
        if let Some(connection) = self.network.connections.get_mut(&(from, to)) {
            if connection.ends_at.is_none() {
                connection.frames.push_back(Frame::Message(message));
            }
        }
    }

    pub(super) fn close(&mut self, route: Route) {
        let (from, to) = route;
        if self.network.connections.remove(&route).is_some() {
            self.processes[&to].admission.on_disconnect(from);
        }
    }

    /// The peers of a stopped process notice that immediately, or late if its host has failed too.
    pub(super) fn end_connections(&mut self, node: NodeId) {
        let delay = self.pick(&[Duration::ZERO, KEEPALIVE]);
        self.network.connections.retain(|(_, to), _| *to != node);
        for ((from, _), connection) in &mut self.network.connections {
            if *from == node && connection.ends_at.is_none() {
                connection.ends_at = Some(self.now + delay);
            }
        }
    }

    fn dial_sometimes(&mut self, route: Route) {
        let (from, to) = route;
        let existing = self.network.connections.get(&route);
        let is_connected = existing.is_some_and(|connection| connection.ends_at.is_none());
        if is_connected || self.network.cut.contains(&route) || self.rng.below(4) > 0 {
            return;
        }

        // An undecided node has the incarnation zero, and displaces no open connection.
        let sender = &self.processes[&from];
        let incarnation = sender.admission.rejoin.incarnation(sender.settings.starts);
        let highest = self.processes[&to].incarnations.get(&from).copied().unwrap_or(0);
        let is_undecided = incarnation == 0 && existing.is_none();
        if incarnation < highest && !is_undecided {
            return;
        }

        let connection = Connection {
            directory: sender.directory,
            frames: VecDeque::new(),
            changes: sender.admission.rejoin.subscribe(),
            announced: BTreeMap::new(),
            next_notice: self.now,
            trust: Trust::Deferred,
            ends_at: None,
        };
        self.close(route);
        self.network.connections.insert(route, connection);
        self.processes.get_mut(&to).unwrap().incarnations.insert(from, incarnation.max(highest));
    }

    fn send_notice_if_due(&mut self, route: Route) {
        let (from, to) = route;
        let Some(connection) = self.network.connections.get_mut(&route) else { return };
        if connection.ends_at.is_some() {
            return;
        }

        let sender = &self.processes[&from];
        let shared = sender.admission.shared_folders();
        let has_changed = connection.changes.has_changed().unwrap() || shared != connection.announced;
        if !has_changed && self.now < connection.next_notice {
            return;
        }
        connection.changes.mark_unchanged();
        connection.announced = shared;
        connection.next_notice = self.now + NOTICE_EVERY;

        let others = sender.raft.members().addresses().keys().filter(|node| **node != from);
        let members = others.map(|node| (*node, SocketAddr::from(([127, 0, 0, 1], 1)).into())).collect();
        connection.frames.push_back(Frame::Notice(Box::new(sender.admission.notice_to(to, members))));
    }

    /// Returns `false` if the connection has no frame.
    fn deliver(&mut self, route: Route) -> bool {
        let (from, to) = route;
        let Some(connection) = self.network.connections.get_mut(&route) else { return false };
        let Some(frame) = connection.frames.pop_front() else {
            if connection.ends_at.is_some_and(|at| at <= self.now) {
                self.close(route);
            }
            return false;
        };
        if connection.trust == Trust::OtherRestore {
            return true;
        }

        let admission = &self.processes[&to].admission;
        let sender = connection.directory;
        match frame {
            Frame::Message(message) => {
                connection.trust = admission.recheck(from, connection.trust);
                if matches!(connection.trust, Trust::Accepted { .. }) {
                    self.check_message(sender, to);
                    self.step(to, Input::Receive { from, message });
                }
            }
            Frame::Notice(notice) => {
                let trust = admission.on_notice(from, &notice).unwrap();
                connection.trust = trust;
                self.act_on(route, trust);
            }
        }
        true
    }

    fn act_on(&mut self, route: Route, trust: Trust) {
        let (from, to) = route;
        let receiver = self.processes.get_mut(&to).unwrap();
        if trust.is_foreign() {
            receiver.incarnations.remove(&from);
        }
        if trust == Trust::OtherRestore {
            receiver.admission.on_disconnect(from);
        }

        self.release_if_decided(to);
        self.check_trust(route, trust);
        if trust == Trust::OwnIsOutdated {
            // The operator sets the directory aside.
            let index = self.processes[&to].directory;
            self.crash(to);
            self.directories[index].is_destroyed = true;
        }
    }
}
