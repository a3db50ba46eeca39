//! Reads [`Files`] from a configuration file.

use std::path::PathBuf;

use serde::{Deserialize, Deserializer, de::Error};

use crate::Files;

/// A plain `String` would read YAML's `null` and `~` as those characters.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table with the paths `authority`, `certificate` and `key`")]
struct Paths {
    authority: Option<String>,
    certificate: Option<String>,
    key: Option<String>,
}

/// Reads a table with the three paths.
impl<'de> Deserialize<'de> for Files {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let paths = Paths::deserialize(deserializer)?;
        Ok(Self {
            authority: required("authority", paths.authority)?,
            certificate: required("certificate", paths.certificate)?,
            key: required("key", paths.key)?,
        })
    }
}

fn required<E: Error>(field: &str, path: Option<String>) -> Result<PathBuf, E> {
    match path {
        Some(path) if !path.is_empty() => Ok(path.into()),
        _ => Err(E::custom(format_args!("the path `{field}` of the certificates is missing or empty"))),
    }
}
