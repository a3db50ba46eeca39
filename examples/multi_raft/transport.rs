//! A node sends over one TCP connection to each peer. The first frame is a handshake, and each further one a
//! message. The receiver sends only keepalive bytes. Messages may be lost, because Raft retransmits.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use quorate_machine::{Keyed, NodeId};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader, BufWriter},
    net::{
        TcpListener, TcpStream,
        tcp::{ReadHalf, WriteHalf},
    },
    sync::mpsc,
    time::{sleep, timeout},
};

use super::{Error, Group};

type Message = Keyed<Group, quorate_raft::Message>;
type Inbox = mpsc::Sender<(NodeId, Message)>;
type Members = BTreeMap<NodeId, SocketAddr>;

/// The limit of a group's messages. A frame adds the group's number.
pub(super) const MESSAGE_BYTES_MAX: usize = 16 << 10;
const FRAME_BYTES_MAX: usize = MESSAGE_BYTES_MAX + 8;
/// The length of each queue of messages. It must hold a few messages of every group.
const QUEUE_MAX: usize = 8192;
const RETRY_INTERVAL: Duration = Duration::from_millis(50);
/// A sender reconnects after this long without a keepalive. After a partition, TCP itself would wait for up to
/// two minutes before it retransmits.
const SILENCE_MAX: Duration = Duration::from_secs(5);
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Serialize, Deserialize)]
struct Handshake {
    /// Identifies the cluster. If your nodes can move, use a name instead.
    members: Members,
    from: NodeId,
    to: NodeId,
}

pub(super) struct Transport {
    outboxes: BTreeMap<NodeId, mpsc::Sender<Message>>,
    pub(super) inbox: mpsc::Receiver<(NodeId, Message)>,
}

impl Transport {
    pub(super) fn start(id: NodeId, members: &Members, listener: TcpListener) -> Self {
        let mut outboxes = BTreeMap::new();
        for (&peer, &address) in members.iter().filter(|(peer, _)| **peer != id) {
            let (outbox, queue) = mpsc::channel(QUEUE_MAX);
            outboxes.insert(peer, outbox);
            let handshake = Handshake { members: members.clone(), from: id, to: peer };
            tokio::spawn(keep_sending(handshake, address, queue));
        }

        let (received, inbox) = mpsc::channel(QUEUE_MAX);
        tokio::spawn(accept(id, members.clone(), listener, received));
        Self { outboxes, inbox }
    }

    pub(super) fn is_peer(&self, id: NodeId) -> bool {
        self.outboxes.contains_key(&id)
    }

    /// Drops the message if the peer's queue is full, so that a slow peer does not delay the others.
    pub(super) fn send(&self, to: NodeId, message: Message) {
        if let Some(outbox) = self.outboxes.get(&to) {
            let _ = outbox.try_send(message);
        }
    }
}

/// Logs when the peer becomes unreachable, and when it returns.
async fn keep_sending(handshake: Handshake, address: SocketAddr, mut queue: mpsc::Receiver<Message>) {
    let mut last_error = None;
    loop {
        let sent = match connect(&handshake, address).await {
            Ok(stream) => {
                eprintln!("connected to node {}", handshake.to);
                last_error = None;
                send(stream, &mut queue).await
            }
            Err(error) => Err(error),
        };

        let Err(error) = sent else { return };
        if last_error != Some(error.to_string()) {
            eprintln!("cannot reach node {} at {address}: {error}", handshake.to);
            last_error = Some(error.to_string());
        }

        sleep(RETRY_INTERVAL).await;
        while queue.try_recv().is_ok() {} // these are stale by now
    }
}

async fn connect(handshake: &Handshake, address: SocketAddr) -> Result<TcpStream, Error> {
    let mut stream = timeout(SILENCE_MAX, TcpStream::connect(address)).await??;
    stream.set_nodelay(true)?;
    stream.write_all(&frame(handshake)?).await?;

    let keepalive = timeout(SILENCE_MAX, stream.read_u8()).await?;
    keepalive.map_err(|_| "it has closed the connection, so it may have another id or list of nodes")?;
    Ok(stream)
}

/// Sends until the connection fails or the queue closes.
async fn send(mut stream: TcpStream, queue: &mut mpsc::Receiver<Message>) -> Result<(), Error> {
    let (reader, writer) = stream.split();
    tokio::select! {
        result = write_messages(writer, queue) => result,
        result = read_keepalives(reader) => result,
    }
}

/// The messages that have queued up share one write.
async fn write_messages(writer: WriteHalf<'_>, queue: &mut mpsc::Receiver<Message>) -> Result<(), Error> {
    let mut writer = BufWriter::new(writer);
    let mut batch = Vec::new();
    while queue.recv_many(&mut batch, QUEUE_MAX).await > 0 {
        for message in batch.drain(..) {
            writer.write_all(&frame(&message)?).await?;
        }
        writer.flush().await?;
    }
    Ok(())
}

async fn read_keepalives(mut reader: ReadHalf<'_>) -> Result<(), Error> {
    loop {
        timeout(SILENCE_MAX, reader.read_u8()).await??;
    }
}

async fn accept(id: NodeId, members: Members, listener: TcpListener, inbox: Inbox) {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => _ = tokio::spawn(receive(id, members.clone(), stream, inbox.clone())),
            Err(_) => sleep(RETRY_INTERVAL).await,
        }
    }
}

/// Receives until the connection fails or delivers anything invalid.
async fn receive(id: NodeId, members: Members, mut stream: TcpStream, inbox: Inbox) -> Result<(), Error> {
    let (reader, writer) = stream.split();
    let mut reader = BufReader::new(reader);
    let handshake: Handshake = timeout(SILENCE_MAX, read_frame(&mut reader)).await??;
    if handshake.members != members || handshake.to != id {
        return Err("the connection is for another cluster or node".into());
    }

    let read_messages = async {
        loop {
            let message = read_frame(&mut reader).await?;
            inbox.send((handshake.from, message)).await?;
        }
    };
    tokio::select! {
        result = read_messages => result,
        result = write_keepalives(writer) => result,
    }
}

/// This also detects a sender that has gone.
async fn write_keepalives(mut writer: WriteHalf<'_>) -> Result<(), Error> {
    loop {
        writer.write_u8(0).await?;
        sleep(KEEPALIVE_INTERVAL).await;
    }
}

fn frame(value: &impl Serialize) -> Result<Vec<u8>, Error> {
    let bytes = postcard::to_vec(value)?;
    let length = u32::try_from(bytes.len())?;
    Ok([&length.to_be_bytes()[..], &bytes].concat())
}

async fn read_frame<T: DeserializeOwned>(reader: &mut BufReader<ReadHalf<'_>>) -> Result<T, Error> {
    let length = reader.read_u32().await? as usize;
    if length > FRAME_BYTES_MAX {
        return Err("the frame is too long".into());
    }

    let mut frame = vec![0; length];
    reader.read_exact(&mut frame).await?;
    Ok(postcard::from_bytes(&frame)?)
}
