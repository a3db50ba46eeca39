//! `quorate phi make`: generates a synthetic trace of heartbeats.

use std::{
    io::{self, BufWriter, Write},
    process::ExitCode,
    time::Duration,
};

use clap::{Args, ValueEnum};
use quorate_machine::Time;
use quorate_phi_detector::trace::{Arrival, Trace, TraceConfig};

use super::arrivals::{Line, Record};
use crate::{problem::Problem, units};

/// Generate a synthetic heartbeat trace
#[derive(Debug, Args)]
pub(super) struct Options {
    #[command(flatten)]
    trace: TraceOptions,
    /// Kind of network
    #[arg(value_name = "KIND")]
    kind: Kind,
}

/// The number and kind of heartbeats.
#[derive(Clone, Debug, Args)]
pub(super) struct TraceOptions {
    /// Seed; equal seeds generate equal heartbeats
    #[arg(long, value_name = "N", default_value_t = 0)]
    seed: u64,
    /// Number of heartbeats
    #[arg(long, value_name = "N", default_value_t = 10_000)]
    heartbeats: usize,
    /// Time at which the sender crashes
    #[arg(long, value_name = "DURATION", value_parser = units::duration)]
    crash: Option<Duration>,
    /// How long the recording continues after the crash
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = units::duration)]
    end: Duration,
}

/// Kinds of networks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Kind {
    /// Every 100 ms over a local network, hardly any losses
    Lan,
    /// Every 100 ms over a wide area network, with bursts of losses
    Wan,
    /// Every second from a busy cloud: 1 % loss, and occasional pauses of the sender
    Cloud,
    /// Every 100 ms, with regime shifts in the jitter
    Shifts,
}

impl Kind {
    fn trace(self, options: &TraceOptions) -> Result<Trace, Problem> {
        let config = match self {
            Self::Lan => TraceConfig::lan(),
            Self::Wan => TraceConfig::wan(),
            Self::Cloud => TraceConfig::cloud(),
            Self::Shifts => TraceConfig::shifting(),
        };
        let config = TraceConfig { crash: options.crash(), ..config };
        Trace::new(config, options.seed).map_err(Problem::new)
    }
}

impl TraceOptions {
    fn crash(&self) -> Option<Time> {
        self.crash.map(|after| Time::ZERO + after)
    }
}

pub(super) fn run(options: &Options) -> Result<ExitCode, Problem> {
    let lines = lines(options.kind, &options.trace)?;
    let mut out = BufWriter::new(io::stdout().lock());
    let written = lines.into_iter().try_for_each(|line| writeln!(out, "{line}"));
    match written.and_then(|()| out.flush()) {
        // A broken pipe is not an error, because its reader may have exited.
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(Problem::new(error)),
        Err(_) | Ok(()) => Ok(ExitCode::SUCCESS),
    }
}

/// Generates the lines of a trace. If the sender crashes, the `down` line follows the last heartbeat that was
/// still in flight.
pub(super) fn lines(kind: Kind, trace: &TraceOptions) -> Result<Vec<Line>, Problem> {
    let arrivals = kind.trace(trace)?;
    let heartbeat =
        |arrival: Arrival| Line { at: arrival.at, record: Record::Heartbeat(Some(arrival.stamp)) };
    let mut lines: Vec<_> = arrivals.take(trace.heartbeats).map(heartbeat).collect();

    let last = lines.last().map_or(Time::ZERO, |line| line.at);
    let has_ended_early = lines.len() < trace.heartbeats;

    if has_ended_early && let Some(crash) = trace.crash() {
        let down = crash.max(last);
        lines.push(Line { at: down, record: Record::Down });
        lines.push(Line { at: down + trace.end, record: Record::End });
    }
    Ok(lines)
}
