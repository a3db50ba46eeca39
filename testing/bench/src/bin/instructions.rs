//! Counts instructions under callgrind, and prints Markdown: `instructions OUT_FILE TABLE...`. Start it with
//! `instructions-primitives.sh`.
#![expect(clippy::print_stdout, reason = "it prints figures")]

use std::{env, error::Error, io};

use quorate_bench::{
    contest::{self, Entrant, IntoContest, Table},
    cpu::Callgrind,
    gossip::{Group, Member, PHASE_SECONDS, foca, kinship, quorate},
    hashring, phi, vclock,
};

/// A turn has at least this many instructions, so that those of its start do not matter.
const TURN_MIN: u64 = 200_000;

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [out_file, wanted @ ..] = arguments.as_slice() else {
        return Err("usage: instructions-primitives.sh TABLE...".into());
    };
    if wanted.is_empty() {
        return Err("usage: instructions-primitives.sh TABLE...".into());
    }

    let mut names = vec!["gossip", phi::TABLE.0];
    names.extend(hashring::TABLES.map(|(name, _)| name));
    names.extend(vclock::TABLES.map(|(name, _)| name));
    for name in wanted {
        contest::check_name(name, &names)?;
    }

    let mut callgrind = Callgrind::new(out_file.clone());
    for name in wanted {
        print_table(&hashring::TABLES, name, &mut callgrind)?;
        print_table(&vclock::TABLES, name, &mut callgrind)?;
        print_table(&[phi::TABLE], name, &mut callgrind)?;
        if name == "gossip" {
            gossip(&mut callgrind)?;
        }
    }
    Ok(())
}

/// Prints the table with this name, if it is among these.
fn print_table<M: IntoContest>(
    tables: &[Table<M>],
    wanted: &str,
    callgrind: &mut Callgrind,
) -> io::Result<()> {
    let Some((name, contests)) = tables.iter().find(|(name, _)| *name == wanted) else { return Ok(()) };

    println!("\n| {name} | instructions |\n|---|---|");
    for contest in contests() {
        let mut contest = contest.into_contest();
        contest.check(1);

        let mut cells = Vec::new();
        for entrant in &mut contest.entrants {
            let instructions = instructions_per_repetition(entrant, callgrind)? / contest.operations;
            cells.push(format!("{} {instructions}", entrant.name));
        }
        println!("| {} | {} |", contest.label, cells.join("; "));
    }
    Ok(())
}

fn instructions_per_repetition(entrant: &mut Entrant, callgrind: &mut Callgrind) -> io::Result<u64> {
    callgrind.take()?;

    let mut times = 1;
    loop {
        entrant.take_turn(times);
        let instructions = callgrind.take()?;
        if instructions >= TURN_MIN || times >= TURN_MIN {
            return Ok(instructions / times);
        }
        times *= 16;
    }
}

fn gossip(callgrind: &mut Callgrind) -> io::Result<()> {
    println!(
        "\n| per member and second | members | crate | instructions | bytes |\n|---|---:|---|---:|---:|"
    );
    for nodes in [10, 100] {
        group::<quorate::Node>(nodes, callgrind)?;
        group::<foca::Node>(nodes, callgrind)?;
        group::<kinship::Node>(nodes, callgrind)?;
    }
    Ok(())
}

/// Prints the rows of one crate for a group of this size.
fn group<M: Member>(nodes: u32, callgrind: &mut Callgrind) -> io::Result<()> {
    let row = |phase: &str, members: u32, instructions: u64, bytes: u64| {
        let seconds = u64::from(members) * PHASE_SECONDS;
        println!("| {phase} | {nodes} | {} | {} | {} |", M::NAME, instructions / seconds, bytes / seconds);
    };

    let mut group = Group::<M>::settled(nodes);
    callgrind.take()?;

    let bytes = group.run();
    row("no changes", nodes, callgrind.take()?, bytes);

    let survivors = group.crash_a_tenth();
    let bytes = group.run();
    row("a tenth crashes", survivors, callgrind.take()?, bytes);
    Ok(())
}
