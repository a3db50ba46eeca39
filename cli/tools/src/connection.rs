//! A client's connection to one node.

use std::{
    fmt::{self, Display},
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use clap::Args;
use quorate_tls::{Client, Stream, dial, text::Passwords};
use respite::{RespConfig, RespError, RespReader, RespWriter};
use tokio::{
    io::{BufWriter, ReadHalf, WriteHalf, split},
    time::timeout,
};

use crate::{problem::Problem, reply::Reply, terminal, text};

/// The nodes of `quorate cluster`.
pub const DEFAULT_CLIENTS: [&str; 3] = ["127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"];

/// The first byte of a TLS alert.
const TLS_ALERT: u8 = 0x15;

/// Credentials for remote nodes
#[derive(Clone, Debug, Default, Args)]
#[command(next_help_heading = "Access")]
pub struct Access {
    /// Connect with TLS, and trust the certificate authority (CA) in this file (ca.crt); required beyond loopback
    #[arg(long, value_name = "FILE")]
    pub authority: Option<PathBuf>,
    /// File with the password, in its first line that is neither blank nor a `# comment`
    #[arg(long, value_name = "FILE")]
    pub password_file: Option<PathBuf>,
}

/// The credentials that the files of [`Access`] contain.
#[derive(Clone, Default)]
pub struct Credentials {
    pub tls: Option<Client>,
    pub password: Option<String>,
}

/// Omits the password.
impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials")
            .field("tls", &self.tls)
            .field("has_password", &self.password.is_some())
            .finish()
    }
}

impl Access {
    pub fn credentials(&self) -> Result<Credentials, Problem> {
        let tls = self.authority.as_deref().map(Client::open).transpose().map_err(Problem::new)?;
        Ok(Credentials { tls, password: self.password_file.as_deref().map(first_password).transpose()? })
    }
}

/// Reads the first password of a file. Nodes accept all passwords of their file, so a client can use the same
/// file.
fn first_password(file: &Path) -> Result<String, Problem> {
    let bytes = text::read_secret(file)?;
    let parsed = Passwords::parse(&bytes).map_err(|error| text::not_text(file, error))?;
    for warning in parsed.warnings {
        terminal::eprint(format_args!("warning: {}: {warning}", file.display()));
    }

    let first = parsed.passwords.into_iter().next();
    first.ok_or_else(|| Problem::new(format!("{} must have a line with the password", file.display())))
}

/// A connection that speaks RESP, the Redis protocol.
pub struct Connection {
    reader: RespReader<ReadHalf<Stream>>,
    writer: RespWriter<BufWriter<WriteHalf<Stream>>>,
    time_limit: Duration,
}

/// Why a call has no reply. The command may or may not have been executed.
#[derive(Debug)]
pub enum CallError {
    Connect(io::Error),
    Broken(RespError),
    /// The password, or another command before the first request, was rejected with this line.
    Rejected(String),
    /// The timeout has passed.
    TimedOut,
}

impl Display for CallError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Connect(error) => write!(f, "cannot connect: {}", without_error_number(error)),
            Self::Broken(RespError::IO(error)) => {
                write!(f, "connection lost: {}", without_error_number(error))
            }
            Self::Broken(RespError::EndOfInput) => f.write_str("connection lost: closed by the node"),
            Self::Broken(RespError::UnknownType(TLS_ALERT)) => {
                f.write_str("the node requires TLS; use --authority FILE")
            }
            Self::Broken(error) => write!(f, "connection lost: {error}"),
            Self::Rejected(line) => f.write_str(line),
            Self::TimedOut => f.write_str("timed out"),
        }
    }
}

impl Connection {
    /// Connects. This and each later call take at most `time_limit`.
    pub async fn open(
        address: &str,
        credentials: &Credentials,
        time_limit: Duration,
    ) -> Result<Self, CallError> {
        let stream = match timeout(time_limit, dial(address, credentials.tls.as_ref())).await {
            Ok(stream) => stream.map_err(CallError::Connect)?,
            Err(_) => return Err(CallError::TimedOut),
        };

        let (reader, writer) = split(stream);
        let reader = RespReader::new(reader, RespConfig::default());
        let mut connection = Self { reader, writer: RespWriter::new(BufWriter::new(writer)), time_limit };
        if let Some(password) = &credentials.password
            && let Reply::Error(line) = connection.call(&["AUTH", password]).await?
        {
            return Err(CallError::Rejected(line));
        }
        Ok(connection)
    }

    /// Connects to the first of these nodes that can be reached.
    pub async fn open_any(
        addresses: &[String],
        credentials: &Credentials,
        time_limit: Duration,
    ) -> Result<Self, Problem> {
        let mut errors = Vec::new();
        let mut hint = "is it running? `quorate cluster` starts one; --client ADDRESS says where it is";
        for address in addresses {
            let error = match Self::open(address, credentials, time_limit).await {
                Ok(connection) => return Ok(connection),
                Err(error) => error,
            };

            errors.push(format!("{address}: {error}"));
            if let CallError::Rejected(line) = error {
                hint = if line.contains("max number of clients") {
                    "close other clients, or raise --connections-max of `quorate serve`"
                } else {
                    "the node is running; check --password-file"
                };
            }
        }

        Err(Problem::new(format!("no node can be reached ({})", errors.join("; "))).hint(hint))
    }

    pub async fn call<W: AsRef<[u8]>>(&mut self, words: &[W]) -> Result<Reply, CallError> {
        self.call_within(self.time_limit, words).await
    }

    /// Like [`call`](Self::call), with another time limit.
    pub async fn call_within<W: AsRef<[u8]>>(
        &mut self,
        time_limit: Duration,
        words: &[W],
    ) -> Result<Reply, CallError> {
        let exchange = async {
            self.send(words).await?;
            self.receive().await
        };
        with_timeout(time_limit, exchange).await
    }

    /// Pipelines several commands, and passes each reply to `on_reply` when it arrives.
    pub async fn pipeline<W: AsRef<[u8]>>(
        &mut self,
        commands: &[Vec<W>],
        mut on_reply: impl FnMut(Reply),
    ) -> Result<(), CallError> {
        let time_limit = self.time_limit;
        let exchange = async {
            for words in commands {
                self.send(words).await?;
            }
            for _ in commands {
                on_reply(self.receive().await?);
            }
            Ok(())
        };
        with_timeout(time_limit, exchange).await
    }

    async fn send<W: AsRef<[u8]>>(&mut self, words: &[W]) -> Result<(), RespError> {
        self.writer.write_array(words.len()).await?;
        for word in words {
            self.writer.write_blob_string(word.as_ref()).await?;
        }
        Ok(())
    }

    async fn receive(&mut self) -> Result<Reply, RespError> {
        self.writer.flush().await?;
        Reply::read(&mut self.reader).await
    }
}

async fn with_timeout<T>(
    time_limit: Duration,
    exchange: impl Future<Output = Result<T, RespError>>,
) -> Result<T, CallError> {
    match timeout(time_limit, exchange).await {
        Ok(result) => result.map_err(CallError::Broken),
        Err(_) => Err(CallError::TimedOut),
    }
}

/// Describes an error in lower case, without the error number of the operating system.
fn without_error_number(error: &io::Error) -> String {
    // The most common error gets the same text everywhere. On Windows it is a long sentence.
    if error.kind() == io::ErrorKind::ConnectionRefused {
        return error.kind().to_string();
    }
    let text = error.to_string();
    text.split(" (os error").next().unwrap_or_default().to_ascii_lowercase()
}

#[cfg(test)]
mod tests {
    use std::io::{Error, ErrorKind};

    use super::Credentials;

    #[test]
    fn debug_output_omits_the_password() {
        let credentials = Credentials { tls: None, password: Some("swordfish".into()) };
        assert_eq!(format!("{credentials:?}"), "Credentials { tls: None, has_password: true }");
    }

    #[test]
    fn a_refused_connection_has_the_same_text_on_every_system() {
        let windows = "No connection could be made because the target machine actively refused it.";
        assert_eq!(
            super::without_error_number(&Error::new(ErrorKind::ConnectionRefused, windows)),
            "connection refused"
        );
    }
}
