//! A connection and a write-ahead log (WAL) in memory, for the engines that encode their messages and records.

use core::{convert::Infallible, hint::black_box, str::FromStr};

use bytes::{Bytes, BytesMut};
use quorate_wire::{
    frame,
    journal::{Header, Writer},
};

/// The limit for the size of a frame's body.
const BODY_BYTES_MAX: u32 = 16 << 20;

/// What surrounds an encoded message or record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Framing {
    /// Nothing.
    Plain,
    /// A frame of `quorate-wire`, with a length and checksums.
    Checksums,
}

impl FromStr for Framing {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        match name {
            "plain" => Ok(Self::Plain),
            "checksums" => Ok(Self::Checksums),
            _ => Err(format!("{name} is neither plain nor checksums")),
        }
    }
}

/// The buffers of a driver. All engines use the same ones, so that only their encodings differ.
pub(crate) struct Wire {
    framing: Framing,
    outgoing: Vec<u8>,
    incoming: BytesMut,
    wal: Writer,
    /// The number of bytes that were sent or stored.
    bytes: u64,
}

impl Wire {
    pub(crate) fn new(framing: Framing) -> Self {
        let wal = Writer::new(&Header::new(0, 1), 0, BODY_BYTES_MAX);
        Self { framing, outgoing: Vec::new(), incoming: BytesMut::new(), wal, bytes: 0 }
    }

    /// Sends the message that `encode` writes, and returns the bytes to decode. One copy stands for the sockets.
    pub(crate) fn send(&mut self, encode: impl FnOnce(&mut Vec<u8>)) -> Bytes {
        self.outgoing.clear();
        match self.framing {
            Framing::Plain => encode(&mut self.outgoing),
            Framing::Checksums => {
                frame::encode(BODY_BYTES_MAX, &mut self.outgoing, infallible(encode)).expect("a batch fits");
            }
        }
        self.bytes += self.outgoing.len() as u64;

        self.incoming.extend_from_slice(&self.outgoing);
        match self.framing {
            Framing::Plain => self.incoming.split().freeze(),
            Framing::Checksums => {
                let body = frame::decode(BODY_BYTES_MAX, &mut self.incoming).expect("the frame is intact");
                body.expect("the frame is complete")
            }
        }
    }

    /// Prepares the record that `encode` writes for the disk, and then discards it.
    pub(crate) fn store(&mut self, encode: impl FnOnce(&mut Vec<u8>)) {
        self.outgoing.clear();
        match self.framing {
            Framing::Plain => encode(&mut self.outgoing),
            Framing::Checksums => {
                self.wal.append(&mut self.outgoing, infallible(encode)).expect("a batch fits");
            }
        }
        self.bytes += black_box(&self.outgoing).len() as u64;
    }

    pub(crate) const fn bytes(&self) -> u64 {
        self.bytes
    }
}

fn infallible(encode: impl FnOnce(&mut Vec<u8>)) -> impl FnOnce(&mut Vec<u8>) -> Result<(), Infallible> {
    |body| {
        encode(body);
        Ok(())
    }
}
