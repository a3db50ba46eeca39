use quorate_machine::{Durable, Input, InputOf, Machine, NodeId, OutboxOf, Seed, Tag, Ticket, Time};

/// A node that sends texts, and stores those that it receives.
#[derive(Default)]
pub(crate) struct Note {
    pub(crate) texts: Vec<&'static str>,
    unsynced: Vec<(Ticket, &'static str)>,
}

#[derive(Debug, PartialEq)]
pub(crate) enum Event {
    /// The text was sent.
    Sent(Tag),
    /// A received text is on disk.
    Noted(&'static str),
}

impl Machine for Note {
    type Message = &'static str;
    type Command = (NodeId, &'static str);
    type Record = &'static str;
    type Event = Event;

    fn step(&mut self, _: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        match input {
            Input::Submit { tag, command: (to, text) } => {
                out.emit(Event::Sent(tag));
                out.send(to, text);
            }
            Input::Receive { message: text, .. } => {
                self.texts.push(text);
                self.unsynced.push((out.persist(text), text));
            }
            Input::Persisted(upto) => {
                let covered = self.unsynced.partition_point(|(ticket, _)| *ticket <= upto);
                self.unsynced.drain(..covered).for_each(|(_, text)| out.emit(Event::Noted(text)));
            }
            Input::Wake => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }

    fn digest(&self, mut hasher: &mut dyn std::hash::Hasher) {
        std::hash::Hash::hash(&self.texts, &mut hasher);
    }
}

impl Durable for Note {
    type Config = ();
    type Image = Vec<&'static str>;
    type Error = std::convert::Infallible;

    fn absorb(image: &mut Self::Image, text: &'static str) -> Result<(), Self::Error> {
        image.push(text);
        Ok(())
    }

    fn recover((): (), texts: Self::Image, _: Seed, _: Time) -> Result<Self, Self::Error> {
        Ok(Self { texts, unsynced: Vec::new() })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(&'static str)) {
        self.texts.iter().for_each(|text| record(text));
    }
}
