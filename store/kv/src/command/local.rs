//! Commands that a connection answers itself.
#![expect(clippy::unnecessary_wraps, reason = "the table of commands holds one type of parser")]

use bytes::Bytes;

use super::{
    CommandError, Request,
    docs::{self, Description},
    error::{SHOWN_BYTES_MAX, shown},
};
use crate::{number, reply::Reply};

type Parsed = Result<Request, CommandError>;

/// A command that a connection answers itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Local {
    /// A fixed reply.
    Answer(Reply),
    /// Describes commands.
    Describe(Description),
    /// The wall clock.
    Time,
    /// Information about this node: the named sections, or the default ones.
    Info(Vec<Bytes>),
    /// The settings whose names match one of these patterns.
    ConfigGet(Vec<Bytes>),
    /// Negotiates the protocol version.
    Hello(Hello),
    /// Sets the name of the connection.
    SetName(Bytes),
    /// Returns the name of the connection.
    GetName,
    /// Returns the id of the connection.
    Id,
    /// Resets the connection.
    Reset,
    /// Replies and closes the connection.
    Quit,
}

/// The arguments of HELLO.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hello {
    /// The protocol version for all following replies, 2 or 3.
    pub protocol: Option<u8>,
    /// A name for the connection.
    pub name: Option<Bytes>,
}

fn local(local: Local) -> Parsed {
    Ok(Request::Local(local))
}

fn answer(reply: Reply) -> Parsed {
    local(Local::Answer(reply))
}

pub(super) fn ping(rest: &[Bytes]) -> Parsed {
    match rest {
        [] => answer(Reply::Simple("PONG".into())),
        [message] => answer(Reply::Bulk(message.clone())),
        _ => Err(CommandError::Arity { command: "ping" }),
    }
}

pub(super) fn echo(rest: &[Bytes]) -> Parsed {
    answer(Reply::optional(rest.first().cloned()))
}

pub(super) fn select(rest: &[Bytes]) -> Parsed {
    match rest.first().and_then(|index| number::integer(index)) {
        Some(0) => answer(Reply::OK),
        Some(_) => Err(CommandError::NoSuchDatabase),
        None => Err(CommandError::NotAnInteger),
    }
}

pub(super) fn time(_: &[Bytes]) -> Parsed {
    local(Local::Time)
}

pub(super) fn info(rest: &[Bytes]) -> Parsed {
    local(Local::Info(rest.to_vec()))
}

pub(super) fn reset(_: &[Bytes]) -> Parsed {
    local(Local::Reset)
}

pub(super) fn quit(_: &[Bytes]) -> Parsed {
    local(Local::Quit)
}

/// Begins a transaction. The commands that follow belong to it, which only a connection can know.
pub(super) fn multi(_: &[Bytes]) -> Parsed {
    answer(Reply::OK)
}

/// Only a connection can watch keys.
pub(super) fn watch(_: &[Bytes]) -> Parsed {
    answer(Reply::OK)
}

pub(super) fn exec(_: &[Bytes]) -> Parsed {
    Err(CommandError::WithoutMulti { command: "EXEC" })
}

pub(super) fn discard(_: &[Bytes]) -> Parsed {
    Err(CommandError::WithoutMulti { command: "DISCARD" })
}

pub(super) fn config(rest: &[Bytes]) -> Parsed {
    match subcommand(rest) {
        (b"GET", []) => Err(CommandError::Arity { command: "config|get" }),
        (b"GET", patterns) => local(Local::ConfigGet(patterns.to_vec())),
        (b"HELP", _) => answer(help(
            "CONFIG",
            &[("GET <pattern>", "Return parameters matching the glob-like <pattern>.")],
        )),
        _ => Err(unknown("CONFIG", rest)),
    }
}

pub(super) fn command(rest: &[Bytes]) -> Parsed {
    if rest.is_empty() {
        return local(Local::Describe(Description::Info(Vec::new())));
    }

    match subcommand(rest) {
        (b"COUNT", []) => answer(docs::count()),
        (b"COUNT", _) => Err(CommandError::Arity { command: "command|count" }),
        (b"LIST", filter) => local(Local::Describe(Description::List(docs::pattern(filter)?))),
        (b"INFO", names) => local(Local::Describe(Description::Info(names.to_vec()))),
        (b"DOCS", names) => local(Local::Describe(Description::Docs(names.to_vec()))),
        (b"HELP", _) => answer(help("COMMAND", COMMAND_HELP)),
        _ => Err(unknown("COMMAND", rest)),
    }
}

pub(super) fn client(rest: &[Bytes]) -> Parsed {
    match subcommand(rest) {
        (b"SETNAME", [name]) => local(Local::SetName(client_name(name)?)),
        (b"SETNAME", _) => Err(CommandError::Arity { command: "client|setname" }),
        (b"GETNAME", []) => local(Local::GetName),
        (b"GETNAME", _) => Err(CommandError::Arity { command: "client|getname" }),
        (b"ID", []) => local(Local::Id),
        (b"ID", _) => Err(CommandError::Arity { command: "client|id" }),
        (b"SETINFO", [attribute, _]) => set_info(attribute),
        (b"SETINFO", _) => Err(CommandError::Arity { command: "client|setinfo" }),
        (b"HELP", _) => answer(help("CLIENT", CLIENT_HELP)),
        _ => Err(unknown("CLIENT", rest)),
    }
}

/// Client libraries send their name and version. They are ignored.
fn set_info(attribute: &Bytes) -> Parsed {
    match attribute.to_ascii_uppercase().as_slice() {
        b"LIB-NAME" | b"LIB-VER" => answer(Reply::OK),
        _ => Err(CommandError::ClientInfo { option: shown(attribute, SHOWN_BYTES_MAX) }),
    }
}

/// The only user.
pub(crate) const DEFAULT_USER: &[u8] = b"default";

/// Answers for a server without a password. It accepts any.
pub(super) fn auth(rest: &[Bytes]) -> Parsed {
    match rest {
        [_] => Err(CommandError::NoPassword),
        [user, _] if user == DEFAULT_USER => answer(Reply::OK),
        [_, _] => Err(CommandError::WrongPassword),
        _ => Err(CommandError::Syntax),
    }
}

pub(super) fn hello(rest: &[Bytes]) -> Parsed {
    let Some((version, mut options)) = rest.split_first() else {
        return local(Local::Hello(Hello::default()));
    };
    let protocol = match number::integer(version) {
        Some(2) => 2,
        Some(3) => 3,
        Some(_) => return Err(CommandError::UnsupportedProtocol),
        None => return Err(CommandError::ProtocolNotAnInteger),
    };

    let mut hello = Hello { protocol: Some(protocol), name: None };
    loop {
        options = match options {
            [] => return local(Local::Hello(hello)),
            // The password was checked already, if there is one.
            [option, user, _, more @ ..] if option.eq_ignore_ascii_case(b"AUTH") => {
                if user != DEFAULT_USER {
                    return Err(CommandError::WrongPassword);
                }
                more
            }
            [option, name, more @ ..] if option.eq_ignore_ascii_case(b"SETNAME") => {
                hello.name = Some(client_name(name)?);
                more
            }
            [option, ..] => return Err(CommandError::HelloOption { option: shown(option, SHOWN_BYTES_MAX) }),
        };
    }
}

fn client_name(name: &Bytes) -> Result<Bytes, CommandError> {
    let one_word = name.iter().all(|byte| (b'!'..=b'~').contains(byte));
    if one_word { Ok(name.clone()) } else { Err(CommandError::ClientName) }
}

/// The subcommand in upper case, and its arguments.
fn subcommand(rest: &[Bytes]) -> (&'static [u8], &[Bytes]) {
    const KNOWN: [&[u8]; 10] =
        [b"COUNT", b"DOCS", b"GET", b"GETNAME", b"HELP", b"ID", b"INFO", b"LIST", b"SETINFO", b"SETNAME"];
    let Some((name, arguments)) = rest.split_first() else { return (b"", rest) };
    let known = KNOWN.into_iter().find(|known| known.eq_ignore_ascii_case(name));
    (known.unwrap_or_default(), arguments)
}

fn unknown(command: &'static str, rest: &[Bytes]) -> CommandError {
    CommandError::UnknownSubcommand {
        command,
        name: rest.first().map_or_default(|name| shown(name, SHOWN_BYTES_MAX)),
    }
}

const COMMAND_HELP: &[(&str, &str)] = &[
    ("(no subcommand)", "Return details about all commands."),
    ("COUNT", "Return the total number of commands in this server."),
    ("LIST [FILTERBY (MODULE|ACLCAT|PATTERN) <value>]", "Return a list of all commands in this server."),
    ("INFO [<command-name> ...]", "Return details about commands."),
    ("DOCS [<command-name> ...]", "Return documentation details about commands."),
];

const CLIENT_HELP: &[(&str, &str)] = &[
    ("GETNAME", "Return the name of the current connection."),
    ("SETNAME <name>", "Assign the name <name> to the current connection."),
    ("ID", "Return the ID of the current connection."),
    ("SETINFO <option> <value>", "Accept client meta information: LIB-NAME or LIB-VER."),
];

fn help(command: &str, subcommands: &[(&str, &str)]) -> Reply {
    let line = |text: String| Reply::Simple(text.into());
    let mut lines = vec![line(format!("{command} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"))];
    for (usage, purpose) in subcommands {
        lines.extend([line((*usage).to_owned()), line(format!("    {purpose}"))]);
    }
    Reply::Array(lines)
}
