//! One run of three nodes, with a crash, a restart and message loss.

use std::time::Duration;

use quorate_machine::{Durable, Lab};

use super::{NODES, Trial, Workload};

/// In each phase, each node gets the commands of this many consecutive numbers.
const NUMBERS_PER_NODE: usize = 2;
/// The first command number of the third phase. Its node crashes before it can finish that command.
pub const INTERRUPTED_COMMAND: usize = 2 * NUMBERS_PER_NODE * NODES.len();
/// With a timer of a nanosecond, a phase would otherwise have a billion steps.
const PHASE_STEPS_MAX: usize = 500;

/// Runs the workload, unless the settings are rejected. Returns the number of successes.
pub(super) fn count_successes<M: Durable>(workload: &Workload<'_, M>, trial: &mut Trial) -> usize {
    println!("trying {:?}", trial.extremes);
    let mut run = Run { workload, lab: Lab::new(), next_number: 0, successes: 0 };
    for id in NODES {
        if (workload.start)(&mut run.lab, id, trial).is_err() {
            return 0;
        }
    }

    let ms = Duration::from_millis;
    run.load_for(ms(2_500));
    run.load_for(ms(300));

    assert_eq!(run.next_number, INTERRUPTED_COMMAND);
    run.load_for(ms(3));
    run.lab.crash(NODES[0]);
    run.load_for(ms(1_500));
    run.load_for(ms(300));

    (workload.start)(&mut run.lab, NODES[0], trial).expect("the node restarts");
    run.load_for(ms(700));

    for duration in [ms(700), ms(3_500)] {
        run.lose_every_third_message();
        run.load_for(duration);
    }
    run.successes
}

struct Run<'a, M: Durable> {
    workload: &'a Workload<'a, M>,
    lab: Lab<M>,
    next_number: usize,
    successes: usize,
}

impl<M: Durable> Run<'_, M> {
    /// One phase: submits commands to all running nodes, and handles their events for this long.
    fn load_for(&mut self, duration: Duration) {
        self.submit_commands();

        let start = self.lab.now();
        for _ in 0..PHASE_STEPS_MAX {
            if self.lab.next_step(start + duration).is_none() {
                break;
            }
            self.handle_events();
        }
        assert!(self.lab.now() > start, "a node spins at {start:?}");
    }

    fn submit_commands(&mut self) {
        for id in NODES {
            for _ in 0..NUMBERS_PER_NODE {
                if let Some(node) = self.lab.node(id) {
                    for command in (self.workload.commands)(node, self.next_number) {
                        self.lab.submit(id, command);
                    }
                }
                self.next_number += 1;
            }
        }
    }

    fn handle_events(&mut self) {
        for (id, event) in self.lab.take_events() {
            if (self.workload.handle)(&mut self.lab, id, event) {
                self.successes += 1;
            }
        }
    }

    fn lose_every_third_message(&mut self) {
        let mut sent = 0;
        self.lab.lose(move |_, _, _| {
            sent += 1;
            sent % 3 == 0
        });
    }
}
