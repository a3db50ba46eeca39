//! Draws anomalies as an HTML page. Each has a row with its transactions. For a cycle, the row says what
//! leads from one to the next.

use alloc::{format, string::String, vec, vec::Vec};
use core::fmt::Display;

use quorate_page::Page;

use super::{
    Model,
    history::{History, OnKey, Status, Transaction, TxnId},
    report::{Dependency, Evidence, Finding, Report, Step},
};
use crate::{
    linear::explain::shorten,
    markup::{Markup, TEXT_MAX, escaped},
};

const BODY: &str = include_str!("page.html");
const STYLE: &str = include_str!("page.css");

/// How many findings a page shows.
const FINDINGS_MAX: usize = 100;
/// How many operations it shows of each transaction.
const OPERATIONS_MAX: usize = 24;
/// How many characters it shows of each operation.
const OPERATION_LEN_MAX: usize = 60;

impl<K: Display + PartialEq, V: Display> Report<K, V> {
    /// Draws the findings as a self-contained HTML page that opens offline. `title` describes the history,
    /// and `whence` returns where a transaction was recorded.
    ///
    /// The page shows at most 100 findings, and says how many it omits.
    pub fn page<O: Display + OnKey<K>>(
        &self,
        history: &History<O>,
        title: &str,
        whence: impl Fn(TxnId) -> Option<String>,
    ) -> String {
        let names: Vec<_> = self.anomalies().iter().map(|anomaly| format!("{anomaly}")).collect();
        let headline = if names.is_empty() { "no anomaly was found".into() } else { names.join(", ") };
        let models: Vec<_> = self.weakest_violated().iter().map(Model::name).collect();
        let ruled_out =
            if models.is_empty() { String::new() } else { format!(" · not {}", models.join(", not ")) };

        let mut findings = Markup(String::new());
        for finding in self.findings.iter().take(FINDINGS_MAX) {
            draw_finding(finding, history, &whence, &mut findings);
        }
        let omitted = self.findings.len().saturating_sub(FINDINGS_MAX);
        if omitted > 0 {
            findings.put(format_args!("<p>{omitted} more are not shown.</p>"));
        }
        if self.is_truncated {
            findings.put(format_args!("<p>The search for cycles ended early: there may be more.</p>"));
        }

        let page = Page {
            title: &format!("{}: {}", shorten(title, TEXT_MAX), shorten(&headline, TEXT_MAX)),
            style: STYLE,
            body: BODY,
            ..Page::default()
        };
        page.fill(&[
            ("title", escaped(title)),
            ("headline", escaped(&headline)),
            ("ruled_out", escaped(&ruled_out)),
            ("findings", findings.0),
        ])
    }
}

fn draw_finding<K: Display + PartialEq, V: Display, O: Display + OnKey<K>>(
    finding: &Finding<K, V>,
    history: &History<O>,
    whence: &impl Fn(TxnId) -> Option<String>,
    html: &mut Markup,
) {
    let text = format!("{finding}");
    // The heading shows the name of the anomaly, which ends at a colon or at the end of the first line.
    let description: Vec<&str> = match text.split_once(": ") {
        Some((name, rest)) if !name.contains('\n') => rest.lines().collect(),
        _ => text.lines().skip(1).collect(),
    };
    html.put(format_args!("<section><h2>{}</h2><ul>", escaped(&format!("{}", finding.anomaly))));
    for line in description {
        html.put(format_args!("<li>{}</li>", escaped(line.trim())));
    }
    html.put(format_args!("</ul><div class=\"sheet\"><div class=\"row\">"));

    let steps = if let Evidence::Cycle(steps) = &finding.evidence { &steps[..] } else { &[] };
    let involved = involved(&finding.evidence);
    for (index, (txn, keys)) in involved.iter().enumerate() {
        if let Some(transaction) = history.get(*txn) {
            draw_transaction(*txn, transaction, keys, whence(*txn), html);
        }
        if index + 1 < steps.len() {
            draw_arrow("forth", &steps[index], html);
        }
    }
    html.put(format_args!("</div>"));
    if let Some(step) = steps.last() {
        draw_arrow("back", step, html);
    }
    html.put(format_args!("</div></section>"));
}

/// The transactions of an anomaly, with the keys on which it occurs.
fn involved<K, V>(evidence: &Evidence<K, V>) -> Vec<(TxnId, Vec<&K>)> {
    match evidence {
        Evidence::Cycle(steps) => {
            // Each transaction shows the keys of the step that enters it and of the step that leaves it.
            let previous = steps.iter().cycle().skip(steps.len().saturating_sub(1));
            let with_previous = steps.iter().zip(previous);
            with_previous
                .map(|(step, previous)| {
                    (step.from, previous.why.key().into_iter().chain(step.why.key()).collect())
                })
                .collect()
        }
        Evidence::Read { reader, key, writer, .. } => {
            writer.iter().chain([reader]).map(|txn| (*txn, vec![key])).collect()
        }
        Evidence::Reads { key, one: (one, _), other: (other, _) } | Evidence::Updates { key, one, other } => {
            vec![(*one, vec![key]), (*other, vec![key])]
        }
        Evidence::Appends { txn, key, .. } => vec![(*txn, vec![key])],
        Evidence::Versions { .. } => Vec::new(),
    }
}

/// Draws the operations of a transaction. Those on these keys are highlighted.
fn draw_transaction<K: PartialEq, O: Display + OnKey<K>>(
    txn: TxnId,
    transaction: &Transaction<O>,
    keys: &[&K],
    whence: Option<String>,
    html: &mut Markup,
) {
    let status = match transaction.status {
        Status::Committed => "",
        Status::Aborted => " · aborted",
        Status::Unknown => " · outcome unknown",
    };
    let whence = whence.map_or_else(String::new, |whence| format!(" · {whence}"));
    html.put(format_args!(
        "<article><h3>{txn}</h3><p>process {}{status}{}</p><ul>",
        transaction.process,
        escaped(&whence)
    ));

    for op in transaction.ops.iter().take(OPERATIONS_MAX) {
        let class = if keys.contains(&op.key()) { "named" } else { "other" };
        let text = format!("{op}");
        html.put(format_args!("<li class=\"{class}\">{}</li>", escaped(&shorten(&text, OPERATION_LEN_MAX))));
    }
    let omitted = transaction.ops.len().saturating_sub(OPERATIONS_MAX);
    if omitted > 0 {
        html.put(format_args!("<li class=\"other\">… and {omitted} more</li>"));
    }
    html.put(format_args!("</ul></article>"));
}

fn draw_arrow<K: Display, V: Display>(class: &str, step: &Step<K, V>, html: &mut Markup) {
    let (kind, label) = match &step.why {
        Dependency::Ww { key, after, .. } => ("ww", format!("{key}: {after}")),
        Dependency::Wr { key, value } => ("wr", format!("{key}: {value}")),
        Dependency::Rw { key, value } => ("rw", format!("{key}: {value}")),
        Dependency::Process => ("process", String::new()),
        Dependency::Realtime => ("realtime", String::new()),
    };
    html.put(format_args!(
        "<div class=\"arrow {class} {kind}\" title=\"{}\"><b>{kind}</b><span>{}</span></div>",
        escaped(&format!("{step}")),
        escaped(&shorten(&label, OPERATION_LEN_MAX))
    ));
}
