//! Generates recordings of the built-in objects. It has its own implementation of each, which shares no code
//! with the specifications.

use alloc::{
    borrow::ToOwned as _,
    collections::{BTreeMap, BTreeSet},
    format, vec,
    vec::Vec,
};

use super::{FIRST_ENTRY_LINE, Happening, Object, Rng, Shape, run, run::is_worth_reading};
use crate::format::{Entry, Header, Kind, ObjectKind, Recording, Value};

/// The objects of a random history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Objects {
    /// The kind of all objects.
    pub kind: ObjectKind,
    /// The number of objects, each with its own key. For a multi-register, the number of its registers.
    pub keys: usize,
    /// How many different values are written; 0 if all are different.
    pub values: usize,
}

/// Whether each operation has a key, even if there is only one object.
const fn always_has_key(kind: ObjectKind) -> bool {
    matches!(kind, ObjectKind::Kv)
}

/// Generates a linearizable history of these objects.
pub fn objects(objects: Objects, rng: &mut Rng, shape: Shape) -> Recording {
    let mut server = Server { objects, lock_holders: BTreeSet::new(), states: BTreeMap::new() };
    let mut recording = Recording { header: Header::default(), entries: Vec::new() };
    recording.header.model = Some(objects.kind.name().to_owned());
    let entries = &mut recording.entries;
    run(&mut server, rng, shape, |process, happening| {
        // A failed compare-and-set has an error instead of its value, which says that it had no effect.
        let error = |request: &Request| (request.f == "cas").then(|| Value::Word("unavailable".to_owned()));
        let (kind, request, value) = match happening {
            Happening::Call(request) => (Kind::Invoke, request, None),
            Happening::Return(request, Response::Done(value)) => (Kind::Ok, request, Some(value)),
            Happening::Return(request, Response::Mismatch) => (Kind::Fail, request, None),
            Happening::Fail(request) => {
                let error = error(&request);
                (Kind::Fail, request, error)
            }
            Happening::Lose(request) => (Kind::Info, request, None),
        };

        let line = FIRST_ENTRY_LINE + entries.len();
        let value = value.unwrap_or(request.value);
        entries.push(Entry { line, process, kind, f: request.f.to_owned(), value, key: request.key });
    });
    recording
}

/// An operation as it is recorded. `f` is its name, as in Jepsen.
#[derive(Clone, Debug)]
struct Request {
    f: &'static str,
    value: Value,
    key: Option<Value>,
}

enum Response {
    Done(Value),
    /// A compare-and-set found another value.
    Mismatch,
}

struct Server {
    objects: Objects,
    /// The processes that have acquired a mutex, and release it next.
    lock_holders: BTreeSet<usize>,
    /// The state of each object.
    states: BTreeMap<Value, Value>,
}

impl Server {
    /// A positive value for the `nth` operation. It is unique, unless the number of values is limited.
    fn random_value(&self, rng: &mut Rng, nth: usize) -> i64 {
        let value = if self.objects.values == 0 { nth } else { rng.below(self.objects.values) };
        i64::try_from(value).unwrap_or(i64::MAX).saturating_add(1)
    }

    fn random_key(&self, rng: &mut Rng) -> i64 {
        i64::try_from(rng.below(self.objects.keys.max(1))).unwrap_or_default()
    }

    /// Random reads and writes of some registers.
    fn accesses(&self, rng: &mut Rng, nth: usize) -> Value {
        let random_access = |rng: &mut Rng| {
            let (f, value) = if rng.chance(50) {
                ("r", Value::Nil)
            } else {
                ("w", Value::Int(self.random_value(rng, nth)))
            };
            Value::List(vec![Value::Word(f.to_owned()), Value::Int(self.random_key(rng)), value])
        };
        Value::List((0..=rng.below(3)).map(|_| random_access(rng)).collect())
    }
}

impl Object for Server {
    type Op = Request;
    type Ret = Response;

    fn ask(&mut self, rng: &mut Rng, process: usize, nth: usize) -> Request {
        let kind = self.objects.kind;
        let value = Value::Int(self.random_value(rng, nth));
        let added = value.clone();
        let text = || Value::Text(format!("{added} "));

        // The roll selects the operation. An arm covers the percentages from its bound up to the kind's
        // previous arm.
        let (f, value) = match (kind, rng.below(100)) {
            (ObjectKind::MultiRegister, _) => ("txn", self.accesses(rng, nth)),
            (ObjectKind::Mutex, _) if self.lock_holders.remove(&process) => ("release", Value::Nil),
            (ObjectKind::Mutex, _) => {
                self.lock_holders.insert(process);
                ("acquire", Value::Nil)
            }
            (ObjectKind::Register, 50..) | (ObjectKind::CasRegister, 67..) => ("write", value),
            (ObjectKind::CasRegister, 34..) => {
                let from = self.random_value(rng, rng.clone().below(nth + 1));
                ("cas", Value::List(vec![Value::Int(from), value]))
            }
            (ObjectKind::Set | ObjectKind::Bag, 60..) => ("add", value),
            (ObjectKind::Set, 40..) => ("contains", value),
            (ObjectKind::Set | ObjectKind::Bag, 30..) => ("remove", value),
            (ObjectKind::Counter, 50..) => ("add", Value::Int(rng.pick(&[1, 2, 5, -1]).to_owned())),
            (ObjectKind::Queue | ObjectKind::UnorderedQueue, 50..) => ("enqueue", value),
            (ObjectKind::Queue | ObjectKind::UnorderedQueue, _) => ("dequeue", Value::Nil),
            (ObjectKind::Stack, 50..) => ("push", value),
            (ObjectKind::Stack, _) => ("pop", Value::Nil),
            (ObjectKind::Kv, 75..) => ("put", text()),
            (ObjectKind::Kv, 55..) => ("append", text()),
            (ObjectKind::Kv, 50..) => ("delete", Value::Nil),
            (ObjectKind::Kv, _) => ("get", Value::Nil),
            (ObjectKind::List, 50..) | (ObjectKind::Log, 60..) => ("append", value),
            (ObjectKind::Bag, _) => ("count", value),
            (ObjectKind::Log, 20..) => {
                ("read", Value::Int(i64::try_from(rng.below(1 + nth / 2)).unwrap_or_default()))
            }
            (ObjectKind::Log, _) => ("len", Value::Nil),
            (
                ObjectKind::Register
                | ObjectKind::CasRegister
                | ObjectKind::Set
                | ObjectKind::Counter
                | ObjectKind::List,
                _,
            ) => ("read", Value::Nil),
        };

        let has_several_objects = self.objects.keys > 1 && kind != ObjectKind::MultiRegister;
        let has_key = always_has_key(kind) || has_several_objects;
        let key = self.random_key(rng);
        let key = if kind == ObjectKind::Kv { Value::Text(format!("{key}")) } else { Value::Int(key) };
        let key = has_key.then_some(key);

        // Most reads of a long collection become additions.
        let (f, value) = match (kind, self.states.get(&key.clone().unwrap_or_default())) {
            (ObjectKind::List, Some(Value::List(contents)))
                if f == "read" && !is_worth_reading(contents.len(), rng) =>
            {
                ("append", added)
            }
            (ObjectKind::Set, Some(Value::Set(contents)))
                if f == "read" && !is_worth_reading(contents.len(), rng) =>
            {
                ("add", added)
            }
            _ => (f, value),
        };
        Request { f, value, key }
    }

    fn answer(&mut self, rng: &mut Rng, request: &Request) -> Option<Response> {
        let state = self.states.entry(request.key.clone().unwrap_or_default()).or_default();
        match self.objects.kind {
            ObjectKind::Register | ObjectKind::CasRegister => Some(apply_to_register(state, request)),
            ObjectKind::MultiRegister => Some(Response::Done(apply_to_registers(state, &request.value))),
            ObjectKind::Mutex => apply_to_mutex(state, request),
            ObjectKind::Set => Some(Response::Done(apply_to_set(state, request))),
            ObjectKind::Counter => Some(Response::Done(apply_to_counter(state, request))),
            ObjectKind::Kv => Some(Response::Done(apply_to_kv(state, request))),
            ObjectKind::Queue => Some(Response::Done(apply_to_sequence(state, request, |_| 0))),
            ObjectKind::UnorderedQueue => {
                Some(Response::Done(apply_to_sequence(state, request, |length| rng.below(length))))
            }
            ObjectKind::Stack | ObjectKind::List | ObjectKind::Bag => {
                Some(Response::Done(apply_to_sequence(state, request, |length| length - 1)))
            }
            ObjectKind::Log => {
                let result = apply_to_sequence(state, request, |length| length - 1);
                let offset = state.list().map_or(0, |values| values.len().saturating_sub(1));
                let offset = Value::Int(i64::try_from(offset).unwrap_or(i64::MAX));
                // A log returns the offset of an append.
                Some(Response::Done(if request.f == "append" { offset } else { result }))
            }
        }
    }
}

fn apply_to_register(state: &mut Value, request: &Request) -> Response {
    match (request.f, request.value.list()) {
        ("cas", Some([from, to])) if state == from => *state = to.clone(),
        ("cas", _) => return Response::Mismatch,
        ("write", _) => *state = request.value.clone(),
        _ => return Response::Done(state.clone()),
    }
    Response::Done(request.value.clone())
}

fn apply_to_registers(state: &mut Value, accesses: &Value) -> Value {
    let mut contents: BTreeMap<Value, Value> =
        if let Value::Map(map) = state { map.drain(..).collect() } else { BTreeMap::new() };
    let mut apply = |access: &Value| {
        let Some([f, key, value]) = access.list() else { return access.clone() };
        if f.name() == Some("w") {
            contents.insert(key.clone(), value.clone());
            return access.clone();
        }
        Value::List(vec![f.clone(), key.clone(), contents.get(key).cloned().unwrap_or_default()])
    };

    let result = accesses.list().unwrap_or_default().iter().map(&mut apply).collect();
    *state = Value::Map(contents.into_iter().collect());
    Value::List(result)
}

/// Returns `None` if the operation has to wait.
fn apply_to_mutex(state: &mut Value, request: &Request) -> Option<Response> {
    let is_held = *state == Value::Bool(true);
    let must_wait = if request.f == "acquire" { is_held } else { !is_held };
    if must_wait {
        return None;
    }
    *state = Value::Bool(!is_held);
    Some(Response::Done(Value::Nil))
}

fn apply_to_set(state: &mut Value, request: &Request) -> Value {
    if *state == Value::Nil {
        *state = Value::Set(BTreeSet::new());
    }
    let Value::Set(elements) = state else { return Value::Nil };
    match request.f {
        "add" => {
            elements.insert(request.value.clone());
        }
        "remove" => {
            elements.remove(&request.value);
        }
        "contains" => return Value::Bool(elements.contains(&request.value)),
        _ => return Value::Set(elements.clone()),
    }
    request.value.clone()
}

fn apply_to_counter(state: &mut Value, request: &Request) -> Value {
    let sum = state.int().unwrap_or_default().saturating_add(request.value.int().unwrap_or_default());
    *state = Value::Int(sum);
    if request.f == "add" { request.value.clone() } else { state.clone() }
}

fn apply_to_kv(state: &mut Value, request: &Request) -> Value {
    match request.f {
        "get" => return state.clone(),
        "put" => *state = request.value.clone(),
        "delete" => *state = Value::Nil,
        _ => {
            let text = |value: &Value| value.name().unwrap_or_default().to_owned();
            *state = Value::Text(text(state) + &text(&request.value));
        }
    }
    request.value.clone()
}

/// Executes a request on an object that is stored as a list. New values are added at the end.
/// `choose_removed` gets the length, and returns the index that a dequeue or a pop removes.
fn apply_to_sequence(
    state: &mut Value,
    request: &Request,
    choose_removed: impl FnOnce(usize) -> usize,
) -> Value {
    if *state == Value::Nil {
        *state = Value::List(Vec::new());
    }
    let Value::List(values) = state else { return Value::Nil };
    let index = request.value.int().and_then(|index| usize::try_from(index).ok());
    let number = |count: usize| Value::Int(i64::try_from(count).unwrap_or(i64::MAX));
    match (request.f, index) {
        ("dequeue" | "pop", _) if values.is_empty() => Value::Nil,
        ("dequeue" | "pop", _) => values.remove(choose_removed(values.len())),
        ("remove", _) => match values.iter().position(|value| *value == request.value) {
            Some(index) => {
                values.remove(index);
                Value::Bool(true)
            }
            None => Value::Bool(false),
        },
        ("count", _) => number(values.iter().filter(|value| **value == request.value).count()),
        ("len", _) => number(values.len()),
        ("read", Some(index)) => {
            Value::List(vec![request.value.clone(), values.get(index).cloned().unwrap_or_default()])
        }
        ("read", None) => Value::List(values.clone()),
        _ => {
            values.push(request.value.clone());
            request.value.clone()
        }
    }
}
