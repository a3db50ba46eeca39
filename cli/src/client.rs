//! `quorate client`: one command, or a prompt.

use std::{
    io::{self, IsTerminal as _, Write as _},
    process::ExitCode,
    time::Duration,
};

use clap::Args;
use quorate_kv::server::inline::{self, Quotes};
use tokio::runtime::Runtime;

use crate::{
    connection::{Access, CallError, Connection, Credentials, DEFAULT_CLIENTS},
    display,
    problem::Problem,
    reply::Reply,
    terminal, text, units,
};

const EXAMPLES: &str = "\
Examples:
  quorate client SET greeting hello                  one command, to any node
  quorate client --client 7002 GET greeting          to this node
  quorate client                                     a prompt; `exit` or Ctrl-D ends it
  quorate client < commands.txt                      a command on each line

Replies look like those of redis-cli: quoted on a terminal, plain in a pipe. The exit code is 1 if a reply is an error. \
An error that begins with UNKNOWN means that the write may or may not have happened.";

/// Send a command to the store, or start an interactive prompt
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Options {
    /// Client address of a node; if repeated, the first reachable one is used
    #[arg(long = "client", value_name = "ADDRESS", value_parser = units::reachable, default_values = DEFAULT_CLIENTS)]
    clients: Vec<String>,
    /// Timeout for a connection or a reply
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = units::duration)]
    timeout: Duration,
    #[command(flatten)]
    access: Access,
    /// The command and its arguments; omit it for a prompt
    #[arg(trailing_var_arg = true, value_name = "COMMAND")]
    command: Vec<String>,
}

pub(crate) fn run(options: &Options) -> Result<ExitCode, Problem> {
    let credentials = options.access.credentials()?;
    let mut session = Session { runtime: crate::runtime()?, connection: None, credentials, options };
    if options.command.is_empty() {
        return prompt(&mut session);
    }
    let reply = session.call(&options.command)?;
    show(&reply);
    Ok(exit_code(reply.is_error()))
}

/// A blocking client that connects on demand.
struct Session<'a> {
    runtime: Runtime,
    connection: Option<Connection>,
    credentials: Credentials,
    options: &'a Options,
}

impl Session<'_> {
    /// Sends a command, over a new connection if there is none or the last one broke.
    fn call<W: AsRef<[u8]>>(&mut self, command: &[W]) -> Result<Reply, Problem> {
        let Options { clients, timeout, .. } = self.options;
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.runtime.block_on(Connection::open_any(clients, &self.credentials, *timeout))?,
        };
        let reply = self.runtime.block_on(connection.call(command)).map_err(connection_lost)?;
        self.connection = Some(connection);
        Ok(reply)
    }
}

fn connection_lost(error: CallError) -> Problem {
    Problem::new(error).hint(
        "if the command was a write, it may or may not have happened, and it can still take effect after a later read",
    )
}

/// Executes the commands on standard input. A failed command affects the exit code only in a script.
fn prompt(session: &mut Session<'_>) -> Result<ExitCode, Problem> {
    let interactive = io::stdin().is_terminal() && io::stdout().is_terminal();
    let mut failed = false;
    let mut lines = text::input_lines();
    loop {
        if interactive {
            let _ = write!(io::stdout(), "quorate> ").and_then(|()| io::stdout().flush());
        }

        let line = match lines.next() {
            Some(Ok(line)) => line,
            Some(Err(problem)) if interactive => {
                terminal::eprint(problem);
                continue;
            }
            Some(Err(problem)) => return Err(problem),
            None => return Ok(exit_code(failed && !interactive)),
        };

        let command = match inline::split(line.as_bytes(), Quotes::AroundWords) {
            Ok(command) => command,
            Err(error) => {
                terminal::eprint(format_args!("error: {error}"));
                failed = true;
                continue;
            }
        };

        match command.first().map(|word| word.to_ascii_lowercase()).as_deref() {
            None => {}
            Some(b"exit" | b"quit") => return Ok(exit_code(failed && !interactive)),
            Some(_) => match session.call(&command) {
                Ok(reply) => {
                    show(&reply);
                    failed |= reply.is_error();
                }
                Err(problem) if interactive => terminal::eprint(problem),
                Err(problem) => return Err(problem),
            },
        }
    }
}

fn show(reply: &Reply) {
    let mut stdout = io::stdout();
    if stdout.is_terminal() {
        terminal::print(display::readable(reply));
    } else {
        let mut bytes = display::raw(reply);
        bytes.push(b'\n');
        // Ignore errors: the reader of a pipe may have gone.
        let _ = stdout.write_all(&bytes).and_then(|()| stdout.flush());
    }
}

fn exit_code(failed: bool) -> ExitCode {
    if failed { ExitCode::FAILURE } else { ExitCode::SUCCESS }
}
