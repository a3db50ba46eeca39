//! Comparison with values that were computed with fifty digits.
#![allow(
    clippy::approx_constant,
    clippy::excessive_precision,
    reason = "they are written as they were computed, with more digits than a float has"
)]

use quorate_phi_detector::{
    Threshold,
    model::{Exponential, Normal},
};

use super::kinds::{Peer, ms, window};

/// φ at a number of standard deviations, in the normal model.
const PHI: [(f64, f64); 24] = [
    (-10.0, 3.309_260_121_306_722_3e-24),
    (-6.0, 4.284_695_703_651_578_3e-10),
    (-5.0, 1.244_912_137_388_291_7e-7),
    (-3.0, 5.866_493_137_900_666_9e-4),
    (-2.0, 9.994_379_534_108_708_9e-3),
    (-1.0, 0.075_026_012_957_818_023),
    (0.0, 0.301_029_995_663_981_20),
    (1.0, 0.799_545_541_491_970_50),
    (2.0, 1.643_016_080_140_937_0),
    (3.0, 2.869_699_035_929_369_1),
    (4.0, 4.499_334_907_556_478_9),
    (5.0, 6.542_645_672_390_654_5),
    (6.0, 9.005_864_327_476_704_2),
    (8.0, 15.206_142_551_017_155),
    (10.0, 23.118_053_405_486_076),
    (15.0, 50.435_219_614_275_511),
    (20.0, 88.560_095_343_075_592),
    (30.0, 197.309_209_261_660_95),
    (40.0, 349.437_006_459_345_84),
    (50.0, 544.966_335_861_996_66),
    (100.0, 2_173.871_542_869_034_4),
    (1000.0, 217_150.640_041_994_39),
    // Here the probability itself is too small for a float.
    (25.0, 137.514_747_650_995_53),
    (200.0, 8_688.589_768_851_563_1),
];

/// The number of standard deviations of a threshold.
const DEVIATIONS: [(f64, f64); 14] = [
    (0.5, 0.478_273_532_376_162_67),
    (1.0, 1.281_551_565_544_600_5),
    (2.0, 2.326_347_874_040_841_1),
    (3.0, 3.090_232_306_167_813_5),
    (5.0, 4.264_890_793_922_824_6),
    (8.0, 5.612_001_244_174_788_7),
    (10.0, 6.361_340_902_404_056_2),
    (12.0, 7.034_483_825_301_131_9),
    (16.0, 8.222_082_216_130_435_6),
    (32.0, 11.856_133_217_218_310),
    (100.0, 21.273_453_560_965_324),
    (300.0, 37.047_096_299_361_199),
    (323.0, 38.449_084_158_906_407),
    (1000.0, 67.785_685_596_602_620),
];

/// φ after a number of mean intervals, in the exponential model.
const DECADES: [(f64, f64); 9] = [
    (0.5, 0.217_147_240_951_625_91),
    (1.0, 0.434_294_481_903_251_83),
    (2.0, 0.868_588_963_806_503_66),
    (5.0, 2.171_472_409_516_259_1),
    (10.0, 4.342_944_819_032_518_3),
    (18.0, 7.817_300_674_258_532_9),
    (19.0, 8.251_595_156_161_784_7),
    (100.0, 43.429_448_190_325_183),
    (1000.0, 434.294_481_903_251_83),
];

/// Allows four units in the last place.
#[track_caller]
fn compare(what: &str, at: f64, actual: f64, known: f64) {
    let apart = actual.to_bits().abs_diff(known.to_bits());
    assert!(apart <= 4, "{what} of {at} is {actual}, not {known}");
}

#[test]
fn thresholds_are_known_to_four_places() {
    for (phi, known) in DEVIATIONS {
        let threshold = Threshold::new(phi).unwrap();
        compare("the quantile", phi, threshold.deviations(), known);
    }
}

/// The model has a mean of a second and a deviation of 100 ms.
#[test]
pub(crate) fn normal_timeouts_are_known_to_the_nanosecond() {
    let model = Normal::new(window(64, ms(10_000)), ms(100), ms(1_000)).expect("a model");
    let mut peer = Peer::new(model.into());
    for _ in 0..64 {
        peer.receives(1_000_000_000);
    }

    for (y, known) in PHI {
        #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "whole and positive")]
        let silence = (1e9 + y * 1e8) as u64;
        compare("φ of the model", y, peer.phi(silence), known);
    }
    for (phi, y) in DEVIATIONS {
        let threshold = Threshold::new(phi).unwrap();
        #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a few seconds")]
        let known = (1e9 + y * 1e8).ceil() as u64;
        let timeout = peer.timeout(&threshold);
        assert_eq!(timeout, known, "the timeout of {phi} is {timeout}, not {known}");
    }
}

#[test]
pub(crate) fn exponential_is_known_to_four_places() {
    let model = Exponential::new(window(64, ms(10_000)), ms(1_000)).expect("a model");
    let mut peer = Peer::new(model.into());
    peer.receives(1_000_000_000);
    for (means, known) in DECADES {
        #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "whole and positive")]
        let silence = (means * 1e9) as u64;
        compare("φ", means, peer.phi(silence), known);
    }

    // Φ · ln 10 mean intervals, rounded up to a nanosecond.
    for (phi, known) in
        [(1.0, 2_302_585_093), (3.0, 6_907_755_279), (8.0, 18_420_680_744), (12.0, 27_631_021_116_u64)]
    {
        let threshold = Threshold::new(phi).unwrap();
        let timeout = peer.timeout(&threshold);
        assert_eq!(timeout, known, "the timeout of {phi} is {timeout}, not {known}");
    }
}
