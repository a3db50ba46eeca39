//! Nodes and their weights.

use alloc::sync::Arc;
use core::num::NonZeroU32;

/// A node with its name, weight and failure domains.
///
/// ```
/// use quorate_hashring::{Node, Weight};
///
/// let node = Node::new("10.0.3.7:6379").weighing(Weight::new(4)?).within(["eu-west", "rack-3"]);
/// assert_eq!(node.domain(0), Some("eu-west"));
/// # Ok::<(), quorate_hashring::ZeroWeight>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Node {
    name: Arc<str>,
    weight: Weight,
    path: Arc<[Arc<str>]>,
}

impl Node {
    /// A node of weight 1 without failure domains.
    pub fn new(name: impl Into<Arc<str>>) -> Self {
        Self { name: name.into(), weight: Weight::ONE, path: Arc::default() }
    }

    /// Sets the weight.
    #[doc(alias = "with_weight")]
    #[must_use]
    pub fn weighing(mut self, weight: Weight) -> Self {
        self.weight = weight;
        self
    }

    /// Sets the failure domains, the widest first: for example region, availability zone and rack.
    #[doc(alias("zone", "rack", "locality"))]
    #[must_use]
    pub fn within<D: Into<Arc<str>>>(mut self, domains: impl IntoIterator<Item = D>) -> Self {
        self.path = domains.into_iter().map(Into::into).collect();
        self
    }

    /// The name, which is unique within a table. Names break all ties.
    pub fn name(&self) -> &str {
        &self.name
    }

    pub(crate) fn shared_name(&self) -> Arc<str> {
        Arc::clone(&self.name)
    }

    /// The capacity relative to other nodes.
    pub const fn weight(&self) -> Weight {
        self.weight
    }

    pub(crate) fn set_weight(&mut self, weight: Weight) -> Weight {
        core::mem::replace(&mut self.weight, weight)
    }

    /// The failure domains of the node, the widest first.
    pub fn path(&self) -> &[Arc<str>] {
        &self.path
    }

    /// The failure domain at `level`, where 0 is the widest.
    pub fn domain(&self, level: usize) -> Option<&str> {
        self.path.get(level).map(AsRef::as_ref)
    }
}

/// The capacity of a node relative to others: a node of weight 2 gets twice the keys of one of weight 1. It
/// is never 0. To give a node no keys, remove it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Weight(NonZeroU32);

impl Weight {
    /// The default weight.
    pub const ONE: Self = Self(NonZeroU32::MIN);

    /// A weight.
    ///
    /// # Errors
    ///
    /// The weight is 0.
    pub const fn new(weight: u32) -> Result<Self, ZeroWeight> {
        match NonZeroU32::new(weight) {
            Some(weight) => Ok(Self(weight)),
            None => Err(ZeroWeight),
        }
    }

    /// The number, at least 1.
    pub const fn get(self) -> u32 {
        self.0.get()
    }
}

impl Default for Weight {
    fn default() -> Self {
        Self::ONE
    }
}

impl core::fmt::Display for Weight {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        self.0.fmt(f)
    }
}

/// A weight must be at least 1. To give a node no keys, remove it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a weight must be at least 1; to give a node no keys, remove it")]
pub struct ZeroWeight;
