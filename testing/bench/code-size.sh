#!/usr/bin/env bash
# Links a Raft node and a gossip member for Cortex-M4, and prints the sizes of their sections in bytes.
# It needs the target's library (`rustup target add thumbv7em-none-eabihf`) and `size`. Arguments go to Cargo.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
target=thumbv7em-none-eabihf
export CARGO_TARGET_DIR=${CARGO_TARGET_DIR:-$root/target/code-size}

# The programs need unsafe code for their entry point and allocator, so they are not in the workspace.
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
mkdir -p src/bin
cp "$root/Cargo.lock" .

cat >Cargo.toml <<END
[package]
name = "code-size"
edition = "2024"

[dependencies]
quorate-gossip = { path = "$root/gossip", default-features = false }
quorate-raft = { path = "$root/raft", default-features = false }

[profile.release]
opt-level = "z"
lto = true
codegen-units = 1
panic = "abort"
END

# Writes a program from its crate and its state machine. The optimizer knows nothing about the inputs.
program() {
  cat >"src/bin/$1.rs" <<END
#![no_std]
#![no_main]

use core::alloc::{GlobalAlloc, Layout};
use core::hint::black_box;

use quorate_$1::*;

fn any<T>() -> T {
    unsafe { black_box(core::ptr::dangling::<T>()).read_volatile() }
}

struct Allocator;

unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, _: Layout) -> *mut u8 { any() }
    unsafe fn dealloc(&self, block: *mut u8, _: Layout) { black_box(block); }
}

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

#[panic_handler]
fn panic(_: &core::panic::PanicInfo) -> ! { loop {} }

#[unsafe(no_mangle)]
fn _start() {
    let Ok(machine) = $2 else { return };
    let mut node = Stepper::new(machine);
    loop {
        node.receive(any(), any(), any());
        node.submit(any(), any());
        node.persisted(any(), any());
        black_box((node.poll(any()), node.timeout(any())));
    }
}
END
}

program raft 'any::<node::Builder>().start(any(), any(), any())'
program gossip 'any::<Builder>().start(any(), any())'

cargo build --quiet --release --target $target "$@"
cd "$CARGO_TARGET_DIR/$target/release"
size raft gossip
