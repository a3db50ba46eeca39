//! A candidate whose disk has not acknowledged its vote, and a leader whose disk stalls.

use core::time::Duration;

use quorate_machine::{Lab, NodeId};
use quorate_quorum::Voters;
use quorate_raft::{Body, Command, Config, Event, RaftNode, Role, Term};
use quorate_subjects::raft::{founded_image, started_lab};

use crate::node::message;

const IDS: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

fn config(id: NodeId) -> Config {
    Config::new(id, Voters::majority(IDS).expect("distinct ids"))
}

/// Lets the nodes work until one of them has this role.
fn reach(lab: &mut Lab<RaftNode>, role: Role) -> NodeId {
    loop {
        let (id, event) = lab.next_event(Duration::from_secs(10)).expect("a node with this role");
        if matches!(event, Event::Role { role: new, .. } if new == role) {
            return id;
        }
    }
}

#[test]
fn a_leader_whose_disk_stops_answering_steps_down() {
    let disk_timeout = Duration::from_millis(400);
    let mut lab = started_lab(0, &IDS, |id| Config { disk_timeout, ..config(id) }.into());
    let leader = reach(&mut lab, Role::Leader);
    lab.run(Duration::from_secs(1));
    while lab.next_event(Duration::ZERO).is_some() {}

    // Both followers keep responding, so the leader has a quorum, but its disk stalls.
    lab.delay_disk(leader, Duration::MAX);
    lab.submit(leader, Command::Propose("x".into()));
    let begun = lab.now();
    assert_eq!(reach(&mut lab, Role::Follower), leader);
    let duration = lab.now().since(begun);
    assert!(disk_timeout <= duration && duration < Duration::from_secs(1), "{duration:?}");
    let status = lab.node(leader).expect("it runs").status();
    assert_eq!((status.counters.abdications, status.term), (1, Term(1)));
}

/// The candidate has not asked for these votes yet. If it counted them, it could lead a term that it forgets
/// after a crash.
#[test]
fn a_candidate_is_not_elected_before_its_own_vote_is_durable() {
    let mut lab = started_lab(0, &IDS, |id| config(id).into());
    let [own, others @ ..] = IDS;
    for id in others {
        lab.pause(id);
    }
    lab.delay_disk(own, Duration::MAX);
    reach(&mut lab, Role::PreCandidate);
    let status = |lab: &Lab<RaftNode>| lab.node(own).expect("it runs").status();
    let campaign = status(&lab).term.next();
    let body = Body::PreVoted { campaign, granted: true };
    lab.send(others[0], own, message(&lab, others[0], own, Term(0), body));
    lab.run(Duration::ZERO);
    assert_eq!(status(&lab).role, Role::Candidate);

    let voted = |lab: &Lab<RaftNode>, from| message(lab, from, own, campaign, Body::Voted { granted: true });
    for from in others {
        lab.send(from, own, voted(&lab, from));
    }
    lab.run(Duration::ZERO);
    assert_eq!((status(&lab).role, status(&lab).counters.nonsense), (Role::Candidate, 2));

    lab.delay_disk(own, Duration::ZERO);
    lab.run(Duration::ZERO);
    lab.send(others[0], own, voted(&lab, others[0]));
    lab.run(Duration::ZERO);
    assert_eq!(status(&lab).role, Role::Leader);
}

/// A sync outlasts its election timeout.
#[test]
pub(crate) fn the_only_voter_leads_its_first_term() {
    let mut lab = Lab::<RaftNode>::new();
    let own = IDS[0];
    let config = Config::new(own, Voters::majority([own]).expect("one id"));
    let sync = config.election_timeout * 3;
    lab.replace_disk(own, founded_image(own, 1));
    lab.start(own, config.into()).expect("a valid configuration");
    lab.delay_disk(own, sync);
    lab.run(Duration::from_secs(3));
    let status = lab.node(own).expect("it runs").status();
    assert_eq!(status.role, Role::Leader);
    assert_eq!(status.term, Term(1));
}
