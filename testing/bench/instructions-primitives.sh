#!/bin/sh
# Prints instructions per operation in Markdown: `instructions-primitives.sh TABLE...`. Needs valgrind.
# A table is `gossip`, or one that the programs `hashring`, `vclock` and `phi` time.
set -eu
cd "$(dirname "$0")/../.."
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-target}"

cargo build --quiet --release --locked --manifest-path testing/bench/Cargo.toml -p quorate-bench --bin instructions
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

valgrind --quiet --tool=callgrind --callgrind-out-file="$scratch/profile" \
    --toggle-collect=quorate_bench::cpu::callgrind::counted --dump-after=quorate_bench::cpu::callgrind::dump_counts \
    "$CARGO_TARGET_DIR/release/instructions" "$scratch/profile" "$@"
