//! A minimal linearizability checker for one register: the search of J. Wing and C. Gong, *Testing and
//! Verifying Concurrent Objects*, with the memoization of G. Lowe, *Testing for Linearizability*. Run it:
//! `cargo run -p quorate-consistency --example wing_gong`.
//!
//! The crate's `linear` module does the same for any object, faster and with a budget, and explains its
//! verdict. `weak` and `txn` check weaker models and transactions.
#![allow(clippy::print_stdout, missing_docs, reason = "it answers a question, with the names of the papers")]

use std::collections::BTreeSet;

/// An operation with the times of its call and its return. One that has not returned may have taken effect or
/// not.
#[derive(Clone, Copy, Debug)]
pub struct Operation {
    pub called: u64,
    pub returned: Option<u64>,
    pub action: Action,
}

#[derive(Clone, Copy, Debug)]
pub enum Action {
    Write(u64),
    /// A read with its result. Leave out reads that did not return, since they constrain nothing.
    Read(u64),
}

/// Whether all operations can take effect one after the other, each between its call and its return. The
/// register begins with 0.
pub fn is_linearizable(history: &[Operation]) -> bool {
    // The linearized operations and the resulting value. Their order does not matter, so each such pair is
    // tried only once (Lowe).
    let mut seen = BTreeSet::new();
    let mut stack = vec![(vec![false; history.len()], 0)];
    while let Some((done, value)) = stack.pop() {
        if !seen.insert((done.clone(), value)) {
            continue;
        }

        let remaining: Vec<usize> = (0..history.len()).filter(|&index| !done[index]).collect();
        let Some(first_return) = remaining.iter().filter_map(|&index| history[index].returned).min() else {
            // Operations that have not returned need not take effect.
            return true;
        };

        for index in remaining {
            // The next operation must have been called before any remaining one returned (Wing and Gong).
            let operation = history[index];
            if operation.called >= first_return {
                continue;
            }
            let next = match operation.action {
                Action::Write(new) => new,
                Action::Read(result) if result == value => value,
                Action::Read(_) => continue,
            };

            let mut done = done.clone();
            done[index] = true;
            stack.push((done, next));
        }
    }
    false
}

fn main() {
    println!("The register is 0. While one client writes 1, another one reads twice.");
    for (first, second) in [(0, 0), (0, 1), (1, 0), (1, 1)] {
        let history = [
            Operation { called: 1, returned: Some(6), action: Action::Write(1) },
            Operation { called: 2, returned: Some(3), action: Action::Read(first) },
            Operation { called: 4, returned: Some(5), action: Action::Read(second) },
        ];
        let verdict = if is_linearizable(&history) { "linearizable" } else { "wrong" };
        println!("It reads {first} and then {second}: that is {verdict}.");
    }
}
