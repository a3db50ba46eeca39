//! A node sends over one TCP connection to each peer. The connection begins with the ids of sender and receiver,
//! and each message with its length. Messages may be lost, because Raft retransmits.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use quorate_machine::{Keyed, NodeId};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader, BufWriter},
    net::{TcpListener, TcpStream},
    sync::mpsc,
    time::sleep,
};

use super::{Error, Group};

type Message = Keyed<Group, quorate_raft::node::Message>;

/// The limit of a group's messages. A frame adds the group's number.
pub(super) const MESSAGE_BYTES_MAX: usize = 16 << 10;
const FRAME_BYTES_MAX: usize = MESSAGE_BYTES_MAX + 8;
/// The length of each queue of messages. It must hold a few messages of every group.
const QUEUE_MAX: usize = 8192;
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

pub(super) struct Transport {
    outboxes: BTreeMap<NodeId, mpsc::Sender<Message>>,
    pub(super) inbox: mpsc::Receiver<(NodeId, Message)>,
}

impl Transport {
    pub(super) fn start(id: NodeId, members: &BTreeMap<NodeId, SocketAddr>, listener: TcpListener) -> Self {
        let mut outboxes = BTreeMap::new();
        for (&peer, &address) in members.iter().filter(|(peer, _)| **peer != id) {
            let (outbox, queue) = mpsc::channel(QUEUE_MAX);
            outboxes.insert(peer, outbox);
            tokio::spawn(keep_sending(id, peer, address, queue));
        }

        let (received, inbox) = mpsc::channel(QUEUE_MAX);
        tokio::spawn(accept(id, listener, received));
        Self { outboxes, inbox }
    }

    /// Drops the message if the peer's queue is full, so that a slow peer does not delay the others.
    pub(super) fn send(&self, to: NodeId, message: Message) {
        if let Some(outbox) = self.outboxes.get(&to) {
            let _ = outbox.try_send(message);
        }
    }
}

async fn keep_sending(id: NodeId, peer: NodeId, address: SocketAddr, mut queue: mpsc::Receiver<Message>) {
    while send(id, peer, address, &mut queue).await.is_err() {
        sleep(RETRY_INTERVAL).await;
        while queue.try_recv().is_ok() {} // these are stale by now
    }
}

/// Sends until the connection fails or the queue closes. The messages that have queued up share one write.
async fn send(
    id: NodeId,
    peer: NodeId,
    address: SocketAddr,
    queue: &mut mpsc::Receiver<Message>,
) -> Result<(), Error> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    let mut stream = BufWriter::new(stream);
    stream.write_u64(id.0).await?;
    stream.write_u64(peer.0).await?;

    let mut batch = Vec::new();
    while queue.recv_many(&mut batch, QUEUE_MAX).await > 0 {
        for message in batch.drain(..) {
            let frame = postcard::to_allocvec(&message)?;
            stream.write_u32(frame.len().try_into()?).await?;
            stream.write_all(&frame).await?;
        }
        stream.flush().await?;
    }
    Ok(())
}

async fn accept(id: NodeId, listener: TcpListener, received: mpsc::Sender<(NodeId, Message)>) {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => _ = tokio::spawn(receive(id, stream, received.clone())),
            Err(_) => sleep(RETRY_INTERVAL).await,
        }
    }
}

/// Receives until the connection fails or delivers anything invalid.
async fn receive(
    id: NodeId,
    stream: TcpStream,
    received: mpsc::Sender<(NodeId, Message)>,
) -> Result<(), Error> {
    let mut stream = BufReader::new(stream);
    let from = NodeId(stream.read_u64().await?);
    let to = NodeId(stream.read_u64().await?);
    if to != id {
        return Err("the connection is for another node".into());
    }

    let mut frame = Vec::new();
    loop {
        let length = stream.read_u32().await? as usize;
        if length > FRAME_BYTES_MAX {
            return Err("the message is too long".into());
        }

        frame.resize(length, 0);
        stream.read_exact(&mut frame).await?;
        let message = postcard::from_bytes(&frame)?;
        received.send((from, message)).await?;
    }
}
