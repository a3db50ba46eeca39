//! The transport. A connection begins with a handshake, and then carries either Raft's messages to the node that
//! has accepted it, or a checkpoint from that node. Messages may be lost, because Raft retransmits.

use std::collections::BTreeMap;
use std::io::{self, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::{thread, time::Duration};

use quorate_raft::{Message, NodeId};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::driver::{Input, Transport};

/// The limit of Raft's messages.
pub(super) const FRAME_BYTES_MAX: usize = 1 << 20;
/// How many messages wait for one peer. Their entries share the memory of Raft's log.
const QUEUE_MAX: usize = 1024;
/// How long connecting, reading or writing may make no progress.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);
/// A sender closes an idle connection before its receiver would give up on it.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Identity {
    pub(crate) cluster: String,
    pub(crate) id: NodeId,
    /// Where other nodes reach this one.
    pub(crate) address: SocketAddr,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Handshake {
    pub(crate) from: Identity,
    pub(crate) to: NodeId,
    pub(crate) purpose: Purpose,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Purpose {
    Messages,
    Checkpoint,
}

pub(super) struct Tcp {
    own: Identity,
    outboxes: BTreeMap<NodeId, Outbox>,
}

struct Outbox {
    address: SocketAddr,
    queue: SyncSender<Message>,
}

/// Where accepted connections deliver.
#[derive(Clone)]
pub(super) struct Inboxes {
    pub(super) inputs: SyncSender<Input>,
    /// The connections that request a checkpoint.
    pub(super) requests: SyncSender<TcpStream>,
}

impl Tcp {
    pub(super) fn start(own: Identity, listener: TcpListener, inboxes: Inboxes) -> Self {
        let accepting = own.clone();
        thread::spawn(move || accept(&accepting, &listener, &inboxes));
        Self { own, outboxes: BTreeMap::new() }
    }
}

impl Transport for Tcp {
    /// Drops the message if the peer's queue is full, so that a slow peer does not delay the others.
    fn send(&mut self, to: NodeId, address: &str, message: Message) {
        let Ok(address) = address.parse() else { return };
        if self.outboxes.get(&to).is_none_or(|outbox| outbox.address != address) {
            let (queue, messages) = mpsc::sync_channel(QUEUE_MAX);
            let handshake = Handshake { from: self.own.clone(), to, purpose: Purpose::Messages };
            thread::spawn(move || keep_sending(&handshake, address, &messages));
            self.outboxes.insert(to, Outbox { address, queue });
        }
        let _ = self.outboxes[&to].queue.try_send(message);
    }
}

pub(super) fn connect(handshake: &Handshake, address: SocketAddr) -> io::Result<TcpStream> {
    let mut stream = TcpStream::connect_timeout(&address, STALL_TIMEOUT)?;
    configure(&stream)?;
    write_frame(&mut stream, handshake)?;
    Ok(stream)
}

fn configure(stream: &TcpStream) -> io::Result<()> {
    // Without this, TCP waits for up to two minutes after a partition before it retransmits.
    #[cfg(target_os = "linux")]
    socket2::SockRef::from(stream).set_tcp_user_timeout(Some(STALL_TIMEOUT))?;

    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(STALL_TIMEOUT))?;
    stream.set_write_timeout(Some(STALL_TIMEOUT))
}

/// Connects whenever there is a message to send. Logs each new reason for which the peer is unreachable.
fn keep_sending(handshake: &Handshake, address: SocketAddr, messages: &Receiver<Message>) {
    let mut last_error = None;
    while let Ok(first) = messages.recv() {
        let Err(error) = send_until_idle(handshake, address, first, messages) else {
            last_error = None;
            continue;
        };
        if last_error != Some(error.kind()) {
            eprintln!("cannot reach node {} at {address}: {error}", handshake.to);
            last_error = Some(error.kind());
        }

        thread::sleep(RETRY_INTERVAL);
        while messages.try_recv().is_ok() {} // these are stale by now
    }
}

fn send_until_idle(
    handshake: &Handshake,
    address: SocketAddr,
    first: Message,
    messages: &Receiver<Message>,
) -> io::Result<()> {
    let mut stream = connect(handshake, address)?;
    let mut message = first;
    loop {
        write_frame(&mut stream, &message)?;
        match messages.recv_timeout(IDLE_TIMEOUT) {
            Ok(next) => message = next,
            Err(RecvTimeoutError::Timeout | RecvTimeoutError::Disconnected) => return Ok(()),
        }
    }
}

fn accept(own: &Identity, listener: &TcpListener, inboxes: &Inboxes) {
    for stream in listener.incoming() {
        let Ok(stream) = stream else {
            thread::sleep(RETRY_INTERVAL); // the process may be out of file descriptors
            continue;
        };
        let own = own.clone();
        let inboxes = inboxes.clone();
        thread::spawn(move || receive(&own, stream, &inboxes));
    }
}

/// Receives until the connection fails or delivers anything invalid.
fn receive(own: &Identity, mut stream: TcpStream, inboxes: &Inboxes) -> io::Result<()> {
    configure(&stream)?;
    let Handshake { from, to, purpose } = read_frame(&mut stream)?;
    if from.cluster != own.cluster || to != own.id {
        eprintln!("{} connects to another id, or has another list of initial members", from.address);
        return Ok(());
    }

    if matches!(purpose, Purpose::Checkpoint) {
        let _ = inboxes.requests.try_send(stream); // if too many wait, the peer asks again
        return Ok(());
    }

    let mut reader = BufReader::new(stream);
    loop {
        let message = read_frame(&mut reader)?;
        let input = Input::Peer { source: from.address, from: from.id, message };
        let Ok(()) = inboxes.inputs.send(input) else { return Ok(()) };
    }
}

pub(crate) fn write_frame(stream: &mut impl Write, value: &impl Serialize) -> io::Result<()> {
    let bytes = postcard::to_vec(value).map_err(io::Error::other)?;
    let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes()[..], &bytes].concat())
}

pub(crate) fn read_frame<T: DeserializeOwned>(stream: &mut impl Read) -> io::Result<T> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let length = u32::from_be_bytes(length) as usize;
    if length > FRAME_BYTES_MAX {
        return Err(io::Error::other("the frame is too long"));
    }

    let mut frame = vec![0; length];
    stream.read_exact(&mut frame)?;
    postcard::from_bytes(&frame).map_err(io::Error::other)
}
