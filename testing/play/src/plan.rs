//! Converts a scene to a fault schedule for `quorate sim`, which has its own network, disks and timers.

use std::{collections::BTreeMap, time::Duration};

use quorate_machine::NodeId;
use serde::Serialize;

use crate::{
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

/// Returns a schedule with the same actions, which favors the same election winners, or `None` if the
/// simulator does not support the protocol.
pub(crate) fn export(name: &str, scene: &Scene, recording: &Recording) -> Option<Plan> {
    let machine = MACHINES.iter().find(|machine| **machine == name)?;
    let Scene { seed, nodes, until, .. } = scene;
    let mut lines = vec![format!("quorate plan 2\nseed {seed}\nnodes {nodes}\nsafety {}", millis(*until))];

    // The node whose clock jumps ahead is the first one to ask for votes.
    for (at, id) in election_winners(recording) {
        lines.push(format!("fault at {at}us: jump {id} by {CLOCK_JUMP}"));
    }
    for index in 0..scene.actions.len() {
        lines.extend(action_lines(scene, index));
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

/// Returns the schedule's lines for one action. A fault in a schedule has a duration, so the action that ends
/// the fault needs no line.
fn action_lines(scene: &Scene, index: usize) -> Vec<String> {
    let (start, action) = &scene.actions[index];
    let at = millis(*start);

    match action {
        Action::Request(_, node) => vec![format!("command {at} {node} {index}")],
        Action::Crash(node) => {
            let duration = fault_duration(scene, index, |later| *later == Action::Restart(*node));
            vec![format!("fault at {at}: crash {node} down {duration} lose all")]
        }
        Action::Freeze(node) => {
            let duration = fault_duration(scene, index, |later| *later == Action::Restart(*node));
            vec![format!("fault at {at}: pause {node} for {duration}")]
        }
        Action::Cut(left, right) => {
            let mut lines = Vec::new();
            for a in left {
                for b in right.iter().filter(|b| *b != a) {
                    let duration = fault_duration(scene, index, |later| later.heals(*a, *b));
                    lines.push(format!("fault at {at}: cut {a} <-> {b} for {duration}"));
                }
            }
            lines
        }
        Action::Restart(_) | Action::Heal(..) | Action::Timeouts(_) => Vec::new(),
    }
}

/// Returns the time from an action until the first later one that ends it, or until the end of the scene.
fn fault_duration(scene: &Scene, index: usize, ends_fault: impl Fn(&Action) -> bool) -> String {
    let (start, _) = scene.actions[index];
    let ending = scene.actions[index..].iter().find(|(_, later)| ends_fault(later));
    let end = ending.map_or(scene.until, |(at, _)| *at);
    millis(end.saturating_sub(start))
}

fn millis(time: Duration) -> String {
    format!("{}ms", time.as_millis())
}
