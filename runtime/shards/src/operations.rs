//! [an old copy]: quorate_machine::recovery#an-old-copy-of-a-disk
//! [Upgrading a service]: quorate_service::guide::upgrading
#![doc = include_str!("../docs/operations.md")]
