//! Thresholds, memories and models are serialized as the arguments of their constructors, and deserialized by
//! calling those.

use alloc::boxed::Box;
use core::{error::Error, time::Duration};

use quorate_machine::settings::{DurationVisitor, FileDuration, duration};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use crate::{
    Threshold,
    memory::{Beyond, Decay, Memory, Window},
    model::{Chen, Exponential, Normal, Tail, Timeout},
    nanos::to_duration,
};

/// The serialized form of a `T`.
trait Form<T> {
    fn of(value: &T) -> Self;
    fn build(self) -> Result<T, Box<dyn Error>>;
}

macro_rules! through {
    ($($value:ident $(<$memory:ident>)? as $form:ident: $doc:literal;)*) => {$(
        impl $(<$memory: Memory + Serialize>)? Serialize for $value $(<$memory>)? {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                <$form $(<$memory>)?>::of(self).serialize(serializer)
            }
        }

        #[doc = $doc]
        impl<'de $(, $memory: Memory + Deserialize<'de>)?> Deserialize<'de> for $value $(<$memory>)? {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                <$form $(<$memory>)?>::deserialize(deserializer)?.build().map_err(D::Error::custom)
            }
        }
    )*};
}

through! {
    Threshold as f64: "From a number: φ.";
    Window as WindowForm: "From the fields `samples`, `longest`, and optionally `beyond`.";
    Decay as DecayForm: "From the fields `samples` and `longest`.";
    Timeout as FileDuration: "From a duration.";
    Normal<H> as NormalForm: "From the fields `memory`, `deviation_min`, `first`, and optionally `pause`.";
    Exponential<H> as ExponentialForm: "From the fields `memory`, `first`, and optionally `weight`.";
    Tail as TailForm: "From the fields `window`, `deviation_min` and `first`.";
    Chen as ChenForm: "From the fields `samples`, `interval`, `margin`, and optionally `shift`, `two_windows` and `unnumbered`.";
}

impl Form<Threshold> for f64 {
    fn of(threshold: &Threshold) -> Self {
        threshold.phi()
    }

    fn build(self) -> Result<Threshold, Box<dyn Error>> {
        Ok(Threshold::new(self)?)
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Window", deny_unknown_fields)]
struct WindowForm {
    samples: u16,
    #[serde(deserialize_with = "duration")]
    longest: Duration,
    #[serde(default)]
    beyond: Beyond,
}

impl Form<Window> for WindowForm {
    fn of(window: &Window) -> Self {
        Self { samples: window.samples(), longest: window.longest(), beyond: window.beyond() }
    }

    fn build(self) -> Result<Window, Box<dyn Error>> {
        Ok(Window::new(self.samples, self.longest)?.with_beyond(self.beyond))
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Decay", deny_unknown_fields)]
struct DecayForm {
    samples: u16,
    #[serde(deserialize_with = "duration")]
    longest: Duration,
}

impl Form<Decay> for DecayForm {
    fn of(decay: &Decay) -> Self {
        Self { samples: decay.samples(), longest: Duration::from_nanos(decay.longest()) }
    }

    fn build(self) -> Result<Decay, Box<dyn Error>> {
        Ok(Decay::new(self.samples, self.longest)?)
    }
}

impl Form<Timeout> for FileDuration {
    fn of(model: &Timeout) -> Self {
        Self(to_duration(model.timeout))
    }

    fn build(self) -> Result<Timeout, Box<dyn Error>> {
        Ok(Timeout::new(self.0)?)
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Normal", deny_unknown_fields)]
struct NormalForm<H> {
    memory: H,
    #[serde(deserialize_with = "duration")]
    deviation_min: Duration,
    #[serde(deserialize_with = "duration")]
    first: Duration,
    #[serde(default, deserialize_with = "duration")]
    pause: Duration,
}

impl<H: Memory> Form<Normal<H>> for NormalForm<H> {
    fn of(model: &Normal<H>) -> Self {
        Self {
            memory: model.memory().clone(),
            deviation_min: to_duration(model.deviation_min),
            first: first(model.prior),
            pause: to_duration(model.pause),
        }
    }

    fn build(self) -> Result<Normal<H>, Box<dyn Error>> {
        Ok(Normal::new(self.memory, self.deviation_min, self.first)?.with_pause(self.pause)?)
    }
}

/// The first interval lies halfway between the two that a model assumes.
const fn first([shorter, longer]: [u64; 2]) -> Duration {
    Duration::from_nanos(shorter + (longer - shorter) / 2)
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Exponential", deny_unknown_fields)]
struct ExponentialForm<H> {
    memory: H,
    #[serde(deserialize_with = "duration")]
    first: Duration,
    #[serde(default)]
    weight: u16,
}

impl<H: Memory> Form<Exponential<H>> for ExponentialForm<H> {
    fn of(model: &Exponential<H>) -> Self {
        Self {
            memory: model.memory().clone(),
            first: Duration::from_nanos(model.first),
            weight: model.weight,
        }
    }

    fn build(self) -> Result<Exponential<H>, Box<dyn Error>> {
        Ok(Exponential::new(self.memory, self.first)?.with_weight(self.weight))
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Tail", deny_unknown_fields)]
struct TailForm {
    window: Window,
    #[serde(deserialize_with = "duration")]
    deviation_min: Duration,
    #[serde(deserialize_with = "duration")]
    first: Duration,
}

impl Form<Tail> for TailForm {
    fn of(model: &Tail) -> Self {
        Self {
            window: *model.window(),
            deviation_min: to_duration(model.deviation_min),
            first: first(model.prior),
        }
    }

    fn build(self) -> Result<Tail, Box<dyn Error>> {
        Ok(Tail::new(self.window, self.deviation_min, self.first)?)
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Chen", deny_unknown_fields)]
struct ChenForm {
    samples: u16,
    #[serde(deserialize_with = "duration")]
    interval: Duration,
    #[serde(deserialize_with = "duration")]
    margin: Duration,
    #[serde(default, deserialize_with = "read_shift", serialize_with = "write_shift")]
    shift: Option<FileDuration>,
    #[serde(default)]
    two_windows: bool,
    #[serde(default)]
    unnumbered: bool,
}

/// Binary formats have an `Option`. In a file, an empty value is an error.
fn read_shift<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<FileDuration>, D::Error> {
    if !deserializer.is_human_readable() {
        return Option::deserialize(deserializer);
    }

    // `FileDuration` would ask `is_human_readable` again, and figment negates its answer after each call.
    let shift = deserializer.deserialize_any(DurationVisitor)?;
    Ok(Some(FileDuration(shift)))
}

#[expect(clippy::ref_option, reason = "serde passes a reference to the field")]
fn write_shift<S: Serializer>(shift: &Option<FileDuration>, serializer: S) -> Result<S::Ok, S::Error> {
    match shift {
        Some(shift) if serializer.is_human_readable() => shift.serialize(serializer),
        Some(_) | None => shift.serialize(serializer),
    }
}

impl Form<Chen> for ChenForm {
    fn of(model: &Chen) -> Self {
        Self {
            samples: model.errors + 1,
            interval: model.interval(),
            margin: model.margin(),
            shift: Some(FileDuration(Duration::from_nanos(model.shift))),
            two_windows: model.two_windows,
            unnumbered: !model.numbered,
        }
    }

    fn build(self) -> Result<Chen, Box<dyn Error>> {
        let mut model = Chen::new(self.samples, self.interval, self.margin)?;
        if let Some(FileDuration(shift)) = self.shift {
            model = model.with_shift(shift)?;
        }
        if self.two_windows {
            model = model.two_windows();
        }
        if self.unnumbered {
            model = model.unnumbered();
        }
        Ok(model)
    }
}
