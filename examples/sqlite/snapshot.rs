//! Copies the tables to another node, row by row.

use std::iter;

use quorate_service::Rows;
use rusqlite::{Connection, Result};
use serde::{Deserialize, Serialize};

use super::stock::{self, Change, Claim};

/// A later version adds a variant with its number, and sends that row first. This program stops at it.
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

    let mut cursor = Cursor { sql, table: 0, rowid: 0 };
    Ok(Box::new(iter::from_fn(move || cursor.next_row().transpose())))
}

/// A read transaction, and the position of the last row that it has returned.
struct Cursor {
    sql: Connection,
    table: usize,
    rowid: i64,
}

impl Cursor {
    fn next_row(&mut self) -> Result<Option<Row>> {
        while let Some((name, read_row)) = TABLES.get(self.table) {
            let query = format!("SELECT rowid, * FROM {name} WHERE rowid > ? ORDER BY rowid LIMIT 1");
            let mut statement = self.sql.prepare_cached(&query)?;
            let mut rows = statement.query([self.rowid])?;
            if let Some(row) = rows.next()? {
                self.rowid = row.get(0)?;
                return read_row(row).map(Some);
            }

            self.table += 1;
            self.rowid = 0;
        }
        Ok(None)
    }
}

pub(super) fn create_staging_tables(sql: &Connection) -> Result<()> {
    for (name, _) in TABLES {
        sql.execute_batch(&format!("CREATE TEMP TABLE {name} AS SELECT * FROM main.{name} LIMIT 0"))?;
    }
    Ok(())
}

pub(super) fn stage(sql: &Connection, row: Row) -> Result<()> {
    match row {
        Row::Stock(item, count) => {
            sql.execute("INSERT INTO temp.stock VALUES (?, ?)", (item, count))?;
        }
        Row::Change(Change { index, item, count }) => {
            sql.execute("INSERT INTO temp.changes VALUES (?, ?, ?)", (index, item, count))?;
        }
        Row::Claim(Claim { token, term }) => {
            sql.execute("INSERT INTO temp.claims VALUES (?, ?)", (token, term))?;
        }
    }
    Ok(())
}

pub(super) fn replace_by_staged(sql: &Connection) -> Result<()> {
    for (name, _) in TABLES {
        sql.execute_batch(&format!("DELETE FROM main.{name}"))?;
        sql.execute_batch(&format!("INSERT INTO main.{name} SELECT * FROM temp.{name}"))?;
    }
    Ok(())
}
