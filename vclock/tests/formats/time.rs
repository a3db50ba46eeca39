//! `serde` for these clocks, and the input that it rejects.

use std::error::Error;

use quorate_sim::harness::formats::{Value, through_both};
use quorate_vclock::{BloomClock, HlcStamp, Lamport, LamportStamp, itc::Stamp};
use serde::{
    Deserialize, Deserializer,
    de::{self, Visitor},
};

fn returns<T: Value>(value: &T, json: &str) {
    assert_eq!(serde_json::to_string(value).unwrap(), json);
    through_both(value);
}

#[test]
fn clocks_round_trip_through_json_and_postcard() -> Result<(), Box<dyn Error>> {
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
    assert!(stamp("7").is_err_and(|why| why.contains("expected the bytes of")));
    assert!(serde_json::from_str::<BloomClock<6, 2>>("[1,0,0,1,0]").is_err());
    assert!(serde_json::from_str::<BloomClock<6, 2>>("[1,0,0,1,0,0,0]").is_err());
}

/// A byte string in a streaming format. Like ciborium, it lends only what fits into its scratch buffer.
struct Streamed(Vec<u8>);

const SCRATCH_BYTES: usize = 4_096;

impl<'de> Deserializer<'de> for Streamed {
    type Error = de::value::Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        visitor.visit_byte_buf(self.0)
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        if self.0.len() > SCRATCH_BYTES {
            return Err(de::Error::custom("too long to lend"));
        }
        visitor.visit_bytes(&self.0)
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map struct enum identifier ignored_any
    }
}

/// Forks `depth` times over, records an event in each left half, and joins all again.
fn with_uneven_history(stamp: Stamp, depth: u32) -> Stamp {
    if depth == 0 {
        return stamp;
    }
    let (mut left, right) = stamp.fork().unwrap();
    left.event().unwrap();
    with_uneven_history(left, depth - 1).join(with_uneven_history(right, depth - 1)).unwrap()
}

#[test]
fn a_large_stamp_round_trips_through_a_streaming_format() {
    let stamp = with_uneven_history(Stamp::seed(), 13);
    let bytes = stamp.encode();
    assert!(bytes.len() > SCRATCH_BYTES, "only {} bytes", bytes.len());
    assert_eq!(Stamp::deserialize(Streamed(bytes)).unwrap(), stamp);
}
