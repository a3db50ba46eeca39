//! The errors of nodes, tables and maps. Specialized algorithms have theirs in their own modules.

pub use crate::{
    maglev::MaglevSizeError,
    map::{InsertError, SetNodesError, TableNotEmpty},
    node::ZeroWeight,
    parse::ParseError,
    place::{AddError, AddReason, UnknownNode, WeightError, WeightReason},
    ring::{PlaceTokensError, PlaceTokensReason},
};
