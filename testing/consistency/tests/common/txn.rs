//! Small histories of transactions, correct and wrong ones, and oracles that try every order.

mod discrepancies;
mod generators;
mod oracles;

use quorate_consistency::txn::{History, ListOp, RegisterOp};

pub use self::{discrepancies::*, generators::*, oracles::*};

pub type Lists = History<ListOp<u8, u32>>;
pub type Registers = History<RegisterOp<u8, u32>>;
