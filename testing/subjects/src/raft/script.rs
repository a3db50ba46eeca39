//! The inputs and claims for the property tests that are specific to Raft.

#[path = "../cluster/script.rs"]
mod common;

use quorate_machine::NodeId;
use quorate_quorum::Voters;
use quorate_raft::{Body, Config, Event, Message, Record, Refusal, Term, Waiting};
use quorate_sim::laws::Names;

use super::Cluster;

const GOLDEN: &str = "tests/golden/raft.hex";
/// How many times `log_bytes_max` a node's log may take.
const LOG_FACTOR: usize = 2;
const MIXES_ID_INTO_SEED: bool = true;
const BAD_SETTINGS: &[fn(&mut Config)] = &[|config| config.inflight_messages_max = 0];

#[expect(clippy::unnecessary_wraps, reason = "Paxos has none")]
fn names() -> Option<Names<Cluster>> {
    Some(Names {
        config: |builder, by| {
            *builder = builder.clone().configure(|config| {
                by.rename(&mut config.id);
                config.voters = Voters::majority(config.voters.ids().iter().map(|id| by.of(*id)))
                    .expect("other names for the same voters");
            });
        },
        record: |record, by| {
            if let Record::Vote { vote: Some(id), .. } = record {
                by.rename(id);
            }
        },
        event: |event, by| {
            if let Event::Role { leader: Some(id), .. } = event {
                by.rename(id);
            }
            if let Event::Rejected { error, .. } = event {
                if let Refusal::NotAMember { node } = &mut error.reason {
                    by.rename(node);
                }
                // Of several senders from other clusters, a node names the one with the lowest id.
                if let Refusal::Waiting(Waiting::OtherCluster { node, .. }) = &mut error.reason {
                    *node = NodeId(0);
                }
            }
        },
        image: |image, by| {
            image.vote = image.vote.map(|id| by.of(id));
            if let Some(identity) = &mut image.identity {
                by.rename(&mut identity.own.node);
                for member in &mut identity.initial {
                    by.rename(&mut member.node);
                }
                identity.initial.sort_unstable();
            }
        },
        ..Names::default()
    })
}

/// Whether a new node may send this message only after a sync, because it carries a vote, a term on which
/// others rely, entries or the number of the node's incarnation.
pub(super) fn needs_sync(message: &Message) -> bool {
    match message.body {
        Body::Vote { .. }
        | Body::Voted { granted: true }
        | Body::Append { .. }
        | Body::Forward { .. }
        | Body::AskRead { .. } => true,
        Body::Appended { matched, .. } => matched.0 > 0 || message.term > Term(0),
        _ => false,
    }
}

/// Whether a drawn message is likely to contradict an earlier one, which its second copy then reveals. The highest term
/// never ends, so its leader sends different entries for one index.
pub(super) fn may_contradict(message: &Message) -> bool {
    message.term == Term(u64::MAX)
}
