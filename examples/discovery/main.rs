//! A replicated map on Raft, whose members are found by gossip. `machine/docs/combining.md` has commands to
//! try, a map of the files, and the reasons for their rules.
//!
//! Peers are not authenticated, so it accepts only loopback addresses. One rule of the checklist in
//! `machine/docs/driving.md` is up to you: snapshots of the map must be quick.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "it responds on the terminal")]
#![allow(clippy::wildcard_enum_match_arm, reason = "the other events are for information")]
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "a driver has a clock and threads")]

pub(crate) mod cluster;
mod console;
mod driver;
mod log;
pub(crate) mod map;
pub(crate) mod recipe;
mod start;
pub(crate) mod status;
mod tcp;
mod udp;

use std::{net::SocketAddr, path::PathBuf, process::ExitCode};

use clap::Parser;
use quorate_machine::NodeId;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// A node of a replicated map. It does not authenticate its peers, so it accepts only loopback addresses.
#[derive(Parser)]
#[command(name = "discovery", after_help = console::COMMANDS)]
struct Options {
    /// This node's id, such as 1
    id: NodeId,
    /// The IP address and port at which other nodes reach this one, by UDP and TCP
    #[arg(value_parser = parse_address)]
    address: SocketAddr,
    /// The data directory
    directory: PathBuf,
    /// The addresses of some nodes, of which at least one runs
    #[arg(long, num_args = 1.., value_parser = parse_address)]
    seeds: Vec<SocketAddr>,
    /// Create a new cluster. Use this once, on one node
    #[arg(long)]
    bootstrap: bool,
}

pub(crate) fn main() -> ExitCode {
    let Err(error) = start::run(&Options::parse()) else { return ExitCode::SUCCESS };
    eprintln!("error: {error}");
    ExitCode::FAILURE
}

fn parse_address(text: &str) -> std::result::Result<SocketAddr, &'static str> {
    let address = match text.parse::<SocketAddr>() {
        Ok(address) if !address.ip().is_unspecified() && address.port() != 0 => address,
        _ => return Err("expected an address that other nodes can reach, such as 127.0.0.1:7001"),
    };
    if !address.ip().is_loopback() {
        return Err("it is not a loopback address, and peers are not authenticated");
    }
    Ok(address)
}
