//! The replies to one log entry need no more memory than the store and that entry.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_kv::{
    Batch, Condition, End, Expiry, Operation, Query, Reply, Set, SetAnswer, Step, Store, Transaction,
};
use quorate_machine::Rng;
use quorate_sim::depth::seeds;

use crate::server::{connect, expect, start};

const VALUE_BYTES: usize = 10_000;
const ROUNDS: usize = 50;

fn set(key: &Bytes, value: Bytes, condition: Condition, expiry: Expiry) -> Operation {
    Operation::Set(Set { key: key.clone(), value, condition, expiry, answer: SetAnswer::Previous })
}

/// A `GET` between the writes of a pipeline, as logs store it.
fn get(key: &Bytes) -> Operation {
    set(key, Bytes::new(), Condition::Absent, Expiry::Ends(End::AtMs(0)))
}

fn append(key: &Bytes, tail: impl Into<Bytes>) -> Operation {
    Operation::Append { key: key.clone(), tail: tail.into() }
}

fn apply(store: &mut Store, operations: Vec<Operation>) -> Vec<Reply> {
    store.apply(Batch { origin: 0, sequence: 0, at_ms: 1, memory_bytes_max: u64::MAX, operations })
}

fn transact(store: &mut Store, steps: Vec<Step>) -> Vec<Reply> {
    store.transact(1, u64::MAX, Transaction { steps, ..Transaction::default() }).unwrap()
}

/// The memory of all values in these replies. Those that begin at the same address count once.
fn value_bytes(mut replies: Vec<&Reply>) -> usize {
    let mut lengths = BTreeMap::new();
    while let Some(reply) = replies.pop() {
        match reply {
            Reply::Array(items) => replies.extend(items),
            Reply::Bulk(value) => {
                let length = lengths.entry(value.as_ptr()).or_insert(0);
                *length = value.len().max(*length);
            }
            _ => {}
        }
    }
    lengths.values().sum()
}

#[test]
pub(crate) fn reads_between_appends_share_one_copy_of_each_value() {
    let keys = [Bytes::from("a"), Bytes::from("b")];
    let mut store = Store::new();
    apply(&mut store, keys.iter().map(|key| append(key, vec![b'v'; VALUE_BYTES])).collect());

    let mut operations = Vec::new();
    let mut steps = Vec::new();
    for key in keys.iter().cycle().take(2 * ROUNDS) {
        let other_writes = [
            Operation::Persist { key: key.clone() },
            Operation::Increment { key: key.clone(), by: 1 },
            set(key, "lost".into(), Condition::Absent, Expiry::Never),
        ];
        operations.extend([append(key, "x"), get(key), append(key, "")]);
        operations.extend(other_writes);

        let all_twice = Query::GetAll { keys: [keys.clone(), keys.clone()].concat() };
        steps.extend([Step::Write(append(key, "x")), Step::Read(Query::Get { key: key.clone() })]);
        steps.push(Step::Read(all_twice));
    }

    for replies in [apply(&mut store, operations), transact(&mut store, steps)] {
        let bytes = value_bytes(replies.iter().collect());
        assert!(bytes < 3 * VALUE_BYTES, "the replies hold {bytes} bytes");
    }
}

fn random_step(rng: &mut Rng) -> Step {
    let key = Bytes::from(rng.below(3).to_string());
    let value = Bytes::from(rng.below(1_000).to_string());
    let operation = match rng.below(20) {
        0..3 => return Step::Read(Query::Get { key }),
        3..5 => return Step::Read(Query::GetAll { keys: vec![key, "0".into(), "1".into()] }),
        5..7 => get(&key),
        7 => set(&key, value, Condition::Always, Expiry::Never),
        8 => set(&key, Bytes::new(), Condition::Always, Expiry::Never),
        9 => Operation::GetDel { key },
        10 => Operation::Increment { key, by: 1 },
        11 => Operation::SetAll {
            pairs: vec![(key, value.clone()), ("0".into(), value)],
            if_none_exists: false,
        },
        12 => Operation::FlushAll,
        13 => append(&key, ""),
        _ => append(&key, value),
    };
    Step::Write(operation)
}

#[test]
pub(crate) fn an_entry_has_the_replies_that_its_steps_have_by_themselves() {
    for seed in seeds(30_000) {
        let mut rng = Rng::new(seed);
        let steps: Vec<Step> = (0..60).map(|_| random_step(&mut rng)).collect();

        let mut apart = Store::new();
        let expected: Vec<Reply> =
            steps.iter().flat_map(|step| transact(&mut apart, vec![step.clone()])).collect();

        let mut together = Store::new();
        assert_eq!(transact(&mut together, steps), expected, "seed {seed}");

        let all = Query::GetAll { keys: vec!["0".into(), "1".into(), "2".into()] };
        assert_eq!(together.answer(&all, 0), apart.answer(&all, 0), "seed {seed}");
        assert_eq!(together.usage(), apart.usage(), "seed {seed}");
    }
}

#[tokio::test]
async fn a_client_reads_each_version_of_a_growing_value() {
    let (node, _directory) = start(|_| ()).await;
    let mut client = connect(&node).await;
    let pipeline = b"APPEND k a\r\nGET k\r\nAPPEND k b\r\nGET k\r\nAPPEND k c\r\n";
    expect(&mut client, pipeline, b":1\r\n$1\r\na\r\n:2\r\n$2\r\nab\r\n:3\r\n").await;

    let transaction = b"MULTI\r\nSTRLEN k\r\nAPPEND k d\r\nGETSET k e\r\nAPPEND k f\r\nEXEC\r\n";
    let replies = format!("+OK\r\n{}*4\r\n:3\r\n:4\r\n$4\r\nabcd\r\n:2\r\n", "+QUEUED\r\n".repeat(4));
    expect(&mut client, transaction, replies.as_bytes()).await;
    node.stop().await.unwrap();
}
