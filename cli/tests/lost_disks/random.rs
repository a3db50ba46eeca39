//! Random kills, wipes, replacements, wrong paths and returning directories, under load.
//!
//! `QUORATE_FAULT_ROUNDS` sets the number of rounds, and `SIM_SHIFT` the first seed.
#![expect(clippy::print_stdout, reason = "a failed test shows its faults")]

use std::{env, fs, path::PathBuf};

use quorate_machine::Rng;
use quorate_sim::depth::{is_full, seeds};

use super::{
    load::{Load, check_under_load},
    restart_with_directory, set_aside, start,
};
use crate::common::{Nodes, Process, eventually, output_of};

/// Each kill can leave a write with an unknown outcome, and those make the check of a history expensive.
const ROUNDS_PER_CLUSTER: u64 = 10;

/// The directory with which a node is restarted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Directory {
    Own,
    /// After a lost disk, or with a wrong path.
    Empty,
    /// One that the node has used before a replacement.
    Earlier,
}

/// What happens before a replacement is complete.
#[derive(Clone, Copy, Debug)]
enum Interruption {
    Nothing,
    /// The command and a node are killed.
    Kill,
    /// The command is killed, and the new directory is lost too.
    SecondLoss,
    /// The lost directory returns between the removal and the addition.
    Return,
}

struct Faults<'a> {
    nodes: &'a mut Nodes,
    load: &'a Load,
    rng: Rng,
    /// The directories that have been replaced, with their nodes.
    earlier: Vec<(u16, PathBuf)>,
}

impl Faults<'_> {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[usize::try_from(self.rng.below(choices.len() as u64)).unwrap()]
    }

    fn round(&mut self) {
        let [id, second, third] =
            self.pick(&[[1, 2, 3], [1, 3, 2], [2, 1, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1]]);
        let mut directory =
            self.pick(&[Directory::Own, Directory::Empty, Directory::Earlier, Directory::Earlier]);
        if directory == Directory::Earlier && self.earlier.iter().all(|(owner, _)| *owner != id) {
            directory = Directory::Empty;
        }
        let second_lags = self.pick(&[true, false]);
        println!("node {id} restarts with {directory:?}; node {second} lags: {second_lags}");

        // Only this node and the third one have the latest writes then.
        if second_lags {
            self.nodes.kill(second);
            self.load.wait_for_more_writes();
            self.nodes.kill(third);
        }

        let own = self.restart(id, directory);
        if second_lags {
            self.nodes.restart(second);
            if own.is_some() {
                let read = self.load.read(self.nodes.client(second), self.nodes.client_port(second));
                assert!(read.is_none(), "node {id} has counted for a quorum");
            }
            self.nodes.restart(third);
        }
        self.load.wait_for_more_writes();

        if let Some(own) = own {
            self.repair(id, own);
        }
        self.load.wait_for_writes_on_each(self.nodes);
    }

    /// Returns where the node's own directory is, if it runs with another one.
    fn restart(&mut self, id: u16, directory: Directory) -> Option<PathBuf> {
        self.nodes.kill(id);
        let own = (directory != Directory::Own).then(|| set_aside(self.nodes, id));
        if directory == Directory::Earlier {
            let position = self.earlier.iter().position(|(owner, _)| *owner == id).unwrap();
            fs::rename(self.earlier.remove(position).1, self.nodes.data(id)).unwrap();
        }

        self.nodes.restart(id);
        own
    }

    fn repair(&mut self, id: u16, own: PathBuf) {
        if self.rng.below(3) == 0 {
            println!("  its path is corrected");
            restart_with_directory(self.nodes, id, own);
            return;
        }

        let interruption = self.pick(&[
            Interruption::Nothing,
            Interruption::Kill,
            Interruption::SecondLoss,
            Interruption::Return,
        ]);
        println!("  its disk is replaced; interruption: {interruption:?}");
        self.lose_directory(id);
        match interruption {
            Interruption::Nothing => self.earlier.push((id, own)),
            Interruption::Kill => {
                self.earlier.push((id, own));
                self.begin_replacement(id);
                let killed = self.pick(&[1, 2, 3]);
                self.restart(killed, Directory::Own);
            }
            Interruption::SecondLoss => {
                self.earlier.push((id, own));
                self.begin_replacement(id);
                self.lose_directory(id);
            }
            Interruption::Return => {
                let remove = format!("remove {id}");
                eventually("a removal", || {
                    output_of(self.nodes.member(&remove)).status.success().then_some(())
                });
                restart_with_directory(self.nodes, id, own);
            }
        }
        self.nodes.replace_disk(id);
    }

    fn lose_directory(&mut self, id: u16) {
        let lost = self.restart(id, Directory::Empty);
        self.earlier.extend(lost.map(|lost| (id, lost)));
    }

    /// Kills the command as soon as the leader's membership differs.
    fn begin_replacement(&self, id: u16) {
        let changed_at = || {
            let list = output_of(self.nodes.member("list --json"));
            serde_json::from_slice::<serde_json::Value>(&list.stdout).ok()?["changed_at"].as_u64()
        };
        let before = changed_at();
        let command = Process::start(self.nodes.member(&self.nodes.replace_disk_words(id)));
        eventually("a change", || {
            (changed_at() != before || command.output().contains("error:")).then_some(())
        });
    }
}

#[test]
fn random_faults_of_directories_lose_no_acknowledged_write() {
    let default = if is_full() { 30 } else { 3 };
    let rounds = env::var("QUORATE_FAULT_ROUNDS").map_or(default, |rounds| rounds.parse().unwrap());

    let first_rounds = (0..rounds).step_by(usize::try_from(ROUNDS_PER_CLUSTER).unwrap());
    for (seed, done) in (seeds(1).start..).zip(first_rounds) {
        println!("a new cluster with seed {seed}, after {done} rounds");
        check_under_load(&mut start(), |nodes, load| {
            load.wait_for_writes_on_each(nodes);
            let mut faults = Faults { nodes, load, rng: Rng::new(seed), earlier: Vec::new() };
            for _ in 0..ROUNDS_PER_CLUSTER.min(rounds - done) {
                faults.round();
            }
        });
    }
}
