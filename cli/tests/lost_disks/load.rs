//! Clients that record their histories. Their replies differ from command to command, so a reply to another
//! command makes a history non-linearizable.

use std::{
    mem,
    sync::{
        Mutex,
        atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering},
    },
    thread,
    time::Duration,
};

use quorate_consistency::{
    HistoryBuilder, Verdict, check,
    spec::{CasOp, CasRegister, CasRet, Counter, CounterOp, CounterRet},
};
use quorate_sim::depth::is_full;

use super::{
    assert_kept,
    export::{counter_command, export, register_command},
};
use crate::common::{Client, Nodes, eventually};

/// After this time without a reply, a client records the outcome as unknown.
const REPLY_TIMEOUT: Duration = Duration::from_secs(15);
/// In the quick tier, the clients run this many rounds after each wait for them, so that the next fault meets
/// writes. Then they pause until the next wait.
const SPARE_ROUNDS: usize = 6;

/// Clients that use one counter and one register, and set keys that nothing overwrites.
#[derive(Default)]
pub(super) struct Load {
    counter: Mutex<HistoryBuilder<CounterOp, CounterRet>>,
    register: Mutex<HistoryBuilder<CasOp<i64>, CasRet<i64>>>,
    /// The source of values, and of process numbers for the histories.
    next: AtomicU32,
    acknowledged: Mutex<Vec<Acknowledged>>,
    /// In the quick tier, the clients pause while this many keys are acknowledged.
    acknowledged_max: AtomicUsize,
    /// Commands with replies that they can have in no state.
    impossible: Mutex<Vec<String>>,
    is_over: AtomicBool,
}

/// A key whose write was acknowledged by the node at this port.
struct Acknowledged {
    port: u16,
    key: String,
}

/// Runs `faults` while each node has a client.
pub(super) fn record_under_load(nodes: &mut Nodes, faults: impl FnOnce(&mut Nodes, &Load)) -> Load {
    let load = Load::default();
    thread::scope(|scope| {
        let _stop_guard = StopGuard(&load);
        for port in nodes.ids().map(|id| nodes.client_port(id)) {
            let load = &load;
            scope.spawn(move || load.run(port));
        }

        faults(nodes, &load);
    });
    load
}

/// Runs `faults` while each node has a client. Then checks the histories and the acknowledged keys.
pub(super) fn check_under_load(nodes: &mut Nodes, faults: impl FnOnce(&mut Nodes, &Load)) {
    let load = record_under_load(nodes, faults);

    let verdict = load.check_counter();
    assert!(verdict.is_ok(), "the counter: {verdict:?}");
    let verdict = load.check_register();
    assert!(verdict.is_ok(), "the register: {verdict:?}");
    let impossible = load.impossible.into_inner().unwrap();
    assert!(impossible.is_empty(), "{impossible:?}");

    let mut client = nodes.client(1);
    for Acknowledged { key, .. } in load.acknowledged.into_inner().unwrap() {
        assert_kept(&mut client, &key);
    }
}

impl Load {
    /// Ends the history of the counter, and checks it.
    pub(super) fn check_counter(&self) -> Verdict<(), i64> {
        let history = mem::take(&mut *self.counter.lock().unwrap()).finish();
        let verdict = check(&Counter { initial: 0 }, &history);
        export("counter", &history, verdict.is_ok(), counter_command);
        verdict
    }

    /// Ends the history of the register, and checks it.
    pub(super) fn check_register(&self) -> Verdict<(), i64> {
        let history = mem::take(&mut *self.register.lock().unwrap()).finish();
        let verdict = check(&CasRegister { initial: 0 }, &history);
        export("register", &history, verdict.is_ok(), register_command);
        verdict
    }

    /// Waits until the clients of any nodes have completed some more rounds.
    pub(super) fn wait_for_more_writes(&self) {
        self.wait_for_rounds(10, |_| true);
    }

    /// Waits until the client of each node has completed some more rounds.
    pub(super) fn wait_for_writes_on_each(&self, nodes: &Nodes) {
        for id in nodes.ids() {
            self.wait_for_rounds(3, |port| port == nodes.client_port(id));
        }
    }

    fn wait_for_rounds(&self, rounds: usize, is_counted: impl Fn(u16) -> bool) {
        let count = || self.acknowledged.lock().unwrap().iter().filter(|key| is_counted(key.port)).count();
        let before = count();
        self.acknowledged_max.store(usize::MAX, Ordering::Relaxed);
        eventually("more writes", || (count() >= before + rounds).then_some(()));

        let acknowledged = self.acknowledged.lock().unwrap().len();
        self.acknowledged_max.store(acknowledged + SPARE_ROUNDS, Ordering::Relaxed);
    }

    fn is_paused(&self) -> bool {
        !is_full() && self.acknowledged.lock().unwrap().len() >= self.acknowledged_max.load(Ordering::Relaxed)
    }

    /// Runs one round on this connection to the node at this port.
    pub(super) fn visit(&self, client: Client, port: u16) {
        self.connection(client, port).round();
    }

    /// Reads the counter and the register on this connection. Returns `None` unless both reads have succeeded.
    pub(super) fn read(&self, client: Client, port: u16) -> Option<()> {
        let mut connection = self.connection(client, port);
        connection.read_counter()?;
        connection.read_register()
    }

    fn connection(&self, client: Client, port: u16) -> Connection<'_> {
        client.set_timeout(REPLY_TIMEOUT);
        let process = self.next.fetch_add(1, Ordering::Relaxed).into();
        Connection { load: self, client, port, process }
    }

    /// Acts as a client of the node at this port, until the test is over.
    fn run(&self, port: u16) {
        let is_over = || self.is_over.load(Ordering::Relaxed);
        while !is_over() {
            // The inner `None` ends the wait for a connection when the test is over.
            let connect = || if is_over() { Some(None) } else { Client::open(port).map(Some) };
            let Some(client) = eventually("a connection", connect) else { return };

            let mut connection = self.connection(client, port);
            while !is_over() && connection.round().is_some() {
                eventually("the end of a pause", || (is_over() || !self.is_paused()).then_some(()));
            }
        }
    }
}

/// One process of the histories. It ends with the first command that fails or has an unknown outcome.
struct Connection<'a> {
    load: &'a Load,
    client: Client,
    port: u16,
    process: u64,
}

impl Connection<'_> {
    /// Begins with `INCR`, so that a client of a node that is not ready waits for a reply that never repeats.
    fn round(&mut self) -> Option<()> {
        let Load { counter, register, next, acknowledged, .. } = self.load;
        let new_value = || i64::from(next.fetch_add(1, Ordering::Relaxed)) + 1;

        let count = |reply: &str| number(reply).map(CounterRet::Value);
        self.call(counter, CounterOp::Add(1), &["INCR", "counter"], count)?;
        self.read_counter()?;

        let value = new_value();
        let written = |reply: &str| (reply == "OK").then_some(CasRet::Written);
        self.call(register, CasOp::Write(value), &["SET", "register", &value.to_string()], written)?;
        self.read_register()?;

        // This fails if another client has written meanwhile.
        let to = new_value();
        let words = ["SET", "register", &to.to_string(), "IFEQ", &value.to_string()];
        self.call(register, CasOp::Cas { from: value, to }, &words, |reply| match reply {
            "OK" => Some(CasRet::Swapped(true)),
            "(nil)" => Some(CasRet::Swapped(false)),
            _ => None,
        })?;

        let key = value.to_string();
        if self.client.call(&["SET", &key, "kept"])? == "OK" {
            acknowledged.lock().unwrap().push(Acknowledged { port: self.port, key });
        }
        Some(())
    }

    fn read_counter(&mut self) -> Option<()> {
        let parse = |reply: &str| number(reply).map(CounterRet::Value);
        self.call(&self.load.counter, CounterOp::Read, &["GET", "counter"], parse)
    }

    fn read_register(&mut self) -> Option<()> {
        let parse = |reply: &str| number(reply).map(CasRet::Value);
        self.call(&self.load.register, CasOp::Read, &["GET", "register"], parse)
    }

    /// Sends a command, and records it in a history. Returns `None` unless it has succeeded.
    fn call<O: std::fmt::Debug, R: std::fmt::Debug>(
        &mut self,
        history: &Mutex<HistoryBuilder<O, R>>,
        op: O,
        words: &[&str],
        parse: impl FnOnce(&str) -> Option<R>,
    ) -> Option<()> {
        history.lock().unwrap().invoke(self.process, op).unwrap();
        let reply = self.client.call(words);
        let mut history = history.lock().unwrap();

        let Some(reply) = reply.filter(|reply| !reply.starts_with("-UNKNOWN")) else {
            history.info(self.process).unwrap();
            return None;
        };
        if reply.starts_with('-') {
            history.fail(self.process).unwrap();
            return None;
        }
        let Some(returned) = parse(&reply) else {
            self.load.impossible.lock().unwrap().push(format!("{words:?} returned {reply}"));
            history.info(self.process).unwrap();
            return None;
        };

        history.ok(self.process, returned).unwrap();
        Some(())
    }
}

/// A missing key counts as 0.
fn number(reply: &str) -> Option<i64> {
    if reply == "(nil)" { Some(0) } else { reply.parse().ok() }
}

/// Ends the clients even if the test fails.
struct StopGuard<'a>(&'a Load);

impl Drop for StopGuard<'_> {
    fn drop(&mut self) {
        self.0.is_over.store(true, Ordering::Relaxed);
    }
}
