#!/bin/sh
# Measures puts and gets per second of the store beside etcd and Redis. `testing/bench/store.sh --help` lists the options.
set -eu
cd "$(dirname "$0")/../.."
cargo build --release --locked -p quorate -p quorate-bench-store --bin quorate --bin quorate-bench-store
exec "${CARGO_TARGET_DIR:-target}/release/quorate-bench-store" "$@"
