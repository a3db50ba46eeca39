//! `quorate restore`: loads a dump into an empty store.

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
};

use clap::Args;
use quorate_kv::dump::DumpError;

use crate::{
    connection::Access,
    dump,
    platform::shell_word,
    problem::Problem,
    terminal::{self, format_count},
    units,
};

const EXAMPLES: &str = "\
Examples:
  quorate restore store.quorate                      into the store of `quorate cluster`
  quorate restore store.quorate --client 8001        into the store of this node
  gunzip -c store.gz | quorate restore -             from standard input

The whole file is checked before anything is written. The store must be empty. Stop its clients until the \
restore is complete.";

/// Restore a backup into an empty store
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Options {
    /// File from `quorate dump`, or - for standard input
    file: PathBuf,
    /// Client address of a node
    #[arg(long, value_name = "ADDRESS", value_parser = units::reachable, default_value = "127.0.0.1:7001")]
    client: String,
    #[command(flatten)]
    access: Access,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode, Problem> {
    let Options { file, client, access } = &options;
    let file = if file.as_os_str() == "-" { Path::new("/dev/stdin") } else { file };
    let summary = quorate_kv::dump::restore(dump::server(client, access)?, file)
        .await
        .map_err(|error| explain(&error, client, access))?;
    let keys = format_count(summary.keys);
    let bytes = format_count(summary.bytes);
    terminal::print(format_args!(
        "{keys} keys ({bytes} bytes of keys and values) are restored from {}",
        file.display()
    ));
    Ok(ExitCode::SUCCESS)
}

fn explain(error: &DumpError, client: &str, access: &Access) -> Problem {
    let problem = dump::explain(error);
    if !matches!(error, DumpError::NotEmpty { .. }) {
        return problem;
    }

    let command = dump_command(client, access);
    problem.hint(format!(
        "nothing was restored. These keys may be acknowledged writes: stop all clients, save the keys with `{command}`, \
         and restore into a new cluster"
    ))
}

/// The command that dumps the same store.
fn dump_command(client: &str, access: &Access) -> String {
    let mut words = vec![format!("quorate dump NEW-FILE --client {}", shell_word(client))];
    if let Some(file) = &access.authority {
        words.push(format!("--authority {}", shell_word(&file.to_string_lossy())));
    }
    if let Some(file) = &access.password_file {
        words.push(format!("--password-file {}", shell_word(&file.to_string_lossy())));
    }
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::{Access, dump_command, shell_word};

    #[test]
    fn the_advised_dump_has_the_credentials_of_the_restore() {
        let access = Access { authority: Some("ca.crt".into()), password_file: Some("my password".into()) };
        assert_eq!(
            dump_command("10.0.0.1:7001", &access),
            format!(
                "quorate dump NEW-FILE --client 10.0.0.1:7001 --authority ca.crt --password-file {}",
                shell_word("my password")
            )
        );
    }
}
