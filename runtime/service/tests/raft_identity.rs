//! A node does not start with Raft settings whose id or voters contradict its list of nodes. With `voters = [2]`,
//! one node of three would acknowledge writes alone.

use quorate_service::{Config, Node, Persistent, Sessions, StartError};

use crate::{
    common::{Site, stop_all},
    kinds::{InMemory, Kind, quick, retry},
    tally::Tally,
};

/// Node 2 of three, as an initial member and as a joining node, with Raft settings of other nodes.
fn contradictions(site: &Site) -> Vec<Config> {
    let cases = [
        (&[1, 2, 3][..], r#"{ "id": 2, "voters": [2], "election_timeout": "500ms" }"#),
        (&[1, 2, 3], r#"{ "id": 1, "voters": [1, 2, 3] }"#),
        (&[1, 2, 3], r#"{ "id": 2, "voters": [1, 2, 3, 4] }"#),
        (&[1, 3], r#"{ "id": 2, "voters": [1, 2, 3] }"#),
    ];
    let mut configs = Vec::new();
    for (members, raft) in cases {
        let mut config = site.config(2, members);
        config.replica.raft = serde_json::from_str(raft).unwrap();
        configs.push(config);
    }
    configs
}

fn assert_rejected<T>(site: &Site, outcome: Result<T, StartError>) {
    let error = outcome.map(drop).unwrap_err();
    assert!(matches!(error, StartError::RaftIdentity { id: 2, .. }), "{error}");
    assert!(!site.directory.path().join("2").exists());
}

fn check_start_and_restore<K: Kind>() {
    let site = Site::new();
    let source = K::start(quick(site.config(1, &[1])), &Tally::default()).unwrap();
    let backup = retry(|| K::backup(&source));
    stop_all([&source]);

    for config in contradictions(&site) {
        assert_rejected(&site, K::start(config.clone(), &Tally::default()));
        assert_rejected(&site, K::restore(&backup, config, &Tally::default()));
    }
}

#[test]
fn a_service_rejects_raft_settings_with_another_id_or_other_voters() {
    check_start_and_restore::<Sessions<InMemory>>();
}

#[test]
fn a_persistent_service_rejects_them_too() {
    check_start_and_restore::<Persistent<Tally>>();

    let site = Site::new();
    for config in contradictions(&site) {
        let state = Persistent::new(Tally::default());
        assert_rejected(&site, Node::start_persistent_from_database(config, state));
    }
}

#[test]
fn raft_settings_with_the_same_id_and_voters_are_accepted() {
    let site = Site::new();
    let mut config = site.config(2, &[1, 2, 3]);
    config.replica.raft = serde_json::from_str(r#"{ "id": 2, "voters": [3, 2, 1] }"#).unwrap();
    stop_all([&Node::start(config, InMemory::default()).unwrap()]);
}
