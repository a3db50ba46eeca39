//! Explains why this member and another one cannot read each other's datagrams. The library logs the address.

use quorate_group::{Datagrams, View};
use tokio::sync::watch;

use crate::terminal;

const PLAINTEXT: &str = "the other member has the right secret, but does not encrypt because it is on loopback. Start \
     all members on loopback, or all beyond it";

const BEYOND_LOOPBACK: &str = "the other member has another secret, or cannot decrypt because it is on loopback. Give \
     all members the same --secret-file, and start them all on loopback or all beyond it";

const ON_LOOPBACK: &str = "the other member has another secret, or encrypts because it is beyond loopback. Give all \
     members the same --secret-file, and start them all on loopback or all beyond it";

/// Prints a hint after the first datagram that shows a mismatch.
pub(super) async fn explain(mut view: watch::Receiver<View>, encrypts: bool) {
    let is_mismatch =
        |counts: &Datagrams| counts.not_encrypted + counts.not_decrypted + counts.other_secret > 0;
    let Ok(counts) = view.wait_for(|view| is_mismatch(&view.datagrams)).await.map(|view| view.datagrams)
    else {
        return; // the member has stopped
    };

    // A member without a key responds to an encrypted datagram as it does to a wrong secret.
    let hint = if counts.not_encrypted > 0 {
        PLAINTEXT
    } else if encrypts {
        BEYOND_LOOPBACK
    } else {
        ON_LOOPBACK
    };
    terminal::eprint(format_args!("hint: {hint}"));
}
