//! The entry point on a Cortex-M without an operating system. The emulator provides the arguments and the console.

use core::mem::MaybeUninit;

use cortex_m_rt::entry;
use linked_list_allocator::LockedHeap;
use semihosting::{experimental::env, println, process};

/// Half of the RAM in `memory.x`.
const HEAP_BYTES: usize = 8 << 20;

#[global_allocator]
static HEAP: LockedHeap = LockedHeap::empty();

#[entry]
fn main() -> ! {
    // `entry` turns this into a safe `&'static mut`.
    static mut MEMORY: [MaybeUninit<u8>; HEAP_BYTES] = [MaybeUninit::uninit(); HEAP_BYTES];
    HEAP.lock().init_from_slice(MEMORY);

    let arguments = env::args::<256>().expect("the arguments are short");
    let only = (&arguments).nth(1).transpose().expect("the argument is UTF-8");
    crate::run(only, |line| println!("{line}"));
    process::exit(0)
}
