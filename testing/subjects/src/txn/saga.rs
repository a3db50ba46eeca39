//! A saga executor in a [`Lab`].

use quorate_txn::saga::executor::{Config, Executor, Lab};

/// A lab whose only node has started with an empty WAL. No time has passed yet.
pub fn started_lab(config: Config) -> Lab<Executor> {
    let mut lab = Lab::new();
    lab.start(config.id, config).expect("valid settings");
    lab
}
