//! Services that have migrated from positions to names. `0c56a440/write.rs` wrote them.

use std::{
    fs::{self, File},
    path::Path,
};

use quorate_service::{Backup, Config, Node, Persistent, Request, Response, Sessions, block_on};

use crate::{
    running::{copy, path_of},
    state_machines::{Lines, Words},
};

fn config(directory: &Path) -> Config {
    Config::new("migrated", 1, directory.join("1"), [(1, "127.0.0.1:0")]).unwrap()
}

fn continue_service(node: &Node<Sessions<Lines>>) {
    let retry = Request::Once { session: 43, number: 1, command: "a duplicate".to_owned() };
    assert_eq!(block_on(node.write(retry)), Ok(Response::Reply(42)));
    assert_eq!(block_on(node.write_plain("today".into())), Ok(44));
    assert_eq!(block_on(node.read(|lines| lines.state().0[42].clone())).unwrap(), "migrated");

    assert!(!block_on(node.status()).unwrap().has_positions);
    block_on(node.stop()).unwrap();
}

#[test]
fn a_migrated_service_continues_and_is_restored() {
    let data = copy("0c56a440/service");
    continue_service(&Node::start(config(data.path()), Sessions::new(Lines::default())).unwrap());

    let data = tempfile::tempdir().unwrap();
    let backup = Backup::read_from(File::open(path_of("0c56a440/service.backup")).unwrap()).unwrap();
    continue_service(
        &Node::start_from(&backup, config(data.path()), Sessions::new(Lines::default())).unwrap(),
    );
}

fn continue_database(node: &Node<Persistent<Words>>) {
    let sessions = fs::read_to_string(path_of("117ec2b6/persistent.sessions")).unwrap();
    let session = sessions.lines().nth(1).unwrap().parse().unwrap();
    assert_eq!(block_on(node.write_once(session, 5, "a duplicate".into())), Ok(4));
    let words = block_on(node.read(|state| state.words.join(" "))).unwrap();
    assert_eq!(words, "existing first plain second migrated");

    assert!(!block_on(node.status()).unwrap().has_positions);
    block_on(node.stop()).unwrap();
}

#[test]
fn a_migrated_database_continues_and_is_restored() {
    let data = copy("0c56a440/persistent");
    let words = postcard::from_bytes(&fs::read(path_of("0c56a440/persistent.database")).unwrap()).unwrap();
    continue_database(&Node::start_persistent(config(data.path()), Persistent::new(words)).unwrap());

    let data = tempfile::tempdir().unwrap();
    let backup = File::open(path_of("0c56a440/persistent.backup")).unwrap();
    let words = Persistent::new(Words::default());
    continue_database(&Node::start_persistent_from(backup, config(data.path()), words).unwrap());
}
