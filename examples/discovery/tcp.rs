//! Raft's transport. The node that accepts a connection greets first, then the other one, which then sends its
//! messages. They may be lost, because Raft retransmits.

use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, mpsc, mpsc::Receiver, mpsc::SyncSender};
use std::{collections::BTreeMap, io::Read, io::Write, thread, time::Duration};

use quorate_journal::{Inbox, NodeId};
use quorate_machine::Either::Second;
use quorate_raft::Message;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{Result, cluster::ClusterName, cluster::PROTOCOL, log::warn, recipe::Node};

/// The limit of Raft's messages. Much larger ones would need `Inbox::receive_partial`.
pub(super) const FRAME_BYTES_MAX: usize = 64 << 10;
const QUEUE_MAX: usize = 1024;
const CONNECTIONS_MAX: usize = 256;
/// How long connecting, reading or writing may make no progress.
const STALL_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Greeting {
    pub(super) cluster: ClusterName,
    pub(super) id: NodeId,
}

pub(super) struct Tcp {
    pub(super) own: Greeting,
    /// Each has a thread, which ends when its queue is dropped.
    pub(super) queues: BTreeMap<(NodeId, SocketAddr), SyncSender<Message>>,
}

impl Tcp {
    /// Drops the message if the peer's queue is full, so that a slow peer does not delay the others.
    pub(super) fn send(&mut self, to: NodeId, address: SocketAddr, message: Message) {
        let own = self.own;
        let queue = self.queues.entry((to, address)).or_insert_with(|| {
            let (queue, messages) = mpsc::sync_channel(QUEUE_MAX);
            thread::spawn(move || keep_sending(own, to, address, &messages));
            queue
        });
        let _ = queue.try_send(message);
    }
}

fn keep_sending(own: Greeting, to: NodeId, address: SocketAddr, messages: &Receiver<Message>) {
    let send_until_idle = |first: Message| -> Result<()> {
        let (mut stream, peer) = connect(address)?;
        write_frame(&mut stream, &(PROTOCOL, own))?;
        own.cluster.admit(peer.id, peer.cluster)?;
        if peer.id != to {
            return Err(format!("{} has that address", peer.id).into());
        }

        write_frame(&mut stream, &first)?;
        while let Ok(message) = messages.recv_timeout(STALL_TIMEOUT / 2) {
            write_frame(&mut stream, &message)?;
        }
        Ok(())
    };

    for first in messages {
        if let Err(error) = send_until_idle(first) {
            warn(&format!("cannot reach {to} at {address}: {error}"));
            thread::sleep(RETRY_INTERVAL);
            while messages.try_recv().is_ok() {} // these are stale by now
        }
    }
}

pub(super) fn connect(address: SocketAddr) -> Result<(TcpStream, Greeting)> {
    let mut stream = TcpStream::connect_timeout(&address, STALL_TIMEOUT)?;
    configure(&stream)?;
    let (PROTOCOL, peer) = read_frame(&mut stream)? else { return Err("it has another protocol".into()) };
    Ok((stream, peer))
}

pub(super) fn accept(own: Greeting, listener: &TcpListener, inbox: &Inbox<Node>) {
    let connections = Arc::new(()); // each thread holds a clone
    loop {
        match listener.accept() {
            Ok((stream, _)) if Arc::strong_count(&connections) <= CONNECTIONS_MAX => {
                let inbox = inbox.clone();
                let connection = Arc::clone(&connections);
                thread::spawn(move || {
                    let _ = receive(own, stream, &inbox);
                    drop(connection);
                });
            }
            Ok(_) => warn("closing new connections, because too many are open"),
            Err(_) => thread::sleep(RETRY_INTERVAL), // the process may be out of file descriptors
        }
    }
}

/// Receives until an error.
fn receive(own: Greeting, mut stream: TcpStream, inbox: &Inbox<Node>) -> Result<()> {
    configure(&stream)?;
    write_frame(&mut stream, &(PROTOCOL, own))?;
    let (PROTOCOL, Greeting { cluster, id }) = read_frame(&mut stream)? else { return Ok(()) };
    own.cluster.admit(id, cluster).inspect_err(|reason| warn(reason))?;

    while let Ok(message) = read_frame(&mut stream) {
        inbox.receive(id, Second(message))?;
    }
    Ok(())
}

fn configure(stream: &TcpStream) -> std::io::Result<()> {
    // Without this, TCP waits for up to two minutes after a partition before it retransmits.
    #[cfg(target_os = "linux")]
    socket2::SockRef::from(stream).set_tcp_user_timeout(Some(STALL_TIMEOUT))?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(STALL_TIMEOUT))?;
    stream.set_write_timeout(Some(STALL_TIMEOUT))
}

fn write_frame(stream: &mut TcpStream, value: &impl Serialize) -> Result<()> {
    let bytes = postcard::to_vec(value)?;
    let length = u32::try_from(bytes.len())?;
    Ok(stream.write_all(&[&length.to_be_bytes()[..], &bytes].concat())?)
}

fn read_frame<T: DeserializeOwned>(stream: &mut TcpStream) -> Result<T> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let length = u32::from_be_bytes(length) as usize;
    if length > FRAME_BYTES_MAX {
        return Err("the frame is too long".into());
    }

    let mut frame = vec![0; length];
    stream.read_exact(&mut frame)?;
    Ok(postcard::from_bytes(&frame)?)
}
