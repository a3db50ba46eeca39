mod change;
pub(crate) mod log;
pub(crate) mod members;
pub(crate) mod readiness;
pub(crate) mod rejoin;
mod removal;
