use core::fmt::Write as _;

use bytes::Bytes;
use thiserror::Error;

/// Why a command was rejected. It had no effect. `Display` writes the Redis error line.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum CommandError {
    /// The command is unknown.
    #[error("ERR unknown command '{name}', with args beginning with: {arguments}")]
    Unknown {
        /// The beginning of its name.
        name: String,
        /// The beginning of its arguments, each in quotes.
        arguments: String,
    },
    /// The subcommand is unknown.
    #[error("ERR unknown subcommand '{name}'. Try {command} HELP.")]
    UnknownSubcommand {
        /// The command.
        command: &'static str,
        /// The beginning of the subcommand's name.
        name: String,
    },
    /// Too few or too many arguments.
    #[error("ERR wrong number of arguments for '{command}' command")]
    Arity {
        /// The command.
        command: &'static str,
    },
    /// The arguments contradict each other or the syntax.
    #[error("ERR syntax error")]
    Syntax,
    /// Not a signed 64-bit integer.
    #[error("ERR value is not an integer or out of range")]
    NotAnInteger,
    /// The smallest integer cannot be negated.
    #[error("ERR decrement would overflow")]
    DecrementOverflow,
    /// An impossible duration or time.
    #[error("ERR invalid expire time in '{command}' command")]
    InvalidExpireTime {
        /// The command.
        command: &'static str,
    },
    /// EXPIRE has conditions on the current expiry that exclude each other.
    #[error("ERR NX and XX, GT or LT options at the same time are not compatible")]
    ExpirePresence,
    /// EXPIRE has both GT and LT.
    #[error("ERR GT and LT options at the same time are not compatible")]
    ExpireDirection,
    /// An unknown option of EXPIRE.
    #[error("ERR Unsupported option {option}")]
    UnsupportedOption {
        /// The option.
        option: String,
    },
    /// An invalid SCAN cursor.
    #[error("ERR invalid cursor")]
    InvalidCursor,
    /// Only database 0 exists.
    #[error("ERR DB index is out of range")]
    NoSuchDatabase,
    /// Not version 2 or 3 of RESP.
    #[error("NOPROTO unsupported protocol version")]
    UnsupportedProtocol,
    /// The protocol version is not a number.
    #[error("ERR Protocol version is not an integer or out of range")]
    ProtocolNotAnInteger,
    /// An unknown option of HELLO.
    #[error("ERR Syntax error in HELLO option '{option}'")]
    HelloOption {
        /// The option.
        option: String,
    },
    /// A client's name has a space or another character that would break lists of clients.
    #[error("ERR Client names cannot contain spaces, newlines or special characters.")]
    ClientName,
    /// An unknown attribute of CLIENT SETINFO.
    #[error("ERR Unrecognized option '{option}'")]
    ClientInfo {
        /// The attribute.
        option: String,
    },
    /// EXEC or DISCARD, but no transaction has begun.
    #[error("ERR {command} without MULTI")]
    WithoutMulti {
        /// The command.
        command: &'static str,
    },
    /// The password is wrong, or the user is not `default`.
    #[error("WRONGPASS invalid username-password pair or user is disabled.")]
    WrongPassword,
    /// AUTH without a user, on a server without a password.
    #[error(
        "ERR AUTH <password> called without any password configured for the default user. \
         Are you sure your configuration is correct?"
    )]
    NoPassword,
    /// An invalid session token for QUORATE.SEEN.
    #[error("ERR invalid session token; use one that QUORATE.SEEN has returned")]
    Token,
    /// The pattern is too long. The time to match grows with its length, and all other commands wait.
    #[error("ERR a pattern has at most {max} bytes")]
    PatternTooLong {
        /// The longest pattern.
        max: usize,
    },
    /// The command is a compare-and-set. That takes several steps, which only a server can execute.
    #[error("ERR a command that compares values cannot be part of a transaction")]
    Conditional,
    /// The store runs no scripts.
    #[error(
        "ERR scripts are not supported, except the locks of redis-py, redlock and redsync. Release a lock with DELEX key IFEQ value, \
         renew it with SET key value IFEQ value PX milliseconds, and use WATCH, MULTI and EXEC for other scripts"
    )]
    Script,
    /// EVALSHA names an unknown script. Client libraries then send its text.
    #[error("NOSCRIPT No matching script. Please use EVAL.")]
    NoScript,
}

/// The length at which a client's text is cut in an error line.
pub(super) const SHOWN_BYTES_MAX: usize = 128;

pub(super) fn unknown_command(name: &Bytes, rest: &[Bytes]) -> CommandError {
    let mut arguments = String::new();
    for argument in rest {
        if arguments.len() >= SHOWN_BYTES_MAX {
            break;
        }
        let room = SHOWN_BYTES_MAX - arguments.len();
        // Writing to a string cannot fail.
        let _ = write!(arguments, "'{}' ", shown(argument, room));
    }

    CommandError::Unknown { name: shown(name, SHOWN_BYTES_MAX), arguments }
}

/// The beginning of a client's text, without characters that would break the error line.
pub(super) fn shown(text: &[u8], bytes_max: usize) -> String {
    let text = &text[..text.len().min(bytes_max)];
    String::from_utf8_lossy(text).replace(['\r', '\n'], " ")
}
