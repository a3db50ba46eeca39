//! Sends the same commands to a node and to a real Redis server, and compares the bytes of the replies.

use std::{
    path::Path,
    process::{Command, Stdio},
};

use quorate_sim::harness::Process;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader},
    net::UnixStream,
};

use crate::server::{connect, start};

#[tokio::test]
#[ignore = "needs Redis"]
async fn replies_are_those_of_redis() {
    let redis = Redis::start();
    let (node, _directory) = start(|_| {}).await;
    let mut differences = Vec::new();
    for greeting in ["HELLO 2", "HELLO 3"] {
        let mut ours = BufReader::new(connect(&node).await);
        let mut theirs = BufReader::new(redis.connect().await);
        for setup in [greeting, "FLUSHALL"] {
            ask(&mut ours, setup).await;
            ask(&mut theirs, setup).await;
        }

        for line in include_str!("calls.txt").lines().filter(|line| !line.starts_with('#')) {
            let ours = mask_ttl(line, ask(&mut ours, line).await);
            let theirs = mask_ttl(line, ask(&mut theirs, line).await);
            if ours != theirs {
                differences.push(format!("{greeting}, {line}\n  ours:   {ours:?}\n  theirs: {theirs:?}"));
            }
        }
    }

    assert!(differences.is_empty(), "{} replies differ:\n{}", differences.len(), differences.join("\n"));
    node.stop().await.unwrap();
}

/// The rest of a key's time depends on when each server was asked.
fn mask_ttl(line: &str, reply: String) -> String {
    if line.starts_with("TTL") && !reply.starts_with(":-") { "some time".to_owned() } else { reply }
}

/// A server on a socket in a directory of its own. It ends with the test.
struct Redis {
    _process: Process,
    folder: tempfile::TempDir,
}

impl Redis {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut command = Command::new("redis-server");
        command.args(["--port", "0", "--save", "", "--unixsocket"]).arg(socket(folder.path()));
        Self { _process: Process::spawn(command.current_dir(&folder).stdout(Stdio::null())), folder }
    }

    /// Connects as soon as the server listens.
    async fn connect(&self) -> UnixStream {
        loop {
            if let Ok(stream) = UnixStream::connect(socket(self.folder.path())).await {
                return stream;
            }
            tokio::task::yield_now().await;
        }
    }
}

fn socket(folder: &Path) -> std::path::PathBuf {
    folder.join("redis.sock")
}

async fn ask<S: AsyncRead + AsyncWrite + Unpin>(server: &mut BufReader<S>, line: &str) -> String {
    server.write_all(format!("{line}\r\n").as_bytes()).await.unwrap();
    reply(server).await
}

/// The bytes of one reply.
async fn reply<S: AsyncRead + Unpin>(server: &mut BufReader<S>) -> String {
    let mut reply = String::new();
    let mut remaining_values = 1;
    while remaining_values > 0 {
        let mut line = String::new();
        server.read_line(&mut line).await.unwrap();
        let (kind, rest) = line.split_at_checked(1).unwrap_or_else(|| panic!("closed after {reply:?}"));
        let length = rest.trim_end().parse().unwrap_or(0_usize);
        remaining_values -= 1;
        reply.push_str(&line);

        match kind {
            "$" | "=" if !rest.starts_with('-') => {
                let mut bytes = vec![0; length + 2];
                server.read_exact(&mut bytes).await.unwrap();
                reply.push_str(&String::from_utf8_lossy(&bytes));
            }
            "*" | "~" => remaining_values += length,
            "%" => remaining_values += 2 * length,
            _ => {}
        }
    }

    reply
}
