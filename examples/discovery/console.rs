//! Reads commands from standard input, one at a time, and prints a line for each.

use std::{io, io::BufRead as _, io::Read as _, io::Write as _, sync::Arc, sync::Mutex, sync::mpsc};

use quorate_journal::{Inbox, Tag};
use quorate_machine::Either::Second;
use quorate_raft::node::{Change, Command, Event, RaftNode};

use super::{Result, log::explain, map::Map, map::Operation, recipe::Node};

pub(super) const COMMANDS: &str =
    "the commands are put KEY VALUE, get KEY, members, leave, remove ID and replace ID";
/// One command runs at a time, so one tag is enough. The event loop's own tags begin at 1.
pub(super) const TAG: Tag = Tag(0);
const LINE_BYTES_MAX: usize = 4096;

pub(super) struct Console {
    pub(super) inbox: Inbox<Node>,
    pub(super) map: Arc<Mutex<Map>>,
    pub(super) outcomes: mpsc::Receiver<Event>,
}

impl Console {
    /// The node keeps running after the end of the input, since the others may need its vote.
    pub(super) fn run(self) -> io::Result<()> {
        let mut input = io::stdin().lock();
        let mut line = Vec::new();
        while input.by_ref().take(LINE_BYTES_MAX as u64 + 1).read_until(b'\n', &mut line)? > 0 {
            if line.len() > LINE_BYTES_MAX && !line.ends_with(b"\n") {
                input.skip_until(b'\n')?;
            }
            let response = self.execute(&line).unwrap_or_else(|error| format!("error: {error}"));
            writeln!(io::stdout(), "{response}")?;
            line.clear();
        }
        Ok(())
    }

    fn execute(&self, line: &[u8]) -> Result<String> {
        if line.len() > LINE_BYTES_MAX {
            return Err(format!("a line has at most {LINE_BYTES_MAX} bytes").into());
        }

        let operation = match std::str::from_utf8(line)?.trim().splitn(3, ' ').collect::<Vec<_>>()[..] {
            ["members"] => return self.query(describe),
            ["get", key] => {
                self.call(Command::Read)?;
                let map = self.map.lock().expect("no panic");
                return Ok(map.values.get(key).map_or("not set".into(), |value| format!("{value:?}")));
            }
            ["put", key, value] if !key.is_empty() => Operation::Put { key: key.into(), value: value.into() },
            ["leave"] => Operation::Remove { id: self.query(|raft| raft.status().id)? },
            ["remove", id] => {
                // A removal is permanent, so it must not affect a mistyped id.
                let id = id.parse()?;
                if !self.query(move |raft| raft.members().addresses().contains_key(&id))? {
                    return Err(format!("{id} is not a member").into());
                }
                Operation::Remove { id }
            }
            ["replace", id] => {
                // The leader then adds the node again, as it adds any node that gossip reports.
                self.call(Command::ChangeMembership(vec![Change::Remove { id: id.parse()? }]))?;
                return Ok("ok".into());
            }
            _ => return Err(COMMANDS.into()),
        };
        self.call(operation.propose()?)?;
        Ok("ok".into())
    }

    fn call(&self, command: Command) -> Result<()> {
        self.inbox.submit(TAG, Second(command))?;
        match self.outcomes.recv()? {
            Event::Proposed { .. } | Event::Readable { .. } => Ok(()),
            Event::Rejected { error, .. } => Err(format!("rejected: {}", error.reason).into()),
            _ => Err("the outcome is unknown, so the command may still take effect".into()),
        }
    }

    fn query<T: Send + 'static>(&self, query: impl FnOnce(&RaftNode) -> T + Send + 'static) -> Result<T> {
        let (sender, result) = mpsc::channel();
        self.inbox.visit(move |node, _| _ = sender.send(query(node.second())))?;
        Ok(result.recv()?)
    }
}

fn describe(raft: &RaftNode) -> String {
    if let Some(waiting) = raft.waiting() {
        return explain(waiting);
    }

    let state = match raft.leader() {
        None => "no leader".into(),
        Some(leader) if raft.are_members_settled() => format!("leader {leader}"),
        Some(leader) => format!("changing to {:?}, leader {leader}", raft.members().target()),
    };
    format!("voters {:?}, {state}", raft.members().voters().ids())
}
