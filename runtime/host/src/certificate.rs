//! Reports when a node's certificates expire, in the metrics and in the log.

use std::{sync::Arc, time::Duration};

use quorate_machine::NodeId;
use quorate_tls::{Mutual, Server};
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep},
};

/// How often the files are read. Connections may last for months, so nothing else would notice a renewal.
const CHECK_EVERY: Duration = Duration::from_secs(5);
/// The limits of the interval between two expiry warnings.
const WARNING_INTERVAL_MIN: Duration = Duration::from_mins(10);
const WARNING_INTERVAL_MAX: Duration = Duration::from_hours(24);

/// A certificate that a node presents. The store uses this too. It is not part of the stable API.
#[derive(Clone, Debug)]
pub enum Certificate {
    /// The one for the other nodes.
    Peers(Arc<Mutual>),
    /// The one for clients.
    Clients(Arc<Server>),
}

struct Status {
    expiry: Duration,
    left: Duration,
    is_ending: bool,
}

impl Certificate {
    /// Checks the certificate for as long as it is polled, and passes its expiry in Unix time to `report`.
    pub async fn watch(self, node: NodeId, report: impl Fn(u64)) {
        let mut next_warning: Option<Instant> = None;
        loop {
            // The files may be on a slow file system, which must not delay the event loop.
            let certificate = self.clone();
            let Ok(status) = spawn_blocking(move || certificate.status()).await else { return };
            report(status.expiry.as_secs());

            let now = Instant::now();
            if status.is_ending && next_warning.is_none_or(|at| at <= now) {
                self.warn(node, status.left);
                next_warning = Some(now + warning_interval(status.left));
            } else if !status.is_ending && next_warning.is_some() {
                tracing::warn!(node = node.0, "{} has been renewed", self.name());
                next_warning = None;
            }
            sleep(CHECK_EVERY).await;
        }
    }

    fn status(&self) -> Status {
        match self {
            Self::Peers(tls) => {
                Status { expiry: tls.expiry(), left: tls.remaining(), is_ending: tls.is_ending() }
            }
            Self::Clients(tls) => {
                Status { expiry: tls.expiry(), left: tls.remaining(), is_ending: tls.is_ending() }
            }
        }
    }

    const fn name(&self) -> &'static str {
        match self {
            Self::Peers(_) => "this node's certificate",
            Self::Clients(_) => "this node's certificate for clients",
        }
    }

    fn warn(&self, node: NodeId, left: Duration) {
        let name = self.name();
        let hours = left.as_secs() / 3600;
        let when =
            if left.is_zero() { "has expired".to_owned() } else { format!("expires in {hours} hours") };
        let (issuer, others) = match self {
            Self::Peers(_) => ("that of its CA", "the other nodes"),
            Self::Clients(_) => ("an intermediate one", "clients"),
        };
        tracing::warn!(
            node = node.0,
            "{name}, or {issuer}, {when}: replace its files, or {others} will reject this one"
        );
    }
}

/// Warnings become more frequent towards the expiry, and one comes right after it.
fn warning_interval(left: Duration) -> Duration {
    let interval = (left / 2).clamp(WARNING_INTERVAL_MIN, WARNING_INTERVAL_MAX);
    if left.is_zero() { interval } else { interval.min(left) }
}
