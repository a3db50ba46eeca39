//! `serde` for these clocks, and the input that it rejects.

use std::error::Error;

use quorate_sim::harness::formats::{Value, through_both};
use quorate_vclock::{BloomClock, HlcStamp, Lamport, LamportStamp, itc::Stamp};

fn returns<T: Value>(value: &T, json: &str) {
    assert_eq!(serde_json::to_string(value).unwrap(), json);
    through_both(value);
}

#[test]
fn clocks_come_back_from_json_and_postcard() -> Result<(), Box<dyn Error>> {
    returns(&Lamport::after(7), "7");
    returns(&LamportStamp::new(7, "a".to_owned()), r#"{"time":7,"actor":"a"}"#);
    returns(&HlcStamp::new(10, 3), r#"{"wall":10,"logical":3}"#);
    let (mut stamp, _) = Stamp::seed().fork()?;
    stamp.event()?;
    returns(&stamp, "[137,144]");
    let mut bloom = BloomClock::<6, 2>::new();
    bloom.increment(b"an event")?;
    returns(&bloom, "[0,1,0,0,1,0]");
    Ok(())
}

#[test]
fn invalid_clocks_are_rejected() {
    let stamp = |json| serde_json::from_str::<Stamp>(json).map_err(|error| error.to_string());
    assert!(stamp("[137,145]").is_err_and(|why| why.contains("not canonical")));
    assert!(stamp("[137]").is_err_and(|why| why.contains("does not end")));
    assert!(stamp("[300]").is_err());
    assert!(serde_json::from_str::<BloomClock<6, 2>>("[1,0,0,1,0]").is_err());
    assert!(serde_json::from_str::<BloomClock<6, 2>>("[1,0,0,1,0,0,0]").is_err());
}
