//! Checks that an engine stores what is written. The measured puts all write the same value, so their replies
//! cannot show that.

use std::net::SocketAddr;

use crate::{Problem, client::Client, engine::Engine};

const KEYS: usize = 10;

/// Writes and overwrites some keys on the last server. Fails unless every server then returns the new values.
pub(crate) async fn read_back(engine: Engine, servers: &[SocketAddr]) -> Result<(), Problem> {
    let mut clients = Vec::new();
    for server in servers {
        clients.push(Client::connect(engine, *server).await?);
    }

    for version in [1, 2] {
        for number in 0..KEYS {
            let key = format!("check-{number}");
            let value = format!("version {version} of {key}");
            clients.last_mut().ok_or("there is no server")?.put(&key, &value).await?;

            for client in &mut clients {
                if client.get(&key).await? != value.as_bytes() {
                    return Err(format!("a server has not returned {value}").into());
                }
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeMap, net::Ipv4Addr};

    use tokio::{
        io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
        net::TcpListener,
    };

    use super::{Client, Engine, Problem, SocketAddr, read_back};
    use crate::load::Workload;

    #[derive(Clone, Copy, PartialEq, Eq)]
    enum Overwrites {
        Applied,
        Ignored,
    }

    /// Starts a server for one connection, which understands SET and GET.
    async fn start_server(overwrites: Overwrites) -> SocketAddr {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(serve(listener, overwrites));
        address
    }

    async fn serve(listener: TcpListener, overwrites: Overwrites) -> Result<(), Problem> {
        let (reader, mut writer) = listener.accept().await?.0.into_split();
        let mut lines = BufReader::new(reader).lines();
        let mut values = BTreeMap::new();

        while let Some(header) = lines.next_line().await? {
            // Each word follows a line with its length.
            let mut words = Vec::new();
            for _ in 0..header[1..].parse::<usize>()? {
                lines.next_line().await?;
                words.extend(lines.next_line().await?);
            }

            let key = &words[1];
            let reply = if let Some(value) = words.get(2) {
                if overwrites == Overwrites::Applied || !values.contains_key(key) {
                    values.insert(key.clone(), value.clone());
                }
                "+OK\r\n".to_owned()
            } else {
                values.get(key).map_or_else(|| "$-1\r\n".to_owned(), |value| format!("+{value}\r\n"))
            };
            writer.write_all(reply.as_bytes()).await?;
        }
        Ok(())
    }

    #[tokio::test]
    async fn a_correct_server_passes() {
        let server = start_server(Overwrites::Applied).await;
        read_back(Engine::Redis, &[server]).await.unwrap();
    }

    #[tokio::test]
    async fn a_server_that_ignores_overwrites_is_rejected() {
        let server = start_server(Overwrites::Ignored).await;
        let error = read_back(Engine::Redis, &[server]).await.unwrap_err();
        assert_eq!(error.to_string(), "a server has not returned version 2 of check-0");
    }

    #[tokio::test]
    async fn servers_that_do_not_replicate_are_rejected() {
        let servers = [start_server(Overwrites::Applied).await, start_server(Overwrites::Applied).await];
        let error = read_back(Engine::Redis, &servers).await.unwrap_err();
        assert_eq!(error.to_string(), "a server has not returned version 1 of check-0");
    }

    #[tokio::test]
    async fn a_measured_get_that_finds_no_value_is_an_error() {
        let server = start_server(Overwrites::Applied).await;
        let mut client = Client::connect(Engine::Redis, server).await.unwrap();
        let error = client.call(Workload::Get, 0).await.unwrap_err();
        assert_eq!(error.to_string(), "wrong reply: -1");
    }
}
