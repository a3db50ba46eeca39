//! `quorate phi make`.

use std::{
    io::{self, BufWriter, Write},
    process::ExitCode,
    time::Duration,
};

use clap::{Args, ValueEnum};
use quorate_machine::Time;
use quorate_phi_detector::trace::{Arrival, Trace, TraceConfig};

use super::arrivals::{Line, What};
use crate::{problem::Problem, units};

/// Generate a synthetic heartbeat trace
#[derive(Debug, Args)]
pub(super) struct Options {
    #[command(flatten)]
    making: Making,
    /// Kind of network
    #[arg(value_name = "KIND")]
    kind: Kind,
}

/// The number and kind of heartbeats.
#[derive(Clone, Debug, Args)]
pub(super) struct Making {
    /// Seed; equal seeds generate equal heartbeats
    #[arg(long, value_name = "N", default_value_t = 0)]
    seed: u64,
    /// Number of heartbeats
    #[arg(long, value_name = "N", default_value_t = 10_000)]
    heartbeats: usize,
    /// Time at which the sender crashes
    #[arg(long, value_name = "DURATION", value_parser = units::span)]
    crash: Option<Duration>,
    /// How long the recording continues after the crash
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = units::span)]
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
    fn trace(self, making: &Making) -> Result<Trace, Problem> {
        let config = match self {
            Self::Lan => TraceConfig::lan(),
            Self::Wan => TraceConfig::wan(),
            Self::Cloud => TraceConfig::cloud(),
            Self::Shifts => TraceConfig::shifting(),
        };
        let config = TraceConfig { crash: making.crash(), ..config };
        Trace::new(config, making.seed).map_err(Problem::new)
    }
}

impl Making {
    fn crash(&self) -> Option<Time> {
        self.crash.map(|after| Time::ZERO + after)
    }
}

pub(super) fn run(options: &Options) -> Result<ExitCode, Problem> {
    let lines = lines(options.kind, &options.making)?;
    let mut out = BufWriter::new(io::stdout().lock());
    let written = lines.into_iter().try_for_each(|line| writeln!(out, "{line}"));
    match written.and_then(|()| out.flush()) {
        // Not an error: the reader of a pipe may have gone.
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(Problem::new(error)),
        Err(_) | Ok(()) => Ok(ExitCode::SUCCESS),
    }
}

/// The lines of the file. The crash comes after the last heartbeat that was still on its way.
pub(super) fn lines(kind: Kind, making: &Making) -> Result<Vec<Line>, Problem> {
    let arrivals = kind.trace(making)?;
    let heartbeat = |arrival: Arrival| Line { at: arrival.at, what: What::Heartbeat(Some(arrival.stamp)) };
    let mut lines: Vec<_> = arrivals.take(making.heartbeats).map(heartbeat).collect();
    let last = lines.last().map_or(Time::ZERO, |line| line.at);
    if let Some(crash) = making.crash().filter(|_| lines.len() < making.heartbeats) {
        let down = crash.max(last);
        lines.push(Line { at: down, what: What::Down });
        lines.push(Line { at: down + making.end, what: What::End });
    }
    Ok(lines)
}
