//! The ways in which programs load a file. A test gives its contents as a JSON value.

use figment::{Figment, providers::Serialized};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};

#[derive(Clone, Copy, Debug)]
pub enum Loader {
    Json,
    Toml,
    Yaml,
    /// Layered configuration, with all numbers as text, as environment variables have them.
    Figment,
    /// The same with the `config` crate.
    Config,
}

pub const LOADERS: [Loader; 5] = [Loader::Json, Loader::Toml, Loader::Yaml, Loader::Figment, Loader::Config];

#[derive(Deserialize)]
struct Nested<T> {
    part: T,
}

/// Without `deny_unknown_fields` here, serde itself drops the unknown fields at the top.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Flattened<T> {
    #[serde(flatten)]
    pub part: T,
}

impl Loader {
    /// Loads the value as a field of the program's own settings.
    pub fn load<T: DeserializeOwned>(self, value: &Value) -> Result<T, String> {
        let file = json!({ "part": value });
        let nested: Nested<T> = match self {
            Self::Json => serde_json::from_str(&file.to_string()).map_err(|error| error.to_string())?,
            Self::Toml => {
                let text = format!("part = {}", inline_toml(value));
                // The whole error would quote the line, and so contain every name.
                toml::from_str(&text).map_err(|error| error.message().to_owned())?
            }
            Self::Yaml => {
                let text = yaml_serde::to_string(&file).unwrap();
                yaml_serde::from_str(&text).map_err(|error| error.to_string())?
            }
            Self::Figment => {
                let layers = Figment::from(Serialized::defaults(numbers_as_text(&file)));
                layers.extract_lossy().map_err(|error| error.to_string())?
            }
            Self::Config => {
                let part: config::Value = serde_json::from_value(numbers_as_text(value)).unwrap();
                let layers = config::Config::builder().set_override("part", part).unwrap().build().unwrap();
                layers.try_deserialize().map_err(|error| error.to_string())?
            }
        };
        Ok(nested.part)
    }
}

fn inline_toml(value: &Value) -> String {
    if let Some(table) = value.as_object() {
        let fields: Vec<_> =
            table.iter().map(|(key, value)| format!("{key} = {}", inline_toml(value))).collect();
        return format!("{{ {} }}", fields.join(", "));
    }
    if let Some(list) = value.as_array() {
        let items: Vec<_> = list.iter().map(inline_toml).collect();
        return format!("[{}]", items.join(", "));
    }
    value.to_string()
}

fn numbers_as_text(value: &Value) -> Value {
    match value {
        Value::Object(table) => {
            table.iter().map(|(key, value)| (key.clone(), numbers_as_text(value))).collect()
        }
        Value::Array(list) => list.iter().map(numbers_as_text).collect(),
        Value::Number(number) => number.to_string().into(),
        Value::Null | Value::Bool(_) | Value::String(_) => value.clone(),
    }
}
