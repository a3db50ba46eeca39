//! Session guarantees by values and by versions, compared with their definitions.

use crate::common::{
    Rng,
    accesses::{
        Oracle, SPEC, Step, for_every_history, in_rounds, parse, random_programs, session_oracle,
        simulate_replicas,
    },
    versions::{self, holds_by_definition},
};
use quorate_consistency::{
    CausalModel, Guarantee, Guarantees, RegisterHistory, SessionAction, SessionOp, VersionError,
    VersionedHistory,
};
use quorate_sim::depth;

const PRAM: Guarantees = Guarantees::ALL.without(Guarantee::WritesFollowReads);

#[test]
fn session_guarantees_by_value_match_the_brute_force_oracle() {
    let mut held = 0;
    let mut violated = 0;
    let mut check_history = |processes: &[Vec<Step>]| {
        let history = RegisterHistory::new(&SPEC, &in_rounds(processes)).unwrap();
        let oracle = Oracle::new(processes);
        for guarantees in Guarantees::choices() {
            let holds = history.check_sessions(guarantees).is_ok();
            assert_eq!(holds, session_oracle(&oracle, guarantees), "{guarantees:?} {processes:?}");
            held += u32::from(holds);
            violated += u32::from(!holds);
        }
    };

    for sizes in [&[3][..], &[2, 1], &[1, 1, 1]] {
        for_every_history(sizes, &mut check_history);
    }
    for seed in 0..depth::scaled(1_500) {
        let mut rng = Rng(seed);
        let processes = 2 + rng.below(2);
        let operations = 5 + rng.below(3);
        check_history(&random_programs(&mut rng, processes, operations, 2));
    }

    println!("{violated} violated, {held} held");
    if depth::is_full() {
        assert!(violated > 5_000, "{violated} {held}");
        assert!(held > 5_000, "{violated} {held}");
    }
}

#[test]
fn three_guarantees_are_pram_and_all_four_are_causal_memory() {
    let mut neither = 0;
    let mut pram_only = 0;
    let mut both = 0;
    let mut check_history = |processes: &[Vec<Step>]| {
        let history = RegisterHistory::new(&SPEC, &in_rounds(processes)).unwrap();
        let pram = history.check_causal(CausalModel::Pram);
        let memory = history.check_causal(CausalModel::CausalMemory);
        assert_eq!(history.check_sessions(PRAM).is_ok(), pram.is_ok(), "{processes:?}");
        assert_eq!(history.check_sessions(Guarantees::ALL).is_ok(), memory.is_ok(), "{processes:?}");
        assert_eq!(history.broken_guarantees().is_none(), memory.is_ok());

        match (pram, memory) {
            (Err(_), Err(_)) => neither += 1,
            (Ok(()), Err(_)) => pram_only += 1,
            (Ok(()), Ok(())) => both += 1,
            (Err(_), Ok(())) => panic!("causal memory implies PRAM: {processes:?}"),
        }
    };

    for seed in 0..depth::scaled(2_000) {
        let mut rng = Rng(seed);
        let processes = 2 + rng.below(3);
        let operations = 6 + rng.below(12);
        check_history(&random_programs(&mut rng, processes, operations, 3));
        for model in CausalModel::ALL {
            check_history(&simulate_replicas(&mut rng, model, processes, operations + 12));
        }
    }

    println!("{neither} satisfy neither, {pram_only} only PRAM, {both} both");
    if depth::is_full() {
        assert!(neither > 500);
        assert!(pram_only > 10);
        assert!(both > 500);
    }
}

#[test]
fn broken_guarantees_returns_a_smallest_violated_set() {
    use Guarantee::{MonotonicReads, MonotonicWrites, ReadYourWrites, WritesFollowReads};
    let broken = |text: &str| {
        let history = RegisterHistory::new(&SPEC, &in_rounds(&parse(text))).unwrap();
        history.broken_guarantees().map(|(guarantees, _)| guarantees.iter().collect::<Vec<_>>())
    };

    assert_eq!(broken("w x1, r x0"), Some(vec![ReadYourWrites]));
    assert_eq!(broken("w x1 | r x1, r x0"), Some(vec![MonotonicReads]));
    assert_eq!(broken("w x1, w y2 | r y2, r x0"), Some(vec![MonotonicReads, MonotonicWrites]));
    assert_eq!(broken("w x1 | r x1, w y2 | r y2, r x0"), Some(vec![MonotonicReads, WritesFollowReads]));
    assert_eq!(broken("r x9"), Some(vec![]));
    assert_eq!(broken("w x1, r x1 | r x0, r x1"), None);
}

#[test]
fn session_guarantees_by_version_match_the_definitions() {
    let mut broken = [0_u64; 4];
    for seed in 0..depth::scaled(3_000) {
        let mut rng = Rng(seed);
        let is_causal = rng.chance(20);
        let ops = versions::random_history(&mut rng, is_causal);

        let history = VersionedHistory::new(&ops).unwrap();
        let found = history.check(Guarantees::ALL).err().unwrap_or_default();
        assert!(!is_causal || found.is_empty(), "{ops:?}");

        for (guarantee, broken) in Guarantee::ALL.into_iter().zip(&mut broken) {
            for read in 0..ops.len() {
                let holds =
                    !found.iter().any(|violation| violation.read == read && violation.guarantee == guarantee);
                assert_eq!(holds, holds_by_definition(&ops, guarantee, read), "{guarantee:?} {read} {ops:?}");
                *broken += u64::from(!holds);
            }
            let alone = history.check(Guarantees::NONE.with(guarantee)).err().unwrap_or_default();
            assert!(alone.iter().eq(found.iter().filter(|violation| violation.guarantee == guarantee)));
        }
    }

    println!("broken: {broken:?}");
    assert!(!depth::is_full() || broken.iter().all(|broken| *broken > 300), "{broken:?}");
}

#[test]
fn duplicate_and_unknown_versions_are_rejected() {
    let op = |key, action| SessionOp { session: 0, key, action };
    let twice = [
        op('x', SessionAction::Wrote(1)),
        op('y', SessionAction::Wrote(1)),
        op('x', SessionAction::Wrote(1)),
    ];

    assert_eq!(
        VersionedHistory::new(&twice).unwrap_err(),
        VersionError::InstalledTwice { first: 0, second: 2 }
    );
    let never = [op('x', SessionAction::Wrote(1)), op('y', SessionAction::Saw(vec![1]))];
    assert_eq!(VersionedHistory::new(&never).unwrap_err(), VersionError::NeverInstalled { read: 1 });
}
