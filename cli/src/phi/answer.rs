//! `quorate phi answer`: a server for `quorate phi ping`.

use std::{process::ExitCode, time::Duration};

use clap::Args;
use tokio::{
    net::{TcpListener, UdpSocket},
    signal, time,
};

use super::ping::{Target, target};
use crate::{problem::Problem, terminal};

/// Respond to `quorate phi ping` until Ctrl-C
#[derive(Debug, Args)]
pub(super) struct Options {
    /// tcp:HOST:PORT accepts and closes connections, udp:HOST:PORT echoes packets
    #[arg(value_name = "ADDRESS", value_parser = target)]
    target: Target,
}

pub(super) async fn run(options: &Options) -> Result<ExitCode, Problem> {
    let failed = |error| Problem::new(format!("{error}"));
    match options.target {
        Target::Tcp(address) => {
            let listener = TcpListener::bind(address).await.map_err(failed)?;
            terminal::print(format_args!("tcp:{} answers", listener.local_addr().map_err(failed)?));
            tokio::select! {
                () = accept(&listener) => {}
                _ = signal::ctrl_c() => {}
            }
        }
        Target::Udp(address) => {
            let socket = UdpSocket::bind(address).await.map_err(failed)?;
            terminal::print(format_args!("udp:{} answers", socket.local_addr().map_err(failed)?));
            tokio::select! {
                () = echo(&socket) => {}
                _ = signal::ctrl_c() => {}
            }
        }
    }

    Ok(ExitCode::SUCCESS)
}

/// The pause after an error.
const RETRY_DELAY: Duration = Duration::from_millis(10);

async fn accept(listener: &TcpListener) {
    loop {
        // Errors are ignored. To the prober, a failed connection is a lost heartbeat, and other errors, such as
        // too many open files, may be temporary.
        if listener.accept().await.is_err() {
            time::sleep(RETRY_DELAY).await;
        }
    }
}

/// Longer packets are cut, so that no reply is longer than its request.
const PACKET_MAX: usize = 64;

async fn echo(socket: &UdpSocket) {
    let mut bytes = [0; PACKET_MAX];
    loop {
        let Ok((len, from)) = socket.recv_from(&mut bytes).await else {
            time::sleep(RETRY_DELAY).await;
            continue;
        };
        let _ = socket.send_to(bytes.get(..len).unwrap_or_default(), from).await;
    }
}
