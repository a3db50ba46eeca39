#!/bin/sh
# Prints instructions, allocations and messages per committed proposal for every engine, in Markdown.
# Needs valgrind. Subtracts a run of N proposals from one of 2N, so start-up is not counted.
set -eu
cd "$(dirname "$0")/../.."
engines=${*:-quorate quorate-list quorate-node quorate-paxos quorate-paxos-list raft-rs raft-rs-tuned omnipaxos noraft}
proposals=16384

cargo build --quiet --release --locked -p quorate-bench-logs --bin raft_cluster --bin raft_allocations
bin=${CARGO_TARGET_DIR:-target}/release
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# Prints the instructions of one run, from the summary of callgrind.
instructions() {
    valgrind --tool=callgrind --cache-sim=no --callgrind-out-file="$scratch/profile" \
        "$bin/raft_cluster" "$1" "$2" "$3" >"$scratch/log" 2>&1 || { cat "$scratch/log" >&2; exit 1; }
    sed -n 's/^.*Collected : *\([0-9]*\).*$/\1/p' "$scratch/log"
}

echo "| engine | batch | instructions | allocations | bytes allocated | messages |"
echo "|---|---:|---:|---:|---:|---:|"
for batch in 1 64; do
    for engine in $engines; do
        once=$(instructions "$engine" "$batch" "$proposals")
        twice=$(instructions "$engine" "$batch" $((proposals * 2)))
        counts=$("$bin/raft_allocations" "$engine" "$batch" | sed 's/ / | /g')
        echo "| $engine | $batch | $(((twice - once) / proposals)) | $counts |"
    done
done
