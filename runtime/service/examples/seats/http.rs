//! The HTTP routes for clients.

use std::num::NonZeroU64;

use axum::{
    Json, Router,
    extract::{Path, Request, State},
    http::{HeaderMap, HeaderValue, StatusCode, header::RETRY_AFTER},
    middleware::{Next, from_fn_with_state},
    response::{IntoResponse, Response},
    routing::{get, post},
};
use quorate_service::{Error, Node, Seen, Session, Sessions};
use serde::Deserialize;
use serde_json::json;

use super::{
    admin,
    hall::{Command, Hall, Reply},
};

/// The maximum number of open sessions. Beyond it, the least recently used one is evicted.
const SESSIONS_MAX: u64 = 10_000;
/// The header with the client's read-your-writes token.
const SEEN: &str = "seen";

pub(crate) type NodeState = State<Node<Sessions<Hall>>>;

pub(crate) fn router(node: Node<Sessions<Hall>>) -> Router {
    Router::new()
        .route("/seats", get(seats))
        .route("/seats/{seat}", get(seat).put(book).delete(free))
        .route("/sessions", post(open_session))
        .merge(admin::routes())
        .layer(from_fn_with_state(node.clone(), add_seen_header))
        .with_state(node)
}

/// Adds the updated read-your-writes token to each response.
async fn add_seen_header(State(node): NodeState, request: Request, next: Next) -> Response {
    let before = seen(request.headers()).unwrap_or_default();
    let mut response = next.run(request).await;

    let after = before.merge(node.seen());
    if let Ok(token) = HeaderValue::try_from(after.to_string()) {
        response.headers_mut().insert(SEEN, token);
    }
    response
}

fn seen(headers: &HeaderMap) -> Option<Seen> {
    headers.get(SEEN)?.to_str().ok()?.parse().ok()
}

/// Reads locally if the client sends its token, and linearizably otherwise.
async fn read<R: Send + 'static>(
    node: &Node<Sessions<Hall>>,
    headers: &HeaderMap,
    look: impl FnOnce(&Hall) -> R + Send + 'static,
) -> Result<R, HttpError> {
    let look = |hall: &Sessions<Hall>| look(hall.state());
    Ok(match seen(headers) {
        Some(seen) => node.read_at_least(seen, look).await?,
        None => node.read(look).await?,
    })
}

async fn seats(State(node): NodeState, headers: HeaderMap) -> Result<Response, HttpError> {
    let booked = read(&node, &headers, |hall| hall.booked.clone()).await?;
    Ok(Json(booked).into_response())
}

async fn seat(
    State(node): NodeState,
    Path(seat): Path<u32>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    let name = read(&node, &headers, move |hall| hall.booked.get(&seat).cloned()).await?;
    Ok(match name {
        Some(name) => Json(json!({ "name": name })).into_response(),
        None => reason(StatusCode::NOT_FOUND, "this seat is not booked"),
    })
}

#[derive(Deserialize)]
struct Guest {
    name: String,
}

async fn book(
    node: NodeState,
    Path(seat): Path<u32>,
    headers: HeaderMap,
    Json(Guest { name }): Json<Guest>,
) -> Result<Response, HttpError> {
    write(node, &headers, Command::Book { seat, name }).await
}

async fn free(node: NodeState, Path(seat): Path<u32>, headers: HeaderMap) -> Result<Response, HttpError> {
    write(node, &headers, Command::Free { seat }).await
}

/// Applies a command. Retries with the same `Request` header, on any node, take effect once.
async fn write(State(node): NodeState, headers: &HeaderMap, command: Command) -> Result<Response, HttpError> {
    let reply = match headers.get("Request") {
        None => node.write_plain(command).await?,
        Some(value) => {
            let Some((id, number)) = parse_request_header(value) else {
                return Ok(reason(
                    StatusCode::BAD_REQUEST,
                    "the header Request must be SESSION-NUMBER, with numbers starting at 1",
                ));
            };
            Session { node, id, number, attempts_max: 10 }.retry(command).await?
        }
    };

    Ok(match reply {
        Reply::Done => StatusCode::NO_CONTENT.into_response(),
        Reply::Taken => reason(StatusCode::CONFLICT, "this seat is already booked"),
        Reply::NotBooked => reason(StatusCode::NOT_FOUND, "this seat is not booked"),
        Reply::NoSuchSeat => reason(StatusCode::NOT_FOUND, "there is no such seat"),
    })
}

/// Returns the session's id and the request's number.
fn parse_request_header(value: &HeaderValue) -> Option<(u64, u64)> {
    let (id, number) = value.to_str().ok()?.split_once('-')?;
    let number: NonZeroU64 = number.parse().ok()?;
    Some((id.parse().ok()?, number.get()))
}

async fn open_session(State(node): NodeState) -> Result<Response, HttpError> {
    let session = Session::open(&node, SESSIONS_MAX).await?;
    Ok((StatusCode::CREATED, Json(json!({ "session": session.id }))).into_response())
}

/// A request that failed, or whose outcome is unknown.
pub(crate) struct HttpError(Error);

impl From<Error> for HttpError {
    fn from(error: Error) -> Self {
        Self(error)
    }
}

impl IntoResponse for HttpError {
    fn into_response(self) -> Response {
        let code = match self.0 {
            Error::NoLeader
            | Error::NotLeader { .. }
            | Error::Waiting(_)
            | Error::NotAMember
            | Error::CatchingUp
            | Error::NotReady(_)
            | Error::Busy
            | Error::Stopped => StatusCode::SERVICE_UNAVAILABLE,
            Error::Unknown | Error::TransferTimedOut => StatusCode::GATEWAY_TIMEOUT,
            Error::NeededForQuorum { .. }
            | Error::OtherRole { .. }
            | Error::NotUpgraded { .. }
            | Error::Refused(_) => StatusCode::CONFLICT,
            Error::Expired => StatusCode::GONE,
            Error::TooLarge { .. } => StatusCode::PAYLOAD_TOO_LARGE,
            Error::NotEncoded | _ => StatusCode::INTERNAL_SERVER_ERROR,
        };

        let mut response = reason(code, &self.0.to_string());
        if code == StatusCode::SERVICE_UNAVAILABLE {
            response.headers_mut().insert(RETRY_AFTER, 1.into());
        }
        response
    }
}

fn reason(code: StatusCode, reason: &str) -> Response {
    (code, Json(json!({ "reason": reason }))).into_response()
}
