//! Jepsen's bank workload.

use alloc::{string::ToString as _, vec::Vec};

use super::{
    Entry, FormatError, Mistake, Transactions, Value,
    txn::{assemble_by, unknown_operation},
};
use crate::txn::{BankOp, Places};

/// Builds transactions from the entries of a bank workload: `transfer {:from A, :to B, :amount N}`, and
/// `read` with a map from accounts to balances. Numeric accounts may be written as strings, as in the keys of
/// JSON objects. Amounts are scaled to integers: see [`bank_places`].
///
/// # Errors
/// Returns the line of the first entry that has another operation, or that contradicts earlier entries.
pub fn assemble_bank(entries: &[Entry]) -> Result<Transactions<BankOp<Value>>, FormatError> {
    let places = bank_places(entries);
    assemble_by(entries, |entry| operation(entry, places).map(|operation| Vec::from([operation])))
}

/// The largest number of decimal places in any amount or balance of these entries.
pub fn bank_places(entries: &[Entry]) -> Places {
    let places_of = |value: &Value| if let Value::Word(amount) = value { Places::of(amount) } else { None };
    let places_of_entry = |entry: &Entry| {
        let Value::Map(map) = &entry.value else { return None };
        map.iter().filter_map(|(_, value)| places_of(value)).max()
    };
    entries.iter().filter_map(places_of_entry).max().unwrap_or_default()
}

/// Converts an amount to fixed-point units. Numbers with fractions are words, because [`Value`] has no type
/// for them.
fn to_units(amount: &Value, places: Places) -> Option<i64> {
    if let Value::Word(amount) = amount {
        return places.count(amount);
    }
    amount.int()?.checked_mul(10_i64.checked_pow(places.0)?)
}

fn operation(entry: &Entry, places: Places) -> Result<BankOp<Value>, Mistake> {
    let wrong_value = |needs| Mistake::WrongValue { f: entry.f.clone(), needs };
    match (entry.f.as_str(), &entry.value) {
        ("read", Value::Nil) => Ok(BankOp::Read(Vec::new())),
        ("read", Value::Map(map)) => {
            let parse_balance = |(name, balance): &(Value, Value)| {
                let is_missing = *balance == Value::Nil;
                Some((account(name), if is_missing { None } else { Some(to_units(balance, places)?) }))
            };
            let balances: Option<Vec<_>> = map.iter().map(parse_balance).collect();
            balances.map(BankOp::Read).ok_or_else(|| wrong_value("a map of accounts and balances"))
        }
        ("read", _) => Err(wrong_value("a map of accounts and balances")),
        ("transfer", value) => {
            let field = |name| value.get(name).filter(|field| **field != Value::Nil);
            let amount = field("amount").and_then(|amount| to_units(amount, places));
            match (field("from"), field("to"), amount) {
                (Some(from), Some(to), Some(amount)) => {
                    Ok(BankOp::Transfer { from: account(from), to: account(to), amount })
                }
                _ => Err(wrong_value("a map of :from, :to and :amount")),
            }
        }
        (f, _) => unknown_operation(f),
    }
}

/// Normalizes the name of an account. A string becomes a number if it is that number's usual form.
fn account(name: &Value) -> Value {
    let Value::Text(text) = name else { return name.clone() };
    match text.parse::<i64>() {
        Ok(number) if number.to_string() == *text => Value::Int(number),
        Ok(_) | Err(_) => name.clone(),
    }
}
