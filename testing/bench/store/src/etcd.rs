//! A client for etcd: gRPC with the few messages that are needed, with the field numbers of etcd's `rpc.proto`.

use std::net::SocketAddr;

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use h2::client::SendRequest;
use http::{Method, Request};
use prost::Message;
use tokio::net::TcpStream;

use crate::{
    Problem,
    load::{VALUE, Workload, key_name},
};

#[derive(Debug)]
pub(crate) struct Client {
    requests: SendRequest<Bytes>,
    address: SocketAddr,
}

#[derive(Message)]
struct PutRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

#[derive(Message)]
struct RangeRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
}

#[derive(Message)]
struct RangeResponse {
    #[prost(message, repeated, tag = "2")]
    pairs: Vec<KeyValue>,
}

#[derive(Message)]
struct KeyValue {
    #[prost(bytes = "vec", tag = "5")]
    value: Vec<u8>,
}

#[derive(Message)]
struct Empty {}

#[derive(Message)]
struct StatusResponse {
    #[prost(message, optional, tag = "1")]
    header: Option<ResponseHeader>,
    #[prost(uint64, tag = "4")]
    leader: u64,
}

#[derive(Message)]
struct ResponseHeader {
    #[prost(uint64, tag = "2")]
    member: u64,
}

impl Client {
    pub(crate) async fn connect(address: SocketAddr) -> Result<Self, Problem> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let (requests, connection) = h2::client::handshake(stream).await?;
        // This task stops when the client is dropped. If it fails, the calls return the error.
        tokio::spawn(async { drop(connection.await) });
        Ok(Self { requests, address })
    }

    pub(crate) async fn is_leader(&mut self) -> Result<bool, Problem> {
        let status: StatusResponse = self.unary("Maintenance/Status", &Empty {}).await?;
        Ok(status.header.is_some_and(|header| header.member == status.leader))
    }

    pub(crate) async fn call(&mut self, work: Workload, key: usize) -> Result<(), Problem> {
        let key = key_name(key).into_bytes();
        if work.is_put(0) {
            let _: Empty = self.unary("KV/Put", &PutRequest { key, value: VALUE.to_vec() }).await?;
            return Ok(());
        }

        let response: RangeResponse = self.unary("KV/Range", &RangeRequest { key }).await?;
        if response.pairs.first().is_none_or(|pair| pair.value != VALUE) {
            return Err(format!("wrong reply: {response:?}").into());
        }
        Ok(())
    }

    pub(crate) async fn put(&mut self, key: &str, value: &str) -> Result<(), Problem> {
        let _: Empty = self.unary("KV/Put", &PutRequest { key: key.into(), value: value.into() }).await?;
        Ok(())
    }

    /// The value of a key, which is empty if the key does not exist.
    pub(crate) async fn get(&mut self, key: &str) -> Result<Vec<u8>, Problem> {
        let mut response: RangeResponse = self.unary("KV/Range", &RangeRequest { key: key.into() }).await?;
        Ok(response.pairs.pop().map_or_else(Vec::new, |pair| pair.value))
    }

    /// Makes a unary gRPC call.
    async fn unary<Response: Message + Default>(
        &mut self,
        method: &str,
        message: &impl Message,
    ) -> Result<Response, Problem> {
        let request = Request::builder()
            .method(Method::POST)
            .uri(format!("http://{}/etcdserverpb.{method}", self.address))
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(())?;

        let mut requests = self.requests.clone().ready().await?;
        let (response, mut stream) = requests.send_request(request, false)?;
        stream.send_data(frame(message)?, true)?;

        let mut body = response.await?.into_body();
        let mut reply = BytesMut::new();
        while let Some(chunk) = body.data().await.transpose()? {
            body.flow_control().release_capacity(chunk.len())?;
            reply.extend_from_slice(&chunk);
        }

        let trailers = body.trailers().await?.unwrap_or_default();
        if trailers.get("grpc-status").is_some_and(|status| status != "0") || reply.len() < HEADER_BYTES {
            return Err(format!("{method} failed: {trailers:?}").into());
        }
        reply.advance(HEADER_BYTES);
        Ok(Response::decode(reply)?)
    }
}

/// gRPC prefixes each message with a byte that says whether it is compressed, and four for its length.
const HEADER_BYTES: usize = 5;

fn frame(message: &impl Message) -> Result<Bytes, Problem> {
    let length = message.encoded_len();
    let mut frame = BytesMut::with_capacity(HEADER_BYTES + length);
    frame.put_u8(0);
    frame.put_u32(length.try_into()?);
    message.encode(&mut frame)?;
    Ok(frame.freeze())
}
