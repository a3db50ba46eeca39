//! The exact bits of φ and of timeouts, which must never change.

use std::{fmt::Write as _, fs, path::Path};

use quorate_machine::Rng;
use quorate_phi_detector::Threshold;

use super::kinds::{Peer, Trace, all};

/// For each model, trace and number of heartbeats: φ after some silences, and some timeouts.
fn text() -> String {
    const LENGTHS: [usize; 3] = [1, 300, 1_500];
    const SILENCES: [u64; 5] = [50_000_000, 130_000_000, 777_777_777, 10_000_000_000, 86_400_000_000_000];
    let levels = [0.5, 3.0, 8.0, 500.0].map(|phi| Threshold::new(phi).unwrap());
    let mut text = String::new();
    for (name, model) in all() {
        for trace in [Trace::Jitter, Trace::Losses, Trace::Wild] {
            let mut peer = Peer::new(model);
            let mut rng = Rng::new(99);
            for nth in 1..=LENGTHS[2] {
                peer.observes(trace.sample(&mut rng, nth, LENGTHS[2]));
                if !LENGTHS.contains(&nth) {
                    continue;
                }
                let phis = SILENCES.map(|silence| format!("{:016x}", peer.phi(silence).to_bits()));
                let timeouts = levels.map(|level| peer.timeout(&level).to_string());
                writeln!(text, "{name}; {trace:?}; {nth}; {}; {}", phis.join(" "), timeouts.join(" "))
                    .unwrap();
            }
        }
    }
    text
}

/// Compares with the golden file. The current text is written next to the other test output, in case a change
/// is intended.
#[test]
pub(crate) fn phi_is_the_same_to_the_bit() {
    let actual = text();
    let golden = include_str!("phi.txt");
    let copy = Path::new(env!("CARGO_TARGET_TMPDIR")).join("phi.txt");
    fs::write(&copy, &actual).unwrap();

    for (actual, golden) in actual.lines().zip(golden.lines()) {
        assert_eq!(actual, golden, "compare {} with tests/golden/phi.txt", copy.display());
    }
    assert_eq!(actual.len(), golden.len());
}
