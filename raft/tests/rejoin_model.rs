//! An exhaustive search of an abstract model of the rejoin, whose proof is in `docs/design/rejoining.md`.
//!
//! The model allows more than the code: a node may campaign at any time, a majority may lose its disks, and a
//! message may arrive at any later time, any number of times, or never. So an ordinary crash adds nothing. It
//! omits unsynced records, snapshots and leases, and rule 5, which only ensures progress.

mod model;
mod search;
mod state;

use quorate_sim::depth;

use self::model::{Model, Rule};
use self::search::search;

const THREE: Model = Model {
    voters: &[0, 1, 2],
    next_voters: &[],
    candidates: &[1],
    losers: &[1],
    has_leader: true,
    terms: 2,
    campaigns: 1,
    writes: 1,
    losses: 1,
    without: None,
};
const FIVE: Model = Model { voters: &[0, 1, 2, 3, 4], losers: &[2], ..THREE };
const FIRST_ELECTION: Model =
    Model { candidates: &[0, 1], has_leader: false, terms: 1, campaigns: 2, writes: 0, ..THREE };

#[test]
fn the_rules_are_safe_together_and_each_is_needed() {
    let mut cases = vec![
        (Rule::NoVote, FIRST_ELECTION),
        (Rule::NoAck, Model { writes: 0, ..THREE }),
        (Rule::Nonce, THREE),
        (Rule::Commit, THREE),
    ];
    if depth::is_full() {
        cases.extend([
            (Rule::Term, FIVE),
            (Rule::BarrierVote, Model { voters: FIVE.voters, losers: &[2], ..FIRST_ELECTION }),
            (Rule::NoCampaign, Model { next_voters: &[0], writes: 0, ..THREE }),
            (Rule::NoOldMessages, Model { losers: &[1, 2], campaigns: 2, writes: 2, losses: 2, ..FIVE }),
        ]);
    }

    for (rule, model) in cases {
        search(&model).unwrap_or_else(|run| panic!("{model:?}: {run}"));
        let run = search(&Model { without: Some(rule), ..model });
        println!("Without {rule:?}, {}", run.expect_err(&format!("{rule:?} is not needed")));
    }
}

#[test]
fn large_searches_in_which_any_node_campaigns_and_loses_its_disk_are_safe() {
    let any = Model { candidates: FIVE.voters, losers: FIVE.voters, campaigns: 2, losses: 2, ..THREE };
    let full = [
        Model { has_leader: false, terms: 3, campaigns: 3, writes: 2, losses: 3, ..any },
        Model { voters: FIVE.voters, writes: 2, losses: 3, ..any },
        Model { next_voters: &[0, 1, 3], writes: 0, ..any },
    ];
    let quick = [Model { campaigns: 1, writes: 0, losses: 1, ..any }];
    for model in if depth::is_full() { &full[..] } else { &quick[..] } {
        let states = search(model).unwrap_or_else(|run| panic!("{model:?}: {run}"));
        println!("{model:?}: {states} states");
    }
}
