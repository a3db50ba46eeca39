//! One row per moment: its position and its text.

use quorate_page::shorten;

use crate::{
    causality::Causality,
    picture::{
        layout::WORDS,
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
    /// The duration of the quiet period before it, if that is long, and the position of this label.
    pub(crate) silence: Option<(i32, String)>,
    /// The text in parts, each with its CSS class.
    pub(crate) words: Vec<(&'static str, String)>,
    /// The role that the node takes in this step.
    pub(crate) takes_role: Option<String>,
}

const TOP: i32 = 8;
/// The smallest gap that has a label with its duration.
const SILENCE_MIN: i32 = 21;
const SILENCE_MAX: i32 = 48;

/// All rows, and the bottom of the last one.
pub(crate) fn rows(moments: &[Moment], causes: &Causality) -> (Vec<Row>, i32) {
    let mut rows: Vec<Row> = Vec::with_capacity(moments.len());
    let mut bottom = TOP;
    let mut before = moments.first().map(|moment| moment.at).unwrap_or_default();
    for (at, moment) in moments.iter().enumerate() {
        let passed = moment.at.since(before);
        let pixels = gap(u64::try_from(passed.as_nanos()).unwrap_or(u64::MAX));
        let height = height(&moment.happening);
        let y = bottom + pixels + height / 2;
        let time = text::millis(moment.at);
        let is_new = at == 0 || time != text::millis(before);
        let silence = (pixels >= SILENCE_MIN).then(|| (bottom + pixels / 2, text::span(passed)));
        let takes_role = takes_role(moments, causes, at);
        let words = words(&moment.happening, takes_role.as_deref());
        rows.push(Row { y, height, time: is_new.then_some(time), silence, words, takes_role });
        (bottom, before) = (bottom + pixels + height, moment.at);
    }
    (rows, bottom)
}

/// The gap grows with the logarithm of the time.
fn gap(nanos: u64) -> i32 {
    let doublings = (nanos / 100_000).checked_ilog2().map_or(0, |log| log + 1);
    i32::try_from(3 * doublings).unwrap_or(SILENCE_MAX).min(SILENCE_MAX)
}

const fn height(happening: &Happening) -> i32 {
    match happening {
        Happening::Stepped(_) => 18,
        Happening::Synced { .. } | Happening::Checkpointed { .. } | Happening::Undelivered { .. } => 15,
        Happening::Crashed { .. } | Happening::Fault { .. } => 20,
        Happening::Phase { .. } => 28,
    }
}

fn takes_role(moments: &[Moment], causes: &Causality, at: usize) -> Option<String> {
    let Happening::Stepped(step) = &moments[at].happening else { return None };
    let role = &step.portrait.role;
    let mut before = core::iter::successors(causes.before(at), |at| causes.before(*at));
    let had = before.find_map(|at| role_at(&moments[at]));
    let is_new = step.fed == Fed::Started || had.is_some_and(|had| had != role);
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
        Happening::Undelivered { letter, to, fate } => {
            let word = fate.word().unwrap_or("gone");
            vec![("dim", format!("message {letter} to {to}: {word}"))]
        }
        Happening::Synced { node, upto } => {
            let upto = upto.map(|ticket| format!(" up to {}", ticket.0)).unwrap_or_default();
            vec![("dim", format!("{node} synced{upto}"))]
        }
        Happening::Checkpointed { node, .. } => vec![("dim", format!("{node} has a new checkpoint"))],
        Happening::Crashed { node, lost, for_ever } => {
            let end = if *for_ever { " permanently" } else { "" };
            let records = if *lost == 1 { "record" } else { "records" };
            vec![("who", node.to_string()), ("bad", format!(" is down{end}, {lost} {records} lost"))]
        }
        Happening::Fault { text, .. } => vec![("fault", shorten(text, WORDS).into_owned())],
        Happening::Phase { text } => vec![("phase", shorten(text, WORDS).into_owned())],
    }
}

fn step_words(step: &Stepped, role: Option<&str>) -> Vec<(&'static str, String)> {
    let Stepped { node, incarnation, fed, done, .. } = step;
    let who = node.to_string();
    let (verb, what) = match fed {
        Fed::Started if *incarnation == 0 => (" starts".to_owned(), String::new()),
        Fed::Started => (" restarts".to_owned(), String::new()),
        Fed::Received { from, text, .. } => (format!(" ← {from} "), compact(text)),
        Fed::Submitted { text, .. } => (" command ".to_owned(), compact(text)),
        Fed::Persisted(ticket) => (format!(" persisted {}", ticket.0), String::new()),
        Fed::Woken => (" wakes".to_owned(), String::new()),
    };
    let role = role.map(|role| format!(" as {}", shorten(role, 14))).unwrap_or_default();
    let spare = WORDS.saturating_sub([&who, &verb, &role].map(|part| part.chars().count()).iter().sum());
    let effects = text::effects(done);
    // Names of effects are short, and matter more than the end of the message.
    let effects =
        shorten(&effects, spare.saturating_sub(what.chars().count() + 3).max(spare * 3 / 5)).into_owned();
    let arrow = if effects.is_empty() { 0 } else { 3 + effects.chars().count() };
    let what = shorten(&what, spare.saturating_sub(arrow)).into_owned();
    let mut words = vec![("who", who), ("", verb), ("what", what), ("role", role)];
    if !effects.is_empty() {
        words.extend([("dim", " → ".to_owned()), ("", effects)]);
    }
    words.retain(|(_, text)| !text.is_empty());
    words
}
