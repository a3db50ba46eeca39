//! A proxy in front of each node of `raft_sqlite`, which injects faults into its connections.

use std::{
    io::{self, Read as _, Write as _},
    net::{TcpListener, TcpStream},
    sync::{Arc, Condvar, Mutex},
    thread,
};

use quorate_raft::{Body, Message};

use crate::raft_sqlite::tcp::{Handshake, Purpose, read_frame, write_frame};

/// A fault hits a checkpoint after this many bytes. A download has written a part of them to its file by then.
const FAULT_AT_BYTES: u64 = 300_000;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) enum Fault {
    #[default]
    None,
    /// Each checkpoint pauses until the fault ends.
    Pause,
    /// Each checkpoint ends early.
    Cut,
    /// Each checkpoint has a flipped bit.
    Flip,
    /// Only the first chunk of Raft's snapshot arrives. So a node replaces its database, but installs no snapshot.
    DropLastChunk,
}

/// The fault that all proxies of a cluster inject.
#[derive(Clone, Default)]
pub(super) struct Faults(Arc<Shared>);

#[derive(Default)]
struct Shared {
    fault: Mutex<Fault>,
    changed: Condvar,
}

impl Faults {
    pub(super) fn set(&self, fault: Fault) {
        *self.0.fault.lock().unwrap() = fault;
        self.0.changed.notify_all();
    }

    fn get(&self) -> Fault {
        *self.0.fault.lock().unwrap()
    }

    fn wait_while_paused(&self) {
        let fault = self.0.fault.lock().unwrap();
        drop(self.0.changed.wait_while(fault, |fault| *fault == Fault::Pause).unwrap());
    }
}

/// Returns the address of a new proxy for the node that listens at `target`.
pub(super) fn start(target: &str, faults: &Faults) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();

    let target = target.to_owned();
    let faults = faults.clone();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let target = target.clone();
            let faults = faults.clone();
            thread::spawn(move || relay(client, &target, &faults));
        }
    });
    address
}

fn relay(mut client: TcpStream, target: &str, faults: &Faults) -> io::Result<()> {
    let handshake: Handshake = read_frame(&mut client)?;
    let mut server = TcpStream::connect(target)?;
    server.set_nodelay(true)?;
    write_frame(&mut server, &handshake)?;

    match handshake.purpose {
        Purpose::Messages => relay_messages(client, server, faults),
        Purpose::Checkpoint => relay_checkpoint(server, client, faults),
    }
}

fn relay_messages(mut from: TcpStream, mut to: TcpStream, faults: &Faults) -> io::Result<()> {
    loop {
        let message: Message = read_frame(&mut from)?;
        let is_last_chunk = matches!(message.body, Body::Snapshot { part, parts, .. } if part + 1 == parts);
        if !(is_last_chunk && faults.get() == Fault::DropLastChunk) {
            write_frame(&mut to, &message)?;
        }
    }
}

fn relay_checkpoint(mut from: TcpStream, mut to: TcpStream, faults: &Faults) -> io::Result<()> {
    io::copy(&mut (&from).take(FAULT_AT_BYTES), &mut to)?;

    faults.wait_while_paused();
    if faults.get() == Fault::Cut {
        return Ok(());
    }
    if faults.get() == Fault::Flip {
        let mut byte = [0];
        from.read_exact(&mut byte)?;
        to.write_all(&[byte[0] ^ 1])?;
    }

    io::copy(&mut from, &mut to)?;
    Ok(())
}
