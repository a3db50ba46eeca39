use alloc::collections::{BTreeMap, BTreeSet};

use quorate_machine::{Tag, Time};
use serde::Serialize;

use crate::{
    export::{
        jepsen::{Exported, kind},
        processes::Processes,
        value::Value,
    },
    history::{Entry, History, Kind},
};

/// The history in both of porcupine's forms.
#[derive(Serialize)]
struct File<'a> {
    operations: Vec<Operation<'a>>,
    events: Vec<Event<'a>>,
}

/// `porcupine.Operation`.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Operation<'a> {
    client_id: u64,
    input: Payload<'a>,
    call: i64,
    output: Option<Payload<'a>>,
    #[serde(rename = "Return")]
    returned: i64,
    /// Present if the outcome is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<&'static str>,
}

/// `porcupine.Event`.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Event<'a> {
    client_id: u64,
    /// `porcupine.EventKind`, which is false for a call.
    #[serde(rename = "Kind")]
    is_return: bool,
    value: Option<Payload<'a>>,
    /// The index of the operation.
    id: usize,
}

/// The input or output of an operation.
#[derive(Clone, Serialize)]
struct Payload<'a> {
    /// The name of the function, such as `read`.
    f: &'a str,
    value: Value,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<Value>,
}

/// The return time of an operation that may never have returned.
const NEVER: i64 = i64::MAX;

impl<Op: Exported> History<Op> {
    /// The history as JSON that decodes into [porcupine](https://github.com/anishathalye/porcupine)'s types:
    ///
    /// ```json
    /// {"operations": [{"ClientId": 0, "Input": {"f": "write", "value": 3}, "Call": 100,
    ///                  "Output": {"f": "write", "value": 3}, "Return": 300}],
    ///  "events": [{"ClientId": 0, "Kind": false, "Value": {"f": "write", "value": 3}, "Id": 0},
    ///             {"ClientId": 0, "Kind": true, "Value": {"f": "write", "value": 3}, "Id": 0}]}
    /// ```
    ///
    /// Times are in nanoseconds of global virtual time. An operation with an unknown outcome has the largest
    /// possible `Return`, no `Output`, and a `Note`. In the events, where each call needs a return (`Kind` is
    /// true), it returns `null` at the end. Failed operations are omitted. Operations with equal times
    /// overlap. The events keep the order of the history.
    pub fn porcupine(&self) -> String {
        let mut file = File { operations: Vec::new(), events: Vec::new() };
        let mut processes = Processes::of(self);

        // Failed operations occupy their process, too. This keeps the numbers equal to those of `jepsen`.
        let numbers: Vec<u64> = self.entries().iter().map(|entry| processes.number(entry)).collect();
        // For each process, the index of its operation that has not returned yet.
        let mut open: BTreeMap<Tag, usize> = BTreeMap::new();
        let failed = failed(self.entries());

        for ((index, entry), client_id) in self.entries().iter().enumerate().zip(numbers) {
            match kind(entry) {
                Kind::Invoke if !failed.contains(&index) => {
                    let id = file.call(client_id, payload(&entry.op), entry.at);
                    open.insert(entry.process, id);
                }
                Kind::Ok => {
                    let Some(id) = open.remove(&entry.process) else { continue };
                    file.returned(id, payload(&entry.op), entry.at);
                }
                Kind::Invoke | Kind::Fail | Kind::Info => {}
            }
        }

        for id in open.into_values() {
            let client_id = file.operations[id].client_id;
            file.events.push(Event { client_id, is_return: true, value: None, id });
        }
        serde_json::to_string(&file).unwrap_or_else(|error| format!("{{\"error\":\"{error}\"}}"))
    }
}

impl<'a> File<'a> {
    /// Adds an operation, whose outcome is unknown until it has [`returned`](Self::returned). Returns its
    /// index.
    fn call(&mut self, client_id: u64, input: Payload<'a>, at: Time) -> usize {
        let id = self.operations.len();
        self.events.push(Event { client_id, is_return: false, value: Some(input.clone()), id });

        let note = Some("nobody knows whether it happened");
        self.operations.push(Operation {
            client_id,
            input,
            call: nanos(at),
            output: None,
            returned: NEVER,
            note,
        });

        id
    }

    fn returned(&mut self, id: usize, output: Payload<'a>, at: Time) {
        let operation = &mut self.operations[id];
        let client_id = operation.client_id;
        self.events.push(Event { client_id, is_return: true, value: Some(output.clone()), id });
        operation.output = Some(output);
        operation.returned = nanos(at);
        operation.note = None;
    }
}

/// The indexes at which failed operations begin.
fn failed<Op: Exported>(entries: &[Entry<Op>]) -> BTreeSet<usize> {
    let mut open: BTreeMap<Tag, usize> = BTreeMap::new();
    let mut failed = BTreeSet::new();
    for (index, entry) in entries.iter().enumerate() {
        match kind(entry) {
            Kind::Invoke => {
                open.insert(entry.process, index);
            }
            Kind::Fail => failed.extend(open.remove(&entry.process)),
            Kind::Ok | Kind::Info => {}
        }
    }

    failed
}

fn payload<Op: Exported>(op: &Op) -> Payload<'_> {
    Payload { f: op.f(), value: op.value(), key: op.key() }
}

fn nanos(at: Time) -> i64 {
    i64::try_from(at.as_nanos()).unwrap_or(NEVER - 1)
}
