//! Restarts of the node, each of which may deploy changed plans.

use core::time::Duration;

use quorate_sim::harness::pick;
use quorate_txn::saga::{
    End,
    executor::{Image, RecoverError, SagaId},
};

use super::{
    NODE, below,
    design::{Design, Form, StepSpec},
    format::Format,
    marks, one_in,
    world::{Boot, Process, World},
};

impl World {
    /// Crashes the node, and starts it with new settings. If it rejects a changed plan, that change is rolled back.
    pub(super) fn restart(&mut self) {
        self.marks.extend(self.process.model.marks());
        self.wal.crash(&mut self.rng);
        self.wal.sometimes_drop_id();
        let image = self.wal.image();
        self.started_at = self.true_time() + Duration::from_millis(pick(&mut self.rng, &[0, 0, 30, 500]));
        let boot = Boot::new(self.now, self.read_wall_clock(), &self.wal);

        let mut designs: Vec<_> = self.process.workers.iter().map(|worker| worker.design.clone()).collect();
        for design in &mut designs {
            design.draw_settings(&mut self.rng);
        }
        self.check_changed_types(&designs, &image, &boot);
        if one_in(&mut self.rng, 2)
            && let Some(process) = self.start_with_changed_plan(&designs, &image, &boot)
        {
            self.process = process;
            return;
        }

        self.process = Process::start(designs, &image, &boot, &mut self.rng).expect("no plan has changed");
    }

    /// A wrong wall clock is ahead or behind, and outcomes may then be forgotten early.
    fn read_wall_clock(&mut self) -> Duration {
        if !self.has_wrong_clocks || !one_in(&mut self.rng, 3) {
            return self.started_at;
        }

        self.id_oracle.allow_retention(Duration::ZERO);
        let error = Duration::from_millis(pick(&mut self.rng, &[100, 3_600_000]));
        if one_in(&mut self.rng, 2) { self.started_at + error } else { self.started_at.saturating_sub(error) }
    }

    /// The node must not start if a script cannot decode a value. Instead of a type, this changes the stored bytes.
    fn check_changed_types(&mut self, designs: &[Design], image: &Image, boot: &Boot) {
        let Some(design) = designs.iter().find(|design| design.form == Form::Script) else { return };
        let mut changed = image.clone();
        let Some((&number, kept)) = changed.sagas.iter_mut().find(|(_, kept)| kept.plan == design.name)
        else {
            return;
        };

        let mut values = Vec::new();
        if design.order(&kept.input).is_some() {
            values.push(&mut kept.input);
        }
        for end in &mut kept.steps {
            match end {
                End::Done(result) if design.format.value_in(result).is_some() => values.push(result),
                _ => {}
            }
        }
        if values.is_empty() {
            return;
        }

        let value = values.swap_remove(below(&mut self.rng, values.len()));
        let mut bytes = value.to_vec();
        if design.format == Format::Json {
            bytes.pop();
            bytes.extend(br#","added":1}"#); // an input gets a field, and a result is no number
        } else {
            bytes.resize(pick(&mut self.rng, &[bytes.len() - 1, bytes.len() + 1]), 0);
        }
        *value = bytes.into();

        let started = Process::start(designs.to_vec(), &changed, boot, &mut self.rng);
        let saga = SagaId { node: NODE, number };
        if design.format == Format::Json {
            let error = started.err().expect("a value has changed").to_string();
            assert!(error.starts_with(&format!("saga {saga} follows plan script, whose types")), "{error}");
        } else {
            assert_eq!(started.err(), Some(RecoverError::PlanChanged { saga, plan: design.name.to_owned() }));
        }
        self.marks.insert(marks::TYPE_CHANGED);
    }

    /// The node must reject the change if it affects an open saga, and only then.
    fn start_with_changed_plan(&mut self, designs: &[Design], image: &Image, boot: &Boot) -> Option<Process> {
        let mut changed = designs.to_vec();
        let position = below(&mut self.rng, changed.len());
        let before = &designs[position];
        let is_removed = one_in(&mut self.rng, 8);
        if is_removed {
            changed.remove(position);
        } else {
            changed[position].change_steps(&mut self.rng);
        }

        let affected = image.sagas.iter().find(|(_, kept)| {
            kept.plan == before.name
                && (is_removed || !have_same_steps(before, &changed[position], &kept.input))
        });
        let has_other_format = !is_removed && changed[position].format != before.format;
        let started = Process::start(changed, image, boot, &mut self.rng);
        let Some((&number, kept)) = affected else {
            let process = started.expect("the change affects no open saga");
            if !image.sagas.is_empty() {
                self.marks.insert(marks::CHANGE_ACCEPTED);
            }
            // Clients go on using all plans.
            return if is_removed { None } else { Some(process) };
        };

        let saga = SagaId { node: NODE, number };
        assert_eq!(started.err(), Some(RecoverError::PlanChanged { saga, plan: before.name.to_owned() }));
        if has_other_format {
            self.marks.insert(marks::FORMAT_CHANGED);
        }
        self.marks.insert(if kept.steps.is_empty() {
            marks::CHANGE_BEFORE_RECORD
        } else {
            marks::CHANGE_REJECTED
        });
        None
    }
}

fn have_same_steps(before: &Design, after: &Design, input: &[u8]) -> bool {
    if before.format != after.format {
        return false;
    }

    let Some(after) = after.steps(input) else { return false };
    let before = before.steps(input).expect("the saga has started");
    before.len() == after.len()
        && before.iter().zip(&after).all(|(old, new)| StepSpec::is_same_step(old, new))
}
