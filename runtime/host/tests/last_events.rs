//! A host writes nothing that could keep a restart from repeating an event, until the application has handled that event.

use std::{convert::Infallible, hash::Hasher, panic::resume_unwind};

use quorate_host::{Application, Commands, Durable, Host, InputOf, Machine, OutboxOf, Postcard, Seed, Time};
use quorate_machine::Tag;

use super::common::Cluster;

/// Like a saga, it reports its end only until the WAL has that end.
struct Job {
    has_ended: bool,
}

impl Machine for Job {
    type Message = ();
    type Command = ();
    /// Whether the job has ended.
    type Record = bool;
    type Event = ();

    fn step(&mut self, _: Time, input: InputOf<Self>, out: &mut OutboxOf<Self>) {
        if matches!(input, InputOf::<Self>::Submit { .. }) {
            self.has_ended = true;
            out.emit(());
            out.note(true);
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }

    fn digest(&self, _: &mut dyn Hasher) {}
}

impl Durable for Job {
    type Config = ();
    type Image = bool;
    type Error = Infallible;

    fn absorb(image: &mut bool, has_ended: bool) -> Result<(), Infallible> {
        *image = has_ended;
        Ok(())
    }

    fn recover((): (), has_ended: bool, _: Seed, _: Time) -> Result<Self, Infallible> {
        Ok(Self { has_ended })
    }

    fn checkpoint(&self, record: &mut dyn FnMut(bool)) {
        record(self.has_ended);
    }
}

/// Ends the job in the first turn.
struct Caller {
    crashes: bool,
}

impl Application for Caller {
    type Machine = Job;
    type Codec = Postcard;

    fn on_start(&mut self, _: &Job, commands: &mut Commands<()>) {
        commands.submit(Tag(1), ());
    }

    fn on_event(&mut self, _: Time, (): (), _: &mut Commands<()>) {}

    fn on_turn_end(&mut self) {
        if self.crashes {
            resume_unwind(Box::new("a crash before the replies are sent"));
        }
    }
}

#[test]
pub(crate) fn a_crash_before_the_end_of_a_turn_does_not_lose_its_events() {
    for crashes in [true, false] {
        let mut cluster = Cluster::new(1);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let host = Host::open(cluster.config(1), cluster.listener(1), (), Caller { crashes }).unwrap();
            host.handle().stop();
            assert_eq!(tokio::spawn(host.run()).await.is_err(), crashes);
        });
        drop(runtime);

        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let _guard = runtime.enter();
        let host = Host::open(cluster.config(1), cluster.listener(1), (), Caller { crashes }).unwrap();
        assert_eq!(host.machine().has_ended, !crashes);
    }
}
