mod for_lessons;
mod for_replica;
pub(crate) mod notice;
mod replay;
pub(crate) mod stored_rejoin;
pub(crate) mod support;
