//! Each node is wiped in turn, and gets requests before it is replaced. It then applies the commands of its lost
//! directory again, because the log is never compacted here. The history must be linearizable.

use std::{
    collections::BTreeSet,
    fmt::Debug,
    path::PathBuf,
    sync::{
        Mutex,
        atomic::{AtomicBool, AtomicU32, Ordering},
    },
    thread,
};

use quorate_consistency::{
    HistoryBuilder, check,
    spec::{CasOp, CasRegister, CasRet, Counter, CounterOp, CounterRet},
};
use quorate_sim::depth::is_full;

use super::{
    client::{Client, Kind},
    cluster::{NODES, create, kill, replace_disk, start},
};

/// How many rounds a client runs if it visits one node.
const ROUNDS: u64 = 5;

pub(crate) fn each_client_gets_its_own_replies() {
    let mut cluster = create("default");
    let load = Load { folder: cluster.directory().to_owned(), ..Load::default() };
    for id in 1..=NODES {
        load.visit(id, || {});
    }

    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        let _stop_guard = StopGuard(&is_over);
        for kind in [Kind::Plain, Kind::InSession] {
            let (load, is_over) = (&load, &is_over);
            scope.spawn(move || load.run(1, kind, |_| is_over.load(Ordering::Relaxed)));
        }

        let wiped = if is_full() { NODES } else { 1 };
        for id in 1..=wiped {
            // Without the other node there is no quorum, so the wiped one cannot catch up before its clients come.
            let other = id % NODES + 1;
            kill(&mut cluster, id);
            cluster.wipe(id);
            kill(&mut cluster, other);
            start(&mut cluster, id);
            load.visit(id, || {
                start(&mut cluster, other);
                replace_disk(&cluster, id);
            });
        }
    });

    let verdict = check(&Counter { initial: 0 }, &load.sum.into_inner().unwrap().finish());
    assert!(verdict.is_ok(), "the sum: {verdict:?}");
    let verdict = check(&CasRegister { initial: 0 }, &load.register.into_inner().unwrap().finish());
    assert!(verdict.is_ok(), "the register: {verdict:?}");

    let sessions = load.sessions.into_inner().unwrap();
    assert_eq!(BTreeSet::from_iter(&sessions).len(), sessions.len(), "an id was issued twice: {sessions:?}");
}

/// What all clients have observed.
#[derive(Default)]
struct Load {
    folder: PathBuf,
    sum: Mutex<HistoryBuilder<CounterOp, CounterRet>>,
    register: Mutex<HistoryBuilder<CasOp<i64>, CasRet<i64>>>,
    sessions: Mutex<Vec<i64>>,
    /// The source of values, and of process numbers for the histories.
    next: AtomicU32,
}

impl Load {
    /// Starts new clients of this node, calls `meanwhile`, and waits until they have finished their rounds.
    fn visit(&self, node: usize, meanwhile: impl FnOnce()) {
        thread::scope(|scope| {
            for kind in [Kind::Plain, Kind::Plain, Kind::Plain, Kind::InSession] {
                scope.spawn(move || self.run(node, kind, |round| round > ROUNDS));
            }
            meanwhile();
        });
    }

    /// Acts as a client that begins with this node.
    fn run(&self, node: usize, kind: Kind, is_over: impl Fn(u64) -> bool) {
        let mut client = Client::new(&self.folder, node);
        let session = (kind == Kind::InSession).then(|| client.ask_until_known("open"));
        self.sessions.lock().unwrap().extend(session);

        for round in (1..).take_while(|round| !is_over(*round)) {
            self.record(&self.sum, CounterOp::Add(1), CounterRet::Value, || match session {
                Some(session) => Some(client.ask_until_known(&format!("add 1 in {session} {round}"))),
                None => client.ask("add 1"),
            });
            self.record(&self.sum, CounterOp::Read, CounterRet::Value, || client.ask("sum"));

            let read = || Some(client.ask_until_known("register"));
            let from = self.record(&self.register, CasOp::Read, CasRet::Value, read).unwrap();
            let to = i64::from(self.next.fetch_add(1, Ordering::Relaxed));
            let swapped = |previous| CasRet::Swapped(previous == from);
            self.record(&self.register, CasOp::Cas { from, to }, swapped, || {
                client.ask(&format!("swap {from} {to}"))
            });
        }
    }

    /// Records one request as a process of its own, so that the client can continue after an unknown outcome.
    fn record<O: Debug, R: Debug>(
        &self,
        history: &Mutex<HistoryBuilder<O, R>>,
        op: O,
        result: impl FnOnce(i64) -> R,
        ask: impl FnOnce() -> Option<i64>,
    ) -> Option<i64> {
        let process = self.next.fetch_add(1, Ordering::Relaxed).into();
        history.lock().unwrap().invoke(process, op).unwrap();

        let reply = ask();
        match reply {
            Some(number) => history.lock().unwrap().ok(process, result(number)).unwrap(),
            None => history.lock().unwrap().info(process).unwrap(),
        };
        reply
    }
}

/// Ends the clients even if the test fails.
struct StopGuard<'a>(&'a AtomicBool);

impl Drop for StopGuard<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
