//! Decodes a value from several chunks without joining them, which would copy the whole state.

use alloc::{vec, vec::Vec};
use core::{cell::OnceCell, convert::Infallible, slice};

use postcard::{Deserializer, DeserializerError, UnexpectedEnd, de_flavors::Flavor};
use serde::de::DeserializeOwned;

/// Returns the value, and the number of bytes that follow it.
pub(crate) fn decode<T: DeserializeOwned>(
    chunks: &[&[u8]],
) -> Result<(T, usize), DeserializerError<UnexpectedEnd, Infallible>> {
    let (current, later) = chunks.split_first().unwrap_or((&EMPTY, &[]));
    let copies = vec![OnceCell::new(); later.len()];
    let later_bytes = later.iter().map(|chunk| chunk.len()).sum();
    let input = Input { current, later: later.iter(), later_bytes, copies: copies.iter() };

    let mut deserializer = Deserializer::from_flavor(input);
    let value = T::deserialize(&mut deserializer)?;
    Ok((value, deserializer.finalize()?))
}

const EMPTY: &[u8] = &[];

struct Input<'a> {
    /// The unread part of the current chunk.
    current: &'a [u8],
    later: slice::Iter<'a, &'a [u8]>,
    later_bytes: usize,
    /// postcard borrows each string in one piece, so one that crosses the end of a chunk is copied to here.
    copies: slice::Iter<'a, OnceCell<Vec<u8>>>,
}

impl<'a> Input<'a> {
    const fn unread_bytes(&self) -> usize {
        self.current.len() + self.later_bytes
    }

    #[cold]
    fn take_across_chunks(&mut self, length: usize) -> Option<&'a [u8]> {
        if length > self.unread_bytes() {
            return None;
        }

        let mut bytes = Vec::with_capacity(length);
        bytes.extend_from_slice(self.current);
        while bytes.len() < length {
            let chunk = self.later.next()?;
            let (taken, rest) = chunk.split_at(chunk.len().min(length - bytes.len()));
            bytes.extend_from_slice(taken);
            self.current = rest;
            self.later_bytes -= chunk.len();
        }
        Some(self.copies.next()?.get_or_init(|| bytes))
    }
}

impl<'a> Flavor<'a> for Input<'a> {
    type Remainder = usize;
    type PopError = UnexpectedEnd;
    type FinalizeError = Infallible;

    #[inline]
    fn pop(&mut self) -> Result<u8, UnexpectedEnd> {
        Ok(self.try_take_n(1)?[0])
    }

    #[inline]
    fn try_take_n(&mut self, length: usize) -> Result<&'a [u8], UnexpectedEnd> {
        let Some((taken, rest)) = self.current.split_at_checked(length) else {
            return self.take_across_chunks(length).ok_or(UnexpectedEnd);
        };
        self.current = rest;
        Ok(taken)
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.unread_bytes())
    }

    fn finalize(self) -> Result<usize, Infallible> {
        Ok(self.unread_bytes())
    }
}
