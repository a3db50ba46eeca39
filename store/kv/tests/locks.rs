//! Commands that compare values, and the locks of client libraries, which need them.

use quorate_kv::Node;
use tokio::{
    io::{AsyncWriteExt as _, BufReader},
    net::TcpStream,
    task::JoinSet,
};

use crate::{
    server::{connect, expect, start},
    session::{cluster, configs},
    watch::line,
};

const NOT_IN_TRANSACTION: &str = "-ERR a command that compares values cannot be part of a transaction";
const NO_SCRIPTS: &str = "-ERR scripts are not supported, except the locks of redis-py, redlock and redsync. Release a lock with DELEX key IFEQ \
    value, renew it with SET key value IFEQ value PX milliseconds, and use WATCH, MULTI and EXEC for other scripts";
const NOT_LOADED: &str = "-NOSCRIPT No matching script. Please use EVAL.";

/// Sends each command by itself, and expects its reply. A space in a reply stands for a line break, except
/// in an error.
pub(crate) async fn expect_replies(client: &mut TcpStream, calls: &[(&str, &str)]) {
    for (sent, expected) in calls {
        let expected =
            if expected.starts_with('-') { (*expected).to_owned() } else { expected.replace(' ', "\r\n") };
        expect(client, format!("{sent}\r\n").as_bytes(), format!("{expected}\r\n").as_bytes()).await;
    }
}

/// The replies are those of Redis 8.4, except for SET with both IFEQ and XX, which Redis accepts in one
/// order.
#[tokio::test]
async fn a_value_is_replaced_or_removed_only_if_it_is_the_given_one() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    let calls = [
        ("SET k 1 IFEQ 0", "$-1"),
        ("DELEX k IFEQ 0", ":0"),
        ("SET k 1", "+OK"),
        ("SET k 2 IFEQ 0", "$-1"),
        ("SET k 2 IFEQ 0 GET", "$1 1"),
        ("SET k 2 ifeq 1 GET EX 100", "$1 1"),
        ("SET k 3 IFEQ 2 KEEPTTL", "+OK"),
        ("PERSIST k", ":1"),
        ("DELEX k IFEQ 2", ":0"),
        ("GET k", "$1 3"),
        ("DELEX k IFEQ 3", ":1"),
        ("EXISTS k", ":0"),
        ("SET k 1", "+OK"),
        ("DELEX k", ":1"),
        ("SET k 1 IFEQ 1 XX", "-ERR syntax error"),
        ("SET k 1 IFEQ", "-ERR syntax error"),
        ("SET k 1 IFEQ 1 PX 0", "-ERR invalid expire time in 'set' command"),
        ("DELEX k IFEQ", "-ERR wrong number of arguments for 'delex' command"),
        ("DELEX k IFNE 1", "-ERR Unsupported option IFNE"),
        ("MULTI", "+OK"),
        ("DELEX k IFEQ 1", NOT_IN_TRANSACTION),
        ("EXEC", "-EXECABORT Transaction discarded because of previous errors."),
    ];
    expect_replies(&mut client, &calls).await;
    node.stop().await.unwrap();
}

/// The calls of redis-py, redlock and redsync.
#[tokio::test]
async fn the_lock_scripts_of_client_libraries_are_emulated() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    // redis-py
    let release = "EVALSHA c3f8721cbb97f72bc19e972846bd7aaf91901658 1 lock";
    let extend = "EVALSHA f335028e570b0f7f958d558097d9857b8dd9b09b 1 lock";
    let renew = "EVALSHA 86adac77e1e4eac7090cbbe12386ad98a2b4124c 1 lock";
    // redlock
    let acquire = "EVALSHA e5a322e2634ef59a516e8ea150cb085afafee684 2 a b";
    let release_all = "EVALSHA 0f0f23b9048b36752b5be114f357ba083449f908 2 a b";
    // redsync's release, which reports an expired lock
    let expired = "EVALSHA e950836ed1e694540c503ef9972b8de518044d3b 1 lock";

    let calls = [
        ("SET lock me NX PXAT 9999999990000", "+OK"),
        (&format!("{extend} you 10000 0"), ":0"),
        (&format!("{extend} me 9000 0"), ":1"),
        ("PEXPIRETIME lock", ":9999999999000"),
        (&format!("{release} you"), ":0"),
        (&format!("{expired} you"), ":0"),
        (&format!("{renew} me 100000"), ":1"),
        ("EXPIRE lock 1000 LT", ":0"),
        (&format!("{extend} me 2000000 1"), ":1"),
        ("EXPIRE lock 1000 LT", ":1"),
        (&format!("{release} me"), ":1"),
        (&format!("{release} me"), ":0"),
        (&format!("{expired} me"), ":-1"),
        ("SET lock me", "+OK"),
        (&format!("{extend} me 9000 0"), ":0"),
        (&format!("{acquire} me 100000"), ":2"),
        (&format!("{acquire} you 100000"), ":0"),
        ("SET a you", "+OK"),
        (&format!("{release_all} me"), ":1"),
        ("MGET a b", "*2 $3 you $-1"),
        ("EVALSHA c3f8721cbb97f72bc19e972846bd7aaf91901658 2 lock", "-ERR syntax error"),
        (&format!("{renew} me soon"), "-ERR value is not an integer or out of range"),
        ("EVALSHA 0000000000000000000000000000000000000000 0", NOT_LOADED),
        ("EVAL return 0", NO_SCRIPTS),
        ("SCRIPT LOAD return", NO_SCRIPTS),
        ("SCRIPT FLUSH", NO_SCRIPTS),
    ];
    expect_replies(&mut client, &calls).await;
    node.stop().await.unwrap();
}

/// The scripts of redis-py 8.2 skip PEXPIRE if no time would be left. Those of valkey-py do not.
#[tokio::test]
pub(crate) async fn a_renewal_for_no_time_keeps_the_lock_if_its_script_does() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    let extend = "EVALSHA f335028e570b0f7f958d558097d9857b8dd9b09b 1 lock";
    let renew = "EVALSHA 86adac77e1e4eac7090cbbe12386ad98a2b4124c 1 lock";
    let valkey_extend = "EVALSHA a4e8783852e6b949f9ef3a97212805108459a890 1 lock";
    let valkey_renew = "EVALSHA 1cac51482acf5858da00f6d685d68f886cd6b6b2 1 lock";

    let calls = [
        (&*format!("{renew} me 0"), ":0"),
        ("SET lock me NX", "+OK"),
        (&format!("{renew} you 0"), ":0"),
        (&format!("{renew} me 0"), ":1"),
        ("PTTL lock", ":-1"),
        ("PEXPIREAT lock 9999999999000", ":1"),
        (&format!("{renew} me -1"), ":1"),
        (&format!("{extend} me 0 1"), ":1"),
        (&format!("{extend} me -9999999990000 0"), ":1"),
        ("PEXPIRETIME lock", ":9999999999000"),
        (&format!("{extend} me -1000 0"), ":1"),
        ("PEXPIRETIME lock", ":9999999998000"),
    ];
    expect_replies(&mut client, &calls).await;

    for release in [
        format!("{valkey_renew} me 0"),
        format!("{valkey_extend} me 0 1"),
        format!("{valkey_extend} me -700000 0"),
    ] {
        let calls = [("SET lock me PX 600000", "+OK"), (&release, ":1"), ("EXISTS lock", ":0")];
        expect_replies(&mut client, &calls).await;
    }
    node.stop().await.unwrap();
}

/// Users paste the script into their programs, so each copy has another hash.
#[tokio::test]
pub(crate) async fn the_release_script_of_the_manual_is_accepted_in_any_layout() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    let mut other = connect(&node).await;
    let line =
        "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end";
    let quoted = |script: &str| format!("{script:?}");

    for script in [
        line.to_owned(),
        line.replace('\'', "\"").replace(" return", "\r\n\treturn").replace(',', ", "),
        format!("-- unlock\n{};\n", line.replace("get", "GET").replace(" == ", "==")),
    ] {
        let eval = format!("EVAL {} 2 lock second", quoted(&script));
        let calls = [
            ("MSET lock me second me", "+OK"),
            (&format!("{eval} you"), ":0"),
            (&format!("{eval} me"), ":1"),
            ("MGET lock second", "*2 $-1 $2 me"),
        ];
        expect_replies(&mut client, &calls).await;
    }

    for (part, changed) in
        [("==", "~="), ("'del'", "'d el'"), ("KEYS", "keys"), ("return 0", "return0"), ("end", "end more")]
    {
        let eval = format!("EVAL {} 1 lock me", quoted(&line.replace(part, changed)));
        expect_replies(&mut client, &[(&eval, NO_SCRIPTS)]).await;
    }

    // Libraries try the hash first, then load the script, and may continue on another connection.
    let load = format!("SCRIPT LOAD {}", quoted(&format!(" {line}")));
    let hash = "92f14be1e07f7cd33cd0f430d3d0b5e1b80076b6";
    let by_hash = format!("EVALSHA {hash} 1 lock me");
    let loaded = format!("$40 {hash}");
    expect_replies(&mut client, &[("SET lock me", "+OK"), (&by_hash, NOT_LOADED), (&load, &loaded)]).await;
    expect_replies(&mut other, &[(&by_hash, ":1"), (&by_hash, ":0")]).await;
    node.stop().await.unwrap();
}

/// Node 3 is down. The first releases stored no cluster id, so an upgraded directory may have none.
#[tokio::test]
async fn a_majority_releases_locks_even_without_a_cluster_id() {
    let folder = tempfile::tempdir().unwrap();
    for node in cluster(folder.path()).await {
        node.stop().await.unwrap();
    }
    let configs = configs(folder.path());
    std::fs::remove_file(configs[0].data.join("CLUSTER")).unwrap();

    let first = Node::start(configs[0].clone()).await.unwrap();
    let _second = Node::start(configs[1].clone()).await.unwrap();
    let calls = [("SET lock me NX", "+OK"), ("DELEX lock IFEQ me", ":1"), ("WATCH lock", "+OK")];
    expect_replies(&mut connect(&first).await, &calls).await;
}

/// The log entry would contain the value for each of the keys.
#[tokio::test]
async fn a_lock_that_exceeds_a_log_entry_is_rejected() {
    let (node, _directory) = start(|_| {}).await;
    let mut client = connect(&node).await;
    let keys = (100..200).map(|key| format!("$3\r\n{key}\r\n")).collect::<Vec<_>>().concat();
    let value = "x".repeat(500_000);
    let sent = format!(
        "*105\r\n$7\r\nEVALSHA\r\n$40\r\ne5a322e2634ef59a516e8ea150cb085afafee684\r\n$3\r\n100\r\n{keys}$500000\r\n{value}\r\n$4\r\n1000\r\n"
    );
    expect(&mut client, sent.as_bytes(), b"-ERR the command does not fit into one log entry\r\n").await;
    expect(&mut client, b"DBSIZE\r\n", b":0\r\n").await;
    node.stop().await.unwrap();
}

/// Increments a number by compare-and-set, and retries after a conflict.
async fn add_one(client: &mut BufReader<TcpStream>) {
    loop {
        client.write_all(b"GET n\r\n").await.unwrap();
        let _length = line(client).await;
        let last = line(client).await.parse::<u32>().unwrap();
        client.write_all(format!("SET n {} IFEQ {last}\r\n", last + 1).as_bytes()).await.unwrap();
        if line(client).await == "+OK" {
            return;
        }
    }
}

#[tokio::test]
pub(crate) async fn clients_of_three_nodes_replace_each_value_once() {
    let folder = tempfile::tempdir().unwrap();
    let nodes = cluster(folder.path()).await;
    expect(&mut connect(&nodes[0]).await, b"SET n 10\r\n", b"+OK\r\n").await;

    let mut clients = JoinSet::new();
    for node in nodes.iter().chain(&nodes) {
        let mut client = BufReader::new(connect(node).await);
        clients.spawn(async move {
            for _ in 0..10 {
                add_one(&mut client).await;
            }
        });
    }

    clients.join_all().await;
    expect(&mut connect(&nodes[0]).await, b"GET n\r\n", b"$2\r\n70\r\n").await;
}
