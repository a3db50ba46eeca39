//! A shop with a `Decimal`, a `Value` and a tagged enum in its commands and its state. While clients buy, its nodes compact
//! their logs, are killed, get a second version of the program, and are rolled back.

pub(super) mod v1;
pub(super) mod v2;

use std::{sync::mpsc, thread};

use quorate_sim::{
    depth::is_full,
    harness::{Cluster, eventually},
};
use rust_decimal::Decimal;
use serde_json::{Value, json};

use super::{
    check_sum,
    client::{Client, Kind, Outcomes, add_numbers},
    cluster::{NODES, Setting, create, kill, kill_leader, start},
    final_sum, wait_for_additions,
};

const V1: &str = "shop 1";
const V2: &str = "shop 2";

/// 0.15, which no float is.
const PRICE: Decimal = Decimal::from_parts(15, 0, 0, false, 2);

fn details(count: u64) -> Value {
    json!({ "count": count, "tags": ["gift", 1.5, null] })
}

fn cents(amount: Decimal) -> i64 {
    (amount * Decimal::ONE_HUNDRED).try_into().unwrap()
}

pub(crate) fn a_shop_survives_a_deployment_and_rollbacks() {
    let mut cluster = create(V1);
    let (ended_sender, ended) = mpsc::channel();
    let clients: Vec<_> = (1..=NODES)
        .map(|node| {
            let client = Client::new(cluster.directory(), node);
            let ended = ended_sender.clone();
            thread::spawn(move || add_numbers(client, Kind::InSession, &ended))
        })
        .collect();
    drop(ended_sender);

    // Among this many sales, a client has bought each of its ten counts.
    let wait_for_sales = || wait_for_additions(&ended, if is_full() { 300 } else { 30 });
    let deploy = |cluster: &mut Cluster<Setting>, id, version| {
        restart_with(cluster, id, version);
        on_node(cluster, id, "read");
        wait_for_sales();
    };

    wait_for_sales();
    for id in 1..=NODES {
        on_node(&cluster, id, "compact");
    }
    let killed = kill_leader(&mut cluster);
    wait_for_sales();
    start(&mut cluster, killed);
    on_node(&cluster, killed, "read");

    for id in 1..=NODES {
        deploy(&mut cluster, id, V2);
    }

    // The first version reads a snapshot and commands of the second.
    on_node(&cluster, 3, "compact");
    wait_for_sales();
    deploy(&mut cluster, 3, V1);
    deploy(&mut cluster, 3, V2);

    // Once the new field is set, it stops at that in the log, and then in the snapshot.
    Client::new(cluster.directory(), 1).ask_until_known("coupon");
    on_node(&cluster, 3, "read");
    assert_rollback_fails(&mut cluster, "cannot decode the command");
    deploy(&mut cluster, 3, V2);

    on_node(&cluster, 3, "compact");
    assert_rollback_fails(&mut cluster, "a snapshot cannot be read");
    deploy(&mut cluster, 3, V2);

    drop(ended);
    let outcomes: Vec<Outcomes> = clients.into_iter().map(|client| client.join().unwrap()).collect();
    let sold = final_sum(&cluster);
    check_sum(Kind::InSession, &outcomes, sold);
    check_new_commands(&mut cluster, sold);
}

fn restart_with(cluster: &mut Cluster<Setting>, id: usize, version: Setting) {
    cluster.settings = version;
    kill(cluster, id);
    start(cluster, id);
}

/// Repeats a request until this node has served it, which then replies with its id.
fn on_node(cluster: &Cluster<Setting>, id: usize, request: &str) {
    let is_served = || Client::new(cluster.directory(), id).ask(request) == id.try_into().ok();
    eventually(request, || is_served().then_some(()));
}

fn assert_rollback_fails(cluster: &mut Cluster<Setting>, words: &str) {
    restart_with(cluster, 3, V1);
    let why = cluster[3].line();
    assert!(why.contains(words), "{why}");
    assert!(why.contains(r#"this program would drop or change the field "coupon""#), "{why}");
}

/// Uses the wider integer and the new variant, and checks the state of each node after a restart.
fn check_new_commands(cluster: &mut Cluster<Setting>, sold: i64) {
    const MANY: i64 = 5_000_000_000;

    let mut client = Client::new(cluster.directory(), 1);
    let session = client.ask_until_known("open");
    assert_eq!(client.ask_until_known(&format!("add {MANY} in {session} 1")), sold + MANY);
    client.ask_until_known(&format!("discount in {session} 2"));

    for id in 1..=NODES {
        restart_with(cluster, id, V2);
        on_node(cluster, id, "read");

        let mut client = Client::new(cluster.directory(), id);
        assert_eq!(client.ask_until_known("cents"), (sold + MANY - 1) * cents(PRICE));
        assert_eq!(client.ask_until_known("intact sales"), 11, "those of 1 to 10 items, and of many");
    }
}
