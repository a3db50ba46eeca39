#!/bin/sh
# Prints instructions per request of the leaderless store and of crdts, in Markdown. Needs valgrind.
set -eu
cd "$(dirname "$0")/../.."
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-target}"

cargo build --quiet --release --locked --manifest-path testing/bench/Cargo.toml -p quorate-bench-replication
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

valgrind --quiet --tool=callgrind --callgrind-out-file="$scratch/profile" \
    --toggle-collect=quorate_bench_replication::callgrind::counted \
    --dump-after=quorate_bench_replication::callgrind::dump_counts \
    "$CARGO_TARGET_DIR/release/quorate-bench-replication" "$scratch/profile"
