//! A client for quorate and Redis.

use std::{io::Write as _, net::SocketAddr};

use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpStream,
};

use crate::{
    Problem,
    load::{VALUE, Workload, key_name},
};

#[derive(Debug)]
pub(crate) struct Client {
    stream: BufReader<TcpStream>,
    request: Vec<u8>,
    reply: Vec<u8>,
}

impl Client {
    pub(crate) async fn connect(address: SocketAddr) -> Result<Self, Problem> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(Self { stream: BufReader::new(stream), request: Vec::new(), reply: Vec::new() })
    }

    /// quorate reports its own id and that of its leader. Redis reports neither, so it counts as a leader.
    pub(crate) async fn is_leader(&mut self) -> Result<bool, Problem> {
        self.request.clear();
        self.request.extend_from_slice(b"INFO\r\n");
        self.stream.write_all(&self.request).await?;
        self.read_reply().await?;

        let info = String::from_utf8_lossy(&self.reply).into_owned();
        let field = |name: &str| info.lines().find_map(|line| line.strip_prefix(name));
        Ok(field("raft_leader:") == field("raft_id:"))
    }

    pub(crate) async fn call(&mut self, work: Workload, key: usize) -> Result<(), Problem> {
        self.request.clear();
        for position in 0..work.commands() {
            self.add_command(work.is_put(position), key + position)?;
        }
        self.stream.write_all(&self.request).await?;
        for position in 0..work.commands() {
            self.read_reply().await?;
            let expected = if work.is_put(position) { b"OK" } else { VALUE };
            if self.reply != expected {
                return Err(format!("wrong reply: {}", String::from_utf8_lossy(&self.reply)).into());
            }
        }
        Ok(())
    }

    /// Sends one command, and returns its reply.
    pub(crate) async fn command(&mut self, words: &[&str]) -> Result<Vec<u8>, Problem> {
        self.request.clear();
        write!(self.request, "*{}\r\n", words.len())?;
        for word in words {
            write!(self.request, "${}\r\n{word}\r\n", word.len())?;
        }

        self.stream.write_all(&self.request).await?;
        self.read_reply().await?;
        Ok(self.reply.clone())
    }

    fn add_command(&mut self, is_put: bool, key: usize) -> Result<(), Problem> {
        let key = key_name(key);
        let (words, name) = if is_put { (3, "SET") } else { (2, "GET") };
        write!(self.request, "*{words}\r\n$3\r\n{name}\r\n${}\r\n{key}\r\n", key.len())?;
        if is_put {
            write!(self.request, "${}\r\n", VALUE.len())?;
            self.request.extend_from_slice(VALUE);
            self.request.extend_from_slice(b"\r\n");
        }
        Ok(())
    }

    /// Reads a simple or bulk string into `reply`, without its type marker and line ending.
    async fn read_reply(&mut self) -> Result<(), Problem> {
        self.reply.clear();
        if self.stream.read_until(b'\n', &mut self.reply).await? == 0 {
            return Err("the server has closed the connection".into());
        }

        let line = core::str::from_utf8(&self.reply)?.trim_end();
        if line.starts_with('$') && line != "$-1" {
            // A bulk string is followed by CRLF.
            let length: usize = line[1..].parse()?;
            self.reply.resize(length + 2, 0);
            self.stream.read_exact(&mut self.reply).await?;
            self.reply.truncate(self.reply.len() - 2);
        } else {
            self.reply.truncate(line.len());
            self.reply.drain(..1);
        }
        Ok(())
    }
}
