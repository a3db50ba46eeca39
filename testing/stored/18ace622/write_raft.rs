//! Wrote `raft` into the current directory, with the crates of `18ace622`.

use std::{
    collections::BTreeMap,
    error::Error,
    fs,
    sync::{
        Arc, Mutex,
        mpsc::{Receiver, channel},
    },
    thread::{self, JoinHandle},
};

use quorate_journal::{Folder, Identity, Inbox, Limits, NodeId, Output, Runner, Tag};
use quorate_raft::{
    Body,
    node::{Builder, Command, Event, RaftNode},
};

type Outcome<T = ()> = Result<T, Box<dyn Error>>;
type Inboxes = Arc<Mutex<BTreeMap<NodeId, Inbox<RaftNode>>>>;

const STAMP: u64 = 1_000_000;
/// The request for a barrier and its response carry this number.
const NONCE: u64 = 1 << 62 | STAMP;

struct Running {
    inbox: Inbox<RaftNode>,
    events: Receiver<Event>,
    thread: JoinHandle<()>,
}

impl Running {
    fn stop(self) {
        let _ = self.inbox.stop(); // fails if it has stopped
        self.thread.join().unwrap();
    }

    fn wait_for_last_line(&self) {
        let is_last = |event| match event {
            Event::Committed { entries, .. } => entries.data().any(|data| data == "second"),
            _ => false,
        };
        assert!(self.events.iter().any(is_last));
    }
}

fn main() -> Outcome {
    let inboxes = Inboxes::default();
    let mut nodes = (1..=5).map(|id| start(id, false, &inboxes)).collect::<Outcome<Vec<_>>>()?;

    let first = &nodes[0];
    for line in ["first", "second"] {
        let outcome = |event: Event| event.tag().map(|_| matches!(event, Event::Proposed { .. }));
        loop {
            first.inbox.submit(Tag(1), Command::Propose(line.into())).unwrap();
            if first.events.iter().find_map(outcome).unwrap() {
                break;
            }
        }
    }
    nodes[3].wait_for_last_line();
    nodes[4].wait_for_last_line();

    for node in nodes.split_off(3) {
        node.stop();
    }
    for id in [4, 5] {
        fs::remove_dir_all(format!("raft/{id}"))?;
        start(id, true, &inboxes)?.thread.join().unwrap();
    }
    nodes.into_iter().for_each(Running::stop);
    Ok(())
}

/// If it rejoins, node 4 stops when it has requested its barrier, and node 5 when it has received it.
fn start(id: u64, rejoins: bool, inboxes: &Inboxes) -> Outcome<Running> {
    let node = NodeId(id);
    let mut builder = Builder::new(node, (1..=5).map(|id| (NodeId(id), "")))?;
    if rejoins {
        builder = builder.rejoin(STAMP);
    }

    let folder = Folder::open(format!("raft/{id}").as_ref(), Identity { cluster: "raft".into(), node })?;
    let mut runner = Runner::<RaftNode>::open(folder, builder, Limits::default())?;
    let inbox = runner.inbox();
    inboxes.lock().unwrap().insert(node, runner.inbox());

    let inboxes = Arc::clone(inboxes);
    let (emit, events) = channel();
    let thread = thread::spawn(move || {
        while let Some(output) = runner.next_output().unwrap() {
            match output {
                Output::Emit(event) => drop(emit.send(event)),
                Output::Send { .. } if rejoins && id == 4 => drop(runner.inbox().stop()),
                Output::Send { to, message } => {
                    let mut inboxes = inboxes.lock().unwrap();
                    let Some(peer) = inboxes.get(&to).cloned() else { continue };

                    let is_barrier = matches!(message.body, Body::AnsweredRead { incarnation: NONCE, .. });
                    let _ = peer.receive(node, message);
                    if is_barrier && to == NodeId(5) {
                        inboxes.remove(&to);
                        let _ = peer.stop();
                    }
                }
            }
        }
    });
    Ok(Running { inbox, events, thread })
}
