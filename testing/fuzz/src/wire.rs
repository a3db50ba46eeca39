//! Fuzzes the frame format and the write-ahead log format.
//!
//! A fuzzer cannot guess checksums. If the first byte is even, the input is used as it is. If it is odd, the
//! input is a script in postcard that writes valid frames and then corrupts them.

use core::convert::Infallible;

use bytes::{Bytes, BytesMut};
use quorate_wire::{
    frame::{self, FrameError},
    journal::{Frame, HEADER_BYTES, Header, JournalError, Salvage, Scan, Writer},
};
use serde::{Deserialize, Serialize};

/// The longest body in a stream. It is short, so that inputs reach the limit.
pub const LIMIT: u32 = 64;

/// A part of a stream.
#[derive(Serialize, Deserialize)]
pub enum Piece {
    /// These bytes.
    Raw(Vec<u8>),
    /// A frame with this body.
    Framed(Vec<u8>),
    /// A header with a correct checksum, whatever follows it.
    Header {
        /// The version.
        version: u8,
        /// The announced length.
        length: u32,
        /// The announced checksum of the body.
        body_sum: u32,
    },
}

/// Splitting a stream differently gives the same frames, and the same error at the same place. No frame
/// exceeds the limit. Written again, the frames are equal to the bytes that were read.
pub fn frame(data: &[u8]) {
    let Some((first, rest)) = data.split_first() else { return };
    let stream = if first % 2 == 0 { rest.to_vec() } else { stream(&decode_all(rest)) };
    let whole = read(&stream, stream.len());
    for chunk in [1, usize::from(*first) / 2 + 2] {
        assert_eq!(read(&stream, chunk), whole, "in chunks of {chunk}");
    }

    let Read { bodies, remainder, .. } = whole;
    let mut encoded = Vec::new();
    for body in &bodies {
        assert!(body.len() <= LIMIT as usize, "a body of {} bytes", body.len());
        frame::encode(LIMIT, &mut encoded, |buffer| put(buffer, body)).expect("it was within the limit");
    }

    encoded.extend_from_slice(&remainder);
    assert_eq!(encoded, stream, "frames and rest are not the stream");
}

#[derive(Debug, PartialEq)]
struct Read {
    bodies: Vec<Bytes>,
    failure: Option<FrameError>,
    remainder: Vec<u8>,
}

fn read(stream: &[u8], chunk: usize) -> Read {
    let mut bodies = Vec::new();
    let mut failure = None;
    let mut buffer = BytesMut::new();
    for bytes in stream.chunks(chunk.max(1)) {
        buffer.extend_from_slice(bytes);
        while failure.is_none() {
            match frame::decode(LIMIT, &mut buffer) {
                Ok(Some(body)) => bodies.push(body),
                Ok(None) => break,
                Err(error) => failure = Some(error),
            }
        }
    }

    Read { bodies, failure, remainder: buffer.to_vec() }
}

/// The bytes of all parts.
pub fn stream(pieces: &[Piece]) -> Vec<u8> {
    let mut stream = Vec::new();
    for piece in pieces {
        match piece {
            Piece::Raw(bytes) => stream.extend_from_slice(bytes),
            Piece::Framed(body) => {
                frame::encode(u32::MAX, &mut stream, |buffer| put(buffer, body))
                    .expect("inputs are shorter than 4 GiB");
            }
            Piece::Header { version, length, body_sum } => {
                let fields = [&[*version][..], &length.to_le_bytes(), &body_sum.to_le_bytes()].concat();
                stream.extend_from_slice(&fields);
                stream.extend_from_slice(&crc32fast::hash(&fields).to_le_bytes());
            }
        }
    }

    stream
}

/// A change of a journal's file.
#[derive(Serialize, Deserialize)]
pub enum Act {
    /// A frame with this body is appended.
    Append(Vec<u8>),
    /// All frames so far are synced.
    Sync,
    /// The file is truncated to this length.
    Cut(u16),
    /// A bit flips.
    Flip(u16),
    /// This many bytes from this place on become zero.
    Blank(u16, u8),
    /// This many bytes are copied from the first place to the second, or to the end.
    Copy(u16, u16, u8),
    /// Bytes without a frame.
    Raw(Vec<u8>),
}

/// A script that writes a write-ahead log and corrupts it.
#[derive(Serialize, Deserialize)]
pub struct Script {
    /// The salt of the file.
    pub salt: u64,
    /// The sequence of the first frame.
    pub first: u64,
    /// The last sequence number that the reader knows to be synced.
    pub floor: Option<u64>,
    /// The changes of the file.
    pub acts: Vec<Act>,
}

/// Reads a write-ahead log. Truncated to its valid length, it has the same frames and can be appended to.
/// Whatever is corrupted, salvage finds all frames that a scan returns.
pub fn journal(data: &[u8]) {
    let Some((first, rest)) = data.split_first() else { return };
    if first % 2 == 0 {
        check_journal(rest.to_vec(), None);
        return;
    }
    let Ok((script, _)) = postcard::take_from_bytes::<Script>(rest) else { return };
    check_journal(written(&script), script.floor);
}

fn check_journal(file: Vec<u8>, floor: Option<u64>) {
    let length = file.len() as u64;
    let Ok(Some(mut scan)) = Scan::open(Bytes::from(file.clone()), floor) else { return };
    let header = *scan.header();
    let frames: Vec<Frame> = scan.by_ref().collect();
    let end_of_frames = check_order(&header, &frames);
    assert!(end_of_frames <= length, "{end_of_frames} bytes of frames in {length}");

    let salvaged: Vec<_> =
        Salvage::new(Bytes::from(file.clone()), &header, HEADER_BYTES as u64).take(frames.len()).collect();
    assert_eq!(salvaged, frames, "salvage does not begin with what the scan found");

    let sequence_next = header.first() + frames.len() as u64;
    match scan.end() {
        Ok(end) => {
            assert_eq!(end.valid_length, end_of_frames);
            assert_eq!(end.sequence_next, sequence_next);
            let torn = end.torn.map_or((length, 0), |torn| (torn.offset, torn.bytes));
            assert_eq!(torn, (end_of_frames, length - end_of_frames));
            check_truncated(file, floor, &frames, end_of_frames);
        }
        Err(JournalError::Corrupt { offset, sequence, synced, witness, .. }) => {
            assert_eq!(offset, end_of_frames);
            assert_eq!(sequence, sequence_next);
            assert!(synced >= sequence, "only a synced frame counts as corrupt");
            match witness {
                Some(witness) => {
                    assert!(scan.salvage().any(|frame| frame.offset == witness && frame.synced == synced));
                }
                None => assert_eq!(floor, Some(synced)),
            }
        }
        Err(other) => unreachable!("a file that was opened: {other}"),
    }
}

/// Checks that frames have no gaps and that their numbers increase by one. Returns the end of the last one.
fn check_order(header: &Header, frames: &[Frame]) -> u64 {
    let mut offset = HEADER_BYTES as u64;
    let mut sequence = header.first();
    for frame in frames {
        assert_eq!(frame.offset, offset);
        assert_eq!(frame.sequence, sequence);
        assert!(frame.synced < frame.sequence);
        offset = frame.end();
        sequence = frame.sequence + 1;
    }

    offset
}

fn check_truncated(mut file: Vec<u8>, floor: Option<u64>, frames: &[Frame], valid_length: u64) {
    file.truncate(usize::try_from(valid_length).expect("it is in memory"));
    let open = |file: &[u8]| Scan::open(Bytes::copy_from_slice(file), floor);
    let mut scan = open(&file).expect("its header was read before").expect("it has a header");
    let header = *scan.header();
    assert_eq!(scan.by_ref().collect::<Vec<_>>(), frames, "the truncated file has other frames");

    let end = scan.end().expect("the file was truncated to its valid length");
    assert_eq!(end.valid_length, valid_length);
    assert_eq!(end.torn, None);

    let sequence = Writer::resume(&header, &end, u32::MAX).append(&mut file, |buffer| put(buffer, b"more"));
    assert_eq!(sequence, Ok(end.sequence_next));

    let mut scan = open(&file).expect("its header was read before").expect("it has a header");
    assert_eq!(scan.by_ref().count(), frames.len() + 1, "an append must add exactly one frame");
    assert_eq!(scan.end().map(|end| end.torn), Ok(None));
}

/// The file after all changes of the script.
pub fn written(script: &Script) -> Vec<u8> {
    let header = Header::new(script.salt, script.first);
    let mut file = header.encode().to_vec();
    let mut writer = Writer::new(&header, 0, u32::MAX);
    for act in &script.acts {
        perform(act, &mut file, &mut writer);
    }
    file
}

fn perform(act: &Act, file: &mut Vec<u8>, writer: &mut Writer) {
    match act {
        Act::Append(body) => {
            writer.append(file, |buffer| put(buffer, body)).expect("inputs are shorter than 4 GiB");
        }
        Act::Sync => writer.mark_synced(u64::MAX),
        Act::Cut(length) => file.truncate(usize::from(*length)),
        Act::Flip(bit) => {
            if let Some(byte) = file.get_mut(usize::from(bit / 8)) {
                *byte ^= 1 << (bit % 8);
            }
        }
        Act::Blank(from, length) => {
            for byte in file.iter_mut().skip(usize::from(*from)).take(usize::from(*length)) {
                *byte = 0;
            }
        }
        Act::Copy(from, to, length) => {
            let piece: Vec<u8> =
                file.iter().skip(usize::from(*from)).take(usize::from(*length)).copied().collect();
            let to = usize::from(*to).min(file.len());
            let end = (to + piece.len()).min(file.len());
            file.splice(to..end, piece);
        }
        Act::Raw(bytes) => file.extend_from_slice(bytes),
    }
}

#[expect(clippy::unnecessary_wraps, reason = "the shape of a body writer")]
fn put(buffer: &mut Vec<u8>, body: &[u8]) -> Result<(), Infallible> {
    buffer.extend_from_slice(body);
    Ok(())
}

/// Decodes values one after the other, until one is invalid.
fn decode_all<T: for<'a> Deserialize<'a>>(mut bytes: &[u8]) -> Vec<T> {
    let mut values = Vec::new();
    while let Ok((value, rest)) = postcard::take_from_bytes(bytes) {
        values.push(value);
        bytes = rest;
    }
    values
}
