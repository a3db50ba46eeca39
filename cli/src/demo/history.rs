//! Records the history of the demo's clients, and checks it for linearizability.

use std::{
    collections::BTreeSet,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use quorate_consistency::{
    Explanation, HistoryBuilder, Linearizer, OpId, Options, Outcome, Verdict as SearchResult,
    explain::Debugged,
    spec::{Kv, KvOp, KvRet},
};

use crate::reply::Reply;

/// The limit of the search. The demo's history needs fewer steps.
const STEPS_MAX: u64 = 50_000_000;
/// The most operations in an explanation.
const EXPLAINED_OPERATIONS_MAX: usize = 12;

/// Records the calls and replies of all clients, in real-time order.
pub(super) struct Recorder {
    state: Mutex<State>,
}

struct State {
    history: HistoryBuilder<KvOp<String>, KvRet>,
    keys: BTreeSet<String>,
    /// The processes without an open call. A process is a client in the history, with one call at a time.
    idle: Vec<u64>,
    /// The number of processes so far.
    processes: u64,
    calls: u64,
    acknowledged: u64,
    /// The time of the latest acknowledgement.
    last_reply: Instant,
    /// The longest time between two acknowledgements.
    longest_gap: Duration,
}

/// A call without a reply so far. If it is dropped, its outcome stays unknown.
pub(super) struct OpenCall {
    process: u64,
    op: KvOp<String>,
}

/// The verdict of the checker.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Verdict {
    pub(super) calls: u64,
    pub(super) keys: u64,
    pub(super) acknowledged: u64,
    pub(super) rejected: u64,
    pub(super) unknown: u64,
    pub(super) linearizability: Linearizability,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Linearizability {
    Linearizable,
    /// Not linearizable, for this reason.
    Violated(String),
    /// The search reached its limit.
    Unknown,
}

impl Recorder {
    pub(super) fn new() -> Self {
        let state = State {
            history: HistoryBuilder::new(),
            keys: BTreeSet::new(),
            idle: Vec::new(),
            processes: 0,
            calls: 0,
            acknowledged: 0,
            last_reply: Instant::now(),
            longest_gap: Duration::ZERO,
        };
        Self { state: Mutex::new(state) }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a call.
    pub(super) fn begin(&self, op: KvOp<String>) -> OpenCall {
        self.state().begin(op)
    }

    /// Records the reply to a call.
    pub(super) fn end(&self, call: OpenCall, reply: &Reply) {
        self.state().end(call, reply);
    }

    pub(super) fn calls(&self) -> u64 {
        self.state().calls
    }

    pub(super) fn acknowledged(&self) -> u64 {
        self.state().acknowledged
    }

    pub(super) fn keys(&self) -> BTreeSet<String> {
        self.state().keys.clone()
    }

    /// Starts to measure gaps.
    pub(super) fn reset_longest_gap(&self) {
        let mut state = self.state();
        state.longest_gap = Duration::ZERO;
        state.last_reply = Instant::now();
    }

    /// The longest time without a reply since `reset_longest_gap`.
    pub(super) fn longest_gap(&self) -> Duration {
        let state = self.state();
        state.longest_gap.max(state.last_reply.elapsed())
    }

    pub(super) fn check(&self) -> Verdict {
        let state = self.state();
        let spec = Kv::new(None);
        let history = state.history.clone().finish();

        let mut verdict = Verdict {
            calls: state.calls,
            keys: state.keys.len() as u64,
            acknowledged: 0,
            rejected: 0,
            unknown: 0,
            linearizability: Linearizability::Linearizable,
        };

        for operation in history.operations() {
            let counter = match operation.outcome {
                Outcome::Returned(_) => &mut verdict.acknowledged,
                Outcome::Failed => &mut verdict.rejected,
                Outcome::Unknown => &mut verdict.unknown,
            };
            *counter += 1;
        }

        verdict.linearizability = match Linearizer::new(&spec, &history, Options::default()).run(STEPS_MAX) {
            SearchResult::Ok(_) => Linearizability::Linearizable,
            SearchResult::Unknown(_) => Linearizability::Unknown,
            SearchResult::Violation(counterexample) => {
                let explanation =
                    Explanation::new(&spec, &history, &counterexample, &Debugged, EXPLAINED_OPERATIONS_MAX);
                Linearizability::Violated(
                    explanation
                        .map_or_else(|| counterexample.op.to_string(), |explanation| explanation.to_string()),
                )
            }
        };
        verdict
    }
}

impl State {
    fn begin(&mut self, op: KvOp<String>) -> OpenCall {
        let process = self.idle.pop().unwrap_or_else(|| {
            self.processes += 1;
            self.processes - 1
        });
        self.calls += 1;

        let (KvOp::Get(key)
        | KvOp::Put(key, _)
        | KvOp::Append(key, _)
        | KvOp::Delete(key)
        | KvOp::Cas { key, .. }) = &op;
        self.keys.insert(key.clone());
        debug_assert_recorded(&self.history.invoke(process, op.clone()));
        OpenCall { process, op }
    }

    fn end(&mut self, OpenCall { process, op }: OpenCall, reply: &Reply) {
        match reply {
            // The call stays open forever, so its process is not used again.
            Reply::Error(text) if text.starts_with("UNKNOWN") => {
                debug_assert_recorded(&self.history.info(process));
            }
            Reply::Error(_) => {
                debug_assert_recorded(&self.history.fail(process));
                self.idle.push(process);
            }
            reply => {
                debug_assert_recorded(&self.history.ok(process, returned(&op, reply)));
                self.idle.push(process);
                self.acknowledged += 1;
                let now = Instant::now();
                self.longest_gap = self.longest_gap.max(now.duration_since(self.last_reply));
                self.last_reply = now;
            }
        }
    }
}

/// Asserts that the history has accepted an event. It rejects one only if it has become too long.
fn debug_assert_recorded<E: core::fmt::Debug>(result: &Result<OpId, E>) {
    debug_assert!(result.is_ok(), "{result:?}");
}

/// Converts a reply to the result that the checker expects.
fn returned(op: &KvOp<String>, reply: &Reply) -> KvRet {
    match (op, reply) {
        (KvOp::Get(_), Reply::Nil) => KvRet::Value(None),
        (KvOp::Get(_), Reply::Bulk(bytes)) => KvRet::Value(Some(String::from_utf8_lossy(bytes).into_owned())),
        (KvOp::Put(..), Reply::Status(_)) | (KvOp::Append(..) | KvOp::Delete(_), Reply::Integer(_)) => {
            KvRet::Done
        }
        (KvOp::Cas { .. }, Reply::Integer(swapped)) => KvRet::Swapped(*swapped == 1),
        // No call can return this, so the checker will reject it.
        (_, reply) => KvRet::Value(Some(format!("{reply:?}"))),
    }
}

#[cfg(test)]
mod tests {
    use quorate_consistency::spec::KvOp;

    use super::{Linearizability, Recorder, Verdict};
    use crate::reply::Reply;

    fn ok() -> Reply {
        Reply::Status("OK".into())
    }

    fn value(text: &str) -> Reply {
        Reply::Bulk(text.to_owned().into())
    }

    fn rejected() -> Reply {
        Reply::Error("CLUSTERDOWN".into())
    }

    fn unknown() -> Reply {
        Reply::Error("UNKNOWN who knows".into())
    }

    fn get() -> KvOp<String> {
        KvOp::Get("k".into())
    }

    fn put(value: &str) -> KvOp<String> {
        KvOp::Put("k".into(), value.into())
    }

    fn append(tail: &str) -> KvOp<String> {
        KvOp::Append("k".into(), tail.into())
    }

    fn put_absent(value: &str) -> KvOp<String> {
        KvOp::Cas { key: "k".into(), from: None, to: value.into() }
    }

    /// Records these calls one after the other, and checks them.
    fn verdict(calls: &[(KvOp<String>, Reply)]) -> Verdict {
        let recorder = Recorder::new();
        for (op, reply) in calls {
            let call = recorder.begin(op.clone());
            recorder.end(call, reply);
        }
        recorder.check()
    }

    fn is_violation(calls: &[(KvOp<String>, Reply)]) -> bool {
        matches!(verdict(calls).linearizability, Linearizability::Violated(_))
    }

    #[test]
    fn a_sequential_history_is_linearizable() {
        let verdict = verdict(&[
            (get(), Reply::Nil),
            (put_absent("1,"), Reply::Integer(1)),
            (put_absent("2,"), Reply::Integer(0)),
            (append("3,"), Reply::Integer(4)),
            (get(), value("1,3,")),
            (put("4,"), ok()),
            (get(), value("4,")),
        ]);
        assert_eq!(verdict.calls, 7);
        assert_eq!(verdict.acknowledged, 7);
        assert_eq!(verdict.unknown, 0);
        assert_eq!(verdict.linearizability, Linearizability::Linearizable);
    }

    #[test]
    fn a_lost_write_is_explained() {
        let lost = [(put("1"), ok()), (put("2"), ok()), (get(), value("1"))];
        let Linearizability::Violated(reason) = verdict(&lost).linearizability else { panic!("it is lost") };
        assert!(
            reason.contains("`Get(\"k\")` cannot return Value(Some(\"1\")): the object holds Some(\"2\")"),
            "{reason}"
        );
        assert!(is_violation(&[(put("1"), ok()), (append("2"), Reply::Integer(2)), (get(), value("1"))]));
        assert!(is_violation(&[(put("1"), ok()), (put_absent("2"), Reply::Integer(1))]));
    }

    #[test]
    fn reading_a_rejected_write_is_a_violation() {
        let rejected = (put("1"), rejected());
        let alone = verdict(core::slice::from_ref(&rejected));
        assert_eq!(alone.rejected, 1);
        assert_eq!(alone.linearizability, Linearizability::Linearizable);
        assert!(is_violation(&[rejected, (get(), value("1"))]));
    }

    #[test]
    fn a_write_with_an_unknown_outcome_may_be_read_or_not() {
        for seen in [value("1"), Reply::Nil] {
            let verdict = verdict(&[(put("1"), unknown()), (get(), seen)]);
            assert_eq!(verdict.unknown, 1);
            assert_eq!(verdict.linearizability, Linearizability::Linearizable);
        }
    }

    #[test]
    fn a_call_that_is_dropped_stays_open() {
        let recorder = Recorder::new();
        drop(recorder.begin(append("1")));
        let read = recorder.begin(get());
        recorder.end(read, &value("1"));
        let verdict = recorder.check();
        assert_eq!(verdict.acknowledged, 1);
        assert_eq!(verdict.unknown, 1);
        assert_eq!(verdict.linearizability, Linearizability::Linearizable);
    }

    #[test]
    fn an_unwritten_value_or_a_malformed_reply_is_a_violation() {
        assert!(is_violation(&[(get(), value("garbage"))]));
        assert!(is_violation(&[(put("1"), Reply::Nil)]));
    }
}
