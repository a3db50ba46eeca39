//! A model that is selected by name.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::variant::OrMap;
use crate::{
    memory::{Decay, Window},
    model::{AnyModel, Chen, Exponential, Normal, Tail, Timeout},
};

/// Binary formats store the position of a variant, so new ones go last.
#[derive(Serialize, Deserialize)]
#[serde(remote = "AnyModel", rename = "AnyModel", rename_all = "snake_case")]
#[serde(expecting = "a table whose only key is the name of a model, such as `timeout`")]
enum Named {
    Timeout(Timeout),
    Normal(Normal<Window>),
    NormalDecay(Normal<Decay>),
    Exponential(Exponential<Window>),
    Chen(Chen),
    Tail(Tail),
}

impl Serialize for AnyModel {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Named::serialize(self, serializer)
    }
}

/// From a table whose only key is the name of the variant in snake case. In YAML, the name may also be a
/// [tag](crate::guide#read-settings-from-a-configuration-file).
impl<'de> Deserialize<'de> for AnyModel {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Named::deserialize(OrMap(deserializer))
    }
}
