//! A sans-IO [state machine](quorate_machine::Machine) that watches many peers. It sends and receives
//! heartbeats, and reports when a peer reaches a suspicion level and when it is trusted again.
//!
//! # How it works
//! - A peer's *silence* is the time since its last heartbeat, or since [`Command::Watch`], so a peer that
//!   never comes up is suspected too. An unresponsive peer reaches every level once, exactly when φ does,
//!   unless a [local pause](#local-pauses) postpones that.
//! - There is no polling. The single [deadline](quorate_machine::Machine::deadline) is the instant at which
//!   any peer becomes overdue or reaches its next level, or the next heartbeats are due. A heartbeat only
//!   stores the new deadline of its peer; the timer queue is corrected when the old one reaches its front.
//! - Heartbeats are sent in batches ([`Config::batch`]) at fixed offsets in each interval. This avoids
//!   bursts, and adding a peer does not shift the heartbeats of others. A late wake sends all batches that
//!   are due, so a driver may poll on a fixed tick.
//! - Each start of a node has a new, greater generation number. A monitor that was started with
//!   `Durable::recover` persists it before sending any heartbeat. When a peer restarts, its statistics are
//!   discarded ([`Event::Restarted`]), and late heartbeats of the old generation are ignored.
//!
//! # Local pauses
//! A node that is paused (by a suspend, swapping or a busy event loop) receives no heartbeats. Unless
//! [`Config::stall`] is `None`, the monitor does not blame its peers for that:
//!
//! - A step more than `stall` past the deadline shows a pause ([`Event::Stalled`]). The monitor measures
//!   silences on its own clock, which omits that delay. It then reports no level for another `stall`, so that
//!   the backlog can be read. These grace periods do not add up. A caller that knows of a pause can report it
//!   with [`Command::Paused`] instead.
//! - When a heartbeat is overdue, the monitor wakes to check that it is still running. If that wake is late,
//!   it postpones the first level, so that the backlog can be read. So a pause of any length causes no
//!   suspicion of a peer whose heartbeat arrived before its check.
//! - The check is halfway between the expected heartbeat and the first level, or a quarter of `stall` after
//!   that heartbeat if this is sooner. For a [`Timeout`](crate::model::Timeout) with a first level of at most
//!   1, the heartbeat is expected after half of the time to that level.
//! - Intervals that include a pause are not learned. If `stall` is at least twice the interval and no peer is
//!   overdue yet, that holds for every pause longer than `stall`. A model that tracks the sender's schedule,
//!   such as [`Chen`](crate::model::Chen), needs consecutive intervals, so it starts again from the next
//!   heartbeat.
//!
//! # Limits
//! - The list of watched peers is not persisted; submit it again after a restart. A node that has lost its
//!   disk starts at generation 1 again, so its stamps repeat, even if it had never restarted. Its peers suspect
//!   it until they [forget](Command::Forget) and watch it again. [`Monitor::new`] with the time avoids that.
//! - A clock that jumps forward by more than `stall` looks like a pause. One that jumps back delays all
//!   deadlines until it has caught up. Use a monotonic clock.
//! - A pause counts from the instant at which the monitor should have been woken; the silence before that
//!   instant still counts. A pause shorter than `stall` may be learned as jitter, which slows down detection
//!   until it has left the model's memory. Heartbeats that are lost during it count like any other losses.
//! - A peer that crashes during a grace period is not suspected before its end. While each pause begins
//!   within `stall` of the previous one, the grace period never ends.
//! - A check postpones a level once. A peer may be suspected if a second pause begins before its heartbeat is
//!   read.
//! - If `stall` is more than twice the interval, [`Chen`](crate::model::Chen) may find the backlog of a
//!   shorter pause overdue. Pass in all waiting heartbeats before the next wake.
//! - A peer that has not sent a heartbeat yet gets no check if its first level is due within `stall`.
//! - Stamps are trusted. If [`Command::Heard`] passes on a stamp that the peer has not sent yet, its real
//!   heartbeats are ignored until they pass that stamp.
//! - Levels are reported only when the driver wakes the monitor, so it must do so at each deadline. A level
//!   that is due but not yet reported is dropped if a heartbeat of that peer arrives first.
//! - One step sends at most one heartbeat to each peer, reports [`Config::fires_max`] levels, and corrects
//!   sixteen times as many timers. If more deadlines have moved within the same few milliseconds, the monitor
//!   asks to be woken again immediately, without an event to report.
//! - The memory of forgotten peers is kept for new ones, and each batch of heartbeats also scans it.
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

mod check;
mod config;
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
