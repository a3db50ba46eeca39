#!/bin/sh
# Prints the instructions of one more input while 100 and 1,000 commands wait, in Markdown. Fails if a cost doubles.
# Usage: waiting.sh [PREFIX]...   The default is all cases. Needs valgrind.
set -eu
cd "$(dirname "$0")/../.."
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-target}"

# Debug assertions scan whole queues, so this needs the release profile.
cargo build --quiet --release --locked --manifest-path testing/bench/Cargo.toml -p quorate-bench-waiting
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

valgrind --quiet --tool=callgrind --callgrind-out-file="$scratch/profile" \
    --toggle-collect=waiting::callgrind::counted --dump-after=waiting::callgrind::dump_counts \
    "$CARGO_TARGET_DIR/release/waiting" "$scratch/profile" "$@"
