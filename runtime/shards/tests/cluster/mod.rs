//! Simulated clusters, for `sim.rs` and the mutants.

mod invariants;
pub(crate) mod lasting;
pub(crate) mod lists;
mod marks;
mod plans;
mod process;
mod two_down;

use quorate_shards::machine::{Config, Event, Image, Message, Record};
use quorate_sim::{Bandwidth, Invariant, Marks, NodeId, NodeSet, Plan, Rng, Step, Subject, Tag, View};

pub(crate) use self::plans::plan;
use self::{
    lists::{Lists, ListsByPosition},
    plans::{Parameters, Request},
    process::{Clients, Process, Setup},
};

pub(crate) struct Cluster {
    /// Whether nodes leave storing their snapshots to checkpoints. Then a checkpoint cannot be compared with
    /// the records.
    pub(crate) expects_checkpoints: bool,
    /// Whether it runs the plans of [`lasting`].
    pub(crate) has_lasting_faults: bool,
}

impl Subject for Cluster {
    type Machine = Process;
    type App = Clients;

    fn config(&self, id: NodeId, plan: &Plan, _: &Clients) -> Setup {
        let Parameters { initial_members, settings, has_broken_link } =
            if self.has_lasting_faults { lasting::parameters(plan.seed) } else { Parameters::of(plan.seed) };
        let initial_members = u64::from(initial_members.min(plan.nodes));

        // A joining node knows only one member.
        let first_known = if id.0 <= initial_members { 1 } else { initial_members };
        let known = (first_known..=initial_members).map(NodeId);

        // In every third plan the programs disagree, and the first leader of the directory decides.
        let asks_for_positions = [false, true, id.0.is_multiple_of(2)][(plan.seed % 3) as usize];
        let mut config = if asks_for_positions {
            Config::new::<ListsByPosition>(id, known)
        } else {
            Config::new::<Lists>(id, known)
        };
        config.settings = settings;
        let ignored_sender = (has_broken_link && id.0 == 1).then_some(NodeId(2));
        let misses_directory =
            if self.has_lasting_faults { lasting::misses_directory(plan.seed, id) } else { None };
        Setup { config, expects_checkpoints: self.expects_checkpoints, ignored_sender, misses_directory }
    }

    fn app(&self, _: NodeId, _: &Plan) -> Clients {
        Clients::default()
    }

    fn command(&self, number: u64, rng: &mut Rng) -> Request {
        if self.has_lasting_faults {
            lasting::request(number, rng)
        } else {
            Request::from_number(number, rng)
        }
    }

    fn tag_of(&self, event: &Event) -> Option<Tag> {
        if let Event::Done { tag, .. } = event { Some(*tag) } else { None }
    }

    /// Nodes do not report their leaders, but only a leader gives a call a reply.
    fn is_leader_event(&self, event: &Event) -> bool {
        matches!(event, Event::Done { result: Ok(replies), .. } if !replies.is_empty())
    }

    fn encode(&self, record: &Record) -> Option<Vec<u8>> {
        postcard::to_vec(record).ok()
    }

    fn bandwidth(&self, _: &Plan) -> Bandwidth {
        let limited = Bandwidth::default().link(lasting::LINK_BYTES_PER_SECOND);
        if self.has_lasting_faults {
            limited.disk(lasting::DISK_BYTES_PER_SECOND)
        } else {
            Bandwidth::default()
        }
    }

    fn message_bytes(&self, message: &Message) -> usize {
        postcard::serialized_size(message).unwrap()
    }

    fn are_equivalent(&self, checkpoint: &Image, records: &Image) -> bool {
        self.expects_checkpoints || checkpoint == records
    }

    /// All nodes, since a majority of the nodes need not include a majority of each shard.
    fn core(&self, _: &Plan, healthy: NodeSet, _: &mut Rng) -> NodeSet {
        healthy
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        let mut invariants = invariants::invariants();
        if self.has_lasting_faults {
            invariants.extend(lasting::invariants());
        }
        invariants
    }

    fn at_rest(&self, view: &View<'_, Self>) -> Result<(), String> {
        invariants::quiescent_values(view)?;
        if self.has_lasting_faults { lasting::stored_bytes_are_bounded(view) } else { Ok(()) }
    }

    fn marks(&self) -> &'static [&'static str] {
        if self.has_lasting_faults { &[] } else { marks::ALL }
    }

    fn mark(&self, view: &View<'_, Self>, step: &Step<'_, Self>, marks: &mut Marks) {
        marks::mark(view, step, marks);
    }
}
