//! Where a rescue may write. The tests of the command `quorate` rescue real nodes.

use std::fs;

use quorate_host::{Folder, Identity, NodeId};
use quorate_kv::rescue::{RescueError, rescue};

#[test]
pub(crate) fn a_dump_is_rejected_in_the_data_directory_and_accepted_beside_it() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    drop(Folder::open(&data, Identity { cluster: "test".into(), node: NodeId(1) }).unwrap());
    fs::create_dir(data.join("below")).unwrap();
    for name in ["ID", "journal-0", "below/dump", "../data/dump"] {
        let rejected = rescue(&data, &data.join(name));
        assert!(matches!(rejected, Err(RescueError::OutputInData { .. })), "{name}: {rejected:?}");
    }
    assert_eq!(rescue(&data, &data.join("../data.dump")).unwrap().summary.keys, 0);
}
