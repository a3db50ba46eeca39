//! A state machine whose records are pieces of a text, and a node that writes them.

use std::{
    convert::Infallible,
    error::Error,
    hash::Hasher,
    path::Path,
    sync::mpsc::{self, Receiver},
};

use quorate_journal::{Folder, Identity, Journal, Limits, Postcard, Report};
use quorate_machine::{Durable, InputOf, Machine, NodeId, OutboxOf, Seed, Ticket, Time};

pub(super) struct Text {
    pieces: Vec<String>,
}

impl Machine for Text {
    type Message = ();
    type Command = ();
    type Record = String;
    type Event = ();

    fn step(&mut self, _: Time, _: InputOf<Self>, _: &mut OutboxOf<Self>) {}

    fn deadline(&self) -> Option<Time> {
        None
    }

    fn digest(&self, _: &mut dyn Hasher) {}
}

impl Durable for Text {
    type Config = ();
    type Image = Vec<String>;
    type Error = Infallible;

    fn absorb(pieces: &mut Vec<String>, piece: String) -> Result<(), Infallible> {
        pieces.push(piece);
        Ok(())
    }

    fn recover((): (), pieces: Vec<String>, _: Seed, _: Time) -> Result<Self, Infallible> {
        Ok(Self { pieces })
    }

    /// Combines several pieces in each record.
    fn checkpoint(&self, record: &mut dyn FnMut(String)) {
        for pieces in self.pieces.chunks(10) {
            record(pieces.concat());
        }
    }
}

pub(super) struct Node {
    text: Text,
    pub(super) journal: Journal,
    progressed: Receiver<()>,
}

impl Node {
    pub(super) fn open(data: &Path, limits: Limits) -> Result<Self, Box<dyn Error>> {
        let identity = Identity { cluster: "test".into(), node: NodeId(1) };
        let folder = Folder::open_for(data, identity, &[NodeId(1)].into())?;

        let (notify, progressed) = mpsc::channel();
        let inherit_mutant = crate::inherit_mutant();
        let observe = move |report: Report<'_>| {
            inherit_mutant();
            if matches!(report, Report::Progress) {
                let _ = notify.send(());
            }
        };

        let recover = |pieces| Ok(Text { pieces });
        let (text, journal, _) = Journal::open::<Text, Postcard>(folder, limits, recover, observe)?;
        Ok(Self { text, journal, progressed })
    }

    pub(super) fn text(&self) -> String {
        self.text.pieces.concat()
    }

    /// Writes a piece, and waits until it is acknowledged.
    pub(super) fn append(&mut self, piece: &str) {
        self.text.pieces.push(piece.to_owned());
        let ticket = Ticket(self.text.pieces.len() as u64);
        self.journal.persist::<_, Postcard>(Some(ticket), piece.to_owned()).unwrap();
        self.journal.flush();
        self.wait_until(|journal| journal.is_caught_up(ticket));
    }

    /// Writes a checkpoint or begins a segment if one is due, and waits until a checkpoint is complete.
    pub(super) fn checkpoint_if_due(&mut self) {
        self.journal.checkpoint_if_due::<_, Postcard>(&self.text);
        self.wait_until(|journal| !journal.is_checkpointing());
    }

    fn wait_until(&mut self, is_done: impl Fn(&Journal) -> bool) {
        while !is_done(&self.journal) {
            self.progressed.recv().unwrap();
            self.journal.progress().unwrap();
        }
    }
}
