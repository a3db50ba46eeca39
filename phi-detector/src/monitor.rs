//! Watches many peers as a sans-IO [machine](quorate_machine::Machine): it sends and receives heartbeats, and reports when the
//! silence of a peer reaches a level of suspicion, and when it ends.
//!
//! # How it works
//! - The silence of a peer begins when you start to watch it ([`Command::Watch`]), so a peer that never was there is suspected as
//!   well. A peer that stays silent reaches every level once, exactly when φ does.
//! - There is a single [deadline](quorate_machine::Machine::deadline): the exact instant at which the next level of any peer is
//!   reached or the next heartbeats are due. There is no polling. A heartbeat only stores the new deadline of its peer, in a few
//!   cache lines. The agenda of deadlines is updated when the old deadline would come first.
//! - Heartbeats leave in batches ([`Config::batch`]) at fixed times of each interval. So many peers cause no bursts, and
//!   additional peers do not shift the heartbeats of others.
//! - Each start of a node is a new generation, with a number greater than all before it. The number is written to disk before any
//!   heartbeat is sent. When a peer restarts, what was learned about it is discarded ([`Event::Restarted`]), and late heartbeats
//!   of the old generation are ignored.
//! - If a step comes later than the deadline by more than [`Config::stall`], this node itself was paused and could not receive
//!   heartbeats. Silences are measured on the monitor's own clock, which is set back by the length of the pause plus one stall.
//!   During that stall the backlog is read before any peer is suspected. Intervals that include the pause are not learned. This
//!   takes no work per peer. If the caller knows of a pause, [`Command::Paused`] has the same effect.
//!
//! # Limits
//! - The list of watched peers is not persisted; submit it again after a restart. A node that has lost its disk starts at
//!   generation 1 again, and peers that know its later generations ignore it until they forget it.
//! - A clock that jumps forward by more than a stall looks like a pause. One that jumps back delays all deadlines until it has
//!   caught up. Use a monotonic clock.
//! - A pause counts from the instant at which the machine should have been woken. The silence between the last heartbeat and that
//!   instant still counts.
//! - Stamps are trusted. If [`Command::Heard`] passes on a stamp that the peer has not sent yet, its real heartbeats are ignored
//!   until it has.
//! - Levels are reported only by wakes. The driver must wake the machine at its deadlines.
//! - One step sends [`Config::batch`] heartbeats, reports [`Config::fires_max`] levels, and corrects sixteen times as many
//!   entries of its agenda. If the deadlines of more peers have moved within the same few milliseconds, the machine is woken
//!   again at once, without an event to report.
//!
//! ```
//! use std::time::Duration;
//!
//! use quorate_phi_detector::{
//!     Lab, NodeId, Threshold, Time,
//!     memory::Window,
//!     model::Normal,
//!     monitor::{Command, Config, Duty, Event, Monitor},
//! };
//!
//! let ms = Duration::from_millis;
//! let model = Normal::new(Window::new(100, ms(10_000))?, ms(50), ms(1_000))?;
//! let mut lab: Lab<Monitor<_>> = Lab::new();
//! for (id, peer) in [(1, 2), (2, 1)] {
//!     let levels = vec![Threshold::new(1.0)?, Threshold::new(8.0)?];
//!     lab.start(NodeId(id), Config::new(NodeId(id), model, levels))?;
//!     lab.submit(NodeId(id), Command::Watch { peer: NodeId(peer), duty: Duty::Both });
//! }
//! lab.run(ms(60_500));
//! lab.crash(NodeId(2));
//! let mut told = vec![];
//! while let Some((_, event)) = lab.next_event(ms(60_000)) {
//!     if let Event::Reached { peer, level, .. } = event {
//!         told.push((peer, level));
//!         assert!(ms(61_000) < lab.now().since(Time::ZERO) && lab.now().since(Time::ZERO) < ms(62_000));
//!     }
//! }
//! assert_eq!(told, [(NodeId(2), 0), (NodeId(2), 1)]);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod beat;
mod config;
mod durable;
mod event;
mod fire;
mod hear;
mod message;
mod pause;
mod peers;
mod record;
mod state;
mod status;
mod step;
mod submit;

pub use self::{
    config::{Config, ConfigError},
    durable::RecoverError,
    event::{Command, Duty, Event, Refusal},
    message::Message,
    record::{Image, Record, RecordError},
    state::Monitor,
    status::{Counts, Status},
};
