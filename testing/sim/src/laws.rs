//! Laws that every machine must keep, whatever its protocol. A macro turns each law into a `#[test]`.
//!
//! A law feeds a random script (plausible messages, commands, acknowledgements, wakes) to one machine, and checks
//! every step. [`machine_laws!`](crate::machine_laws) runs each law with many seeds and ever longer scripts, and
//! prints the seed that fails. `LAWS_SEED=N` runs that seed alone. `LAWS_BLESS=1` rewrites the files of [`Golden`]
//! bytes.
//!
//! The cluster has at most five nodes. Most scripts have up to a few hundred inputs, those of `bounded_state` up to a
//! few thousand and a thousand copies of one message. So it only finds state that outgrows the claimed bound by then.
//!
//! | law | what it finds |
//! |---|---|
//! | [`deterministic`] | clocks, hash-map order, random numbers of the operating system |
//! | [`forks_identically`] | state shared between clones |
//! | [`shifts_with_time`] | rules that depend on the absolute time |
//! | [`total_on_garbage`] | panics caused by peers or clocks |
//! | [`bounded`] | steps with too many effects |
//! | [`answers_once`] | commands that are answered twice, answers without a command |
//! | [`early_wake_is_a_no_op`] | work that depends on when the machine is woken |
//! | [`due_wake_progresses`] | timer storms |
//! | [`tickets_rise`] | acknowledgements that are mistaken for others |
//! | [`foreign_persisted_is_harmless`] | the same |
//! | [`recovery_equals_the_fold`] | fields forgotten at a restart |
//! | [`checkpoint_equals_the_fold`] | fields forgotten in a checkpoint |
//! | [`prints_in_a_line`] | traces that are hard to read |
//! | [`refuses_bad_configs`] (claimed) | dangerous configurations |
//! | [`duplicates_are_harmless`] (claimed) | handlers that count messages |
//! | [`nothing_leaks_before_its_ticket`] (claimed) | promises that a crash would break |
//! | [`round_trips`] (claimed) | encodings that lose information |
//! | [`golden_bytes`] (claimed) | encodings that older versions cannot read |
//! | [`bounded_state`] (claimed) | queues that peers can fill |
//! | [`accepted_configs_are_total`] (claimed) | configurations that should be refused |
//! | [`commutes_with_renaming`] (claimed) | rules that depend on the order of ids |
//! | [`decides_without_its_seed`] (claimed) | random numbers in decisions about safety |
//!
//! The claimed laws need information from [`Scripted`]. Without it they print "not claimed".
//!
//! Plain values, such as clocks, rings and detectors, have their own laws: [`values`].
//!

mod claims;
mod draw;
mod durability;
mod golden;
mod limits;
mod names;
mod prove;
mod purity;
mod rig;
mod seeds;
pub mod values;

use core::fmt;

use quickcheck::Gen;
use quorate_machine::NodeId;

pub use crate::laws::{
    claims::{
        accepted_configs_are_total, duplicates_are_harmless, golden_bytes, nothing_leaks_before_its_ticket,
        prints_in_a_line, refuses_bad_configs, round_trips,
    },
    draw::{below, near, some_node},
    durability::{
        checkpoint_equals_the_fold, foreign_persisted_is_harmless, recovery_equals_the_fold, tickets_rise,
    },
    golden::Golden,
    limits::{
        answers_once, bounded, bounded_state, due_wake_progresses, early_wake_is_a_no_op, total_on_garbage,
    },
    names::{Names, Renaming, commutes_with_renaming},
    prove::{Broken, Finding, prove, prove_scaled},
    purity::{deterministic, forks_identically, shifts_with_time},
    seeds::decides_without_its_seed,
};
use crate::plan::Plan;
use crate::subject::{CommandOf, ConfigOf, EffectOf, ImageOf, MessageOf, RecordOf, Subject};

/// What the laws need to know about a machine, in addition to how it runs.
pub trait Scripted: Subject {
    /// A message that could matter to this machine now. Use [`near`] for numbers close to its state, and
    /// [`some_node`] for nodes. Then most messages are plausible, and some are nonsense.
    fn message(&self, g: &mut Gen, near: &Self::Machine) -> MessageOf<Self>;

    /// A command that could matter to this machine now. Include those with which its application answers events.
    fn plausible_command(&self, g: &mut Gen, near: &Self::Machine) -> CommandOf<Self>;

    /// The largest number of effects of one step, in a cluster of at most five nodes.
    fn effects_max(&self) -> usize;

    /// Configurations of node `id` that the machine must refuse.
    fn bad_configs(&self, _id: NodeId) -> Vec<ConfigOf<Self>> {
        Vec::new()
    }

    /// Any configuration of node `id`, sensible or not. It must depend only on the random numbers. This claims that
    /// every configuration that the machine accepts is safe.
    fn some_config(&self, _g: &mut Gen, _id: NodeId, _plan: &Plan) -> Option<ConfigOf<Self>> {
        None
    }

    /// Claims that with this configuration, the state never takes more bytes, in a cluster of at most five nodes.
    /// [`state_bytes`](Self::state_bytes) measures it.
    fn state_bytes_max(&self, _config: &ConfigOf<Self>) -> Option<usize> {
        None
    }

    /// The size of a state, by default the number of bytes that the digest hashes. Add what the digest leaves out,
    /// such as queues of which it hashes only the length.
    fn state_bytes(&self, machine: &Self::Machine) -> usize {
        rig::hashed_bytes(machine)
    }

    /// Claims that ids are only names, and says where they occur.
    fn names(&self) -> Option<Names<Self>> {
        None
    }

    /// Claims that the seed affects only when the machine wants to be woken.
    fn decides_without_its_seed(&self) -> bool {
        false
    }

    /// Claims that these encodings never change.
    fn golden(&self) -> Option<Golden> {
        None
    }

    /// Claims that a second copy of this message, right after the first, changes nothing and emits nothing.
    fn is_idempotent(&self, _message: &MessageOf<Self>) -> Option<bool> {
        None
    }

    /// Whether this effect, of a machine that started empty, must wait until a record is durable.
    fn depends_on_disk(&self, _effect: &EffectOf<Self>) -> Option<bool> {
        None
    }

    /// Encodes, decodes and compares a value. The error says what differs.
    fn round_trip(&self, _what: Encoded<'_, Self>) -> Option<Result<(), String>> {
        None
    }
}

/// A value for [`Scripted::round_trip`].
pub enum Encoded<'a, S: Subject> {
    /// A message.
    Message(&'a MessageOf<S>),
    /// A record.
    Record(&'a RecordOf<S>),
    /// An image.
    Image(&'a ImageOf<S>),
}

impl<S: Subject> fmt::Debug for Encoded<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Message(message) => message.fmt(f),
            Self::Record(record) => record.fmt(f),
            Self::Image(_) => f.write_str("an image"),
        }
    }
}

/// Creates a module with this name that has one `#[test]` for each of the [laws](crate::laws). The subject must
/// implement [`Scripted`](crate::laws::Scripted).
///
/// ```text
/// quorate_sim::machine_laws!(register_laws, RegisterSubject);
/// ```
#[macro_export]
macro_rules! machine_laws {
    ($name:ident, $subject:expr) => {
        $crate::machine_laws!(@all prove, $name, $subject);
    };
    // For quorate's own tests, which have two tiers.
    (@scaled $name:ident, $subject:expr) => {
        $crate::machine_laws!(@all prove_scaled, $name, $subject);
    };
    (@all $prove:ident, $name:ident, $subject:expr) => {
        $crate::machine_laws!(@each $prove, $name, $subject,
            deterministic, forks_identically, shifts_with_time, total_on_garbage, bounded, answers_once,
            early_wake_is_a_no_op, due_wake_progresses, tickets_rise, foreign_persisted_is_harmless,
            recovery_equals_the_fold, checkpoint_equals_the_fold, refuses_bad_configs, duplicates_are_harmless,
            nothing_leaks_before_its_ticket, round_trips, golden_bytes, bounded_state, accepted_configs_are_total,
            commutes_with_renaming, decides_without_its_seed, prints_in_a_line);
    };
    (@each $prove:ident, $name:ident, $subject:expr, $($law:ident),*) => {
        mod $name {
            use super::*;
            $(
                #[test]
                fn $law() -> ::core::result::Result<(), $crate::laws::Broken> {
                    $crate::laws::$prove(stringify!($law), &$subject, $crate::laws::$law)
                }
            )*
        }
    };
}
