//! Converts a scene to a fault schedule for `quorate sim`, which has its own network, disks and timers.

use std::{collections::BTreeMap, time::Duration};

use quorate_machine::{NodeId, Rng};
use serde::Serialize;

use crate::{
    clients::REQUESTS,
    recording::Recording,
    scene::{Action, Scene},
};

/// A file for `quorate sim MACHINE --plan FILE`.
#[derive(Debug, Serialize)]
pub(crate) struct Plan {
    machine: &'static str,
    text: String,
}

/// The protocols that `quorate sim` supports too, under the same name.
const MACHINES: &[&str] = &["raft"];
/// A jump of the clock that exceeds any election timeout in the simulator.
const CLOCK_JUMP: &str = "700ms";
/// The simulator derives each command from this stream of the seed, and from the command's number.
const COMMAND_STREAM: u64 = 4;

/// Returns a schedule with the same actions, which favors the same election winners, or `None` if the
/// simulator does not support the protocol.
pub(crate) fn export(name: &str, scene: &Scene, recording: &Recording) -> Option<Plan> {
    let machine = MACHINES.iter().find(|machine| **machine == name)?;
    let Scene { seed, nodes, .. } = scene;
    let safety = end_of(scene).as_millis();
    let mut lines = vec![format!("quorate plan 2\nseed {seed}\nnodes {nodes}\nsafety {safety}ms")];

    // The node whose clock jumps ahead is the first one to ask for votes.
    for (at, id) in election_winners(recording) {
        lines.push(format!("fault at {at}us: jump {id} by {CLOCK_JUMP}"));
    }

    let mut numbers = 0..u64::MAX;
    for (index, (_, action)) in scene.actions.iter().enumerate().filter(|(_, (at, _))| *at <= scene.until) {
        lines.extend(fault_lines(scene, index));

        // In a scene, a node that is down or frozen never gets the request.
        if let Action::Request(request, node) = action
            && is_up(scene, index, *node)
            && REQUESTS.contains(&request.as_str())
            && let Some(number) = numbers.find(|number| request_of(*seed, *number) == Some(request))
        {
            let at = time_of(scene, index).as_micros();
            lines.push(format!("command {at}us {node} {number}"));
        }
    }

    Some(Plan { machine, text: lines.join("\n") + "\n" })
}

/// The election winners, each with the time at which it started to campaign.
fn election_winners(recording: &Recording) -> Vec<(u64, NodeId)> {
    // The roles of all nodes, in the order of time.
    let mut roles = Vec::new();
    for (id, timeline) in (1..).map(NodeId).zip(&recording.nodes) {
        roles.extend(timeline.views.iter().map(|(at, view)| (*at, id, view.role)));
    }
    roles.sort_unstable();

    let mut winners = Vec::new();
    let mut campaign_starts = BTreeMap::new();
    for (at, id, role) in roles {
        if matches!(role, "pre-candidate" | "candidate") {
            campaign_starts.entry(id).or_insert(at);
        } else if role == "leader" {
            let Some(start) = campaign_starts.remove(&id) else { continue };
            winners.push((start, id));
            campaign_starts.clear();
        }
    }

    winners
}

/// The request that the simulator's Raft cluster makes of a command's number. `None` is a batch of writes.
///
/// This repeats the cluster's `command` in `quorate-subjects`, on which the page must not depend. The test
/// `an_export_has_the_requests_of_its_scene` fails if the two differ.
fn request_of(seed: u64, number: u64) -> Option<&'static str> {
    let mut rng = Rng::new(seed).fork(COMMAND_STREAM).fork(number);
    match rng.below(8) {
        0..4 => Some("write"),
        4 => None,
        _ => Some("read"),
    }
}

/// Whether the node runs at the action with this index.
fn is_up(scene: &Scene, index: usize, node: NodeId) -> bool {
    let mut is_up = true;
    for (_, earlier) in &scene.actions[..index] {
        if *earlier == Action::Restart(node) {
            is_up = true;
        } else if *earlier == Action::Crash(node) || *earlier == Action::Freeze(node) {
            is_up = false;
        }
    }
    is_up
}

/// Returns the schedule's lines for an action that begins a fault. A fault in a schedule has a duration, so the
/// action that ends the fault needs no line.
fn fault_lines(scene: &Scene, index: usize) -> Vec<String> {
    let (_, action) = &scene.actions[index];
    let at = time_of(scene, index).as_micros();

    match action {
        Action::Crash(node) => {
            let duration = fault_duration(scene, index, |later| *later == Action::Restart(*node));
            vec![format!("fault at {at}us: crash {node} down {duration} lose all")]
        }
        Action::Freeze(node) => {
            let duration = fault_duration(scene, index, |later| *later == Action::Restart(*node));
            vec![format!("fault at {at}us: pause {node} for {duration}")]
        }
        Action::Cut(left, right) => {
            let mut lines = Vec::new();
            for a in left {
                for b in right.iter().filter(|b| *b != a) {
                    let duration = fault_duration(scene, index, |later| later.heals(*a, *b));
                    lines.push(format!("fault at {at}us: cut {a} <-> {b} for {duration}"));
                }
            }
            lines
        }
        Action::Request(..) | Action::Restart(_) | Action::Heal(..) | Action::Timeouts(_) => Vec::new(),
    }
}

/// Returns the time from an action until the first later one that ends it, or until the end of the scene.
fn fault_duration(scene: &Scene, index: usize, ends_fault: impl Fn(&Action) -> bool) -> String {
    let ending = (index..scene.actions.len()).find(|later| ends_fault(&scene.actions[*later].1));
    let end = ending.map_or(end_of(scene), |later| time_of(scene, later));
    let duration = end.saturating_sub(time_of(scene, index));
    format!("{}us", duration.as_micros())
}

/// The time of an action in the schedule. Each is a microsecond later than the previous one, so that actions in the
/// same millisecond keep their order.
fn time_of(scene: &Scene, index: usize) -> Duration {
    let (at, _) = scene.actions[index];
    at + Duration::from_micros(index as u64)
}

/// The end of the scene's last millisecond.
fn end_of(scene: &Scene) -> Duration {
    scene.until + Duration::from_millis(1)
}
