//! The clients of a register: their requests, the responses, and the consistency check of that history.

use std::{collections::BTreeMap, fmt::Display};

use quorate_consistency::{
    CausalModel, History, HistoryBuilder, Linearizer, Operation, Options, RegisterHistory, Sequencer,
    Verdict,
    spec::{Access, RegisterRet, Registers},
};
use quorate_machine::{Durable, NodeId, Tag};

use crate::{
    film::{News, Ruling},
    show::Context,
};

/// The key that all clients use.
pub(crate) const KEY: &str = "x";
/// The requests of a register.
pub(crate) const CALLS: &[&str] = &["write", "read"];

/// The difference between the process numbers of consecutive clients of one node.
const NEXT: u64 = 100;

/// The search budget of a consistency check, in steps.
const STEPS: u64 = 20_000;

type Answers = History<Access<(), String>, RegisterRet<String>>;

#[derive(Default)]
pub(crate) struct Clients {
    writes: u32,
    waiting: BTreeMap<Tag, (NodeId, u64, Wish)>,
    /// The current client process of each node. A new one starts if the last is waiting or got no response.
    processes: BTreeMap<NodeId, u64>,
    history: HistoryBuilder<Access<(), String>, RegisterRet<String>>,
    ruling: Option<Ruling>,
}

/// A client's request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Wish {
    Write(String),
    Read,
}

impl Clients {
    /// Sends a client's request to the node.
    pub(crate) fn ask<M: Durable>(
        &mut self,
        call: &str,
        context: &mut Context<'_, M>,
        command: impl FnOnce(&Wish) -> M::Command,
    ) {
        let node = context.node;
        let (wish, op) = if call == "write" {
            let value = letter(self.writes);
            self.writes += 1;
            context.say(News::Big, format_args!("A client asks {node} to write {value}."));
            (Wish::Write(value.clone()), Access::Write((), value))
        } else {
            context.say(News::Big, format_args!("A client asks {node} to read."));
            (Wish::Read, Access::Read(()))
        };
        let tag = context.submit(command(&wish));
        let process = self.processes.entry(node).or_insert(node.0);
        if self.waiting.values().any(|(_, busy, _)| busy == process) {
            *process += NEXT;
        }
        self.waiting.insert(tag, (node, *process, wish));
        drop(self.history.invoke(*process, op));
    }

    /// The pending request with this tag.
    pub(crate) fn wish(&self, tag: Tag) -> Option<&Wish> {
        self.waiting.get(&tag).map(|(_, _, wish)| wish)
    }

    /// Continues a request with another command.
    pub(crate) fn go_on<M: Durable>(&mut self, tag: Tag, command: M::Command, context: &mut Context<'_, M>) {
        let next = context.submit(command);
        if let Some(client) = self.waiting.remove(&tag) {
            self.waiting.insert(next, client);
        }
    }

    /// A write is done.
    pub(crate) fn written<M: Durable>(&mut self, tag: Tag, context: &mut Context<'_, M>, text: impl Display) {
        self.end(tag, Some(RegisterRet::Written), context, News::Good, text);
    }

    pub(crate) fn has_read<M: Durable>(
        &mut self,
        tag: Tag,
        value: String,
        context: &mut Context<'_, M>,
        text: impl Display,
    ) {
        self.end(tag, Some(RegisterRet::Value(value)), context, News::Good, text);
    }

    /// The request was rejected and has no effect.
    pub(crate) fn refused<M: Durable>(&mut self, tag: Tag, context: &mut Context<'_, M>, text: impl Display) {
        let Some((_, process, _)) = self.waiting.remove(&tag) else { return };
        _ = self.history.fail(process);
        context.say(News::Bad, text);
    }

    /// The outcome of the request is unknown.
    pub(crate) fn unanswered<M: Durable>(
        &mut self,
        tag: Tag,
        context: &mut Context<'_, M>,
        text: impl Display,
    ) {
        self.end(tag, None, context, News::Bad, text);
    }

    /// The node has crashed.
    pub(crate) fn crash<M: Durable>(&mut self, context: &mut Context<'_, M>) {
        let of_node = self.waiting.iter().filter(|(_, (node, ..))| *node == context.node);
        for tag in of_node.map(|(tag, _)| *tag).collect::<Vec<_>>() {
            let text = format!(
                "The client of {} gets no response, so the outcome of its request is unknown.",
                context.node
            );
            self.unanswered(tag, context, text);
        }
    }

    fn end<M: Durable>(
        &mut self,
        tag: Tag,
        answer: Option<RegisterRet<String>>,
        context: &mut Context<'_, M>,
        news: News,
        text: impl Display,
    ) {
        let Some((node, process, _)) = self.waiting.remove(&tag) else { return };
        if let Some(answer) = answer {
            drop(self.history.ok(process, answer));
        } else {
            _ = self.history.info(process);
            // A process with an unknown outcome may not be used again.
            self.processes.entry(node).and_modify(|latest| *latest += u64::from(*latest == process) * NEXT);
        }
        let history = self.history.clone().finish();
        let request = history.operations().iter().rfind(|operation| operation.process == process);
        match request.and_then(|request| anomaly(&history, request)) {
            Some((name, _)) => context.say(News::Bad, format_args!("{name}, not linearizable: {text}")),
            None => context.say(news, text),
        }
        let ruling = rule(&history);
        if self.ruling.as_ref() != Some(&ruling) {
            context.world.film.rulings.push((crate::film::micros(context.now()), ruling.clone()));
            self.ruling = Some(ruling);
        }
    }
}

/// The name of a value: A to Z, then A1 and so on.
pub(crate) fn letter(nth: u32) -> String {
    let letter = char::from_u32(u32::from('A') + nth % 26).unwrap_or('A');
    if nth < 26 { letter.to_string() } else { format!("{letter}{}", nth / 26) }
}

/// Finds the strongest consistency model that the history satisfies.
fn rule(history: &Answers) -> Ruling {
    let register = Registers::new(String::new());
    let found = match Linearizer::new(&register, history, Options::default()).run(STEPS) {
        Verdict::Violation(found) => found,
        Verdict::Ok(_) => return Ruling { holds: "linearizable", proof: String::new() },
        Verdict::Unknown(_) => {
            return Ruling { holds: "too concurrent to check", proof: String::new() };
        }
    };
    let sequencer = Sequencer::new(&register, history, Options::default());
    let is_sequential = sequencer.is_ok_and(|mut it| it.run(STEPS).is_sequential() == Some(true));
    let is_causal = || {
        RegisterHistory::new(&register, history).is_ok_and(|it| it.check_causal(CausalModel::Causal).is_ok())
    };
    let holds = match () {
        () if is_sequential => "not linearizable, only sequentially consistent",
        () if is_causal() => "not linearizable, only causally consistent",
        () => "not linearizable, only eventually consistent",
    };
    let anomaly = history.get(found.op).and_then(|read| anomaly(history, read));
    Ruling { holds, proof: anomaly.map(|(_, proof)| proof).unwrap_or_default() }
}

/// If this is a read that no linearizable register could serve, the name of the anomaly and an explanation.
fn anomaly(
    history: &Answers,
    read: &Operation<Access<(), String>, RegisterRet<String>>,
) -> Option<(&'static str, String)> {
    let node = NodeId(read.process % NEXT);
    let Some(RegisterRet::Value(value)) = read.ret() else { return None };
    if value.contains(' ') {
        return Some(("Conflict", format!("{node} returned {value}, but a register has one value.")));
    }
    let writes = history.operations().iter().filter_map(|operation| {
        let Access::Write((), written) = &operation.op else { return None };
        operation.ret().map(|_| (operation, written))
    });
    // The initial value precedes all writes. A write without a response may take effect at any time.
    let source =
        writes.clone().find(|(_, written)| *written == value).and_then(|(write, _)| write.returned());
    let (_, newer) = writes
        .filter(|(write, _)| value.is_empty() || source.is_some_and(|at| at < write.called()))
        .filter(|(write, _)| write.returned().is_some_and(|at| at < read.called()))
        .max_by_key(|(write, _)| write.returned())?;
    let value = if value.is_empty() { "nothing" } else { value };
    Some(("Stale read", format!("{node} returned {value} after the write of {newer} was acknowledged.")))
}
