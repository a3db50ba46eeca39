//! The client of a node on UDP. It reads commands from standard input, and prints one line for each.

use std::{
    collections::BTreeMap,
    io::{self, BufRead as _, Read as _, Write as _},
    sync::mpsc::{Receiver, SyncSender},
};

use super::{
    message::{Command, Outcome, Values, Write},
    udp::Arrival,
};

const LINE_BYTES_MAX: usize = 256;

pub(super) fn run(node: &SyncSender<Arrival>, outcomes: &Receiver<Outcome>) -> io::Result<()> {
    // A put replaces the values that this console has last printed for its key.
    let mut printed: BTreeMap<String, Values> = BTreeMap::new();

    while let Some(line) = read_line()? {
        let (key, value) = match parse(&line) {
            Ok(parsed) => parsed,
            Err(error) => {
                writeln!(io::stdout(), "error: {error}")?;
                continue;
            }
        };

        let caveat = if value.is_some() { "; the put may still take effect" } else { "" };
        let context = printed.get(&key).map_or_default(Values::context);
        let command = match value {
            Some(value) => Command::Put { key: key.clone(), write: Write { value, context } },
            None => Command::Get { key: key.clone() },
        };
        node.send(Arrival::Command(command)).map_err(|_| io::Error::other("the node has stopped"))?;

        match outcomes.recv().map_err(io::Error::other)? {
            Outcome::Values(values) => {
                writeln!(io::stdout(), "{:?}", values.values().collect::<Vec<_>>())?;
                printed.insert(key, values);
            }
            Outcome::CatchingUp => writeln!(io::stdout(), "error: this node is still fetching its keys")?,
            Outcome::Timeout | Outcome::PeersChanged => {
                writeln!(io::stdout(), "error: fewer than two nodes have responded{caveat}")?;
            }
        }
    }
    Ok(())
}

/// Reads the next line, but keeps only enough of it to see that it is too long.
fn read_line() -> io::Result<Option<Vec<u8>>> {
    let mut input = io::stdin().lock();
    let mut line = Vec::new();
    if input.by_ref().take(LINE_BYTES_MAX as u64 + 1).read_until(b'\n', &mut line)? == 0 {
        return Ok(None);
    }

    if line.ends_with(b"\n") {
        line.pop();
    } else if line.len() > LINE_BYTES_MAX {
        input.skip_until(b'\n')?;
    }
    Ok(Some(line))
}

/// Returns the key, and the value of a put.
fn parse(line: &[u8]) -> Result<(String, Option<String>), String> {
    if line.len() > LINE_BYTES_MAX {
        return Err(format!("a line has at most {LINE_BYTES_MAX} bytes"));
    }

    let line = std::str::from_utf8(line).map_err(|_| "a line must be UTF-8")?;
    let line = line.trim_start_matches('\u{feff}'); // some editors begin a file with a byte order mark
    match line.split_whitespace().collect::<Vec<_>>()[..] {
        ["get", key] => Ok((key.to_owned(), None)),
        ["put", key, ref words @ ..] if !words.is_empty() => Ok((key.to_owned(), Some(words.join(" ")))),
        _ => Err("the commands are `get KEY` and `put KEY VALUE`".to_owned()),
    }
}
