//! The settings of all primitives and of the runtime in configuration files.

mod every_type;
mod forms;
mod loaders;
mod runtime;
