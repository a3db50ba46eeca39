//! Random plans as plain data. The workers build the real plans from it, and the checks read it.

use core::time::Duration;

use quorate_machine::Rng;
use quorate_sim::harness::pick;
use quorate_txn::saga::executor::{Bytes, Plan};
use serde::{Deserialize, Serialize};

use super::{below, format::Format, one_in};

/// All plans take the names of their steps from here.
pub(super) const NAMES: [&str; 12] = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"];

/// The input of a saga. Its JSON needs these short names to fit the limit of the search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Order {
    /// The number of steps of each indexed act.
    #[serde(rename = "w")]
    pub(super) width: u32,
    #[serde(rename = "c")]
    pub(super) customer: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// A `Plan` with two steps for each indexed act.
    Fixed,
    /// A `Plan::from_input`.
    Generated,
    Script,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Undoable,
    Pivot,
    Surely,
}

/// What may change while sagas are open.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Settings {
    pub(super) call_timeout: Option<Duration>,
    pub(super) retry_after: Option<Duration>,
    pub(super) attempts_max: Option<u32>,
    pub(super) running_max: Option<usize>,
    /// Whether a script uses `undoable_with_takes`.
    pub(super) undo_takes: bool,
}

/// The steps with one name.
#[derive(Clone, Debug)]
pub(super) struct ActSpec {
    pub(super) name: &'static str,
    pub(super) kind: Kind,
    pub(super) takes: Vec<&'static str>,
    pub(super) is_indexed: bool,
    pub(super) settings: Settings,
}

/// One step of a saga.
#[derive(Clone, Debug)]
pub(super) struct StepSpec {
    pub(super) name: &'static str,
    pub(super) index: u32,
    pub(super) stage: usize,
    pub(super) kind: Kind,
    pub(super) takes: Vec<&'static str>,
    pub(super) settings: Settings,
}

#[derive(Clone, Debug)]
pub(super) struct Design {
    pub(super) name: &'static str,
    pub(super) form: Form,
    /// Only a script can have another one than postcard.
    pub(super) format: Format,
    pub(super) stages: Vec<Vec<ActSpec>>,
    /// Unless a script numbers the steps of an act, their indexes may descend.
    pub(super) descends: bool,
}

impl Settings {
    fn draw(rng: &mut Rng) -> Self {
        let mut settings = Self { undo_takes: one_in(rng, 2), ..Self::default() };
        if one_in(rng, 2) {
            settings.call_timeout = Some(Duration::from_millis(pick(rng, &[30, 100, 300])));
        }
        if one_in(rng, 2) {
            settings.retry_after = Some(Duration::from_millis(pick(rng, &[1, 7, 40])));
        }
        if one_in(rng, 2) {
            settings.attempts_max = Some(pick(rng, &[1, 1, 2, 2, 4, 10]));
        }
        if one_in(rng, 4) {
            settings.running_max = Some(1 + below(rng, 3));
        }
        settings
    }
}

impl StepSpec {
    /// Whether an open saga can continue with the other step.
    pub(super) fn is_same_step(&self, other: &Self) -> bool {
        self.name == other.name
            && self.index == other.index
            && self.stage == other.stage
            && self.kind == other.kind
            && self.takes == other.takes
    }
}

impl Design {
    pub(super) fn draw(name: &'static str, form: Form, rng: &mut Rng) -> Self {
        let mut kinds = vec![Kind::Undoable; pick(rng, &[0, 1, 2, 2, 3, 3, 4])];
        if kinds.is_empty() || one_in(rng, 2) {
            kinds.push(Kind::Pivot);
            kinds.extend(vec![Kind::Surely; below(rng, 3)]);
        }

        let format = if form == Form::Script && one_in(rng, 2) { Format::Json } else { Format::Postcard };
        let mut design = Self { name, form, format, stages: Vec::new(), descends: one_in(rng, 2) };
        for kind in kinds {
            design.add_stage(kind, rng);
            if kind != Kind::Pivot && design.acts().count() < 6 && one_in(rng, 2) {
                design.add_to_last_stage(kind, rng);
            }
        }
        design
    }

    fn add_stage(&mut self, kind: Kind, rng: &mut Rng) {
        self.stages.push(Vec::new());
        self.add_to_last_stage(kind, rng);
    }

    fn add_to_last_stage(&mut self, kind: Kind, rng: &mut Rng) {
        let stage = self.stages.len() - 1;
        let act = ActSpec {
            name: self.unused_name(rng),
            kind,
            takes: self.draw_takes(stage, rng),
            is_indexed: kind != Kind::Pivot && one_in(rng, 4),
            settings: Settings::draw(rng),
        };
        self.stages[stage].push(act);
    }

    /// One of the first names that are free, so that plans often have the same ones.
    fn unused_name(&self, rng: &mut Rng) -> &'static str {
        let unused: Vec<_> = NAMES.into_iter().filter(|name| self.act(name).is_none()).take(2).collect();
        pick(rng, &unused)
    }

    /// Up to two names of earlier stages, which may be the same.
    fn draw_takes(&self, stage: usize, rng: &mut Rng) -> Vec<&'static str> {
        let earlier: Vec<_> = self.stages[..stage].iter().flatten().map(|act| act.name).collect();
        if earlier.is_empty() {
            return Vec::new();
        }
        (0..rng.below(3)).map(|_| pick(rng, &earlier)).collect()
    }

    pub(super) fn draw_settings(&mut self, rng: &mut Rng) {
        for act in self.stages.iter_mut().flatten() {
            act.settings = Settings::draw(rng);
        }
    }

    /// Usually adds, removes, renames or moves a step, or changes its kind, its `takes`, its indexes or the format. The plan
    /// stays valid.
    pub(super) fn change_steps(&mut self, rng: &mut Rng) {
        let acts = self.acts().count();
        let last = self.stages.len() - 1;
        let last_kind = self.stages[last][0].kind;
        let is_alone = self.stages[last].len() == 1;
        let stage = below(rng, self.stages.len());

        match rng.below(10) {
            0 if acts < 10 && last_kind == Kind::Undoable => self.add_stage(Kind::Undoable, rng),
            0 if acts < 10 => self.add_stage(Kind::Surely, rng),
            1 if acts > 1 => {
                self.stages[last].pop();
                self.stages.retain(|stage| !stage.is_empty());
            }
            2 => self.stages[last][0].name = self.unused_name(rng),
            3 if !is_alone => {
                let moved = self.stages[last].split_off(1);
                self.stages.push(moved);
            }
            4 if is_alone && last_kind == Kind::Undoable => {
                self.stages[last][0].kind = Kind::Pivot;
                self.stages[last][0].is_indexed = false;
            }
            5 => self.stages[stage].reverse(),
            6 if self.stages[stage][0].kind != Kind::Pivot => {
                let act = &mut self.stages[stage][0];
                act.is_indexed = !act.is_indexed;
            }
            7 => self.descends = !self.descends,
            8 if self.form == Form::Script => self.format = self.format.other(),
            _ => self.stages[stage][0].takes = self.draw_takes(stage, rng),
        }
    }

    pub(super) fn acts(&self) -> impl Iterator<Item = &ActSpec> {
        self.stages.iter().flatten()
    }

    pub(super) fn act(&self, name: &str) -> Option<&ActSpec> {
        self.acts().find(|act| act.name == name)
    }

    /// Whether all its sagas have the same steps.
    pub(super) fn is_fixed(&self) -> bool {
        match self.form {
            Form::Fixed => true,
            Form::Generated => false,
            Form::Script => self.acts().all(|act| !act.is_indexed),
        }
    }

    /// What precedes the order in an input.
    pub(super) fn label(&self) -> Vec<u8> {
        if self.form != Form::Script {
            return Vec::new();
        }
        self.label_in(self.format)
    }

    fn label_in(&self, format: Format) -> Vec<u8> {
        [format.mark(), &(self.name.len() as u64).to_le_bytes(), self.name.as_bytes()].concat()
    }

    pub(super) fn input(&self, order: Order) -> Bytes {
        [self.label(), self.format.encode(&order)].concat().into()
    }

    pub(super) fn order(&self, input: &[u8]) -> Option<Order> {
        self.format.decode(input.strip_prefix(self.label().as_slice())?)
    }

    /// The steps of a saga with this input, or `None` if no saga can have it.
    pub(super) fn steps(&self, input: &[u8]) -> Option<Vec<StepSpec>> {
        // A client may retry a start after the script has changed from JSON to postcard.
        if self.format != Format::Json && input.starts_with(&self.label_in(Format::Json)) {
            return None;
        }

        let has_label = self.form == Form::Script && input.starts_with(&self.label());
        let is_typed = has_label || self.format == Format::Json;
        if self.is_fixed() && !is_typed {
            return Some(self.expand(2));
        }

        let steps = self.expand(self.order(input)?.width);
        let is_valid = !steps.is_empty() && steps.len() <= Plan::GENERATED_STEPS_MAX;
        is_valid.then_some(steps)
    }

    /// The steps, if each indexed act has this many. Stages without steps are skipped.
    pub(super) fn expand(&self, width: u32) -> Vec<StepSpec> {
        let mut steps = Vec::<StepSpec>::new();
        for acts in &self.stages {
            let stage = steps.last().map_or(0, |step| step.stage + 1);
            for act in acts {
                let count = if act.is_indexed { width } else { 1 };
                steps.extend((0..count).map(|nth| self.step(act, stage, nth, count)));
            }
        }
        steps
    }

    /// Outside scripts, the steps of one act disagree about their limit.
    fn step(&self, act: &ActSpec, stage: usize, nth: u32, count: u32) -> StepSpec {
        let mut index = nth;
        let mut settings = act.settings;
        if self.form != Form::Script {
            index = if self.descends { count - 1 - nth } else { nth };
            settings.running_max = settings.running_max.map(|limit| limit + nth as usize % 2);
        }
        StepSpec { name: act.name, index, stage, kind: act.kind, takes: act.takes.clone(), settings }
    }
}
