//! Examples of `serde` formats and `Debug` output. They are a program of their own, because optimizing them
//! takes a minute and saves nothing.

mod config;
mod config_files;
mod values;
