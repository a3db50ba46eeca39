//! The clients of a register: what they want, what they hear, and which promise the answers keep.

use std::{collections::BTreeMap, fmt::Display};

use quorate_consistency::{
    CausalModel, History, HistoryBuilder, Linearizer, OpId, Options, RegisterHistory, Sequencer, Verdict,
    spec::{Access, RegisterRet, Registers},
};
use quorate_machine::{Durable, NodeId, Tag};

use crate::{
    film::{News, Ruling},
    show::Context,
};

/// The key that all clients use.
pub(crate) const KEY: &str = "x";
/// What a show of a register offers.
pub(crate) const CALLS: &[&str] = &["write", "read"];

/// What the process numbers of two clients of the same node differ by.
const NEXT: u64 = 100;

/// How long a verdict may take, in steps of the search.
const STEPS: u64 = 20_000;

type Answers = History<Access<(), String>, RegisterRet<String>>;

#[derive(Default)]
pub(crate) struct Clients {
    writes: u32,
    waiting: BTreeMap<Tag, (NodeId, u64, Wish)>,
    /// The process that calls each node: the next one, if the last one still waits or has got no answer.
    processes: BTreeMap<NodeId, u64>,
    history: HistoryBuilder<Access<(), String>, RegisterRet<String>>,
    ruling: Option<Ruling>,
}

/// What a client wants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Wish {
    Write(String),
    Read,
}

impl Clients {
    /// A client calls a node.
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
            context.say(News::Big, format_args!("A client asks {node} for the value."));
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

    /// What the client with this tag wants, if it still waits.
    pub(crate) fn wish(&self, tag: Tag) -> Option<&Wish> {
        self.waiting.get(&tag).map(|(_, _, wish)| wish)
    }

    /// The same client asks for something else first.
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

    /// The client's call has no effect.
    pub(crate) fn refused<M: Durable>(&mut self, tag: Tag, context: &mut Context<'_, M>, text: impl Display) {
        let Some((_, process, _)) = self.waiting.remove(&tag) else { return };
        _ = self.history.fail(process);
        context.say(News::Bad, text);
    }

    /// A client gets no answer, or one that doesn't say whether its call had an effect.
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
                "The client of {} gets no answer. It cannot know whether its call had an effect.",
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
        context.say(news, text);
        if let Some(answer) = answer {
            drop(self.history.ok(process, answer));
        } else {
            _ = self.history.info(process);
            // Whoever gets no answer is gone, and the next client is another one.
            self.processes.entry(node).and_modify(|latest| *latest += u64::from(*latest == process) * NEXT);
        }
        let ruling = rule(&self.history.clone().finish());
        if self.ruling.as_ref() != Some(&ruling) {
            context.world.film.rulings.push((crate::film::micros(context.now()), ruling.clone()));
            self.ruling = Some(ruling);
        }
    }
}

/// The name of a value: A to Z, then A1 and so on.
fn letter(nth: u32) -> String {
    let letter = char::from_u32(u32::from('A') + nth % 26).unwrap_or('A');
    if nth < 26 { letter.to_string() } else { format!("{letter}{}", nth / 26) }
}

/// Which promise the answers keep, and the read that proves that they keep no stronger one.
fn rule(history: &Answers) -> Ruling {
    let register = Registers::new(String::new());
    let found = match Linearizer::new(&register, history, Options::default()).run(STEPS) {
        Verdict::Violation(found) => found,
        Verdict::Ok(_) => return Ruling { holds: "linearizable", proof: String::new() },
        Verdict::Unknown(_) => {
            return Ruling { holds: "too many at once to be judged", proof: String::new() };
        }
    };
    let sequencer = Sequencer::new(&register, history, Options::default());
    let is_sequential = sequencer.is_ok_and(|mut it| it.run(STEPS).is_sequential() == Some(true));
    let is_causal = || {
        RegisterHistory::new(&register, history).is_ok_and(|it| it.check_causal(CausalModel::Causal).is_ok())
    };
    let holds = match () {
        () if is_sequential => "sequentially consistent",
        () if is_causal() => "causally consistent",
        () => "eventually consistent",
    };
    Ruling { holds, proof: proof(history, found.op) }
}

/// Why no single copy could answer this read like that.
fn proof(history: &Answers, read: OpId) -> String {
    let Some(operation) = history.get(read) else { return String::new() };
    let node = NodeId(operation.process % NEXT);
    let Some(RegisterRet::Value(value)) = operation.ret() else { return String::new() };
    if value.contains(' ') {
        return format!("{node} answered {value}: a single copy has one value.");
    }
    let before = history
        .operations()
        .iter()
        .filter(|other| other.returned().is_some_and(|at| at < operation.called()));
    let latest = before
        .filter(|other| matches!(&other.op, Access::Write((), written) if written != value))
        .max_by_key(|other| other.returned());
    let Some(Access::Write((), newer)) = latest.map(|other| &other.op) else { return String::new() };
    let value = if value.is_empty() { "nothing" } else { value };
    format!("{node} answered {value}, although a client had been told before that {newer} is written.")
}
