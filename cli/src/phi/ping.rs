//! `quorate phi ping`: sends requests to an address, and watches the replies.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    process::ExitCode,
    sync::Arc,
    time::Duration,
};

use clap::Args;
use quorate_machine::Time;
use quorate_phi_detector::Stamp;
use tokio::{
    net::{TcpStream, UdpSocket},
    signal,
    sync::mpsc::{self, Receiver, Sender},
    task, time,
};

use super::{
    clock::RunningClock,
    read::DetectorOptions,
    watch::{Event, Observer},
};
use crate::{problem::Problem, terminal, units};

/// Probe an address and report the suspicion level φ, until Ctrl-C
#[derive(Debug, Args)]
pub(super) struct Options {
    #[command(flatten)]
    detector: DetectorOptions,
    /// Number of probes [default: until Ctrl-C]
    #[arg(long, value_name = "N")]
    count: Option<u64>,
    /// tcp:HOST:PORT opens connections, udp:HOST:PORT sends packets and expects an echo
    #[arg(value_name = "ADDRESS", value_parser = target)]
    target: Target,
}

/// The protocol and the address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Target {
    Tcp(SocketAddr),
    Udp(SocketAddr),
}

pub(super) fn target(text: &str) -> Result<Target, String> {
    match text.split_once(':') {
        Some(("tcp", address)) => units::resolved(address).map(Target::Tcp),
        Some(("udp", address)) => units::resolved(address).map(Target::Udp),
        _ => Err("write an address as tcp:127.0.0.1:6379 or udp:127.0.0.1:9999".to_owned()),
    }
}

/// A timer that is later than this shows that this process was paused.
const LATENESS_MAX: Duration = Duration::from_millis(20);
/// The longest queue of replies. Further ones are dropped, as if the network had lost them.
const REPLIES_MAX: usize = 1024;

pub(super) async fn run(options: &Options) -> Result<ExitCode, Problem> {
    let mut observer = options.detector.observer()?;
    let interval = options.detector.parameters.interval();
    if interval.is_zero() {
        return Err(Problem::new("--interval must be greater than zero"));
    }

    let (reply_sender, mut replies) = mpsc::channel(REPLIES_MAX);
    let prober = Prober::start(options.target, reply_sender).await?;
    observe(options, &mut observer, interval, &prober, &mut replies).await;
    if observer.heartbeats == 0 {
        terminal::eprint("nothing answered");
        return Ok(ExitCode::FAILURE);
    }

    options.detector.print_summary(observer)?;
    Ok(ExitCode::SUCCESS)
}

/// Sends probes and passes the replies to the observer, until `--count` probes are sent or Ctrl-C is pressed.
async fn observe(
    options: &Options,
    observer: &mut Observer,
    interval: Duration,
    prober: &Prober,
    replies: &mut Receiver<u64>,
) {
    let mut clock = RunningClock::start();
    let mut next_probe = Time::ZERO;
    let mut probes_sent = 0;
    let interrupted = signal::ctrl_c();
    tokio::pin!(interrupted);

    loop {
        let due = observer.deadline().map_or(next_probe, |next_report| next_report.min(next_probe));
        let mut reply = None;
        let mut is_interrupted = false;
        tokio::select! {
            biased;
            _ = &mut interrupted => is_interrupted = true,
            Some(sequence) = replies.recv() => reply = Some(sequence),
            () = time::sleep_until(clock.instant(due)) => {}
        }

        let mut now = clock.now();
        if now.since(due) > LATENESS_MAX {
            if reply.is_none() {
                reply = reply_after_pause(replies).await;
            }
            clock.set_back(due);
            now = due;
            if reply.is_some() {
                // The delay of this reply is unknown.
                observer.excuse(now);
            }
        }

        let mut print_event = |event: Event| {
            options.detector.print_event(&Event { at: event.at + clock.paused(), ..event });
        };
        observer.advance_to(now, &mut print_event);
        if is_interrupted {
            return;
        }

        if let Some(sequence) = reply {
            observer.heartbeat(now, Some(Stamp { generation: 0, sequence }), &mut print_event);
        } else if next_probe <= now {
            if options.count == Some(probes_sent) {
                return;
            }
            probes_sent += 1;
            next_probe += interval;
            prober.probe(probes_sent, interval).await;
        }
    }
}

/// The first reply that arrived while this process was paused.
async fn reply_after_pause(replies: &mut Receiver<u64>) -> Option<u64> {
    // The runtime first polls the sockets, and then runs the tasks that read them.
    task::yield_now().await;
    task::yield_now().await;
    replies.try_recv().ok()
}

/// Sends probes, and reports each reply by the sequence number of its probe.
enum Prober {
    Tcp { to: SocketAddr, reply_sender: Sender<u64> },
    Udp { socket: Arc<UdpSocket> },
}

impl Prober {
    async fn start(target: Target, reply_sender: Sender<u64>) -> Result<Self, Problem> {
        match target {
            Target::Tcp(to) => Ok(Self::Tcp { to, reply_sender }),
            Target::Udp(to) => {
                let socket = connect_udp(to).await.map_err(|error| Problem::new(format!("{to}: {error}")))?;
                let socket = Arc::new(socket);
                tokio::spawn(receive_replies(socket.clone(), reply_sender));
                Ok(Self::Udp { socket })
            }
        }
    }

    /// Sends one probe. An error counts as a lost heartbeat.
    async fn probe(&self, sequence: u64, interval: Duration) {
        match self {
            Self::Tcp { to, reply_sender } => {
                let to = *to;
                let reply_sender = reply_sender.clone();
                tokio::spawn(async move {
                    let connected =
                        time::timeout(interval * CONNECT_TIMEOUT_INTERVALS, TcpStream::connect(to)).await;
                    if let Ok(Ok(_)) = connected {
                        let _ = reply_sender.try_send(sequence);
                    }
                });
            }
            Self::Udp { socket } => {
                let _ = socket.send(&packet(sequence)).await;
            }
        }
    }
}

/// The timeout of a connection, in intervals.
const CONNECT_TIMEOUT_INTERVALS: u32 = 10;

async fn connect_udp(to: SocketAddr) -> io::Result<UdpSocket> {
    let any_ip: IpAddr =
        if to.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind(SocketAddr::new(any_ip, 0)).await?;
    socket.connect(to).await?;
    Ok(socket)
}

async fn receive_replies(socket: Arc<UdpSocket>, reply_sender: Sender<u64>) {
    let mut bytes = [0; 64];
    loop {
        // An error means that nothing listens there, so it is not a heartbeat.
        let Ok(len) = socket.recv(&mut bytes).await else {
            time::sleep(Duration::from_millis(1)).await;
            continue;
        };
        if let Some(sequence) = bytes.get(..len).and_then(unpack) {
            let _ = reply_sender.try_send(sequence);
        }
    }
}

/// A UDP probe consists of these bytes and its sequence number.
const MAGIC: [u8; 8] = *b"quorate?";
const PACKET_BYTES: usize = MAGIC.len() + size_of::<u64>();

fn packet(sequence: u64) -> [u8; PACKET_BYTES] {
    let mut bytes = [0; PACKET_BYTES];
    let (magic, rest) = bytes.split_at_mut(MAGIC.len());
    magic.copy_from_slice(&MAGIC);
    rest.copy_from_slice(&sequence.to_be_bytes());
    bytes
}

/// Returns the sequence number of a probe, or `None` for any other packet.
fn unpack(bytes: &[u8]) -> Option<u64> {
    let sequence = bytes.strip_prefix(&MAGIC)?;
    sequence.try_into().ok().map(u64::from_be_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_probe_packets_are_unpacked() {
        assert_eq!(unpack(&packet(77)), Some(77));
        for other in [&b""[..], b"quorate?", b"quorate?1234567", b"quorate?123456789", b"somebody elses!!"] {
            assert_eq!(unpack(other), None);
        }
    }

    #[test]
    fn a_target_needs_a_protocol_and_an_address() {
        assert_eq!(target("tcp:127.0.0.1:80"), Ok(Target::Tcp(([127, 0, 0, 1], 80).into())));
        assert_eq!(target("udp:localhost:9"), Ok(Target::Udp(([127, 0, 0, 1], 9).into())));
        for wrong in ["", "127.0.0.1:80", "icmp:127.0.0.1", "tcp:", "tcp:a b:80"] {
            assert!(target(wrong).is_err(), "{wrong}");
        }
    }
}
