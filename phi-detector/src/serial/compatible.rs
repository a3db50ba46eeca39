//! The settings of other detectors.

use core::time::Duration;

use quorate_machine::settings::duration;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};

use crate::model::compatible::{Akka, Cassandra, Chitchat};

#[derive(Serialize, Deserialize)]
#[serde(remote = "Akka", rename = "Akka", default = "Akka::default", deny_unknown_fields)]
struct AkkaFields {
    threshold: f64,
    max_sample_size: u16,
    #[serde(deserialize_with = "duration")]
    min_std_deviation: Duration,
    #[serde(deserialize_with = "duration")]
    acceptable_heartbeat_pause: Duration,
    #[serde(deserialize_with = "duration")]
    first_heartbeat_estimate: Duration,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Cassandra", rename = "Cassandra", default = "Cassandra::default", deny_unknown_fields)]
struct CassandraFields {
    phi_convict_threshold: f64,
    sample_size: u16,
    #[serde(deserialize_with = "duration")]
    initial_value: Duration,
    #[serde(deserialize_with = "duration")]
    max_interval: Duration,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Chitchat", rename = "Chitchat", default = "Chitchat::default", deny_unknown_fields)]
struct ChitchatFields {
    phi_threshold: f64,
    sampling_window_size: u16,
    #[serde(deserialize_with = "duration")]
    max_interval: Duration,
    #[serde(deserialize_with = "duration")]
    initial_interval: Duration,
    prior_weight: u16,
}

macro_rules! validated {
    ($($settings:ty: $fields:ident),*) => {$(
        impl Serialize for $settings {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                $fields::serialize(self, serializer)
            }
        }

        /// Missing fields get their defaults. Rejects unknown fields, and settings without a model or a
        /// threshold.
        impl<'de> Deserialize<'de> for $settings {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let settings = $fields::deserialize(deserializer)?;
                settings.threshold().map_err(D::Error::custom)?;
                settings.model().map_err(D::Error::custom)?;
                Ok(settings)
            }
        }
    )*};
}

validated!(Akka: AkkaFields, Cassandra: CassandraFields, Chitchat: ChitchatFields);
