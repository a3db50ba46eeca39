//! Results are equal to the bit in every release and on every platform.
#![allow(clippy::print_stdout, reason = "a test says what it reached")]

mod bits;

use crate::models::kinds;

#[test]
fn phi_is_the_same_to_the_bit() {
    println!("{}", bits::phi_is_the_same_to_the_bit().expect("it holds"));
}
