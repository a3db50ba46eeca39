//! Each file of a directory with a checkpoint and several segments is deleted, emptied, truncated or has a flipped
//! bit. A start recovers every acknowledged record, or fails and changes no file that is needed.

use std::{collections::BTreeMap, fs, path::Path};

use quorate_journal::{DroppedTail, Limits, Postcard, ReadOnlyFolder};
use quorate_wire::journal::HEADER_BYTES;
use tempfile::TempDir;

use super::text::{Node, Text};

const LAST_SEGMENT: &str = "journal-3";

/// The content of each file.
type Files = BTreeMap<String, Vec<u8>>;

fn limits() -> Limits {
    let mut limits = Limits::default();
    limits.checkpoint_bytes_min = 50;
    limits
}

fn read_files(data: &Path) -> Files {
    let mut files = Files::new();
    for entry in fs::read_dir(data).unwrap() {
        let entry = entry.unwrap();
        files.insert(entry.file_name().into_string().unwrap(), fs::read(entry.path()).unwrap());
    }
    files
}

fn directory_with(files: &Files) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    for (name, bytes) in files {
        fs::write(directory.path().join(name), bytes).unwrap();
    }
    directory
}

/// A directory with `checkpoint-1`, and `journal-1` to `journal-3`.
struct Original {
    files: Files,
    /// The text of all records.
    text: String,
    /// The text before the last record.
    text_before_last_record: String,
    /// The text before the last segment.
    text_before_last_segment: String,
    has_crashed: bool,
}

impl Original {
    fn new() -> Self {
        let data = tempfile::tempdir().unwrap();
        let mut node = Node::open(data.path(), limits()).unwrap();
        for number in 0..20 {
            node.append(&format!("piece {number} of the checkpoint,"));
        }
        node.checkpoint_if_due();

        for segment in 1..=2 {
            for number in 0..3 {
                node.append(&format!("{segment}.{number},"));
            }
            node.checkpoint_if_due();
        }

        let text_before_last_segment = node.text();
        node.append("3.0,");
        let text_before_last_record = node.text();
        node.append("3.1,");
        let text = node.text();
        drop(node);

        let files = read_files(data.path());
        assert!(files.contains_key("checkpoint-1") && files.contains_key(LAST_SEGMENT), "{:?}", files.keys());
        Self { files, text, text_before_last_record, text_before_last_segment, has_crashed: false }
    }

    /// Makes `CURRENT` look as if the node had crashed, or a version before 0.2.0 had stopped.
    fn forget_clean_stop(&mut self) {
        let marker = self.files.get_mut("CURRENT").unwrap();
        *marker = marker.strip_suffix(b"synced 28\n").unwrap().to_vec();
        self.has_crashed = true;
    }

    /// What crashes have left: a replaced segment, and an unfinished checkpoint.
    fn add_leftovers(&mut self) {
        self.files.insert("journal-0".into(), b"obsolete".to_vec());
        self.files.insert("checkpoint-3".into(), self.files["checkpoint-1"][..50].to_vec());
    }

    /// Makes `CURRENT` look as if a version before 0.1.8 had written it.
    fn forget_last_segment(&mut self) {
        self.forget_clean_stop();
        let marker = self.files.get_mut("CURRENT").unwrap();
        *marker = marker.strip_suffix(b"journal_last 3\n").unwrap().to_vec();
    }

    fn damaged(&self, name: &str, damage: Damage) -> Files {
        let mut files = self.files.clone();
        let bytes = files.get_mut(name).unwrap();
        match damage {
            Damage::Delete => drop(files.remove(name)),
            Damage::Truncate { length } => bytes.truncate(length),
            Damage::Flip { bit } => bytes[bit / 8] ^= 1 << (bit % 8),
        }
        files
    }

    /// Whether the damage looks like a torn tail, and has cost no more than the records in that tail.
    fn may_recover(&self, text: &str, name: &str, damage: Damage) -> bool {
        if !self.has_crashed || name != LAST_SEGMENT {
            return false;
        }

        match damage {
            Damage::Delete => false,
            Damage::Truncate { length } => {
                let is_prefix = text == self.text_before_last_segment || text == self.text_before_last_record;
                length >= HEADER_BYTES && is_prefix
            }
            Damage::Flip { .. } => text == self.text_before_last_record,
        }
    }

    fn check_start(&self, name: &str, damage: Damage) {
        let before = self.damaged(name, damage);
        let data = directory_with(&before);
        if let Ok(node) = Node::open(data.path(), limits()) {
            let text = node.text();
            assert!(text == self.text || self.may_recover(&text, name, damage), "{name}, {damage:?}: {text}");
            return;
        }

        let after = read_files(data.path());
        for (file, bytes) in &before {
            let may_change = ["INCARNATION", "journal-0", "checkpoint-3"].contains(&file.as_str());
            assert!(may_change || after.get(file) == Some(bytes), "{name}, {damage:?}: {file} has changed");
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum Damage {
    Delete,
    Truncate { length: usize },
    Flip { bit: usize },
}

/// The damage to a file of this length: all of it, or every `step`th truncation and flip.
fn damages(length: usize, step: usize) -> Vec<Damage> {
    let mut damages = vec![Damage::Delete];
    damages.extend((0..length).step_by(step).map(|length| Damage::Truncate { length }));
    damages.extend((0..length * 8).step_by(step).map(|bit| Damage::Flip { bit }));
    damages
}

#[test]
pub(crate) fn a_start_recovers_all_records_or_changes_nothing() {
    // The mutants' tests include this file, and do not depend on `quorate_sim`.
    let is_full = std::env::var("QUORATE_TEST_DEPTH").is_ok_and(|depth| depth == "full");
    let step = if is_full { 13 } else { 199 };

    let plain = Original::new();
    let mut with_leftovers = Original::new();
    with_leftovers.forget_clean_stop();
    with_leftovers.add_leftovers();

    for original in [plain, with_leftovers] {
        for (name, bytes) in &original.files {
            // It has no checksum, so each of its bits has another effect.
            let step = if is_full && name == "CURRENT" { 1 } else { step };
            for damage in damages(bytes.len(), step) {
                original.check_start(name, damage);
            }
        }
    }
}

#[test]
pub(crate) fn a_marker_with_another_generation_deletes_nothing() {
    let original = Original::new();
    let first_bit = "generation ".len() * 8;
    for bit in first_bit..first_bit + 8 {
        original.check_start("CURRENT", Damage::Flip { bit });
    }
}

#[test]
pub(crate) fn a_start_records_the_last_segment_of_an_older_version() {
    let mut original = Original::new();
    original.forget_last_segment();
    let data = directory_with(&original.files);
    assert_eq!(Node::open(data.path(), limits()).unwrap().text(), original.text);

    fs::remove_file(data.path().join(LAST_SEGMENT)).unwrap();
    let Err(error) = Node::open(data.path(), limits()) else { panic!("the node has started") };
    assert!(error.to_string().contains("journal-3 is missing"), "{error}");
}

#[test]
fn a_node_starts_from_what_a_crash_leaves() {
    for (name, content) in [("journal-0", "obsolete"), ("checkpoint-3", "unfinished"), ("journal-4", "")] {
        let original = Original::new();
        let data = directory_with(&original.files);
        fs::write(data.path().join(name), content).unwrap();

        let mut text = original.text;
        for _ in 0..2 {
            let mut node = Node::open(data.path(), limits()).unwrap();
            assert_eq!(node.text(), text, "{name}");
            node.append("more,");
            text = node.text();
        }
        assert!(!data.path().join("journal-0").exists() && !data.path().join("checkpoint-3").exists());
    }
}

fn rescue(files: &Files) -> (String, Option<DroppedTail>) {
    let data = directory_with(files);
    let folder = ReadOnlyFolder::open(data.path()).unwrap().unwrap();
    let (pieces, dropped) = folder.read_image::<Text, Postcard>().unwrap();
    (pieces.concat(), dropped)
}

#[test]
pub(crate) fn a_rescue_reports_a_lost_last_segment_and_reads_the_others() {
    let mut original = Original::new();
    for damage in [Damage::Delete, Damage::Truncate { length: 0 }, Damage::Truncate { length: 5 }] {
        let (text, dropped) = rescue(&original.damaged(LAST_SEGMENT, damage));
        assert_eq!(text, original.text_before_last_segment);
        let warning = dropped.unwrap().to_string();
        assert!(warning.contains("journal-3 is missing or has been emptied"), "{warning}");
    }

    // Nothing is lost by a crash while the next segment is created.
    original.files.insert("journal-4".into(), Vec::new());
    assert_eq!(rescue(&original.files), (original.text, None));
}

#[test]
pub(crate) fn a_log_that_is_shorter_than_at_a_clean_stop_can_only_be_rescued() {
    let mut original = Original::new();
    original.add_leftovers();
    let length = original.files[LAST_SEGMENT].len();
    let cases = [
        (Damage::Truncate { length: length - 1 }, 1, &original.text_before_last_record),
        (Damage::Flip { bit: length * 8 - 1 }, 1, &original.text_before_last_record),
        (Damage::Truncate { length: HEADER_BYTES }, 2, &original.text_before_last_segment),
    ];

    for (damage, lost, remaining) in cases {
        let before = original.damaged(LAST_SEGMENT, damage);
        let data = directory_with(&before);
        let Err(error) = Node::open(data.path(), limits()) else {
            panic!("{damage:?}: the node has started")
        };
        let cause = format!("lacks {lost} of the records that it had at a clean stop");
        assert!(error.to_string().contains(&cause), "{error}");

        let mut after = read_files(data.path());
        after.insert("INCARNATION".into(), before["INCARNATION"].clone());
        assert!(after == before, "{damage:?}: a file has changed");

        let (text, dropped) = rescue(&after);
        assert_eq!(&text, remaining);
        let warning = dropped.unwrap().to_string();
        assert!(warning.contains(&cause), "{warning}");
    }
}

#[test]
#[cfg(unix)]
pub(crate) fn a_clean_stop_does_not_count_records_in_a_replaced_segment() {
    let data = tempfile::tempdir().unwrap();
    let segment = data.path().join("journal-0");
    let mut node = Node::open(data.path(), Limits::default()).unwrap();
    node.append("acknowledged");

    let bytes = fs::read(&segment).unwrap();
    fs::remove_file(&segment).unwrap();
    fs::write(&segment, bytes).unwrap();
    node.journal.persist::<_, Postcard>(None, "never acknowledged".to_owned()).unwrap();
    node.journal.finish().unwrap();
    drop(node);

    assert_eq!(Node::open(data.path(), Limits::default()).unwrap().text(), "acknowledged");
}

#[test]
fn the_count_of_durable_records_survives_checkpoints_and_restarts() {
    let original = Original::new();
    let data = directory_with(&original.files);
    let mut node = Node::open(data.path(), limits()).unwrap();
    assert_eq!(node.journal.durable_records(), 28);

    node.append("more,");
    assert_eq!(node.journal.durable_records(), 29);

    // A new segment does not show that the records before it are durable yet.
    node.journal.persist::<_, Postcard>(None, "unsynced,".to_owned()).unwrap();
    node.journal.flush();
    node.journal.request_checkpoint();
    node.checkpoint_if_due();
    assert_eq!(node.journal.durable_records(), 29);

    drop(node);
    assert_eq!(Node::open(data.path(), limits()).unwrap().journal.durable_records(), 30);
}
