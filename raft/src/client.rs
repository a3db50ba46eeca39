pub(crate) mod forward;
mod lease;
pub(crate) mod propose;
pub(crate) mod read_index;
mod timeout;
