//! The replies to INFO and CONFIG GET.

use core::fmt::Write as _;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use quorate_raft::{Role, Status};

use super::{Shared, role::Replication};
use crate::{
    core::{Core, Counters, Waiting},
    glob,
    reply::Reply,
    store::Usage,
    wall_clock,
};

/// The version of Redis whose behaviour is copied.
pub(super) const REDIS_VERSION: &str = "7.0.0";

/// The state of a node at one moment.
struct NodeState {
    raft: Status,
    replication: Replication,
    committed: u64,
    applied: u64,
    is_catching_up: bool,
    waiting: Option<Waiting>,
    usage: Usage,
    log_time_ms: u64,
    memory_bytes_max: u64,
    is_disk_full: bool,
    outstanding: usize,
    counters: Counters,
}

/// The name of a section, and the function that writes it.
type Section = (&'static str, fn(&mut String, &Shared, &NodeState) -> core::fmt::Result);

const SECTIONS: [Section; 6] = [
    ("Server", server),
    ("Clients", clients),
    ("Memory", memory),
    ("Stats", stats),
    ("Replication", replication),
    ("Keyspace", keyspace),
];

/// INFO: the named sections, or all.
pub(super) async fn info(shared: &Shared, wanted: &[Bytes]) -> Reply {
    let Some(state) = NodeState::take(shared).await else { return stopped() };
    let is_named = |name: &str| wanted.iter().any(|wanted| wanted.eq_ignore_ascii_case(name.as_bytes()));
    let wants_all = wanted.is_empty() || is_named("all") || is_named("default") || is_named("everything");

    let mut text = String::new();
    for (name, section) in SECTIONS {
        if wants_all || is_named(name) {
            let gap = if text.is_empty() { "" } else { "\r\n" };
            // Writing to a string cannot fail.
            let _ = write!(text, "{gap}# {name}\r\n");
            let _ = section(&mut text, shared, &state);
        }
    }

    Reply::bulk(text)
}

/// CONFIG GET: the settings that match one of the patterns.
pub(super) async fn config(shared: &Shared, patterns: &[Bytes]) -> Reply {
    let Some(state) = NodeState::take(shared).await else { return stopped() };
    let settings = [
        ("appendfsync", "always".to_owned()),
        ("appendonly", "yes".to_owned()),
        ("bind", shared.address.ip().to_string()),
        ("databases", "1".to_owned()),
        ("maxclients", shared.limits.connections_max.to_string()),
        ("maxmemory", state.memory_bytes_max.to_string()),
        ("maxmemory-policy", "noeviction".to_owned()),
        ("port", shared.address.port().to_string()),
        ("proto-max-bulk-len", shared.limits.command_bytes_max.to_string()),
        ("save", String::new()),
        ("timeout", "0".to_owned()),
    ];
    let matches = |name: &str| {
        patterns.iter().any(|pattern| glob::matches(&pattern.to_ascii_lowercase(), name.as_bytes()))
    };
    let matching = settings.into_iter().filter(|(name, _)| matches(name));
    Reply::Map(matching.map(|(name, value)| (Reply::bulk(name), Reply::bulk(value))).collect())
}

impl NodeState {
    async fn take(shared: &Shared) -> Option<Self> {
        let known = shared.known.addresses.clone();
        let read = move |core: &Core, _: &super::Desk| Self {
            raft: core.raft().status(),
            replication: Replication::of(core, &known),
            committed: core.committed().0,
            applied: core.applied().0,
            is_catching_up: core.is_catching_up(),
            waiting: core.waiting(),
            usage: core.store().usage(),
            log_time_ms: core.store().log_time_ms(),
            memory_bytes_max: core.memory_bytes_max(),
            is_disk_full: core.is_disk_full(),
            outstanding: core.outstanding(),
            counters: core.counters(),
        };
        shared.handle.inspect(read).await.ok()
    }
}

fn stopped() -> Reply {
    Reply::error(super::STOPPED)
}

fn server(text: &mut String, shared: &Shared, _: &NodeState) -> core::fmt::Result {
    write!(text, "redis_version:{REDIS_VERSION}\r\nquorate_version:{}\r\n", env!("CARGO_PKG_VERSION"))?;
    write!(text, "redis_mode:standalone\r\nprocess_id:{}\r\n", std::process::id())?;
    write!(text, "tcp_port:{}\r\n", shared.address.port())?;
    write!(text, "server_time_usec:{}\r\n", wall_clock::since_epoch().as_micros())?;
    write!(text, "uptime_in_seconds:{}\r\n", shared.started.elapsed().as_secs())
}

fn clients(text: &mut String, shared: &Shared, state: &NodeState) -> core::fmt::Result {
    write!(text, "connected_clients:{}\r\n", shared.counters.connected.load(Ordering::Relaxed))?;
    write!(text, "maxclients:{}\r\n", shared.limits.connections_max)?;
    write!(text, "blocked_clients:{}\r\n", state.outstanding)
}

fn memory(text: &mut String, _: &Shared, state: &NodeState) -> core::fmt::Result {
    write!(text, "used_memory:{}\r\n", state.usage.bytes)?;
    write!(text, "maxmemory:{}\r\nmaxmemory_policy:noeviction\r\n", state.memory_bytes_max)?;
    write!(text, "disk_full:{}\r\n", u8::from(state.is_disk_full))?;
    write!(text, "log_bytes:{}\r\n", state.raft.log_bytes)
}

fn stats(text: &mut String, shared: &Shared, state: &NodeState) -> core::fmt::Result {
    let counters = &shared.counters;
    let core = &state.counters;
    write!(text, "total_connections_received:{}\r\n", counters.accepted.load(Ordering::Relaxed))?;
    write!(text, "rejected_connections:{}\r\n", counters.rejected.load(Ordering::Relaxed))?;
    write!(text, "total_commands_processed:{}\r\n", counters.commands.load(Ordering::Relaxed))?;
    write!(text, "applied_entries:{}\r\napplied_operations:{}\r\n", core.entries, core.operations)?;
    write!(text, "answered_queries:{}\r\nretried_commands:{}\r\n", core.queries, core.retries)?;
    write!(text, "snapshots_taken:{}\r\nsnapshots_restored:{}\r\n", core.compactions, core.restores)
}

fn replication(text: &mut String, _: &Shared, state: &NodeState) -> core::fmt::Result {
    let raft = &state.raft;
    state.replication.describe(text)?;
    let role = match raft.role {
        Role::Follower => "follower",
        Role::PreCandidate => "pre-candidate",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
    };

    write!(text, "raft_id:{}\r\nraft_role:{role}\r\nraft_term:{}\r\n", raft.id.0, raft.term.0)?;
    write!(text, "raft_leader:{}\r\n", raft.leader.map_or_else(|| "none".to_owned(), |id| id.0.to_string()))?;
    if let Some(waiting) = state.waiting {
        write!(text, "raft_waiting:{}\r\nraft_waiting_message:{waiting}\r\n", waiting.label())?;
    }
    write!(text, "raft_committed:{}\r\nraft_applied:{}\r\n", state.committed, state.applied)?;
    write!(text, "raft_catching_up:{}\r\n", u8::from(state.is_catching_up))?;
    write!(text, "raft_first:{}\r\nraft_last:{}\r\n", raft.first.0, raft.last.index.0)?;
    write!(text, "raft_durable:{}\r\nraft_snapshot:{}\r\n", raft.durable.0, raft.snapshot.index.0)?;
    write!(text, "raft_log_entries:{}\r\n", raft.last.index.next().distance_from(raft.first))
}

fn keyspace(text: &mut String, _: &Shared, state: &NodeState) -> core::fmt::Result {
    let Usage { keys, keys_with_end, .. } = state.usage;
    if keys > 0 {
        write!(text, "db0:keys={keys},expires={keys_with_end},avg_ttl=0\r\n")?;
    }
    write!(text, "log_time_ms:{}\r\n", state.log_time_ms)
}
