use core::{fmt, str::FromStr};

use thiserror::Error;

/// The bounds of model checking: how often each kind of action may occur in one trace.
/// [`Display`](fmt::Display) prints a scope as text, and [`FromStr`] parses it.
///
/// ```
/// use quorate_sim::explore::Scope;
///
/// let scope: Scope = "nodes 3, wakes 2, crashes 1".parse()?;
/// assert_eq!((scope.nodes, scope.wakes, scope.crashes), (3, 2, 1));
/// assert_eq!(scope.to_string().parse::<Scope>()?, scope);
/// assert_eq!("nodes 3, crash 1".parse::<Scope>().unwrap_err().to_string(),
///     "unknown setting `crash`; expected one of nodes, commands, wakes, crashes, drops, \
///      duplicates, delays, seed, states");
/// # Ok::<(), quorate_sim::explore::ScopeError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Scope {
    /// The number of nodes (n1, n2, …), from 1 to 64.
    pub nodes: u8,
    /// How many commands clients submit. Each can go to any node.
    pub commands: u8,
    /// How many timers expire. Wakes that a state machine requests immediately do not count.
    pub wakes: u8,
    /// How many processes crash and restart from their disks.
    pub crashes: u8,
    /// How many messages are lost. Most scopes need none, because a message may also stay in flight forever:
    /// see [`explore`](super::explore).
    pub drops: u8,
    /// How many messages arrive and stay in flight, so that they can arrive again.
    pub duplicates: u8,
    /// How often a node may delay an immediate wake or a sync acknowledgement. `None` (`any` in text) means
    /// no limit.
    pub delays: Option<u8>,
    /// The seed for the subject's configuration and the machines' random numbers.
    pub seed: u64,
    /// How many states to visit before the search gives up.
    pub states: u32,
}

impl Default for Scope {
    /// Three nodes, one command, two wakes, one crash, any number of delays, and at most a million states.
    fn default() -> Self {
        Self {
            nodes: 3,
            commands: 1,
            wakes: 2,
            crashes: 1,
            drops: 0,
            duplicates: 0,
            delays: None,
            seed: 0,
            states: 1_000_000,
        }
    }
}

/// The text for no limit.
const ANY: &str = "any";

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { nodes, commands, wakes, crashes, drops, duplicates, delays, seed, states } = self;
        write!(f, "nodes {nodes}, commands {commands}, wakes {wakes}, crashes {crashes}, ")?;
        write!(f, "drops {drops}, duplicates {duplicates}, delays ")?;
        match delays {
            Some(delays) => write!(f, "{delays}")?,
            None => f.write_str(ANY)?,
        }
        write!(f, ", seed {seed}, states {states}")
    }
}

/// An error from parsing a [`Scope`].
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ScopeError {
    /// A setting is not a name followed by a number.
    #[error("expected a name and a number, as in `nodes 3`, found `{found}`")]
    Malformed {
        /// The text found instead.
        found: String,
    },
    /// There is no setting with this name.
    #[error(
        "unknown setting `{name}`; expected one of nodes, commands, wakes, crashes, drops, duplicates, delays, seed, states"
    )]
    Unknown {
        /// The name.
        name: String,
    },
    /// A name occurs twice.
    #[error("`{name}` is given twice")]
    Twice {
        /// The name.
        name: String,
    },
    /// The value of `delays` is neither a number nor `any`.
    #[error("`delays` must be a number from 0 to 255 or `any`, not `{found}`")]
    Delays {
        /// The text found instead.
        found: String,
    },
    /// The value is not a number, or is out of range.
    #[error("`{name}` must be a number from {least} to {most}, not `{found}`")]
    Number {
        /// The name of the setting.
        name: String,
        /// The smallest allowed value.
        least: u64,
        /// The largest allowed value.
        most: u64,
        /// The text found instead.
        found: String,
    },
}

impl FromStr for Scope {
    type Err = ScopeError;

    /// Parses the settings in any order. Missing ones take their value from [`Scope::default`].
    fn from_str(text: &str) -> Result<Self, ScopeError> {
        let mut scope = Self::default();
        let mut given = Vec::new();
        for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
            let words: Vec<_> = part.split_whitespace().collect();
            let &[name, number] = words.as_slice() else {
                return Err(ScopeError::Malformed { found: part.to_owned() });
            };
            if given.contains(&name) {
                return Err(ScopeError::Twice { name: name.to_owned() });
            }
            scope.set(name, number)?;
            given.push(name);
        }

        Ok(scope)
    }
}

impl Scope {
    /// The largest number of nodes.
    pub const NODES_MAX: u8 = 64;

    fn set(&mut self, name: &str, number: &str) -> Result<(), ScopeError> {
        match name {
            "nodes" => self.nodes = read(name, number, 1, Self::NODES_MAX)?,
            "commands" => self.commands = read(name, number, 0, u8::MAX)?,
            "wakes" => self.wakes = read(name, number, 0, u8::MAX)?,
            "crashes" => self.crashes = read(name, number, 0, u8::MAX)?,
            "drops" => self.drops = read(name, number, 0, u8::MAX)?,
            "duplicates" => self.duplicates = read(name, number, 0, u8::MAX)?,
            "delays" if number == ANY => self.delays = None,
            "delays" => {
                let delays = read(name, number, 0, u8::MAX);
                self.delays = Some(delays.map_err(|_| ScopeError::Delays { found: number.to_owned() })?);
            }
            "seed" => self.seed = read(name, number, 0, u64::MAX)?,
            "states" => self.states = read(name, number, 1, u32::MAX)?,
            _ => return Err(ScopeError::Unknown { name: name.to_owned() }),
        }
        Ok(())
    }
}

fn read<T: FromStr + PartialOrd + Into<u64>>(
    name: &str,
    found: &str,
    least: T,
    most: T,
) -> Result<T, ScopeError> {
    match found.parse::<T>() {
        Ok(number) if least <= number && number <= most => Ok(number),
        Ok(_) | Err(_) => Err(ScopeError::Number {
            name: name.to_owned(),
            least: least.into(),
            most: most.into(),
            found: found.to_owned(),
        }),
    }
}
