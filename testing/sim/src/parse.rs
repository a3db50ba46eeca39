use core::{ops::Range, str::FromStr, time::Duration};

use quorate_machine::{Chance, NodeId, Time, settings};
use serde::de::value::{self, StrDeserializer};
use thiserror::Error;

use crate::{
    clock::DRIFT_PPM_MAX,
    fault::{Fault, Loss, NodeSet, Trigger, Who},
    plan::{Burst, Expect, LinkPlan, NetworkPlan, Plan, PlannedCommand, VERSION},
};

/// An error from parsing a [`Plan`], with its position.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("line {line}, column {column}: {reason}")]
pub struct PlanError {
    /// The line, counted from 1.
    pub line: usize,
    /// The column, in characters, counted from 1.
    pub column: usize,
    /// The reason.
    pub reason: PlanErrorReason,
}

/// The reason for a [`PlanError`].
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum PlanErrorReason {
    /// The parser expected something else here.
    #[error("expected {expected}, found {}", quoted(found))]
    Expected {
        /// The expected text.
        expected: &'static str,
        /// The text found instead. It is empty at the end of the line.
        found: String,
    },
    /// The plan was written by a newer simulator.
    #[error("this plan has version {found}; this simulator reads versions up to {supported}")]
    Newer {
        /// The plan's version.
        found: u64,
        /// The newest version understood.
        supported: u64,
    },
    /// A timed fault targets `it`, which is valid only in a fault that a node triggers.
    #[error("`it` is valid only with an `after` trigger")]
    NobodySetItOff,
    /// The plan has no such node.
    #[error("there is no {node} among {nodes} nodes")]
    NoSuchNode {
        /// The node.
        node: NodeId,
        /// The number of nodes in the plan.
        nodes: u8,
    },
}

fn quoted(found: &str) -> String {
    if found.is_empty() { "the end of the line".to_owned() } else { format!("`{found}`") }
}

impl FromStr for Plan {
    type Err = PlanError;

    /// Parses the output of `Display`. After the first line, the order does not matter. Missing settings have
    /// their values from [`Plan::default`]; on a `link` line, those of all other links. Blank lines and lines
    /// that start with `#` are skipped.
    fn from_str(text: &str) -> Result<Self, PlanError> {
        let mut plan = Self::default();
        let mut mentioned_nodes = Vec::new();
        let mut lines = text.lines().enumerate().filter(|(_, line)| !is_blank(line));
        let (index, line) = lines.next().unwrap_or((0, ""));
        read_header(&mut Words::new(index, line, &mut mentioned_nodes))?;

        let (for_links, others): (Vec<_>, Vec<_>) =
            lines.partition(|(_, line)| line.split_whitespace().next() == Some("link"));

        // `link` lines inherit the settings of all links, so they are parsed last.
        for (index, line) in others.into_iter().chain(for_links) {
            let mut words = Words::new(index, line, &mut mentioned_nodes);
            read_line(&mut plan, &mut words)?;
            words.end()?;
        }

        match mentioned_nodes.into_iter().find(|(_, node)| node.0 > u64::from(plan.nodes)) {
            Some((position, node)) => {
                Err(position.error(PlanErrorReason::NoSuchNode { node, nodes: plan.nodes }))
            }
            None => Ok(plan),
        }
    }
}

fn is_blank(line: &str) -> bool {
    let line = line.trim();
    line.is_empty() || line.starts_with('#')
}

fn read_header(words: &mut Words<'_>) -> Result<(), PlanError> {
    words.literal("quorate", "`quorate plan 2`")?;
    words.literal("plan", "`plan`")?;
    let before = words.position();
    let found = words.number("a version")?;
    if found > VERSION {
        return Err(before.error(PlanErrorReason::Newer { found, supported: VERSION }));
    }
    words.end()
}

fn read_line(plan: &mut Plan, words: &mut Words<'_>) -> Result<(), PlanError> {
    let position = words.position();
    let key = words.word();
    if read_setting(&mut plan.network, key, words)? {
        return Ok(());
    }

    match key {
        "link" => {
            let link = read_link(plan, words)?;
            plan.links.push(link);
        }
        "seed" => plan.seed = words.number("a seed")?,
        "nodes" => plan.nodes = words.nodes()?,
        "sync" => plan.disk.sync = words.range()?,
        "tell" => plan.disk.tell = words.range()?,
        "repeat" => plan.disk.repeat = words.chance()?,
        "checkpoint" => {
            plan.disk.checkpoint_every = words.small_number("a number of records")?;
            plan.disk.checkpoint = words.range()?;
        }
        "offset" => plan.clocks.offset = words.span()?,
        "drift" => plan.clocks.drift_ppm = words.drift()?,
        "lateness" => plan.clocks.lateness = words.span()?,
        "batching" => plan.batching = words.range()?,
        "safety" => plan.safety = words.span()?,
        "liveness" => plan.liveness = words.span()?,
        "fault" => {
            let fault = read_fault(words)?;
            plan.faults.push(fault);
        }
        "command" => {
            let at = words.instant()?;
            let node = words.node()?;
            let k = words.number("a command number")?;
            plan.commands.push(PlannedCommand { at, node, k });
        }
        "expect" => {
            plan.expect = words.read("passed or unrecoverable", |word| match word {
                "passed" => Some(Expect::Passed),
                "unrecoverable" => Some(Expect::Unrecoverable),
                _ => None,
            })?;
        }
        other => return Err(position.expected("a plan keyword", other)),
    }

    Ok(())
}

/// Parses one setting of a network. Returns false if the key is not one.
fn read_setting(network: &mut NetworkPlan, key: &str, words: &mut Words<'_>) -> Result<bool, PlanError> {
    match key {
        "latency" => network.latency = words.range()?,
        "spike" => {
            network.spike = words.chance()?;
            network.spike_span = words.span()?;
        }
        "loss" => network.loss = words.chance()?,
        "burst" => {
            network.burst = Burst { begin: words.chance()?, end: words.chance()?, loss: words.chance()? };
        }
        "duplication" => network.duplication = words.chance()?,
        "replay" => {
            network.replay = words.chance()?;
            network.replay_span = words.span()?;
        }
        "fifo" => network.fifo = words.yes_or_no()?,
        "capacity" => network.capacity = words.small_number("a number of messages")?,
        "corruption" => network.corruption = words.chance()?,
        _ => return Ok(false),
    }
    Ok(true)
}

fn read_link(plan: &Plan, words: &mut Words<'_>) -> Result<LinkPlan, PlanError> {
    let from = words.node()?;
    words.literal("->", "`->`")?;

    let to = words.node()?;
    words.literal(":", "`:`")?;

    let mut network = plan.network.clone();
    while !words.peek().is_empty() {
        let position = words.position();
        let key = words.word();
        if !read_setting(&mut network, key, words)? {
            return Err(position.expected("a network setting", key));
        }
    }

    Ok(LinkPlan { from, to, network })
}

fn read_fault(words: &mut Words<'_>) -> Result<(Trigger, Fault), PlanError> {
    let trigger = read_trigger(words)?;
    let position = words.position();
    let fault = match words.word() {
        "crash" => {
            let who = words.who()?;
            words.literal("down", "`down`")?;
            let down = words.span()?;
            words.literal("lose", "`lose`")?;
            Fault::Crash { who, down, loss: words.loss()? }
        }
        "pause" => Fault::Pause { who: words.who()?, span: words.for_span()? },
        "isolate" => Fault::Isolate { who: words.who()?, span: words.for_span()? },
        "cut" => {
            let from = words.set()?;
            let both = words.arrow()?;
            Fault::Cut { from, both, to: words.set()?, span: words.for_span()? }
        }
        "clog" => {
            let from = words.set()?;
            let both = words.arrow()?;
            Fault::Clog { from, both, to: words.set()?, span: words.for_span()? }
        }
        "jump" => {
            let who = words.who()?;
            let back = words.read("`by` or `back`", |word| match word {
                "by" => Some(false),
                "back" => Some(true),
                _ => None,
            })?;
            Fault::Jump { who, by: words.span()?, back }
        }
        "slow" => {
            let who = words.who()?;
            words.literal("by", "`by`")?;
            Fault::Slow { who, by: words.span()?, span: words.for_span()? }
        }
        "full" => Fault::Full { who: words.who()?, span: words.for_span()? },
        "wipe" => {
            let who = words.who()?;
            words.literal("down", "`down`")?;
            Fault::Wipe { who, down: words.span()? }
        }
        "rot" => Fault::Rot { who: words.who()? },
        "misdirect" => Fault::Misdirect { who: words.who()? },
        other => return Err(position.expected(FAULTS, other)),
    };

    if matches!(trigger, Trigger::At(_)) && fault.targets_trigger() {
        return Err(position.error(PlanErrorReason::NobodySetItOff));
    }
    Ok((trigger, fault))
}

const FAULTS: &str = "crash, pause, isolate, cut, clog, jump, slow, full, wipe, rot or misdirect";

fn read_trigger(words: &mut Words<'_>) -> Result<Trigger, PlanError> {
    let position = words.position();
    let trigger = match words.word() {
        "at" => Trigger::At(words.instant()?),
        "after" if words.peek() == "leader" => {
            words.word();
            Trigger::AfterLeader { nth: words.count()? }
        }
        "after" => {
            let node = words.node()?;
            let position = words.position();
            let what = words.word();
            let nth = words.count()?;

            match what {
                "persist" => Trigger::AfterPersist { node, nth },
                "send" => Trigger::AfterSend { node, nth },
                "event" => Trigger::AfterEvent { node, nth },
                other => return Err(position.expected("persist, send or event", other)),
            }
        }
        other => return Err(position.expected("`at` or `after`", other)),
    };

    words.literal(":", "`:`")?;
    Ok(trigger)
}

#[derive(Clone, Copy)]
struct Position {
    line: usize,
    column: usize,
}

impl Position {
    const fn error(self, reason: PlanErrorReason) -> PlanError {
        PlanError { line: self.line, column: self.column, reason }
    }

    fn expected(self, expected: &'static str, found: &str) -> PlanError {
        self.error(PlanErrorReason::Expected { expected, found: found.to_owned() })
    }
}

/// A cursor over the words of one line. A colon is a word of its own.
struct Words<'a> {
    /// The number of the line, counted from 1.
    line: usize,
    text: &'a str,
    /// The part of `text` that has not been read yet.
    rest: &'a str,
    /// Collects the nodes that occur. They are checked at the end, when the number of nodes is known.
    mentioned_nodes: &'a mut Vec<(Position, NodeId)>,
}

impl<'a> Words<'a> {
    fn new(index: usize, text: &'a str, mentioned_nodes: &'a mut Vec<(Position, NodeId)>) -> Self {
        Self { line: index + 1, text, rest: text.trim_start(), mentioned_nodes }
    }

    fn position(&self) -> Position {
        let read = self.text.len() - self.rest.len();
        let column = self.text.get(..read).map_or(0, |read| read.chars().count()) + 1;
        Position { line: self.line, column }
    }

    fn peek(&self) -> &'a str {
        let colon = if self.rest.starts_with(':') { Some(1) } else { None };
        let end = colon.or_else(|| self.rest.find(|c: char| c.is_whitespace() || c == ':'));
        self.rest.get(..end.unwrap_or(self.rest.len())).unwrap_or("")
    }

    fn word(&mut self) -> &'a str {
        let word = self.peek();
        self.rest = self.rest.get(word.len()..).unwrap_or("").trim_start();
        word
    }

    /// Parses the next word with `read`. If that fails, the error says that `expected` was expected.
    fn read<T>(
        &mut self,
        expected: &'static str,
        read: impl FnOnce(&'a str) -> Option<T>,
    ) -> Result<T, PlanError> {
        let position = self.position();
        let word = self.word();
        read(word).ok_or_else(|| position.expected(expected, word))
    }

    fn end(&self) -> Result<(), PlanError> {
        if self.rest.is_empty() {
            return Ok(());
        }
        Err(self.position().expected("the end of the line", self.peek()))
    }

    fn literal(&mut self, literal: &str, expected: &'static str) -> Result<(), PlanError> {
        self.read(expected, |word| (word == literal).then_some(()))
    }

    fn number(&mut self, expected: &'static str) -> Result<u64, PlanError> {
        self.read(expected, |word| word.parse().ok())
    }

    fn count(&mut self) -> Result<u64, PlanError> {
        self.read("a count from 1", |word| word.parse().ok().filter(|count| *count > 0))
    }

    fn small_number(&mut self, expected: &'static str) -> Result<u32, PlanError> {
        self.read(expected, |word| word.parse().ok())
    }

    fn nodes(&mut self) -> Result<u8, PlanError> {
        self.read("a number of nodes from 1 to 64", |word| word.parse().ok().filter(|n| (1..=64).contains(n)))
    }

    fn chance(&mut self) -> Result<Chance, PlanError> {
        self.read("a probability up to 1000000ppm", |word| ppm(word, 1_000_000).map(Chance::ppm))
    }

    fn drift(&mut self) -> Result<u32, PlanError> {
        self.read("a drift up to 499999ppm", |word| ppm(word, DRIFT_PPM_MAX))
    }

    fn span(&mut self) -> Result<Duration, PlanError> {
        self.read("a duration such as 20ms", span)
    }

    fn instant(&mut self) -> Result<Time, PlanError> {
        self.span().map(|span| Time::ZERO + span)
    }

    fn for_span(&mut self) -> Result<Duration, PlanError> {
        self.literal("for", "`for`")?;
        self.span()
    }

    fn range(&mut self) -> Result<Range<Duration>, PlanError> {
        self.read("a range such as 1ms..5ms", |word| {
            let (start, end) = word.split_once("..")?;
            Some(span(start)?..span(end)?)
        })
    }

    fn yes_or_no(&mut self) -> Result<bool, PlanError> {
        self.read("yes or no", |word| match word {
            "yes" => Some(true),
            "no" => Some(false),
            _ => None,
        })
    }

    /// Reads an arrow, and returns whether it points in both directions.
    fn arrow(&mut self) -> Result<bool, PlanError> {
        self.read("`->` or `<->`", |word| match word {
            "<->" => Some(true),
            "->" => Some(false),
            _ => None,
        })
    }

    fn loss(&mut self) -> Result<Loss, PlanError> {
        self.read("nothing, suffix, all, subset, torn or pages", |word| match word {
            "nothing" => Some(Loss::Nothing),
            "suffix" => Some(Loss::Suffix),
            "all" => Some(Loss::All),
            "subset" => Some(Loss::Subset),
            "torn" => Some(Loss::Torn),
            "pages" => Some(Loss::Pages),
            _ => None,
        })
    }

    fn node(&mut self) -> Result<NodeId, PlanError> {
        let position = self.position();
        let node = self.read("a node such as n1", node)?;
        self.mentioned_nodes.push((position, node));
        Ok(node)
    }

    fn who(&mut self) -> Result<Who, PlanError> {
        if self.peek() == "it" {
            self.word();
            return Ok(Who::It);
        }
        self.node().map(Who::Node)
    }

    fn set(&mut self) -> Result<NodeSet, PlanError> {
        let position = self.position();
        let set: NodeSet = self.read("nodes such as n1,n2", |word| word.split(',').map(node).collect())?;
        self.mentioned_nodes.extend(set.iter().map(|node| (position, node)));
        Ok(set)
    }
}

fn node(word: &str) -> Option<NodeId> {
    word.strip_prefix('n')?.parse().ok().filter(|id| (1..=64).contains(id)).map(NodeId)
}

fn ppm(word: &str, max: u32) -> Option<u32> {
    word.strip_suffix("ppm")?.parse().ok().filter(|ppm| *ppm <= max)
}

/// Reads a duration as configuration files write it. Simulated time has 64 bits of nanoseconds.
fn span(word: &str) -> Option<Duration> {
    // A plan prints all 64 bits in this unit, and configuration files have only 63.
    if let Some(digits) = word.strip_suffix("ns")
        && let Ok(nanos) = digits.parse()
    {
        return Some(Duration::from_nanos(nanos));
    }

    let span = settings::duration(StrDeserializer::<value::Error>::new(word)).ok()?;
    let nanos = u64::try_from(span.as_nanos()).ok()?;
    Some(Duration::from_nanos(nanos))
}
