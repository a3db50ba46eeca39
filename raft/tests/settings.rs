//! Configurations and ids from text.

use std::time::Duration;

use quorate_raft::{Command, Config, Index, NodeId, Term, Voters};

use crate::node::{A, cluster, rejection};

#[test]
fn a_file_needs_only_the_settings_that_differ() {
    let text = r#"{"id": 2, "voters": {"incoming": [1, 2, 3]}, "heartbeat": {"secs": 0, "nanos": 20000000}}"#;
    let defaults = Config::new(NodeId(2), Voters::majority([1, 2, 3].map(NodeId)).unwrap());
    let config = Config { heartbeat: Duration::from_millis(20), ..defaults };
    assert_eq!(serde_json::from_str::<Config>(text).unwrap(), config);
    assert_eq!(postcard::from_bytes::<Config>(&postcard::to_vec(&config).unwrap()).unwrap(), config);

    let error = |text: &str| serde_json::from_str::<Config>(text).unwrap_err().to_string();
    assert!(error(&text.replace("heartbeat", "heartbeet")).starts_with("unknown field `heartbeet`"));
    assert!(error(&text.replace(r#""id": 2,"#, "")).starts_with("missing field `id`"));
}

#[test]
fn terms_and_indices_parse_as_they_are_displayed() {
    assert_eq!((Term(7).to_string().parse(), Index(9).to_string().parse()), (Ok(Term(7)), Ok(Index(9))));
    assert!("-1".parse::<Index>().is_err());
}

#[test]
fn a_size_error_names_the_setting_to_raise() {
    let mut lab = cluster(|builder| builder);
    let refusal = rejection(&mut lab, A, &Command::Propose(vec![0; 2 << 20].into()));
    assert!(refusal.to_string().contains("proposal_bytes_max for a proposal"), "{refusal}");
}
