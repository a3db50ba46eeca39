//! The product of the models' settings, for heartbeats at one interval.

use std::time::Duration;

use quorate_phi_detector::{
    memory::{Beyond, Decay, Memory, Window},
    model::{
        AnyModel, Chen, Exponential, Normal, Tail, Timeout,
        compatible::{Akka, Cassandra, Chitchat},
    },
};

/// All that `AnyModel` can hold.
pub(crate) fn listed(interval: Duration) -> Vec<AnyModel> {
    let mut models = presets(interval);
    for samples in [1, 2, 16, 1_000] {
        models.extend(chens(samples, interval).into_iter().map(AnyModel::from));

        for longest in [interval * 2, Window::LONGEST_MAX] {
            let decay = Decay::new(samples, longest).unwrap();
            models.extend(normals(decay, &deviations(interval), interval).into_iter().map(AnyModel::from));

            let window = Window::new(samples, longest).unwrap();
            models.extend(with_window(window, interval));
            models.extend(with_window(window.with_beyond(Beyond::Clamp), interval));
        }
    }
    models
}

/// The one combination that `AnyModel` lacks.
pub(crate) fn decaying_exponentials(interval: Duration) -> Vec<Exponential<Decay>> {
    let with_samples = |samples| exponentials(Decay::new(samples, interval * 10).unwrap(), interval);
    [1, 2, 100].into_iter().flat_map(with_samples).collect()
}

fn presets(interval: Duration) -> Vec<AnyModel> {
    let akka = Akka { first_heartbeat_estimate: interval, ..Akka::default() };
    let cassandra =
        Cassandra { initial_value: interval * 2, max_interval: interval * 2, ..Cassandra::default() };
    let chitchat =
        Chitchat { initial_interval: interval * 5, max_interval: interval * 10, ..Chitchat::default() };

    vec![
        Timeout::new(interval * 3).unwrap().into(),
        Normal::for_interval(interval).unwrap().into(),
        akka.model().unwrap().into(),
        cassandra.model().unwrap().into(),
        chitchat.model().unwrap().into(),
    ]
}

fn deviations(interval: Duration) -> Vec<Duration> {
    vec![Duration::from_nanos(1), interval / 10, interval * 2]
}

/// The documentation of `Window` asks for a unit below the interval and, if it must round, below the minimum deviation.
fn with_window(window: Window, interval: Duration) -> Vec<AnyModel> {
    let unit = u128::from(window.unit());
    if interval.as_nanos() < unit {
        return Vec::new();
    }

    let mut deviations = deviations(interval);
    if !interval.as_nanos().is_multiple_of(unit) {
        deviations.retain(|deviation| deviation.as_nanos() > unit);
    }

    let mut models = Vec::new();
    models.extend(normals(window, &deviations, interval).into_iter().map(AnyModel::from));
    models.extend(exponentials(window, interval).into_iter().map(AnyModel::from));
    for deviation_min in deviations {
        // `Tail` rejects the smallest windows.
        if let Ok(tail) = Tail::new(window, deviation_min, interval) {
            models.push(tail.into());
        }
    }
    models
}

fn normals<H: Memory + Copy>(memory: H, deviations: &[Duration], interval: Duration) -> Vec<Normal<H>> {
    let mut models = Vec::new();
    for &deviation_min in deviations {
        for pause in [Duration::ZERO, interval * 3] {
            let model = Normal::new(memory, deviation_min, interval).unwrap();
            models.push(model.with_pause(pause).unwrap());
        }
    }
    models
}

fn exponentials<H: Memory + Copy>(memory: H, interval: Duration) -> Vec<Exponential<H>> {
    let mut models = Vec::new();
    for first in [interval, interval * 20] {
        for weight in [0, 5] {
            models.push(Exponential::new(memory, first).unwrap().with_weight(weight));
        }
    }
    models
}

fn chens(samples: u16, interval: Duration) -> Vec<Chen> {
    let mut models = Vec::new();
    for margin in [interval / 100, interval * 2] {
        let plain = Chen::new(samples, interval, margin).unwrap();
        for chen in [plain, plain.with_shift(Window::LONGEST_MAX).unwrap()] {
            models.extend([chen, chen.two_windows(), chen.unnumbered(), chen.two_windows().unnumbered()]);
        }
    }
    models
}
