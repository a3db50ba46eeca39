pub(crate) mod notice;
mod replay;
pub(crate) mod stored_rejoin;
