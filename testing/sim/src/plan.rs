use core::{fmt, ops::Range, time::Duration};

use quorate_machine::{Chance, NodeId, Time};

use crate::fault::{Fault, Loss, Trigger, Who};

/// A fault schedule, together with the workload and the seed: everything that a run depends on besides the
/// subject.
///
/// As text, a plan has one setting, fault or command per line. [`Display`](fmt::Display) prints the
/// differences from [`Plan::default`], and [`FromStr`](core::str::FromStr) parses them.
///
/// ```
/// use quorate_sim::Plan;
///
/// let plan: Plan = "quorate plan 2
/// seed 7
/// nodes 3
/// loss 20000ppm
/// fault at 250ms: crash n2 down 100ms lose suffix
/// fault after n1 persist 3: crash it down 1s lose all
/// command 10ms n1 0
/// ".parse()?;
/// assert_eq!(plan.to_string().parse::<Plan>()?, plan);
/// # Ok::<(), quorate_sim::PlanError>(())
/// ```
#[doc(alias("fault schedule", "schedule", "scenario"))]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The seed for all random numbers of the run.
    pub seed: u64,
    /// The number of nodes (n1, n2, …), at most 64.
    pub nodes: u8,
    /// The default settings of all links.
    pub network: NetworkPlan,
    /// Links that override the default settings.
    pub links: Vec<LinkPlan>,
    /// The settings of every disk.
    pub disk: DiskPlan,
    /// Clock skew, drift and timer lateness.
    pub clocks: ClockPlan,
    /// How long the host collects more input when a state machine requests an immediate wake.
    pub batching: Range<Duration>,
    /// The length of the safety phase, in which faults happen.
    pub safety: Duration,
    /// The length of the liveness phase, in which the healed nodes (the *core*) must make progress. Zero
    /// skips it.
    pub liveness: Duration,
    /// The faults, and when they happen.
    pub faults: Vec<(Trigger, Fault)>,
    /// The client commands.
    pub commands: Vec<PlannedCommand>,
    /// The expected outcome.
    pub expect: Expect,
}

/// The expected outcome of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Expect {
    /// All invariants hold, and the core recovers.
    #[default]
    Passed,
    /// The plan destroys more disks than the state machine claims to tolerate
    /// ([`Subject::disks_lost_max`](crate::Subject::disks_lost_max)). No invariant is violated, but the
    /// cluster cannot continue.
    Unrecoverable,
}

/// Settings for one directed link, which replace the general ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkPlan {
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// All settings of the link.
    pub network: NetworkPlan,
}

/// The settings of directed links.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetworkPlan {
    /// The message delay. A wide range reorders messages, unless the link is `fifo`.
    pub latency: Range<Duration>,
    /// The probability of a latency spike, which delays a message by up to `spike_span` more.
    pub spike: Chance,
    /// The longest additional delay.
    pub spike_span: Duration,
    /// The probability that a message is lost.
    pub loss: Chance,
    /// The probability that a message is duplicated.
    pub duplication: Chance,
    /// The probability that sending a message also replays an old one, which may be from any link.
    pub replay: Chance,
    /// The longest delay of a replayed message.
    pub replay_span: Duration,
    /// Whether messages on a link keep their order.
    pub fifo: bool,
    /// Bursts of loss.
    pub burst: Burst,
    /// How many messages a link holds; it drops any more. 0 means no limit.
    pub capacity: u32,
    /// The probability that a message arrives with flipped bits, which its checksum must detect.
    pub corruption: Chance,
}

/// Bursty message loss in the Gilbert-Elliott model: a link alternates between a good and a bad state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Burst {
    /// The chance per message that a good link becomes bad.
    pub begin: Chance,
    /// The chance per message that a bad link becomes good.
    pub end: Chance,
    /// The chance that a bad link loses a message.
    pub loss: Chance,
}

/// The settings of disks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskPlan {
    /// How long a sync takes.
    pub sync: Range<Duration>,
    /// The delay between the end of a sync and its acknowledgement to the state machine.
    pub tell: Range<Duration>,
    /// The probability that an acknowledgement is duplicated, up to 100 ms later.
    pub repeat: Chance,
    /// A checkpoint is taken after this many records; 0 for never.
    pub checkpoint_every: u32,
    /// How long a checkpoint takes to replace the write-ahead log.
    pub checkpoint: Range<Duration>,
}

/// Clock skew and drift. Each node gets its own random offset and drift within these limits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClockPlan {
    /// The largest initial clock skew.
    pub offset: Duration,
    /// The largest drift from global virtual time in either direction, in parts per million; below 500,000.
    pub drift_ppm: u32,
    /// How late a timer may fire.
    pub lateness: Duration,
}

/// A client's command. The subject creates it from `k`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PlannedCommand {
    /// The time.
    pub at: Time,
    /// The node that receives it.
    pub node: NodeId,
    /// The argument of [`Subject::command`](crate::Subject::command).
    pub k: u64,
}

impl Default for Plan {
    /// Three nodes without faults, for one second, without commands.
    fn default() -> Self {
        Self {
            seed: 0,
            nodes: 3,
            network: NetworkPlan::default(),
            links: Vec::new(),
            disk: DiskPlan::default(),
            clocks: ClockPlan::default(),
            batching: Duration::ZERO..Duration::ZERO,
            safety: Duration::from_secs(1),
            liveness: Duration::from_secs(5),
            faults: Vec::new(),
            commands: Vec::new(),
            expect: Expect::Passed,
        }
    }
}

impl Default for NetworkPlan {
    /// One to five milliseconds, and no faults.
    fn default() -> Self {
        Self {
            latency: Duration::from_millis(1)..Duration::from_millis(5),
            spike: Chance::NEVER,
            spike_span: Duration::ZERO,
            loss: Chance::NEVER,
            duplication: Chance::NEVER,
            replay: Chance::NEVER,
            replay_span: Duration::ZERO,
            fifo: false,
            burst: Burst::default(),
            capacity: 0,
            corruption: Chance::NEVER,
        }
    }
}

impl Default for DiskPlan {
    /// Syncs take one to three milliseconds and are acknowledged immediately. There are no checkpoints.
    fn default() -> Self {
        Self {
            sync: Duration::from_millis(1)..Duration::from_millis(3),
            tell: Duration::ZERO..Duration::ZERO,
            repeat: Chance::NEVER,
            checkpoint_every: 0,
            checkpoint: Duration::ZERO..Duration::ZERO,
        }
    }
}

/// The version of the format. The crate writes it, and reads it and older ones.
pub(crate) const VERSION: u64 = 2;

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "quorate plan {VERSION}")?;
        writeln!(f, "seed {}", self.seed)?;
        writeln!(f, "nodes {}", self.nodes)?;

        let settings = self.settings().into_iter().zip(Self::default().settings());
        for (setting, default) in settings {
            if setting != default {
                writeln!(f, "{setting}")?;
            }
        }

        for LinkPlan { from, to, network } in &self.links {
            write!(f, "link {from} -> {to}:")?;
            let settings = network.settings().into_iter().zip(self.network.settings());
            for (setting, usual) in settings {
                if setting != usual {
                    write!(f, " {setting}")?;
                }
            }
            writeln!(f)?;
        }

        writeln!(f, "safety {}", Span(self.safety))?;
        writeln!(f, "liveness {}", Span(self.liveness))?;
        for (trigger, fault) in &self.faults {
            writeln!(f, "fault {trigger}: {fault}")?;
        }

        for PlannedCommand { at, node, k } in &self.commands {
            writeln!(f, "command {} {node} {k}", Span(at.since(Time::ZERO)))?;
        }

        match self.expect {
            Expect::Passed => Ok(()),
            Expect::Unrecoverable => writeln!(f, "expect unrecoverable"),
        }
    }
}

impl Plan {
    /// The settings as text, always in this order.
    fn settings(&self) -> Vec<String> {
        let Self { disk, clocks, .. } = self;
        let others = [
            format!("sync {}", Spans(&disk.sync)),
            format!("tell {}", Spans(&disk.tell)),
            format!("repeat {}", Ppm(disk.repeat)),
            format!("checkpoint {} {}", disk.checkpoint_every, Spans(&disk.checkpoint)),
            format!("offset {}", Span(clocks.offset)),
            format!("drift {}ppm", clocks.drift_ppm),
            format!("lateness {}", Span(clocks.lateness)),
            format!("batching {}", Spans(&self.batching)),
        ];
        self.network.settings().into_iter().chain(others).collect()
    }
}

impl NetworkPlan {
    /// The settings as text, always in this order.
    fn settings(&self) -> [String; 9] {
        let Burst { begin, end, loss } = self.burst;
        [
            format!("latency {}", Spans(&self.latency)),
            format!("spike {} {}", Ppm(self.spike), Span(self.spike_span)),
            format!("loss {}", Ppm(self.loss)),
            format!("burst {} {} {}", Ppm(begin), Ppm(end), Ppm(loss)),
            format!("duplication {}", Ppm(self.duplication)),
            format!("replay {} {}", Ppm(self.replay), Span(self.replay_span)),
            format!("fifo {}", if self.fifo { "yes" } else { "no" }),
            format!("capacity {}", self.capacity),
            format!("corruption {}", Ppm(self.corruption)),
        ]
    }
}

impl fmt::Display for Trigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::At(at) => write!(f, "at {}", Span(at.since(Time::ZERO))),
            Self::AfterPersist { node, nth } => write!(f, "after {node} persist {nth}"),
            Self::AfterSend { node, nth } => write!(f, "after {node} send {nth}"),
            Self::AfterEvent { node, nth } => write!(f, "after {node} event {nth}"),
            Self::AfterLeader { nth } => write!(f, "after leader {nth}"),
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Crash { who, down, loss } => write!(f, "crash {who} down {} lose {loss}", Span(*down)),
            Self::Pause { who, span } => write!(f, "pause {who} for {}", Span(*span)),
            Self::Cut { from, to, both, span } => {
                write!(f, "cut {from} {} {to} for {}", arrow(*both), Span(*span))
            }
            Self::Isolate { who, span } => write!(f, "isolate {who} for {}", Span(*span)),
            Self::Clog { from, to, both, span } => {
                write!(f, "clog {from} {} {to} for {}", arrow(*both), Span(*span))
            }
            Self::Jump { who, by, back: false } => write!(f, "jump {who} by {}", Span(*by)),
            Self::Jump { who, by, back: true } => write!(f, "jump {who} back {}", Span(*by)),
            Self::Slow { who, by, span } => write!(f, "slow {who} by {} for {}", Span(*by), Span(*span)),
            Self::Full { who, span } => write!(f, "full {who} for {}", Span(*span)),
            Self::Wipe { who, down } => write!(f, "wipe {who} down {}", Span(*down)),
            Self::Rot { who } => write!(f, "rot {who}"),
            Self::Misdirect { who } => write!(f, "misdirect {who}"),
        }
    }
}

const fn arrow(both: bool) -> &'static str {
    if both { "<->" } else { "->" }
}

impl fmt::Display for Who {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(node) => node.fmt(f),
            Self::It => f.write_str("it"),
        }
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Nothing => "nothing",
            Self::Suffix => "suffix",
            Self::All => "all",
            Self::Subset => "subset",
            Self::Torn => "torn",
            Self::Pages => "pages",
        })
    }
}

/// Prints a probability in parts per million.
struct Ppm(Chance);

impl fmt::Display for Ppm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}ppm", self.0.as_ppm())
    }
}

/// A duration in the largest unit that represents it exactly.
pub(crate) struct Span(pub(crate) Duration);

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nanos = self.0.as_nanos();
        let units = [("s", 1_000_000_000), ("ms", 1_000_000), ("us", 1_000)];
        match units.into_iter().find(|(_, size)| nanos != 0 && nanos.is_multiple_of(*size)) {
            Some((unit, size)) => write!(f, "{}{unit}", nanos / size),
            None => write!(f, "{nanos}ns"),
        }
    }
}

/// Prints a range of durations.
struct Spans<'a>(&'a Range<Duration>);

impl fmt::Display for Spans<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}..{}", Span(self.0.start), Span(self.0.end))
    }
}
