//! Recorded histories: reading and writing every format, formats of other projects, and invalid input.

mod generated;
mod hostile;
mod independent;
mod jepsen;
mod native;
mod object;
mod porcupine;
mod sessions;
mod versions;
