//! The quality of service, compared with a count of every nanosecond.

use core::time::Duration;

use quorate_machine::{Rng, Time};
use quorate_phi_detector::qos::{Qos, Quality};
use quorate_sim::depth;

/// The output of a detector and the state of its peer at each nanosecond.
struct Run {
    began: u64,
    suspected: Vec<bool>,
    crash: Option<usize>,
    qos: Qos,
}

/// Reports changes at different instants, each once or several times.
fn run(rng: &mut Rng) -> Run {
    let began = rng.below(1_000);
    let length = usize::try_from(1 + rng.below(300)).unwrap_or(1);
    let crash = (rng.below(3) > 0).then(|| usize::try_from(rng.below(length as u64)).unwrap_or(0));
    let rarity = 2 + rng.below(40);
    let mut qos = Qos::begun(Time::from_nanos(began));
    let mut suspected = vec![];
    let mut is_suspected = false;
    for instant in 0..length {
        let at = Time::from_nanos(began + instant as u64);
        if Some(instant) == crash {
            qos.crashed(at);
        } else if instant > 0 && rng.below(rarity) == 0 {
            is_suspected = !is_suspected;
        }
        // Repeated reports change nothing.
        if is_suspected {
            qos.suspected(at);
        } else {
            qos.trusted(at);
        }
        if rng.below(8) == 0 && crash.is_some_and(|crash| instant > crash) {
            qos.crashed(at);
        }
        suspected.push(is_suspected);
    }
    Run { began, suspected, crash, qos }
}

/// The instants at which the output becomes `to`.
fn changes(suspected: &[bool], to: bool) -> Vec<usize> {
    let before = |at: usize| at.checked_sub(1).is_some_and(|before| suspected.get(before) == Some(&true));
    (0..suspected.len()).filter(|&at| suspected.get(at) == Some(&to) && before(at) != to).collect()
}

/// The results of counting every nanosecond.
#[derive(Debug, Default, PartialEq, Eq)]
struct Looked {
    up: u128,
    mistaken: u128,
    mistakes: u64,
    detection: Option<usize>,
    durations: Vec<u64>,
    recurrences: Vec<u64>,
    good: Vec<u64>,
}

fn look(run: &Run) -> Looked {
    let alive = run.crash.unwrap_or(run.suspected.len());
    let up = run.suspected.get(..alive).unwrap_or_default();
    let starts: Vec<usize> = changes(up, true);
    let ends: Vec<usize> = changes(up, false).into_iter().filter(|&at| at > 0).collect();
    let gap = |(from, to): (&usize, &usize)| (to - from) as u64;
    let ends_suspected = run.suspected.last() == Some(&true);
    let last_trusted = run.suspected.iter().rposition(|suspected| !suspected);
    let suspected_since = last_trusted.map_or(0, |at| at + 1);
    let detection = match run.crash {
        Some(crash) if ends_suspected => Some(suspected_since.saturating_sub(crash)),
        Some(_) | None => None,
    };
    Looked {
        up: alive as u128,
        mistaken: up.iter().filter(|&&suspected| suspected).count() as u128,
        mistakes: starts.len() as u64,
        detection,
        durations: starts.iter().zip(&ends).map(gap).collect(),
        recurrences: starts.iter().zip(starts.iter().skip(1)).map(gap).collect(),
        good: ends.iter().zip(starts.iter().skip(1)).map(gap).collect(),
    }
}

fn assert_agrees(quality: &Quality, looked: &Looked) {
    let spans = [
        (quality.mistake_duration(), &looked.durations),
        (quality.mistake_recurrence(), &looked.recurrences),
        (quality.good_period(), &looked.good),
    ];
    for (spans, looked) in spans {
        let total: u64 = looked.iter().sum();
        assert_eq!(spans.count(), looked.len() as u64);
        assert_eq!(spans.total(), u128::from(total));
        assert_eq!(spans.shortest(), looked.iter().min().copied().map(Duration::from_nanos));
        assert_eq!(spans.longest(), looked.iter().max().copied().map(Duration::from_nanos));
        assert_eq!(spans.mean(), total.checked_div(looked.len() as u64).map(Duration::from_nanos));
    }

    assert_eq!(quality.up(), looked.up);
    assert_eq!(quality.mistaken(), looked.mistaken);
    assert_eq!(quality.mistakes(), looked.mistakes);
    assert_eq!(
        quality.detection_time().mean(),
        looked.detection.map(|span| Duration::from_nanos(span as u64))
    );
    assert_eq!(quality.query_accuracy().is_some(), looked.up > 0);
    assert_eq!(quality.mistake_rate().is_some(), looked.up > 0);
    if let Some(rate) = quality.mistake_rate() {
        let seconds = Duration::from_nanos(u64::try_from(looked.up).unwrap()).as_secs_f64();
        let mistakes = f64::from(u32::try_from(looked.mistakes).unwrap());
        assert!((rate * seconds - mistakes).abs() < 1e-6, "{mistakes} in {seconds} s are {rate} per second");
    }
    if let Some(accuracy) = quality.query_accuracy() {
        let up = f64::from(u32::try_from(looked.up).unwrap());
        let mistaken = f64::from(u32::try_from(looked.mistaken).unwrap());
        assert!((accuracy + mistaken / up - 1.0).abs() < 1e-12, "{mistaken} of {up} ns leave {accuracy}");
    }

    // The mean over all instants in the good periods.
    let total: u64 = looked.good.iter().sum();
    let squares: u64 = looked.good.iter().map(|good| good * good).sum();
    assert_eq!(quality.forward_good_period(), squares.checked_div(2 * total).map(Duration::from_nanos));
}

#[test]
pub(crate) fn quality_metrics_match_a_count_of_each_nanosecond() {
    let mut rng = Rng::new(1);
    for _ in 0..depth::scaled(4_000) {
        let run = run(&mut rng);
        let over = Time::from_nanos(run.began + run.suspected.len() as u64);
        let quality = run.qos.over(over);
        let looked = look(&run);
        assert_agrees(&quality, &looked);
        let is_undetected = run.crash.is_some() && looked.detection.is_none();
        assert_eq!(quality.undetected() == 1, is_undetected, "{quality:?}");
    }
}

/// Equal times, clocks that go back, and the limits of representable time.
#[test]
fn quality_metrics_stay_consistent_for_any_times() {
    let mut rng = Rng::new(2);
    for _ in 0..4_000 {
        let any = |rng: &mut Rng| match rng.below(4) {
            0 => Time::from_nanos(rng.draw()),
            1 => Time::MAX,
            _ => Time::from_nanos(rng.below(50)),
        };
        let mut qos = Qos::begun(any(&mut rng));
        for _ in 0..rng.below(12) {
            let at = any(&mut rng);
            match rng.below(7) {
                0 => qos.crashed(at),
                1..=3 => qos.suspected(at),
                _ => qos.trusted(at),
            }
        }

        let quality = qos.over(any(&mut rng));
        let shares = [quality.query_accuracy(), quality.mistake_rate()];
        assert!(quality.mistaken() <= quality.up());
        assert!(quality.detection_time().count() + quality.undetected() <= 1);
        assert_eq!(quality.good_period().count(), quality.mistake_recurrence().count());
        assert_eq!(quality.mistake_recurrence().count(), quality.mistakes().saturating_sub(1));
        assert!(quality.mistake_recurrence().total() <= quality.good_period().total() + quality.mistaken());
        assert!(shares.into_iter().flatten().all(|share| share.is_finite() && share >= 0.0));
    }

    assert_eq!(Quality::default().query_accuracy(), None);
    assert_eq!(Quality::default().mistake_rate(), None);
    assert_eq!(Qos::begun(Time::MAX).over(Time::ZERO).query_accuracy(), None);
}

#[test]
fn merged_runs_are_all_runs() {
    let mut rng = Rng::new(3);
    let mut forth = Quality::default();
    let mut back = Quality::default();
    let mut all = Looked::default();
    let mut detections = vec![];
    let runs: Vec<Run> = (0..500).map(|_| run(&mut rng)).collect();
    let over = |run: &Run| run.qos.over(Time::from_nanos(run.began + run.suspected.len() as u64));
    for run in &runs {
        forth.merge(&over(run));
        let looked = look(run);
        all.up += looked.up;
        all.mistaken += looked.mistaken;
        all.mistakes += looked.mistakes;
        all.durations.extend(looked.durations);
        all.recurrences.extend(looked.recurrences);
        all.good.extend(looked.good);
        detections.extend(looked.detection);
    }
    for run in runs.iter().rev() {
        back.merge(&over(run));
    }
    all.detection = detections.iter().sum::<usize>().checked_div(detections.len());

    assert_eq!(forth, back);
    assert_eq!(forth.runs(), 500);
    assert_agrees(&forth, &all);
}
