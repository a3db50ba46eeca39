//! Plans with aimed faults.

use core::time::Duration;

use quorate_sim::{
    Bounds, Observer, Plan, Run, Step, StepKind, Time, View,
    generate::{self, aimed},
};
use quorate_subjects::toy::Toy;

/// The time, the node and the input of each step in a run's safety phase.
#[derive(Debug, Default, PartialEq)]
struct Steps(Vec<(Time, u64, StepKind)>);

impl Observer<Toy> for Steps {
    fn after(&mut self, view: &View<'_, Toy>, step: &Step<'_, Toy>) {
        if view.core().is_empty() {
            self.0.push((view.now(), step.node.0, step.kind));
        }
    }
}

#[test]
fn the_text_of_an_aimed_plan_repeats_the_run_in_which_it_was_aimed() {
    let toy = Toy::default();
    let mut added_faults = 0;
    let mut added_commands = 0;
    for seed in 0..20 {
        let base = generate::swarm(seed, &Bounds::default());
        let mut seen = Steps::default();
        let mut disturbances_left = 8;
        let plan = aimed(&toy, base.clone(), |view, step, aim| {
            seen.after(view, step);
            if matches!(step.kind, StepKind::Persisted(_)) && disturbances_left > 0 {
                disturbances_left -= 1;
                aim.command(Duration::ZERO, step.node, |_| true);
                aim.disturb(Duration::ZERO, step.node, Duration::from_millis(100));
                aim.command(Duration::from_millis(50), step.node, |_| true);
                // No command is wanted here, so this adds none.
                aim.command(Duration::ZERO, step.node, |_| false);
            }
        });

        added_faults += plan.faults.len() - base.faults.len();
        added_commands += plan.commands.len() - base.commands.len();

        let plan: Plan = plan.to_string().parse().expect("a plan");
        let mut replayed = Steps::default();
        Run::new(&toy, &plan).observed(&mut replayed).go();
        assert_eq!(replayed, seen, "seed {seed}");
    }

    assert!(added_faults > 50, "{added_faults} faults");
    assert!(
        added_commands > added_faults && added_commands <= 2 * added_faults,
        "{added_commands} commands, {added_faults} faults"
    );
}

#[test]
#[should_panic = "a mistake"]
fn a_panic_while_aiming_is_not_swallowed() {
    aimed(&Toy::default(), Plan::default(), |_, _, _| panic!("a mistake"));
}
