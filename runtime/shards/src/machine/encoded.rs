//! Encodes the user's changes and queries.
//!
//! A command is made without its node, which may not know the cluster's encoding yet either. So it gets the likelier
//! encoding, and the node converts it if the cluster has the other one.

use std::collections::BTreeSet;

use quorate_replica::{Encoding, Unreadable};
use serde::{Serialize, de::DeserializeOwned};

use super::{Config, command::Call};
use crate::{
    Error, Key, Part,
    request::{BYTES_MAX, Change, KEYS_MAX},
    small_bytes::SmallBytes,
    state::decode_key,
};

/// How the values of a call, and so its replies, are encoded.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Form {
    pub(super) encoding: Encoding,
    /// Why the other encoding cannot store the call, if that was tried.
    other_error: Option<Box<str>>,
}

impl Form {
    /// For a call with only this crate's own types.
    pub(super) const OWN: Self = Self::of(Encoding::Positions);

    const fn of(encoding: Encoding) -> Self {
        Self { encoding, other_error: None }
    }

    /// Converts a change or a query to the cluster's encoding.
    pub(super) fn adapt(&mut self, call: &mut Call, wanted: Encoding, config: &Config) -> Result<(), Error> {
        if self.encoding == wanted || !matches!(call, Call::Read { .. } | Call::Write(_)) {
            return Ok(());
        }
        if let Some(why) = &self.other_error {
            return Err(Error::Invalid(why.to_string()));
        }

        *call =
            (config.convert)(call, self.encoding, wanted).map_err(|why| Error::Invalid(why.to_string()))?;
        *self = Self::of(wanted);
        Ok(())
    }

    /// Checks that every node can read the changes of a call.
    pub(super) fn check_version(&self, call: &Call, is_upgraded: bool) -> Result<(), Error> {
        let Call::Write(changes) = call else { return Ok(()) };
        for change in changes {
            let checked = self.encoding.check_version(&change.encoded, is_upgraded);
            checked.map_err(|why| Error::Invalid(why.to_string()))?;
        }
        Ok(())
    }
}

/// Encodes a call in the likelier encoding, or else in the other one.
pub(super) fn in_either(
    likely: Encoding,
    encode: &dyn Fn(Encoding) -> Result<Call, Unreadable>,
) -> Result<(Call, Form), Unreadable> {
    let why = match encode(likely) {
        Ok(call) => return Ok((call, Form::of(likely))),
        Err(why) => why,
    };

    let other = if likely == Encoding::Names { Encoding::Positions } else { Encoding::Names };
    match encode(other) {
        Ok(call) => Ok((call, Form { encoding: other, other_error: Some(why.to_string().into()) })),
        Err(_) => Err(why),
    }
}

pub(super) fn convert<S: Part>(call: &Call, from: Encoding, to: Encoding) -> Result<Call, Unreadable> {
    match call {
        Call::Read { key, query } => read::<S>(to, &decode_key(key)?, &from.decode(query)?),
        Call::Write(changes) => {
            let mut decoded = Vec::new();
            for Change { key, encoded, .. } in changes {
                decoded.push((decode_key(key)?, from.decode(encoded)?));
            }
            write::<S>(to, &decoded)
        }
        Call::Edit(_) | Call::Refresh | Call::Export(..) => Ok(call.clone()),
    }
}

pub(super) fn read<S: Part>(encoding: Encoding, key: &S::Key, query: &S::Query) -> Result<Call, Unreadable> {
    let (key, query) = encode_checked(encoding, key, query)?;
    check_limit(key.len() + query.len(), BYTES_MAX, "bytes")?;
    Ok(Call::Read { key, query })
}

pub(super) fn write<S: Part>(encoding: Encoding, changes: &[S::Command]) -> Result<Call, Unreadable> {
    check_limit(changes.len(), KEYS_MAX, "keys")?;

    let mut all = Vec::with_capacity(changes.len());
    let mut bytes = 0;
    for (index, (key, change)) in changes.iter().enumerate() {
        let (key, encoded) = encode_checked(encoding, key, change)?;
        bytes += key.len() + encoded.len();
        check_limit(bytes, BYTES_MAX, "bytes")?;
        all.push(Change { index, key, encoded });
    }

    if has_duplicate_key(&all) {
        return Err(Unreadable::because("a transaction may name each key only once"));
    }
    Ok(Call::Write(all))
}

/// Encodes a key and a value, and decodes them again as a check: a log entry that cannot be decoded would
/// stop every replica of its shard.
fn encode_checked<K: Key, T: Serialize + DeserializeOwned>(
    encoding: Encoding,
    key: &K,
    value: &T,
) -> Result<(SmallBytes, SmallBytes), Unreadable> {
    let key = key.to_bytes();
    decode_key::<K>(&key)?;
    Ok((key.into(), encoding.encode(value)?.into()))
}

fn has_duplicate_key(changes: &[Change]) -> bool {
    // A single write needs no allocation.
    if changes.len() <= 1 {
        return false;
    }
    let keys: BTreeSet<_> = changes.iter().map(|change| &change.key).collect();
    keys.len() < changes.len()
}

pub(super) fn check_limit(count: usize, max: usize, unit: &str) -> Result<(), Unreadable> {
    if count > max {
        Err(Unreadable::because(format!("{count} {unit} exceed the limit of {max}")))
    } else {
        Ok(())
    }
}
