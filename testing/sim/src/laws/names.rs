use core::fmt;

use quickcheck::Gen;
use quorate_machine::{Effect, Input, InputOf, Machine as _, NodeId};

use crate::{
    laws::{
        Finding, Scripted, below,
        harness::{Harness, Inputs, checkpoint_image, config},
    },
    subject::{CommandOf, ConfigOf, EffectOf, EventOf, ImageOf, MessageOf, RecordOf, Subject},
};

/// A permutation of the first few node ids, which may include one that is not in the cluster. All other ids
/// stay the same.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Renaming {
    /// The new names of n1, n2 and so on.
    names: Vec<NodeId>,
}

impl Renaming {
    /// Shuffles the ids of `nodes` nodes and one more (Fisher-Yates).
    fn random(g: &mut Gen, nodes: u8) -> Self {
        let mut names: Vec<_> = (1..=u64::from(nodes) + 1).map(NodeId).collect();
        for left in (1..names.len()).rev() {
            let pick = below(g, left as u64 + 1);
            names.swap(left, usize::try_from(pick).unwrap_or(0));
        }
        Self { names }
    }

    /// Changes the permutation so that it maps `id` to itself.
    fn keep(&mut self, id: NodeId) {
        let other = self.of(id);
        for name in &mut self.names {
            if *name == id {
                *name = other;
            } else if *name == other {
                *name = id;
            }
        }
    }

    /// The new id for `id`.
    #[must_use]
    pub fn of(&self, id: NodeId) -> NodeId {
        let index = id.0.checked_sub(1).and_then(|index| usize::try_from(index).ok());
        index.and_then(|index| self.names.get(index)).copied().unwrap_or(id)
    }

    /// Replaces `id` with its new id.
    pub fn rename(&self, id: &mut NodeId) {
        *id = self.of(*id);
    }
}

/// Where a machine's values contain node ids. Each field renames the ids in one kind of value, in place. The
/// default renames nothing. The sender and the receiver of a message are renamed automatically.
///
/// ```
/// use quorate_machine::NodeId;
/// use quorate_sim::{Subject, laws::Names};
///
/// # use quorate_machine::{Durable, InputOf, Machine, OutboxOf, Seed, Time};
/// # #[derive(Clone)]
/// # struct Node;
/// # impl Machine for Node {
/// #     type Message = u64; type Command = u64; type Record = Vote; type Event = u64;
/// #     fn step(&mut self, _: Time, _: InputOf<Self>, _: &mut OutboxOf<Self>) {}
/// #     fn deadline(&self) -> Option<Time> { None }
/// #     fn digest(&self, _: &mut dyn core::hash::Hasher) {}
/// # }
/// # impl Durable for Node {
/// #     type Config = Config; type Image = Option<NodeId>; type Error = ();
/// #     fn absorb(_: &mut Option<NodeId>, _: Vote) -> Result<(), ()> { Ok(()) }
/// #     fn recover(_: Config, _: Option<NodeId>, _: Seed, _: Time) -> Result<Self, ()> { Ok(Self) }
/// #     fn checkpoint(&self, _: &mut dyn FnMut(Vote)) {}
/// # }
/// struct Config {
///     id: NodeId,
/// }
///
/// #[derive(Clone, Debug)]
/// struct Vote(NodeId);
///
/// fn names<S: Subject<Machine = Node>>() -> Names<S> {
///     Names {
///         config: |config, by| by.rename(&mut config.id),
///         record: |vote, by| by.rename(&mut vote.0),
///         image: |vote, by| *vote = vote.map(|id| by.of(id)),
///         ..Names::default()
///     }
/// }
/// ```
pub struct Names<S: Subject> {
    /// Renames ids in a configuration.
    pub config: fn(&mut ConfigOf<S>, &Renaming),
    /// Renames ids in a message.
    pub message: fn(&mut MessageOf<S>, &Renaming),
    /// Renames ids in a command.
    pub command: fn(&mut CommandOf<S>, &Renaming),
    /// Renames ids in a record.
    pub record: fn(&mut RecordOf<S>, &Renaming),
    /// Renames ids in an event. It may erase an id that the machine picks from several equally valid ones, because it is
    /// also applied to the events of the renamed machine, with a renaming that changes nothing.
    pub event: fn(&mut EventOf<S>, &Renaming),
    /// Renames ids in an image.
    pub image: fn(&mut ImageOf<S>, &Renaming),
}

impl<S: Subject> Default for Names<S> {
    fn default() -> Self {
        Self {
            config: |_, _| {},
            message: |_, _| {},
            command: |_, _| {},
            record: |_, _| {},
            event: |_, _| {},
            image: |_, _| {},
        }
    }
}

impl<S: Subject> fmt::Debug for Names<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Names").finish_non_exhaustive()
    }
}

impl<S: Subject> Names<S> {
    fn input(&self, input: InputOf<S::Machine>, by: &Renaming) -> InputOf<S::Machine> {
        match input {
            Input::Receive { from, mut message } => {
                (self.message)(&mut message, by);
                Input::Receive { from: by.of(from), message }
            }
            Input::Submit { tag, mut command } => {
                (self.command)(&mut command, by);
                Input::Submit { tag, command }
            }
            Input::Persisted(ticket) => Input::Persisted(ticket),
            Input::Wake => Input::Wake,
        }
    }

    fn effect(&self, effect: &EffectOf<S>, by: &Renaming) -> EffectOf<S> {
        let mut effect = effect.clone();
        match &mut effect {
            Effect::Send { to, message } => {
                by.rename(to);
                (self.message)(message, by);
            }
            Effect::Persist { record, .. } => (self.record)(record, by),
            Effect::Emit(event) => (self.event)(event, by),
        }

        effect
    }
}

/// Symmetry: permuting the node ids permutes the behaviour in the same way. Only two things may depend on the
/// ids: the order of messages to several peers, and the ids that [`Names::event`] erases.
///
/// # Errors
/// Returns the difference.
pub fn commutes_with_renaming<S: Scripted>(subject: &S, g: &mut Gen) -> Result<Finding, String> {
    let Some(names) = subject.names() else { return Ok(Finding::NotClaimed) };
    let mut first = Harness::after_restarts(subject, g)?;
    let mut by = Renaming::random(g, first.plan.nodes);
    if subject.mixes_id_into_seed() {
        by.keep(first.id);
    }

    let mut second = renamed(&first, &names, &by)?;
    let mut expected_steps = Vec::new();
    let script = first.run_script(g, Inputs::Arbitrary, |harness, _, effects| {
        let effects = effects.iter().map(|effect| names.effect(effect, &by)).collect();
        expected_steps.push((described(effects), harness.machine.deadline()));
        Ok(())
    })?;

    let unchanged = Renaming { names: Vec::new() };
    for ((step, (now, input)), expected) in script.into_iter().enumerate().zip(expected_steps) {
        let mut effects = second.feed(now, names.input(input, &by))?;
        for effect in &mut effects {
            if let Effect::Emit(event) = effect {
                (names.event)(event, &unchanged);
            }
        }

        let actual = (described(effects), second.machine.deadline());
        if expected != actual {
            return Err(format!(
                "at input {step}, with ids renamed to {:?}, one produces {expected:?} and the other {actual:?}",
                by.names
            ));
        }
    }

    let mut image = checkpoint_image(&first.machine)?;
    (names.image)(&mut image, &by);
    if image == checkpoint_image(&second.machine)? {
        Ok(Finding::Kept)
    } else {
        Err(format!("with ids renamed to {:?}, the checkpoints fold to different images", by.names))
    }
}

/// Starts the same machine again, with the ids in its configuration and its image renamed.
fn renamed<'a, S: Scripted>(
    harness: &Harness<'a, S>,
    names: &Names<S>,
    by: &Renaming,
) -> Result<Harness<'a, S>, String> {
    let mut config = config(harness.subject, &harness.plan, harness.id);
    let mut image = harness.base.clone();
    (names.config)(&mut config, by);
    (names.image)(&mut image, by);

    Harness::configured(
        harness.subject,
        harness.plan.clone(),
        by.of(harness.id),
        config,
        image,
        harness.seed,
        harness.now,
    )
}

/// Prints the effects. Messages to several peers in a row are sorted by the peers' ids.
fn described<M, R, E>(mut effects: Vec<Effect<M, R, E>>) -> String
where
    Effect<M, R, E>: fmt::Debug,
{
    let recipient = |effect: &Effect<M, R, E>| match effect {
        Effect::Send { to, .. } => Some(*to),
        Effect::Persist { .. } | Effect::Emit(_) => None,
    };
    for row in effects.chunk_by_mut(|a, b| recipient(a).is_some() && recipient(b).is_some()) {
        row.sort_by_key(recipient);
    }
    format!("{effects:?}")
}
