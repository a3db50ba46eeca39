//! Runs one cluster, to count its instructions or to profile it: `raft_cluster ENGINE writes|reads BATCH COUNT`.

use std::{env, error::Error};

use quorate_bench_logs::{Engine, Workload};

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [engine, operation, batch, count] = arguments.as_slice() else {
        return Err("usage: raft_cluster ENGINE writes|reads BATCH COUNT".into());
    };
    let engine: Engine = engine.parse()?;
    let workload = Workload { operation: operation.parse()?, batch: batch.parse()?, count: count.parse()? };
    if !engine.supports(workload.operation) {
        return Err(format!("{engine} has no {operation}").into());
    }

    let mut cluster = engine.cluster(workload.batch, 256);
    workload.run(&mut *cluster);
    Ok(())
}
