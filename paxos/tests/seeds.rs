//! Nodes that are all given the same seed, start in the same instant, and have equal links and disks.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use core::time::Duration;

use quorate_paxos::{
    Durable, Lab, NodeId, Seed, Voters,
    log::{self, Log},
    registers::{self, Command, Event, Registers},
};

const SECOND: Duration = Duration::from_secs(1);

#[test]
fn logs_with_one_seed_elect_a_leader_and_replace_it() {
    for (nodes, seed) in [3, 4, 5].into_iter().flat_map(|nodes| (0..5).map(move |seed| (nodes, seed))) {
        let ids: Vec<_> = (1..=nodes).map(NodeId).collect();
        let mut lab = Lab::<Log>::new();
        for id in &ids {
            let config = log::Config::new(*id, Voters::majority(ids.clone()).unwrap());
            lab.start_with(*id, |image, _, now| Log::recover(config, image, Seed::from_parts(seed, 0), now))
                .unwrap();
        }
        lab.submit(ids[0], log::Command::NewCluster);
        lab.run(SECOND);
        let first = lab.node(ids[0]).unwrap().status().leader.unwrap();

        lab.crash(first);
        lab.run(SECOND);
        let survivor = ids.iter().find_map(|id| lab.node(*id)).unwrap();
        assert!(survivor.status().leader.is_some_and(|second| second != first), "{nodes} nodes, seed {seed}");
    }
}

#[test]
fn registers_with_one_seed_complete_competing_writes() {
    for (nodes, seed) in [2, 3, 5].into_iter().flat_map(|nodes| (0..5).map(move |seed| (nodes, seed))) {
        let ids: Vec<_> = (1..=nodes).map(NodeId).collect();
        let mut lab = Lab::<Registers>::new();
        for id in &ids {
            let config = registers::Config::new(*id, Voters::majority(ids.clone()).unwrap());
            lab.start_with(*id, |image, _, now| {
                Registers::recover(config, image, Seed::from_parts(seed, 0), now)
            })
            .unwrap();
        }
        lab.submit(ids[0], Command::NewCluster);
        lab.run(SECOND);

        for id in &ids {
            let value = Some(id.to_string().into());
            lab.submit(*id, Command::Swap { key: "key".into(), version: 0, value });
        }
        lab.run(SECOND);

        let events = lab.take_events();
        let winners = events.iter().filter(|(_, event)| matches!(event, Event::Value { .. })).count();
        let losers = events.iter().filter(|(_, event)| matches!(event, Event::Stale { .. })).count();
        assert_eq!((winners, losers), (1, ids.len() - 1), "seed {seed}: {events:?}");
    }
}
