//! Checks that an engine stores what is written. The measured writes all have the same value, so counting them
//! cannot show that.

use crate::{Problem, protocol::Load};

const KEYS: u32 = 10;

/// The nodes of an engine.
pub(crate) trait Entrant {
    /// Runs the load, and waits until all nodes have applied it.
    fn run(&mut self, load: Load) -> Result<(), Problem>;
    /// The value that each node has for this key.
    fn values(&mut self, key: u64) -> Result<Vec<Option<String>>, Problem>;
}

/// Writes some keys, and overwrites them with longer values. Fails unless every node has the new values each
/// time.
pub(crate) fn read_back(entrant: &mut impl Entrant) -> Result<(), Problem> {
    for value_bytes in [1, 2] {
        let load = Load { callers: 1, writes: KEYS, keys: KEYS, value_bytes };
        entrant.run(load)?;

        let expected = load.value();
        for key in 0..KEYS {
            let values = entrant.values(key.into())?;
            if values.iter().any(|value| value.as_ref() != Some(&expected)) {
                return Err(format!("the nodes have {values:?} for key {key}, instead of {expected}").into());
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::{Entrant, Load, Problem, read_back};

    #[derive(Clone, Copy, PartialEq, Eq)]
    enum Defect {
        None,
        IgnoresOverwrites,
        DoesNotReplicate,
    }

    /// A leader and a follower.
    struct TwoMaps {
        defect: Defect,
        leader: BTreeMap<u64, String>,
    }

    impl Entrant for TwoMaps {
        fn run(&mut self, load: Load) -> Result<(), Problem> {
            if self.defect == Defect::IgnoresOverwrites && !self.leader.is_empty() {
                return Ok(());
            }

            for number in 0..load.writes {
                self.leader.insert(load.key(number), load.value());
            }
            Ok(())
        }

        fn values(&mut self, key: u64) -> Result<Vec<Option<String>>, Problem> {
            let on_leader = self.leader.get(&key).cloned();
            let on_follower = if self.defect == Defect::DoesNotReplicate { None } else { on_leader.clone() };
            Ok(vec![on_leader, on_follower])
        }
    }

    fn check(defect: Defect) -> Result<(), String> {
        read_back(&mut TwoMaps { defect, leader: BTreeMap::new() }).map_err(|problem| problem.to_string())
    }

    #[test]
    fn a_correct_engine_passes() {
        assert_eq!(check(Defect::None), Ok(()));
    }

    #[test]
    fn an_engine_that_ignores_overwrites_is_rejected() {
        let error = check(Defect::IgnoresOverwrites).unwrap_err();
        assert_eq!(error, r#"the nodes have [Some("v"), Some("v")] for key 0, instead of vv"#);
    }

    #[test]
    fn an_engine_that_does_not_replicate_is_rejected() {
        let error = check(Defect::DoesNotReplicate).unwrap_err();
        assert_eq!(error, r#"the nodes have [Some("v"), None] for key 0, instead of v"#);
    }
}
