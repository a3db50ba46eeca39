//! The driver of a child process that runs scripts, and how a test talks to it.
#![allow(clippy::print_stdout, reason = "the child process reports on its standard output")]

use std::{
    error::Error,
    io::{Write, stdin},
    path::Path,
};

use quorate_sim::harness::Process;
use quorate_txn::saga::executor::{
    Command, Config, Durable, Effect, Event, Executor, NodeId, Plan, Run, Seed, Stepper, Time,
};

use crate::example::open_wal;

/// Submits a command for each line of standard input, which is a verb and an argument. The clock stands still, so nothing
/// times out or is retried.
pub(crate) fn drive(
    path: &str,
    plans: Vec<Plan>,
    execute: impl Fn(&Run) -> Command,
    parse: impl Fn(&str, &str) -> Result<Command, Box<dyn Error>>,
) -> Result<(), Box<dyn Error>> {
    let (mut wal, image) = open_wal(Path::new(path))?;
    let config = Config { attempts_max: 1, ..Config::new(NodeId(1), plans) };
    let now = Time::ZERO;
    let mut node = Stepper::new(
        Executor::recover(config, image, Seed::from_parts(0, 0), now).map_err(|error| error.to_string())?,
    );

    let mut lines = stdin().lines();
    loop {
        while let Some(effect) = node.poll(now) {
            match effect {
                Effect::Persist { ticket, record } => {
                    wal.file.write_all((serde_json::to_string(&record)? + "\n").as_bytes())?;
                    if let Some(ticket) = ticket {
                        wal.file.sync_data()?;
                        node.persisted(now, ticket);
                    }
                }
                Effect::Emit(Event::Run(run)) => {
                    node.submit(now, execute(&run));
                }
                Effect::Emit(Event::Stuck { key }) => println!("{key} is stuck"),
                Effect::Emit(Event::Ended { saga, outcome, .. }) => {
                    println!("{saga} ended: {}", outcome.is_ok());
                }
                Effect::Emit(Event::Rejected { error, .. }) => return Err(error.to_string().into()),
                Effect::Emit(_) | Effect::Send { .. } => {}
            }
        }
        println!("{} open", node.machine().open());

        let Some(line) = lines.next().transpose()? else { return Ok(()) };
        let (verb, argument) = line.split_once(' ').ok_or("no argument")?;
        node.submit(now, parse(verb, argument)?);
    }
}

#[track_caller]
pub(crate) fn expect(process: &Process, lines: &[&str]) {
    for line in lines {
        assert_eq!(process.line(), *line);
    }
}

#[track_caller]
pub(crate) fn ask(process: &Process, command: &str, lines: &[&str]) {
    process.send(command);
    expect(process, lines);
}
