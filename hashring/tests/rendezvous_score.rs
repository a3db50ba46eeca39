//! The fixed-point logarithms of weighted rendezvous hashing.

#[expect(dead_code, reason = "only the library needs `Score::NONE`")]
#[path = "../src/rendezvous/score.rs"]
mod score;

use quorate_machine::Rng;

use self::score::{KNOTS, ONE, Score, cost, least_cost};

fn random(seed: u64) -> u64 {
    Rng::new(seed).draw()
}

/// At the edges of all steps in all octaves, and at random.
fn numbers() -> impl Iterator<Item = u64> {
    let edges = (0..64).flat_map(|shift| {
        (0..=256_u64).flat_map(move |step| {
            let edge = ((256 + step) << 55).checked_shr(shift).unwrap_or(0);
            [
                edge.wrapping_sub(2),
                edge.wrapping_sub(1),
                edge,
                edge.wrapping_add(1),
                edge.wrapping_add(1 << 23),
            ]
        })
    });
    edges
        .chain((0..quorate_sim::depth::scaled(1_000_000)).map(random))
        .chain((0..64).map(|shift| u64::MAX >> shift))
}

#[expect(clippy::cast_precision_loss, reason = "the comparison is approximate")]
#[test]
fn costs_are_logarithms() {
    let mut worst = 0.0_f64;
    for number in numbers() {
        let exact = -f64::log2((number | 1) as f64 / 18_446_744_073_709_551_616.0);
        worst = worst.max((cost(number) as f64 / ONE as f64 - exact).abs());
    }
    assert!(worst < 1.4e-9, "off by {worst}");
    println!("off by {worst:e} at most");
}

#[test]
fn costs_fall_as_numbers_rise() {
    let mut numbers: Vec<_> = numbers().collect();
    numbers.sort_unstable();
    for pair in numbers.windows(2) {
        assert!(cost(pair[0]) >= cost(pair[1]), "{pair:?}");
    }

    // Within one octave, the cost falls strictly with each input bit that is read, near every step.
    for step in 0..256_u64 {
        for around in 0..200 {
            let number = (1 << 63) + (step << 55) + (around << 23);
            let before = number.saturating_sub(1 << 23).max(1 << 63);
            assert!(around + step == 0 || cost(before) > cost(number), "{number:x}");
        }
    }
}

#[test]
fn the_quick_bound_never_skips_a_better_score() {
    for number in numbers() {
        assert!(least_cost(number) <= cost(number), "{number:x}");
    }

    let numbers: Vec<_> = (0..300).map(random).collect();
    let mut skipped = 0;
    for (&a, &b) in numbers.iter().flat_map(|a| numbers.iter().map(move |b| (a, b))) {
        for (of_a, of_b) in [(1, 1), (1, 3), (7, 2), (u32::MAX, 1), (u32::MAX, u32::MAX)] {
            let [first, second] = [Score::new(a, of_a), Score::new(b, of_b)];
            if first.surely_beats(b, of_b) {
                assert!(first > second);
                skipped += 1;
            }
            if of_a == of_b {
                assert_eq!(first.cmp(&second), a.cmp(&b), "with equal weights the greater number wins");
            }
        }
    }
    assert!(skipped > 0);
}

#[test]
fn logarithms_match_reference_values() {
    // 3/2, 5/4, 7/4.
    for (step, exact) in
        [(128, 0.584_962_500_721_156), (64, 0.321_928_094_887_362), (192, 0.807_354_922_057_604)]
    {
        #[expect(clippy::cast_precision_loss, reason = "48 bits fit")]
        let height = KNOTS[step].height as f64 / ONE as f64;
        assert!((height - exact).abs() < 1e-14, "{height} {exact}");
    }
}
