//! Finds out why a value has changed when it was stored.
//!
//! One of the program's own conversions may change a value. But attributes such as `skip` can also make a type read other
//! fields or variants than it has written. Then it reads some bytes in another sense, or a part changes that no conversion has
//! seen.

use alloc::{vec, vec::Vec};
use core::{any::type_name, ops::Range};

use serde::{
    Serialize,
    de::{DeserializeOwned, Visitor},
};

use super::{Kind, Layout, own_types, written::Written};

/// What a [`Layout`] also records for this check.
#[derive(Default)]
pub(super) struct Trace {
    /// The offset of each `Option`. Its kind is that of a length.
    pub(super) options: Vec<usize>,
    /// The bytes that a conversion may have seen.
    conversions: Vec<Range<usize>>,
}

impl Trace {
    /// The visitor `V` has read these bytes for the type `wanted`.
    pub(super) fn on_visited<'de, V: Visitor<'de>>(&mut self, wanted: &str, bytes: Range<usize>) {
        let visitor = type_name::<V>();
        let is_handwritten = !visitor.starts_with("serde_core::") && !visitor.contains("::__Visitor");
        let is_other_type = !own_types(wanted).eq(own_types(type_name::<V::Value>()));
        if is_handwritten || is_other_type {
            self.conversions.push(bytes);
        }
    }
}

/// Whether `value` has become `decoded` because its type reads something else than it writes.
pub(in crate::saga) fn is_misread<T: Serialize + DeserializeOwned>(value: &T, decoded: &T) -> bool {
    let Some(written) = Written::of(value) else { return true };
    let mut read = Layout { trace: Some(Trace::default()), ..Layout::new(&written.bytes, false) };
    read.read::<T>();
    let trace = read.trace.take().unwrap_or_default();

    // A conversion may read these as numbers, which changes nothing.
    for kind in &mut read.kinds {
        if matches!(kind, Kind::Bool | Kind::Variant) {
            *kind = Kind::Unsigned;
        }
    }
    if read.has_failed || written.layout.conflict(&read).is_some() || written.options != trace.options {
        return true;
    }

    let again = Written::of(decoded).unwrap_or_default();
    shifts_variant(&written, &read) || changes_without_conversion(&written, &again, &trace)
}

/// Whether the number of a variant is read as another one than its name would be.
fn shifts_variant(written: &Written, read: &Layout<'_>) -> bool {
    written.variants.iter().any(|(&(_, _, name), &at)| {
        let is_known = read.enums.get(&at).is_some_and(|known| known.variants.contains(&name));
        is_known && read.position_of(at, Some(name)) != read.position_of(at, None)
    })
}

fn changes_without_conversion(written: &Written, again: &Written, trace: &Trace) -> bool {
    let mut is_converted = vec![false; written.bytes.len()];
    for bytes in &trace.conversions {
        is_converted[bytes.clone()].fill(true);
    }

    written.places.iter().any(|(path, place)| {
        let has_changed = again.places.get(path).is_none_or(|same| same.values != place.values);
        has_changed && !place.offsets.iter().any(|at| is_converted[*at])
    })
}
