//! Property tests that apply to every state machine, whatever its protocol. The API calls a property a *law*.
//!
//! Each test feeds a random script of plausible messages, commands, sync acknowledgements and wakes to one
//! state machine, and checks every step. [`machine_laws!`](crate::machine_laws) generates a `#[test]` per
//! property, which tries many seeds with longer and longer scripts, and prints the seed that fails.
//! `LAWS_SEED=N` runs only that seed, and `SIM_SHIFT=N` adds N to every seed. `LAWS_BLESS=1` rewrites the
//! [`Golden`] files.
//!
//! The cluster has at most five nodes. Most scripts have up to a few hundred inputs. Those of `bounded_state`
//! have up to a few thousand, plus a thousand duplicates of one message, so slower growth goes unnoticed.
//!
//! | property | what it finds |
//! |---|---|
//! | [`deterministic`] | clocks, hash-map order, random numbers of the operating system |
//! | [`forks_identically`] | state shared between clones |
//! | [`shifts_with_time`] | rules that depend on the absolute time |
//! | [`total_on_garbage`] | panics caused by peers or clocks |
//! | [`bounded`] | steps with too many effects |
//! | [`answers_once`] | two responses to one command, responses without a command |
//! | [`early_wake_is_a_no_op`] | work that depends on when the machine is woken |
//! | [`due_wake_progresses`] | timer storms |
//! | [`tickets_rise`] | acknowledgements that are mistaken for others |
//! | [`foreign_persisted_is_harmless`] | the same |
//! | [`recovery_equals_the_fold`] | fields forgotten at a restart |
//! | [`checkpoint_equals_the_fold`] | fields forgotten in a checkpoint |
//! | [`prints_in_a_line`] | traces that are hard to read |
//! | [`refuses_bad_configs`] (optional) | unsafe configurations that are accepted |
//! | [`duplicates_are_harmless`] (optional) | message handlers that are not idempotent |
//! | [`nothing_leaks_before_its_ticket`] (optional) | promises that a crash would break |
//! | [`round_trips`] (optional) | encodings that lose information |
//! | [`golden_bytes`] (optional) | encodings that older versions cannot read |
//! | [`bounded_state`] (optional) | queues that peers can fill |
//! | [`accepted_configs_are_total`] (optional) | configurations that should be rejected |
//! | [`commutes_with_renaming`] (optional) | rules that depend on the order of ids |
//! | [`decides_without_its_seed`] (optional) | random numbers in decisions about safety |
//!
//! A subject opts in to (*claims*) an optional property by implementing a method of [`Scripted`]. Otherwise
//! the test prints "not claimed".
//!
//! [`values`] has property tests for plain values, such as clocks, hash rings and failure detectors.
//! The [guide](crate::guide::properties) tests a ring, a clock and a state machine.

mod claims;
mod draw;
mod durability;
mod golden;
pub(crate) mod harness;
mod limits;
mod names;
mod prove;
mod purity;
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

/// Generates inputs for the property tests, and declares which optional properties the state machine has.
pub trait Scripted: Subject {
    /// Generates a message that is plausible in the current state. Use [`near`] for numbers and [`some_node`]
    /// for node ids, so that most messages are plausible and some are invalid.
    fn message(&self, g: &mut Gen, near: &Self::Machine) -> MessageOf<Self>;

    /// Generates a command that is plausible in the current state. Include the commands with which the
    /// application responds to events.
    fn plausible_command(&self, g: &mut Gen, near: &Self::Machine) -> CommandOf<Self>;

    /// The largest number of effects of one step, in a cluster of at most five nodes.
    fn effects_max(&self) -> usize;

    /// Configurations of node `id` that the state machine must reject.
    fn bad_configs(&self, _id: NodeId) -> Vec<ConfigOf<Self>> {
        Vec::new()
    }

    /// Generates an arbitrary configuration of node `id`, valid or not, from the random numbers alone.
    /// Implementing this claims that every accepted configuration is safe.
    fn some_config(&self, _g: &mut Gen, _id: NodeId, _plan: &Plan) -> Option<ConfigOf<Self>> {
        None
    }

    /// An upper bound on the size of the state with this configuration, in a cluster of at most five nodes.
    /// [`state_bytes`](Self::state_bytes) measures the size.
    fn state_bytes_max(&self, _config: &ConfigOf<Self>) -> Option<usize> {
        None
    }

    /// The size of a state, by default the number of bytes that the digest hashes. Add what the digest leaves
    /// out, such as queues of which it hashes only the length.
    fn state_bytes(&self, machine: &Self::Machine) -> usize {
        harness::hashed_bytes(machine)
    }

    /// Claims that behaviour is symmetric in the node ids, and describes where ids occur.
    fn names(&self) -> Option<Names<Self>> {
        None
    }

    /// Whether the machine hashes its node's id into its seed, as Raft does. Its timeouts then depend on that id, so
    /// [`commutes_with_renaming`] renames only the other nodes.
    fn mixes_id_into_seed(&self) -> bool {
        false
    }

    /// Claims that the seed affects only when the machine wants to be woken.
    fn decides_without_its_seed(&self) -> bool {
        false
    }

    /// The golden file of encodings that must never change.
    fn golden(&self) -> Option<Golden> {
        None
    }

    /// Whether this message is idempotent: a duplicate right after it changes nothing and emits nothing.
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

/// Generates a module with one `#[test]` for each [property](crate::laws) of state machines. The subject must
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
