//! Settings from configuration files and from text, and their limits.
#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

use core::time::Duration;

use quorate_phi_detector::{
    Detector, Lab, NodeId, Seed, Threshold, Time,
    calibration::Calibration,
    memory::{Beyond, Decay, Window},
    model::{
        AnyModel, Chen, Exponential, Normal, Tail, Timeout,
        compatible::{Akka, Cassandra, Chitchat},
    },
    monitor::{Config, Event, Monitor},
    trace::{Spread, Trace, TraceConfig},
};
use quorate_sim::harness::formats::through_both;
use serde::de::DeserializeOwned;
use serde_json::{Value, from_value, json, to_value};

use crate::monitor::cluster::started_lab;

#[track_caller]
fn rejects<T: DeserializeOwned>(json: Value, message: &str) {
    let error = from_value::<T>(json).err().unwrap().to_string();
    assert!(error.contains(message), "{error}");
}

fn secs(secs: u64) -> Value {
    json!({"secs": secs, "nanos": 0})
}

/// A monitor's required fields, and one more.
fn monitor(field: &str, value: Value) -> Value {
    let mut config = json!({"id": 1, "model": {"timeout": secs(3)}, "levels": [1, 2.5]});
    config[field] = value;
    config
}

#[test]
fn every_setting_round_trips() {
    let [short, odd, long] = [3, 1_000_000_007, 86_399_999_999_999].map(Duration::from_nanos);
    let window = Window::new(99, long).unwrap().with_beyond(Beyond::Clamp);
    let models: [AnyModel; 7] = [
        Timeout::new(long).unwrap().into(),
        Normal::new(window, short, odd).unwrap().with_pause(long).unwrap().into(),
        Normal::new(Decay::new(7, long).unwrap(), short, odd).unwrap().into(),
        Exponential::new(window, odd).unwrap().with_weight(5).into(),
        Tail::new(window, short, odd).unwrap().into(),
        Chen::new(9, odd, short).unwrap().two_windows().into(),
        Chen::new(1, odd, short).unwrap().with_shift(long).unwrap().unnumbered().into(),
    ];
    for model in models {
        let config = Config::new(NodeId(1), model, vec![Threshold::new(0.1).unwrap(), Threshold::default()]);
        through_both(&config);
        through_both(&Config { beat: None, stall: None, unlearned: Some(1), ..config });
    }
    through_both(&(Akka::default(), Cassandra::default(), Chitchat::default()));
}

#[test]
fn missing_fields_get_their_defaults() {
    let second = Duration::from_secs(1);
    let levels = vec![Threshold::new(1.0).unwrap(), Threshold::new(2.5).unwrap()];
    let defaults = Config::new(NodeId(1), AnyModel::from(Timeout::new(3 * second).unwrap()), levels);
    let read = |field, value| from_value::<Config<AnyModel>>(monitor(field, value)).unwrap();
    assert_eq!(read("batch", json!(9)), Config { batch: 9, ..defaults.clone() });

    let listener = Config { beat: None, ..defaults };
    assert_eq!(read("beat", json!("off")), listener);
    assert_eq!(read("beat", json!(false)), listener);
    assert_eq!(to_value(listener).unwrap()["beat"], "off");

    assert_eq!(from_value(json!({"threshold": 12})).ok(), Some(Akka { threshold: 12.0, ..Akka::default() }));
    assert_eq!(from_value(json!({})).ok(), Some(Cassandra::default()));
    assert_eq!(from_value(json!({})).ok(), Some(Chitchat::default()));
    let chen = json!({"samples": 9, "interval": secs(1), "margin": secs(2)});
    assert_eq!(from_value(chen).ok(), Some(Chen::new(9, second, 2 * second).unwrap()));
    let normal =
        json!({"memory": {"samples": 9, "longest": secs(5)}, "deviation_min": secs(1), "first": secs(2)});
    assert_eq!(
        from_value(normal).ok(),
        Normal::new(Window::new(9, 5 * second).unwrap(), second, 2 * second).ok()
    );
}

fn without_beat(model: impl Into<AnyModel>, levels: &[f64]) -> Config<AnyModel> {
    from_value(json!({"id": 1, "model": model.into(), "levels": levels})).unwrap()
}

fn suspicions(lab: &mut Lab<Monitor<AnyModel>>, seconds: u64) -> usize {
    lab.run(Duration::from_secs(seconds));
    lab.take_events().iter().filter(|(_, event)| matches!(event, Event::Reached { .. })).count()
}

#[test]
fn the_default_beat_fits_the_model() {
    let ms = Duration::from_millis;
    let timeout = |timeout| without_beat(Timeout::new(ms(timeout)).unwrap(), &[1.0]);
    let normal = |interval| without_beat(Normal::for_interval(ms(interval)).unwrap(), &[8.0]);
    let chen = |interval| without_beat(Chen::new(100, ms(interval), ms(500)).unwrap(), &[1.0]);
    let cases = [
        (timeout(3_000), 1_000),
        (normal(500), 1_000),
        (normal(2_000), 1_000),
        (chen(1_000), 1_000),
        (timeout(600), 200),
        (normal(100), 100),
        (chen(900), 900),
        (chen(2_000), 2_000),
    ];

    for (config, beat) in cases {
        assert_eq!((config.beat, config.stall), (Some(ms(beat)), Some(ms(2 * beat))), "{config:?}");
        assert_eq!(config, Config::new(config.id, config.model, config.levels.clone()));

        let mut lab = started_lab(&config);
        assert_eq!(suspicions(&mut lab, 120), 0, "{config:?}");

        lab.crash(NodeId(2));
        assert_eq!(suspicions(&mut lab, 15), 1, "{config:?}");
    }
}

#[test]
fn a_level_that_healthy_peers_always_reach_does_not_decide_the_beat() {
    let interval = Duration::from_millis(100);
    let model = Normal::new(Window::new(100, 5 * interval).unwrap(), interval, interval).unwrap();
    assert_eq!(without_beat(model, &[0.1, 8.0]).beat, Some(interval));
    assert_eq!(without_beat(model, &[0.1]).beat, Some(Duration::from_secs(1)));
}

#[test]
fn a_given_beat_is_kept_even_if_it_does_not_fit() {
    let config: Config<AnyModel> = from_value(monitor("beat", json!("5s"))).unwrap();
    assert_eq!(config.beat, Some(Duration::from_secs(5)));
}

#[test]
fn an_omitted_setting_follows_those_that_it_depends_on() {
    let read = |field, value| from_value::<Config<AnyModel>>(monitor(field, value)).unwrap();
    assert_eq!(read("beat", json!("200ms")).stall, Some(Duration::from_millis(400)));
    assert_eq!(read("beat", json!("24h")).stall, Some(Duration::from_hours(24)));
    assert_eq!(read("peers_reserved", json!(1_000_000)).peers_max, 1_000_000);
}

#[test]
fn an_empty_value_is_an_error() {
    for empty in [Value::Null, json!("")] {
        for field in ["beat", "stall", "unlearned"] {
            rejects::<Config<AnyModel>>(monitor(field, empty.clone()), "expected \"off\"");
        }
        for field in ["id", "model", "levels", "batch", "peers_max", "peers_reserved", "fires_max"] {
            rejects::<Config<AnyModel>>(monitor(field, empty.clone()), "expected");
        }

        let chen = json!({"samples": 9, "interval": "1s", "margin": "1s", "shift": empty});
        rejects::<Chen>(chen, "expected a duration");
        rejects::<AnyModel>(json!({"timeout": "3s", "chen": empty}), "expected");
    }
}

#[test]
fn a_level_is_a_number_or_off() {
    for (value, level) in [(json!(1), Some(1)), (json!("1"), Some(1)), (json!("off"), None)] {
        let config: Config<AnyModel> = from_value(monitor("unlearned", value)).unwrap();
        assert_eq!(config.unlearned, level);
    }
    for value in [json!(-1), json!(256), json!(0.5), json!("first")] {
        rejects::<Config<AnyModel>>(monitor("unlearned", value), "the number of a level");
    }
}

#[test]
fn a_file_names_exactly_one_model() {
    let chen = json!({"samples": 9, "interval": "1s", "margin": "1s"});
    rejects::<AnyModel>(json!({}), "only key is the name of a model");
    rejects::<AnyModel>(json!({"timeout": "3s", "chen": chen}), "only key is the name of a model");
}

#[test]
fn invalid_settings_are_rejected() {
    rejects::<Threshold>(json!(0), "a threshold must be from");
    rejects::<Window>(json!({"samples": 5000, "longest": secs(1)}), "5000");
    rejects::<Akka>(json!({"min_std_deviation": secs(0)}), "deviation");
    rejects::<Cassandra>(json!({"phi_convict_threshold": -1}), "a threshold must be from");
    rejects::<Chitchat>(json!({"phi": 8}), "unknown field `phi`");
    rejects::<Config<AnyModel>>(monitor("levels", json!([8, 1])), "level 1 is not above");
    rejects::<Config<AnyModel>>(
        monitor("model", json!({"timeout": secs(0)})),
        "a timeout must be above zero",
    );
    rejects::<Config<AnyModel>>(monitor("beat", json!("on")), "expected \"off\"");
    rejects::<Config<AnyModel>>(monitor("beat", json!(true)), "expected \"off\"");
    rejects::<Config<AnyModel>>(monitor("beat", json!({"secs": 1, "nano": 0})), "unknown field `nano`");
    rejects::<Config<AnyModel>>(monitor("beats", secs(1)), "unknown field `beats`");
}

#[test]
fn a_threshold_is_written_and_parsed_as_its_phi() {
    let threshold = Threshold::new(12.5).unwrap();
    assert_eq!(threshold.to_string(), "12.5");
    assert_eq!("12.5".parse(), Ok(threshold));

    for text in ["", "eight", "0", "NaN"] {
        assert!(text.parse::<Threshold>().is_err(), "{text:?}");
    }
}

fn levels(count: usize) -> Vec<Threshold> {
    (1..).take(count).map(|phi| Threshold::new(f64::from(phi)).unwrap()).collect()
}

fn monitor_starts(change: impl FnOnce(&mut Config<Normal>)) -> bool {
    let mut config = Config::for_interval(NodeId(1), Duration::from_secs(1)).unwrap();
    change(&mut config);
    Monitor::new(config, Seed::from_parts(0, 1), Time::ZERO).is_ok()
}

fn learns(model: impl Into<AnyModel>, interval: Duration) -> bool {
    let mut peer = Detector::new(model.into(), Time::ZERO);
    peer.heartbeat(Time::ZERO);
    peer.heartbeat(Time::ZERO + interval);
    peer.counts().dropped == 0
}

#[test]
fn each_limit_is_accepted_and_one_more_is_not() {
    let second = Duration::from_secs(1);
    let window = Window::new(100, second).unwrap();
    let decaying = Normal::new(Decay::new(100, second).unwrap(), second, second / 2).unwrap();
    let tail = Tail::new(window, second, second / 2).unwrap();

    for excess in [0, 1_u8] {
        let count = |limit: usize| limit + usize::from(excess);
        let span = |limit: Duration| limit + Duration::from_nanos(excess.into());
        let day = span(second * 86_400);
        let regimes = TraceConfig { jitter: vec![Spread::None; count(16)], ..TraceConfig::default() };

        let limits = [
            ("levels", monitor_starts(|config| config.levels = levels(count(16)))),
            ("peers", monitor_starts(|config| config.peers_max = count(1 << 24))),
            ("beat", monitor_starts(|config| config.beat = Some(day))),
            ("stall", monitor_starts(|config| config.stall = Some(day))),
            ("thresholds of a calibration", Calibration::new(&levels(count(64))).is_ok()),
            ("regimes of a trace", Trace::new(regimes, 1).is_ok()),
            ("longest interval of `Decay`", learns(decaying, span(second))),
            ("longest interval of `Tail`", learns(tail, span(second))),
        ];
        for (name, is_accepted) in limits {
            assert_eq!(is_accepted, excess == 0, "{name}, {excess} beyond the limit");
        }
    }
}
