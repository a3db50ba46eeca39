//! The HTTP API, for clients and peers.

use axum::{
    Json, Router,
    extract::{DefaultBodyLimit, Path, Request, State},
    http::StatusCode,
    response::{IntoResponse, Response},
    routing::{get, post, put},
};
use quorate_service::Error;
use serde_json::{Value, json};

use super::{
    Failure, Service, peers,
    stock::{self, Change, Command},
};

const BODY_BYTES_MAX: usize = 1024;

pub(super) fn router(service: Service) -> Router {
    Router::new()
        .route("/sessions", post(open_session))
        .route("/sessions/{session}/{number}", put(write))
        .route("/stock/{item}", get(count))
        .route("/changes/{after}", get(changes))
        .route("/ready", get(ready))
        .route("/status", get(status))
        .route("/metrics", get(metrics))
        .route("/members/{id}", put(add_member))
        .route("/members/{id}/disk", put(replace_disk))
        .route("/peers/{id}", get(upgrade))
        .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
        .with_state(service)
}

type Reply<T = Value> = Result<Json<T>, HttpError>;

async fn open_session(service: State<Service>) -> Reply<u64> {
    Ok(Json(service.node.open_session().await?))
}

/// The same request can be sent again, to any node: it is applied once, and gets the same reply.
async fn write(
    service: State<Service>,
    Path((session, number)): Path<(u64, u64)>,
    Json(command): Json<Command>,
) -> Reply<u64> {
    if matches!(command, Command::Claim { .. }) {
        return Err(HttpError(StatusCode::FORBIDDEN, "only the leader claims the job".into()));
    }

    let reply = service.node.write_once(session, number, command).await?;
    reply.map(Json).map_err(|rejection| HttpError(StatusCode::CONFLICT, rejection.into()))
}

async fn count(service: State<Service>, Path(item): Path<String>) -> Reply<u64> {
    service.node.read_barrier().await?;
    Ok(Json(service.reader.query(move |sql| stock::count(sql, &item)).await?))
}

/// The next changes after a log index; waits until there is one. A client can continue on any node, with the
/// last index that it has.
async fn changes(service: State<Service>, Path(after): Path<u64>) -> Reply<Vec<Change>> {
    let mut applied = after;
    loop {
        applied = service.node.applied_after(applied).await?;
        let changes = service.reader.query(move |sql| stock::changes_after(sql, after)).await?;
        if !changes.is_empty() {
            return Ok(Json(changes));
        }
    }
}

async fn status(service: State<Service>) -> Reply {
    let status = service.node.status().await?;
    let claim = service.reader.query(stock::latest_claim).await?;
    Ok(Json(json!({ "leader": status.leader, "term": status.term, "applied": status.applied, "job": claim })))
}

/// For load balancers.
async fn ready(service: State<Service>) -> Reply<()> {
    service.node.ready().await.map_err(Error::NotReady)?;
    Ok(Json(()))
}

async fn metrics(service: State<Service>) -> Result<String, HttpError> {
    Ok(service.node.metrics().await?)
}

async fn add_member(service: State<Service>, Path(id): Path<u64>, Json(address): Json<String>) -> Reply<()> {
    let address = peers::loopback(&address).map_err(|why| HttpError(StatusCode::BAD_REQUEST, why.into()))?;
    service.node.add(id, address.into()).await?;
    Ok(Json(()))
}

/// Lets a member whose directory is lost continue with an empty one. Only the leader accepts it.
async fn replace_disk(
    service: State<Service>,
    Path(id): Path<u64>,
    Json(address): Json<String>,
) -> Reply<()> {
    let address = peers::loopback(&address).map_err(|why| HttpError(StatusCode::BAD_REQUEST, why.into()))?;
    service.node.replace_disk(id, address.into()).await?;
    Ok(Json(()))
}

async fn upgrade(service: State<Service>, Path(peer): Path<u64>, request: Request) -> impl IntoResponse {
    tokio::spawn(async move {
        if let Err(error) = accept_peer(&service, peer, request).await {
            eprintln!("Rejected a connection that claims to be node {peer}: {error}");
        }
    });
    (StatusCode::SWITCHING_PROTOCOLS, peers::UPGRADE_HEADERS)
}

async fn accept_peer(service: &Service, peer: u64, request: Request) -> Result<(), Failure> {
    let connection = service.peers.accept(peer, hyper::upgrade::on(request)).await?;
    service.node.accept(connection)?;
    Ok(())
}

struct HttpError(StatusCode, Failure);

impl From<Error> for HttpError {
    fn from(error: Error) -> Self {
        let status = match error {
            Error::Unknown
            | Error::NoLeader
            | Error::Busy
            | Error::CatchingUp
            | Error::NotAMember
            | Error::NotReady(_)
            | Error::NotLeader { .. }
            | Error::Waiting(_)
            | Error::Stopped => StatusCode::SERVICE_UNAVAILABLE,
            Error::Expired => StatusCode::GONE,
            Error::Refused(_)
            | Error::AskLeader
            | Error::OtherCluster { .. }
            | Error::OtherRole { .. }
            | Error::NotUpgraded { .. } => StatusCode::CONFLICT,
            Error::NotEncoded | _ => StatusCode::INTERNAL_SERVER_ERROR,
        };
        Self(status, error.into())
    }
}

impl From<Failure> for HttpError {
    fn from(error: Failure) -> Self {
        Self(StatusCode::INTERNAL_SERVER_ERROR, error)
    }
}

impl IntoResponse for HttpError {
    fn into_response(self) -> Response {
        (self.0, Json(json!({ "error": self.1.to_string() }))).into_response()
    }
}
