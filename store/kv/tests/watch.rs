//! Transactions that depend on keys: WATCH.

use bytes::Bytes;
use quorate_kv::{
    Batch, Condition, End, ExpireWhen, Expiry, Operation, Query, Reply, Set, SetAnswer, Step, Store,
    Transaction,
};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpStream,
    task::JoinSet,
};

use crate::{
    server::{connect, expect, start},
    session::cluster,
};

const KEY: Bytes = Bytes::from_static(b"k");

fn set(value: &'static str, condition: Condition) -> Operation {
    let value = Bytes::from_static(value.as_bytes());
    let expiry = Expiry::Never;
    Operation::Set(Set { key: KEY, value, condition, expiry, answer: SetAnswer::Status })
}

fn apply(store: &mut Store, at_ms: u64, operation: Operation) {
    store.apply(Batch {
        origin: 0,
        sequence: 0,
        at_ms,
        memory_bytes_max: u64::MAX,
        operations: vec![operation],
    });
}

/// Writing the same value counts as a change, and so does creating and deleting a key.
#[test]
pub(crate) fn a_version_lasts_until_the_next_change_of_its_key() {
    let mut store = Store::new();
    apply(&mut store, 1, set("v", Condition::Always));
    store.transact(1, u64::MAX, Transaction::default());
    let expire = |ms| Operation::Expire { key: KEY, end: End::AtMs(ms), when: ExpireWhen::default() };
    let changes: [(&str, u64, &[Operation]); 9] = [
        ("SET", 1, &[set("v", Condition::Always)]),
        ("APPEND", 1, &[Operation::Append { key: KEY, tail: Bytes::new() }]),
        ("EXPIREAT", 1, &[expire(9)]),
        ("PERSIST", 1, &[Operation::Persist { key: KEY }]),
        ("DEL", 1, &[Operation::Del { keys: vec![KEY] }]),
        ("SET and DEL", 1, &[set("v", Condition::Always), Operation::GetDel { key: KEY }]),
        ("INCR", 1, &[Operation::Increment { key: KEY, by: 1 }]),
        ("expiry", 9, &[expire(5)]),
        ("SET and FLUSHALL", 9, &[set("v", Condition::Always), Operation::FlushAll]),
    ];

    for (name, at_ms, operations) in changes {
        let other = Operation::Increment { key: "other".into(), by: 1 };
        for unrelated in [other, Operation::Tick, Operation::Del { keys: vec!["missing".into()] }] {
            let before = store.version(&KEY);
            apply(&mut store, at_ms, unrelated);
            assert_eq!(store.version(&KEY), before, "before {name}");
        }

        let before = store.version(&KEY);
        for operation in operations {
            apply(&mut store, at_ms, operation.clone());
        }
        assert_ne!(store.version(&KEY), before, "after {name}");
    }
}

#[test]
pub(crate) fn a_write_is_noticed_while_its_expired_key_is_not_removed() {
    let mut store = Store::new();
    store.transact(1, u64::MAX, Transaction::default());
    let watch = |store: &Store| Transaction {
        unchanged: vec![(KEY, store.version(&KEY))],
        steps: Vec::new(),
        missing_since: Some(store.batch()),
    };
    let before = watch(&store);

    let expiring = |key: Bytes, at_ms| {
        let expiry = Expiry::Ends(End::AtMs(at_ms));
        let value = "v".into();
        Operation::Set(Set { key, value, condition: Condition::Always, expiry, answer: SetAnswer::Status })
    };
    // Each batch removes a thousand expired keys. These leave the version of the missing key as it is.
    let keys = (0..).map(|number| Bytes::from(format!("key {number}")));
    let others: Vec<_> = keys.filter(|key| !shares_version_while_missing(key)).take(3_000).collect();
    for key in others {
        apply(&mut store, 1, expiring(key, 5));
    }
    apply(&mut store, 1, expiring(KEY, 6));

    apply(&mut store, 9, Operation::Tick);
    let after = watch(&store);
    assert_eq!(after.unchanged, before.unchanged, "the version does not show the write");
    assert_eq!(store.transact(9, u64::MAX, before), None);
    assert_eq!(store.transact(9, u64::MAX, after), Some(Vec::new()));
}

/// Whether the removal of this key changes the version of [`KEY`] while that is missing.
fn shares_version_while_missing(key: &Bytes) -> bool {
    let mut store = Store::new();
    store.transact(1, u64::MAX, Transaction::default());
    let before = store.version(&KEY);
    apply(&mut store, 1, Operation::Increment { key: key.clone(), by: 1 });
    apply(&mut store, 1, Operation::GetDel { key: key.clone() });
    store.version(&KEY) != before
}

#[test]
pub(crate) fn a_transaction_that_depends_on_an_older_version_does_nothing() {
    let mut store = Store::new();
    store.transact(1, u64::MAX, Transaction::default());
    let old = store.version(&KEY);
    apply(&mut store, 1, set("1", Condition::Always));

    let expecting = |version| Transaction {
        unchanged: vec![("missing".into(), old), (KEY, version)],
        steps: vec![Step::Write(set("2", Condition::Always)), Step::Read(Query::DbSize)],
        missing_since: None,
    };
    let get = Query::Get { key: KEY };

    assert_eq!(store.transact(1, u64::MAX, expecting(old)), None);
    assert_eq!(store.answer(&get, 1), Reply::bulk("1"));

    let current = store.version(&KEY);
    assert_eq!(store.transact(1, u64::MAX, expecting(current)), Some(vec![Reply::OK, Reply::Integer(1)]));
    assert_eq!(store.answer(&get, 1), Reply::bulk("2"));
}

/// The usual loop of client libraries.
#[tokio::test]
async fn a_change_by_another_client_aborts_a_transaction() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    let mut other = connect(&node).await;
    expect(&mut client, b"SET a 1\r\nWATCH a b\r\nGET a\r\n", b"+OK\r\n+OK\r\n$1\r\n1\r\n").await;
    expect(&mut other, b"SET a 1\r\n", b"+OK\r\n").await;

    let attempt = b"MULTI\r\nSET a 2\r\nSET b 2\r\nEXEC\r\nMGET a b\r\n";
    let rejected = b"+OK\r\n+QUEUED\r\n+QUEUED\r\n*-1\r\n*2\r\n$1\r\n1\r\n$-1\r\n";
    expect(&mut client, attempt, rejected).await;
    expect(&mut client, b"WATCH a b\r\n", b"+OK\r\n").await;
    expect(&mut other, b"SET c 1\r\n", b"+OK\r\n").await;

    let done = b"+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n+OK\r\n*2\r\n$1\r\n2\r\n$1\r\n2\r\n";
    expect(&mut client, attempt, done).await;
    node.stop().await.unwrap();
}

pub(crate) async fn line(client: &mut BufReader<TcpStream>) -> String {
    let mut line = String::new();
    client.read_line(&mut line).await.unwrap();
    line.trim_end().to_owned()
}

/// Increments a number in an optimistic transaction, and retries after a conflict.
async fn add_one(client: &mut BufReader<TcpStream>) {
    loop {
        client.write_all(b"WATCH n\r\nGET n\r\n").await.unwrap();
        assert_eq!(line(client).await, "+OK");

        let _length = line(client).await;
        let next = line(client).await.parse::<u32>().unwrap() + 1;
        client.write_all(format!("MULTI\r\nSET n {next}\r\nEXEC\r\n").as_bytes()).await.unwrap();
        assert_eq!([line(client).await, line(client).await], ["+OK", "+QUEUED"]);

        if line(client).await == "*1" {
            assert_eq!(line(client).await, "+OK");
            return;
        }
    }
}

#[tokio::test]
async fn clients_of_three_nodes_lose_no_update() {
    let folder = tempfile::tempdir().unwrap();
    let nodes = cluster(folder.path()).await;
    expect(&mut connect(&nodes[0]).await, b"SET n 0\r\n", b"+OK\r\n").await;

    let mut clients = JoinSet::new();
    for node in &nodes {
        let mut client = BufReader::new(connect(node).await);
        clients.spawn(async move {
            for _ in 0..20 {
                add_one(&mut client).await;
            }
        });
    }

    clients.join_all().await;
    let mut stores = Vec::new();
    for node in &nodes {
        expect(&mut connect(node).await, b"GET n\r\n", b"$2\r\n60\r\n").await;
        stores.push(node.handle().inspect(|core, _| core.store().clone()).await.unwrap());
    }

    assert_eq!(stores[0], stores[1], "nodes differ in what has changed");
    assert_eq!(stores[1], stores[2], "nodes differ in what has changed");
}

/// A WATCH of a key that fits into a log entry only once.
fn watch_long_key(letter: &str) -> String {
    format!("*2\r\n$5\r\nWATCH\r\n$600000\r\n{}\r\n", letter.repeat(600_000))
}

#[tokio::test]
async fn watched_keys_that_exceed_a_log_entry_are_rejected() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    expect(&mut client, watch_long_key("a").as_bytes(), b"+OK\r\n").await;

    let rejected = b"-ERR the watched keys do not fit into one log entry\r\n";
    expect(&mut client, watch_long_key("b").as_bytes(), rejected).await;

    expect(&mut client, b"UNWATCH\r\n", b"+OK\r\n").await;
    expect(&mut client, watch_long_key("a").as_bytes(), b"+OK\r\n").await;
    let set =
        format!("MULTI\r\n*3\r\n$3\r\nSET\r\n$1\r\na\r\n$600000\r\n{}\r\nEXEC\r\n", "x".repeat(600_000));
    let expected = b"+OK\r\n+QUEUED\r\n-EXECABORT Transaction discarded because of: it does not fit into one log entry\r\n";
    expect(&mut client, set.as_bytes(), expected).await;
    expect(&mut client, b"GET a\r\nMULTI\r\nEXEC\r\n", b"$-1\r\n+OK\r\n*0\r\n").await;
    node.stop().await.unwrap();
}

#[tokio::test]
pub(crate) async fn exec_does_not_run_after_a_failed_watch() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;

    for (next, reply, exec_reply) in [
        ("PING", "+PONG", "-EXECABORT Transaction discarded because of: a WATCH has failed"),
        ("WATCH n", "+OK", "*-1"),
        ("UNWATCH", "+OK", "*1\r\n:1"),
    ] {
        expect(&mut client, watch_long_key("a").as_bytes(), b"+OK\r\n").await;
        let rejected = b"-ERR the watched keys do not fit into one log entry\r\n";
        expect(&mut client, watch_long_key("b").as_bytes(), rejected).await;

        let sent = format!("{next}\r\nMULTI\r\nINCR n\r\nEXEC\r\n");
        let expected = format!("{reply}\r\n+OK\r\n+QUEUED\r\n{exec_reply}\r\n");
        expect(&mut client, sent.as_bytes(), expected.as_bytes()).await;
    }

    node.stop().await.unwrap();
}
