//! Under writes, nodes of `discovery` are killed, wiped and replaced, and start from wrong and from replaced directories.

use std::collections::{BTreeMap, VecDeque};
use std::{fs, path::Path, path::PathBuf, process::Stdio, time::Duration};

use quorate_machine::Rng;
use quorate_sim::harness::{Cluster, Process, eventually, pick};

use super::{Settings, command_in, expect, wait_for_voters, with_voters};

const IDS: [usize; 3] = [1, 2, 3];
/// How many writes wait in the input of each node.
const PENDING_MAX: usize = 3;
const POLL_TIMEOUT: Duration = Duration::from_millis(15);

struct Churn {
    cluster: Cluster<Settings>,
    rng: Rng,
    last_key: u64,
    /// The keys of each node's writes that have no response yet.
    pending: BTreeMap<usize, VecDeque<u64>>,
    acknowledged: Vec<u64>,
    /// The directories that each node had before its replacements.
    replaced: BTreeMap<usize, Vec<PathBuf>>,
    /// The node that must be replaced, if there is one.
    wiped: Option<usize>,
    /// The directory from which each node runs.
    paths: BTreeMap<usize, PathBuf>,
}

pub(crate) fn no_acknowledged_write_is_lost(rounds: u32) {
    let mut churn = Churn {
        cluster: with_voters(&IDS),
        rng: Rng::new(rounds.into()),
        last_key: 0,
        pending: BTreeMap::new(),
        acknowledged: Vec::new(),
        replaced: BTreeMap::new(),
        wiped: None,
        paths: BTreeMap::new(),
    };
    for id in IDS {
        churn.paths.insert(id, churn.cluster.path(id));
    }

    for round in 0..rounds {
        let checked = churn.acknowledged.len();
        churn.write_until_acknowledged();

        // The first round leaves a replaced directory for the others.
        if round == 0 || churn.rng.below(3) == 0 {
            churn.wipe(round);
        }
        for _ in 0..4 {
            churn.disturb();
            churn.write_for_a_while();
        }

        churn.repair();
        churn.check(checked);
        println!("round {round}: {} writes are acknowledged", churn.acknowledged.len());
    }
    churn.check(0);
}

impl Churn {
    /// The directory only seems lost, so that it can return later.
    fn wipe(&mut self, round: u32) {
        let id = pick(&mut self.rng, &IDS);
        println!("node {id} is wiped");
        self.kill(id);

        let aside = self.cluster.directory().join(format!("{id}-before-{round}"));
        fs::rename(self.cluster.path(id), &aside).unwrap();
        self.replaced.entry(id).or_default().push(aside);
        self.wiped = Some(id);
    }

    /// Any number of nodes may be down, or run from a directory that is not theirs.
    fn disturb(&mut self) {
        let id = pick(&mut self.rng, &IDS);
        let replaced = self.replaced.get(&id).cloned().unwrap_or_default();
        // The last directory of a wiped node is still the valid one.
        let outdated = replaced.len() - usize::from(self.wiped == Some(id));

        match self.rng.below(5) {
            0 => {
                println!("node {id} is killed");
                self.kill(id);
            }
            1 => self.restart(id, &self.cluster.directory().join(format!("{id}-wrong"))),
            2 if outdated > 0 => {
                let index = usize::try_from(self.rng.below(outdated as u64)).unwrap();
                self.restart(id, &replaced[index]);
            }
            _ => self.restart(id, &self.cluster.path(id)),
        }
    }

    /// Corrects all paths, and replaces the wiped node while another one restarts.
    fn repair(&mut self) {
        for id in IDS {
            let own = self.cluster.path(id);
            if self.paths.get(&id) != Some(&own) {
                self.restart(id, &own);
            }
        }
        self.write_until_acknowledged();

        if let Some(wiped) = self.wiped.take() {
            let contact = wiped % IDS.len() + 1;
            println!("node {wiped} is replaced");
            self.await_responses(contact);
            expect(&self.cluster[contact], &format!("replace {wiped}"), "ok");

            let victim = pick(&mut self.rng, &IDS);
            self.write();
            self.restart(victim, &self.cluster.path(victim));
            self.write_until_acknowledged();
        }

        self.write();
        for id in IDS {
            self.await_responses(id);
        }
        wait_for_voters(&self.cluster, &IDS);
    }

    fn check(&mut self, first: usize) {
        let id = pick(&mut self.rng, &IDS);
        for key in &self.acknowledged[first..] {
            expect(&self.cluster[id], &format!("get {key}"), r#""written""#);
        }
    }

    fn kill(&mut self, id: usize) {
        let Some(node) = self.cluster.nodes.get_mut(&id) else { return };
        node.kill();
        self.take_responses(id, Duration::from_secs(1));

        self.cluster.kill(id);
        self.pending.remove(&id);
        self.paths.remove(&id);
    }

    /// A node with an empty directory prints nothing while its seeds are down, so this does not wait.
    fn restart(&mut self, id: usize, path: &Path) {
        println!("node {id} starts from {}", path.file_name().unwrap().display());
        self.kill(id);

        let node = Process::interactive(command_in(&self.cluster, id, path).stderr(Stdio::piped()));
        self.cluster.nodes.insert(id, node);
        self.paths.insert(id, path.to_owned());
    }

    /// After quick restarts, gossip can take a dead predecessor for a second process. The node then exits, and is started again.
    fn supervise(&mut self, id: usize) {
        if self.cluster[id].output().contains("has the same id") {
            self.restart(id, &self.paths[&id].clone());
        }
    }

    /// Writes to all nodes, whatever their directories are.
    fn write(&mut self) {
        let running: Vec<usize> = self.cluster.nodes.keys().copied().collect();
        for id in running {
            self.take_responses(id, POLL_TIMEOUT);
            self.supervise(id);

            let pending = self.pending.entry(id).or_default();
            while pending.len() < PENDING_MAX {
                self.last_key += 1;
                let is_sent = self.cluster[id].try_send(format!("put {} written", self.last_key)).is_ok();
                if !is_sent {
                    break;
                }
                pending.push_back(self.last_key);
            }
        }
    }

    /// Some of these periods are long enough for an election.
    fn write_for_a_while(&mut self) {
        let polls_max = pick(&mut self.rng, &[3, 10, 80]);
        for _ in 0..=self.rng.below(polls_max) {
            self.write();
        }
    }

    fn write_until_acknowledged(&mut self) {
        let first = self.last_key + 1;
        eventually("an acknowledged write", || {
            self.write();
            self.acknowledged.last().is_some_and(|key| *key >= first).then_some(())
        });
    }

    /// Afterwards, the node's next line is the response to the next command.
    fn await_responses(&mut self, id: usize) {
        eventually("the responses to all writes", || {
            self.take_responses(id, POLL_TIMEOUT);
            self.supervise(id);
            self.pending.get(&id).is_none_or(VecDeque::is_empty).then_some(())
        });
    }

    fn take_responses(&mut self, id: usize, timeout: Duration) {
        while let Some(line) = self.cluster[id].line_within(timeout) {
            if line.contains("runs in the cluster") {
                continue;
            }

            let key = self.pending.get_mut(&id).and_then(VecDeque::pop_front).unwrap();
            if line == "ok" {
                self.acknowledged.push(key);
            }
        }
    }
}
