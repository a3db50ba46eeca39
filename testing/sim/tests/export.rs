//! Reads exported runs and histories back, with small parsers of their formats.
#![allow(clippy::panic, clippy::wildcard_enum_match_arm, reason = "a small reader of what it needs")]

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use quorate_consistency::spec::{KvOp, KvRet};
use quorate_machine::{NodeId, Rng, Tag, Time};
use quorate_sim::{
    Bounds, Call, Done, Fed, Happening, History, Kind, Moment, Portrait, Recording, Stepped,
    export::{Exported, Value, keyed},
    generate, run_recorded,
};
use quorate_subjects::toy::Toy;

const HEADER: &str = "(?<event>.*)\\n(?<host>\\S*) (?<clock>{.*})\n\n";

/// An event in a ShiViz log.
struct Event {
    text: String,
    host: String,
    clock: BTreeMap<String, u64>,
}

/// Parses a log like ShiViz with the expression in its first line, and checks ShiViz's rules.
fn read_shiviz(log: &str) -> Vec<Event> {
    let log = log.strip_prefix(HEADER).expect("two lines that ShiViz reads before the events");
    let lines: Vec<&str> = log.lines().collect();
    let events: Vec<Event> = lines
        .chunks(2)
        .map(|pair| {
            let [text, line] = pair else { panic!("half an event: {pair:?}") };
            let (host, clock) = line.split_once(' ').expect("a host and a clock");
            let clock = clock.strip_prefix('{').and_then(|clock| clock.strip_suffix('}')).expect(clock);
            let entries = clock.split(", ").map(|entry| {
                let (host, events) = entry.split_once(": ").expect("an entry");
                let host = host.strip_prefix('"').and_then(|host| host.strip_suffix('"')).expect(host);
                (host.to_owned(), events.parse().expect("a number"))
            });
            Event { text: (*text).to_owned(), host: host.to_owned(), clock: entries.collect() }
        })
        .collect();
    let mut seen: BTreeMap<&str, u64> = BTreeMap::new();

    for Event { host, clock, .. } in &events {
        let own = seen.entry(host).or_default();
        *own += 1;
        assert_eq!(clock[host], *own, "a host's own entry starts at 1 and rises by 1");
        for (other, known) in clock {
            assert!(seen.get(other.as_str()).is_some_and(|events| known <= events), "{other} in {clock:?}");
        }
    }

    events
}

/// For each event in the log, the events that led to it, from the recording's messages and order.
fn causal_pasts(recording: &Recording) -> Vec<BTreeSet<usize>> {
    let mut causal_pasts: Vec<BTreeSet<usize>> = Vec::new();
    let mut latest: BTreeMap<NodeId, usize> = BTreeMap::new();
    let mut senders: BTreeMap<u64, usize> = BTreeMap::new();
    for moment in &recording.moments {
        let (node, step) = match &moment.happening {
            Happening::Stepped(step) => (step.node, Some(step)),
            Happening::Crashed { node, .. } => (*node, None),
            _ => continue,
        };

        let sender = step.and_then(|step| match &step.fed {
            Fed::Received { letter: number, .. } => senders.get(number).copied(),
            _ => None,
        });
        let at = causal_pasts.len();
        let causes = [latest.insert(node, at), sender];
        let mut past = BTreeSet::new();
        for cause in causes.into_iter().flatten() {
            past.insert(cause);
            past.extend(&causal_pasts[cause]);
        }
        causal_pasts.push(past);

        // A message that never left has the number 0.
        for done in step.into_iter().flat_map(|step| &step.done) {
            if let Done::Sent { letter: number @ 1.., .. } = done {
                senders.insert(*number, at);
            }
        }
    }

    causal_pasts
}

#[test]
fn shiviz_clocks_match_the_happens_before_relation() {
    let mut pairs = 0;
    let mut related = 0;
    for seed in 0..40 {
        let moments = if seed % 2 == 0 { 120 } else { 400 };
        let recording =
            run_recorded(&Toy::default(), &generate::mix(seed, &Bounds::default()), moments).recording;
        let events = read_shiviz(&recording.shiviz());
        let causal_pasts = causal_pasts(&recording);
        assert_eq!(events.len(), causal_pasts.len());

        for (later, past) in causal_pasts.iter().enumerate() {
            for earlier in (0..events.len()).filter(|earlier| *earlier != later) {
                let host = &events[earlier].host;
                let known = events[later].clock.get(host).copied().unwrap_or(0);
                let precedes = known >= events[earlier].clock[host];
                assert_eq!(precedes, past.contains(&earlier), "seed {seed}: {}", events[later].text);
                pairs += 1;
                related += u64::from(precedes);
            }
        }
    }

    println!("{related} of {pairs} pairs of events are related");
    // At most half of all ordered pairs can be related. Both related and concurrent events must be common.
    assert!(related > pairs / 20 && related < pairs * 49 / 100);
}

fn moment(millis: u64, node: u64, fed: Fed, done: Vec<Done>) -> Moment {
    let step =
        Stepped { seq: millis, node: NodeId(node), incarnation: 0, fed, done, portrait: Portrait::default() };
    Moment { at: Time::from_nanos(millis * 1_000_000), happening: Happening::Stepped(step) }
}

fn sent(to: u64, number: u64, text: &str) -> Done {
    Done::Sent { to: NodeId(to), letter: number, fate: quorate_sim::Fate::Sent, text: text.to_owned() }
}

fn received(from: u64, number: u64, text: &str) -> Fed {
    Fed::Received { from: NodeId(from), letter: number, text: text.to_owned() }
}

#[test]
fn a_shiviz_log_has_the_expected_text() {
    let recording = Recording {
        nodes: 3,
        forgotten: 9,
        moments: vec![
            moment(1, 1, Fed::Woken, vec![sent(2, 5, "Hello {\"n9\": 1}"), sent(3, 0, "never left")]),
            moment(2, 3, received(2, 4, "sent before\nthe\u{2028}window"), Vec::new()),
            moment(3, 2, received(1, 5, "Hello"), vec![sent(3, 6, "Hi")]),
            Moment {
                at: Time::from_nanos(4_000_000),
                happening: Happening::Crashed { node: NodeId(1), lost: 2, for_ever: false },
            },
            moment(5, 3, received(2, 6, "Hi"), Vec::new()),
        ],
    };

    let events = "\
#1 n1 wake  -> send n2 Hello {\"n9\": 1}, send n3 never left
n1 {\"n1\": 1}
#2 n3 <- n2 sent before the window
n3 {\"n3\": 1}
#3 n2 <- n1 Hello  -> send n3 Hi
n2 {\"n1\": 1, \"n2\": 1}
n1 is down, 2 records lost
n1 {\"n1\": 2}
#5 n3 <- n2 Hi
n3 {\"n1\": 1, \"n2\": 1, \"n3\": 2}
";
    let expected = format!("{HEADER}{events}");
    assert_eq!(recording.shiviz(), expected);
    read_shiviz(&expected);
}

/// An operation without a specification.
#[derive(Clone, Debug, PartialEq)]
struct Op {
    f: String,
    value: Value,
}

impl Exported for Op {
    fn f(&self) -> &str {
        &self.f
    }

    fn value(&self) -> Value {
        self.value.clone()
    }
}

/// A history from the process, the kind, the function and the value of each entry. Entries are 50 ns apart.
fn history(entries: &[(u64, Kind, &str, Value)]) -> History<Op> {
    let mut history = History::new();
    for ((tag, kind, f, value), at) in entries.iter().zip((100..).step_by(50)) {
        history.push(Tag(*tag), *kind, Op { f: (*f).to_owned(), value: value.clone() }, Time::from_nanos(at));
    }
    history
}

/// A read without an answer, a write with an unknown outcome, and a failed operation.
fn history_with_all_outcomes() -> History<Op> {
    history(&[
        (11, Kind::Invoke, "write", keyed("x", 3_u64)),
        (12, Kind::Invoke, "read", keyed("x", Value::Nil)),
        (11, Kind::Info, "write", keyed("x", 3_u64)),
        (13, Kind::Invoke, "cas", vec![3_u64, 4].into()),
        (12, Kind::Ok, "read", keyed("x", 3_u64)),
        (14, Kind::Invoke, "read", keyed("x", None::<u64>)),
        (13, Kind::Fail, "cas", vec![3_u64, 4].into()),
        (15, Kind::Invoke, "write", keyed("x", 5_u64)),
        (15, Kind::Ok, "write", keyed("x", 5_u64)),
    ])
}

#[test]
fn a_jepsen_history_has_the_expected_text() {
    let expected = "\
{:type :invoke, :f :write, :value [\"x\" 3], :process 0, :time 100, :index 0}
{:type :invoke, :f :read, :value [\"x\" nil], :process 1, :time 150, :index 1}
{:type :info, :f :write, :value [\"x\" 3], :process 0, :time 200, :index 2}
{:type :invoke, :f :cas, :value [3 4], :process 2, :time 250, :index 3}
{:type :ok, :f :read, :value [\"x\" 3], :process 1, :time 300, :index 4}
{:type :invoke, :f :read, :value [\"x\" nil], :process 1, :time 350, :index 5}
{:type :fail, :f :cas, :value [3 4], :process 2, :time 400, :index 6}
{:type :invoke, :f :write, :value [\"x\" 5], :process 2, :time 450, :index 7}
{:type :ok, :f :write, :value [\"x\" 5], :process 2, :time 500, :index 8}
";
    assert_eq!(history_with_all_outcomes().jepsen(), expected);
}

#[test]
fn a_porcupine_history_has_the_expected_text() {
    let payload = |f: &str, value: &str| format!("{{\"f\":\"{f}\",\"value\":{value}}}");
    let write = payload("write", "[\"x\",3]");
    let read = payload("read", "[\"x\",null]");
    let found = payload("read", "[\"x\",3]");
    let again = payload("write", "[\"x\",5]");
    let max = i64::MAX;
    let note = "\"Note\":\"nobody knows whether it happened\"";

    let expected = format!(
        "{{\"operations\":[\
         {{\"ClientId\":0,\"Input\":{write},\"Call\":100,\"Output\":null,\"Return\":{max},{note}}},\
         {{\"ClientId\":1,\"Input\":{read},\"Call\":150,\"Output\":{found},\"Return\":300}},\
         {{\"ClientId\":1,\"Input\":{read},\"Call\":350,\"Output\":null,\"Return\":{max},{note}}},\
         {{\"ClientId\":2,\"Input\":{again},\"Call\":450,\"Output\":{again},\"Return\":500}}],\
         \"events\":[\
         {{\"ClientId\":0,\"Kind\":false,\"Value\":{write},\"Id\":0}},\
         {{\"ClientId\":1,\"Kind\":false,\"Value\":{read},\"Id\":1}},\
         {{\"ClientId\":1,\"Kind\":true,\"Value\":{found},\"Id\":1}},\
         {{\"ClientId\":1,\"Kind\":false,\"Value\":{read},\"Id\":2}},\
         {{\"ClientId\":2,\"Kind\":false,\"Value\":{again},\"Id\":3}},\
         {{\"ClientId\":2,\"Kind\":true,\"Value\":{again},\"Id\":3}},\
         {{\"ClientId\":0,\"Kind\":true,\"Value\":null,\"Id\":0}},\
         {{\"ClientId\":1,\"Kind\":true,\"Value\":null,\"Id\":2}}]}}"
    );
    assert_eq!(history_with_all_outcomes().porcupine(), expected);
}

/// Keys of a store are separate from values. By Jepsen's convention, a compare-and-set that finds another
/// value has failed.
#[test]
fn key_value_calls_follow_the_conventions_of_jepsen_and_porcupine() {
    let mut store = History::new();
    let mut record = |client, kind, op| store.push(Tag(client), kind, op, Time::from_nanos(7));
    let put = KvOp::Put(3_u64, "a".to_owned());
    record(1, Kind::Invoke, Call::asked(put.clone()));
    record(1, Kind::Ok, Call::answered(put, KvRet::Done));

    let swap = KvOp::Cas { key: 3, from: None, to: "b".to_owned() };
    record(2, Kind::Invoke, Call::asked(swap.clone()));
    record(2, Kind::Ok, Call::answered(swap, KvRet::Swapped(false)));
    record(2, Kind::Invoke, Call::asked(KvOp::Get(3)));
    record(2, Kind::Ok, Call::answered(KvOp::Get(3), KvRet::Value(Some("a".to_owned()))));

    let expected = "\
{:type :invoke, :f :put, :value \"a\", :key 3, :process 0, :time 7, :index 0}
{:type :ok, :f :put, :value \"a\", :key 3, :process 0, :time 7, :index 1}
{:type :invoke, :f :cas, :value [nil \"b\"], :key 3, :process 1, :time 7, :index 2}
{:type :fail, :f :cas, :value [nil \"b\"], :key 3, :process 1, :time 7, :index 3}
{:type :invoke, :f :get, :value nil, :key 3, :process 1, :time 7, :index 4}
{:type :ok, :f :get, :value \"a\", :key 3, :process 1, :time 7, :index 5}
";
    assert_eq!(store.jepsen(), expected);
    let json: serde_json::Value = serde_json::from_str(&store.porcupine()).expect("JSON");
    assert_eq!(json["operations"].as_array().map(Vec::len), Some(2), "what failed is left out: {json}");
    assert_eq!(json["operations"][1]["Input"]["key"], 3);
    assert_eq!(json["operations"][1]["Output"]["value"], "a");
}

/// The parts of EDN that histories use.
#[derive(Clone, Debug, PartialEq)]
enum Edn {
    Value(Value),
    List(Vec<Edn>),
    Map(Vec<(Edn, Edn)>),
}

/// Parses the parts of EDN that histories use. It holds the text that is still unread.
struct EdnParser<'a>(&'a str);

impl EdnParser<'_> {
    fn skip_blanks(&mut self) {
        loop {
            self.0 = self.0.trim_start_matches(|char: char| char.is_whitespace() || char == ',');
            let Some(comment) = self.0.strip_prefix(';') else { return };
            self.0 = comment.split_once('\n').map_or("", |(_, rest)| rest);
        }
    }

    fn parse_all(mut self) -> Result<Vec<Edn>, String> {
        let mut all = Vec::new();
        loop {
            self.skip_blanks();
            if self.0.is_empty() {
                return Ok(all);
            }
            all.push(self.parse_value()?);
        }
    }

    fn parse_value(&mut self) -> Result<Edn, String> {
        self.skip_blanks();
        let first = self.0.chars().next().ok_or("the end")?;
        match first {
            '[' | '(' => self.parse_until(if first == '[' { ']' } else { ')' }).map(Edn::List),
            '{' => {
                let all = self.parse_until('}')?;
                if all.len() % 2 != 0 {
                    return Err("a key without a value".to_owned());
                }
                Ok(Edn::Map(all.chunks(2).map(|pair| (pair[0].clone(), pair[1].clone())).collect()))
            }
            '"' => self.string().map(|text| Edn::Value(Value::String(text))),
            _ => self.token().map(Edn::Value),
        }
    }

    fn parse_until(&mut self, end: char) -> Result<Vec<Edn>, String> {
        self.0 = &self.0[1..];
        let mut all = Vec::new();
        loop {
            self.skip_blanks();
            if let Some(rest) = self.0.strip_prefix(end) {
                self.0 = rest;
                return Ok(all);
            }
            all.push(self.parse_value()?);
        }
    }

    fn string(&mut self) -> Result<String, String> {
        let mut text = String::new();
        let mut chars = self.0.char_indices().skip(1);
        while let Some((at, char)) = chars.next() {
            match char {
                '"' => {
                    self.0 = &self.0[at + 1..];
                    return Ok(text);
                }
                '\\' => text.push(match chars.next().ok_or("the end")?.1 {
                    'n' => '\n',
                    'r' => '\r',
                    't' => '\t',
                    'u' => {
                        let digits: String = chars.by_ref().take(4).map(|(_, char)| char).collect();
                        let code = u32::from_str_radix(&digits, 16).map_err(|error| error.to_string())?;
                        char::from_u32(code).ok_or("no character")?
                    }
                    char @ ('"' | '\\') => char,
                    char => return Err(format!("\\{char}")),
                }),
                char => text.push(char),
            }
        }

        Err("a string without an end".to_owned())
    }

    fn token(&mut self) -> Result<Value, String> {
        let ends = |char: char| char.is_whitespace() || ",()[]{}\";".contains(char);
        let end = self.0.find(ends).unwrap_or(self.0.len());
        let (token, rest) = self.0.split_at(end);
        self.0 = rest;

        match token {
            "nil" => Ok(Value::Nil),
            "true" | "false" => Ok(Value::Bool(token == "true")),
            _ => match token.strip_prefix(':') {
                Some("") => Err("a keyword without a name".to_owned()),
                Some(name) => Ok(Value::Keyword(name.to_owned())),
                None => token.trim_end_matches('N').parse().map(Value::Int).map_err(|_| token.to_owned()),
            },
        }
    }
}

impl Edn {
    fn value(&self) -> Value {
        match self {
            Self::Value(value) => value.clone(),
            Self::List(all) => Value::Vector(all.iter().map(Self::value).collect()),
            Self::Map(_) => panic!("a map is no value of ours"),
        }
    }

    fn get(&self, key: &str) -> Option<Value> {
        let Self::Map(pairs) = self else { panic!("not a map: {self:?}") };
        let key = Self::Value(Value::Keyword(key.to_owned()));
        pairs.iter().find(|(name, _)| *name == key).map(|(_, value)| value.value())
    }
}

fn name(value: Option<Value>) -> String {
    match value {
        Some(Value::Keyword(name)) => name,
        other => panic!("{other:?} is not a keyword"),
    }
}

fn number(value: Option<Value>) -> u64 {
    match value {
        Some(Value::Int(number)) => number.try_into().expect("not negative"),
        other => panic!("{other:?} is not a number"),
    }
}

/// Parses a history and checks Jepsen's rules. Returns the type, the function and the value of each line.
fn read_jepsen(text: &str) -> Vec<(String, String, Option<Value>)> {
    let mut busy = BTreeSet::new();
    let mut crashed = BTreeSet::new();
    let mut before = 0;
    let lines = EdnParser(text).parse_all().expect("EDN");
    assert_eq!(lines.len(), text.lines().count(), "one map per line");

    let read = lines.iter().zip(0..).map(|(line, index)| {
        assert_eq!(number(line.get("index")), index);
        let time = number(line.get("time"));
        assert!(time >= before, "time moves on");

        before = time;
        let kind = name(line.get("type"));
        let process = number(line.get("process"));
        match kind.as_str() {
            "invoke" => assert!(busy.insert(process) && !crashed.contains(&process), "{process} is free"),
            "ok" | "fail" => assert!(busy.remove(&process)),
            "info" => assert!(busy.remove(&process) && crashed.insert(process)),
            other => panic!("{other}"),
        }

        (kind, name(line.get("f")), line.get("value"))
    });

    read.collect()
}

#[test]
fn values_with_special_characters_round_trip() {
    let values = [
        Value::String("\"}\\ \n\r\t\u{0}\u{7f}é;,".to_owned()),
        Value::Int(i128::from(u64::MAX)),
        Value::Int(-3),
        Value::Bool(true),
        Value::Vector(vec![Value::Nil, Value::Vector(Vec::new()), Value::Keyword("append".to_owned())]),
    ];
    for value in values {
        let text = history(&[(1, Kind::Invoke, "f, g}", value.clone())]).jepsen();
        assert_eq!(read_jepsen(&text), [("invoke".to_owned(), "f--g-".to_owned(), Some(value.clone()))]);
        let json = history(&[(1, Kind::Invoke, "f\"", value)]).porcupine();
        let json: serde_json::Value = serde_json::from_str(&json).expect("JSON");
        assert_eq!(json["operations"][0]["Input"]["f"], "f\"");
    }
}

#[test]
fn processes_are_reused_but_never_after_an_unknown_outcome() {
    let mut rng = Rng::new(5);
    let mut history = History::new();
    let mut open = Vec::new();
    let mut tag = 0;
    let mut expected = Vec::new();

    for at in 0..3_000 {
        let kind = if open.is_empty() || rng.below(2) == 0 {
            tag += 1;
            open.push(tag);
            Kind::Invoke
        } else {
            [Kind::Ok, Kind::Fail, Kind::Info][usize::try_from(rng.below(3)).unwrap_or(0)]
        };

        let operation_tag = match kind {
            Kind::Invoke => tag,
            _ => open.swap_remove(usize::try_from(rng.below(open.len() as u64)).unwrap_or(0)),
        };
        let op = Op { f: "add".to_owned(), value: operation_tag.into() };
        expected.push((format!("{kind:?}").to_lowercase(), "add".to_owned(), Some(op.value.clone())));
        history.push(Tag(operation_tag), kind, op, Time::from_nanos(at));
    }

    assert_eq!(read_jepsen(&history.jepsen()), expected);
    // Porcupine's processes have the same numbers, and no client does two things at once.
    let json: serde_json::Value = serde_json::from_str(&history.porcupine()).expect("JSON");
    let mut until: BTreeMap<u64, i64> = BTreeMap::new();

    for operation in json["operations"].as_array().expect("a list") {
        let client = operation["ClientId"].as_u64().expect("a number");
        let call = operation["Call"].as_i64().expect("a time");
        let end = operation["Return"].as_i64();
        let before = until.insert(client, end.expect("a time"));
        assert!(before.is_none_or(|before| before <= call), "client {client}");
    }

    let kinds = json["events"].as_array().expect("a list").iter().map(|event| event["Kind"] == true);
    let (returns, calls): (Vec<_>, Vec<_>) = kinds.partition(|is_return| *is_return);
    assert_eq!(returns.len(), calls.len(), "every call has its return");
}

/// Histories written by Jepsen itself are equal after reading and writing them.
#[test]
#[ignore = "needs QUORATE_TEST_DATA"]
fn jepsens_own_histories_come_back_as_they_were() {
    let directory = quorate_subjects::test_data("histories");
    let mut read = 0;
    for part in ["knossos", "elle"] {
        let files = fs::read_dir(directory.join(part)).expect("a directory");
        for file in files.map(|file| file.expect("an entry").path()) {
            let text = fs::read_to_string(&file).expect("a file");
            let mut lines =
                EdnParser(&text).parse_all().unwrap_or_else(|error| panic!("{}: {error}", file.display()));
            if let [Edn::List(all)] = lines.as_slice() {
                lines.clone_from(&all.clone());
            }

            let mut tags = BTreeMap::new();
            let mut next = 0;
            let mut history = History::new();
            let mut expected = Vec::new();

            for (line, at) in lines.iter().zip(0..) {
                let kind = name(line.get("type"));
                let f = line.get("f").map_or_else(|| "txn".to_owned(), |f| name(Some(f)));
                let process = number(line.get("process"));
                let entry_kind = match kind.as_str() {
                    "invoke" => {
                        next += 1;
                        tags.insert(process, Tag(next));
                        Kind::Invoke
                    }
                    "ok" => Kind::Ok,
                    "fail" => Kind::Fail,
                    _ => Kind::Info,
                };

                let value = line.get("value").unwrap_or(Value::Nil);
                let op = Op { f: f.clone(), value: value.clone() };
                history.push(tags[&process], entry_kind, op, Time::from_nanos(at));
                expected.push((kind, f, Some(value)));
            }

            assert_eq!(read_jepsen(&history.jepsen()), expected, "{}", file.display());
            read += lines.len();
        }
    }

    println!("{read} lines");
    assert!(read > 1_000);
}
