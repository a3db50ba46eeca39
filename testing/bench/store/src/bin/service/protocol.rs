//! How the benchmark controls a node: a line of JSON on its standard input, and one in response.

use core::time::Duration;
use std::{hint::black_box, io, time::Instant};

use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use serde_json::to_string;
use tokio::runtime::Runtime;

use crate::Problem;

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    IsLeader,
    Write(Load),
    Writes,
    Value { key: u64 },
    CpuTime,
    DumpInstructionCount,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Load {
    /// Each caller waits for a reply before it writes again.
    pub(crate) callers: u32,
    /// The writes of all callers together, a multiple of `callers`.
    pub(crate) writes: u32,
    pub(crate) keys: u32,
    pub(crate) value_bytes: u32,
}

impl Load {
    /// The key of the write with this number. The prime scatters consecutive writes over the keys.
    pub(crate) fn key(self, number: u32) -> u64 {
        u64::from(number) * 7_919 % u64::from(self.keys)
    }

    /// The value of every write.
    pub(crate) fn value(self) -> String {
        "v".repeat(self.value_bytes as usize)
    }
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Timing {
    pub(crate) elapsed: Duration,
    pub(crate) median: Duration,
    pub(crate) p99: Duration,
}

pub(crate) trait Server {
    fn is_leader(&mut self) -> Result<bool, Problem>;
    /// Runs the callers in this process, and returns the latencies.
    fn write(&mut self, load: Load) -> Result<Vec<Duration>, Problem>;
    /// How many writes this node has applied.
    fn writes(&mut self) -> Result<u64, Problem>;
    /// The value of a key in this node's own state.
    fn value(&mut self, key: u64) -> Result<Option<String>, Problem>;
}

/// Serves requests until the input ends, so a node does not outlive the benchmark.
pub(crate) fn serve(mut server: impl Server) -> Result<(), Problem> {
    for line in io::stdin().lines() {
        let response = match serde_json::from_str(&line?)? {
            Request::IsLeader => to_string(&server.is_leader()?),
            Request::Write(load) => to_string(&time(&mut server, load)?),
            Request::Writes => to_string(&server.writes()?),
            Request::Value { key } => to_string(&server.value(key)?),
            Request::CpuTime => to_string(&Duration::try_from(clock_gettime(ClockId::ProcessCPUTime))?),
            Request::DumpInstructionCount => {
                dump_instruction_count();
                to_string(&())
            }
        };
        println!("{}", response?);
    }
    Ok(())
}

/// Runs each caller as a task that calls `write` with a key and a value. Returns the latencies.
pub(crate) fn run_callers<
    N: Clone + Send + 'static,
    W: Future<Output = Result<(), Problem>> + Send + 'static,
>(
    runtime: &Runtime,
    load: Load,
    node: &N,
    write: impl Fn(N, u64, String) -> W + Copy + Send + 'static,
) -> Result<Vec<Duration>, Problem> {
    let caller = |first, node: N| async move {
        let value = load.value();
        let mut latencies = Vec::with_capacity((load.writes / load.callers) as usize);
        let mut last = Instant::now();
        for number in (first..load.writes).step_by(load.callers as usize) {
            write(node.clone(), load.key(number), value.clone()).await?;
            let now = Instant::now();
            latencies.push(now - last);
            last = now;
        }
        Ok::<_, Problem>(latencies)
    };
    let callers: Vec<_> = (0..load.callers).map(|first| runtime.spawn(caller(first, node.clone()))).collect();
    runtime.block_on(async {
        let mut latencies = Vec::new();
        for caller in callers {
            latencies.extend(caller.await??);
        }
        Ok(latencies)
    })
}

fn time(server: &mut impl Server, load: Load) -> Result<Timing, Problem> {
    let begun = Instant::now();
    let mut latencies = server.write(load)?;
    let elapsed = begun.elapsed();

    let count = latencies.len();
    if count == 0 {
        return Err("the load has no writes".into());
    }
    let [median, p99] = [50, 99].map(|percent| *latencies.select_nth_unstable(count * percent / 100).1);
    Ok(Timing { elapsed, median, p99 })
}

/// [`CALLGRIND`](crate::counts::CALLGRIND) names this function.
#[inline(never)]
fn dump_instruction_count() {
    black_box("this keeps the function from being removed or merged");
}
