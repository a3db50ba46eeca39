//! When a rescue is needed, and where it may write. The tests of the command `quorate` rescue real nodes.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use quorate_host::{Folder, Identity, NodeId, OpenError};
use quorate_kv::{
    Node, NodeConfig,
    node::StartError,
    rescue::{RescueError, rescue},
};

use crate::{server::any_port, session::configs};

fn files_in(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let content = fs::read(&path).unwrap();
        files.insert(path, content);
    }
    files
}

#[tokio::test]
async fn a_member_whose_list_of_members_was_deleted_does_not_start_alone() {
    let directory = tempfile::tempdir().unwrap();
    let member = configs(directory.path()).remove(0);
    Node::start(member.clone()).await.unwrap().stop().await.unwrap();
    fs::remove_file(member.data.join("MEMBERS")).unwrap();
    let before = files_in(&member.data);

    let only_itself = BTreeMap::from([(member.identity.node, any_port())]);
    let alone = NodeConfig::new(member.identity, member.data.clone(), any_port(), only_itself).unwrap();
    let error = Node::start(alone).await.unwrap_err();

    assert!(matches!(error, StartError::Open(OpenError::MembersMissing { .. })), "{error}");
    assert_eq!(files_in(&member.data), before);
}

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
