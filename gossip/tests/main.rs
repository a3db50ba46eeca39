//! All tests of gossip in one program, so that what they share is compiled and linked once.

mod baseline;
mod broadcast_window;
mod broadcasts;
mod checksums;
mod churn;
mod cold_start;
mod config_files;
mod deployments;
mod driver;
mod embedding;
mod encoding;
mod expiry;
mod extreme_settings;
mod files;
mod fleet;
mod groups;
mod hostile;
mod incidents;
mod laws;
mod memory_limit;
mod overload;
mod promises;
mod scenarios;
mod swim;
