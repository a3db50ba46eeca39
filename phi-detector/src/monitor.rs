//! A sans-IO [state machine](quorate_machine::Machine) that watches many peers. It sends and receives
//! heartbeats, and reports when a peer reaches a suspicion level and when it is trusted again.
//!
//! # Example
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
//!
//! lab.run(ms(60_500));
//! lab.crash(NodeId(2));
//!
//! let mut reached = vec![];
//! while let Some((_, event)) = lab.next_event(ms(60_000)) {
//!     if let Event::Reached { peer, level, .. } = event {
//!         reached.push((peer, level));
//!         assert_eq!(lab.now().since(Time::ZERO).as_secs(), 61);
//!     }
//! }
//! assert_eq!(reached, [(NodeId(2), 0), (NodeId(2), 1)]);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # How it works
//!
//! A peer's *silence* is the time since its last heartbeat, or since [`Command::Watch`], so a peer that never
//! comes up is suspected too. An unresponsive peer reaches every level once, exactly when φ does, unless a
//! [local pause](#local-pauses) postpones that.
//!
//! There is no polling. The single [deadline](quorate_machine::Machine::deadline) is the instant at which any
//! peer becomes overdue or reaches its next level, or the next heartbeats are due. Heartbeats are sent in
//! batches ([`Config::batch`]) at fixed offsets in each interval. This avoids bursts, and adding a peer does
//! not shift the heartbeats of others. A late wake sends all batches that are due, so a driver may poll on a
//! fixed tick.
//!
//! Each start of a node has a new, greater generation number. A monitor that was started with
//! `Durable::recover` persists it before sending any heartbeat. When a peer restarts, its statistics are
//! discarded ([`Event::Restarted`]), and late heartbeats of the old generation are ignored.
//!
//! # Local pauses
//!
//! A node that is paused (by a suspend, swapping or a busy event loop) receives no heartbeats. Unless
//! [`Config::stall`] is `None`, the monitor does not blame its peers for that:
//!
//! 1. When a heartbeat is overdue, the monitor wakes to *check* that it is still running itself. A late check
//!    postpones the first level, so that the backlog can be read. So a pause of any length causes no suspicion
//!    of a peer whose heartbeat arrived before its check.
//! 2. A step more than `stall` past the deadline shows a pause ([`Event::Stalled`]). Silences omit that delay.
//! 3. A *grace period* of another `stall` follows, in which no level is reported.
//!
//! For example, take a monitor that only listens, with [`Config::for_interval`] of one second, so that `stall`
//! is 2 s. Its peer has sent a heartbeat every second for a minute. φ then reaches 8 after a silence of 4.561 s.
//!
//! ```text
//! time (s)   the peer crashes   the monitor pauses    both happen
//! 60         last heartbeat     heartbeat             last heartbeat
//! 61.5       check, on time     (misses the check)    (misses the check)
//! 64.561     Reached
//! 70                            Stalled, 8.5 s late   Stalled, 8.5 s late
//! 70 to 72                      reads the backlog     finds no backlog
//! 73.061                        suspects no peer      Reached
//! ```
//!
//! In the last column, the silence consists of 1.5 s before the missed check and 3.061 s after the pause.
//!
//! # Limits
//!
//! - The list of watched peers is not persisted, so submit it again after a restart.
//! - A node without a disk, or with an empty one, takes its generation from the wall clock. If that has gone back
//!   since its previous start, its peers suspect it until they [forget](Command::Forget) and watch it again.
//! - Levels are reported only when the driver wakes the monitor, so it must do so at each deadline. A level
//!   that is due but not yet reported is dropped if a heartbeat of that peer arrives first.
//! - A clock that jumps forward by more than `stall` looks like a pause. One that jumps back delays all
//!   deadlines until it has caught up. Use a monotonic clock.
//! - A peer that crashes during a grace period is not suspected before its end. Grace periods do not add up,
//!   but while each pause begins within `stall` of the previous one, there is always one.
//!   [`Config::stall`] has the other limits of pause detection.

mod check;
mod config;
mod default_beat;
mod durable;
mod event;
mod extra;
mod message;
mod pause;
mod peers;
mod receive;
mod record;
mod send;
mod state;
mod status;
mod step;
mod submit;
mod suspicion;

pub use self::{
    config::{Config, ConfigError},
    durable::RecoverError,
    event::{Command, Duty, Event, Refusal},
    message::Message,
    record::{Image, Record, RecordError},
    state::Monitor,
    status::{Counts, Status},
};
