//! The content of a log entry, after the two numbers that the replica puts in front.

use core::fmt;

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, SeqAccess, Visitor},
    ser::SerializeStruct as _,
};

use crate::{operation::Operation, transaction::Transaction};

/// The command of the store: a [`Batch`](crate::Batch) without `origin` and `sequence`, or a transaction.
///
/// The replica encodes its own two numbers in front of a command, so a log entry without a transaction has
/// exactly the format of a `Batch`. Stored logs have this form. A transaction follows the other fields.
#[derive(Clone, Debug, PartialEq)]
pub struct Write {
    pub(super) at_ms: u64,
    pub(super) memory_bytes_max: u64,
    /// Empty if there is a transaction.
    pub(super) operations: Vec<Operation>,
    pub(super) transaction: Option<Transaction>,
}

const NAME: &str = "Write";
const FIELDS: &[&str] = &["at_ms", "memory_bytes_max", "operations", "kind", "transaction", "missing_since"];
/// Precedes a transaction. Later versions can append other things to an entry.
const TRANSACTION: u8 = 1;
/// Precedes a transaction that is followed by its [`missing_since`](Transaction::missing_since).
const WITH_MISSING_KEYS: u8 = 2;

impl Serialize for Write {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { at_ms, memory_bytes_max, operations, transaction } = self;
        let length = match transaction {
            None => FIELDS.len() - 3,
            Some(Transaction { missing_since: None, .. }) => FIELDS.len() - 1,
            Some(_) => FIELDS.len(),
        };

        let mut fields = serializer.serialize_struct(NAME, length)?;
        fields.serialize_field("at_ms", at_ms)?;
        fields.serialize_field("memory_bytes_max", memory_bytes_max)?;
        fields.serialize_field("operations", operations)?;
        if let Some(transaction) = transaction {
            let kind = if transaction.missing_since.is_some() { WITH_MISSING_KEYS } else { TRANSACTION };
            fields.serialize_field("kind", &kind)?;
            fields.serialize_field("transaction", transaction)?;
            if let Some(batch) = &transaction.missing_since {
                fields.serialize_field("missing_since", batch)?;
            }
        }
        fields.end()
    }
}

impl<'de> Deserialize<'de> for Write {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_struct(NAME, FIELDS, WriteVisitor)
    }
}

struct WriteVisitor;

impl<'de> Visitor<'de> for WriteVisitor {
    type Value = Write;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an entry of the store's log")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut fields: A) -> Result<Write, A::Error> {
        let missing = || A::Error::custom("the entry is too short");
        let at_ms = fields.next_element()?.ok_or_else(missing)?;
        let memory_bytes_max = fields.next_element()?.ok_or_else(missing)?;
        let operations = fields.next_element()?.ok_or_else(missing)?;

        // A byte can only be unreadable because the entry has ended.
        let transaction = match fields.next_element::<u8>() {
            Err(_) | Ok(None) => None,
            Ok(Some(TRANSACTION)) => Some(fields.next_element()?.ok_or_else(missing)?),
            Ok(Some(WITH_MISSING_KEYS)) => {
                let transaction = fields.next_element()?.ok_or_else(missing)?;
                let batch = fields.next_element()?.ok_or_else(missing)?;
                Some(Transaction { missing_since: Some(batch), ..transaction })
            }
            Ok(Some(_)) => return Err(A::Error::custom("the entry is of a newer version")),
        };
        Ok(Write { at_ms, memory_bytes_max, operations, transaction })
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::Write;
    use crate::{Operation, Query, Step, Transaction, Version};

    fn write(transaction: Option<Transaction>) -> Write {
        let operations = if transaction.is_none() { vec![Operation::FlushAll] } else { Vec::new() };
        Write { at_ms: 3, memory_bytes_max: 4, operations, transaction }
    }

    fn read(bytes: &[u8]) -> Option<Write> {
        match postcard::take_from_bytes(bytes) {
            Ok((write, [])) => Some(write),
            _ => None,
        }
    }

    #[test]
    fn a_transaction_follows_the_released_fields() {
        let key = Bytes::from_static(b"k");
        let transaction = Transaction {
            unchanged: vec![(key.clone(), Version { exists: true, batch: 300 })],
            steps: vec![Step::Write(Operation::Persist { key }), Step::Read(Query::DbSize)],
            missing_since: None,
        };
        let with_missing_keys = Transaction { missing_since: Some(300), ..Transaction::default() };

        let golden: [(_, &[u8]); 4] = [
            (write(None), &[3, 4, 1, 8]),
            (write(Some(Transaction::default())), &[3, 4, 0, 1, 0, 0]),
            (write(Some(transaction)), &[3, 4, 0, 1, 1, 1, b'k', 1, 0xac, 2, 2, 0, 7, 1, b'k', 1, 8]),
            (write(Some(with_missing_keys)), &[3, 4, 0, 2, 0, 0, 0xac, 2]),
        ];

        for (write, bytes) in golden {
            assert_eq!(postcard::to_vec(&write).as_deref(), Ok(bytes));
            assert_eq!(read(bytes).as_ref(), Some(&write));

            let is_valid_prefix = |length: &usize| read(&bytes[..*length]).is_some();
            let shortest_valid_prefix = (0..bytes.len()).find(is_valid_prefix);
            assert_eq!(
                shortest_valid_prefix,
                write.transaction.is_some().then_some(3),
                "only the released fields are an entry, too"
            );
        }

        assert_eq!(read(&[3, 4, 0, 3, 0, 0]), None, "something newer than a transaction");
    }
}
