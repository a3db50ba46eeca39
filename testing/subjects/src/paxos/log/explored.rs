//! What must hold in every interleaving of a small cluster.

#[path = "../../cluster/explored.rs"]
mod common;

use quorate_paxos::log::{Event, Role};
use quorate_sim::{
    Step,
    explore::{Breach, Explored, View},
};

use self::common::{Seen, quorum_of_disks};
use super::{Cluster, cluster::events};

impl Explored for Cluster {
    type Ghost = Seen;

    fn check(&self, view: &View<'_, Self>, step: &Step<'_, Self>, seen: &mut Seen) -> Result<(), Breach> {
        for event in events(step) {
            let Event::Role { role: Role::Leader, ballot, .. } = event else { continue };
            if !quorum_of_disks(view, |image| image.promised >= *ballot) {
                let why = format!("{} leads {ballot} without the promises of a quorum", step.node);
                return Err(Breach::new("leaders have promises", why));
            }
        }
        common::check(view, step, seen)
    }
}
