use alloc::collections::VecDeque;

use quorate_machine::{Durable, Rng, Ticket};

use crate::{
    fault::Loss,
    wal_bytes::{WalBytes, WalState},
};

/// One node's stable storage at the level of records: an image (the durable state), the unsynced end of the
/// write-ahead log, and at most one sync and one checkpoint in progress.
pub(crate) struct Disk<M: Durable> {
    /// The result of applying (*folding*) all durable records in order.
    image: M::Image,
    unsynced: VecDeque<Entry<M::Record>>,
    /// How many of the unsynced records the current sync covers.
    syncing: Option<usize>,
    checkpoint: Option<Checkpoint<M>>,
    records_since_checkpoint: u32,
    /// The latest durable ticket.
    durable: Ticket,
    /// The latest ticket that was acknowledged to the state machine.
    acknowledged: Ticket,
    /// The bytes of the records since the last checkpoint. Only kept if the plan damages bytes.
    wal_bytes: Option<WalBytes>,
}

/// An unsynced record.
struct Entry<R> {
    /// `None` if the state machine does not wait for this record.
    ticket: Option<Ticket>,
    record: R,
}

/// A checkpoint that is being written.
struct Checkpoint<M: Durable> {
    /// The image that its records fold to.
    folded: M::Image,
    /// The latest ticket that it makes durable.
    upto: Ticket,
    /// How many of the unsynced records it includes.
    covers: usize,
    /// Later records that became durable while it was being written.
    tail: Vec<M::Record>,
}

/// The effects of a crash on a disk.
pub(crate) struct Losses {
    /// How many records were lost.
    pub(crate) records: u64,
    /// Whether some records were durable but not yet acknowledged.
    pub(crate) has_unacknowledged: bool,
    /// The state in which the crash left the write-ahead log.
    pub(crate) wal_state: WalState,
}

impl<M> Disk<M>
where
    M: Durable<Record: Clone>,
{
    pub(crate) fn new(wal_bytes: Option<WalBytes>) -> Self {
        Self {
            image: M::Image::default(),
            unsynced: VecDeque::new(),
            syncing: None,
            checkpoint: None,
            records_since_checkpoint: 0,
            durable: Ticket::NONE,
            acknowledged: Ticket::NONE,
            wal_bytes,
        }
    }

    /// Whether the disk keeps bytes, so that `append` needs them.
    pub(crate) const fn has_bytes(&self) -> bool {
        self.wal_bytes.is_some()
    }

    /// The bytes, so that a fault can corrupt them.
    pub(crate) const fn wal_bytes(&mut self) -> Option<&mut WalBytes> {
        self.wal_bytes.as_mut()
    }

    pub(crate) const fn image(&self) -> &M::Image {
        &self.image
    }

    pub(crate) fn unsynced(&self) -> impl Iterator<Item = &M::Record> {
        self.unsynced.iter().map(|entry| &entry.record)
    }

    /// Appends a record, with its bytes if the subject encodes records.
    pub(crate) fn append(&mut self, ticket: Option<Ticket>, record: M::Record, bytes: Option<&[u8]>) {
        match (&mut self.wal_bytes, bytes) {
            (Some(wal_bytes), Some(bytes)) => wal_bytes.append(bytes),
            _ => self.wal_bytes = None,
        }
        self.unsynced.push_back(Entry { ticket, record });
        self.records_since_checkpoint += 1;
    }

    /// Starts a sync of all unsynced records, if a ticket waits for one and no sync is in progress. Returns
    /// whether it did.
    pub(crate) fn start_sync(&mut self) -> bool {
        let is_needed = self.syncing.is_none() && self.unsynced.iter().any(|entry| entry.ticket.is_some());
        if is_needed {
            self.syncing = Some(self.unsynced.len());
        }
        is_needed
    }

    /// Ends the current sync and returns the ticket to acknowledge.
    pub(crate) fn end_sync(&mut self) -> Result<Option<Ticket>, M::Error> {
        let mut acknowledged = None;
        let synced = self.syncing.take().unwrap_or(0);
        if let Some(wal_bytes) = &mut self.wal_bytes {
            wal_bytes.sync(synced);
        }

        for _ in 0..synced {
            let Some(Entry { ticket, record }) = self.unsynced.pop_front() else { break };
            acknowledged = ticket.or(acknowledged);
            match &mut self.checkpoint {
                Some(checkpoint) if checkpoint.covers == 0 => checkpoint.tail.push(record.clone()),
                Some(checkpoint) => checkpoint.covers -= 1,
                None => {}
            }
            M::absorb(&mut self.image, record)?;
        }

        self.durable = acknowledged.unwrap_or(self.durable).max(self.durable);
        Ok(acknowledged)
    }

    pub(crate) fn acknowledge(&mut self, ticket: Ticket) {
        self.acknowledged = self.acknowledged.max(ticket);
    }

    /// Whether a checkpoint is due, if one is taken every `every` records.
    pub(crate) const fn wants_checkpoint(&self, every: u32) -> bool {
        every > 0 && self.checkpoint.is_none() && self.records_since_checkpoint >= every
    }

    /// Folds all records issued so far.
    pub(crate) fn fold_of_all(&self) -> Result<M::Image, M::Error> {
        let mut image = self.image.clone();
        for entry in &self.unsynced {
            M::absorb(&mut image, entry.record.clone())?;
        }
        Ok(image)
    }

    /// Starts to write a checkpoint that folds to `folded` and covers every ticket up to `upto`.
    pub(crate) fn start_checkpoint(&mut self, folded: M::Image, upto: Ticket) {
        self.records_since_checkpoint = 0;
        let covers = self.unsynced.len();
        self.checkpoint = Some(Checkpoint { folded, upto, covers, tail: Vec::new() });
    }

    /// Replaces the journal with the finished checkpoint, and returns the ticket to acknowledge.
    pub(crate) fn end_checkpoint(&mut self) -> Result<Option<Ticket>, M::Error> {
        let Some(Checkpoint { folded, upto, covers, tail }) = self.checkpoint.take() else { return Ok(None) };
        self.unsynced.drain(..covers.min(self.unsynced.len()));
        self.syncing = self.syncing.map(|count| count.saturating_sub(covers));
        if let Some(wal_bytes) = &mut self.wal_bytes {
            wal_bytes.replace(tail.len() + self.unsynced.len(), tail.len());
        }

        self.image = folded;
        for record in tail {
            M::absorb(&mut self.image, record)?;
        }

        self.durable = self.durable.max(upto);
        Ok((upto > Ticket::NONE).then_some(upto))
    }

    /// Loses the unsynced records that `loss` selects, and makes the others durable.
    pub(crate) fn crash(&mut self, loss: Loss, rng: &mut Rng) -> Result<Losses, M::Error> {
        let (kept, wal_state) = self.survivors(loss, rng);
        let mut lost_records = 0;
        for (Entry { ticket, record }, kept) in self.unsynced.drain(..).zip(kept) {
            if kept {
                self.durable = ticket.unwrap_or(self.durable);
                M::absorb(&mut self.image, record)?;
            } else {
                lost_records += 1;
            }
        }

        let losses =
            Losses { records: lost_records, has_unacknowledged: self.durable > self.acknowledged, wal_state };
        self.syncing = None;
        self.checkpoint = None;
        self.durable = Ticket::NONE;
        self.acknowledged = Ticket::NONE;
        Ok(losses)
    }

    /// Returns for each unsynced record whether it survives the crash, and the state of the write-ahead log.
    fn survivors(&mut self, loss: Loss, rng: &mut Rng) -> (Vec<bool>, WalState) {
        let unsynced = self.unsynced.len();
        let prefix = |kept: usize| (0..unsynced).map(|nth| nth < kept).collect::<Vec<_>>();
        match (loss, &mut self.wal_bytes) {
            (Loss::Subset, wal_bytes) => {
                let kept: Vec<_> = (0..unsynced).map(|_| rng.below(2) == 0).collect();
                if let Some(wal_bytes) = wal_bytes {
                    wal_bytes.keep(&kept);
                }
                (kept, WalState::Intact { unsynced })
            }
            (loss, Some(wal_bytes)) => match wal_bytes.crash(loss, rng) {
                WalState::Intact { unsynced: kept } => (prefix(kept), WalState::Intact { unsynced: kept }),
                wal_state @ (WalState::Corrupt | WalState::Truncated | WalState::Fabricated) => {
                    (prefix(0), wal_state)
                }
            },
            (Loss::Nothing, None) => (prefix(unsynced), WalState::Intact { unsynced }),
            (Loss::Suffix | Loss::Torn | Loss::Pages, None) => {
                let kept = usize::try_from(rng.below(unsynced as u64 + 1)).unwrap_or(unsynced);
                (prefix(kept), WalState::Intact { unsynced: kept })
            }
            (Loss::All, None) => (prefix(0), WalState::Intact { unsynced: 0 }),
        }
    }

    pub(crate) fn with_image(self, image: M::Image) -> Self {
        Self { image, ..self }
    }

    pub(crate) fn wipe(&mut self) {
        *self = Self::new(self.wal_bytes.take().map(WalBytes::blank));
    }
}

#[cfg(test)]
mod tests {
    use core::convert::Infallible;

    use quorate_machine::{InputOf, Machine, OutboxOf, Time};

    use super::*;
    use quorate_machine::Seed;

    /// A machine whose image is the list of its records.
    struct List;

    impl Machine for List {
        type Message = ();
        type Command = ();
        type Record = u64;
        type Event = ();

        fn step(&mut self, _: Time, _: InputOf<Self>, _: &mut OutboxOf<Self>) {}

        fn deadline(&self) -> Option<Time> {
            None
        }

        fn digest(&self, _: &mut dyn core::hash::Hasher) {}
    }

    impl Durable for List {
        type Config = ();
        type Image = Vec<u64>;
        type Error = Infallible;

        fn absorb(image: &mut Vec<u64>, record: u64) -> Result<(), Infallible> {
            image.push(record);
            Ok(())
        }

        fn recover((): (), _: Vec<u64>, _: Seed, _: Time) -> Result<Self, Infallible> {
            Ok(Self)
        }

        fn checkpoint(&self, _: &mut dyn FnMut(u64)) {}
    }

    /// The disk keeps the storage contract, whatever the order of syncs, checkpoints and crashes.
    #[test]
    fn a_crash_leaves_a_prefix_with_all_acknowledged_records() {
        let mut lost = 0;
        for seed in 0..2_000 {
            let mut rng = Rng::new(seed);
            let mut disk = Disk::<List>::new((seed % 2 == 0).then(|| WalBytes::new(seed)));
            let mut issued: Vec<u64> = Vec::new();

            // For each ticket, how many records there were when it was issued.
            let mut tickets: Vec<usize> = Vec::new();
            let mut acknowledged = 0;
            for _ in 0..rng.below(60) {
                let completed = match rng.below(8) {
                    0..3 => {
                        issued.push(seed * 100 + issued.len() as u64);
                        let has_ticket = rng.below(3) != 0;
                        if has_ticket {
                            tickets.push(issued.len());
                        }
                        let ticket = has_ticket.then_some(Ticket(tickets.len() as u64));
                        let record = issued[issued.len() - 1];
                        disk.append(ticket, record, Some(&record.to_le_bytes()));
                        None
                    }
                    3 => {
                        disk.start_sync();
                        None
                    }
                    4 | 5 => disk.end_sync().unwrap_or_default(),
                    6 if disk.wants_checkpoint(1) => {
                        assert_eq!(disk.fold_of_all(), Ok(issued.clone()));
                        disk.start_checkpoint(issued.clone(), Ticket(tickets.len() as u64));
                        None
                    }
                    _ => disk.end_checkpoint().unwrap_or_default(),
                };

                if let Some(ticket) = completed {
                    let covered =
                        ticket.0.checked_sub(1).and_then(|at| tickets.get(usize::try_from(at).ok()?));
                    acknowledged = acknowledged.max(*covered.expect("only issued tickets are acknowledged"));
                }

                assert!(issued.starts_with(disk.image()), "seed {seed}");
                assert!(disk.image().len() >= acknowledged, "seed {seed}");
            }

            let loss_kinds = [Loss::Nothing, Loss::Suffix, Loss::All, Loss::Torn, Loss::Pages];
            let loss_kind = loss_kinds[usize::try_from(seed / 2 % 5).unwrap_or(0)];
            let Ok(losses) = disk.crash(loss_kind, &mut rng);
            assert!(
                matches!(losses.wal_state, WalState::Intact { .. }),
                "seed {seed}: {:?}",
                losses.wal_state
            );
            assert!(issued.starts_with(disk.image()) && disk.image().len() >= acknowledged, "seed {seed}");
            assert_eq!(usize::try_from(losses.records), Ok(issued.len() - disk.image().len()));
            assert!(loss_kind != Loss::Nothing || losses.records == 0);
            lost += losses.records;
        }

        assert!(lost > 1_000, "{lost} records lost: the crashes did not matter");
    }

    #[test]
    fn a_subset_loss_keeps_the_surviving_records_in_order() {
        let mut gaps = 0;
        for seed in 0..200 {
            let mut disk = Disk::<List>::new((seed % 2 == 0).then(|| WalBytes::new(seed)));
            for record in 0_u64..6 {
                disk.append(Some(Ticket(record + 1)), record, Some(&record.to_le_bytes()));
            }

            let Ok(losses) = disk.crash(Loss::Subset, &mut Rng::new(seed));
            let kept = disk.image().clone();
            assert!(kept.is_sorted() && kept.len() as u64 + losses.records == 6);

            gaps += usize::from(!(0..6).collect::<Vec<_>>().starts_with(&kept));
            disk.append(Some(Ticket(1)), 7, Some(&7_u64.to_le_bytes()));

            let Ok(losses) = disk.crash(Loss::Nothing, &mut Rng::new(seed));
            assert_eq!(
                (losses.wal_state, disk.image().len()),
                (WalState::Intact { unsynced: 1 }, kept.len() + 1)
            );
        }

        assert!(gaps > 100, "{gaps} subsets that are no prefix");
    }

    #[test]
    fn corruption_is_detected_or_truncates_and_never_invents_records() {
        let mut corrupt = 0;
        let mut truncated = 0;
        let mut harmless = 0;
        for seed in 0..2_000 {
            let mut rng = Rng::new(seed);
            let mut disk = Disk::<List>::new(Some(WalBytes::new(seed)));
            for record in 0..4 + rng.below(6) {
                disk.append(Some(Ticket(record + 1)), record, Some(&record.to_le_bytes()));
                if rng.below(2) == 0 {
                    disk.start_sync();
                    let _ = disk.end_sync();
                }
            }

            let corrupted = match (disk.wal_bytes(), seed % 2) {
                (Some(wal_bytes), 0) => wal_bytes.rot(&mut rng),
                (Some(wal_bytes), _) => wal_bytes.misdirect(&mut rng),
                (None, _) => false,
            };

            let synced = disk.image().clone();
            let Ok(losses) = disk.crash(Loss::All, &mut rng);
            match losses.wal_state {
                WalState::Corrupt => corrupt += 1,
                WalState::Truncated => truncated += 1,
                WalState::Intact { .. } => harmless += u64::from(corrupted),
                WalState::Fabricated => panic!("seed {seed}"),
            }

            assert_eq!(disk.image(), &synced, "the fold of what was synced is what there was");
        }

        println!("noticed {corrupt}, short {truncated}, harmless {harmless}");
        assert!(
            corrupt > 500 && truncated > 100,
            "noticed {corrupt}, short {truncated}, harmless {harmless}"
        );
    }

    #[test]
    fn a_durable_record_that_was_never_acknowledged_is_counted() {
        let mut disk = Disk::<List>::new(None);
        disk.append(Some(Ticket(1)), 1, None);
        assert!(disk.start_sync());
        assert_eq!(disk.end_sync(), Ok(Some(Ticket(1))));
        assert!(disk.crash(Loss::All, &mut Rng::new(1)).is_ok_and(|losses| losses.has_unacknowledged));
        disk.append(Some(Ticket(1)), 2, None);
        disk.acknowledge(Ticket(1));
        assert!(disk.crash(Loss::Nothing, &mut Rng::new(1)).is_ok_and(|losses| !losses.has_unacknowledged));
        assert_eq!(disk.image(), &[1, 2]);
    }

    #[test]
    fn a_sync_that_a_checkpoint_overtakes_covers_nothing_new() {
        let mut disk = Disk::<List>::new(None);
        disk.append(Some(Ticket(1)), 1, None);
        disk.start_sync();
        disk.start_checkpoint(vec![1], Ticket(1));
        assert_eq!(disk.end_checkpoint(), Ok(Some(Ticket(1))));
        disk.append(Some(Ticket(2)), 2, None);
        assert_eq!(disk.end_sync(), Ok(None));
        assert_eq!(disk.image(), &[1]);
    }

    #[test]
    fn records_without_tickets_never_start_a_sync() {
        let mut disk = Disk::<List>::new(None);
        disk.append(None, 1, None);
        assert!(!disk.start_sync());
        disk.append(Some(Ticket(1)), 2, None);
        assert!(disk.start_sync());
        assert!(!disk.start_sync(), "one at a time");
        assert_eq!(disk.end_sync(), Ok(Some(Ticket(1))));
        assert_eq!(disk.image(), &[1, 2]);
    }
}
