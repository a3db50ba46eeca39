//! `quorate history gen`: generates random histories.

use std::path::PathBuf;

use clap::{Args, ValueEnum, builder::PossibleValue};
use quorate_consistency::{
    format::{Format, Kind, Order, Recording, Value},
    generate::{
        Isolation, ObjectKind, Objects, Rng, Shape, TransactionKind, Transactions, objects, plant,
        transactions,
    },
};

use crate::{problem::Problem, recorded::FormatName, terminal};

/// Generate a random history of an object or a database: a correct one, or one with a wrong result
#[derive(Debug, Args)]
pub(super) struct Options {
    /// Model of the object
    #[arg(long, value_name = "MODEL")]
    model: GeneratedModel,
    /// Seed; equal options and seeds generate equal histories
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    seed: u64,
    /// Number of concurrent processes
    #[arg(long, value_name = "COUNT", default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    processes: u32,
    /// Number of operations or transactions
    #[arg(long, value_name = "COUNT", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=100_000_000))]
    operations: u32,
    /// Number of objects, each with a key; for transactions and multi-registers, number of keys
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    keys: Option<u32>,
    /// Number of different values; 0 writes each value only once [default: 5, or 0 for queues and stacks]
    #[arg(long, value_name = "COUNT")]
    values: Option<u32>,
    /// Percentage of operations that never return
    #[arg(long, value_name = "PERCENT", default_value_t = 0, value_parser = clap::value_parser!(u8).range(0..=100))]
    pending: u8,
    /// Percentage of operations that fail
    #[arg(long, value_name = "PERCENT", default_value_t = 0, value_parser = clap::value_parser!(u8).range(0..=100))]
    failed: u8,
    /// Isolation level of the transactions: strict-serializable, serializable, snapshot-isolation,
    /// read-committed or read-uncommitted
    #[arg(long, value_name = "LEVEL", default_value = "strict-serializable", value_parser = level)]
    level: Isolation,
    /// Largest number of operations in a transaction
    #[arg(long, value_name = "COUNT", default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    length: u32,
    /// Make one operation return an impossible result
    #[arg(long)]
    bad: bool,
    /// Format to write; session formats need --failed 0 and --pending 0
    #[arg(long, value_name = "FORMAT", default_value = "native")]
    format: FormatName,
    /// Output file [default: standard output]
    #[arg(value_name = "OUT")]
    pub(super) out: Option<PathBuf>,
}

const DEFAULT_MULTI_REGISTER_KEYS: u32 = 3;
const DEFAULT_TRANSACTION_KEYS: u32 = 5;
const DEFAULT_VALUES: u32 = 5;
/// With this number of values, each value is written only once.
const UNIQUE_VALUES: u32 = 0;

/// What a history can be generated for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum GeneratedModel {
    Objects(ObjectKind),
    Transactions(TransactionKind),
}

impl ValueEnum for GeneratedModel {
    fn value_variants<'a>() -> &'a [Self] {
        const {
            &[
                Self::Objects(ObjectKind::Register),
                Self::Objects(ObjectKind::CasRegister),
                Self::Objects(ObjectKind::MultiRegister),
                Self::Objects(ObjectKind::Mutex),
                Self::Objects(ObjectKind::Set),
                Self::Objects(ObjectKind::Counter),
                Self::Objects(ObjectKind::Queue),
                Self::Objects(ObjectKind::UnorderedQueue),
                Self::Objects(ObjectKind::Stack),
                Self::Objects(ObjectKind::Kv),
                Self::Objects(ObjectKind::List),
                Self::Objects(ObjectKind::Bag),
                Self::Objects(ObjectKind::Log),
                Self::Transactions(TransactionKind::ListAppend),
                Self::Transactions(TransactionKind::RwRegister),
                Self::Transactions(TransactionKind::Mini),
            ]
        }
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        Some(match self {
            Self::Objects(kind) => PossibleValue::new(kind.name()),
            Self::Transactions(TransactionKind::Mini) => PossibleValue::new("mini-transactions")
                .help("rw-register: at most two reads, and writes of what was read"),
            Self::Transactions(kind) => PossibleValue::new(kind.name()),
        })
    }
}

fn level(name: &str) -> Result<Isolation, String> {
    let names = Isolation::ALL.map(Isolation::name).join(", ");
    let found = Isolation::ALL.into_iter().find(|level| level.name() == name);
    found.ok_or_else(|| format!("it must be one of {names}"))
}

/// Generates a history, and returns it as text.
pub(super) fn make(options: &Options) -> Result<String, Problem> {
    let size = |count: u32| count as usize;
    let shape = Shape {
        processes: size(options.processes),
        operations: size(options.operations),
        pending_percent: options.pending.into(),
        failed_percent: options.failed.into(),
    };

    let mut rng = Rng(options.seed);
    let (mut recording, kind) = match options.model {
        GeneratedModel::Objects(kind) => {
            let default_keys =
                if kind == ObjectKind::MultiRegister { DEFAULT_MULTI_REGISTER_KEYS } else { 1 };
            let keys = size(options.keys.unwrap_or(default_keys));

            // Histories with equal values are expensive to check for these objects.
            let is_container =
                matches!(kind, ObjectKind::Queue | ObjectKind::UnorderedQueue | ObjectKind::Stack);
            let values =
                size(options.values.unwrap_or(if is_container { UNIQUE_VALUES } else { DEFAULT_VALUES }));
            (objects(Objects { kind, keys, values }, &mut rng, shape), kind)
        }
        GeneratedModel::Transactions(kind) => {
            let isolation = options.level;
            let length = size(options.length);
            let keys = size(options.keys.unwrap_or(DEFAULT_TRANSACTION_KEYS));
            let recording = transactions(Transactions { kind, isolation, keys, length }, &mut rng, shape);
            // `--bad` corrupts a read of a transaction like a read of a multi-register.
            (recording, ObjectKind::MultiRegister)
        }
    };

    if options.bad {
        let line = plant(&mut recording, kind, &mut rng).ok_or_else(|| {
            Problem::new("no operation can get a wrong result").hint("ask for more --operations")
        })?;
        if options.format == FormatName::Native {
            terminal::eprint(format_args!("the impossible result is in line {line}"));
        }
    }

    let Some(format) = options.format.format() else {
        return Err(Problem::new("--format needs a specific format, not auto"));
    };
    if format.is_of_sessions() {
        recording.header.order = Order::Sessions;
    }
    if options.format == FormatName::PorcupineKv {
        as_porcupine(&mut recording);
    }
    serialize(&recording, format)
}

/// Adapts a history to Porcupine's store, in which a missing key reads as "". A deletion becomes a put of "".
fn as_porcupine(recording: &mut Recording) {
    for entry in &mut recording.entries {
        let is_deletion = entry.f == "delete";
        let reads_missing_key = entry.f == "get" && entry.kind == Kind::Ok && entry.value == Value::Nil;
        if is_deletion || reads_missing_key {
            entry.value = Value::Text(String::new());
        }
        if is_deletion {
            "put".clone_into(&mut entry.f);
        }
    }
}

fn serialize(recording: &Recording, format: Format) -> Result<String, Problem> {
    let text = recording.write(format);
    text.map_err(|error| {
        Problem::new(error).hint("native can hold every history, and edn all except sessions")
    })
}
