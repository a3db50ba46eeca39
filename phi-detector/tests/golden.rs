//! Results are equal to the bit in every release and on every platform.

mod bits;

use crate::models::kinds;
