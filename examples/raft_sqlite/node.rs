//! The event loop: it connects Raft, the recipe and the transport, and answers the lines that are typed.

use std::{collections::BTreeMap, io, net::SocketAddr};

use quorate_raft::{Change, Command, Event, Message, NodeId, Tag};

use super::database::{self, Database};
use super::driver::{Driver, Output, Permit};
use super::recipe::{Replica, Result};
use super::tcp::{self, Handshake, Identity, Purpose};
use super::transfer::{Download, Server};

const COMMANDS: &str = "the commands are put KEY VALUE, get KEY, add ID ADDRESS, remove ID and transfer";

pub(super) struct Node {
    pub(super) own: Identity,
    pub(super) driver: Driver,
    pub(super) replica: Replica<Database>,
    pub(super) server: Server,
    /// What each typed command without an outcome is about: its key, or else its name.
    pub(super) subjects: BTreeMap<Tag, String>,
}

impl Node {
    /// Runs until an error, after which the process must exit.
    pub(super) fn run(mut self) -> Result<()> {
        loop {
            match self.driver.next_output()? {
                Output::Message { from, message } => self.on_message(from, message)?,
                Output::Event(event) => self.on_event(&event)?,
                Output::Typed(line, permit) => self.on_line(&line, permit),
            }

            // A node that requests a checkpoint also responds to heartbeats, so this runs soon enough.
            self.server.poll(|| self.replica.database.checkpoint());
        }
    }

    fn on_message(&mut self, from: NodeId, message: Message) -> Result<()> {
        let start_fetch = || {
            let handshake = Handshake { from: self.own.clone(), to: from, purpose: Purpose::Checkpoint };
            let address = self.driver.address(from).unwrap_or_default();
            Download::start(move || tcp::connect(&handshake, address.parse().map_err(io::Error::other)?))
        };

        if self.replica.admits(self.driver.raft(), &message, start_fetch)? {
            self.driver.receive(from, message);
        }
        Ok(())
    }

    fn on_event(&mut self, event: &Event) -> Result<()> {
        if let Some(command) = self.replica.handle(self.driver.raft(), self.driver.clock(), event)? {
            self.driver.submit(command);
        }

        match event {
            Event::Membership(new) if !new.are_changing() => eprintln!("the voters are {:?}", new.target()),
            Event::Compacted { last, .. } => eprintln!("compacted the log up to index {}", last.index),
            _ => {}
        }
        self.reply(event)
    }

    fn on_line(&mut self, line: &str, permit: Permit) {
        match parse(line) {
            Ok((subject, command)) => {
                let tag = self.driver.submit_typed(command, permit);
                self.subjects.insert(tag, subject.to_owned());
            }
            Err(error) => println!("error: {error}"),
        }
    }

    /// Prints the outcome of a typed command. Outcomes can overtake each other, so each names its subject.
    fn reply(&mut self, event: &Event) -> Result<()> {
        let Some(subject) = event.tag().and_then(|tag| self.subjects.remove(&tag)) else { return Ok(()) };
        match event {
            Event::Readable { .. } => match self.replica.database.get(&subject)? {
                Some(value) => println!("{subject} = {value}"),
                None => println!("{subject} is not set"),
            },
            Event::Rejected { error, .. } => println!("{subject}: rejected: {}", error.reason),
            Event::Unknown { .. } => println!("{subject}: unknown"),
            _ => println!("{subject}: ok"),
        }
        Ok(())
    }
}

/// Returns the subject and the command.
fn parse(line: &str) -> Result<(&str, Command)> {
    let words: Vec<&str> = line.trim().splitn(3, ' ').collect();
    match words[..] {
        ["put", key, value] => Ok((key, Command::Propose(database::put(key, value)?))),
        ["get", key] => Ok((key, Command::Read)),
        ["add", id, address] => {
            let address = address.parse::<SocketAddr>()?.to_string().into();
            Ok(("add", Command::ChangeMembership(vec![Change::AddVoter { id: id.parse()?, address }])))
        }
        ["remove", id] => Ok(("remove", Command::ChangeMembership(vec![Change::Remove { id: id.parse()? }]))),
        ["transfer"] => Ok(("transfer", Command::TransferLeadership(None))),
        _ => Err(COMMANDS.into()),
    }
}
