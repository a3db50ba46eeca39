//! Inputs for the property tests, and the optional properties that Raft and Multi-Paxos share. The parent
//! module supplies the constants and functions that differ between them.

use core::time::Duration;

use quickcheck::Gen;
use quorate_machine::{EffectOf, NodeId};
use quorate_quorum::Voters;
use quorate_sim::{
    Plan,
    laws::{Encoded, Golden, Names, Scripted},
};

use super::{
    super::{
        Cluster,
        api::{Command, Config, Event, Log, Message, Setup, config_of, setup},
        draw::{self, Scene},
        samples,
    },
    BAD_SETTINGS, Body, GOLDEN, LOG_FACTOR, MIXES_ID_INTO_SEED, may_contradict, names, needs_sync,
};
use crate::properties::{encode, round_trip, variants_of};

// Generous estimates of what a node's state takes besides payloads.
const FIXED_BYTES: usize = 1_000;
const CHUNK_OVERHEAD_BYTES: usize = 16;
const COMMAND_OVERHEAD_BYTES: usize = 64;

impl Scripted for Cluster {
    fn message(&self, g: &mut Gen, near: &Log) -> Message {
        draw::message(g, Scene::of(near))
    }

    fn plausible_command(&self, g: &mut Gen, near: &Log) -> Command {
        draw::command(g, Scene::of(near))
    }

    fn effects_max(&self) -> usize {
        250
    }

    fn bad_configs(&self, id: NodeId) -> Vec<Setup> {
        let voters = Voters::majority([1, 2, 3].map(NodeId)).expect("distinct ids");
        let with = variants_of(Config::new(id, voters));
        let common = [
            with(|config| config.heartbeat = Duration::ZERO),
            with(|config| config.heartbeat = config.election_timeout),
            with(|config| config.batch_bytes_max = config.proposal_bytes_max),
            with(|config| config.snapshot_part_bytes_max = config.batch_bytes_max),
            with(|config| config.outcome_timeout = Duration::ZERO),
            with(|config| config.proposal_bytes_max = 0),
            with(|config| config.batch_entries_max = 0),
            with(|config| config.disk_timeout = Duration::ZERO),
            with(|config| config.inflight_bytes_max = 0),
            with(|config| config.log_bytes_max = 0),
            with(|config| config.outstanding_max = 0),
            with(|config| config.snapshot_part_bytes_max = 0),
            with(|config| config.snapshot_parts_max = 0),
        ];
        common.into_iter().chain(BAD_SETTINGS.iter().copied().map(with)).map(setup).collect()
    }

    fn names(&self) -> Option<Names<Self>> {
        names()
    }

    fn mixes_id_into_seed(&self) -> bool {
        MIXES_ID_INTO_SEED
    }

    fn decides_without_its_seed(&self) -> bool {
        true
    }

    /// A node holds its log, two snapshots and a third that it is receiving, and the commands that wait or
    /// are forwarded.
    fn state_bytes_max(&self, setup: &Setup) -> Option<usize> {
        let config = config_of(setup);
        let parts = usize::try_from(config.snapshot_parts_max).ok()?;
        let snapshots = 3 * parts * (config.snapshot_part_bytes_max + CHUNK_OVERHEAD_BYTES);
        let commands = config.outstanding_max * (config.proposal_bytes_max + COMMAND_OVERHEAD_BYTES);
        Some(FIXED_BYTES + LOG_FACTOR * config.log_bytes_max + snapshots + commands)
    }

    fn some_config(&self, g: &mut Gen, id: NodeId, plan: &Plan) -> Option<Setup> {
        Some(setup(draw::config(g, id, plan)))
    }

    /// Nodes of different versions exchange messages, and new versions read the WALs of old ones.
    fn golden(&self) -> Option<Golden> {
        let mut golden = Golden::in_file(GOLDEN);
        for (name, message) in samples::messages() {
            golden = golden.sample(format!("message {name}"), encode(&message));
        }
        for (name, record) in samples::records() {
            golden = golden.sample(format!("record {name}"), encode(&record));
        }
        Some(golden)
    }

    fn is_idempotent(&self, message: &Message) -> Option<bool> {
        // A duplicate request gets a response again. All other messages have an effect only once.
        Some(!matches!(message.body, Body::AskRead { .. }) && !may_contradict(message))
    }

    fn depends_on_disk(&self, effect: &EffectOf<Log>) -> Option<bool> {
        use quorate_machine::Effect::{Emit, Persist, Send};
        match effect {
            Send { message, .. } => Some(needs_sync(message)),
            Emit(
                Event::Committed { .. }
                | Event::Proposed { .. }
                | Event::Restore { .. }
                | Event::Compacted { .. },
            ) => Some(true),
            Emit(_) | Persist { .. } => None,
        }
    }

    fn round_trip(&self, what: Encoded<'_, Self>) -> Option<Result<(), String>> {
        round_trip(&what)
    }
}
