//! A snapshot with a version, written by `runtime/service/examples/seats`.

use std::path::Path;

use quorate_service::{Config, Node, Request, Response, Sessions};

use crate::{
    hall::{Command, Hall, Reply},
    running::{addresses, copy, soon},
};

fn start(data: &Path) -> Node<Sessions<Hall>> {
    let [(id, address)] = addresses([1]);
    let config = Config::new("seats", id, data.join("1"), [(id, address.as_str())]).unwrap();
    Node::start(config, Sessions::new(Hall::default())).unwrap()
}

async fn names(node: &Node<Sessions<Hall>>) -> Vec<String> {
    soon(node.read(|hall| hall.state().booked.values().cloned().collect())).await.unwrap()
}

#[tokio::test]
async fn a_hall_keeps_its_bookings_and_takes_more() {
    assert_hall_continues("8d47aaad/seats").await;
    assert_hall_continues("117ec2b6/seats").await;
    assert_hall_continues("be807ebb/seats").await;
}

async fn assert_hall_continues(stored: &str) {
    let data = copy(stored);
    let node = start(data.path());
    assert_eq!(names(&node).await, ["Ann", "Ben"]);

    let book = Command::Book { seat: 9, name: "Cleo".into() };
    assert_eq!(soon(node.write(Request::Plain(book))).await, Ok(Response::Reply(Reply::Done)));

    soon(node.stop()).await.unwrap();

    let node = start(data.path());
    assert_eq!(names(&node).await, ["Ann", "Ben", "Cleo"]);

    soon(node.stop()).await.unwrap();
}
