//! Transaction histories, and checkers for their isolation levels and anomalies.
//!
//! A [`History`] records each transaction's process, reads, writes and outcome. The checkers need unique
//! writes: each value is written to its key at most once.
//!
//! - [`check_weak`] checks registers for read committed, read atomic and causal consistency.
//! - [`solve`] checks registers for prefix consistency, snapshot isolation and serializability, which may
//!   need a search.
//! - [`check_list_append`] and [`check_rw_register`] infer a dependency graph, as Elle does, and report
//!   anomalies by Adya's names. [`Report::weakest_violated`] returns the models that these rule out.
//! - [`Bank`] and [`check_long_fork`] check Jepsen's bank and long-fork workloads.

mod anomaly;
mod append;
mod append_anomalies;
mod bank;
mod builder;
mod commit_order;
mod cycle;
mod cycle_search;
mod explain;
mod fan;
mod graph;
mod history;
mod intern;
mod isolation;
mod long_fork;
mod model;
mod order;
#[cfg(feature = "pages")]
mod page;
mod reads_from;
mod register;
mod register_anomalies;
mod report;
mod solver;
mod version_order;
mod weak;
mod weak_axiom;

pub use self::{
    anomaly::Anomaly,
    append::check_list_append,
    bank::{Bank, BankFault, BankFinding, BankOp, Places},
    builder::{HistoryBuilder, Malformed},
    commit_order::{CommitFlaw, CommitOrder},
    history::{History, ListOp, OnKey, Operation, RegisterOp, Status, Transaction, TxnId},
    intern::Ambiguous,
    isolation::Isolation,
    long_fork::{LongForkFinding, NoLongFork, check_long_fork},
    model::{Model, Models},
    register::check_rw_register,
    report::{Dependency, Evidence, Finding, Options, Report, Step},
    solver::{
        Lemma, Moment, Point, Proof, ProofStep, Reason, Refutation, Solution, Solver, SolverOptions,
        Unresolved, solve,
    },
    weak::{Level, WeakOptions, WeakReport, WeakStep, WeakViolation, Why, check_weak},
};
