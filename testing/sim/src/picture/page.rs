//! The HTML page around a picture, with the data that the script shows after a click.

use alloc::collections::BTreeMap;

use quorate_page::{Escaped, Page, escaped_lines};
use serde::Serialize;

use crate::{
    picture::{
        layout::Layout,
        svg::{Body, Head, Legend, framed},
        text,
    },
    plan::Plan,
    recording::{Done, Fed, Happening, NO_MESSAGE, Stepped},
    report::Report,
};

const BODY: &str = include_str!("page.html");
const STYLE: &str = concat!(include_str!("picture.css"), include_str!("page.css"));
const SCRIPT: &str = include_str!("page.js");
/// The width of the panel.
const LEGEND_WIDTH: i32 = 316;
/// Longer texts are cut.
const TEXT_CHARS_MAX: usize = 20_000;

pub(crate) fn page(layout: &Layout<'_>, report: &Report, plan: &Plan) -> String {
    let verdict = &report.verdict;
    let steps = layout.moments.iter().filter(|moment| matches!(moment.happening, Happening::Stepped(_)));
    let mut shown = format!("{} steps of {} nodes", steps.count(), layout.nodes);
    if layout.omitted > 0 {
        shown = format!("the latest {shown}; {} earlier events are omitted", layout.omitted);
    }
    if layout.moments.is_empty() {
        "nothing was recorded".clone_into(&mut shown);
    }

    let legend = Legend { layout, width: LEGEND_WIDTH };
    let page = Page {
        title: &format!("seed {}: {verdict}", plan.seed),
        class: if verdict.is_passed() { "passed" } else { "failed" },
        style: STYLE,
        body: BODY,
        script: SCRIPT,
    };

    page.fill(&[
        ("verdict", Escaped(&verdict.to_string()).to_string()),
        ("seed", plan.seed.to_string()),
        ("shown", shown),
        ("head", framed(&Head(layout), "head", (layout.width, Head::HEIGHT))),
        ("body", framed(&Body(layout), "body", (layout.width, layout.height))),
        ("legend", framed(&legend, "legend", (LEGEND_WIDTH, legend.height()))),
        ("why", report.explanation.as_deref().map_or_default(explanation_html)),
        ("plan", escaped_lines(&plan.to_string())),
        ("data", json(&data(layout))),
    ])
}

/// The long explanation of an invariant.
fn explanation_html(explanation: &str) -> String {
    format!("<h3>Why</h3>\n  <pre class=\"why\">{}</pre>", escaped_lines(explanation))
}

/// JSON for use inside `<script>`. It contains no `<`, so it cannot end the element.
fn json(data: &Data<'_>) -> String {
    let json = serde_json::to_string(data).unwrap_or_else(|error| format!("{{\"error\":\"{error}\"}}"));
    json.replace('<', "\\u003c").replace('\u{2028}', "\\u2028").replace('\u{2029}', "\\u2029")
}

/// The data for the script. Texts and lines of states are indexes into `texts`, which holds each only once.
#[derive(Serialize)]
struct Data<'a> {
    moments: Vec<MomentData>,
    arrows: Vec<ArrowData>,
    /// The distinct states of machines, each as a list of lines.
    states: Vec<Vec<usize>>,
    texts: Vec<&'a str>,
    /// The moment at which an invariant was violated.
    #[serde(rename = "blamed")]
    violation_at: Option<usize>,
}

#[derive(Serialize, Default)]
struct MomentData {
    /// The instant, in milliseconds.
    at: String,
    /// The title.
    title: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    node: Option<u64>,
    /// The number of the step, if it had an input.
    #[serde(skip_serializing_if = "Option::is_none")]
    seq: Option<u64>,
    /// The input.
    #[serde(skip_serializing_if = "Option::is_none")]
    fed: Option<usize>,
    /// The effects, each as a label and a text.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    done: Vec<(String, usize)>,
    /// The machine's state after the step, as an index into `states`.
    #[serde(skip_serializing_if = "Option::is_none")]
    state: Option<usize>,
    /// The previous moment on the same node.
    #[serde(skip_serializing_if = "Option::is_none")]
    before: Option<usize>,
    /// The moment that sent the received message.
    #[serde(skip_serializing_if = "Option::is_none")]
    sent: Option<usize>,
}

#[derive(Serialize)]
struct ArrowData {
    from: u64,
    to: u64,
    /// The message's number in the run.
    #[serde(rename = "letter")]
    number: u64,
    /// What happened to the message.
    fate: &'static str,
    text: usize,
    /// The moment that sent the message, if it is shown.
    sent: Option<usize>,
    /// The moment at which it arrived or was lost, if there is one.
    ended: Option<usize>,
}

/// Stores each text once.
#[derive(Default)]
struct Texts<'a> {
    numbers: BTreeMap<&'a str, usize>,
    texts: Vec<&'a str>,
}

impl<'a> Texts<'a> {
    /// Returns the index of the text, and adds the text if it is new.
    fn number(&mut self, text: &'a str) -> usize {
        let text = text.char_indices().nth(TEXT_CHARS_MAX).map_or(text, |(end, _)| &text[..end]);
        let Self { numbers, texts } = self;
        *numbers.entry(text).or_insert_with(|| {
            texts.push(text);
            texts.len() - 1
        })
    }
}

fn data<'a>(layout: &Layout<'a>) -> Data<'a> {
    let mut texts = Texts::default();
    let mut states: BTreeMap<&'a str, usize> = BTreeMap::new();
    let mut state_lines = Vec::new();
    let mut moments = Vec::with_capacity(layout.moments.len());

    for (index, moment) in layout.moments.iter().enumerate() {
        let mut data = MomentData {
            at: text::millis(moment.at),
            node: moment.happening.node().map(|node| node.0),
            before: layout.causes.before(index),
            sent: layout.causes.sent(index),
            ..MomentData::default()
        };

        if let Happening::Stepped(step) = &moment.happening {
            describe_step(step, &mut texts, &mut data);
            let state = states.entry(&step.portrait.state).or_insert_with(|| {
                state_lines.push(step.portrait.state.lines().map(|line| texts.number(line)).collect());
                state_lines.len() - 1
            });
            data.state = Some(*state);
        } else {
            moment.happening.to_string().trim().clone_into(&mut data.title);
        }

        moments.push(data);
    }

    let arrows = layout.arrows.iter().map(|arrow| ArrowData {
        from: arrow.from.0,
        to: arrow.to.0,
        number: arrow.number,
        fate: arrow.kind.description(),
        text: texts.number(arrow.text),
        sent: arrow.sent,
        ended: arrow.ended,
    });

    let arrows = arrows.collect();
    Data { moments, arrows, states: state_lines, texts: texts.texts, violation_at: layout.violation_at }
}

fn describe_step<'a>(step: &'a Stepped, texts: &mut Texts<'a>, data: &mut MomentData) {
    let node = step.node;
    data.title = match &step.fed {
        Fed::Started => format!("{node} starts, incarnation {}", step.incarnation),
        Fed::Received { from, letter: number, .. } => format!("{node} received message {number} from {from}"),
        Fed::Submitted { tag, .. } => format!("{node} received command {}", tag.0),
        Fed::Persisted(ticket) => format!("{node} learned that ticket {} is durable", ticket.0),
        Fed::Woken => format!("{node} was woken"),
    };

    data.seq = (step.fed != Fed::Started).then_some(step.seq);
    data.fed = match &step.fed {
        Fed::Received { text, .. } | Fed::Submitted { text, .. } => Some(texts.number(text)),
        Fed::Started | Fed::Persisted(_) | Fed::Woken => None,
    };

    let done = step.done.iter().map(|done| match done {
        Done::Sent { to, letter: number, fate, text } => {
            let fate = fate.word().map_or_default(|word| format!(" ({word})"));
            let message = if *number == NO_MESSAGE { String::new() } else { format!(", message {number}") };
            (format!("send {to}{message}{fate}"), texts.number(text))
        }
        Done::Persisted { ticket: Some(ticket), text } => {
            (format!("persist, ticket {}", ticket.0), texts.number(text))
        }
        Done::Persisted { ticket: None, text } => ("note".to_owned(), texts.number(text)),
        Done::Told { text } => ("emit".to_owned(), texts.number(text)),
    });

    data.done = done.collect();
}
