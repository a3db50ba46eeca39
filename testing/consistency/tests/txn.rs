//! Transactions.

mod executions;
mod generated;
mod isolation;
mod long;
mod orders;
mod page;
mod proofs;
mod recorded;
mod registers;
mod rw;
mod solver;
mod stores;
mod valued;
mod workloads;

use crate::common;
