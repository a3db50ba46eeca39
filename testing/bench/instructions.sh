#!/bin/sh
# Prints instructions, allocations and messages per committed proposal or linearizable read, in Markdown.
# Usage: instructions.sh writes|reads [ENGINE]...   The default is every engine that has the operation.
# Needs valgrind. Subtracts a run of N operations from one of 2N, so start-up is not counted.
set -eu
cd "$(dirname "$0")/../.."

operation=${1:-}
engines='quorate-node quorate-node-list quorate-paxos quorate-paxos-list raft-rs raft-rs-tuned raft-io'
case $operation in
    writes) engines="$engines quorate-pair omnipaxos noraft" ;;
    reads) engines="$engines raft-io-list" ;;
    *) echo 'usage: instructions.sh writes|reads [ENGINE]...' >&2; exit 2 ;;
esac
shift
engines=${*:-$engines}
count=16384

cargo build --quiet --release --locked -p quorate-bench-logs --bin raft_cluster --bin raft_allocations
bin=${CARGO_TARGET_DIR:-target}/release
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# Prints the instructions of one run, from the summary of callgrind.
instructions() {
    valgrind --tool=callgrind --cache-sim=no --callgrind-out-file="$scratch/profile" \
        "$bin/raft_cluster" "$1" "$operation" "$2" "$3" >"$scratch/log" 2>&1 || { cat "$scratch/log" >&2; exit 1; }
    sed -n 's/^.*Collected : *\([0-9]*\).*$/\1/p' "$scratch/log"
}

echo "| engine | batch | instructions | allocations | bytes allocated | messages |"
echo "|---|---:|---:|---:|---:|---:|"
for batch in 1 64; do
    for engine in $engines; do
        once=$(instructions "$engine" "$batch" "$count")
        twice=$(instructions "$engine" "$batch" $((count * 2)))
        counts=$("$bin/raft_allocations" "$engine" "$operation" "$batch" | sed 's/ / | /g')
        echo "| $engine | $batch | $(((twice - once) / count)) | $counts |"
    done
done
