//! `serde` support for settings. Deserialization validates values as the constructors do.

mod any;
mod compatible;
mod default_beat;
mod models;
mod monitor;
mod or_off;
mod variant;
