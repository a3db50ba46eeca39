//! Which settings have which extreme values in one run.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// There are three large values, because some settings must be smaller than others.
#[derive(Clone, Copy, Debug)]
pub(super) enum Extreme {
    Zero,
    One,
    Large,
    Larger,
    Largest,
}

impl Extreme {
    pub(super) const ALL: [Self; 5] = [Self::Zero, Self::One, Self::Large, Self::Larger, Self::Largest];
}

/// The type of a numeric setting.
pub trait Number: Copy {
    /// Zero, one, and three large values in ascending order.
    const EXTREMES: [Self; 5];
}

impl Number for u8 {
    const EXTREMES: [Self; 5] = [0, 1, Self::MAX / 2, Self::MAX - 1, Self::MAX];
}

impl Number for u32 {
    const EXTREMES: [Self; 5] = [0, 1, Self::MAX / 2, Self::MAX - 1000, Self::MAX];
}

impl Number for u64 {
    const EXTREMES: [Self; 5] = [0, 1, Self::MAX / 2, Self::MAX - 1000, Self::MAX];
}

impl Number for usize {
    const EXTREMES: [Self; 5] = [0, 1, Self::MAX / 2, Self::MAX - 1000, Self::MAX];
}

impl Number for f64 {
    const EXTREMES: [Self; 5] = [0.0, 1.0, Self::MAX / 2.0, Self::MAX, Self::INFINITY];
}

impl Number for Duration {
    const EXTREMES: [Self; 5] = [
        Self::ZERO,
        Self::from_nanos(1),
        Self::from_nanos(u64::MAX),
        Self::from_secs(u64::MAX / 2),
        Self::MAX,
    ];
}

/// The settings of one run. By default, all have their ordinary values.
#[derive(Clone, Default)]
pub struct Trial {
    pub(super) extremes: BTreeMap<&'static str, Extreme>,
    /// The settings that the nodes have asked for at their start.
    pub(super) settings: BTreeSet<&'static str>,
}

impl Trial {
    /// A copy in which one more setting is extreme.
    pub(super) fn with(&self, setting: &'static str, extreme: Extreme) -> Self {
        let mut trial = self.clone();
        trial.extremes.insert(setting, extreme);
        trial
    }

    /// The extreme value of a setting, if it has one in this run.
    pub fn get<T: Number>(&mut self, setting: &'static str) -> Option<T> {
        self.settings.insert(setting);
        let extreme = *self.extremes.get(setting)?;
        Some(T::EXTREMES[extreme as usize])
    }

    /// Overwrites a field if its setting is extreme in this run.
    pub fn vary<T: Number>(&mut self, setting: &'static str, field: &mut T) {
        if let Some(value) = self.get(setting) {
            *field = value;
        }
    }
}
