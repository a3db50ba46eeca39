//! A replicated log from its first start, whose nodes lose their write-ahead logs (WALs), start with wrong paths and
//! wrong lists, and return with earlier WALs, while an operator replaces them. The parent module supplies what differs
//! between the protocols.
//!
//! Each node has two directories, and so two nodes of the simulation: with `count` ids, n1 and n(1 + `count`) both run as
//! node 1. A wrong path is a time in which only the second one is up. If both are up, they share the node's messages.
//! The highest id is no initial member, and joins. Some clusters are restored from a backup, and any of their directories
//! but the first may then be empty, or hold the same backup or another one.

use core::{ops::Range, time::Duration};

use quorate_consistency::spec::Register;
use quorate_machine::{Chance, Durable, Effect, NodeId, Rng, Seed, Tag, Time};
use quorate_sim::{
    Answers, App, Bounds, Fault, Invariant, Linearizable, Loss, Marks, Node, NodeSet, Plan, Portrait, Step,
    StepKind, Subject, Trigger, View, Who,
    generate::{self, Aim},
};

use super::{
    Command, Event, Identity, Image, Log, Message, Peer, Role, Service, Setup, Stage, Waiting, WalId,
    changing, has_quorum, image_with_id_zero, invariants, is_settled_member, is_vote, mark, repair,
};
use crate::{
    plans::{ELECTION_TIMEOUT, HEARTBEAT, allow_for_narrow_links, churn},
    streams,
};

/// Long enough to stay down for the rest of any run.
const FOREVER: Duration = Duration::from_secs(3_600);
const SAFETY: Duration = Duration::from_secs(8);
/// Distinguishes the operator's timer from that of the service.
const REPAIR: u64 = 1;
/// The time after its node's start in which the operator submits nothing. The operator retries an impossible addition
/// forever, so the pause must outlast the outcome timeout and one interval between liveness checks.
const PAUSE: Range<Duration> = Duration::from_secs(24)..Duration::from_secs(30);

/// The disk of a node that is restored with this list of initial members, from the backup with this number.
pub(super) type RestoredImage = fn(NodeId, &[NodeId], u64, &Seed) -> Image;

/// The log with a register service and an operator on each node.
#[derive(Clone, Copy, Debug, Default)]
pub struct Cluster;

/// What a plan's seed decides.
#[derive(Clone, Copy, Debug)]
struct Scene {
    /// The number of ids.
    count: u64,
    /// Whether every process gets `NewCluster` at every start. Node 1 then keeps its one WAL, and each list has it, so
    /// that no second cluster is legal. Otherwise only the first WAL of node 1 gets it.
    all_request: bool,
    /// Whether the cluster has the id zero.
    is_upgraded: bool,
    /// The ids whose second directory is the one that runs in the end, as bits.
    ends_on_second: u64,
    /// Whether the first WAL of node 1 holds a backup, in place of getting `NewCluster`.
    is_restored: bool,
}

impl Scene {
    fn of(plan: &Plan) -> Self {
        let mut rng = Rng::new(plan.seed).fork(streams::WALS);
        let count = u64::from(plan.nodes / 2);
        let all_request = rng.below(3) == 0;
        let is_upgraded = rng.below(4) == 0;

        // Most plans keep a majority of the first directories.
        let mut ends_on_second = 0;
        for id in 1..=count {
            if rng.below(5) == 0 && !(all_request && id == 1) {
                ends_on_second |= 1 << id;
            }
        }

        let is_restored = super::RESTORED_IMAGE.is_some() && !is_upgraded && rng.below(3) == 0;
        Self { count, all_request, is_upgraded, ends_on_second, is_restored }
    }

    fn ids(self) -> impl Iterator<Item = NodeId> {
        (1..=self.count).map(NodeId)
    }

    fn initial(self) -> Vec<NodeId> {
        (1..self.count).map(NodeId).collect()
    }

    const fn second_of(self, id: NodeId) -> NodeId {
        NodeId(id.0 + self.count)
    }

    /// If node 1 must keep its WAL, its second directory is a node that no operator adds.
    const fn id_of(self, node: NodeId) -> NodeId {
        let is_stranger = self.all_request && node.0 == 1 + self.count;
        if node.0 <= self.count || is_stranger { node } else { NodeId(node.0 - self.count) }
    }

    /// The directory of this id that runs in the end, and the other one.
    const fn last_and_other(self, id: NodeId) -> (NodeId, NodeId) {
        if self.ends_on_second & (1 << id.0) == 0 {
            (id, self.second_of(id))
        } else {
            (self.second_of(id), id)
        }
    }

    const fn begins_upgraded(self, node: NodeId) -> bool {
        self.is_upgraded && node.0 < self.count
    }

    /// The backup that a directory holds at first. Most initial members have the right one, which is 1.
    fn backup_of(self, node: NodeId, rng: &mut Rng) -> Option<u64> {
        if !self.is_restored || node == self.second_of(NodeId(1)) {
            return None;
        }
        if node == NodeId(1) || (node.0 < self.count && rng.below(6) > 0) {
            return Some(1);
        }
        Some(rng.below(4)).filter(|backup| (1..=2).contains(backup))
    }

    fn may_wipe(self, node: NodeId) -> bool {
        !self.all_request || node != NodeId(1)
    }
}

/// The service on one directory, and the operator who looks at its node.
#[derive(Clone, Debug)]
pub struct Operator {
    service: Service,
    scene: Scene,
    /// Selects the list of the next start.
    list: u64,
    /// What the operator would do now, if this node leads.
    repair: Option<Command>,
    started_at: Time,
}

impl App<Log> for Operator {
    type Op = <Service as App<Log>>::Op;

    fn on_start(&mut self, answers: &mut Answers<'_, Command, Self::Op>) {
        self.list = answers.rng().draw();
        self.started_at = answers.now();

        let is_first_wal = answers.node() == NodeId(1) && self.service.disks_lost == 0;
        if self.scene.all_request || (is_first_wal && !self.scene.is_restored) {
            let delay = answers.rng().span(Duration::ZERO..ELECTION_TIMEOUT);
            answers.submit_after(delay, Command::NewCluster);
        }
        answers.later(ELECTION_TIMEOUT, REPAIR);
    }

    fn on_client(
        &mut self,
        k: u64,
        tag: Tag,
        command: &Command,
        answers: &mut Answers<'_, Command, Self::Op>,
    ) {
        self.service.on_client(k, tag, command, answers);
    }

    fn on_event(&mut self, event: &Event, answers: &mut Answers<'_, Command, Self::Op>) {
        self.service.on_event(event, answers);
    }

    fn after_step(&mut self, log: &Log, answers: &mut Answers<'_, Command, Self::Op>) {
        self.service.after_step(log, answers);
        self.repair = if log.role() == Role::Leader { repair(log, self.scene.ids()) } else { None };
    }

    fn on_timer(&mut self, note: u64, answers: &mut Answers<'_, Command, Self::Op>) {
        if note != REPAIR {
            self.service.on_timer(note, answers);
            return;
        }

        let is_paused = PAUSE.contains(&answers.now().since(self.started_at));
        if !is_paused && let Some(command) = self.repair.take() {
            answers.submit(command);
        }
        let delay = answers.rng().span(HEARTBEAT..2 * ELECTION_TIMEOUT);
        answers.later(delay, REPAIR);
    }

    fn on_crash(&mut self) {
        self.service.on_crash();
        self.repair = None;
    }
}

impl Subject for Cluster {
    type Machine = Log;
    type App = Operator;

    /// A WAL with the id zero must keep its list. Any other one gets a wrong list at a fifth of its starts.
    fn config(&self, node: NodeId, plan: &Plan, app: &Operator) -> Setup {
        let scene = app.scene;
        let id = scene.id_of(node);
        let must_keep = scene.begins_upgraded(node) && app.service.disks_lost == 0;

        let list = match app.list % 20 {
            _ if must_keep => scene.initial(),
            0 => scene.ids().collect(),
            1 if id != NodeId(1) => vec![NodeId(1), id],
            2 => vec![NodeId(1)],
            3 if !scene.all_request => vec![NodeId(2)],
            _ => scene.initial(),
        };
        super::setup(id, &list, plan, app.service.durable())
    }

    fn build_machine(
        &self,
        plan: &Plan,
        setup: Setup,
        image: Image,
        seed: Seed,
        now: Time,
    ) -> Result<Log, <Log as Durable>::Error> {
        changing().build_machine(plan, setup, image, seed, now)
    }

    fn first_image(&self, node: NodeId, plan: &Plan) -> Image {
        let scene = Scene::of(plan);
        let mut rng = Rng::new(plan.seed).fork(streams::WALS).fork(node.0).fork(0);
        if let Some(backup) = scene.backup_of(node, &mut rng)
            && let Some(restored_image) = super::RESTORED_IMAGE
        {
            let id = scene.id_of(node);
            let list = if id.0 < scene.count { scene.initial() } else { scene.ids().collect() };
            return restored_image(id, &list, backup, &Seed::from_parts(rng.draw(), 0));
        }
        if scene.begins_upgraded(node) { image_with_id_zero() } else { Image::default() }
    }

    fn id_of(&self, node: NodeId, plan: &Plan) -> NodeId {
        Scene::of(plan).id_of(node)
    }

    fn app(&self, node: NodeId, plan: &Plan) -> Operator {
        let service = changing().app(node, plan).reacting(0);
        let list = Rng::new(plan.seed).fork(streams::WALS).fork(node.0).below(80).min(19);
        Operator { service, scene: Scene::of(plan), list, repair: None, started_at: Time::ZERO }
    }

    fn command(&self, k: u64, rng: &mut Rng) -> Command {
        if rng.below(32) == 0 {
            return super::mistake(NodeId(1 + rng.below(6)), rng);
        }
        super::fixed().command(k, rng)
    }

    fn tag_of(&self, event: &Event) -> Option<Tag> {
        event.tag()
    }

    fn are_equivalent(&self, checkpoint: &Image, records: &Image) -> bool {
        changing().are_equivalent(checkpoint, records)
    }

    quorate_sim::harness::encode_with_postcard!();

    fn portrait(&self, log: &Log) -> Portrait {
        changing().portrait(log)
    }

    fn is_leader_event(&self, event: &Event) -> bool {
        changing().is_leader_event(event)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant<Self>>> {
        let mut all = invariants();
        all.push(Box::new(Linearizable::new(Register { initial: 0 })));
        all
    }

    fn survives_wipe(&self) -> bool {
        true
    }

    fn on_wipe(&self, app: &mut Operator) {
        app.service.on_wipe();
    }

    fn disks_lost_max(&self, plan: &Plan) -> usize {
        plan.nodes.into() // `at_rest` says whether the cluster must recover
    }

    fn core(&self, plan: &Plan, _: NodeSet, _: &mut Rng) -> NodeSet {
        let scene = Scene::of(plan);
        scene.ids().map(|id| scene.last_and_other(id).0).collect()
    }

    /// A first start completes unless a node says why it cannot. A cluster that has a quorum gets all nodes back.
    fn at_rest(&self, view: &View<'_, Self>) -> Result<(), String> {
        let up: Vec<&Log> = view.nodes().iter().filter_map(Node::machine).collect();
        let is_stuck = |log: &&Log| {
            matches!(
                log.waiting(),
                Some(Waiting::OtherList { .. } | Waiting::Interrupted { .. } | Waiting::Addition)
            )
        };
        if up.len() != view.core().len() {
            return Ok(());
        }

        let Some(admitted) = up.iter().find(|log| log.identity().stage == Stage::Admitted) else {
            let is_requested = up.iter().any(|log| log.identity().stage != Stage::Empty);
            if is_requested && !up[..up.len() - 1].iter().any(is_stuck) && !up.iter().copied().any(is_misled)
            {
                return Err(format!("the first start does not complete: {:?}", identities(&up)));
            }
            return Ok(());
        };

        let is_elsewhere =
            |it: &Identity| it.stage == Stage::Pledged && it.cluster != admitted.identity().cluster;
        let is_up = |peer: Peer| up.iter().any(|log| log.identity().own == peer);
        let quorums: Vec<bool> = up.iter().filter_map(|log| has_quorum(log, is_up)).collect();
        if quorums.is_empty() || quorums.contains(&false) || identities(&up).into_iter().any(is_elsewhere) {
            return Ok(());
        }

        let leaders = up.iter().filter(|log| log.role() == Role::Leader);
        let Some(leader) = leaders.max_by_key(|log| log.status().committed) else {
            return Err(format!("no leader: {:?}", identities(&up)));
        };

        // The addition of a restored WAL delays other changes until that WAL is emptied, which this operator cannot do.
        if up.iter().any(|log| log.identity().stage == Stage::Restored) {
            return Ok(());
        }
        for log in &up {
            let own = log.identity().own;
            if !is_settled_member(leader, own) || log.status().delivered != leader.status().last.index {
                return Err(format!(
                    "{own:?} has not returned: {:?}, {}",
                    log.waiting(),
                    super::describe(leader)
                ));
            }
        }
        Ok(())
    }

    fn marks(&self) -> &'static [&'static str] {
        if super::RESTORED_IMAGE.is_some() { MARKS } else { &MARKS[RESTORE_MARKS..] }
    }

    fn mark(&self, view: &View<'_, Self>, step: &Step<'_, Self>, marks: &mut Marks) {
        let Some(node) = view.node(step.node) else { return };
        let Some(log) = node.machine() else { return };
        let scene = node.app().scene;
        let own = log.identity().own;

        match log.waiting() {
            Some(Waiting::Interrupted { .. }) => marks.hit("a WAL changes during the first start"),
            Some(Waiting::OtherList { .. }) => marks.hit("initial members have different lists"),
            Some(Waiting::OtherBackup { .. }) => marks.hit("initial members have different backups"),
            Some(Waiting::Restored { .. }) => marks.hit("a restored WAL meets a cluster"),
            Some(Waiting::LostMajority) => marks.hit("a majority is lost"),
            Some(Waiting::Replacement) if own.node.0 == scene.count => {
                marks.hit("a node that has joined loses its WAL");
            }
            _ => {}
        }

        let is_second_up = view.node(scene.second_of(step.node)).is_some_and(|it| it.machine().is_some());
        if is_second_up && log.role() == Role::Leader && own.node == scene.id_of(scene.second_of(step.node)) {
            marks.hit("a second process runs beside a leader");
        }
        if log.identity().stage == Stage::Admitted
            && own.wal != WalId::ZERO
            && scene.begins_upgraded(own.node)
        {
            marks.hit("a cluster with the id zero replaces a WAL");
        }
        if scene.is_restored && log.identity().stage == Stage::Admitted && log.identity().initial.is_empty() {
            marks.hit("an empty WAL joins a restored cluster");
        }
        if step.kind == StepKind::Started && log.identity().stage == Stage::Pledged {
            marks.hit("a node restarts between its pledge and its admission");
        }
        mark(log, step.effects, scene.count, marks);
    }
}

/// How many of the first marks need a restore.
const RESTORE_MARKS: usize = 3;

/// The protocol's `mark` hits the last three.
const MARKS: &[&str] = &[
    "initial members have different backups",
    "a restored WAL meets a cluster",
    "an empty WAL joins a restored cluster",
    "a WAL changes during the first start",
    "initial members have different lists",
    "a majority is lost",
    "a node that has joined loses its WAL",
    "a second process runs beside a leader",
    "a cluster with the id zero replaces a WAL",
    "a node restarts between its pledge and its admission",
    "a replaced WAL returns",
    "a leader is elected between a removal and its addition",
    "a change names a WAL that is lost meanwhile",
];

fn identities<'a>(logs: &[&'a Log]) -> Vec<&'a Identity> {
    logs.iter().map(|log| log.identity()).collect()
}

/// Whether the node names an obstacle that only an operator can remove.
fn is_misled(log: &Log) -> bool {
    matches!(
        log.waiting(),
        Some(Waiting::OtherList { .. } | Waiting::OtherBackup { .. } | Waiting::Interrupted { .. })
    )
}

/// A plan for two, three or five initial members, and one node that joins.
pub fn plan(seed: u64) -> Plan {
    let mut rng = Rng::new(seed).fork(streams::WALS_PLAN);
    let nodes = [6, 8, 8, 12][usize::try_from(rng.below(4)).unwrap_or(0)];
    let bounds = Bounds {
        nodes: nodes..=nodes,
        disks_lost_max: 0,
        faults_max: 4,
        commands_max: 100,
        safety: SAFETY,
        liveness: Duration::from_secs(30),
        ..churn()
    };

    let mut plan = allow_for_narrow_links(generate::swarm(seed, &bounds));
    if rng.below(2) == 0 {
        // Messages of the first start, and of dead processes, arrive again much later.
        plan.network.replay = Chance::ppm(200_000);
        plan.network.replay_span = rng.span(ELECTION_TIMEOUT..SAFETY);
    }
    super::adapt_plan(&mut plan);

    let scene = Scene::of(&plan);
    for id in scene.ids() {
        switch_directories(&mut plan, scene, id, &mut rng);
    }
    if rng.below(3) == 0 {
        disturb_first_start(&mut plan, scene, &mut rng);
    }
    wipe_after_promises(plan, scene)
}

/// Runs the second directory of a node once or twice, instead of the first one or beside it.
fn switch_directories(plan: &mut Plan, scene: Scene, id: NodeId, rng: &mut Rng) {
    let second = scene.second_of(id);
    let mut stop = |at: Duration, node, down| {
        plan.faults.push((
            Trigger::At(Time::ZERO + at),
            Fault::Crash { who: Who::Node(node), down, loss: Loss::Suffix },
        ));
    };

    let mut stops_at = Duration::ZERO;
    for _ in 0..rng.below(4).saturating_sub(1) {
        let starts_at = stops_at + round(rng.span(HEARTBEAT..SAFETY / 2));
        let runs_for = round(rng.span(HEARTBEAT..8 * ELECTION_TIMEOUT));
        if starts_at + runs_for >= SAFETY {
            break;
        }

        stop(stops_at, second, starts_at.saturating_sub(stops_at));
        if rng.below(4) > 0 {
            stop(starts_at, id, runs_for);
        }
        stops_at = starts_at + runs_for;
    }

    stop(stops_at, second, FOREVER);
    stop(SAFETY.saturating_sub(Duration::from_micros(1)), scene.last_and_other(id).1, FOREVER);
}

/// Crashes, wipes or isolates an initial member right after one of its first records or messages.
fn disturb_first_start(plan: &mut Plan, scene: Scene, rng: &mut Rng) {
    let node = NodeId(1 + rng.below(scene.count - 1));
    let trigger = if rng.below(2) == 0 {
        Trigger::AfterPersist { node, nth: 1 + rng.below(6) }
    } else {
        Trigger::AfterSend { node, nth: 1 + rng.below(8 * scene.count) }
    };

    let down = round(rng.span(HEARTBEAT..2 * ELECTION_TIMEOUT));
    let fault = match rng.below(3) {
        0 if scene.may_wipe(node) => Fault::Wipe { who: Who::It, down },
        1 => Fault::Isolate { who: Who::It, span: 4 * down },
        _ => Fault::Crash { who: Who::It, down, loss: Loss::Suffix },
    };
    plan.faults.push((trigger, fault));
}

/// Wipes a disk just after its node has voted, acknowledged or reported its WAL, while that message is in flight.
fn wipe_after_promises(plan: Plan, scene: Scene) -> Plan {
    let mut next_wipe = Time::ZERO + 2 * ELECTION_TIMEOUT;
    generate::aimed(&Cluster, plan, |view, step, aim| {
        let is_due = view.now() >= next_wipe && scene.may_wipe(step.node);
        if !is_due || !step.effects.iter().any(|effect| is_worth_forgetting(effect, aim)) {
            return;
        }

        let down = round(aim.rng().span(Duration::from_millis(1)..HEARTBEAT));
        aim.fault(Duration::ZERO, Fault::Wipe { who: Who::Node(step.node), down });
        if aim.rng().below(3) == 0 {
            let other = NodeId(1 + aim.rng().below(scene.count));
            let delay = aim.rng().span(Duration::ZERO..4 * ELECTION_TIMEOUT);
            aim.disturb(delay, other, 2 * ELECTION_TIMEOUT);
        }
        next_wipe = view.now() + aim.rng().span(ELECTION_TIMEOUT..SAFETY);
    })
}

fn is_worth_forgetting<R, E>(effect: &Effect<Message, R, E>, aim: &mut Aim<'_, Cluster>) -> bool {
    let Effect::Send { message, .. } = effect else { return false };
    aim.rng().below(if is_vote(message) { 8 } else { 200 }) == 0
}

/// A plan is written with microseconds.
fn round(duration: Duration) -> Duration {
    Duration::from_micros(u64::try_from(duration.as_micros()).unwrap_or(u64::MAX))
}
