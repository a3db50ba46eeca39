//! Reads commands from standard input, one at a time, and prints a line for each.

use std::{io, io::BufRead as _, io::Read as _, io::Write as _, sync::Arc, sync::Mutex, sync::mpsc};

use quorate_journal::{Inbox, Tag};
use quorate_machine::Either::Second;
use quorate_raft::{Change, Command, Event, NodeId};

use super::{Result, map::Map, map::Operation, recipe::Node, status};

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
            ["members"] => return self.query(status::describe),
            ["get", key] => {
                self.call(Command::Read)?;
                let map = self.map.lock().expect("no panic");
                return Ok(map.values.get(key).map_or("not set".into(), |value| format!("{value:?}")));
            }
            ["put", key, value] if !key.is_empty() => Operation::Put { key: key.into(), value: value.into() },
            ["leave"] => self.removal(self.query(|node| node.second().status().id)?)?,
            ["remove", id] => {
                // A removal is permanent, so it must not affect a mistyped id.
                let id = id.parse()?;
                if !self.query(move |node| node.second().members().addresses().contains_key(&id))? {
                    return Err(format!("{id} is not a member").into());
                }
                self.removal(id)?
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

    /// Fails unless another voter stays.
    fn removal(&self, id: NodeId) -> Result<Operation> {
        self.call(Command::Read)?; // the map then has all earlier removals
        let members = self.query(|node| node.second().members().clone())?;
        let map = self.map.lock().expect("no panic");

        let stays = |other: &NodeId| members.voters().contains(*other) && !map.removed.contains(other);
        if !members.target().iter().any(|other| *other != id && stays(other)) {
            return Err(format!("{id} is the last voter: let another node join first").into());
        }
        Ok(Operation::Remove { id })
    }

    fn call(&self, command: Command) -> Result<()> {
        self.inbox.submit(TAG, Second(command))?;
        match self.outcomes.recv()? {
            Event::Proposed { .. } | Event::Readable { .. } => Ok(()),
            Event::Rejected { error, .. } => Err(format!("rejected: {}", error.reason).into()),
            _ => Err("the outcome is unknown, so the command may still take effect".into()),
        }
    }

    fn query<T: Send + 'static>(&self, query: impl FnOnce(&Node) -> T + Send + 'static) -> Result<T> {
        let (sender, result) = mpsc::channel();
        self.inbox.visit(move |node, _| _ = sender.send(query(node)))?;
        Ok(result.recv()?)
    }
}
