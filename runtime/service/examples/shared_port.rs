//! A counter whose peers and clients share one port, with a custom transport.
//!
//! Peers connect with mutual TLS, which the first byte of a connection reveals. Any other connection is a
//! client, which sends one number per line and receives the sum. Clients are neither authenticated nor limited
//! in number, so it listens only on loopback. `docs/transport.md` shows how to run it.

use std::{env, error::Error, io, net::SocketAddr, sync::Arc, time::Duration};

use quorate_host::{Identity, NodeId};
use quorate_service::{
    Address, CertificateFiles, Config, Connection, Dialer, Ended, Node, SnapshotError, SnapshotReader,
    SnapshotWriter, StateMachine,
};
use quorate_tls::Mutual;
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
    time::{sleep, timeout},
};

/// The first byte of a TLS handshake.
const TLS_HANDSHAKE: u8 = 22;
const HANDSHAKE_MAX: Duration = Duration::from_secs(5);
const CLIENT_IDLE_MAX: Duration = Duration::from_secs(300);
const LINE_BYTES_MAX: u64 = 64;

pub(crate) struct Counter(pub(crate) i64);

impl StateMachine for Counter {
    type Command = i64;
    type Reply = i64;

    fn apply(&mut self, number: i64) -> i64 {
        self.0 = self.0.saturating_add(number);
        self.0
    }

    fn snapshot(&mut self, to: &mut SnapshotWriter) {
        to.write(&self.0);
    }

    fn restore(&mut self, from: &mut SnapshotReader<'_>) -> Result<(), SnapshotError> {
        from.read_into(&mut self.0)
    }
}

/// Mutual TLS between the nodes 1 to `nodes` of a cluster.
pub(crate) struct Transport {
    tls: Mutual,
    cluster: String,
    nodes: u64,
}

impl Transport {
    pub(crate) fn open(
        files: &CertificateFiles,
        cluster: &str,
        id: u64,
        nodes: u64,
    ) -> Result<Arc<Self>, Box<dyn Error>> {
        let tls = Mutual::open(files, &certificate_name(cluster, id))?;
        Ok(Arc::new(Self { tls, cluster: cluster.to_owned(), nodes }))
    }

    pub(crate) fn dialer(self: Arc<Self>) -> Dialer {
        Dialer::new(move |peer, address| Arc::clone(&self).dial(peer, address))
    }

    async fn dial(self: Arc<Self>, peer: u64, address: Address) -> io::Result<Connection> {
        let socket = TcpStream::connect(address.to_string()).await?;
        socket.set_nodelay(true)?;
        // The node does not notice if only its outgoing connection stalls. Other systems lack this option.
        #[cfg(target_os = "linux")]
        socket2::SockRef::from(&socket).set_tcp_user_timeout(Some(Duration::from_secs(15)))?;

        let stream = self.tls.connect(&certificate_name(&self.cluster, peer), socket).await?;
        Ok(Connection::authenticated_as(peer, stream))
    }

    /// The peer's id comes from its certificate, never from what it says.
    async fn authenticate(&self, socket: TcpStream) -> io::Result<Connection> {
        let stream = timeout(HANDSHAKE_MAX, self.tls.accept(socket)).await??;
        let peer = (1..=self.nodes).find(|id| stream.shows(&certificate_name(&self.cluster, *id)));
        Ok(Connection::authenticated_as(peer.ok_or(io::ErrorKind::PermissionDenied)?, stream))
    }

    /// Serves until the node has ended.
    pub(crate) async fn serve(self: Arc<Self>, listener: TcpListener, node: Node<Counter>) -> Ended {
        loop {
            tokio::select! {
                accepted = listener.accept() => match accepted {
                    Ok((socket, _)) => _ = tokio::spawn(Arc::clone(&self).route(socket, node.clone())),
                    Err(error) => {
                        tracing::warn!(%error, "cannot accept a connection"); // such as too many open files
                        sleep(Duration::from_secs(1)).await;
                    }
                },
                why = node.ended() => return why,
            }
        }
    }

    async fn route(self: Arc<Self>, socket: TcpStream, node: Node<Counter>) -> io::Result<()> {
        let mut first = [0];
        timeout(CLIENT_IDLE_MAX, socket.peek(&mut first)).await??;
        if first == [TLS_HANDSHAKE] {
            node.accept(self.authenticate(socket).await?).map_err(io::Error::other)
        } else {
            serve_client(socket, &node).await
        }
    }
}

fn certificate_name(cluster: &str, id: u64) -> String {
    Identity { cluster: cluster.to_owned(), node: NodeId(id) }.certificate_name()
}

async fn serve_client(socket: TcpStream, node: &Node<Counter>) -> io::Result<()> {
    let mut socket = BufReader::new(socket);
    loop {
        let mut line = String::new();
        timeout(CLIENT_IDLE_MAX, (&mut socket).take(LINE_BYTES_MAX).read_line(&mut line)).await??;
        if !line.ends_with('\n') {
            // The client has closed the connection, or its line is too long.
            return Ok(());
        }

        let reply = match add(node, &line).await {
            Ok(sum) => format!("{sum}\n"),
            Err(error) => format!("error: {error}\n"),
        };
        timeout(CLIENT_IDLE_MAX, socket.write_all(reply.as_bytes())).await??;
    }
}

async fn add(node: &Node<Counter>, line: &str) -> Result<i64, Box<dyn Error>> {
    if line.trim() == "new" {
        node.new_cluster().await?;
        return Ok(0);
    }

    let number = line.trim().parse()?;
    Ok(node.write(number).await?)
}

/// Clients are not authenticated. With a host name, even `localhost`, `config.listen` means all interfaces.
pub(crate) fn loopback_address(config: &Config) -> Result<SocketAddr, &'static str> {
    if !config.listen.ip().is_loopback() {
        return Err("clients are not authenticated, so use an address like 127.0.0.1:9201");
    }
    Ok(config.listen)
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    tracing_subscriber::fmt().with_max_level(tracing::Level::WARN).with_writer(io::stderr).init();
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [id, certificates, addresses @ ..] = &arguments[..] else {
        return Err("usage: shared_port ID CERTIFICATES ADDRESS [ADDRESS…]".into());
    };
    let id = id.parse()?;
    let nodes = (1..).zip(addresses.iter().map(String::as_str));
    let config = Config::new("quorate", id, format!("quorate-data/shared-port-{id}"), nodes)?;

    let files = CertificateFiles::in_folder(certificates);
    let transport = Transport::open(&files, "quorate", id, addresses.len() as u64)?;

    let listener = TcpListener::bind(loopback_address(&config)?).await?;
    let node = Node::start(config.with_dialer(Arc::clone(&transport).dialer()), Counter(0))?;
    Err(transport.serve(listener, node).await.into())
}
