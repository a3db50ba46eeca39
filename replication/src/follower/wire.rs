//! The encodings of [`Question`] and [`Answer`], which extend those of 0.2.0.
//!
//! A log that 0.2.0 has begun is [`LogId::LEGACY`] permanently, and its messages are encoded as that release does. So is
//! the request of an empty follower. Only the messages of newer logs carry an id.

use alloc::vec::Vec;
use core::fmt;

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, MapAccess, SeqAccess, Visitor, value::MapAccessDeserializer},
    ser::SerializeStruct,
};

use super::{Answer, LogId, Place, Question, Reply};

/// If `last` stands for a log id, as in `stored.rs`, the last entry follows in a third field.
#[derive(Deserialize)]
struct QuestionFields {
    epoch: u64,
    last: Place,
    last_in_log: Option<Place>,
}

impl Serialize for Question {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let log = self.log.and_then(LogId::to_place);
        let mut fields = serializer.serialize_struct("Question", 2 + usize::from(log.is_some()))?;
        fields.serialize_field("epoch", &self.epoch)?;
        fields.serialize_field("last", &log.unwrap_or(self.last))?;
        if log.is_some() {
            fields.serialize_field("last_in_log", &Some(self.last))?;
        }
        fields.end()
    }
}

/// Reads the third field only if the second announces it, because postcard does not encode the number of fields.
struct QuestionVisitor;

impl<'de> Visitor<'de> for QuestionVisitor {
    type Value = QuestionFields;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("struct Question")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<QuestionFields, A::Error> {
        let epoch = seq.next_element()?.ok_or_else(|| Error::missing_field("epoch"))?;
        let last = seq.next_element()?.ok_or_else(|| Error::missing_field("last"))?;
        let last_in_log =
            if LogId::from_place(last).is_some() { seq.next_element()?.flatten() } else { None };
        Ok(QuestionFields { epoch, last, last_in_log })
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<QuestionFields, A::Error> {
        QuestionFields::deserialize(MapAccessDeserializer::new(map))
    }
}

impl<'de> Deserialize<'de> for Question {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let names = &["epoch", "last", "last_in_log"];
        let QuestionFields { epoch, last, last_in_log } =
            deserializer.deserialize_struct("Question", names, QuestionVisitor)?;

        if let Some(log) = LogId::from_place(last) {
            let last = last_in_log.ok_or_else(|| Error::missing_field("last_in_log"))?;
            return Ok(Self { log: Some(log), epoch, last });
        }

        let log = if last.index == 0 { None } else { Some(LogId::LEGACY) };
        Ok(Self { log, epoch, last })
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "Answer")]
struct AnswerFields<Entries> {
    epoch: u64,
    end: u64,
    asked: Place,
    reply: ReplyOfLog<Entries>,
}

/// 0.2.0 knows the first two variants, so its followers cannot continue their logs with the entries of a newer one.
#[derive(Serialize, Deserialize)]
#[serde(rename = "Reply")]
enum ReplyOfLog<Entries> {
    Append(Entries),
    Cut { end: Place },
    AppendToLog { log: LogId, entries: Entries },
    CutLog { log: LogId, end: Place },
}

impl<E: Serialize> Serialize for Answer<E> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let reply = match (self.log, &self.reply) {
            (LogId::LEGACY, Reply::Append(entries)) => ReplyOfLog::Append(entries),
            (LogId::LEGACY, Reply::Cut { end }) => ReplyOfLog::Cut { end: *end },
            (log, Reply::Append(entries)) => ReplyOfLog::AppendToLog { log, entries },
            (log, Reply::Cut { end }) => ReplyOfLog::CutLog { log, end: *end },
        };
        AnswerFields { epoch: self.epoch, end: self.end, asked: self.asked, reply }.serialize(serializer)
    }
}

impl<'de, E: Deserialize<'de>> Deserialize<'de> for Answer<E> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let AnswerFields::<Vec<(u64, E)>> { epoch, end, asked, reply } =
            AnswerFields::deserialize(deserializer)?;
        let (log, reply) = match reply {
            ReplyOfLog::Append(entries) => (LogId::LEGACY, Reply::Append(entries)),
            ReplyOfLog::Cut { end } => (LogId::LEGACY, Reply::Cut { end }),
            ReplyOfLog::AppendToLog { log, entries } => (log, Reply::Append(entries)),
            ReplyOfLog::CutLog { log, end } => (log, Reply::Cut { end }),
        };
        Ok(Self { log, epoch, end, asked, reply })
    }
}
