//! Copies the tables to another node, row by row.

use std::iter;

use quorate_service::Rows;
use rusqlite::{Connection, OptionalExtension, Result};
use serde::{Deserialize, Serialize};

use super::stock::{self, Change, Claim};

#[derive(Serialize, Deserialize)]
pub(super) enum Row {
    Stock(String, u64),
    Change(Change),
    Claim(Claim),
}

type ReadRow = fn(&rusqlite::Row<'_>) -> Result<Row>;

const TABLES: [(&str, ReadRow); 3] = [
    ("stock", |row| Ok(Row::Stock(row.get("item")?, row.get("count")?))),
    ("changes", |row| stock::read_change(row).map(Row::Change)),
    ("claims", |row| stock::read_claim(row).map(Row::Claim)),
];

pub(super) fn read(sql: Connection) -> Result<Rows<Row, rusqlite::Error>> {
    // A transaction sees the database as it is at its first read, not at `BEGIN`.
    sql.execute_batch("BEGIN")?;
    stock::latest_claim(&sql)?;
    let (mut table, mut rowid) = (0, 0_i64);
    let mut next = move || {
        while let Some((name, read_row)) = TABLES.get(table) {
            let query = format!("SELECT rowid, * FROM {name} WHERE rowid > ? ORDER BY rowid LIMIT 1");
            let found =
                sql.prepare_cached(&query)?.query_row([rowid], |row| Ok((row.get(0)?, read_row(row)?)));
            if let Some((id, row)) = found.optional()? {
                rowid = id;
                return Ok(Some(row));
            }
            (table, rowid) = (table + 1, 0);
        }
        Ok(None)
    };
    Ok(Box::new(iter::from_fn(move || next().transpose())))
}

pub(super) fn create_staging_tables(sql: &Connection) -> Result<()> {
    TABLES.iter().try_for_each(|(name, _)| {
        sql.execute_batch(&format!("CREATE TEMP TABLE {name} AS SELECT * FROM main.{name} LIMIT 0"))
    })
}

pub(super) fn stage(sql: &Connection, row: Row) -> Result<()> {
    match row {
        Row::Stock(item, count) => sql.execute("INSERT INTO temp.stock VALUES (?, ?)", (item, count)),
        Row::Change(it) => {
            sql.execute("INSERT INTO temp.changes VALUES (?, ?, ?)", (it.index, it.item, it.count))
        }
        Row::Claim(it) => sql.execute("INSERT INTO temp.claims VALUES (?, ?)", (it.token, it.term)),
    }
    .map(drop)
}

pub(super) fn replace_by_staged(sql: &Connection) -> Result<()> {
    TABLES.iter().try_for_each(|(name, _)| {
        sql.execute_batch(&format!(
            "DELETE FROM main.{name}; INSERT INTO main.{name} SELECT * FROM temp.{name}"
        ))
    })
}
