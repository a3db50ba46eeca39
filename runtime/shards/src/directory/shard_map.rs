//! A map by shard that is cheap to clone and to compare with its clone. Each edit of the directory makes a
//! new version of the table, and rebalancing takes about one edit per shard.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Deserializer, Serialize, Serializer, ser::SerializeMap as _};

use crate::id::GroupId;

/// How many consecutive shards share a page.
const PAGE_SHARDS: GroupId = 32;

/// Clones share their pages until one is changed. It is stored like a `BTreeMap`.
#[derive(Clone, Debug)]
pub(crate) struct ShardMap<V> {
    /// The pages by number. No page is empty.
    pages: BTreeMap<GroupId, Arc<BTreeMap<GroupId, V>>>,
}

impl<V> ShardMap<V> {
    #[expect(clippy::trivially_copy_pass_by_ref, reason = "the signature of the standard maps")]
    pub(crate) fn get(&self, id: &GroupId) -> Option<&V> {
        self.pages.get(&(id / PAGE_SHARDS))?.get(id)
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = (&GroupId, &V)> {
        self.pages.values().flat_map(|page| page.iter())
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    pub(crate) fn len(&self) -> usize {
        self.pages.values().map(|page| page.len()).sum()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.pages.is_empty()
    }
}

impl<V: Clone + PartialEq> ShardMap<V> {
    pub(super) fn get_mut(&mut self, id: GroupId) -> Option<&mut V> {
        Arc::make_mut(self.pages.get_mut(&(id / PAGE_SHARDS))?).get_mut(&id)
    }

    pub(super) fn insert(&mut self, id: GroupId, value: V) {
        Arc::make_mut(self.pages.entry(id / PAGE_SHARDS).or_default()).insert(id, value);
    }

    pub(super) fn remove(&mut self, id: GroupId) -> Option<V> {
        let page = Arc::make_mut(self.pages.get_mut(&(id / PAGE_SHARDS))?);
        let value = page.remove(&id);
        if page.is_empty() {
            self.pages.remove(&(id / PAGE_SHARDS));
        }
        value
    }

    /// The entries that `old` lacks, or has with another value.
    pub(crate) fn changed_since<'a>(&'a self, old: &'a Self) -> impl Iterator<Item = (&'a GroupId, &'a V)> {
        let is_shared = |number, page| old.pages.get(number).is_some_and(|old| Arc::ptr_eq(old, page));
        let changed_pages = self.pages.iter().filter(move |(number, page)| !is_shared(*number, *page));
        changed_pages.flat_map(|(_, page)| page.iter()).filter(|(id, value)| old.get(id) != Some(*value))
    }
}

impl<V> Default for ShardMap<V> {
    fn default() -> Self {
        Self { pages: BTreeMap::new() }
    }
}

impl<V: Clone + PartialEq> FromIterator<(GroupId, V)> for ShardMap<V> {
    fn from_iter<I: IntoIterator<Item = (GroupId, V)>>(entries: I) -> Self {
        let mut map = Self::default();
        for (id, value) in entries {
            map.insert(id, value);
        }
        map
    }
}

impl<V: Serialize> Serialize for ShardMap<V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.len()))?;
        for (id, value) in self.iter() {
            map.serialize_entry(id, value)?;
        }
        map.end()
    }
}

impl<'de, V: Clone + PartialEq + Deserialize<'de>> Deserialize<'de> for ShardMap<V> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(BTreeMap::deserialize(deserializer)?.into_iter().collect())
    }
}
