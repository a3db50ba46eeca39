//! Reads the state of a node from its INFO reply.

use std::time::Duration;

use serde::Serialize;

use crate::{
    connection::{Connection, Credentials},
    reply::Reply,
};

/// The state of a node, as it reports it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct NodeInfo {
    pub(crate) node: u64,
    pub(crate) role: String,
    pub(crate) term: u64,
    pub(crate) leader: Option<u64>,
    /// The commit index, as far as the node knows.
    pub(crate) committed: u64,
    /// The index of the last entry that the node has applied.
    pub(crate) applied: u64,
    pub(crate) log_entries: u64,
    pub(crate) log_bytes: u64,
    pub(crate) keys: u64,
    /// The number of connected clients.
    pub(crate) clients: u64,
    pub(crate) uptime_seconds: u64,
    /// The process id.
    pub(crate) process: u64,
    pub(crate) disk_full: bool,
    pub(crate) catching_up: bool,
    pub(crate) first_index: u64,
    pub(crate) last_index: u64,
    pub(crate) snapshot_index: u64,
    pub(crate) waiting: Option<Waiting>,
}

/// What a node without a leader waits for, if the cause is a data directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Waiting {
    /// A label for programs, such as `replacement`.
    pub(crate) reason: String,
    /// A sentence that says what to do.
    pub(crate) message: String,
}

/// Sends INFO to a node, and parses the reply.
pub(crate) async fn ask(
    address: &str,
    credentials: &Credentials,
    timeout: Duration,
) -> Result<NodeInfo, String> {
    let mut connection =
        Connection::open(address, credentials, timeout).await.map_err(|error| error.to_string())?;
    ask_on(&mut connection).await
}

/// Like [`ask`], on an open connection.
pub(crate) async fn ask_on(connection: &mut Connection) -> Result<NodeInfo, String> {
    let reply = connection.call(&["INFO"]).await.map_err(|error| error.to_string())?;
    if let Reply::Error(line) = reply {
        return Err(line);
    }
    let text = reply.into_text().ok_or("it sent an unexpected reply to INFO")?;
    parse(&text).ok_or_else(|| "it is not a quorate node".to_owned())
}

fn parse(text: &str) -> Option<NodeInfo> {
    let field = |name: &str| {
        text.lines().find_map(|line| line.trim_end().strip_prefix(name)?.strip_prefix(':')).map(str::to_owned)
    };
    let number = |name: &str| field(name)?.parse::<u64>().ok();
    let waiting = field("raft_waiting").zip(field("raft_waiting_message"));
    Some(NodeInfo {
        node: number("raft_id")?,
        role: field("raft_role")?,
        term: number("raft_term")?,
        leader: number("raft_leader"),
        committed: number("raft_committed")?,
        applied: number("raft_applied")?,
        log_entries: number("raft_log_entries")?,
        log_bytes: number("log_bytes")?,
        keys: field("db0")
            .and_then(|db| db.strip_prefix("keys=")?.split(',').next()?.parse().ok())
            .unwrap_or(0),
        clients: number("connected_clients")?,
        uptime_seconds: number("uptime_in_seconds")?,
        process: number("process_id")?,
        disk_full: number("disk_full")? == 1,
        catching_up: number("raft_catching_up")? == 1,
        first_index: number("raft_first")?,
        last_index: number("raft_last")?,
        snapshot_index: number("raft_snapshot")?,
        waiting: waiting.map(|(reason, message)| Waiting { reason, message }),
    })
}

#[cfg(test)]
mod tests {
    use super::{NodeInfo, parse};

    #[test]
    fn info_fields_are_parsed_in_any_order() {
        let text = "# Server\r\nprocess_id:9\r\nuptime_in_seconds:7\r\nconnected_clients:2\r\nlog_bytes:100\r\n\
                    raft_id:3\r\nraft_role:leader\r\nraft_term:4\r\nraft_leader:none\r\nraft_committed:12\r\n\
                    raft_applied:11\r\nraft_log_entries:5\r\ndisk_full:0\r\nraft_catching_up:1\r\n\
                    raft_first:8\r\nraft_last:13\r\nraft_snapshot:10\r\ndb0:keys=6,expires=0,avg_ttl=0\r\n";
        let expected = NodeInfo {
            node: 3,
            role: "leader".into(),
            term: 4,
            leader: None,
            committed: 12,
            applied: 11,
            log_entries: 5,
            log_bytes: 100,
            keys: 6,
            clients: 2,
            uptime_seconds: 7,
            process: 9,
            disk_full: false,
            catching_up: true,
            first_index: 8,
            last_index: 13,
            snapshot_index: 10,
            waiting: None,
        };
        assert_eq!(parse(text), Some(expected));
        assert!(parse(&text.replace("disk_full:0", "disk_full:1")).unwrap().disk_full);
        assert_eq!(parse("redis_version:7.0.0\r\n"), None);
    }
}
