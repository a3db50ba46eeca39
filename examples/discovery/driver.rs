//! The event loop. It performs the outputs of the `Runner`, and passes the events to the map and the recipe.

use std::sync::{Arc, Mutex, mpsc::Sender};
use std::{collections::BTreeMap, net::SocketAddr, task::Poll, time::Duration, time::Instant};

use quorate_gossip as gossip;
use quorate_journal::{Bytes, NodeId, Output, Runner, Tag};
use quorate_machine::Either::{First, Second};
use quorate_raft as raft;

use super::log::{REPLACE, explain, print, warn};
use super::recipe::{self, Command, Discovery, Event, Node};
use super::{Result, console, map::Map, status, tcp::Tcp, udp::Udp};

const TICK: Duration = Duration::from_millis(250);
const NO_MAJORITY: &str = "this node finds no majority of the voters, so it serves no reads or writes";

pub(super) struct Driver {
    pub(super) id: NodeId,
    pub(super) runner: Runner<Node>,
    pub(super) udp: Udp,
    pub(super) routes: BTreeMap<NodeId, Bytes>,
    pub(super) tcp: Tcp,
    pub(super) discovery: Discovery,
    pub(super) map: Arc<Mutex<Map>>,
    /// Takes the outcomes of the console's commands.
    pub(super) replies: Sender<raft::Event>,
    pub(super) last_tag: u64,
    /// Whether the log says that this node has joined, and has reported no trouble since.
    pub(super) has_joined: bool,
    pub(super) started: Instant,
}

impl Driver {
    /// Runs until the node is removed, or fails.
    pub(super) fn run(mut self) -> Result<()> {
        let mut next_tick = Instant::now() + TICK;
        while !self.discovery.may_exit {
            match self.runner.next_output_timeout(next_tick.saturating_duration_since(Instant::now()))? {
                Poll::Ready(Some(Output::Send { to, message: First(message) })) => {
                    if let Some(address) = self.routes.get(&to).and_then(parse) {
                        self.udp.send(address, Some(&message));
                    }
                }
                Poll::Ready(Some(Output::Send { to, message: Second(message) })) => {
                    if let Some(address) = address(&mut self.runner, to) {
                        self.tcp.send(to, address, message);
                    }
                }
                Poll::Ready(Some(Output::Emit(event))) => self.on_event(event)?,
                Poll::Ready(None) | Poll::Pending => {} // nothing calls `Inbox::stop`
            }

            if next_tick <= Instant::now() {
                self.tick();
                next_tick = Instant::now() + TICK;
            }
        }
        eprintln!("{} is removed from the cluster, which will not add this id again", self.id);
        Ok(())
    }

    pub(super) fn submit(&mut self, command: Command) {
        self.last_tag += 1;
        self.runner.submit(Tag(self.last_tag), command);
    }

    fn on_event(&mut self, event: Event) -> Result<()> {
        self.discovery.observe(&event);
        match event {
            First(gossip::Event::Replaced { by }) => return Err(format!("{by:?} has the same id").into()),
            First(event) => self.routes.extend(event.route()),
            Second(event) if event.tag() == Some(console::TAG) => self.replies.send(event)?,
            Second(event) => {
                let response = self.map.lock().expect("no panic").observe(&event)?;
                if let Some(command) = response {
                    self.submit(Second(command));
                }
            }
        }
        Ok(())
    }

    fn tick(&mut self) {
        let removed = self.map.lock().expect("no panic").removed.clone();
        for command in self.discovery.next_commands(&removed) {
            self.submit(command);
        }

        if let Some(command) = self.runner.visit(|node, _| status::publish(node)) {
            self.submit(command);
        }

        self.tcp.queues.retain(|(id, known), _| address(&mut self.runner, *id) == Some(*known));
        self.runner.visit(|node, _| self.routes.retain(|id, _| node.first().member(*id).is_some()));
        self.log_status(removed.contains(&self.id));
    }

    fn log_status(&mut self, is_leaving: bool) {
        self.runner.visit(|node, now| {
            if let Some(waiting) = node.second().waiting() {
                warn(&explain(waiting));
                self.has_joined = false;
            } else if is_leaving && node.second().members().voters().contains(self.id) {
                warn("this node is leaving, but is still a voter. Keep it running until it exits");
            } else if is_leaving {
                warn("waiting for a leader. If this lasts, check the voters, the seeds and the UDP port");
            } else if self.started.elapsed() >= status::ELECTION_WAIT && status::lacks_majority(node) {
                warn(&format!("{NO_MAJORITY}: {}", status::describe(node)));
                self.has_joined = false;
            } else if !self.has_joined && status::has_joined(node) {
                let members = status::voters_and_leader(node.second());
                print(&format!("{} has joined the cluster: {members}", self.id));
                self.has_joined = true;
            }

            let recent = node.second().last_ignored().filter(|ignored| now.since(ignored.at) < 4 * TICK);
            match recent {
                Some(ignored) if ignored.reason == raft::IgnoreReason::FromOtherWal => {
                    warn(&format!("{ignored}. {REPLACE}"));
                }
                Some(ignored) if ignored.reason.needs_operator() => warn(&ignored.to_string()),
                _ => {}
            }
        });
    }
}

fn address(runner: &mut Runner<Node>, id: NodeId) -> Option<SocketAddr> {
    parse(&runner.visit(|node, _| recipe::address(node, id))?)
}

fn parse(address: &Bytes) -> Option<SocketAddr> {
    std::str::from_utf8(address).ok()?.parse().ok()
}
