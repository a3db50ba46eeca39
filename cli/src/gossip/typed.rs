//! Commands on standard input.

use std::{io::stdin, thread};

use quorate_group::{Error, Member};
use tokio::sync::mpsc;

use crate::{problem::Problem, terminal, words};

/// Executes line after line. Returns after `leave`, but not at the end of standard input.
pub(super) async fn carry_out(member: &Member, joins: bool) {
    let mut lines = lines();
    if joins {
        // Wait for a first peer, since a broadcast would otherwise reach no member. This fails only if the
        // member has stopped.
        let _ = member.watch().wait_for(|view| view.group.live > 0).await;
    }
    while let Some(line) = lines.recv().await {
        match Typed::parse(&line) {
            Ok(Some(Typed::Leave)) => return,
            Ok(Some(typed)) => {
                if let Err(error) = typed.carry_out(member).await {
                    terminal::remark(Problem::new(error));
                }
            }
            Ok(None) => {}
            Err(problem) => terminal::remark(problem),
        }
    }
    std::future::pending::<()>().await;
}

/// Reads lines in a thread of its own. A read of standard input cannot be cancelled, and the runtime would
/// wait for it.
fn lines() -> mpsc::Receiver<String> {
    let (line_in, lines) = mpsc::channel(1);
    thread::spawn(move || {
        for line in stdin().lines().map_while(Result::ok) {
            if line_in.blocking_send(line).is_err() {
                break;
            }
        }
    });
    lines
}

#[derive(Debug, PartialEq, Eq)]
enum Typed {
    Set(Vec<u8>, Vec<u8>),
    Unset(Vec<u8>),
    Tell(Vec<u8>),
    Leave,
}

impl Typed {
    /// Returns `None` for an empty line.
    fn parse(line: &str) -> Result<Option<Self>, Problem> {
        let mut words = words::split(line).map_err(Problem::new)?;
        let Some(command) = (!words.is_empty()).then(|| words.remove(0)) else { return Ok(None) };
        Ok(Some(match (&command[..], &mut words[..]) {
            (b"set", [key, value]) => Self::Set(std::mem::take(key), std::mem::take(value)),
            (b"unset", [key]) => Self::Unset(std::mem::take(key)),
            (b"tell", [_, ..]) => Self::Tell(words.join(&b' ')),
            (b"leave", []) => Self::Leave,
            _ => {
                return Err(Problem::new(format!("{line:?} is not a command"))
                    .hint("type set KEY VALUE, unset KEY, tell TEXT or leave"));
            }
        }))
    }

    async fn carry_out(self, member: &Member) -> Result<(), Error> {
        match self {
            Self::Set(key, value) => member.set(key, value).await,
            Self::Unset(key) => member.unset(key).await,
            Self::Tell(text) => member.tell(text).await,
            Self::Leave => member.leave().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Typed;

    #[test]
    fn lines_are_commands() {
        let typed = |line: &str| Typed::parse(line).unwrap();
        assert_eq!(
            typed("set motd \"all is well\""),
            Some(Typed::Set(b"motd".into(), b"all is well".into()))
        );
        assert_eq!(typed("unset motd"), Some(Typed::Unset(b"motd".into())));
        assert_eq!(typed("tell all of you"), Some(Typed::Tell(b"all of you".into())));
        assert_eq!((typed(" leave "), typed("")), (Some(Typed::Leave), None));
        for wrong in ["set motd", "set a b c", "unset", "tell", "leave now", "SET a b", "tell \"x"] {
            assert!(Typed::parse(wrong).is_err(), "{wrong}");
        }
    }
}
