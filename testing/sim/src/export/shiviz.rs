use alloc::collections::BTreeMap;
use core::fmt::Write as _;

use quorate_machine::NodeId;

use crate::recording::{Done, Fed, Happening, NO_MESSAGE, Recording, Stepped};

/// ShiViz reads the first two lines of a file as the expression for events and the delimiter of executions.
const HEADER: &str = "(?<event>.*)\\n(?<host>\\S*) (?<clock>{.*})\n\n";

/// A vector clock: for each node, how many of its events happened before this one, or are this one.
type Clock = BTreeMap<NodeId, u64>;

impl Recording {
    /// Returns the recording as a log that can be uploaded to
    /// [ShiViz](https://bestchai.bitbucket.io/shiviz/). The first line is the regular expression for events,
    /// and the second, which is empty, is the delimiter between executions.
    ///
    /// Each step and each crash takes two lines: a description, then the node and its vector clock. The
    /// simulator computes the clocks, so the state machines need none. A node's first recorded event has the
    /// number 1. A message that was sent before the recording began creates no causal dependency.
    pub fn shiviz(&self) -> String {
        let mut clocks: BTreeMap<NodeId, Clock> = BTreeMap::new();
        let mut messages: BTreeMap<u64, Clock> = BTreeMap::new();
        let mut log = String::from(HEADER);
        for moment in &self.moments {
            let Some(node) = moment.happening.node() else { continue };
            if !matches!(moment.happening, Happening::Stepped(_) | Happening::Crashed { .. }) {
                continue;
            }

            let clock = clocks.entry(node).or_default();
            *clock.entry(node).or_default() += 1;
            if let Happening::Stepped(step) = &moment.happening {
                propagate_clock(clock, step, &mut messages);
            }

            log.push_str(&one_line(moment.happening.to_string().trim()));
            let _ = write!(log, "\n{node} {{");
            for (nth, (node, events)) in clock.iter().enumerate() {
                let comma = if nth == 0 { "" } else { ", " };
                let _ = write!(log, "{comma}\"{node}\": {events}");
            }
            log.push_str("}\n");
        }

        log
    }
}

/// Merges the sender's clock into the node's, and stores the clock for the receivers of its messages.
fn propagate_clock(clock: &mut Clock, step: &Stepped, messages: &mut BTreeMap<u64, Clock>) {
    if let Fed::Received { letter: message_number, .. } = &step.fed {
        for (node, events) in messages.get(message_number).into_iter().flatten() {
            let known = clock.entry(*node).or_default();
            *known = (*known).max(*events);
        }
    }
    for done in &step.done {
        let Done::Sent { letter: message_number, .. } = done else { continue };
        if *message_number != NO_MESSAGE {
            messages.insert(*message_number, clock.clone());
        }
    }
}

/// Removes all characters that end a line in some language.
fn one_line(text: &str) -> String {
    text.replace(|char: char| char.is_control() || matches!(char, '\u{2028}' | '\u{2029}'), " ")
}
