//! Fuzzes client requests and batches from the log.

#[path = "../../../store/kv/src/server/request.rs"]
#[allow(dead_code, reason = "the server asks more of the decoder")]
mod request;

use bytes::{Bytes, BytesMut};
use quorate_kv::{
    Batch, Operation, Reply, Store,
    command::{self, Request},
    server::inline,
};

use self::request::{Decoded, Decoder, ProtocolError};

/// The longest command. It is short, so that inputs reach the limit.
const COMMAND_BYTES_MAX: usize = 1_000;

/// Requests and errors do not depend on how the input is split. No request exceeds its limit, and no
/// operation is larger than what it was charged for. The store responds to each one.
///
/// The first byte is the chunk length. Inputs longer than the line limit are skipped: the decoder rejects a
/// line as soon as it is too long, and when that happens depends on the chunks.
pub fn requests(data: &[u8]) {
    let Some((chunk, stream)) = data.split_first() else { return };
    if stream.len() >= LINE_BYTES_MAX {
        return;
    }

    let whole = read(stream, stream.len());
    for chunk in [1, usize::from(*chunk) + 2] {
        assert_eq!(read(stream, chunk), whole, "in chunks of {chunk}");
    }

    let mut store = Store::new();
    for decoded in &whole.requests {
        check_charge(decoded);
        execute(decoded, &mut store);
    }
}

const LINE_BYTES_MAX: usize = 64 << 10;

#[derive(Debug, PartialEq)]
struct Read {
    requests: Vec<Decoded>,
    /// The error, or the remaining bytes of an incomplete request.
    end: Result<Vec<u8>, ProtocolError>,
}

fn read(stream: &[u8], chunk: usize) -> Read {
    let mut requests = Vec::new();
    let mut buffer = BytesMut::new();
    let mut decoder = Decoder::new(COMMAND_BYTES_MAX);
    for bytes in stream.chunks(chunk.max(1)) {
        buffer.extend_from_slice(bytes);
        loop {
            match decoder.next(&mut buffer, true) {
                Ok(Some(request)) => requests.push(request),
                Ok(None) => break,
                Err(error) => return Read { requests, end: Err(error) },
            }
        }
    }

    Read { requests, end: Ok(buffer.to_vec()) }
}

fn check_charge(Decoded { words, bytes }: &Decoded) {
    assert!(!words.is_empty(), "a request of no words");
    assert!(*bytes <= COMMAND_BYTES_MAX, "a request of {bytes} bytes");
    assert!(words.iter().map(Bytes::len).sum::<usize>() < *bytes, "more words than were charged for");
}

fn execute(decoded: &Decoded, store: &mut Store) {
    match command::parse(&decoded.words) {
        Ok(Request::Write(operation)) => {
            let bound = operation.bytes_bound();
            assert!(
                bound <= decoded.bytes,
                "{operation:?} is larger than the {} bytes charged",
                decoded.bytes
            );
            let batch = batch_of(operation);
            assert_eq!(store.apply(batch).len(), 1);
        }
        Ok(Request::Read(query)) => drop(store.answer(&query, 7)),
        Ok(Request::Local(_)) => {}
        Err(error) => {
            let line = error.to_string();
            assert!(!line.is_empty(), "{line:?} is no error line");
            assert!(!line.contains(['\r', '\n']), "{line:?} is no error line");
        }
    }
}

fn batch_of(operation: Operation) -> Batch {
    let bound = Batch::OVERHEAD_BYTES + operation.bytes_bound();
    let sequence = u64::MAX;
    let at_ms = 1 << 40;
    let batch =
        Batch { origin: u64::MAX, sequence, at_ms, memory_bytes_max: u64::MAX, operations: vec![operation] };
    let encoded = batch.encode();
    assert!(encoded.len() <= bound, "{batch:?} takes {} bytes, bound by {bound}", encoded.len());
    assert_eq!(Batch::decode(&encoded).as_ref(), Ok(&batch));

    batch
}

/// The same batches in the same order give equal stores and responses. A store can be restored from its
/// snapshot chunks. Only EXPIRE may take it over the operation's memory limit.
///
/// The first byte is the chunk length.
pub fn batches(data: &[u8]) {
    let Some((part_bytes, mut rest)) = data.split_first() else { return };
    let mut batched_store = Store::new();
    let mut stepwise_store = Store::new();
    while let Ok((batch, more)) = postcard::take_from_bytes::<Batch>(rest) {
        rest = more;
        let encoded = batch.encode();
        assert_eq!(Batch::decode(&encoded).as_ref(), Ok(&batch), "it reads as something else");
        let bound = batch.operations.iter().map(Operation::bytes_bound).sum::<usize>();
        assert!(encoded.len() <= Batch::OVERHEAD_BYTES + bound, "{batch:?} takes {} bytes", encoded.len());
        assert_eq!(batched_store.apply(batch.clone()), apply_singly(&mut stepwise_store, &batch));
        assert!(batched_store == stepwise_store, "two stores differ");
    }

    let parts = batched_store.parts(usize::from(*part_bytes) + 1);
    assert!(parts.iter().all(|part| part.len() <= usize::from(*part_bytes) + 1), "a part is too long");

    let restored = Store::restore(&parts).expect("the parts of a store");
    assert!(restored == batched_store, "restored, it is another store");
    assert_eq!(restored.usage(), batched_store.usage());

    // Also treat the input itself as a snapshot chunk. It is either rejected or restores a store.
    if let Ok(store) = Store::restore(&[Bytes::copy_from_slice(rest)]) {
        assert!(Store::restore(&store.parts(3)).as_ref() == Ok(&store), "what was restored is no store");
    }
}

/// Applies the operations one by one, each with the batch's memory limit.
fn apply_singly(store: &mut Store, batch: &Batch) -> Vec<Reply> {
    store.apply(Batch { operations: Vec::new(), ..batch.clone() });
    let mut replies = Vec::new();
    for operation in &batch.operations {
        let before = store.usage().bytes;
        // Time does not pass between the operations. Expired keys remain only if there are more than one
        // batch removes.
        replies.extend(store.apply(Batch { operations: vec![operation.clone()], ..batch.clone() }));

        let bytes = store.usage().bytes;
        let max = batch.memory_bytes_max;

        // As in Redis, operations that free memory later are never rejected. EXPIRE needs a little memory at
        // first.
        let exempt = matches!(operation, Operation::Expire { .. });
        assert!(exempt || bytes <= before.max(max), "{operation:?} takes {bytes} of {max}, {before} before");
    }

    replies
}
