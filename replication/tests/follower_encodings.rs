//! What 0.2.0 has stored or sends is still read, and it can read the messages of its own logs.

use std::fmt::Debug;

use quorate_replication::follower::{Change, Epochs, Follower, Leader, LogId, Place, Question};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use crate::follower::empty;

/// The byte after the value shows that decoding stops at its end, as inside a larger message.
fn assert_encodings<T: Serialize + DeserializeOwned + PartialEq + Debug>(
    value: &T,
    bytes: &[u8],
    json: &Value,
) {
    assert_eq!(postcard::to_vec(value).expect("an encoding"), bytes);
    let (decoded, next): (T, u8) = postcard::from_bytes(&[bytes, &[99]].concat()).expect("valid postcard");
    assert_eq!((&decoded, next), (value, 99));

    assert_eq!(&json!(value), json);
    assert_eq!(&serde_json::from_value::<T>(json.clone()).expect("valid JSON"), value);
}

fn place(epoch: u64, index: u64) -> Value {
    json!({ "epoch": epoch, "index": index })
}

fn log_of_three(log: LogId) -> Epochs {
    let mut epochs = Epochs::new(log);
    epochs.append(1, 3);
    epochs
}

#[test]
fn a_log_without_an_id_keeps_its_encodings() {
    let epochs = log_of_three(LogId::LEGACY);
    assert_encodings(&epochs, &[1, 1, 3], &json!({ "ends": [place(1, 3)] }));

    let mut leader = Leader::new(2, epochs.clone()).unwrap();
    leader.append(1);
    let question = Follower::new(epochs).ask();
    assert_encodings(&question, &[1, 1, 3], &json!({ "epoch": 1, "last": place(1, 3) }));

    let answer = leader.answer(question, 9, Some).unwrap();
    let json = json!({ "epoch": 2, "end": 4, "asked": place(1, 3), "reply": { "Append": [[2, 4]] } });
    assert_encodings(&answer, &[2, 4, 1, 3, 0, 1, 2, 4], &json);

    let cut = leader.answer(Question { last: Place { epoch: 1, index: 5 }, ..question }, 9, Some).unwrap();
    let json =
        json!({ "epoch": 2, "end": 4, "asked": place(1, 5), "reply": { "Cut": { "end": place(1, 3) } } });
    assert_encodings(&cut, &[2, 4, 1, 5, 1, 1, 3], &json);
}

#[test]
fn a_new_follower_continues_a_log_without_an_id() {
    let leader = Leader::new(2, log_of_three(LogId::LEGACY)).unwrap();
    let mut follower = Follower::new(empty(7));
    assert_encodings(&follower.ask(), &[0, 0, 0], &json!({ "epoch": 0, "last": place(0, 0) }));

    let answer = leader.answer(follower.ask(), 9, Some).unwrap();
    assert_eq!(follower.receive(answer), Ok(Change::Append(vec![1, 2, 3])));
    assert_eq!(follower.epochs(), &log_of_three(LogId::LEGACY));
}

#[test]
fn a_new_log_has_its_id_in_each_encoding() {
    let epochs = log_of_three(empty(7).log());
    assert_encodings(&epochs, &[2, 7, 0, 1, 3], &json!({ "ends": [place(7, 0), place(1, 3)] }));

    let leader = Leader::new(2, epochs.clone()).unwrap();
    let question = Follower::new(epochs).ask();
    let json = json!({ "epoch": 1, "last": place(7, 0), "last_in_log": place(1, 3) });
    assert_encodings(&question, &[1, 7, 0, 1, 1, 3], &json);

    let answer = leader.answer(question, 9, Some).unwrap();
    let reply = json!({ "AppendToLog": { "log": 7, "entries": [] } });
    let json = json!({ "epoch": 2, "end": 3, "asked": place(1, 3), "reply": reply });
    assert_encodings(&answer, &[2, 3, 1, 3, 2, 7, 0], &json);

    let cut = leader.answer(Question { last: Place { epoch: 1, index: 5 }, ..question }, 9, Some).unwrap();
    let reply = json!({ "CutLog": { "log": 7, "end": place(1, 3) } });
    let json = json!({ "epoch": 2, "end": 3, "asked": place(1, 5), "reply": reply });
    assert_encodings(&cut, &[2, 3, 1, 5, 3, 7, 1, 3], &json);
}
