//! What a client may do before it has authenticated.

use bytes::Bytes;

use super::{members, password::Password};
use crate::{
    command::{self, CommandError, DEFAULT_USER},
    reply::Reply,
};

/// The error line for all commands that need the password first.
const PASSWORD_FIRST: &str = "NOAUTH Authentication required.";
const PASSWORD_BEFORE_HELLO: &str = "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO \
    AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time";

/// Whether one client has authenticated.
#[derive(Debug)]
pub(super) struct Access {
    /// Without one, every client may run every command.
    password: Option<Password>,
    granted: bool,
}

impl Access {
    pub(super) const fn new(password: Option<Password>) -> Self {
        Self { granted: password.is_none(), password }
    }

    pub(super) const fn is_granted(&self) -> bool {
        self.granted
    }

    /// Handles authentication. Returns the reply to AUTH, or the error for a command that must not run.
    /// Returns `None` if the command may proceed.
    pub(super) fn check(&mut self, words: &[Bytes]) -> Option<Reply> {
        let password = self.password.as_ref()?;
        if members::is_admin_command(words) {
            return self.reject_unless_granted(PASSWORD_FIRST);
        }

        // As in Redis, an unknown command or a wrong number of arguments is reported first.
        let spec = command::find(words.first()?)?;
        if !spec.arity.allows(words.len()) {
            return None;
        }

        match (spec.name, words.get(1..).unwrap_or_default()) {
            ("auth", [given]) => Some(authenticate(&mut self.granted, password, DEFAULT_USER, given)),
            ("auth", [user, given]) => Some(authenticate(&mut self.granted, password, user, given)),
            // Wrong arguments have their own errors, which need no authentication.
            ("auth" | "quit", _) => None,
            ("hello", _) if command::parse(words).is_err() => None,
            ("hello", rest) => {
                if let Some((user, given)) = credentials(rest) {
                    let reply = authenticate(&mut self.granted, password, user, given);
                    if reply != Reply::OK {
                        return Some(reply);
                    }
                }
                self.reject_unless_granted(PASSWORD_BEFORE_HELLO)
            }
            ("reset", _) => {
                self.granted = false;
                None
            }
            _ => self.reject_unless_granted(PASSWORD_FIRST),
        }
    }

    const fn reject_unless_granted(&self, line: &'static str) -> Option<Reply> {
        if self.granted { None } else { Some(Reply::error(line)) }
    }
}

fn authenticate(granted: &mut bool, password: &Password, user: &[u8], given: &[u8]) -> Reply {
    if user == DEFAULT_USER && password.accepts(given) {
        *granted = true;
        return Reply::OK;
    }
    Reply::Error(CommandError::WrongPassword.to_string().into())
}

/// The name and password among the arguments of HELLO.
fn credentials(arguments: &[Bytes]) -> Option<(&Bytes, &Bytes)> {
    let mut options = arguments.get(1..)?;
    let mut found = None;
    loop {
        options = match options {
            [option, user, given, more @ ..] if option.eq_ignore_ascii_case(b"AUTH") => {
                found = Some((user, given));
                more
            }
            [_, _, more @ ..] => more, // SETNAME and the name
            _ => return found,
        };
    }
}
