//! Reads files with recorded histories.

use std::path::{Path, PathBuf};

use clap::ValueEnum;
use quorate_consistency::format::{Format, FormatError, Mistake, Reader, Recording, Value};

use crate::{problem::Problem, terminal, text};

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
    file: PathBuf,
    pub text: String,
    pub format: Format,
    /// Whether the format is `porcupine-kv`, which implies the model and the initial value.
    is_porcupine_kv: bool,
}

impl Source {
    pub fn open(file: &Path, format: FormatName) -> Result<Self, Problem> {
        let text = text::open(file)?;
        let is_porcupine_kv = format == FormatName::PorcupineKv;
        let format = format.format().unwrap_or_else(|| Format::guess(&text));
        Ok(Self { file: file.to_owned(), text, format, is_porcupine_kv })
    }

    /// Parses the text with the default settings. A history without operations is an error.
    pub fn recording(&self) -> Result<Recording, Problem> {
        let empty = || self.problem(&FormatError { line: 1, mistake: Mistake::Empty });
        self.read(Reader::default())?.ok_or_else(empty)
    }

    /// Parses the text, and prints which entries are skipped. Returns `None` if there are no others.
    pub fn read(&self, mut reader: Reader) -> Result<Option<Recording>, Problem> {
        let parsed = match reader.read(&self.text, self.format) {
            Ok(recording) => Some(recording),
            Err(error) if error.mistake == Mistake::Empty && reader.skipped().next().is_some() => None,
            Err(error) => return Err(self.problem(&error)),
        };

        for (process, count) in reader.skipped() {
            let name = self.file.display();
            let entries = if count == 1 { "entry" } else { "entries" };
            let note = format!("note: {name}: skipped {count} {entries} of {process}, which is no client");
            terminal::eprint(terminal::escaped(note));
        }

        let Some(mut recording) = parsed else { return Ok(None) };
        if self.is_porcupine_kv {
            recording.header.model = Some("kv".to_owned());
            recording.header.init = Some(Value::Text(String::new()));
        }
        Ok(Some(recording))
    }

    pub fn problem(&self, error: &FormatError) -> Problem {
        Problem::new(error).in_file(&self.file)
    }
}
