//! The result of a linearizability check, as text or JSON.

use std::fmt;

use quorate_consistency::{
    Counterexample,
    format::{Case, Entry, Object, ObjectKey, ObjectState, Recorded as _},
};
use serde::Serialize;

use super::explain::ViolationDetails;

/// Whether a history satisfies its model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    True,
    False,
    Unknown,
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::True => "true",
            Self::False => "false",
            Self::Unknown => "unknown",
        })
    }
}

/// The result for one file.
#[derive(Debug)]
pub(super) struct Report {
    pub(super) verdict: Verdict,
    pub(super) operations: usize,
    /// The number of operations that failed or are pending.
    pub(super) unreturned: usize,
    /// The number of steps that the search took.
    pub(super) steps: u64,
    pub(super) violation: Option<Violation>,
    /// The return that no order explains.
    pub(super) unexplained_return: Option<Entry>,
    pub(super) details: Option<ViolationDetails>,
}

/// The invocation or the completion of an operation, with its line in the file.
#[derive(Clone, Debug, Serialize)]
struct Call {
    line: usize,
    process: u64,
    operation: String,
}

/// The point at which a history cannot be explained.
#[derive(Debug, Serialize)]
pub(super) struct Violation {
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<String>,
    /// The return that no order explains.
    returned: Call,
    /// The line of that operation's invocation.
    invoked_line: usize,
    configurations: Vec<Configuration>,
}

/// A state of the object that explains all earlier returns.
#[derive(Debug, Serialize)]
struct Configuration {
    state: String,
    /// The other operations that are open in this state, and have not taken effect.
    waiting: Vec<Call>,
}

/// The JSON object of a file.
#[derive(Serialize)]
pub(super) struct JsonReport<'a> {
    file: &'a str,
    /// `null` if the result is unknown.
    linearizable: Option<bool>,
    operations: usize,
    unreturned: usize,
    steps: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    violation: Option<&'a Violation>,
}

fn describe(entry: &Entry) -> Call {
    let key = entry.key.as_ref().map_or_default(|key| format!(" {key}"));
    let operation = format!("{}{key} {}", entry.f, entry.value);
    Call { line: entry.line, process: entry.process, operation }
}

impl Violation {
    /// Returns `None` if the counterexample belongs to another history.
    pub(super) fn new(
        object: &Object,
        case: &Case<'_>,
        counterexample: &Counterexample<ObjectKey, ObjectState>,
    ) -> Option<Self> {
        let (invocation, completion) = case.ends(counterexample.op)?;
        let configurations = counterexample.configurations.iter().map(|configuration| Configuration {
            state: object.shown(&configuration.state).to_string(),
            waiting: configuration
                .waiting
                .iter()
                .filter(|id| **id != counterexample.op)
                .filter_map(|id| case.ends(*id).map(|(invocation, _)| describe(invocation)))
                .collect(),
        });
        Some(Self {
            key: object.shown_key(&counterexample.key).map(|key| key.to_string()),
            returned: describe(completion.unwrap_or(invocation)),
            invoked_line: invocation.line,
            configurations: configurations.collect(),
        })
    }
}

impl Report {
    pub(super) fn to_json<'a>(&'a self, file: &'a str) -> JsonReport<'a> {
        JsonReport {
            file,
            linearizable: match self.verdict {
                Verdict::True => Some(true),
                Verdict::False => Some(false),
                Verdict::Unknown => None,
            },
            operations: self.operations,
            unreturned: self.unreturned,
            steps: self.steps,
            violation: self.violation.as_ref(),
        }
    }

    /// The explanation as text.
    pub(super) fn explanation(&self) -> Vec<String> {
        let Some(Violation { key, returned, invoked_line, configurations }) = &self.violation else {
            return Vec::new();
        };
        let Call { line, process, operation } = returned;
        let key_suffix = key.as_ref().map_or_default(|key| format!(" of key {key}"));

        // The search for the states has limits, so there may be none to show.
        let heading =
            if configurations.is_empty() { "" } else { " Possible states after the earlier returns:" };
        let mut lines = vec![
            format!(
                "no order{key_suffix} explains line {line}: process {process} returns from `{operation}`"
            ),
            format!("(invoked in line {invoked_line}).{heading}"),
        ];
        for (index, Configuration { state, waiting }) in configurations.iter().enumerate() {
            let waiting: Vec<_> =
                waiting.iter().map(|op| format!("`{}` (line {})", op.operation, op.line)).collect();
            let open = if waiting.is_empty() {
                "nothing else is open".to_owned()
            } else {
                format!("still open: {}", waiting.join(", "))
            };
            lines.push(format!("  {state}; {open}"));
            let reasons = self.details.iter().flat_map(|details| details.reasons(index));
            lines.extend(reasons.map(|reason| format!("    {reason}")));
        }

        if let Some(details) = &self.details {
            lines.push(String::new());
            lines.extend(details.timeline());
        }
        lines
    }
}
