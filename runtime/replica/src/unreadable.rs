use alloc::{
    boxed::Box,
    string::{String, ToString},
    sync::Arc,
};
use core::{
    convert::Infallible,
    error::Error,
    fmt,
    panic::{RefUnwindSafe, UnwindSafe},
};

use postcard::{DecodeError, DeserializerError, UnexpectedEnd};

#[derive(Debug, thiserror::Error)]
#[error("a value in the snapshot cannot be decoded as {type_name} ({cause})")]
pub(crate) struct NotDecoded {
    pub(crate) type_name: &'static str,
    pub(crate) cause: Unreadable,
}

/// The error of [`StateMachine::restore`](crate::StateMachine::restore). Any error converts into it with `?`.
pub type SnapshotError = Unreadable;

/// Why a state cannot be read or written. Any error converts into it with `?`. [`SnapshotError`] is the same
/// type.
#[derive(Clone)]
pub struct Unreadable(Arc<dyn Error + Send + Sync>);

impl Unreadable {
    /// An error with this message.
    pub fn because(why: impl Into<String>) -> Self {
        Self(Box::<dyn Error + Send + Sync>::from(why.into()).into())
    }

    pub(crate) fn boxed(error: Box<dyn Error + Send + Sync>) -> Self {
        Self(error.into())
    }

    /// postcard's own message for input that ends too early is only "Pop".
    pub(crate) fn from_postcard(error: DeserializerError<UnexpectedEnd, Infallible>) -> Self {
        if let DeserializerError::Decode(DecodeError::Pop(end)) = error { end.into() } else { error.into() }
    }

    /// The original error, if it is an `E`.
    pub fn source<E: Error + 'static>(&self) -> Option<&E> {
        match self.0.downcast_ref() {
            Some(NotDecoded { cause, .. }) => cause.source(),
            None => self.0.downcast_ref(),
        }
    }
}

impl<E: Error + Send + Sync + 'static> From<E> for Unreadable {
    fn from(error: E) -> Self {
        Self(Arc::new(error))
    }
}

/// A replica contains this type, and should be unwind safe. The error is only read, so a panic cannot leave
/// it inconsistent.
impl UnwindSafe for Unreadable {}
impl RefUnwindSafe for Unreadable {}

impl PartialEq for Unreadable {
    fn eq(&self, other: &Self) -> bool {
        self.0.to_string() == other.0.to_string()
    }
}

impl Eq for Unreadable {}

impl fmt::Display for Unreadable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl fmt::Debug for Unreadable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}
