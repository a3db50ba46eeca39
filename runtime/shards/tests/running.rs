//! `Shards` on sockets and files. `processes.rs` kills it.

use std::{fs, time::Duration};

use quorate_shards::{Config, Ended, Error, Layout, Rescue, Shards, block_on};
use quorate_sim::{
    harness::{copy_directory, eventually},
    ports::free_addresses,
};

use crate::bank::{Bank, POISON};

fn start(mut config: Config) -> Shards<Bank> {
    config.settings.layout = Layout::Ranges;
    config.settings.call_timeout = Duration::from_secs(60);
    Shards::start(config).unwrap()
}

#[test]
fn a_cluster_grows_from_one_node_and_outlives_it() {
    let directory = tempfile::tempdir().unwrap();
    let addresses = free_addresses::<3>();
    let listed = |id: u8| (u64::from(id), addresses[usize::from(id) - 1].as_str());
    let data = |id: u8| directory.path().join(id.to_string());
    let join = |id: u8| start(Config::joining("bank", id.into(), data(id), [listed(1), listed(id)]).unwrap());
    block_on(async {
        let first = start(Config::new("bank", 1, data(1), [listed(1)]).unwrap());
        first.new_cluster().await.unwrap();
        assert_eq!(first.write(1, 10).await, Ok(10));
        assert_eq!(first.new_cluster().await, Err(Error::ClusterExists));
        first.split(100).await.unwrap();
        assert_eq!(first.part_of(99).await, Ok(1));
        assert_eq!(first.part_of(100).await, Ok(2));

        let others = [2, 3].map(join);
        for (id, address) in [2, 3].map(listed) {
            first.add(id, address.parse().unwrap()).await.unwrap();
        }
        others[1].settled().await.unwrap();
        assert_eq!(others[1].transact([(1, -3), (200, 3)]).await, Ok(vec![7, 3]));

        assert!(matches!(first.remove(1).await, Err(Error::Invalid(_))));
        others[0].remove(1).await.unwrap();
        for node in [&first].into_iter().chain(&others) {
            node.stop().await.unwrap();
        }
        assert_eq!(first.write(1, 1).await, Err(Error::Stopped));

        let others = [2, 3].map(join);
        assert_eq!(others[0].transact([(1, 0), (200, 0)]).await, Ok(vec![7, 3]));
        for node in others {
            node.stop().await.unwrap();
        }
    });
}

#[test]
fn a_cluster_that_has_grown_from_one_node_survives_the_mistakes_of_its_operator() {
    let directory = tempfile::tempdir().unwrap();
    let [one, two, unused] = free_addresses();
    let nodes = [(1, one.as_str()), (2, two.as_str())];
    let start_first =
        |path: &str| start(Config::new("bank", 1, directory.path().join(path), [nodes[0]]).unwrap());
    block_on(async {
        // A joining node dials node 1 too, but is no sign of a cluster.
        let second = start(Config::joining("bank", 2, directory.path().join("2"), nodes).unwrap());
        let first = start_first("right");
        first.new_cluster().await.unwrap();
        first.add(2, two.parse().unwrap()).await.unwrap();
        first.settled().await.unwrap();

        let error = first.add(2, unused.parse().unwrap()).await.unwrap_err();
        assert!(error.to_string().contains("start it at its new address first"), "{error}");
        first.add(2, two.replace("127.0.0.1", "localhost").parse().unwrap()).await.unwrap();
        assert_eq!(second.write(1, 1).await, Ok(1));
        first.stop().await.unwrap();

        let wiped = start_first("wrong");
        assert_eq!(wiped.new_cluster().await, Err(Error::ClusterExists));
        wiped.stop().await.unwrap();

        let first = start_first("right");
        assert_eq!(first.write(1, 1).await, Ok(2));
        for node in [first, second] {
            node.stop().await.unwrap();
        }
    });
}

#[test]
fn a_call_on_a_node_without_a_cluster_names_the_remedy() {
    let directory = tempfile::tempdir().unwrap();
    let [address] = free_addresses();
    let mut config = Config::new("bank", 1, directory.path(), [(1, address.as_str())]).unwrap();
    config.settings.call_timeout = Duration::from_millis(50);
    let node = Shards::<Bank>::start(config).unwrap();

    let error = block_on(node.write(1, 1)).unwrap_err();
    assert!(matches!(&error, Error::Waiting(why) if why.contains("call new_cluster")), "{error}");
    block_on(node.stop()).unwrap();
}

#[test]
fn a_node_with_a_wrong_path_stops_and_returns_with_the_right_one() {
    let directory = tempfile::tempdir().unwrap();
    let addresses = free_addresses::<3>();
    let start = |id: u64, path: &str| {
        let nodes = (1..).zip(addresses.iter().map(String::as_str));
        start(Config::new("bank", id, directory.path().join(format!("{path}-{id}")), nodes).unwrap())
    };
    let [one, two, three] = [1, 2, 3].map(|id| start(id, "right"));
    block_on(one.new_cluster()).unwrap();
    assert_eq!(block_on(three.write(1, 1)), Ok(1));
    block_on(three.stop()).unwrap();

    let ended = block_on(start(3, "wrong").ended());
    assert!(ended.to_string().contains("is not the data directory"), "{ended}");

    let three = start(3, "right");
    assert_eq!(block_on(three.write(1, 1)), Ok(2));
    for node in [one, two, three] {
        block_on(node.stop()).unwrap();
    }
}

#[test]
fn a_panic_ends_the_node_with_its_message() {
    let directory = tempfile::tempdir().unwrap();
    let [address] = free_addresses();
    let node = start(Config::new("bank", 1, directory.path(), [(1, address.as_str())]).unwrap());
    block_on(node.new_cluster()).unwrap();
    assert_eq!(block_on(node.write(POISON, 1)), Err(Error::Unknown));
    assert!(matches!(block_on(node.ended()), Ended::Broken(why) if why.to_string().contains("poison")));
}

#[test]
fn invalid_settings_are_rejected_before_the_directory_is_created() {
    let directory = tempfile::tempdir().unwrap();
    let mut config = Config::new("bank", 1, directory.path().join("data"), [(1, "127.0.0.1:0")]).unwrap();
    config.settings.layout = Layout::Hash(0);
    assert_eq!(Shards::<Bank>::start(config).unwrap_err().to_string(), "layout must have 1 to 16384 shards");
    assert!(!directory.path().join("data").exists());
}

#[test]
fn the_readme_shows_the_example() {
    let example = include_str!("../examples/accounts.rs");
    assert!(include_str!("../README.md").contains(&example[example.find("use std").unwrap()..]));
}

#[test]
fn a_joining_node_that_is_configured_as_an_initial_member_is_reported() {
    let directory = tempfile::tempdir().unwrap();
    let [one, two] = free_addresses();
    let nodes = [(1, one.as_str()), (2, two.as_str())];
    let first = start(Config::new("bank", 1, directory.path().join("1"), [nodes[0]]).unwrap());
    let second = start(Config::new("bank", 2, directory.path().join("2"), nodes).unwrap());
    block_on(first.new_cluster()).unwrap();
    block_on(first.add(2, two.parse().unwrap())).unwrap();
    assert_eq!(block_on(sendable(first.settled())), Err(Error::OtherCluster(2)));
    assert_eq!(block_on(sendable(first.transact([(1, 1)]))), Ok(vec![1]));

    for node in [first, second] {
        block_on(node.stop()).unwrap();
    }
}

/// Compiles only for futures that `tokio::spawn` can move.
fn sendable<F: Send>(future: F) -> F {
    future
}

#[test]
fn a_node_from_an_old_copy_stops_and_can_only_be_rescued() {
    let directory = tempfile::tempdir().unwrap();
    let addresses = free_addresses::<2>();
    let path = |name: &str| directory.path().join(name);
    let config = |id: u64, name: &str| {
        Config::new("bank", id, path(name), (1..).zip(addresses.iter().map(String::as_str))).unwrap()
    };
    let run = |is_new: bool| {
        let nodes = [start(config(1, "one")), start(config(2, "two"))];
        if is_new {
            block_on(nodes[0].new_cluster()).unwrap();
        }
        block_on(nodes[0].write(1, 1)).unwrap();
        for node in nodes {
            block_on(node.stop()).unwrap();
        }
    };

    run(true);
    copy_directory(&path("two"), &path("copy"));
    // A node reports its records at the latest when it starts again.
    run(false);
    run(false);

    let witness = start(config(1, "one"));
    let ended = block_on(start(config(2, "copy")).ended());
    assert!(ended.to_string().contains("is an old copy"), "{ended}");
    block_on(witness.stop()).unwrap();

    let error = Shards::<Bank>::start(config(2, "copy")).unwrap_err();
    assert_eq!(error.to_string(), ended.to_string());
    assert_eq!(Rescue::from_directories::<Bank>([path("copy")]).unwrap().losses().len(), 1);
    assert_eq!(Rescue::from_directories::<Bank>([path("two")]).unwrap().losses(), []);
    run(false);
}

/// Which side of a conflict stops depends on the terms. The restarts give the older copies the later ones.
#[test]
fn a_node_does_not_start_again_after_a_conflict() {
    let directory = tempfile::tempdir().unwrap();
    let addresses = free_addresses::<3>();
    let data = |id: u64| directory.path().join(id.to_string());
    let copy = |id: u64| directory.path().join(format!("copy-{id}"));
    let config = |id: u64| {
        let nodes = (1..).zip(addresses.iter().map(String::as_str));
        let mut config = Config::new("conflict", id, data(id), nodes).unwrap();
        config.settings.heartbeat = Duration::from_millis(25);
        config.settings.election_timeout = Duration::from_millis(100);
        config
    };
    let run = |ids: &[u64], writes: u32| {
        let nodes: Vec<_> = ids.iter().map(|id| start(config(*id))).collect();
        for _ in 0..writes {
            block_on(nodes[0].write(1, 1)).unwrap();
        }
        for node in nodes {
            block_on(node.stop()).unwrap();
        }
    };

    let first = start(config(3));
    block_on(first.new_cluster()).unwrap();
    block_on(first.stop()).unwrap();

    run(&[3, 1, 2], 1);
    for id in [1, 2] {
        copy_directory(&data(id), &copy(id));
    }
    run(&[3, 1, 2], 50);

    for id in [1, 2] {
        fs::remove_dir_all(data(id)).unwrap();
        fs::rename(copy(id), data(id)).unwrap();
    }
    // Otherwise the copies would stop before there is a conflict.
    fs::remove_file(data(3).join("MARKS")).unwrap();
    for _ in 0..4 {
        run(&[1, 2], 1);
    }

    let nodes = [1, 2, 3].map(|id| start(config(id)));
    let stopped = eventually("a conflict", || {
        (1..).zip(&nodes).find(|(_, node)| block_on(node.status()).is_err()).map(|(id, _)| id)
    });
    for node in &nodes {
        let _ = block_on(node.stop());
    }

    let Err(error) = Shards::<Bank>::start(config(stopped)) else { panic!("the node has started again") };
    assert!(error.to_string().contains("does not start again"), "{error}");
    Rescue::from_directories::<Bank>([data(stopped)]).unwrap();
}
