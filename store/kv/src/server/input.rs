//! Turns the bytes that a client sends into pipelines.

use std::{io, sync::Arc};

use bytes::BytesMut;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::{
    Shared,
    access::Access,
    pipeline::{Pipeline, Work},
    request::{Decoded, Decoder, ProtocolError},
    socket::{READ_BYTES, Socket},
    transaction::Transaction,
};

/// The extra reads of all clients together may fill this many pipelines. Further clients share commits anyway, and more
/// bytes would only wait for the links between the nodes, until commands time out.
const FULL_PIPELINES: usize = 2;
/// They may also fill at most this fraction of the log.
const LOG_DIVISOR: usize = 32;

pub(super) struct Input {
    buffer: BytesMut,
    decoder: Decoder,
    access: Access,
    transaction: Transaction,
}

/// The permits for the reads that [extend](Input::extend) pipelines. They limit the memory of those commands, and the
/// burst of writes that many clients can cause. A client that gets none is not rejected, but runs shorter pipelines.
pub(super) fn extra_reads(pipeline_bytes_max: usize, log_bytes_max: usize) -> Semaphore {
    let pipelines_bytes = pipeline_bytes_max.saturating_mul(FULL_PIPELINES);
    let bytes = pipelines_bytes.min(log_bytes_max / LOG_DIVISOR);
    Semaphore::new(bytes / READ_BYTES)
}

impl Input {
    pub(super) fn new(shared: &Shared) -> Self {
        let decoder = Decoder::new(shared.limits.command_bytes_max);
        let access = Access::new(shared.password.clone());
        let transaction = Transaction::new(shared.batch_bytes_max);
        Self { buffer: BytesMut::new(), decoder, access, transaction }
    }

    pub(super) fn is_authenticated(&self) -> bool {
        self.access.is_granted()
    }

    /// Adds the complete requests in the buffer to the pipeline. Returns the error after them, if there is one.
    pub(super) fn decode(&mut self, pipeline: &mut Pipeline, shared: &Shared) -> Option<ProtocolError> {
        while !self.buffer.is_empty() && pipeline.has_capacity(&shared.limits) {
            match self.decoder.next(&mut self.buffer, self.access.is_granted()) {
                Ok(Some(mut request)) => {
                    if self.access.is_granted() {
                        shared.scripts.resolve(&mut request.words);
                    }
                    self.dispatch(&request, pipeline);
                }
                Ok(None) => break,
                Err(error) => return Some(error),
            }
        }

        None
    }

    /// Like [`decode`](Self::decode), for the requests that have already arrived at the socket. It never waits. The
    /// caller keeps the `permits` until the pipeline has run.
    pub(super) fn extend(
        &mut self,
        pipeline: &mut Pipeline,
        permits: &mut Vec<OwnedSemaphorePermit>,
        socket: &mut Socket,
        shared: &Shared,
    ) -> Option<ProtocolError> {
        let reads_max = shared.limits.pipeline_bytes_max / READ_BYTES;
        while permits.len() < reads_max && socket.may_have_more() && pipeline.should_grow(&shared.limits) {
            let Ok(permit) = Arc::clone(&shared.extra_reads).try_acquire_owned() else { break };
            permits.push(permit);

            socket.read_arrived(&mut self.buffer);
            if let Some(error) = self.decode(pipeline, shared) {
                return Some(error);
            }
        }

        None
    }

    /// Adds a request to the pipeline. An open transaction sees it first, then the password check, and then
    /// MULTI and WATCH. All other requests are parsed by the pipeline.
    fn dispatch(&mut self, request: &Decoded, pipeline: &mut Pipeline) {
        let waiting_bytes = self.transaction.bytes();
        let work = self
            .transaction
            .take(request)
            .or_else(|| self.access.check(&request.words).map(Work::Answer))
            .or_else(|| self.transaction.begin(request));

        match work {
            Some(work @ Work::Transaction(_)) => pipeline.push_work(work, request, waiting_bytes),
            Some(work) => pipeline.push_work(work, request, 0),
            None => pipeline.push(request),
        }
    }

    /// The memory of incomplete commands and transactions.
    pub(super) fn bytes(&self) -> usize {
        self.buffer.capacity() + self.decoder.bytes() + self.transaction.bytes()
    }

    /// Waits for more bytes. It can be cancelled without losing any.
    pub(super) async fn read(&mut self, socket: &mut Socket) -> io::Result<usize> {
        self.buffer.reserve(READ_BYTES);
        socket.read(&mut self.buffer).await
    }
}
