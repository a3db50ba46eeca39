//! The forms of a duration. `quorate-hashring` depends on none of our crates, so it parses them by itself.

use std::time::Duration;

use serde_json::{Value, json};

use super::{LOADERS, Loader};

/// Loads a file in which one duration has this value.
type ReadDuration = fn(Loader, &Value) -> Result<Duration, String>;

pub fn assert_durations_are_exact(read: ReadDuration) {
    let cases = [
        (json!("7ns"), Duration::from_nanos(7)),
        (json!("7us"), Duration::from_micros(7)),
        (json!("500ms"), Duration::from_millis(500)),
        (json!("1.05s"), Duration::from_millis(1_050)),
        (json!("1 s"), Duration::from_secs(1)),
        (json!("2m"), Duration::from_secs(120)),
        (json!("2min"), Duration::from_secs(120)),
        (json!("0.25h"), Duration::from_mins(15)),
        (json!("2d"), Duration::from_hours(48)),
        (json!("1m30s"), Duration::from_secs(90)),
        (json!("1d 12h"), Duration::from_hours(36)),
        (json!("1.5m"), Duration::from_secs(90)),
        (json!("00:05:00"), Duration::from_mins(5)),
        (json!("36500d"), Duration::from_hours(36_500 * 24)),
        (json!(format!("{:?}", Duration::from_nanos(1_500))), Duration::from_nanos(1_500)),
        (json!({ "secs": 1, "nanos": 2 }), Duration::new(1, 2)),
        (json!({ "secs": i64::MAX, "nanos": 0 }), Duration::from_secs(i64::MAX.unsigned_abs())),
    ];
    for loader in LOADERS {
        for (value, duration) in &cases {
            assert_eq!(read(loader, value), Ok(*duration), "{loader:?}: {value}");
        }
    }
}

pub fn assert_errors_show_the_form(read: ReadDuration) {
    let malformed = ["", "s", "500", "-1s", "1.+5s", "1.s", "1,500ms", "1e3s", "1M", "1mo", "150-300ms"];
    let ambiguous = ["1m30", "05:00", "1 500ms", "150ms 300ms", "1s-2s", "1y", "P1M", "1s ago", "-PT1S"];
    let out_of_range =
        ["0.5ns", "18446744073709551615s", "999999999999.5h", "99999999999999999999999999999999999d"];
    let texts = malformed.into_iter().chain(ambiguous).chain(out_of_range).map(Value::from);

    for value in texts.chain([json!(500), json!(0.5), json!([150, 300])]) {
        for loader in LOADERS {
            let error = read(loader, &value).unwrap_err();
            assert!(error.contains(r#"such as "500ms""#), "{loader:?}: {value}: {error}");
        }
    }
}
