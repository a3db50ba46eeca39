//! The settings of all primitives and of the runtime in configuration files.

mod empty;
mod every_type;
mod forms;
mod loaders;
mod omitted;
mod runtime;
