//! The arguments that the programs share.

use std::error::Error;

use crate::{Cluster, Engine, Operation};

/// The size of a proposal, unless the arguments give another.
const PAYLOAD_BYTES: usize = 256;

/// A cluster, and what its clients will request.
#[expect(missing_debug_implementations, reason = "the engines have none")]
pub struct Case {
    /// The cluster, which has a leader.
    pub cluster: Box<dyn Cluster>,
    /// The kind of all operations.
    pub operation: Operation,
    /// The size of their batches.
    pub batch: usize,
}

impl Case {
    /// The arguments of [`parse`](Self::parse). With the last two, messages and records are encoded.
    pub const USAGE: &str = "ENGINE writes|reads BATCH [PAYLOAD_BYTES plain|checksums]";

    /// Starts the cluster that the arguments describe.
    ///
    /// # Errors
    /// If they do not have the form of [`USAGE`](Self::USAGE), or ask for what the engine lacks.
    pub fn parse(arguments: &[String]) -> Result<Self, Box<dyn Error>> {
        let usage = format!("expected {}", Self::USAGE);
        let [engine, operation, batch, encoding @ ..] = arguments else {
            return Err(usage.into());
        };

        let engine: Engine = engine.parse()?;
        let operation = operation.parse()?;
        let batch = batch.parse()?;
        if !engine.supports(operation) {
            return Err(format!("{engine} has no {operation}").into());
        }

        let cluster = match encoding {
            [] => engine.cluster(batch, PAYLOAD_BYTES),
            [payload_bytes, framing] => engine
                .encoding_cluster(payload_bytes.parse()?, framing.parse()?)
                .ok_or_else(|| format!("the driver of {engine} does not encode"))?,
            _ => return Err(usage.into()),
        };
        Ok(Self { cluster, operation, batch })
    }
}
