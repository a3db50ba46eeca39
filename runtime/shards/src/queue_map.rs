//! An ordered map for keys that mostly come and go in ascending order, as call ids and their timers do.

use std::{
    collections::{BTreeMap, VecDeque},
    iter,
};

/// The capacity that the queue may keep however short it gets.
const KEPT_CAPACITY: usize = 512;

/// Adding a highest key and removing the lowest take constant time. Other operations take amortized O(log n).
#[derive(Clone)]
pub(crate) struct QueueMap<K, V> {
    /// In ascending order. A removed value leaves a gap, but never at either end.
    queue: VecDeque<(K, Option<V>)>,
    /// The number of gaps, which is at most half of the queue's length.
    gaps: usize,
    /// The entries that were added out of order. None of their keys is in the queue.
    out_of_order: BTreeMap<K, V>,
}

impl<K, V> Default for QueueMap<K, V> {
    fn default() -> Self {
        Self { queue: VecDeque::new(), gaps: 0, out_of_order: BTreeMap::new() }
    }
}

impl<K: Ord + Copy, V> QueueMap<K, V> {
    pub(crate) fn len(&self) -> usize {
        self.queue.len() - self.gaps + self.out_of_order.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.queue.is_empty() && self.out_of_order.is_empty()
    }

    #[inline]
    pub(crate) fn first_key(&self) -> Option<K> {
        let queued = self.queue.front().map(|(key, _)| *key);
        let Some((&out_of_order, _)) = self.out_of_order.first_key_value() else { return queued };
        match queued {
            Some(queued) => Some(queued.min(out_of_order)),
            None => Some(out_of_order),
        }
    }

    #[inline]
    pub(crate) fn get(&self, key: K) -> Option<&V> {
        match self.position(key) {
            Some(at) => self.queue[at].1.as_ref(),
            None => self.out_of_order.get(&key),
        }
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, key: K) -> Option<&mut V> {
        match self.position(key) {
            Some(at) => self.queue[at].1.as_mut(),
            None => self.out_of_order.get_mut(&key),
        }
    }

    /// Returns whether the key is new. Otherwise its value is replaced.
    #[inline]
    pub(crate) fn insert(&mut self, key: K, value: V) -> bool {
        if self.queue.back().is_none_or(|(last, _)| *last < key) && !self.out_of_order.contains_key(&key) {
            self.queue.push_back((key, Some(value)));
            return true;
        }

        let Some(at) = self.position(key) else { return self.out_of_order.insert(key, value).is_none() };
        let was_gap = self.queue[at].1.replace(value).is_none();
        self.gaps -= usize::from(was_gap);
        was_gap
    }

    #[inline]
    pub(crate) fn remove(&mut self, key: K) -> Option<V> {
        let Some(at) = self.position(key) else { return self.out_of_order.remove(&key) };
        let value = if at == 0 {
            self.queue.pop_front()?.1
        } else {
            self.gaps += usize::from(self.queue[at].1.is_some());
            self.queue[at].1.take()
        };
        self.compact();
        value
    }

    /// Removes the entries with lower keys, and shows each value to `removed`.
    pub(crate) fn remove_below(&mut self, end: K, mut removed: impl FnMut(&V)) {
        while let Some((_, value)) = self.queue.front().filter(|(key, _)| *key < end) {
            match value {
                Some(value) => removed(value),
                None => self.gaps -= 1,
            }
            self.queue.pop_front();
        }

        while let Some(first) = self.out_of_order.first_entry().filter(|first| *first.key() < end) {
            removed(&first.remove());
        }
        self.compact();
    }

    /// The entries in the order of their keys.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        let mut queued = self.queue.iter().filter_map(|(key, value)| Some((key, value.as_ref()?))).peekable();
        let mut out_of_order = self.out_of_order.iter().peekable();
        iter::from_fn(move || match (queued.peek(), out_of_order.peek()) {
            (Some((queued_key, _)), Some((other_key, _))) if other_key < queued_key => out_of_order.next(),
            (Some(_), _) => queued.next(),
            (None, _) => out_of_order.next(),
        })
    }

    pub(crate) fn shrink_to_fit(&mut self) {
        self.queue.shrink_to_fit();
        if self.out_of_order.is_empty() {
            self.out_of_order = BTreeMap::new(); // frees the node that an emptied `BTreeMap` keeps
        }
    }

    /// Where the queue has this key, or its gap.
    #[inline]
    fn position(&self, key: K) -> Option<usize> {
        if self.queue.back()?.0 < key {
            None
        } else if self.queue.front()?.0 == key {
            Some(0)
        } else {
            self.queue.binary_search_by_key(&key, |(key, _)| *key).ok()
        }
    }

    #[inline]
    fn compact(&mut self) {
        if self.gaps > 0 {
            self.close_gaps();
        }
        if self.queue.capacity() > KEPT_CAPACITY.max(4 * self.queue.len()) {
            self.queue.shrink_to(KEPT_CAPACITY.max(2 * self.queue.len()));
        }
    }

    fn close_gaps(&mut self) {
        while self.queue.front().is_some_and(|(_, value)| value.is_none()) {
            self.queue.pop_front();
            self.gaps -= 1;
        }

        while self.queue.back().is_some_and(|(_, value)| value.is_none()) {
            self.queue.pop_back();
            self.gaps -= 1;
        }

        if 2 * self.gaps > self.queue.len() {
            self.queue.retain(|(_, value)| value.is_some());
            self.gaps = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_machine::Rng;

    use super::*;

    #[test]
    fn a_queue_map_behaves_like_a_b_tree() {
        for seed in 0..40 {
            let mut rng = Rng::new(seed);
            let mut map = QueueMap::default();
            let mut model = BTreeMap::new();
            for step in 0..500 {
                let key = step / 4 + rng.below(1 + seed);
                match rng.below(5) {
                    0 | 1 => assert_eq!(map.insert(key, step), model.insert(key, step).is_none()),
                    2 | 3 => assert_eq!(map.remove(key), model.remove(&key)),
                    _ if step % 3 == 0 => {
                        let first = map.first_key().and_then(|key| Some((key, map.remove(key)?)));
                        assert_eq!(first, model.pop_first());
                    }
                    _ if step % 16 == 0 => {
                        let kept = model.split_off(&key);
                        let mut sum = 0;
                        map.remove_below(key, |value| sum += value);
                        assert_eq!(sum, std::mem::replace(&mut model, kept).values().sum::<u64>());
                    }
                    _ => assert_eq!(map.get_mut(key), model.get_mut(&key)),
                }
                assert_eq!((map.len(), map.is_empty()), (model.len(), model.is_empty()));
                assert_eq!((map.first_key(), map.get(key)), (model.keys().next().copied(), model.get(&key)));
                assert!(map.iter().eq(&model));
            }
        }
    }

    #[test]
    fn an_entry_that_stays_does_not_keep_the_memory_of_later_ones() {
        let mut map = QueueMap::default();
        for key in 0..10_000 {
            map.insert(key, ());
        }
        for key in 1..9_999 {
            map.remove(key);
        }
        assert_eq!(map.len(), 2);
        assert!(map.queue.capacity() <= KEPT_CAPACITY);
    }
}
