//! Enums in configuration files, where a variant with data is a map whose only key is the variant's name.
//!
//! `quorate-hashring` depends on none of our crates, so it and `quorate-phi-detector` have the same
//! `src/serial/variant.rs`. A test in `quorate-stored` compares them.

use alloc::string::String;
use core::{any::type_name, fmt};

use serde::{
    Deserialize, Deserializer,
    de::{DeserializeSeed, EnumAccess, Error, MapAccess, VariantAccess, Visitor, value::StrDeserializer},
};

/// Parts of the type names of deserializers that must not be asked for an enum.
const ASKED_FOR_ANY: [&str; 7] = [
    // These demand a tag (`!name`), and reject a map.
    "serde_yaml::",
    "serde_yaml_ng::",
    "serde_yml::",
    "serde_norway::",
    "yaml_serde::",
    // This ignores all keys of a map but the first.
    "figment::",
    // This panics if the data of a variant is missing, and ignores the fields of a unit variant.
    "config::value::Value",
];

/// Wraps the deserializer of an enum, so that it accepts a map besides the format's own notation.
pub(super) struct OrMap<D>(pub(super) D);

impl<'de, D: Deserializer<'de>> Deserializer<'de> for OrMap<D> {
    type Error = D::Error;

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option unit
        unit_struct newtype_struct seq tuple tuple_struct map struct identifier ignored_any
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.0.deserialize_any(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        if must_ask_for_any(type_name::<D>(), type_name::<D::Error>()) {
            self.0.deserialize_any(VariantVisitor(visitor))
        } else {
            self.0.deserialize_enum(name, variants, visitor)
        }
    }
}

/// Whether a deserializer is one of [`ASKED_FOR_ANY`].
///
/// No request suits all formats: RON drops the name of the variant unless it is asked for an enum. serde cannot
/// tell formats apart, so this checks type names. A deserializer that it does not recognize is asked for an
/// enum, as by a derived implementation.
fn must_ask_for_any(deserializer: &str, error: &str) -> bool {
    // The buffers behind `flatten` and `untagged` read maps. Their names include the format's error type.
    let is_buffer = deserializer.contains(error);
    !is_buffer && ASKED_FOR_ANY.iter().any(|name| deserializer.contains(name))
}

/// Passes a name, a tagged value or a map to the visitor of an enum.
struct VariantVisitor<V>(V);

impl<'de, V: Visitor<'de>> Visitor<'de> for VariantVisitor<V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.expecting(f)
    }

    /// Version 0.14 of the `config` crate would ignore the case if it were asked for an enum. All our names are
    /// in lowercase.
    fn visit_str<E: Error>(self, name: &str) -> Result<V::Value, E> {
        let name = name.to_ascii_lowercase();
        self.0.visit_enum(StrDeserializer::new(&name))
    }

    fn visit_enum<A: EnumAccess<'de>>(self, tagged: A) -> Result<V::Value, A::Error> {
        self.0.visit_enum(tagged)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<V::Value, A::Error> {
        let value = self.0.visit_enum(Entry(&mut map))?;
        match map.next_key::<String>()? {
            None => Ok(value),
            Some(key) => Err(A::Error::custom(format_args!("unexpected key `{key}`, expected only one key"))),
        }
    }
}

/// The next entry of a map as a variant. serde's own adapter would reject an empty table for a unit variant.
struct Entry<A>(A);

impl<'de, A: MapAccess<'de>> EnumAccess<'de> for Entry<A> {
    type Error = A::Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(mut self, seed: S) -> Result<(S::Value, Self), A::Error> {
        match self.0.next_key_seed(seed)? {
            Some(name) => Ok((name, self)),
            None => Err(A::Error::invalid_length(0, &"a table with one key")),
        }
    }
}

impl<'de, A: MapAccess<'de>> VariantAccess<'de> for Entry<A> {
    type Error = A::Error;

    fn unit_variant(mut self) -> Result<(), A::Error> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields, expecting = "an empty table")]
        struct Empty {}

        self.0.next_value::<Option<Empty>>()?;
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(mut self, seed: S) -> Result<S::Value, A::Error> {
        self.0.next_value_seed(seed)
    }

    fn tuple_variant<V: Visitor<'de>>(mut self, _: usize, visitor: V) -> Result<V::Value, A::Error> {
        self.0.next_value_seed(Fields(visitor))
    }

    fn struct_variant<V: Visitor<'de>>(mut self, _: &[&str], visitor: V) -> Result<V::Value, A::Error> {
        self.0.next_value_seed(Fields(visitor))
    }
}

/// Passes the fields of a variant to their visitor.
struct Fields<V>(V);

impl<'de, V: Visitor<'de>> DeserializeSeed<'de> for Fields<V> {
    type Value = V::Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<V::Value, D::Error> {
        deserializer.deserialize_any(self.0)
    }
}
