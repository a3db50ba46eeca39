//! `serde` support for settings. Deserialization validates values as the constructors do.

mod compatible;
mod models;
mod monitor;
