//! Results that other checkers accept by convention, and this one does not.

use quorate_consistency::format::{Entry, Value};

use super::model::ModelName;

/// A hint for an operation that no order explains, if another checker might accept it.
pub(super) fn hint(model: ModelName, completion: &Entry) -> Option<&'static str> {
    match (model, completion.f.as_str(), &completion.value) {
        (ModelName::Register | ModelName::CasRegister | ModelName::MultiRegister, "read", Value::Nil) => {
            Some(
                "here a read of nil returned the value nil. Knossos accepts any such read, because Jepsen's clients may not know \
             the value: record these reads as :info, or leave them out",
            )
        }
        (ModelName::Counter, "read", Value::Nil) => Some(
            "here a read of nil means that the counter does not exist yet. If the client did not know the value, record \
             the read as :info, or leave it out",
        ),
        (ModelName::Kv, "get", Value::Text(text)) if text.is_empty() => Some(
            "here a missing key reads as nil. Porcupine's stores read it as \"\": use --init '\"\"', or --format porcupine-kv",
        ),
        (ModelName::CasRegister | ModelName::Kv, "cas", Value::Nil | Value::Text(_) | Value::Map(_)) => Some(
            "here a cas that returns has swapped, unless its result is false. If it timed out, record it as :info, or \
             with Porcupine's greatest Return, 9223372036854775807",
        ),
        _ => None,
    }
}
