#![forbid(unsafe_code)]
#![doc = include_str!("../README.md")]

pub mod contest;
pub mod cpu;
pub mod gossip;
pub mod hashring;
pub mod linearizability;
pub mod phi;
pub mod sim;
pub mod vclock;
