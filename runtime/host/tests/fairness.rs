//! No kind of work in the event loop starves another.

use std::{
    future::pending,
    pin::pin,
    task::{Context, Waker},
    time::Duration,
};

use quorate_host::{Application, Commands, Dialer, Handle, Host, Network, OutboxOf, Tag, Time};

use crate::common::{Cluster, Event, Plain, Register, soon};

/// Work that never pauses.
enum Load {
    None,
    /// Each event gets an answer, which causes the next event.
    Answers(Handle<Self>),
    CommandPerTurn,
    CheckpointPerTurn(Handle<Self>),
}

impl Application for Load {
    type Machine = Register;
    type Codec = Plain;

    fn on_event(&mut self, _: Time, _: Event, _: &mut Commands<u64>) {
        if let Self::Answers(handle) = self {
            handle.answer(Tag(0), 0).unwrap();
        }
    }

    fn on_turn(
        &mut self,
        _: Time,
        _: &mut Register,
        _: &mut OutboxOf<Register>,
        commands: &mut Commands<u64>,
    ) {
        match self {
            Self::CommandPerTurn => commands.submit(Tag(0), 0),
            Self::CheckpointPerTurn(handle) => {
                // The first poll sends the request.
                let _ = pin!(handle.checkpoint()).poll(&mut Context::from_waker(Waker::noop()));
            }
            Self::None | Self::Answers(_) => {}
        }
    }
}

/// Starts a node that is not the register's writer, so that each command has its event immediately.
async fn start(cluster: &Cluster, load: fn(Handle<Load>) -> Load) -> Handle<Load> {
    let dialer = Dialer::new(|_, _| pending());
    let network = Network::default();
    let host = Host::open_with_dialer(&network, cluster.config(2), dialer, cluster.register(2), Load::None);
    let host = host.unwrap();
    let handle = host.handle();
    tokio::spawn(host.run());

    let load = load(handle.clone());
    handle.enter(|application, _| *application = load).await.unwrap();
    handle
}

#[tokio::test]
async fn answers_do_not_starve_requests() {
    let cluster = Cluster::new(2);
    let handle = start(&cluster, Load::Answers).await;
    handle.submit(Tag(0), 0).await.unwrap();
    soon("a request", handle.inspect(|_, _| ())).await.unwrap();
}

#[tokio::test]
async fn turns_that_run_out_of_time_do_not_starve_requests() {
    let mut cluster = Cluster::new(2);
    cluster.limits.turn_max = Duration::from_nanos(1);
    let handle = start(&cluster, |_| Load::CommandPerTurn).await;
    soon("a request", handle.inspect(|_, _| ())).await.unwrap();
}

/// Checkpoints overlap only if each outlasts a turn, as it does on a disk.
#[tokio::test]
async fn a_checkpoint_does_not_wait_for_later_ones() {
    let cluster = Cluster::new(2);
    let handle = start(&cluster, Load::CheckpointPerTurn).await;
    soon("the checkpoint", handle.checkpoint()).await.unwrap();
}

#[tokio::test]
async fn a_request_does_not_overtake_earlier_answers() {
    let mut cluster = Cluster::new(2);
    let node = cluster.start(2);
    for answers in [1_000, 2_000] {
        for _ in 0..1_000 {
            node.handle.answer(Tag(0), 0).unwrap();
        }
        assert_eq!(node.handle.inspect(|_, recorder| recorder.events_received).await, Ok(answers));
    }

    node.stop().await;
}
