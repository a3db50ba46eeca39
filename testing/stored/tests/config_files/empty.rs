//! An empty value, as a template leaves it, is an error.

use std::{fmt::Debug, time::Duration};

use quorate_hashring::{Node, Nodes, Rule, SlotSpec, plan::MoveLimits, range::LoadLimits};
use quorate_machine::NodeId;
use quorate_paxos::{log, registers};
use quorate_quorum::Voters;
use quorate_txn::{commit, saga, three_phase};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use super::{every_type::tables, loaders::Loader};

/// Empties each value of the file in turn. `more_tables` are the JSON pointers of the tables inside lists.
pub(super) fn assert_empty_values_are_errors<T: DeserializeOwned + Debug>(
    file: &Value,
    more_tables: &[&str],
) {
    for pointer in tables(file, "").iter().map(String::as_str).chain(more_tables.iter().copied()) {
        for name in file.pointer(pointer).unwrap().as_object().unwrap().keys() {
            let mut template = file.clone();
            template.pointer_mut(pointer).unwrap()[name] = json!("EMPTY");
            let yaml = yaml_serde::to_string(&template).unwrap();
            for empty in ["", "~", "null", "''"] {
                let result = yaml_serde::from_str::<T>(&yaml.replace("EMPTY", empty));
                let Err(error) = result else { panic!("{pointer}/{name} may be {empty:?}") };
                assert!(error.to_string().contains(name), "{pointer}/{name} is {empty:?}: {error}");
            }

            template.pointer_mut(pointer).unwrap()[name] = json!("");
            assert!(Loader::Toml.load::<T>(&template).is_err(), "{pointer}/{name} may be empty in TOML");
        }
    }
}

#[test]
fn no_setting_of_raft_paxos_or_transactions_may_be_empty() {
    fn check<T: Serialize + DeserializeOwned + Debug>(config: &T) {
        assert_empty_values_are_errors::<T>(&json!(config), &[]);
    }

    let id = NodeId(1);
    let voters = Voters::majority([id]).unwrap();
    check(&quorate_raft::Config::new(id, voters.clone()));
    check(&log::Config::new(id, voters.clone()));
    check(&registers::Config::new(id, voters));
    check(&commit::Config::new(id));
    check(&saga::Config::new(id, Vec::new()));
    check(&saga::replicated::Settings::default());
    check(&three_phase::Config { id, nodes: vec![id], timeout: Duration::from_secs(1) });
}

#[test]
fn no_setting_of_hashring_may_be_empty() {
    assert_empty_values_are_errors::<Node>(&json!(Node::new("a")), &[]);
    assert_empty_values_are_errors::<Rule>(&json!(Rule::copies(3)), &[]);
    assert_empty_values_are_errors::<SlotSpec>(
        &json!({ "count": 8, "copies": 3, "apart": 0, "tags": true }),
        &[],
    );
    assert_empty_values_are_errors::<MoveLimits>(&json!({ "per_source": 2, "in_all": 9 }), &[]);
    assert_empty_values_are_errors::<LoadLimits>(&json!(LoadLimits::default()), &[]);

    for empty in ["", "~", "null"] {
        assert!(yaml_serde::from_str::<Node>(&format!("name: a\npath:\n- {empty}")).is_err(), "{empty:?}");
    }
    assert!(yaml_serde::from_str::<Vec<Nodes>>("-").is_err());
    assert!(yaml_serde::from_str::<Vec<SlotSpec>>("-").is_err());
    assert!(yaml_serde::from_str::<Vec<MoveLimits>>("-").is_err());
    assert!(yaml_serde::from_str::<Vec<LoadLimits>>("-").is_err());
}

#[test]
fn a_table_without_required_settings_may_not_be_empty() {
    assert!(yaml_serde::from_str::<Vec<saga::replicated::Settings>>("-").is_err());
    assert!(yaml_serde::from_str::<Vec<quorate_host::Limits>>("-").is_err());
}
