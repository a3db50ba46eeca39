//! Runs a number of operations on one cluster, to count its instructions or to profile it.

use std::{env, error::Error};

use quorate_bench_logs::{Case, Workload};

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let Some((count, case)) = arguments.split_first() else {
        return Err(format!("usage: raft_cluster COUNT {}", Case::USAGE).into());
    };

    let count = count.parse()?;
    let Case { mut cluster, operation, batch } = Case::parse(case)?;
    Workload { operation, batch, count }.run(&mut *cluster);
    Ok(())
}
