#![cfg_attr(docsrs, feature(doc_cfg))]
#![forbid(unsafe_code)]
#![doc = include_str!("../README.md")]
#![allow(clippy::disallowed_types, reason = "connections share certificates that change")]
#![allow(clippy::std_instead_of_core, clippy::std_instead_of_alloc, reason = "all of this crate needs std")]

#[cfg(feature = "serde")]
mod config_file;
mod dial;
mod error;
mod files;
#[cfg(feature = "issue")]
mod issue;
mod mutual;
mod one_sided;
mod pem;
mod renewed;
mod stream;
#[cfg(feature = "_text")]
#[doc(hidden)]
pub mod text;
mod validity;

#[doc(hidden)]
pub use crate::dial::dial;
#[cfg(feature = "issue")]
pub use crate::issue::{Authority, IssueError, new_key};
pub use crate::{
    error::TlsError,
    files::Files,
    mutual::Mutual,
    one_sided::{Client, Server, explain, host},
    stream::Stream,
};
