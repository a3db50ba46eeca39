use bytes::Bytes;
use quorate_machine::{NodeId, Seed, Time};
use quorate_quorum::Voters;
use quorate_raft::{
    Builder, Change, Command, Config, Event, Image, Index, Message, RaftNode, Record, RecoverError, Role,
};
use quorate_sim::{Invariant, Plan};

use super::{
    BATCH_BYTES_MAX, CHUNK_BYTES, Cluster, INFLIGHT_BYTES_MAX, JOINING, LOG_BYTES_MAX, Log, Meaning,
    Progress, Settings,
};
use crate::raft_spec::{self, Report};

const fn uses_leases(settings: &Settings) -> bool {
    settings.options & 1 == 1
}

impl Log for RaftNode {
    shared_methods!();

    fn start(settings: &Settings, image: Image, seed: Seed, now: Time) -> Result<Self, RecoverError> {
        let voters = Voters::majority(settings.voters.iter().copied()).expect("distinct ids");
        let config = Config {
            log_bytes_max: LOG_BYTES_MAX,
            log_keep_entries: settings.log_keep_entries,
            proposal_bytes_max: CHUNK_BYTES,
            snapshot_part_bytes_max: CHUNK_BYTES,
            batch_bytes_max: BATCH_BYTES_MAX,
            inflight_bytes_max: INFLIGHT_BYTES_MAX,
            inflight_messages_max: 16,
            lease_reads: uses_leases(settings),
            ..Config::new(settings.id, voters)
        };

        Builder::from(config).start(image, seed, now)
    }

    fn first_image(id: NodeId) -> Image {
        crate::raft::founded_image(id, 3)
    }

    fn compaction(upto: u64, chunks: Vec<Bytes>) -> Command {
        Command::CompactChunks { upto: Index(upto), chunks }
    }

    fn add_voter(&self) -> Option<Command> {
        if self.role() != Role::Leader || self.members().target().contains(&JOINING) {
            return None;
        }
        Some(Command::ChangeMembership(vec![Change::AddVoter { id: JOINING, address: Bytes::new() }]))
    }

    fn progress(&self) -> Progress {
        let status = self.status();
        Progress {
            first: status.first.0,
            snapshot: status.snapshot.index.0,
            log_bytes: status.log_bytes,
            has_joined: self.members().voters().contains(JOINING) && self.are_members_settled(),
        }
    }

    fn are_equivalent(checkpoint: &Image, records: &Image) -> bool {
        crate::raft::are_equivalent(checkpoint, records)
    }

    fn rules() -> Vec<Box<dyn Invariant<Cluster<Self>>>> {
        let settings = |_: &Plan| raft_spec::Settings { voters: 3 };
        vec![raft_spec::invariant::<Cluster<Self>>(settings, |server| &server.log, |event| Report::of(event))]
    }
}
