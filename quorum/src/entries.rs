//! The public interface of `Entries`, which is the same in both logs.

/// Implements the methods and traits of `struct Entries(Batch<Entry>)`. The three types, `Vec` and the
/// feature `serde` are the caller's. Not part of the public API.
#[doc(hidden)]
#[macro_export]
macro_rules! impl_entries {
    () => {
        impl Entries {
            /// An empty batch.
            pub const fn new() -> Self {
                Self(Batch::new())
            }

            /// An upper bound of the encoded size of all entries, in bytes.
            #[inline]
            pub fn bytes_bound(&self) -> usize {
                self.0.bytes_bound()
            }

            /// The entries from position `from` on. Allocates only if some are left out.
            #[must_use]
            #[inline]
            pub(crate) fn suffix(self, from: usize) -> Self {
                if from == 0 { self } else { Self(self.0.without_first(from)) }
            }

            #[inline]
            pub(crate) fn count(&self) -> u64 {
                self.0.count()
            }
        }

        impl core::ops::Deref for Entries {
            type Target = [Entry];

            #[inline]
            fn deref(&self) -> &[Entry] {
                &self.0
            }
        }

        impl From<Entry> for Entries {
            fn from(entry: Entry) -> Self {
                Self(Batch::one(entry))
            }
        }

        impl From<Vec<Entry>> for Entries {
            fn from(entries: Vec<Entry>) -> Self {
                Self(entries.into())
            }
        }

        impl FromIterator<Entry> for Entries {
            fn from_iter<I: IntoIterator<Item = Entry>>(entries: I) -> Self {
                Self(entries.into_iter().collect())
            }
        }

        impl core::fmt::Debug for Entries {
            fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
                self.0.fmt(f)
            }
        }

        #[cfg(feature = "serde")]
        impl serde::Serialize for Entries {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_seq(self.iter())
            }
        }

        #[cfg(feature = "serde")]
        impl<'de> serde::Deserialize<'de> for Entries {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                Ok(Vec::deserialize(deserializer)?.into())
            }
        }
    };
}
