//! The I/O that a write to three replicas needs, with blocking calls and no protocol.
//!
//! Node 1 sends a batch with one write of each caller to the other two. All three append it to a file and
//! sync that, and the followers respond with one byte.

use core::{
    array,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::Duration,
};
use std::{
    fs::File,
    io::{self, Read as _, Write as _},
    net::{Ipv4Addr, TcpListener, TcpStream},
    process, thread,
    time::Instant,
};

use crate::{
    NodeOptions, Problem,
    protocol::{Load, Server, serve},
};

/// What a write needs in addition to its value: a key, a length and a position in the log.
const OVERHEAD_BYTES: u32 = 20;
/// A batch starts with the number of its writes and the size of each, as two `u32`.
const HEADER_BYTES: usize = 8;

/// How many writes this node has synced.
static WRITES: AtomicU64 = AtomicU64::new(0);

struct Leader {
    file: File,
    ports: Vec<u16>,
    /// Empty until the first write, when the followers are listening.
    followers: Vec<TcpStream>,
}

struct Follower;

pub(crate) fn run(options: &NodeOptions) -> Result<(), Problem> {
    let file = File::create("log")?;
    if options.id == 1 {
        return serve(Leader { file, ports: options.ports[1..].to_vec(), followers: Vec::new() });
    }
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, options.ports[usize::from(options.id) - 1]))?;
    thread::spawn(move || {
        if let Err(error) = follow(&listener, &file) {
            eprintln!("error: {error}");
            process::exit(1);
        }
    });
    serve(Follower)
}

fn follow(listener: &TcpListener, file: &File) -> io::Result<()> {
    let (mut leader, _) = listener.accept()?;
    leader.set_nodelay(true)?;
    let mut buffer = vec![0; 16 << 20];
    loop {
        // One call usually receives the whole batch.
        let received = leader.read(&mut buffer)?;
        if received == 0 {
            return Ok(());
        }
        let filled = received.max(HEADER_BYTES);
        leader.read_exact(&mut buffer[received..filled])?;
        let [writes, bytes] = [0, 4].map(|at| u32::from_le_bytes(array::from_fn(|nth| buffer[at + nth])));
        let length = batch_bytes(writes, bytes);
        leader.read_exact(buffer.get_mut(filled..length).ok_or(io::ErrorKind::InvalidData)?)?;
        append(file, &buffer[..length], writes)?;
        leader.write_all(&[1])?;
    }
}

const fn batch_bytes(writes: u32, bytes: u32) -> usize {
    HEADER_BYTES + writes as usize * bytes as usize
}

fn append(mut file: &File, batch: &[u8], writes: u32) -> io::Result<()> {
    file.write_all(batch)?;
    file.sync_data()?;
    WRITES.fetch_add(writes.into(), Relaxed);
    Ok(())
}

impl Server for Leader {
    fn is_leader(&mut self) -> Result<bool, Problem> {
        Ok(true)
    }

    fn write(&mut self, load: Load) -> Result<Vec<Duration>, Problem> {
        for port in self.ports.drain(..) {
            let follower = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
            follower.set_nodelay(true)?;
            self.followers.push(follower);
        }
        let bytes = load.value_bytes + OVERHEAD_BYTES;
        let mut batch = [load.callers, bytes].map(u32::to_le_bytes).concat();
        batch.resize(batch_bytes(load.callers, bytes), b'v');
        let mut latencies = Vec::new();
        for _ in 0..load.writes / load.callers {
            let begun = Instant::now();
            self.followers.iter_mut().try_for_each(|follower| follower.write_all(&batch))?;
            append(&self.file, &batch, load.callers)?;
            self.followers.iter_mut().try_for_each(|follower| follower.read_exact(&mut [0]))?;
            latencies.push(begun.elapsed());
        }
        Ok(latencies)
    }

    fn writes(&mut self) -> Result<u64, Problem> {
        Ok(WRITES.load(Relaxed))
    }
}

impl Server for Follower {
    fn is_leader(&mut self) -> Result<bool, Problem> {
        Ok(false)
    }

    fn write(&mut self, _: Load) -> Result<Vec<Duration>, Problem> {
        Err("only node 1 takes writes".into())
    }

    fn writes(&mut self) -> Result<u64, Problem> {
        Ok(WRITES.load(Relaxed))
    }
}
