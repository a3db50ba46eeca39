//! What a debug build checks after each step, whatever the input was:
//!
//! - Each count, sum and index equals its recount. So a node without work has all its slots and windows free.
//! - No command, push, chunk or acknowledgement waits that could continue, unless a wake is due.
//!
//! A collection is scanned only while it is small, so the cost of a step does not grow with the backlog.
//!
//! These checks do not tell whether a retransmission or a slow peer is timed well. They also omit waits after a
//! timeout in their window, a lost disk or a dropped message, and the reads of writes that wait for a window or of
//! replaced versions.

use core::iter;

use quorate_machine::{Ticket, Time};

use super::{
    deltas::Deltas,
    event::{Command, Copies, Refusal},
    gaps::GapRequests,
    keys::{size, total_size},
    record::Record,
    request::{Admission, Request, Stage},
    request_table::RequestId,
    state::{Peer, Store},
    wait::{Counter, Wait, line_of},
};
use crate::clock::Dot;

/// The most items of a collection that are scanned.
const SMALL: usize = 32;

impl Store {
    pub(super) fn check(&self) {
        assert!(!self.backlog.has_released(), "a released command was not examined");
        assert!(self.to_repair.is_empty(), "a read repair was not sent");
        if self.issued.len() > SMALL {
            return;
        }

        if self.requests.len() <= SMALL {
            self.check_requests();
        }
        if self.unsynced.len() <= SMALL {
            self.check_unsynced();
        }
        for peer in &self.peers {
            self.check_peer(peer);
        }
        self.check_repair();
        check_deltas(&self.early);
        check_deltas(&self.recent);
    }

    fn check_requests(&self) {
        let mut requests = 0;
        let mut waits = 0;
        let mut in_flight = [0; 2];
        for (id, request) in self.requests.iter() {
            requests += 1;
            assert!(requests <= self.requests.len(), "a free slot is in use");
            if let Admission::Admitted(level, sent) = request.admission {
                in_flight[usize::from(level == Copies::All)] += sent.bytes;
            } else if let Stage::Replicating { copies, .. } = request.stage {
                assert_eq!(copies, 1, "a write has bypassed its window");
            }

            for (nth, wait) in request.waits.iter().enumerate() {
                assert!(self.backlog.contains(id, wait), "{wait:?} is not queued");
                assert!(!self.is_over(id, request, wait), "{wait:?} is over");
                waits += usize::from(!request.waits[..nth].contains(wait));
            }
            assert!(self.must_wait(request), "a command could continue, but waits for {:?}", request.waits);
        }

        assert_eq!(self.requests.len(), requests, "the slots in use");
        assert_eq!(self.backlog.len(), waits, "the entries of the backlog");
        assert_eq!([self.majority_writes.in_flight(), self.all_writes.in_flight()], in_flight, "the windows");
    }

    fn is_over(&self, id: RequestId, request: &Request, wait: &Wait) -> bool {
        match wait {
            // After a rollback of the disk, or with a repeated seed, a peer can report a dot before it is issued.
            Wait::Counter { counter: Counter::Stored { .. }, .. } if self.has_reported_loss => false,
            Wait::Counter { counter, target } => self.has_reached(*counter, *target),
            Wait::FirstWrite(origin) => self.disk.seen.get(*origin) > 0,
            Wait::Window(level) => {
                // After a timeout, a held write could only be rejected.
                let window = if *level == Copies::All { &self.all_writes } else { &self.majority_writes };
                !window.is_full() && !window.has_timed_out()
            }
            Wait::Turn(line) => request.waits.len() == 1 && self.backlog.first_in(line) == Some(id),
            Wait::Key(_) => false, // `must_wait` looks at the key
        }
    }

    /// Examines a command from the start, as a node without queues would after each input.
    fn must_wait(&self, request: &Request) -> bool {
        let (command, is_repairing) = match &request.stage {
            Stage::Replicating { .. } if self.has_reported_loss => return true, // as in `is_over`
            Stage::Replicating { dot, copies, .. } => return self.replicas_with(*dot) < *copies,
            Stage::Waiting { command, is_repairing } => (command, *is_repairing),
        };
        let is_probed = request.round <= self.rounds.latest || self.ask_at.is_some();
        assert!(is_probed || matches!(request.admission, Admission::Held(_)), "no probe is due");

        let (Command::Get { key, copies, seen } | Command::Put { key, copies, seen, .. }) = command;
        let is_overdue = request.due <= self.time.latest();
        let is_held = matches!(request.waits[..], [Wait::Window(level)] if level == *copies);
        let is_large = self.versions(key).len() > SMALL || seen.read.len() > SMALL;
        if is_overdue || is_held || is_large || !self.disk.seen.descends(&seen.clock) {
            return true;
        }

        let copies = copies.of(self.config.members.len());
        let Command::Put { value, .. } = command else { return self.awaits_agreement(request, key, copies) };
        match self.refusal(key, value.as_ref(), seen) {
            _ if self.origin().is_none() => true,
            Some(Refusal::Unread | Refusal::Siblings { .. }) => self.awaits_agreement(request, key, copies),
            _ => value.is_none() && (is_repairing || !self.has_read_quorum(request.round, copies)),
        }
    }

    fn awaits_agreement(&self, request: &Request, key: &[u8], copies: usize) -> bool {
        let versions = self.versions(key);
        let has_all = |peer: &Peer| versions.iter().all(|version| peer.included.contains(version.dot));
        if copies > 1 && !self.have_responded(request.round, copies, has_all) {
            return true;
        }

        // A read relies on causal order: a peer that lacks a version also lacks its replacement. A faulty peer can
        // break that, and then delays the read and those behind it.
        let is_replaced = |wait: &Wait| {
            let Wait::Counter { counter: Counter::Included { origin, .. }, target } = *wait else {
                return false;
            };
            versions.iter().all(|version| Some(version.dot) != Dot::new(origin, target))
        };
        let is_in_line = line_of(&request.waits).is_some_and(|line| line.key == key && line.copies == copies);
        (is_in_line && request.waits.len() == 1) || request.waits.iter().any(is_replaced)
    }

    fn check_unsynced(&self) {
        let mut bytes = 0;
        let mut values = 0;
        let mut has_origin = false;
        for unsynced in &self.unsynced {
            has_origin |= matches!(unsynced.record, Record::Born { .. });
            if let Record::Write { key, value, .. } = &unsynced.record {
                bytes += size(key, value.as_ref());
                values += usize::from(value.is_some());
            }
        }

        assert_eq!(self.is_origin_pending, has_origin, "whether an origin is pending");
        assert_eq!(self.pending.bytes, bytes, "the pending bytes");
        assert_eq!(
            self.pending.writes.values().map(|of_key| of_key.count).sum::<usize>(),
            values,
            "the pending values"
        );
        assert!(self.pending.writes.len() <= values, "a key without pending values is listed");
        assert!(!self.unsynced.is_empty() || self.issued == self.disk.seen, "an issued write has no record");
    }

    fn is_unsynced(&self, ticket: Ticket) -> bool {
        self.unsynced.front().is_some_and(|first| first.ticket <= ticket)
    }

    fn check_peer(&self, peer: &Peer) {
        let Peer { inbox, later, unacked, .. } = peer;
        assert!(!peer.is_ack_due || !self.unsynced.is_empty(), "an acknowledgement waits for no sync");
        assert_sum(inbox.bytes(), inbox.reports.iter().map(|(_, report)| report.bytes()));
        assert_sum(inbox.acks_wanted, inbox.reports.iter().map(|(_, report)| usize::from(report.wants_ack)));
        assert_sum(unacked.bytes, unacked.pushes.iter().map(|(_, bytes)| *bytes));

        for state in later.states.front().into_iter().chain(later.states.back()) {
            assert!(self.is_unsynced(state.ticket), "a state waits for a durable record");
            assert!(later.bound.descends(&state.state), "a state exceeds the bound");
        }

        if let Some(upload) = &peer.upload {
            assert_sum(upload.window.in_flight(), upload.in_flight.iter().map(|(_, sent)| sent.bytes));
            let is_full = upload.window.is_full() || upload.window.in_flight() >= self.upload_bytes_max();
            assert!(upload.is_sent || is_full, "a chunk could be sent");
            check_deltas(&upload.chunks);
        }
    }

    /// Checks what waits for missing writes, and the timers that request them.
    fn check_repair(&self) {
        let reports = || self.peers.iter().filter_map(|peer| peer.inbox.reports.front());
        let lacks_writes = self.download.is_some() || reports().next().is_some();
        assert!(!lacks_writes || self.check_at.is_some(), "writes are missing, but no timer runs");

        let of_download = self.download.iter().map(|download| &download.gaps);
        let mut gaps = self.peers.iter().flat_map(Peer::gap_requests).chain(of_download);
        assert_eq!(self.request_at, gaps.clone().filter_map(GapRequests::deadline).min(), "the next gap");
        assert!(lacks_writes || !gaps.any(GapRequests::awaits_response), "a filled gap is still requested");

        // Only the writes of peers release these, and neither a local write that reuses a lost dot nor an overflow.
        if !self.has_reported_loss && self.counters.dropped == 0 {
            assert!(
                reports().all(|(_, report)| !self.issued.descends(&report.state)),
                "a report is complete"
            );
            let mut pushes =
                self.early.origins.values().take(SMALL).filter_map(|early| early.entries.front());
            assert!(pushes.all(|push| !self.has_base_state(&push.changes)), "an early push could be applied");
        }

        if let Some(download) = &self.download {
            let awaits_sync = download.unsynced.map(|ticket| self.is_unsynced(ticket));
            let awaits_chunk = download.end().is_some() || download.rest().is_some();
            assert!(awaits_sync.unwrap_or(awaits_chunk), "a transfer waits for nothing");
            check_deltas(&download.early);
        }
    }

    /// After a push that ends with `last`: it has gone to each peer that is neither blocked nor catching up.
    pub(super) fn check_push(&self, now: Time, last: Dot) {
        for peer in &self.peers {
            if peer.unacked.pushes.back().is_some_and(|(dot, _)| *dot == last) {
                let is_first = peer.unacked.pushes.len() == 1;
                assert!(!is_first || peer.unacked.waits_since == now, "idle time counts against a peer");
            } else {
                assert!(peer.unacked.is_blocked(now) || peer.is_catching_up(now), "a write was not pushed");
            }
        }
    }

    /// After a round of anti-entropy: a node that agrees with all its peers keeps no pushes.
    pub(super) fn check_at_rest(&self) {
        if self.peers.iter().all(|peer| peer.known == self.issued && peer.inbox.reports.is_empty()) {
            assert_eq!(self.early.bytes() + self.recent.bytes(), 0, "a push is kept that all nodes have");
        }
    }

    /// After a sync, since nothing else changes the image.
    pub(super) fn check_image(&self) {
        let keys = &self.disk.keys;
        assert_eq!(keys.len() + keys.free.len(), keys.entries.len(), "an entry is neither used nor free");
        assert!(keys.dots.len() <= 4 * keys.versions + 64, "the index of dots is not pruned");
        assert_sum(keys.dots.len(), keys.dots.origins.iter().map(|(_, writes)| writes.len()));
        assert_sum(keys.versions, keys.entries.iter().map(|entry| entry.versions.len()));
        if keys.versions <= SMALL {
            assert_sum(keys.bytes, keys.entries.iter().map(|entry| total_size(&entry.key, &entry.versions)));
        }
        if let Some(chunks) = &self.disk.chunks {
            assert_sum(chunks.bytes, chunks.keys.iter().map(|(key, versions)| total_size(key, versions)));
        }
    }
}

fn check_deltas(deltas: &Deltas) {
    assert_sum(deltas.bytes(), deltas.origins.values().map(|sequence| sequence.bytes));
    let sequences = deltas.origins.values().take(SMALL);
    for sequence in sequences.filter(|sequence| sequence.entries.len() <= SMALL) {
        let entries = || sequence.entries.iter();
        if entries().map(|entry| entry.changes.keys.len()).sum::<usize>() <= SMALL {
            assert_sum(sequence.bytes, entries().map(|entry| entry.changes.bytes()));
        }

        let mut intervals = entries().map(|entry| entry.interval).peekable();
        let runs = iter::from_fn(|| {
            let mut run = intervals.next()?;
            while let Some(next) = intervals.next_if(|next| next.after == run.last) {
                run.last = next.last;
            }
            Some(run)
        });
        assert!(runs.eq(sequence.runs.iter().copied()), "the runs are not those of the deltas");
    }
}

#[track_caller]
fn assert_sum(total: usize, terms: impl ExactSizeIterator<Item = usize>) {
    if terms.len() <= SMALL {
        assert_eq!(total, terms.sum::<usize>(), "a total differs from its recount");
    }
}
