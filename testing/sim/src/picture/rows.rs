//! One row per moment: its position and its text.

use quorate_page::shorten;

use crate::{
    causality::Causality,
    picture::{
        layout::TEXT_COLUMNS,
        text::{self, compact},
    },
    recording::{Fed, Happening, Moment, Stepped},
};

/// The position and the text of a moment.
pub(crate) struct Row {
    /// The centre, in pixels from the top.
    pub(crate) y: i32,
    pub(crate) height: i32,
    /// The time; `None` if the row above shows the same.
    pub(crate) time: Option<String>,
    /// If a long idle period precedes the row: the y of its label, and its duration as text.
    pub(crate) idle_label: Option<(i32, String)>,
    /// The text in parts, each with its CSS class.
    pub(crate) words: Vec<(&'static str, String)>,
    /// The role that the node takes in this step.
    pub(crate) new_role: Option<String>,
}

/// The space above the first row. Like all sizes here, it is in pixels.
const TOP: i32 = 8;
/// Rows that are less than this many nanoseconds apart have no gap.
const GAP_NANOS_MIN: u64 = 100_000;
/// A gap grows by this much whenever its duration doubles.
const GAP_PER_DOUBLING: u32 = 3;
/// The smallest gap that has a label with its duration.
const IDLE_GAP_MIN: i32 = 21;
const IDLE_GAP_MAX: i32 = 48;

const ROLE_CHARS_MAX: usize = 14;
/// Separates the input of a step from its effects.
const SEPARATOR: &str = " → ";
const SEPARATOR_CHARS: usize = 3;

/// All rows, and the bottom of the last one.
pub(crate) fn rows(moments: &[Moment], causes: &Causality) -> (Vec<Row>, i32) {
    let mut rows: Vec<Row> = Vec::with_capacity(moments.len());
    let mut bottom = TOP;
    let mut before = moments.first().map_or_default(|moment| moment.at);
    for (index, moment) in moments.iter().enumerate() {
        let elapsed = moment.at.since(before);
        let gap = gap_pixels(u64::try_from(elapsed.as_nanos()).unwrap_or(u64::MAX));
        let height = height(&moment.happening);
        let y = bottom + gap + height / 2;
        let time = text::millis(moment.at);
        let is_new = index == 0 || time != text::millis(before);
        let idle_label = (gap >= IDLE_GAP_MIN).then(|| (bottom + gap / 2, text::span(elapsed)));
        let new_role = new_role(moments, causes, index);
        let words = words(&moment.happening, new_role.as_deref());
        rows.push(Row { y, height, time: is_new.then_some(time), idle_label, words, new_role });
        bottom = bottom + gap + height;
        before = moment.at;
    }

    (rows, bottom)
}

/// The gap grows with the logarithm of the time.
fn gap_pixels(nanos: u64) -> i32 {
    let doublings = (nanos / GAP_NANOS_MIN).checked_ilog2().map_or(0, |log| log + 1);
    i32::try_from(GAP_PER_DOUBLING * doublings).unwrap_or(IDLE_GAP_MAX).min(IDLE_GAP_MAX)
}

const fn height(happening: &Happening) -> i32 {
    match happening {
        Happening::Stepped(_) => 18,
        Happening::Synced { .. } | Happening::Checkpointed { .. } | Happening::Undelivered { .. } => 15,
        Happening::Crashed { .. } | Happening::Fault { .. } => 20,
        Happening::Phase { .. } => 28,
    }
}

/// The role that a node has after this step, if it has just started or the role has changed.
fn new_role(moments: &[Moment], causes: &Causality, index: usize) -> Option<String> {
    let Happening::Stepped(step) = &moments[index].happening else { return None };
    let role = &step.portrait.role;
    let mut before = core::iter::successors(causes.before(index), |index| causes.before(*index));
    let previous_role = before.find_map(|index| role_at(&moments[index]));
    let is_new = step.fed == Fed::Started || previous_role.is_some_and(|previous_role| previous_role != role);
    (is_new && !role.is_empty()).then(|| role.clone())
}

/// The role of a node after a step.
pub(crate) const fn role_at(moment: &Moment) -> Option<&String> {
    match &moment.happening {
        Happening::Stepped(step) => Some(&step.portrait.role),
        Happening::Undelivered { .. }
        | Happening::Synced { .. }
        | Happening::Checkpointed { .. }
        | Happening::Crashed { .. }
        | Happening::Fault { .. }
        | Happening::Phase { .. } => None,
    }
}

fn words(happening: &Happening, role: Option<&str>) -> Vec<(&'static str, String)> {
    match happening {
        Happening::Stepped(step) => step_words(step, role),
        Happening::Undelivered { letter: number, to, fate } => {
            let word = fate.word().unwrap_or("gone");
            vec![("dim", format!("message {number} to {to}: {word}"))]
        }
        Happening::Synced { node, upto } => {
            let upto = upto.map_or_default(|ticket| format!(" up to {}", ticket.0));
            vec![("dim", format!("{node} synced{upto}"))]
        }
        Happening::Checkpointed { node, .. } => vec![("dim", format!("{node} has a new checkpoint"))],
        Happening::Crashed { node, lost, for_ever } => {
            let end = if *for_ever { " permanently" } else { "" };
            let records = if *lost == 1 { "record" } else { "records" };
            vec![("who", node.to_string()), ("bad", format!(" is down{end}, {lost} {records} lost"))]
        }
        Happening::Fault { text, .. } => vec![("fault", shorten(text, TEXT_COLUMNS).into_owned())],
        Happening::Phase { text } => vec![("phase", shorten(text, TEXT_COLUMNS).into_owned())],
    }
}

fn step_words(step: &Stepped, role: Option<&str>) -> Vec<(&'static str, String)> {
    let Stepped { node, incarnation, fed, done, .. } = step;
    let name = node.to_string();
    let (verb, input) = match fed {
        Fed::Started if *incarnation == 0 => (" starts".to_owned(), String::new()),
        Fed::Started => (" restarts".to_owned(), String::new()),
        Fed::Received { from, text, .. } => (format!(" ← {from} "), compact(text)),
        Fed::Submitted { text, .. } => (" command ".to_owned(), compact(text)),
        Fed::Persisted(ticket) => (format!(" persisted {}", ticket.0), String::new()),
        Fed::Woken => (" wakes".to_owned(), String::new()),
    };

    let role = role.map_or_default(|role| format!(" as {}", shorten(role, ROLE_CHARS_MAX)));
    let used: usize = [&name, &verb, &role].map(|part| part.chars().count()).iter().sum();
    let available = TEXT_COLUMNS.saturating_sub(used);

    // The effects get the space that the input leaves, but at least three fifths. Their names are short, and
    // matter more than the end of the message.
    let beside_input = available.saturating_sub(input.chars().count() + SEPARATOR_CHARS);
    let effects = shorten(&text::effects(done), beside_input.max(available * 3 / 5)).into_owned();
    let effects_chars = if effects.is_empty() { 0 } else { SEPARATOR_CHARS + effects.chars().count() };
    let input = shorten(&input, available.saturating_sub(effects_chars)).into_owned();

    let mut words = vec![("who", name), ("", verb), ("what", input), ("role", role)];
    if !effects.is_empty() {
        words.extend([("dim", SEPARATOR.to_owned()), ("", effects)]);
    }

    words.retain(|(_, text)| !text.is_empty());
    words
}
