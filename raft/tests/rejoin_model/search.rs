//! A breadth-first search of all states of a model.

use std::{
    collections::{BTreeSet, VecDeque},
    hash::{DefaultHasher, Hash, Hasher},
};

use super::{
    model::{Model, Step},
    state::{NODES_MAX, State, Vote},
};

/// A step of a node, and the position of the edge before it.
struct Edge {
    id: usize,
    step: Step,
    previous: Option<usize>,
}

/// Returns the number of states, or a shortest run to a violation.
pub(super) fn search(model: &Model) -> Result<usize, String> {
    let ids: BTreeSet<_> = model.voters.iter().chain(model.next_voters).collect();
    let mut seen = BTreeSet::from([fingerprint(model, &model.start())]);
    let mut edges = Vec::new();
    let mut queue = VecDeque::from([(model.start(), None)]);

    while let Some((state, previous)) = queue.pop_front() {
        for &&id in &ids {
            for step in model.steps(&state, id) {
                let edge = Edge { id, step, previous };
                match model.take(&state, id, step) {
                    Ok(next) if next != state && seen.insert(fingerprint(model, &next)) => {
                        queue.push_back((next, Some(edges.len())));
                        edges.push(edge);
                    }
                    Ok(_) => {}
                    Err(violation) => return Err(format!("{violation}:{}", run(&edges, &edge))),
                }
            }
        }
    }
    Ok(seen.len())
}

fn run(edges: &[Edge], last: &Edge) -> String {
    let before = last.previous.map(|at| run(edges, &edges[at])).unwrap_or_default();
    format!("{before}\n  node {}: {:?}", last.id, last.step)
}

/// A hash that is the same for most states that differ only in the names of interchangeable nodes.
fn fingerprint(model: &Model, state: &State) -> u64 {
    let nodes: [u64; NODES_MAX] = std::array::from_fn(|id| {
        let groups = [model.voters, model.next_voters, model.candidates, model.losers];
        hash(&(groups.map(|ids| ids.contains(&id)), state.nodes[id]))
    });

    // Sort the nodes by their states and votes, and name them by their positions.
    let mut keys = nodes;
    for vote in &state.votes {
        let key = hash(&(nodes[vote.voter], nodes[vote.candidate], vote.term, vote.is_in_flight));
        keys[vote.voter] = keys[vote.voter].wrapping_add(key);
        keys[vote.candidate] = keys[vote.candidate].wrapping_sub(key);
    }
    let mut order: [usize; NODES_MAX] = std::array::from_fn(|id| id);
    order.sort_by_key(|id| keys[*id]);

    let name = |id| order.iter().position(|other| *other == id).expect("a node");
    let rename = |vote: &Vote| Vote { voter: name(vote.voter), candidate: name(vote.candidate), ..*vote };
    let votes: BTreeSet<_> = state.votes.iter().map(rename).collect();
    hash(&(order.map(|id| nodes[id]), votes, state.history))
}

fn hash(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
