//! Recovery after a crash, after corruption, and on a full disk.

use std::{
    fs::{self, OpenOptions},
    io::Write as _,
    path::PathBuf,
};

use crate::common::{Cluster, Recorder, Version};
use quorate_host::{JournalFolderError, OpenError};
use quorate_wire::journal::{FRAME_HEADER_BYTES, HEADER_BYTES, JournalError};

/// The body of each frame is a version of the register: two numbers of eight bytes.
const FRAME_BYTES: usize = FRAME_HEADER_BYTES + 16;

async fn cluster_after_writes(values: u64) -> (Cluster, PathBuf) {
    let mut cluster = Cluster::new(1);
    let mut node = cluster.start(1);
    for value in 1..=values {
        node.write(value).await;
    }
    node.stop().await;
    let journal = cluster.data(1).join("journal-0");
    (cluster, journal)
}

#[tokio::test]
async fn a_torn_tail_is_truncated_and_reported() {
    let (mut cluster, journal) = cluster_after_writes(5).await;
    let whole = fs::read(&journal).unwrap();
    for torn in [&b"garbage"[..], &[0; 100], &whole[HEADER_BYTES..HEADER_BYTES + 20]] {
        OpenOptions::new().append(true).open(&journal).unwrap().write_all(torn).unwrap();
        let recovery = cluster.open(1).unwrap().host.recovery();
        assert_eq!(recovery.records, 5);
        assert_eq!(recovery.torn_bytes, torn.len() as u64);
        assert_eq!(fs::read(&journal).unwrap(), whole);
    }

    let mut node = cluster.start(1);
    assert_eq!(node.recovery.torn_bytes, 0);
    assert_eq!(node.write(6).await.number, 6);

    node.stop().await;
}

#[tokio::test]
async fn a_flipped_bit_in_a_synced_frame_is_an_error_with_its_offset_and_changes_no_file() {
    let (mut cluster, journal) = cluster_after_writes(5).await;
    let mut bytes = fs::read(&journal).unwrap();
    let third = HEADER_BYTES + 2 * FRAME_BYTES;
    bytes[third + FRAME_BYTES - 1] ^= 1;

    // The torn tail after the corruption must not be truncated either.
    bytes.extend_from_slice(b"torn");
    fs::write(&journal, &bytes).unwrap();
    let Err(OpenError::Journal(error)) = cluster.open(1) else { panic!("opened") };
    let JournalFolderError::Damaged { path, source: JournalError::Corrupt { offset, sequence, .. } } = &error
    else {
        panic!("another error: {error}")
    };
    assert_eq!(path, &journal);
    assert_eq!(*offset, third as u64);
    assert_eq!(*sequence, 3);
    assert!(error.to_string().contains("journal-0"), "{error}");
    assert!(error.to_string().contains(&third.to_string()), "{error}");
    assert_eq!(fs::read(&journal).unwrap(), bytes);
}

#[tokio::test]
async fn checkpoints_replace_the_journal_and_keep_the_state() {
    let mut cluster = Cluster::new(1);
    cluster.limits.checkpoint_bytes_min = 1_000;
    let mut node = cluster.start(1);
    let mut written = 0;
    while node.metrics.checkpoints() < 3 {
        written += 1;
        node.write(written).await;
    }

    node.stop().await;

    // Each of the three checkpoints has one record, and has replaced at least 1,000 bytes of journal.
    let replaced = 3 * (1_000 / FRAME_BYTES as u64);
    let mut node = cluster.start(1);
    assert!(node.recovery.records <= written - replaced + 1, "{:?} after {written}", node.recovery);
    assert_eq!(node.recovery.checkpoint_records, 1);
    assert_eq!(node.write(written + 1).await.number, written + 1);

    node.stop().await;
}

#[tokio::test]
async fn a_copy_of_the_directory_at_any_moment_has_all_acknowledged_writes() {
    let mut cluster = Cluster::new(1);
    cluster.limits.checkpoint_bytes_min = 300;
    let mut node = cluster.start(1);
    let mut copies = 0;
    for value in 1..=50 {
        let number = node.write(value).await.number;
        let copy = tempfile::tempdir().unwrap();

        // If a checkpoint is published while files are copied, the copy mixes two moments and does not
        // count.
        let Ok(()) = try_copy(&cluster.data(1), copy.path()) else { continue };
        let mut recovered = Cluster::new(1);
        recovered.folder = copy;

        let latest = recovered.open(1).unwrap().host;
        let found = latest_version(latest).await;
        assert!(found >= number, "{found} after {number} was acknowledged");

        copies += 1;
    }

    assert!(copies > 10, "only {copies} copies show a single moment");
    node.stop().await;
}

fn try_copy(from: &std::path::Path, to: &std::path::Path) -> std::io::Result<()> {
    let data = to.join("n1");
    fs::create_dir(&data)?;
    let marker = fs::read(from.join("CURRENT"))?;

    for entry in fs::read_dir(from)? {
        let entry = entry?;
        // Windows does not let others read a locked file.
        if entry.file_name() != "LOCK" {
            fs::copy(entry.path(), data.join(entry.file_name()))?;
        }
    }

    if fs::read(from.join("CURRENT"))? != marker || fs::read(data.join("CURRENT"))? != marker {
        return Err(std::io::ErrorKind::Interrupted.into());
    }
    Ok(())
}

async fn latest_version(host: quorate_host::Host<Recorder>) -> u64 {
    let handle = host.handle();
    let running = tokio::spawn(host.run());
    let image = handle
        .inspect(|machine, _| {
            let mut records = Vec::new();
            quorate_machine::Durable::checkpoint(machine, &mut |version| records.push(version));
            records
        })
        .await
        .unwrap();
    handle.stop();
    running.await.unwrap().unwrap();
    image.iter().map(|version: &Version| version.number).max().unwrap_or(0)
}

/// The file that the next checkpoint writes is a link to a device that is always full.
#[tokio::test]
#[cfg(target_os = "linux")]
async fn a_full_disk_ends_the_host_and_loses_no_acknowledged_write() {
    for file in ["journal-1", "checkpoint-1"] {
        let mut cluster = Cluster::new(1);
        cluster.limits.checkpoint_bytes_min = 300;
        let mut node = cluster.start(1);
        node.write(1).await;

        let full = cluster.data(1).join(file);
        std::os::unix::fs::symlink("/dev/full", &full).unwrap();
        let mut acknowledged = 1;
        while node.handle.submit(quorate_machine::Tag(7), 7).await.is_ok() {
            match crate::common::soon("an event or the end", node.events.recv()).await {
                Some(crate::common::Event::Written { version, .. }) => acknowledged = version.number,
                _ => break,
            }
        }

        let error = crate::common::soon("the end", node.running).await.unwrap().unwrap_err();
        assert!(matches!(error, quorate_host::RunError::Journal(_)), "{error}");
        assert!(error.to_string().starts_with("disk full while writing "), "{error}");
        assert!(error.to_string().contains(file), "{error}");

        fs::remove_file(full).unwrap();
        let mut node = cluster.start(1);
        let next = node.write(8).await.number;
        assert!(next > acknowledged, "{next} after {acknowledged} was acknowledged");

        node.stop().await;
    }
}
