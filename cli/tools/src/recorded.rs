//! Reads files with recorded histories.

use std::path::Path;

use clap::ValueEnum;
use quorate_consistency::format::{Format, FormatError, Recording, Value};

use crate::{problem::Problem, text};

/// The formats of the command line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum FormatName {
    /// Detect the format from the beginning of the file
    Auto,
    /// Jepsen's operations as EDN maps
    Edn,
    /// The same as JSON objects, or porcupine's operations and events
    Json,
    /// Operations of a key-value store as EDN maps; missing keys read as ""
    PorcupineKv,
    /// Lines of Jepsen's logs, or of its history.txt
    #[value(alias = "etcd")]
    PorcupineEtcd,
    /// Lines of JSON: a description of the history, then its operations; can hold every history
    Native,
    /// Sessions of transactions on registers: w K V, r K V, -----, =====
    Awdit,
    /// Operations of transactions on registers: w(K,V,SESSION,TXN), r(K,V,SESSION,TXN)
    #[value(alias = "polysi")]
    Plume,
    /// Sessions of transactions on registers, as dbcop's JSON
    Dbcop,
}

impl FormatName {
    /// The format; `None` if the file has to be inspected.
    pub const fn format(self) -> Option<Format> {
        Some(match self {
            Self::Auto => return None,
            Self::Edn | Self::PorcupineKv => Format::Edn,
            Self::Json => Format::Json,
            Self::PorcupineEtcd => Format::Etcd,
            Self::Native => Format::Native,
            Self::Awdit => Format::Awdit,
            Self::Plume => Format::Plume,
            Self::Dbcop => Format::Dbcop,
        })
    }
}

/// The text of a file and its format.
#[derive(Debug)]
pub struct Source {
    name: String,
    pub text: String,
    pub format: Format,
    is_kv: bool,
}

impl Source {
    pub fn open(file: &Path, format: FormatName) -> Result<Self, Problem> {
        let name = file.display().to_string();
        let text = text::open(file)?;
        let is_kv = format == FormatName::PorcupineKv;
        let format = format.format().unwrap_or_else(|| Format::guess(&text));
        Ok(Self { name, text, format, is_kv })
    }

    pub fn recording(&self) -> Result<Recording, Problem> {
        let mut recording = Recording::read(&self.text, self.format).map_err(|error| self.problem(&error))?;
        if self.is_kv {
            recording.header.model = Some("kv".to_owned());
            recording.header.init = Some(Value::Text(String::new()));
        }
        Ok(recording)
    }

    pub fn problem(&self, error: &FormatError) -> Problem {
        Problem::new(format!("{}: {error}", self.name))
    }
}
