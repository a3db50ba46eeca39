//! The values in recorded histories, which cover those of EDN and JSON.

use alloc::{collections::BTreeSet, string::String, vec::Vec};
use core::fmt;

/// A value in a recorded history.
#[derive(Clone, Debug, Default, Eq, PartialOrd, Ord, Hash)]
#[expect(clippy::derived_hash_with_manual_eq, reason = "equality is what would be derived, and faster")]
pub enum Value {
    /// `nil`, `null`.
    #[default]
    Nil,
    /// `true`, `false`.
    Bool(bool),
    /// An integer.
    Int(i64),
    /// A string.
    Text(String),
    /// A keyword, without its colon, or a symbol.
    Word(String),
    /// A vector, list or array.
    List(Vec<Value>),
    /// A set.
    Set(BTreeSet<Value>),
    /// A map or object, sorted by key.
    Map(Vec<(Value, Value)>),
}

impl Value {
    /// The largest depth of nested values.
    pub const DEPTH_MAX: usize = 64;

    #[inline(never)]
    fn eq_uninlined(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Nil, Self::Nil) => true,
            (Self::Bool(one), Self::Bool(other)) => one == other,
            (Self::Int(one), Self::Int(other)) => one == other,
            (Self::Text(one), Self::Text(other)) | (Self::Word(one), Self::Word(other)) => one == other,
            (Self::List(one), Self::List(other)) => one == other,
            (Self::Set(one), Self::Set(other)) => one == other,
            (Self::Map(one), Self::Map(other)) => one == other,
            (
                Self::Nil
                | Self::Bool(_)
                | Self::Int(_)
                | Self::Text(_)
                | Self::Word(_)
                | Self::List(_)
                | Self::Set(_)
                | Self::Map(_),
                _,
            ) => false,
        }
    }

    /// The text of a string, keyword or symbol.
    pub fn name(&self) -> Option<&str> {
        match self {
            Self::Text(name) | Self::Word(name) => Some(name),
            Self::Nil | Self::Bool(_) | Self::Int(_) | Self::List(_) | Self::Set(_) | Self::Map(_) => None,
        }
    }

    /// The values of a list.
    pub fn list(&self) -> Option<&[Self]> {
        if let Self::List(list) = self { Some(list) } else { None }
    }

    /// The value as an integer.
    pub const fn int(&self) -> Option<i64> {
        if let Self::Int(number) = self { Some(*number) } else { None }
    }

    /// The value with this name in a map.
    pub fn get(&self, name: &str) -> Option<&Self> {
        let Self::Map(map) = self else { return None };
        map.iter().find(|(key, _)| key.name() == Some(name)).map(|(_, value)| value)
    }
}

impl PartialEq for Value {
    /// Most values are numbers, and long lists of them are compared, so this case is inlined.
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Int(one), Self::Int(other)) => one == other,
            _ => self.eq_uninlined(other),
        }
    }
}

/// Writes EDN.
impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nil => f.write_str("nil"),
            Self::Bool(value) => write!(f, "{value}"),
            Self::Int(number) => write!(f, "{number}"),
            Self::Text(text) => write!(f, "{text:?}"),
            Self::Word(word) => write!(f, ":{word}"),
            Self::List(list) => write_sequence(f, "[", list, "]"),
            Self::Set(set) => write_sequence(f, "#{", set, "}"),
            Self::Map(map) => {
                f.write_str("{")?;
                for (index, (key, value)) in map.iter().enumerate() {
                    write!(f, "{}{key} {value}", if index > 0 { ", " } else { "" })?;
                }
                f.write_str("}")
            }
        }
    }
}

fn write_sequence<'a>(
    f: &mut fmt::Formatter<'_>,
    open: &str,
    values: impl IntoIterator<Item = &'a Value>,
    close: &str,
) -> fmt::Result {
    f.write_str(open)?;
    for (index, value) in values.into_iter().enumerate() {
        write!(f, "{}{value}", if index > 0 { " " } else { "" })?;
    }
    f.write_str(close)
}

impl core::str::FromStr for Value {
    type Err = super::Mistake;

    /// Reads EDN.
    fn from_str(text: &str) -> Result<Self, super::Mistake> {
        super::edn::value(text)
    }
}
