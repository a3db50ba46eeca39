//! Reads RESP replies.

use bytes::Bytes;
use respite::{RespError, RespFrame, RespReader};
use tokio::io::AsyncRead;

/// A reply. A status and a bulk string are separate variants, because they are printed differently.
#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    Nil,
    Status(String),
    Error(String),
    Integer(i64),
    Double(f64),
    Boolean(bool),
    Bulk(Bytes),
    /// Text that is shown unchanged.
    Text(Bytes),
    /// The digits of a big number.
    Number(Bytes),
    List(Vec<Reply>),
    Map(Vec<(Reply, Reply)>),
    Set(Vec<Reply>),
}

/// The deepest nesting of a reply. No node sends more.
const DEPTH_MAX: usize = 32;

impl Reply {
    pub async fn read<R>(reader: &mut RespReader<R>) -> Result<Self, RespError>
    where
        R: AsyncRead + Unpin + Send + 'static,
    {
        read(reader, DEPTH_MAX).await
    }

    pub fn is_error(&self) -> bool {
        matches!(self, Self::Error(_))
    }

    pub fn into_text(self) -> Option<String> {
        match self {
            Self::Bulk(bytes) | Self::Text(bytes) => Some(String::from_utf8_lossy(&bytes).into_owned()),
            Self::Status(text) => Some(text),
            _ => None,
        }
    }
}

async fn read<R>(reader: &mut RespReader<R>, depth_left: usize) -> Result<Reply, RespError>
where
    R: AsyncRead + Unpin + Send + 'static,
{
    let frame = reader.frame().await?.ok_or(RespError::EndOfInput)?;
    Ok(match frame {
        RespFrame::Nil => Reply::Nil,
        RespFrame::SimpleString(text) => Reply::Status(lossy(&text)),
        RespFrame::SimpleError(text) | RespFrame::BlobError(text) => Reply::Error(lossy(&text)),
        RespFrame::Integer(number) => Reply::Integer(number),
        RespFrame::Double(number) => Reply::Double(number.into()),
        RespFrame::Boolean(truth) => Reply::Boolean(truth),
        RespFrame::BlobString(bytes) => Reply::Bulk(bytes),
        RespFrame::Verbatim(_, bytes) => Reply::Text(bytes),
        RespFrame::Bignum(digits) => Reply::Number(digits),
        RespFrame::Array(size) | RespFrame::Push(size) => {
            Reply::List(read_elements(reader, size, depth_left).await?)
        }
        RespFrame::Set(size) => Reply::Set(read_elements(reader, size, depth_left).await?),
        RespFrame::Map(size) => Reply::Map(read_pairs(reader, size, depth_left).await?),
        RespFrame::Attribute(size) => {
            // Attributes describe the reply that follows. Skip them.
            read_pairs(reader, size, depth_left).await?;
            Box::pin(read(reader, depth_left)).await?
        }
    })
}

async fn read_elements<R>(
    reader: &mut RespReader<R>,
    size: usize,
    depth_left: usize,
) -> Result<Vec<Reply>, RespError>
where
    R: AsyncRead + Unpin + Send + 'static,
{
    let depth_left = depth_left.checked_sub(1).ok_or(RespError::RespPrimitive)?;
    let mut replies = Vec::new();
    for _ in 0..size {
        replies.push(Box::pin(read(reader, depth_left)).await?);
    }
    Ok(replies)
}

async fn read_pairs<R>(
    reader: &mut RespReader<R>,
    size: usize,
    depth_left: usize,
) -> Result<Vec<(Reply, Reply)>, RespError>
where
    R: AsyncRead + Unpin + Send + 'static,
{
    let mut replies = read_elements(reader, size.saturating_mul(2), depth_left).await?.into_iter();
    Ok(std::iter::from_fn(|| Some((replies.next()?, replies.next()?))).collect())
}

fn lossy(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
