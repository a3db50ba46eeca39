//! Properties of the journal: files that are truncated, corrupted, reordered and mixed, compared with what
//! was written.
#![expect(clippy::unwrap_used, reason = "a failed helper fails the test")]
#![expect(clippy::needless_pass_by_value, reason = "quickcheck passes values")]

use bytes::Bytes;
use quickcheck::{Arbitrary, Gen, QuickCheck};
use quorate_wire::{
    EncodeError,
    journal::{End, Fault, Frame, HEADER_BYTES, Header, JournalError, Salvage, Scan, Torn, Writer},
};

use crate::written::{SALT, Step, Written, put, sequence_of, to_usize};

const OTHER_SALT: u64 = 0xfeed;
/// An offset within a frame that lies in its body, if that has five bytes.
const IN_BODY: usize = 30;
/// An offset within a frame that lies in its header.
const IN_HEADER: usize = 5;

// The layout of a file's header. The version follows the magic bytes.
const MAGIC_BYTES: usize = 7;
const FIRST_SEQUENCE_OFFSET: usize = 16;
const CHECKSUM_OFFSET: usize = 24;

fn check(size: usize, seed: u64) -> QuickCheck {
    QuickCheck::new().rng(Gen::from_size_and_seed(size, seed))
}

/// Returns all frames before the first bad one, and how the scan has ended. `known_synced` is a sequence
/// number up to which the reader knows that the file was synced.
fn scan(file: &[u8], known_synced: Option<u64>) -> (Vec<Frame>, Result<End, JournalError>) {
    let mut scan = Scan::open(Bytes::copy_from_slice(file), known_synced).unwrap().unwrap();
    (scan.by_ref().collect(), scan.end())
}

fn open(file: &[u8], known_synced: Option<u64>) -> Result<Option<Scan>, JournalError> {
    Scan::open(Bytes::copy_from_slice(file), known_synced)
}

#[test]
fn written_frames_are_read_back() {
    fn property(steps: Vec<Step>) -> bool {
        let written = Written::of(&steps, SALT);
        let (frames, end) = scan(&written.file, None);
        let clean = End {
            sequence_next: written.sequence_next(),
            valid_length: written.file.len() as u64,
            torn: None,
        };
        frames == written.frames && end == Ok(clean)
    }
    check(40, 1).quickcheck(property as fn(_) -> _);
}

#[test]
fn truncation_at_any_offset_is_a_torn_tail() {
    fn property(steps: Vec<Step>) {
        let written = Written::of(&steps, SALT);
        for cut in HEADER_BYTES..=written.file.len() {
            let whole = written.whole_before(cut);
            let valid_length = written.offset(whole.len());
            let torn_bytes = cut as u64 - valid_length;

            let (frames, end) = scan(&written.file[..cut], None);
            let end = end.unwrap();
            assert_eq!(frames, whole);
            assert_eq!(end.sequence_next, sequence_of(whole.len()));
            assert_eq!(end.valid_length, valid_length);
            assert_eq!(end.torn.is_some(), torn_bytes > 0);
            if let Some(torn) = end.torn {
                assert_eq!(torn.offset, valid_length);
                assert_eq!(torn.bytes, torn_bytes);
            }
        }
    }
    check(15, 2).tests(60).quickcheck(property as fn(_) -> _);
}

#[test]
fn truncation_of_synced_frames_is_corruption() {
    fn property(steps: Vec<Step>, known_synced: u8) {
        let written = Written::of(&steps, SALT);
        let known_synced = u64::from(known_synced) % 20;
        for cut in HEADER_BYTES..=written.file.len() {
            let whole = written.whole_before(cut);
            let first_missing = sequence_of(whole.len());
            let (frames, end) = scan(&written.file[..cut], Some(known_synced));
            assert_eq!(frames, whole);

            if known_synced < first_missing {
                assert!(end.is_ok(), "{end:?}");
                continue;
            }

            let Err(JournalError::Corrupt { offset, sequence, synced, witness: None, .. }) = end else {
                panic!("{end:?}")
            };
            assert_eq!(offset, written.offset(whole.len()));
            assert_eq!(sequence, first_missing);
            assert_eq!(synced, known_synced);
        }
    }
    check(15, 3).tests(60).quickcheck(property as fn(_, _) -> _);
}

#[test]
fn a_cut_inside_the_header_means_never_used_or_corrupt() {
    let file = Written::of(&[], SALT).file;
    for cut in 0..HEADER_BYTES {
        assert!(matches!(open(&file[..cut], None), Ok(None)), "cut at {cut}");
        assert_eq!(open(&file[..cut], Some(1)).unwrap_err(), JournalError::BadHeader, "cut at {cut}");
    }
}

#[test]
fn every_flipped_bit_gives_the_right_verdict() {
    fn property(steps: Vec<Step>) -> bool {
        let written = Written::of(&steps, SALT);
        (HEADER_BYTES * 8..written.file.len() * 8).all(|bit| {
            let mut file = written.file.clone();
            file[bit / 8] ^= 1 << (bit % 8);
            let bad = written.whole_before(bit / 8).len();
            let (frames, end) = scan(&file, None);
            let later = &written.frames[bad + 1..];
            let witness = later.iter().find(|frame| frame.synced >= sequence_of(bad));
            frames == written.frames[..bad] && is_verdict(&end, &written, bad, witness)
        })
    }
    check(10, 4).tests(25).quickcheck(property as fn(_) -> _);
}

/// Whether `end` reports frame `bad` as the first bad one. It must be corruption if there is a `witness`, a
/// later frame which says that it was synced. Otherwise it must be a torn tail.
fn is_verdict(
    end: &Result<End, JournalError>,
    written: &Written,
    bad: usize,
    witness: Option<&Frame>,
) -> bool {
    match (end, witness) {
        (&Ok(End { sequence_next, valid_length, torn: Some(Torn { offset, .. }) }), None) => {
            offset == valid_length && (sequence_next, offset) == (sequence_of(bad), written.offset(bad))
        }
        (&Err(JournalError::Corrupt { offset, sequence, synced, witness: at, .. }), Some(frame)) => {
            (sequence, offset) == (sequence_of(bad), written.offset(bad))
                && (synced, at) == (frame.synced, Some(frame.offset))
        }
        _ => false,
    }
}

#[test]
fn every_flipped_bit_of_the_header_is_rejected() {
    let written = Written::of(&[Step::synced(b"body")], SALT);
    for bit in 0..HEADER_BYTES * 8 {
        let mut file = written.file.clone();
        file[bit / 8] ^= 1 << (bit % 8);
        let error = open(&file, None).unwrap_err();
        let expected =
            if bit < MAGIC_BYTES * 8 { JournalError::NotAJournal } else { JournalError::BadHeader };
        assert_eq!(error, expected, "bit {bit}");
    }
}

/// A piece of a file that is assembled from unrelated pieces.
#[derive(Clone, Debug)]
enum Part {
    Own(u8),
    Foreign(u8),
    Zeros(u8),
    Garbage(Vec<u8>),
}

impl Arbitrary for Part {
    fn arbitrary(g: &mut Gen) -> Self {
        match u8::arbitrary(g) % 16 {
            0 => Self::Foreign(u8::arbitrary(g)),
            1 => Self::Zeros(u8::arbitrary(g)),
            2 => Self::Garbage(Vec::arbitrary(g)),
            _ => Self::Own(u8::arbitrary(g)),
        }
    }
}

/// Frames that are swapped, duplicated, missing, or from a file with another salt, with zeros and garbage
/// between them.
#[test]
fn any_mixture_gives_the_right_frames_and_the_right_verdict() {
    fn property(steps: Vec<Step>, in_order: u8, parts: Vec<Part>) -> bool {
        let written = Written::of(&steps, SALT);
        let foreign = Written::of(&steps, OTHER_SALT);
        let count = written.frames.len();
        let pick = |number: u8| usize::from(number).checked_rem(count);
        let prefix = usize::from(in_order) % (count + 1);
        let mut file = written.file[..to_usize(written.offset(prefix))].to_vec();
        // For each piece of the file, which of the written frames it is, if any.
        let mut pieces: Vec<Option<usize>> = (0..prefix).map(Some).collect();
        for part in parts {
            let mut own_frame = None;
            let bytes = match part {
                Part::Own(number) => {
                    own_frame = pick(number);
                    own_frame.map_or(Vec::new(), |frame| written.bytes(frame).to_vec())
                }
                Part::Foreign(number) => {
                    pick(number).map_or(Vec::new(), |frame| foreign.bytes(frame).to_vec())
                }
                Part::Zeros(length) => vec![0; usize::from(length)],
                Part::Garbage(bytes) => bytes,
            };
            if !bytes.is_empty() {
                pieces.push(own_frame);
                file.extend(bytes);
            }
        }

        // The frames in their own places are good. The file is corrupt if a later frame says that the first
        // bad one was synced.
        let good = pieces.iter().enumerate().take_while(|&(place, frame)| *frame == Some(place)).count();
        let next = sequence_of(good);
        let mut later_claims = pieces[good..].iter().flatten().map(|&frame| written.frames[frame].synced);
        let synced = later_claims.find(|&synced| synced >= next);

        let (frames, end) = scan(&file, None);
        let verdict = match end {
            Ok(end) => (end.sequence_next, end.valid_length, None),
            Err(JournalError::Corrupt { sequence, offset, synced, .. }) => (sequence, offset, Some(synced)),
            Err(_) => return false,
        };
        frames == written.frames[..good] && verdict == (next, written.offset(good), synced)
    }
    check(12, 5).tests(5_000).quickcheck(property as fn(_, _, _) -> _);
}

/// With many corrupt bytes, neither `Scan` nor `Salvage` returns a frame that was not written.
#[test]
fn corruption_never_produces_a_new_frame() {
    fn property(steps: Vec<Step>, corruptions: Vec<(u16, u8)>) -> bool {
        let written = Written::of(&steps, SALT);
        let mut file = written.file.clone();
        let length = file.len();
        for (at, value) in corruptions {
            if let Some(at) = usize::from(at).checked_rem(length - HEADER_BYTES) {
                file[HEADER_BYTES + at] = value;
            }
        }
        let (frames, _) = scan(&file, None);
        let salvaged: Vec<_> = open(&file, None).unwrap().unwrap().salvage().collect();
        written.frames.starts_with(&frames) && salvaged.iter().all(|frame| written.frames.contains(frame))
    }
    check(20, 6).tests(1_000).quickcheck(property as fn(_, _) -> _);
}

#[test]
fn garbage_is_rejected_or_a_torn_tail() {
    fn property(garbage: Vec<u8>) -> bool {
        let is_rejected = match open(&garbage, None) {
            Ok(opened) => opened.is_none() && garbage.iter().all(|&byte| byte == 0),
            Err(_) => true,
        };
        let header = Header::new(SALT, 1).encode();
        let (frames, end) = scan(&[&header[..], &garbage].concat(), None);
        is_rejected && frames.is_empty() && end.unwrap().valid_length == HEADER_BYTES as u64
    }
    check(300, 7).tests(1_000).quickcheck(property as fn(_) -> _);
}

#[test]
fn trailing_zeros_are_a_blank_tail() {
    let written = Written::of(&[Step::synced(b"one"), Step::synced(b"two")], SALT);
    for zeros in 1..100 {
        let file = [&written.file[..], &vec![0; zeros]].concat();
        let (frames, end) = scan(&file, None);
        let offset = written.file.len() as u64;
        assert_eq!(frames, written.frames);
        assert_eq!(end.unwrap().torn, Some(Torn { offset, bytes: zeros as u64, fault: Fault::Blank }));
    }
    assert!(matches!(open(&[0; 4096], None), Ok(None)));
    assert_eq!(open(&[0; 4096], Some(1)).unwrap_err(), JournalError::BadHeader);
}

#[test]
fn a_used_file_without_its_header_is_not_taken_for_a_new_one() {
    let mut file = five_frames().file;
    file[..HEADER_BYTES].fill(0);
    assert_eq!(open(&file, None).unwrap_err(), JournalError::BadHeader);
}

/// A frame cannot be known to be synced when it is being written.
#[test]
fn a_frame_that_claims_to_be_synced_itself_is_bad() {
    let salted = |bytes: &[u8]| crc32fast::hash(&[&SALT.to_le_bytes()[..], bytes].concat());

    // The fields are the length, the sequence number, the synced sequence number, and two checksums.
    let mut frame = [&0_u32.to_le_bytes()[..], &1_u64.to_le_bytes(), &1_u64.to_le_bytes()].concat();
    frame.extend(salted(&[]).to_le_bytes());
    frame.extend(salted(&frame).to_le_bytes());
    let (frames, end) = scan(&[&Header::new(SALT, 1).encode()[..], &frame].concat(), None);
    assert_eq!(frames, []);
    assert_eq!(end.unwrap().torn.unwrap().fault, Fault::Header);
}

/// Five frames. The fourth is the first one to say that the three before it had been synced.
fn five_frames() -> Written {
    let steps = [
        Step::unsynced(b"one.."),
        Step::unsynced(b"two.."),
        Step::synced(b"three"),
        Step::unsynced(b"four."),
        Step::unsynced(b"five."),
    ];
    Written::of(&steps, SALT)
}

#[test]
fn each_fault_is_named() {
    let written = five_frames();
    let fault = |file: &[u8], known_synced| {
        let (_, end) = scan(file, known_synced);
        match end {
            Ok(end) => end.torn.map(|torn| torn.fault),
            Err(JournalError::Corrupt { fault, .. }) => Some(fault),
            Err(_) => None,
        }
    };
    let start = to_usize(written.offset(4));
    let flipped_at = |at: usize| {
        let mut file = written.file.clone();
        file[at] ^= 1;
        file
    };
    assert_eq!(fault(&written.file, None), None);
    assert_eq!(fault(&written.file, Some(6)), Some(Fault::Missing));
    assert_eq!(fault(&written.file[..=start], None), Some(Fault::Cut));
    assert_eq!(fault(&written.file[..start + IN_BODY], None), Some(Fault::Cut));
    assert_eq!(fault(&flipped_at(start + IN_HEADER), None), Some(Fault::Header));
    assert_eq!(fault(&flipped_at(start + IN_BODY), None), Some(Fault::Body));
    let swapped = [&written.file[..start], written.bytes(2)].concat();
    assert_eq!(fault(&swapped, None), Some(Fault::Sequence { found: 3 }));
}

#[test]
fn corruption_names_the_offset_and_loses_nothing_readable() {
    let written = five_frames();
    let mut file = written.file.clone();
    file[to_usize(written.offset(1)) + IN_BODY] ^= 0x40;
    let mut scan = Scan::open(Bytes::from(file), None).unwrap().unwrap();
    let corrupt = JournalError::Corrupt {
        offset: written.offset(1),
        sequence: 2,
        synced: 3,
        fault: Fault::Body,
        witness: Some(written.offset(3)),
    };
    assert_eq!(scan.by_ref().collect::<Vec<_>>(), written.frames[..1]);
    assert_eq!(scan.end(), Err(corrupt.clone()));
    assert_eq!(scan.end(), Err(corrupt));
    assert_eq!(scan.salvage().collect::<Vec<_>>(), written.frames[2..]);
}

#[test]
fn an_unsynced_frame_may_be_lost_from_between_others() {
    let written = five_frames();
    let mut file = written.file.clone();
    file[to_usize(written.offset(3)) + IN_BODY] ^= 0x40;
    let (frames, end) = scan(&file, None);
    assert_eq!(frames, written.frames[..3]);
    let end = end.unwrap();
    assert_eq!(end.sequence_next, 4);
    assert_eq!(end.valid_length, written.offset(3));
}

/// After a restart, new frames take the place of the torn tail and mark the frames before as synced.
#[test]
fn a_torn_journal_is_truncated_and_continued() {
    let written = five_frames();
    let mut file = written.file[..written.file.len() - 2].to_vec();
    let (_, end) = scan(&file, None);
    let end = end.unwrap();
    file.truncate(to_usize(end.valid_length));
    let mut writer = Writer::resume(&Header::new(SALT, 1), &end, 100);
    let sequence = writer.append(&mut file, |body| put(body, b"again")).unwrap();
    let (frames, end) = scan(&file, None);
    assert_eq!(sequence, 5);
    assert_eq!(frames[4].synced, 4);
    assert_eq!(frames[4].body, &b"again"[..]);
    assert_eq!(end.unwrap().torn, None);
}

#[test]
fn frames_of_an_older_file_in_the_same_blocks_never_verify() {
    let written = five_frames();
    let older = Written::of(&[Step::synced(b"older"), Step::synced(b"older")], OTHER_SALT);
    let file = [&written.file[..to_usize(written.offset(1))], older.bytes(1)].concat();
    let (frames, end) = scan(&file, None);
    assert_eq!(frames, written.frames[..1]);
    assert_eq!(end.unwrap().torn.unwrap().fault, Fault::Header);
}

/// A body may contain a journal, such as a snapshot of a data directory. Its frames are not mistaken for
/// frames of this file.
#[test]
fn frames_inside_a_body_are_not_treated_as_frames() {
    let smuggled = Written::of(&[Step::synced(b"x"), Step::synced(b"y"), Step::synced(b"z")], OTHER_SALT);
    let written = Written::of(&[Step::unsynced(b"a"), Step::unsynced(&smuggled.file)], SALT);
    let mut file = written.file.clone();
    file[HEADER_BYTES] ^= 1;
    let (_, end) = scan(&file, None);
    assert_eq!(end.unwrap().valid_length, HEADER_BYTES as u64);
}

#[test]
fn foreign_and_newer_files_are_rejected() {
    for foreign in [&b"x"[..], b"QUORX", b"#!/bin/sh\necho this is a rather long file\n"] {
        assert_eq!(open(foreign, None).unwrap_err(), JournalError::NotAJournal);
    }
    let mut newer = Header::new(SALT, 1).encode();
    newer[MAGIC_BYTES] = 2;
    let sum = crc32fast::hash(&newer[..CHECKSUM_OFFSET]);
    newer[CHECKSUM_OFFSET..].copy_from_slice(&sum.to_le_bytes());
    assert_eq!(open(&newer, None).unwrap_err(), JournalError::Version { found: 2, known: 1 });
}

#[test]
fn a_header_with_an_invalid_first_sequence_is_rejected() {
    for first in [0, u64::MAX] {
        let mut header = Header::new(SALT, 1).encode();
        header[FIRST_SEQUENCE_OFFSET..CHECKSUM_OFFSET].copy_from_slice(&first.to_le_bytes());
        let sum = crc32fast::hash(&header[..CHECKSUM_OFFSET]);
        header[CHECKSUM_OFFSET..].copy_from_slice(&sum.to_le_bytes());
        assert_eq!(open(&header, None).unwrap_err(), JournalError::BadHeader);
    }
    assert_eq!(Header::new(SALT, 0).first(), 1);
    let last = Header::new(SALT, u64::MAX);
    assert_eq!(Header::decode(&last.encode()), Ok(Some(last)));
}

#[test]
fn a_body_over_the_limit_leaves_the_writer_as_it_was() {
    let mut writer = Writer::new(&Header::new(SALT, 1), 0, 4);
    let mut file = b"before".to_vec();
    let over = writer.append(&mut file, |body| put(body, b"12345"));
    assert_eq!(over, Err(EncodeError::TooLarge { length: 5, limit: 4 }));
    assert_eq!(file, b"before");
    assert_eq!(writer.sequence_next(), 1);
    assert_eq!(writer.append(&mut file, |body| put(body, b"1234")), Ok(1));
}

#[test]
fn marking_synced_ignores_outdated_and_future_numbers() {
    let mut writer = Writer::new(&Header::new(SALT, 5), 9, 4);
    let mut file = Vec::new();
    assert_eq!(writer.synced(), 4);
    writer.append(&mut file, |body| put(body, b"")).unwrap();
    writer.mark_synced(99);
    assert_eq!(writer.synced(), 5);
    writer.mark_synced(2);
    assert_eq!(writer.synced(), 5);
}

#[test]
fn salvage_needs_only_the_salt() {
    let written = five_frames();
    let mut file = written.file.clone();
    file[..HEADER_BYTES].fill(0xff);
    let salvaged: Vec<_> = Salvage::new(Bytes::from(file), &Header::new(SALT, 1), 0).collect();
    assert_eq!(salvaged, written.frames);
}
