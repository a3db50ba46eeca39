//! Checks that each step of a script gets the values that the steps before it have returned.
//!
//! Types are compared twice: on sample bytes when the script is built, which finds most mistakes before a
//! saga starts, and on the real results before each call, which finds the rest.

use alloc::{format, vec::Vec};
use core::any::type_name;

use serde::de::DeserializeOwned;

use super::{layout::Layout, plan::PlanError};

/// Zeros are empty collections and first variants. Ones are collections of one element and second variants.
const SAMPLES: [&[u8]; 2] = [&[0; 256], &[1; 256]];

/// The type of a step's argument or result.
#[derive(Clone, Copy)]
pub(super) struct Type {
    pub(super) name: &'static str,
    read: fn(&mut Layout<'_>),
}

impl Type {
    pub(super) fn of<T: DeserializeOwned>() -> Self {
        Self { name: type_name::<T>(), read: |layout| layout.read::<T>() }
    }
}

/// A step with the type of its result.
pub(super) type Source = (&'static str, Type);

/// What a step expects, and what it is given.
pub(super) struct Argument {
    pub(super) plan: &'static str,
    pub(super) step: &'static str,
    pub(super) expects: Type,
    pub(super) sources: Vec<Source>,
}

impl Argument {
    /// Compares the types, before there is any value. `earlier` are the steps of the earlier stages.
    pub(super) fn check_types(&self, earlier: &[Source]) -> Result<(), PlanError> {
        if self.has_same_types() {
            return Ok(());
        }
        let conflict =
            |sources: &[Source]| SAMPLES.iter().find_map(|sample| self.conflict(sources, sample, false));
        let Some(nth) = conflict(&self.sources) else { return Ok(()) };
        let is_taken = |name| self.sources.iter().any(|source| source.0 == name);
        let fits = |source: &&Source| conflict(&[&self.sources[..], &[**source]].concat()).is_none();
        let candidate = earlier.iter().rev().filter(|source| !is_taken(source.0)).find(fits);
        Err(match candidate {
            Some((candidate, _)) => self.missing(Some(candidate)),
            None => self.mismatch(nth),
        })
    }

    /// Checks that the step reads these results, one after the other, as the values that were returned.
    pub(super) fn check_values(&self, results: &[u8]) -> Result<(), PlanError> {
        self.conflict(&self.sources, results, true).map_or(Ok(()), |nth| Err(self.mismatch(nth)))
    }

    /// The usual case, which needs no samples. If different types share a name, the check of the values finds
    /// it.
    fn has_same_types(&self) -> bool {
        let names = self.sources.iter().map(|source| source.1.name).collect::<Vec<_>>().join(", ");
        self.expects.name == names || self.expects.name == format!("({names})")
    }

    /// The index of the first source that conflicts with the expected type. A type that rejects a mere sample
    /// proves nothing.
    fn conflict(&self, sources: &[Source], bytes: &[u8], is_real: bool) -> Option<usize> {
        let (mut given, mut expected) = (Layout::new(bytes, !is_real), Layout::new(bytes, !is_real));
        let mut ends = Vec::new();
        for (_, result) in sources {
            (result.read)(&mut given);
            ends.push(if given.failure().is_some() { usize::MAX } else { given.len() });
        }
        (self.expects.read)(&mut expected);
        let failure = given.failure().or(expected.failure()).filter(|_| is_real);
        let offset = given.conflict(&expected).or(failure)?;
        Some(ends.partition_point(|end| *end <= offset))
    }

    fn mismatch(&self, nth: usize) -> PlanError {
        let Some((takes, result)) = self.sources.get(nth).or(self.sources.last()) else {
            return self.missing(None);
        };
        let Self { plan, step, expects, .. } = self;
        PlanError::TypeMismatch { plan, step, expects: expects.name, takes, returns: result.name }
    }

    const fn missing(&self, candidate: Option<&'static str>) -> PlanError {
        PlanError::MissingTakes { plan: self.plan, step: self.step, expects: self.expects.name, candidate }
    }
}
