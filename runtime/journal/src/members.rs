//! The file `MEMBERS`: the ids of the nodes that the cluster began with. A node that was started with other
//! ids would count votes of another set of nodes, and could elect itself without the nodes that have its
//! cluster's latest writes.

use std::{collections::BTreeSet, path::Path};

use quorate_machine::NodeId;

use crate::{Directory, FolderError, folder};

const MEMBERS: &str = "MEMBERS";

/// Compares the ids with those in the directory. A directory without a list gets this one.
pub(crate) fn check(folder: &Directory, members: &BTreeSet<NodeId>) -> Result<(), FolderError> {
    let file = folder.path().join(MEMBERS);
    let Some(text) = folder.read_text(MEMBERS).map_err(FolderError::unwritable(&file))? else {
        let text = format!("members {}\n", list(members, " "));
        return folder::publish(folder, MEMBERS, &text).map_err(FolderError::unwritable(&file));
    };

    let found = parse(&text).ok_or(FolderError::Damaged { path: file })?;
    if found != *members {
        let expected = members.clone();
        return Err(FolderError::OtherMembers { path: folder.path().to_owned(), expected, found });
    }
    Ok(())
}

/// The ids in the directory, or `None` if it has no list yet.
pub(crate) fn read(folder: &Path) -> Result<Option<BTreeSet<NodeId>>, FolderError> {
    let file = folder.join(MEMBERS);
    let Some(text) = folder::read_text(&file).map_err(FolderError::unwritable(&file))? else {
        return Ok(None);
    };
    parse(&text).map(Some).ok_or(FolderError::Damaged { path: file })
}

fn parse(text: &str) -> Option<BTreeSet<NodeId>> {
    let ids = folder::field(text, "members")?.split_terminator(' ');
    ids.map(|id| id.parse().ok().map(NodeId)).collect()
}

pub(crate) fn list(members: &BTreeSet<NodeId>, separator: &str) -> String {
    let ids: Vec<String> = members.iter().map(|node| node.0.to_string()).collect();
    ids.join(separator)
}
