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
    http::{Hallway, Refused},
};

pub(crate) fn routes() -> Router<Node<Sessions<Hall>>> {
    Router::new()
        .route("/ready", get(ready))
        .route("/status", get(status))
        .route("/metrics", get(metrics))
        .route("/members", get(members))
        .route("/members/{id}/ok-to-stop", get(ok_to_stop))
        .route("/transfer", post(transfer))
        .route("/transfer/{id}", post(transfer))
        .route("/compact", post(compact))
}

/// For load balancers: 200 if this node is ready for clients, and otherwise 503 with the reason.
async fn ready(State(node): Hallway) -> Result<(), Refused> {
    Ok(node.ready().await.map_err(Error::NotReady)?)
}

/// 503 if this node knows no leader or is catching up. `/ready` detects more faults.
async fn status(State(node): Hallway) -> Result<(StatusCode, Json<Value>), Refused> {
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

async fn metrics(State(node): Hallway) -> Result<String, Refused> {
    Ok(node.metrics().await?)
}

async fn members(State(node): Hallway) -> Result<Json<Value>, Refused> {
    let describe = |Member { id, address, role, progress, .. }| {
        json!({
            "id": id,
            "address": address,
            "role": role.as_str(),
            "lag": progress.map(|it| it.lag),
            "last_contact_seconds": progress.and_then(|it| it.last_contact).map(|it| it.as_secs_f64()),
        })
    };
    Ok(Json(node.members().await?.into_iter().map(describe).collect()))
}

async fn ok_to_stop(State(node): Hallway, Path(id): Path<u64>) -> Result<StatusCode, Refused> {
    node.ok_to_stop(id).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn transfer(State(node): Hallway, to: Option<Path<u64>>) -> Result<StatusCode, Refused> {
    node.transfer_leadership(to.map(|Path(id)| id)).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn compact(State(node): Hallway) -> Result<StatusCode, Refused> {
    node.compact().await?;
    Ok(StatusCode::NO_CONTENT)
}
