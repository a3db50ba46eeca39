//! Clocks in binary form and text, and logs.

mod bytes;
mod executions;
mod golden;
mod logs;
mod parse;
mod properties;
mod serial;
mod shiviz;
mod words;
