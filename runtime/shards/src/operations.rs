//! [an old copy]: quorate_machine::recovery#an-old-copy-of-a-disk
#![doc = include_str!("../docs/operations.md")]
