mod capacity;
pub(crate) mod compaction;
pub(crate) mod disk;
pub(crate) mod log;
pub(crate) mod record;
pub(crate) mod recover;
pub(crate) mod snapshot;
