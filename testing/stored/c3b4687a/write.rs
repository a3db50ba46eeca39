//! Wrote the data beside it into the current directory, as an example of `quorate-stored` in `c3b4687a`.

mod state_machines;

use std::{
    collections::BTreeMap,
    error::Error,
    fs::{self, File},
    sync::mpsc::{Receiver, channel},
    thread,
};

use quorate_journal::{Folder, Identity, Inbox, Limits, Output, Runner};
use quorate_machine::{Durable, NodeId, Tag, Time};
use quorate_service::{Config, Node, Persistent, Session, Sessions, block_on};
use quorate_shards::{Layout, Shards};
use serde::{Serialize, de::DeserializeOwned};
use state_machines::{Accounts, Lines, Words};

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

fn main() -> Outcome {
    block_on(persistent())?;
    block_on(service())?;
    block_on(shards())?;
    // These nodes are not stopped: the process exits.
    raft()?;
    paxos()?;
    sagas()?;
    commit()
}

async fn persistent() -> Outcome {
    let config = Config::new("words", 1, "persistent/1", [(1, "127.0.0.1:9801")])?;
    let state = Words { words: vec!["existing".into()], ..Words::default() };
    let node = Node::start_persistent(config, Persistent::new(state))?;
    let first = node.open_session().await?;
    node.write_once(first, 1, "first".into()).await?;
    fs::write("persistent.database", node.read(postcard::to_vec).await??)?;
    node.write("plain".into()).await?;
    let second = node.open_session().await?;
    node.write_once(second, 5, "second".into()).await?;
    fs::write("persistent.sessions", format!("{first}\n{second}\n"))?;
    node.stream_backup().await?.write_to(File::create_new("persistent.backup")?)?;
    Ok(node.stop().await?)
}

async fn service() -> Outcome {
    let data = tempfile::tempdir()?;
    let config = Config::new("service", 1, data.path(), [(1, "127.0.0.1:0")])?;
    let node = Node::start(config, Sessions::new(Lines::default()))?;
    Session::open(&node, 10).await?.write("first session".into()).await?;
    node.backup().await?.write_to(File::create_new("service.backup")?)?;
    Ok(node.stop().await?)
}

async fn shards() -> Outcome {
    let data = tempfile::tempdir()?;
    let mut config = quorate_shards::Config::new("ranges", 1, data.path(), [(1, "127.0.0.1:0")])?;
    (config.settings.layout, config.settings.piece_bytes) = (Layout::Ranges, 16);
    let node = Shards::<Accounts>::start(config)?;
    node.transact(('a'..='z').map(|name| (name.into(), 100))).await?;
    node.split("q".into()).await?;
    node.split("h".into()).await?;
    node.transact([("a".into(), -30), ("z".into(), 30)]).await?;
    node.backup(File::create_new("shards.backup")?).await?;
    Ok(node.stop().await?)
}

/// A `Runner` on its own thread.
struct Running<M: Durable>(Inbox<M>, Receiver<M::Event>);

impl<M: Durable> Running<M> {
    fn submit(&self, command: M::Command) -> &Self {
        self.0.submit(Tag(1), command).unwrap();
        self
    }

    /// Skips events until `find` accepts one.
    fn wait<T>(&self, find: impl FnMut(M::Event) -> Option<T>) -> T {
        self.1.iter().find_map(find).unwrap()
    }
}

/// Starts the nodes 1 to `N`.
fn run<M, const N: usize>(
    name: &str,
    recover: impl Fn(NodeId, M::Image, u64, Time) -> Result<M, M::Error>,
) -> Outcome<[Running<M>; N]>
where
    M: Durable<Message: Send, Command: Send, Event: Send, Error: Error> + Send + 'static,
    M::Record: Serialize + DeserializeOwned + Send,
{
    let (mut runners, mut limits) = (BTreeMap::new(), Limits::default());
    limits.checkpoint_bytes_min = 512;
    for node in (1..=N as u64).map(NodeId) {
        let (path, identity) = (format!("{name}/{}", node.0), Identity { cluster: name.into(), node });
        let folder = Folder::open_for(path.as_ref(), identity, &[NodeId(1)].into())?;
        let recover = |image, seed, now| recover(node, image, seed, now);
        runners.insert(node, Runner::<M>::open_with(folder, limits.clone(), recover)?);
    }
    let inboxes: BTreeMap<_, _> = runners.iter().map(|(id, runner)| (*id, runner.inbox())).collect();
    Ok(std::array::from_fn(|_| {
        let (id, mut runner) = runners.pop_first().unwrap();
        let (peers, (emit, events)) = (inboxes.clone(), channel());
        thread::spawn(move || {
            while let Some(output) = runner.next_output().unwrap() {
                match output {
                    Output::Send { to, message } => drop(peers.get(&to).map(|to| to.receive(id, message))),
                    Output::Emit(event) => drop(emit.send(event)),
                }
            }
        });
        Running(inboxes[&id].clone(), events)
    }))
}

/// The value for an event that matches the pattern.
macro_rules! found {
    ($pattern:pat => $value:expr) => {
        |event| if let $pattern = event { Some($value) } else { None }
    };
}

fn raft() -> Outcome {
    use quorate_raft::{
        Role,
        node::{Builder, Change, Command, Event},
    };
    let builder =
        |id| Builder::new(id, [(NodeId(1), "one")]).unwrap().configure(|it| it.log_keep_entries = 0);
    let [node] = run("raft", |id, image, seed, now| builder(id).start(image, seed, now))?;
    node.wait(found!(Event::Role { role: Role::Leader, .. } => ()));
    let propose = |line: &'static str| {
        node.submit(Command::Propose(line.into())).wait(found!(Event::Proposed { at, .. } => at.index))
    };
    propose("first");
    let add = Change::AddLearner { id: NodeId(2), address: "two".into() };
    let outcome = |event: Event| event.tag().map(|_| matches!(event, Event::Proposed { .. }));
    while !node.submit(Command::ChangeMembership(vec![add.clone()])).wait(outcome) {}
    let compact = Command::Compact { upto: propose("second"), state: "first and second".into() };
    node.submit(compact).wait(found!(Event::Compacted { .. } => ()));
    // Only a checkpoint has the snapshot.
    while fs::exists("raft/1/journal-0")? {
        propose("third");
    }
    propose("last");
    Ok(())
}

fn paxos() -> Outcome {
    use quorate_paxos::{
        Voters,
        log::{Command, Config, Event, Log, Role},
    };
    let config = |id| Config {
        joins: id != NodeId(1),
        log_keep_entries: 0,
        ..Config::new(id, Voters::majority([NodeId(1)]).unwrap())
    };
    let [first, joining] = run("paxos", |id, image, seed, now| Log::recover(config(id), image, seed, now))?;
    first.wait(found!(Event::Role { role: Role::Leader, .. } => ()));
    let commit = |command| {
        let at = first.submit(command).wait(found!(Event::Proposed { at, .. } => at.index));
        joining.wait(|event| match event {
            Event::Committed { first, entries } => (first.0 + entries.len() as u64 > at.0).then_some(at),
            _ => None,
        })
    };
    let upto = commit(Command::Propose("first".into()));
    let compact = Command::Compact { upto, parts: vec!["snapshot of first".into()] };
    joining.submit(compact).wait(found!(Event::Compacted { .. } => ()));
    commit(Command::ChangeVoters(Voters::majority([1, 2].map(NodeId))?));
    commit(Command::Propose("second".into()));
    Ok(())
}

fn sagas() -> Outcome {
    use quorate_txn::saga::{
        Config, Plan, Report, Step,
        executor::{Command, Event, Executor},
    };
    let plan = Plan::from_input("vm", |plan, disks| {
        let plan = plan.stage(disks.iter().map(|disk| Step::undoable("disk").indexed((*disk).into())));
        Some(plan.stage([Step::pivot("boot").takes("disk")]))
    });
    let config = |id| Config::new(id, vec![plan.clone()]);
    let [node] = run("sagas", |id, image, seed, now| Executor::recover(config(id), image, seed, now))?;
    let start = |disks: &'static [u8]| {
        let start = Command::Start { plan: "vm", input: disks.into() };
        node.submit(start).wait(found!(Event::Run(run) => run.key))
    };
    let report = Command::Report { key: start(&[3, 7]), report: Report::Done("disk 3".into()) };
    node.submit(report).wait(found!(Event::Noted { .. } => ()));
    let cancel = Command::Cancel { saga: start(&[9]).saga };
    node.submit(cancel).wait(found!(Event::CancelAccepted { .. } => ()));
    Ok(())
}

fn commit() -> Outcome {
    use quorate_txn::commit::{Builder, Command, Config, Event, Vote};
    let builder = |id| Builder::new(Config::new(id)).cooperative_termination(false);
    let [coordinator, participants @ ..] =
        run::<_, 3>("commit", |id, image, _, now| builder(id).start(image, now))?;
    coordinator
        .submit(Command::Begin { shares: vec![(NodeId(2), "two".into()), (NodeId(3), "three".into())] });
    for node in &participants {
        let txn = node.wait(found!(Event::Prepare { txn, .. } => txn));
        node.submit(Command::Vote { txn, vote: Vote::Yes });
    }
    coordinator.wait(found!(Event::Decided { .. } => ()));
    Ok(())
}
