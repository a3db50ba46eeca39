//! Examples of `serde` formats. They are a program of their own, because optimizing them takes minutes and
//! saves nothing.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod actors;
mod config;
mod config_files;
mod json;
mod tagged;
mod time;
