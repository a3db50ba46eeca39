//! Converts a scene to a fault schedule for `quorate sim`, which has its own network, disks and timers.

use std::{collections::BTreeMap, time::Duration};

use quorate_machine::NodeId;
use serde::Serialize;

use crate::{
    film::Film,
    scene::{Action, Scene},
};

/// A file for `quorate sim MACHINE --plan FILE`.
#[derive(Debug, Serialize)]
pub(crate) struct Plan {
    machine: &'static str,
    text: String,
}

/// The protocols that the simulator knows, by the name that both use.
const MACHINES: &[&str] = &["raft"];
/// Longer than any election timeout in the simulator.
const PATIENCE: &str = "700ms";

/// Returns a schedule with the same actions, which favors the same election winners, or `None` if the
/// simulator does not support the protocol.
pub(crate) fn plan(name: &str, scene: &Scene, film: &Film) -> Option<Plan> {
    let machine = MACHINES.iter().find(|machine| **machine == name)?;
    let Scene { seed, nodes, until, .. } = scene;
    let head = format!("quorate plan 2\nseed {seed}\nnodes {nodes}\nsafety {}", millis(*until));
    // The node whose clock jumps ahead is the first one to ask for votes.
    let campaigns = won(film).into_iter().map(|(at, id)| format!("fault at {at}us: jump {id} by {PATIENCE}"));
    let actions = (0..scene.actions.len()).flat_map(|nth| lines(scene, nth));
    let text = std::iter::once(head).chain(campaigns).chain(actions).map(|line| line + "\n").collect();
    Some(Plan { machine, text })
}

/// The election winners, each with the time at which it started to campaign.
fn won(film: &Film) -> Vec<(u64, NodeId)> {
    let looks = (1..).map(NodeId).zip(&film.nodes);
    let mut roles: Vec<_> = looks
        .flat_map(|(id, track)| track.looks.iter().map(move |(at, look)| (*at, id, look.role)))
        .collect();
    roles.sort_unstable();
    let (mut won, mut asked) = (Vec::new(), BTreeMap::new());
    for (at, id, role) in roles {
        if matches!(role, "pre-candidate" | "candidate") {
            asked.entry(id).or_insert(at);
        } else if let Some(first) = asked.get(&id).copied().filter(|_| role == "leader") {
            won.push((first, id));
            asked.clear();
        }
    }
    won
}

/// The schedule's lines for the nth action. In a schedule, each fault has a duration.
fn lines(scene: &Scene, nth: usize) -> Vec<String> {
    let (begin, action) = &scene.actions[nth];
    let until = |ends: &dyn Fn(&Action) -> bool| {
        let end =
            scene.actions[nth..].iter().find(|(_, later)| ends(later)).map_or(scene.until, |(at, _)| *at);
        millis(end.saturating_sub(*begin))
    };
    let until_restart = |node| until(&|later| *later == Action::Restart(node));
    let at = millis(*begin);
    match action {
        Action::Call(_, node) => vec![format!("command {at} {node} {nth}")],
        Action::Crash(node) => {
            vec![format!("fault at {at}: crash {node} down {} lose all", until_restart(*node))]
        }
        Action::Freeze(node) => vec![format!("fault at {at}: pause {node} for {}", until_restart(*node))],
        Action::Cut(one, other) => {
            let links = one.iter().flat_map(|a| other.iter().map(|b| (*a, *b))).filter(|(a, b)| a != b);
            let cut =
                |(a, b)| format!("fault at {at}: cut {a} <-> {b} for {}", until(&|later| later.heals(a, b)));
            links.map(cut).collect()
        }
        Action::Restart(_) | Action::Heal(..) => Vec::new(),
    }
}

fn millis(time: Duration) -> String {
    format!("{}ms", time.as_millis())
}
