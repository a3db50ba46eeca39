//! Compares logical clocks: `vclock [ROUNDS] [TABLE]` prints medians in Markdown.
#![expect(clippy::print_stdout, reason = "it prints figures")]

use std::{env, error::Error};

use quorate_bench::{contest, vclock::TABLES};

fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = env::args().skip(1);
    let rounds: usize = arguments.next().map_or(Ok(21), |rounds| rounds.parse())?;
    let wanted = arguments.next();
    if let Some(wanted) = &wanted {
        contest::check_name(wanted, &TABLES.map(|(name, _)| name))?;
    }

    for table in TABLES.into_iter().filter(|(name, _)| wanted.as_ref().is_none_or(|wanted| wanted == name)) {
        print!("{}", contest::table(table, rounds));
    }
    Ok(())
}
