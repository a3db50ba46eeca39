#!/usr/bin/env bash
# Runs three idle processes of the example `multi_raft` with 1,000 groups, and prints what each one costs. Linux only.
# Usage: idle-groups.sh [PATH OF THE EXAMPLE, if it is built already]
set -euo pipefail
cd "$(dirname "$0")/../.."
[ $# -gt 0 ] || cargo build --quiet --release --locked --package quorate-examples --example multi_raft
program=${1:-${CARGO_TARGET_DIR:-target}/release/examples/multi_raft}
warm_up=10 seconds=10

scratch=$(mktemp -d)
trap 'wait; rm -rf "$scratch"' EXIT
pids=()
for id in 1 2 3; do
  mode=start
  [ $id != 1 ] || mode=new
  # A node stops when its input ends.
  sleep $((warm_up + seconds + 2)) |
    "$program" $mode "$scratch/$id" $id 1000 1=127.0.0.1:9201 2=127.0.0.1:9202 3=127.0.0.1:9203 >/dev/null &
  pids+=($!)
done

# The CPU time of a process in clock ticks, and the bytes that it has written to storage.
ticks() { awk '{ print $14 + $15 }' "/proc/$1/stat"; }
written() { awk '$1 == "write_bytes:" { print $2 }' "/proc/$1/io"; }

sleep $warm_up
declare -A ticks_before written_before
for pid in "${pids[@]}"; do
  ticks_before[$pid]=$(ticks "$pid")
  written_before[$pid]=$(written "$pid")
done

sleep $seconds
echo '| CPU time per second | resident memory | disk writes |'
echo '|---:|---:|---:|'
for pid in "${pids[@]}"; do
  millis=$((($(ticks "$pid") - ticks_before[$pid]) * 1000 / $(getconf CLK_TCK) / seconds))
  memory=$(awk '$1 == "VmRSS:" { print int($2 / 1024) }' "/proc/$pid/status")
  echo "| $millis ms | $memory MiB | $(($(written "$pid") - written_before[$pid])) bytes |"
done
