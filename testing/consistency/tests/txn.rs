//! Transactions.

mod anomaly_oracle;
mod bank_and_long_fork;
mod executions;
mod generated;
mod isolation;
mod isolation_oracle;
mod long;
mod page;
mod proofs;
mod recorded;
mod registers;
mod solver;
mod stores;
mod workloads;

use crate::common;
