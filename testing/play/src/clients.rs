//! The clients of a register: their requests, the responses, and the consistency check of that history.

use std::{collections::BTreeMap, fmt::Display};

use quorate_consistency::{
    CausalModel, History, HistoryBuilder, Linearizer, Operation, Options, RegisterHistory, Sequencer,
    Verdict,
    spec::{Access, RegisterRet, Registers},
};
use quorate_machine::{Durable, NodeId, Tag};

use crate::{
    demo::Context,
    recording::{ConsistencyVerdict, Importance, micros},
};

/// The key that all clients use.
pub(crate) const KEY: &str = "x";
/// The requests of a register.
pub(crate) const REQUESTS: &[&str] = &["write", "read"];

/// The clients of node N have the process numbers N, N + 100, N + 200 and so on in the history.
const PROCESS_STRIDE: u64 = 100;

/// The search budget of a consistency check, in steps.
const SEARCH_STEPS: u64 = 20_000;

type ClientHistory = History<Access<(), String>, RegisterRet<String>>;

#[derive(Default)]
pub(crate) struct Clients {
    /// The number of writes so far, which determines the next value.
    writes: u32,
    pending: BTreeMap<Tag, PendingRequest>,
    /// The current client process of each node. A new process starts if the previous one still waits, or
    /// never got a response.
    processes: BTreeMap<NodeId, u64>,
    history: HistoryBuilder<Access<(), String>, RegisterRet<String>>,
    /// The verdict that was recorded last.
    verdict: Option<ConsistencyVerdict>,
}

/// A read that no linearizable register could serve.
struct Anomaly {
    name: &'static str,
    explanation: String,
}

/// A request that has had no response yet.
struct PendingRequest {
    node: NodeId,
    /// The client's process number in the history.
    process: u64,
    request: ClientRequest,
}

/// A client's request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ClientRequest {
    Write(String),
    Read,
}

impl Clients {
    /// Sends the request with this name, one of [`REQUESTS`], to the node, and adds it to the history.
    pub(crate) fn send<M: Durable>(
        &mut self,
        name: &str,
        context: &mut Context<'_, M>,
        to_command: impl FnOnce(&ClientRequest) -> M::Command,
    ) {
        let node = context.node;
        let (request, access) = if name == "write" {
            let value = value_name(self.writes);
            self.writes += 1;
            context.add_caption(Importance::Major, format_args!("A client asks {node} to write {value}."));
            (ClientRequest::Write(value.clone()), Access::Write((), value))
        } else {
            context.add_caption(Importance::Major, format_args!("A client asks {node} to read."));
            (ClientRequest::Read, Access::Read(()))
        };

        let tag = context.submit(to_command(&request));

        let process = self.processes.entry(node).or_insert(node.0);
        if self.pending.values().any(|pending| pending.process == *process) {
            *process += PROCESS_STRIDE;
        }
        self.pending.insert(tag, PendingRequest { node, process: *process, request });
        drop(self.history.invoke(*process, access));
    }

    /// The pending request with this tag.
    pub(crate) fn pending_request(&self, tag: Tag) -> Option<&ClientRequest> {
        self.pending.get(&tag).map(|pending| &pending.request)
    }

    /// Continues a request with another command.
    pub(crate) fn continue_with<M: Durable>(
        &mut self,
        tag: Tag,
        command: M::Command,
        context: &mut Context<'_, M>,
    ) {
        let next = context.submit(command);
        if let Some(client) = self.pending.remove(&tag) {
            self.pending.insert(next, client);
        }
    }

    /// Records that a write has succeeded.
    pub(crate) fn complete_write<M: Durable>(
        &mut self,
        tag: Tag,
        context: &mut Context<'_, M>,
        text: impl Display,
    ) {
        self.finish(tag, Some(RegisterRet::Written), context, Importance::Success, text);
    }

    /// Records that a read has returned `value`.
    pub(crate) fn complete_read<M: Durable>(
        &mut self,
        tag: Tag,
        value: String,
        context: &mut Context<'_, M>,
        text: impl Display,
    ) {
        self.finish(tag, Some(RegisterRet::Value(value)), context, Importance::Success, text);
    }

    /// Records that the request was rejected and has no effect.
    pub(crate) fn reject<M: Durable>(&mut self, tag: Tag, context: &mut Context<'_, M>, text: impl Display) {
        let Some(PendingRequest { process, .. }) = self.pending.remove(&tag) else { return };
        _ = self.history.fail(process);
        context.add_caption(Importance::Failure, text);
    }

    /// Records that the outcome of the request is unknown.
    pub(crate) fn mark_unknown<M: Durable>(
        &mut self,
        tag: Tag,
        context: &mut Context<'_, M>,
        text: impl Display,
    ) {
        self.finish(tag, None, context, Importance::Failure, text);
    }

    /// Ends the pending requests of a node that has crashed.
    pub(crate) fn crash<M: Durable>(&mut self, context: &mut Context<'_, M>) {
        let node = context.node;
        let tags: Vec<Tag> =
            self.pending.iter().filter(|(_, pending)| pending.node == node).map(|(tag, _)| *tag).collect();

        for tag in tags {
            let text =
                format!("The client of {node} gets no response, so the outcome of its request is unknown.");
            self.mark_unknown(tag, context, text);
        }
    }

    /// Adds the response, or its absence, to the history, and records a caption and the new verdict.
    fn finish<M: Durable>(
        &mut self,
        tag: Tag,
        response: Option<RegisterRet<String>>,
        context: &mut Context<'_, M>,
        importance: Importance,
        text: impl Display,
    ) {
        let Some(PendingRequest { node, process, .. }) = self.pending.remove(&tag) else { return };
        if let Some(response) = response {
            drop(self.history.ok(process, response));
        } else {
            _ = self.history.info(process);
            // A process with an unknown outcome may not be used again.
            if self.processes.get(&node) == Some(&process) {
                self.processes.insert(node, process + PROCESS_STRIDE);
            }
        }

        let history = self.history.clone().finish();
        let request = history.operations().iter().rfind(|operation| operation.process == process);
        match request.and_then(|request| find_anomaly(&history, request)) {
            Some(Anomaly { name, .. }) => {
                context.add_caption(Importance::Failure, format_args!("{name}, not linearizable: {text}"));
            }
            None => context.add_caption(importance, text),
        }

        let verdict = check_consistency(&history);
        if self.verdict.as_ref() != Some(&verdict) {
            context.world.recording.verdicts.push((micros(context.now()), verdict.clone()));
            self.verdict = Some(verdict);
        }
    }
}

/// The name of a value: A to Z, then A1 and so on.
pub(crate) fn value_name(index: u32) -> String {
    const LETTERS: u32 = 26;

    let letter = char::from_u32(u32::from('A') + index % LETTERS).unwrap_or('A');
    if index < LETTERS { letter.to_string() } else { format!("{letter}{}", index / LETTERS) }
}

/// Finds the strongest consistency model that the history satisfies.
fn check_consistency(history: &ClientHistory) -> ConsistencyVerdict {
    let register = Registers::new(String::new());
    let violation = match Linearizer::new(&register, history, Options::default()).run(SEARCH_STEPS) {
        Verdict::Violation(violation) => violation,
        Verdict::Ok(_) => return ConsistencyVerdict { model: "linearizable", counterexample: String::new() },
        Verdict::Unknown(_) => {
            return ConsistencyVerdict { model: "too concurrent to check", counterexample: String::new() };
        }
    };

    let sequencer = Sequencer::new(&register, history, Options::default());
    let model =
        if sequencer.is_ok_and(|mut sequencer| sequencer.run(SEARCH_STEPS).is_sequential() == Some(true)) {
            "not linearizable, only sequentially consistent"
        } else if RegisterHistory::new(&register, history)
            .is_ok_and(|history| history.check_causal(CausalModel::Causal).is_ok())
        {
            "not linearizable, only causally consistent"
        } else {
            "not linearizable, only eventually consistent"
        };

    let anomaly = history.get(violation.op).and_then(|read| find_anomaly(history, read));
    ConsistencyVerdict { model, counterexample: anomaly.map_or_default(|anomaly| anomaly.explanation) }
}

/// Returns the anomaly if this operation is a read with conflicting values, or a stale read.
fn find_anomaly(
    history: &ClientHistory,
    read: &Operation<Access<(), String>, RegisterRet<String>>,
) -> Option<Anomaly> {
    let node = NodeId(read.process % PROCESS_STRIDE);
    let Some(RegisterRet::Value(value)) = read.ret() else { return None };

    // Only the names of several values, as in "B and C", contain a space.
    if value.contains(' ') {
        let explanation = format!("{node} returned {value}, but a register has one value.");
        return Some(Anomaly { name: "Conflict", explanation });
    }

    let acknowledged_writes = history.operations().iter().filter_map(|operation| {
        let Access::Write((), written) = &operation.op else { return None };
        operation.ret().map(|_| (operation, written))
    });

    // The read is stale if a write began after the write of its value, and was acknowledged before the read.
    // The initial value precedes all writes. A write without a response may take effect at any time.
    let source_returned = acknowledged_writes
        .clone()
        .find(|(_, written)| *written == value)
        .and_then(|(write, _)| write.returned());
    let (_, newer) = acknowledged_writes
        .filter(|(write, _)| value.is_empty() || source_returned.is_some_and(|at| at < write.called()))
        .filter(|(write, _)| write.returned().is_some_and(|at| at < read.called()))
        .max_by_key(|(write, _)| write.returned())?;

    let value = if value.is_empty() { "nothing" } else { value };
    let explanation = format!("{node} returned {value} after the write of {newer} was acknowledged.");
    Some(Anomaly { name: "Stale read", explanation })
}
