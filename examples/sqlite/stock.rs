//! The tables, commands and queries. Clients never send SQL, which could call `random()` or read the clock,
//! and so differ between nodes.

use rusqlite::{Connection, OptionalExtension, Result};
use serde::{Deserialize, Serialize};

/// `changes` is the change feed. It is part of each snapshot, so it has no gap on a node that has installed
/// one.
pub(super) const SCHEMA: &str = "
    CREATE TABLE IF NOT EXISTS stock (item TEXT PRIMARY KEY, count INTEGER NOT NULL);
    CREATE INDEX IF NOT EXISTS sold_out ON stock (item) WHERE count = 0;
    CREATE TABLE IF NOT EXISTS changes (log_index INTEGER PRIMARY KEY, item TEXT NOT NULL, count INTEGER NOT NULL);
    CREATE TABLE IF NOT EXISTS claims (token INTEGER PRIMARY KEY, term INTEGER NOT NULL);";

const RESTOCK_COUNT: i64 = 10;
/// SQLite's integers are signed, and many clients read JSON numbers as floats.
const COUNT_MAX: u64 = (1 << 53) - 1;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Command {
    /// Changes an item's count, and replies with the new one.
    Adjust { item: String, by: i64 },
    /// The leader of `term` claims the job. Replies with a new fencing token, which makes all earlier ones
    /// stale.
    Claim { term: u64 },
    /// The job's write: adds ten of an item, and replies with the new count.
    Restock { item: String, token: u64 },
}

pub(super) type Reply = Result<u64, Rejection>;

#[derive(Debug, Serialize, Deserialize, thiserror::Error)]
pub(super) enum Rejection {
    #[error("an item's name must have 1 to 100 bytes")]
    InvalidName,
    #[error("the count would be negative or too large")]
    OutOfRange,
    #[error("the fencing token is stale")]
    StaleToken,
    #[error("the leader of a later term has claimed the job")]
    StaleTerm,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Change {
    pub index: u64,
    pub item: String,
    pub count: u64,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Claim {
    pub token: u64,
    pub term: u64,
}

/// An error stops the node, so it is only for a failing database. An invalid command gets a [`Rejection`],
/// before it has written anything.
pub(super) fn apply(sql: &Connection, index: u64, command: Command) -> Result<Reply> {
    match command {
        Command::Adjust { item, by } => adjust(sql, index, &item, by),
        Command::Claim { term } => {
            if latest_claim(sql)?.is_some_and(|claim| claim.term > term) {
                return Ok(Err(Rejection::StaleTerm));
            }
            sql.execute("INSERT INTO claims VALUES (?, ?)", (index, term))?;
            Ok(Ok(index))
        }
        Command::Restock { item, token } => {
            // A former leader's late write is forwarded to the new leader like any other. Only this check
            // stops it.
            if latest_claim(sql)?.is_none_or(|claim| claim.token != token) {
                return Ok(Err(Rejection::StaleToken));
            }
            adjust(sql, index, &item, RESTOCK_COUNT)
        }
    }
}

fn adjust(sql: &Connection, index: u64, item: &str, by: i64) -> Result<Reply> {
    if !(1..=100).contains(&item.len()) {
        return Ok(Err(Rejection::InvalidName));
    }
    let Some(count @ ..=COUNT_MAX) = count(sql, item)?.checked_add_signed(by) else {
        return Ok(Err(Rejection::OutOfRange));
    };

    sql.execute("REPLACE INTO stock VALUES (?, ?)", (item, count))?;
    sql.execute("INSERT INTO changes VALUES (?, ?, ?)", (index, item, count))?;
    Ok(Ok(count))
}

pub(super) fn count(sql: &Connection, item: &str) -> Result<u64> {
    let count = sql.query_row("SELECT count FROM stock WHERE item = ?", [item], |row| row.get(0));
    Ok(count.optional()?.unwrap_or(0))
}

pub(super) fn first_sold_out(sql: &Connection) -> Result<Option<String>> {
    sql.query_row("SELECT min(item) FROM stock WHERE count = 0", [], |row| row.get(0))
}

pub(super) fn latest_claim(sql: &Connection) -> Result<Option<Claim>> {
    sql.query_row("SELECT * FROM claims ORDER BY token DESC LIMIT 1", [], read_claim).optional()
}

pub(super) fn changes_after(sql: &Connection, index: u64) -> Result<Vec<Change>> {
    let mut query = sql.prepare("SELECT * FROM changes WHERE log_index > ? ORDER BY log_index LIMIT 1000")?;
    query.query_map([index], read_change)?.collect()
}

pub(super) fn read_change(row: &rusqlite::Row<'_>) -> Result<Change> {
    Ok(Change { index: row.get("log_index")?, item: row.get("item")?, count: row.get("count")? })
}

pub(super) fn read_claim(row: &rusqlite::Row<'_>) -> Result<Claim> {
    Ok(Claim { token: row.get("token")?, term: row.get("term")? })
}
