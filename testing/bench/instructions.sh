#!/bin/sh
# Prints instructions, allocations and messages per committed proposal or linearizable read, in Markdown.
# Usage: instructions.sh writes|reads|encoded [ENGINE]...   The default is every engine that has the operation.
# With `encoded`, the proposals have several sizes, and all messages and records are encoded.
# Needs valgrind. Subtracts a run of N operations from one of 2N, so start-up is not counted.
set -eu
cd "$(dirname "$0")/../.."
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-target}"

operation=${1:-}
engines='quorate-node quorate-node-list quorate-paxos quorate-paxos-list raft-rs raft-rs-tuned raft-io'
encodings=-
case $operation in
    writes) engines="$engines quorate-pair omnipaxos noraft" ;;
    reads) engines="$engines raft-io-list" ;;
    encoded)
        operation=writes
        engines='quorate-node quorate-pair quorate-paxos raft-rs-tuned'
        encodings='256-plain 256-checksums 4096-plain 4096-checksums'
        ;;
    *) echo 'usage: instructions.sh writes|reads|encoded [ENGINE]...' >&2; exit 2 ;;
esac
shift
engines=${*:-$engines}
count=16384

cargo build --quiet --release --locked --manifest-path testing/bench/Cargo.toml -p quorate-bench-logs --bin raft_cluster --bin raft_allocations
bin=$CARGO_TARGET_DIR/release
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# Otherwise glibc copies large buffers with one repeated instruction, which valgrind counts once per byte.
export GLIBC_TUNABLES=glibc.cpu.x86_rep_movsb_threshold=0x40000000:glibc.cpu.x86_rep_stosb_threshold=0x40000000

# Prints the instructions of one run, from the summary of callgrind.
instructions() {
    valgrind --tool=callgrind --cache-sim=no --callgrind-out-file="$scratch/profile" \
        "$bin/raft_cluster" "$@" >"$scratch/log" 2>&1 || { cat "$scratch/log" >&2; exit 1; }
    sed -n 's/^.*Collected : *\([0-9]*\).*$/\1/p' "$scratch/log"
}

echo "| engine | encoding | batch | instructions | allocations | bytes allocated | messages | bytes encoded |"
echo "|---|---|---:|---:|---:|---:|---:|---:|"
for encoding in $encodings; do
    for batch in 1 64; do
        for engine in $engines; do
            set -- "$engine" "$operation" "$batch"
            [ "$encoding" = - ] || set -- "$@" "${encoding%-*}" "${encoding#*-}"

            once=$(instructions "$count" "$@")
            twice=$(instructions $((count * 2)) "$@")
            counts=$("$bin/raft_allocations" "$@" | sed 's/ / | /g')
            echo "| $engine | $encoding | $batch | $(((twice - once) / count)) | $counts |"
        done
    done
done
