//! `serde` for settings. Values are validated as their constructors do it.

mod compatible;
mod models;
mod monitor;
