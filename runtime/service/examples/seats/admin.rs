//! The HTTP routes for operators. A real service serves them on a port that its clients cannot reach.

use axum::{
    Json, Router,
    extract::{Path, State},
    http::StatusCode,
    routing::{get, post},
};
use quorate_service::{Error, Member, Node, Role, Sessions};
use serde_json::{Value, json};

use super::{
    hall::Hall,
    http::{HttpError, NodeState},
};

pub(crate) fn routes() -> Router<Node<Sessions<Hall>>> {
    Router::new()
        .route("/cluster", post(new_cluster))
        .route("/ready", get(ready))
        .route("/status", get(status))
        .route("/metrics", get(metrics))
        .route("/members", get(members))
        .route("/members/{id}/ok-to-stop", get(ok_to_stop))
        .route("/members/{id}/replace-disk", post(replace_disk))
        .route("/versions", get(versions))
        .route("/transfer", post(transfer))
        .route("/transfer/{id}", post(transfer))
        .route("/compact", post(compact))
}

async fn new_cluster(State(node): NodeState) -> Result<StatusCode, HttpError> {
    node.new_cluster().await?;
    Ok(StatusCode::NO_CONTENT)
}

/// For load balancers: 200 if this node is ready for clients, and otherwise 503 with the reason.
async fn ready(State(node): NodeState) -> Result<(), HttpError> {
    node.ready().await.map_err(Error::NotReady)?;
    Ok(())
}

/// 503 if this node knows no leader or is catching up. `/ready` detects more faults.
async fn status(State(node): NodeState) -> Result<(StatusCode, Json<Value>), HttpError> {
    let status = node.status().await?;
    let is_current = status.leader.is_some() && !status.is_catching_up;
    let code = if is_current { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };

    let body = json!({
        "leads": status.role == Role::Leader,
        "leader": status.leader,
        "term": status.term,
        "catching_up": status.is_catching_up,
        "committed": status.committed,
        "applied": status.applied,
        "first_index": status.first_index,
        "last_index": status.last_index,
        "snapshot_index": status.snapshot_index,
        "waiting": status.waiting,
    });
    Ok((code, Json(body)))
}

async fn metrics(State(node): NodeState) -> Result<String, HttpError> {
    Ok(node.metrics().await?)
}

async fn members(State(node): NodeState) -> Result<Json<Value>, HttpError> {
    let members = node.members().await?;
    Ok(Json(members.iter().map(describe).collect()))
}

fn describe(member: &Member) -> Value {
    let last_contact = member.progress.and_then(|progress| progress.last_contact);
    json!({
        "id": member.id,
        "address": member.address,
        "role": member.role.as_str(),
        "lag": member.progress.map(|progress| progress.lag),
        "last_contact_seconds": last_contact.map(|elapsed| elapsed.as_secs_f64()),
    })
}

async fn versions(State(node): NodeState) -> Result<Json<Value>, HttpError> {
    let versions = node.member_versions().await?;
    Ok(Json(json!(versions)))
}

async fn ok_to_stop(State(node): NodeState, Path(id): Path<u64>) -> Result<StatusCode, HttpError> {
    node.ok_to_stop(id).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn replace_disk(
    State(node): NodeState,
    Path(id): Path<u64>,
    address: String,
) -> Result<StatusCode, HttpError> {
    let Ok(address) = address.trim().parse() else { return Ok(StatusCode::BAD_REQUEST) };
    node.replace_disk(id, address).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn transfer(State(node): NodeState, to: Option<Path<u64>>) -> Result<StatusCode, HttpError> {
    node.transfer_leadership(to.map(|Path(id)| id)).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn compact(State(node): NodeState) -> Result<StatusCode, HttpError> {
    node.compact().await?;
    Ok(StatusCode::NO_CONTENT)
}
