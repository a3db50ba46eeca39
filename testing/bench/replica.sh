#!/bin/sh
# Measures writes and reads of quorate-replica and openraft. `testing/bench/replica.sh --help` lists the options.
set -eu
cd "$(dirname "$0")/../.."
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-target}"
# The feature compiles openraft without its logging. In the manifest, it would silence the other comparisons too.
exec cargo run --release --locked --manifest-path testing/bench/Cargo.toml -p quorate-bench-logs --bin replica \
    --features tracing/release_max_level_off -- "$@"
