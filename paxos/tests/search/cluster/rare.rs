//! The inputs that only runs with [`Inputs::All`](super::Inputs::All) have.

use bytes::Bytes;
use quorate_machine::NodeId;
use quorate_paxos::log::{Command, Index};

use super::{super::coverage, Cluster};

/// More than any proposal may have.
static ZEROS: [u8; 2 << 20] = [0; 2 << 20];

impl Cluster<'_> {
    pub(super) fn draw_rare_input(&mut self, at: usize) {
        self.execute_effects(at);
        match self.dice.below(100) {
            0..6 => self.propose_list(at),
            6..8 => self.propose_at_limit(at),
            8..10 => self.compact_wrongly(at),
            10 => {
                let node = &mut self.nodes[at];
                node.compact(node.applied, self.dice.pick(&[0, 0, 1]), &mut self.dice);
            }
            11..40 => self.receive_partial(at),
            40 if self.dice.hits(40) => self.lose_majority(),
            41..50 => self.nodes[at].requested = None,
            50 => self.start_from_copy(at),
            51 => self.rehearse_lost_majority(),
            _ => {}
        }
    }

    /// The list may be empty, or too long for a small log or a small message.
    fn propose_list(&mut self, at: usize) {
        let count = self.dice.pick(&[0, 1, 2, 2, 3, 5, 6, 37]);
        let payloads = (0..count).map(|_| self.dice.bytes()).collect();
        self.nodes[at].submit(&Command::ProposeAll(payloads));
    }

    /// An empty proposal, or one that is just too large.
    fn propose_at_limit(&mut self, at: usize) {
        let node = &mut self.nodes[at];
        let length = self.dice.pick(&[0, node.load.config.proposal_bytes_max + 1]);
        node.submit(&Command::Propose(Bytes::from_static(&ZEROS[..length])));
    }

    fn compact_wrongly(&mut self, at: usize) {
        let node = &mut self.nodes[at];
        let status = node.log.machine().status();
        let upto = self.dice.pick(&[status.delivered.next(), status.snapshot.index, Index(u64::MAX)]);
        let tag = node.log.submit(node.now, Command::Compact { upto, state: self.dice.bytes() });
        node.invalid.insert(tag);
    }

    /// The sender may be the node itself, or a stranger. At most a message follows.
    fn receive_partial(&mut self, at: usize) {
        let node = &mut self.nodes[at];
        let any = NodeId(self.dice.below(self.shape.nodes + 1));
        let from = self.dice.pick(&[any, node.log.machine().leader().unwrap_or(any)]);

        let before = node.log.machine().status();
        node.log.receive_partial(node.now, from);
        assert_eq!(node.log.machine().status(), before, "a partial message has decided something");

        let sent = self.network.sent();
        self.execute_effects(at);
        coverage::count_keepalive(self.coverage, self.network.sent() > sent);
    }
}
