#!/bin/sh
# Prints instructions per operation of logical clocks in Markdown. Needs valgrind.
# Subtracts a run of N operations from one of 2N, so start-up is not counted. Compiles for any x86-64, as for the tables.
set -eu
cd "$(dirname "$0")/../.."

cargo build --quiet --release --locked -p quorate-bench --bin vclock_turn
bin=${CARGO_TARGET_DIR:-target}/release/vclock_turn
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# Prints the instructions of one run, from the summary of callgrind.
instructions() {
    valgrind --tool=callgrind --cache-sim=no --callgrind-out-file="$scratch/profile" \
        "$bin" "$1" "$2" "$3" "$4" >"$scratch/log" 2>&1 || { cat "$scratch/log" >&2; exit 1; }
    sed -n 's/^.*Collected : *\([0-9]*\).*$/\1/p' "$scratch/log"
}

# Prints one row: the table, the work, the repetitions and the entrants.
row() {
    table=$1 what=$2 times=$3
    shift 3
    cells=
    for entrant in "$@"; do
        once=$(instructions "$table" "$what" "$entrant" "$times")
        twice=$(instructions "$table" "$what" "$entrant" $((times * 2)))
        cells="$cells $entrant $(((twice - once) / times));"
    done
    echo "| $table: $what | ${cells%;} |"
}

echo "| work | instructions |"
echo "|---|---|"
row "hybrid clock" "a stamp, the physical clock stands still" 100000 quorate SystemHlc uhlc
row "hybrid clock" "a stamp, the physical clock moves on" 100000 quorate SystemHlc uhlc
row "hybrid clock" "a stamp received, ahead of the clock" 100000 quorate SystemHlc uhlc
for size in 3 32; do
    row compare "$size actors, equal" 100000 quorate "quorate, dense" crdts vclock
    row compare "$size actors, before" 100000 quorate "quorate, dense" crdts vclock
    row compare "$size actors, concurrent" 100000 quorate "quorate, dense" crdts vclock
    row increment "$size known actors, numbers" 100000 quorate "quorate, dense" crdts vclock
done
