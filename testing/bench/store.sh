#!/bin/sh
# Measures puts and gets per second of the store beside etcd and Redis. `testing/bench/store.sh --help` lists the options.
set -eu
cd "$(dirname "$0")/../.."
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-target}"
cargo build --release --locked -p quorate
cargo build --release --locked --manifest-path testing/bench/Cargo.toml -p quorate-bench-store --bin quorate-bench-store
exec "$CARGO_TARGET_DIR/release/quorate-bench-store" "$@"
