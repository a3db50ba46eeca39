//! Reports when the node's certificate expires, in the metrics and in the log.

use std::{sync::Arc, time::Duration};

use quorate_machine::NodeId;
use quorate_tls::Mutual;
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep},
};

use crate::Metrics;

/// How often the files are read. Connections may last for months, so nothing else would notice a renewal.
const CHECK_EVERY: Duration = Duration::from_secs(5);
/// The limits of the interval between two expiry warnings.
const WARNING_INTERVAL_MIN: Duration = Duration::from_secs(10 * 60);
const WARNING_INTERVAL_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// Checks the certificate for as long as it is polled.
pub(crate) async fn watch(node: NodeId, tls: Arc<Mutual>, metrics: Arc<Metrics>) {
    let mut next_warning: Option<Instant> = None;
    loop {
        // The files may be on a slow file system, which must not delay the event loop.
        let tls = Arc::clone(&tls);
        let reading = spawn_blocking(move || (tls.expiry(), tls.remaining(), tls.is_ending()));
        let Ok((expiry, left, is_ending)) = reading.await else { return };
        metrics.certificate_expiry.set(expiry.as_secs());

        let now = Instant::now();
        if is_ending && next_warning.is_none_or(|at| at <= now) {
            tracing::warn!(
                node = node.0,
                "this node's certificate, or that of its CA, expires in {} hours: replace its files, or the other nodes will reject this one",
                left.as_secs() / 3600
            );
            next_warning = Some(now + (left / 2).clamp(WARNING_INTERVAL_MIN, WARNING_INTERVAL_MAX));
        } else if !is_ending && next_warning.is_some() {
            tracing::warn!(node = node.0, "this node's certificate has been renewed");
            next_warning = None;
        }
        sleep(CHECK_EVERY).await;
    }
}
