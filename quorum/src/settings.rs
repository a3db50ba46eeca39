//! Configurations from files, in which most settings are left out.

use serde::{Deserialize, Deserializer};

pub use crate::voter_list::voters;

/// Implements `Deserialize` for the `Config` in scope, given its fields after `id` and `voters` in their
/// order, each with the type that reads it. Missing ones get the values of `Config::new`.
#[doc(hidden)]
#[macro_export]
macro_rules! deserialize_with_defaults {
    ($($field:ident: $type:ty,)*) => {
        impl<'de> serde::Deserialize<'de> for Config {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                #[derive(serde::Deserialize)]
                #[serde(rename = "Config", deny_unknown_fields, expecting = "a table of settings")]
                struct Given {
                    id: NodeId,
                    #[serde(deserialize_with = "quorate_quorum::settings::voters")]
                    voters: Voters,
                    $(
                        #[serde(default, deserialize_with = "quorate_quorum::settings::present")]
                        $field: Option<$type>,
                    )*
                }
                let given = Given::deserialize(deserializer)?;
                let default = Self::new(given.id, given.voters);
                Ok(Self {
                    id: default.id,
                    voters: default.voters,
                    $($field: given.$field.map_or(default.$field, Into::into),)*
                })
            }
        }
    };
}

/// Reads a plain value, as `Serialize` writes it, and not an `Option`.
///
/// # Errors
/// Those of the value.
pub fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Option<T>, D::Error> {
    T::deserialize(from).map(Some)
}
