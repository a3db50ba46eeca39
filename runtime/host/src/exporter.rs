//! A small HTTP server for metrics and health checks.

use std::{fmt, io, pin::Pin, sync::Arc, time::Duration};

use httparse::{EMPTY_HEADER, Status};
use quorate_machine::NodeId;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    task::JoinSet,
    time::timeout,
};

use crate::{Listener, RetryingListener, transport::require_loopback};

const REQUEST_BYTES_MAX: usize = 4096;
const HEADERS_MAX: usize = 128;
const CONNECTIONS_MAX: usize = 16;
const EXCHANGE_MAX: Duration = Duration::from_secs(5);
/// Leaves time for the response.
const PROBE_MAX: Duration = Duration::from_millis(4_500);
/// If all connections are taken and none ends in this time, they are closed. Idle clients must not make a
/// health check fail.
const STALL_MAX: Duration = Duration::from_millis(200);

/// `Ok` if the node is healthy, otherwise the reason.
type Health = Result<(), String>;

type Probe = Pin<Box<dyn Future<Output = Health> + Send>>;

/// What [`serve_pages`] serves: metrics, and optionally a health check and a readiness check.
pub struct Pages {
    metrics: Box<dyn Fn() -> String + Send + Sync>,
    health: Option<Box<dyn Fn() -> Health + Send + Sync>>,
    ready: Option<Box<dyn Fn() -> Probe + Send + Sync>>,
    is_public: bool,
    node: Option<NodeId>,
}

impl Pages {
    /// Serves `GET /metrics` with the text that `metrics` returns.
    pub fn new(metrics: impl Fn() -> String + Send + Sync + 'static) -> Self {
        Self { metrics: Box::new(metrics), health: None, ready: None, is_public: false, node: None }
    }

    /// Also serves `GET /health` with status 200, or with status 503 and the error that `health` returns.
    #[must_use]
    pub fn with_health(self, health: impl Fn() -> Result<(), String> + Send + Sync + 'static) -> Self {
        Self { health: Some(Box::new(health)), ..self }
    }

    /// Also serves `GET /ready`, in the same way as `/health`. A check that takes 4.5 s has failed.
    #[must_use]
    pub fn with_ready<R>(self, ready: impl Fn() -> R + Send + Sync + 'static) -> Self
    where
        R: Future<Output = Result<(), String>> + Send + 'static,
    {
        Self { ready: Some(Box::new(move || Box::pin(ready()))), ..self }
    }

    /// Allows a listener beyond loopback ([`Listener::bind_any`]), for Prometheus, a load balancer or a kubelet on
    /// another host. There is neither TLS nor authentication: anyone who can reach the port can read the pages.
    #[must_use]
    pub fn with_public_access(self, is_public: bool) -> Self {
        Self { is_public, ..self }
    }

    /// Names this node in the log lines of the server.
    #[must_use]
    pub fn with_node(self, node: NodeId) -> Self {
        Self { node: Some(node), ..self }
    }

    async fn page(&self, path: &str) -> Response {
        match (path, &self.health, &self.ready) {
            ("/metrics", ..) => Response::new("200 OK", (self.metrics)()),
            ("/health", Some(health), _) => health_page(health()),
            ("/ready", _, Some(ready)) => {
                let outcome = timeout(PROBE_MAX, ready()).await;
                health_page(outcome.unwrap_or_else(|_| Err("the readiness check has timed out".to_owned())))
            }
            (_, None, None) => Response::new("404 Not Found", "the only page is /metrics\n"),
            (_, Some(_), None) => Response::new("404 Not Found", "the pages are /metrics and /health\n"),
            (_, None, Some(_)) => Response::new("404 Not Found", "the pages are /metrics and /ready\n"),
            _ => Response::new("404 Not Found", "the pages are /metrics, /health and /ready\n"),
        }
    }
}

impl fmt::Debug for Pages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pages").field("is_public", &self.is_public).finish_non_exhaustive()
    }
}

struct Response {
    status: &'static str,
    body: String,
}

impl Response {
    fn new(status: &'static str, body: impl Into<String>) -> Self {
        Self { status, body: body.into() }
    }
}

/// Serves `GET /metrics` with the text that `source` returns, for as long as this future is polled.
/// [`serve_pages`] also serves health checks, and other hosts.
///
/// # Errors
/// If the listener is not on loopback, or cannot be registered with the runtime.
pub async fn serve_metrics<F>(listener: Listener, source: F) -> io::Result<()>
where
    F: Fn() -> String + Send + Sync + 'static,
{
    serve_pages(listener, Pages::new(source)).await
}

/// Serves these pages over HTTP, for as long as this future is polled. Each connection gets one response.
///
/// `HEAD` and `OPTIONS` get the same status as `GET`. A query string is ignored.
///
/// # Errors
/// If the listener is not on loopback although the pages are not [public](Pages::with_public_access), or if it cannot
/// be registered with the runtime.
pub async fn serve_pages(listener: Listener, pages: Pages) -> io::Result<()> {
    if !pages.is_public {
        require_loopback(listener.address()).map_err(io::Error::other)?;
    }

    let mut listener = RetryingListener::new(listener, pages.node)?;
    let pages = Arc::new(pages);
    let mut exchanges = JoinSet::new();

    loop {
        let (stream, _) = listener.accept().await;
        while exchanges.try_join_next().is_some() {}
        if exchanges.len() >= CONNECTIONS_MAX {
            let is_stalled = timeout(STALL_MAX, exchanges.join_next()).await.is_err();
            if is_stalled {
                exchanges.shutdown().await;
            }
        }

        let pages = Arc::clone(&pages);
        exchanges.spawn(async move {
            // Errors of a slow or disconnected client do not matter to the server.
            let _ = timeout(EXCHANGE_MAX, exchange(stream, &pages)).await;
        });
    }
}

async fn exchange(mut stream: TcpStream, pages: &Pages) -> io::Result<()> {
    let mut bytes = Vec::with_capacity(REQUEST_BYTES_MAX);
    loop {
        let mut limited = (&mut stream).take((REQUEST_BYTES_MAX - bytes.len()) as u64);
        if limited.read_buf(&mut bytes).await? == 0 {
            return Ok(());
        }

        let mut headers = [EMPTY_HEADER; HEADERS_MAX];
        let mut request = httparse::Request::new(&mut headers);
        let response = match request.parse(&bytes) {
            Ok(Status::Complete(_)) => respond(&request, pages).await,
            Ok(Status::Partial) if bytes.len() < REQUEST_BYTES_MAX => continue,
            Ok(Status::Partial) | Err(httparse::Error::TooManyHeaders) => {
                Response::new("431 Request Header Fields Too Large", "the request is too long\n")
            }
            Err(error) => Response::new("400 Bad Request", format!("{error}\n")),
        };
        return answer(&mut stream, response, request.method != Some("HEAD")).await;
    }
}

async fn respond(request: &httparse::Request<'_, '_>, pages: &Pages) -> Response {
    if !matches!(request.method, Some("GET" | "HEAD" | "OPTIONS")) {
        return Response::new("405 Method Not Allowed", "the methods are GET, HEAD and OPTIONS\n");
    }

    let target = request.path.unwrap_or_default();
    let path = target.split_once('?').map_or(target, |(path, _)| path);
    pages.page(path).await
}

fn health_page(health: Health) -> Response {
    match health {
        Ok(()) => Response::new("200 OK", "ok\n"),
        Err(reason) => Response::new("503 Service Unavailable", format!("{reason}\n")),
    }
}

async fn answer(stream: &mut TcpStream, response: Response, with_body: bool) -> io::Result<()> {
    let Response { status, body } = response;
    let length = body.len();
    let body = if with_body { body.as_str() } else { "" };
    let text = format!(
        "HTTP/1.1 {status}\r\nAllow: GET, HEAD, OPTIONS\r\nContent-Type: text/plain; version=0.0.4\r\nContent-Length: {length}\r\n\
         Connection: close\r\n\r\n{body}"
    );

    stream.write_all(text.as_bytes()).await?;
    stream.shutdown().await
}
