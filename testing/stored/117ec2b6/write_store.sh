#!/usr/bin/env bash
# Wrote `store` and `store.dump` into the current directory, with the `quorate` of a release in PATH.
set -euo pipefail
trap 'kill $(jobs -p) 2>/dev/null || true' EXIT

small=(--snapshot-log-bytes-min 1K --checkpoint-bytes-min 1K)
second=(--id 2 --data store/2 --client 7002 --peer 2=7102 --peer 1=7101 --join)
send() { printf '%s\n' "$@" | quorate client --client 7001 --client 7002 --timeout 60s; }
stop() { kill "$1" && wait "$1"; }

quorate serve --id 1 --data store/1 --client 7001 --peer 1=7101 "${small[@]}" &
first=$!
until send PING; do sleep 1; done
send 'SET greeting "hello world"' 'SET empty ""' 'SET count 41' 'INCR count' 'SET lease held EXAT 4102444800' 'SET removed soon' 'DEL removed'
send 'WATCH watched' MULTI 'SET watched 2' EXEC

quorate serve "${second[@]}" "${small[@]}" &
quorate member add 2 7102 --timeout 60s
quorate member remove 1 --timeout 60s
stop $first
rm -r store/1
for number in {71..100}; do
  send "SET filler \"$number of 100, so that the log gets long enough\""
done
stop $!

# With the default limits, the remaining writes stay in the log.
quorate serve "${second[@]}" &
until send PING; do sleep 1; done
send 'SET renewed old' 'SET renewed new IFEQ old EXAT 4102444801' 'SET released token' 'DELEX released IFEQ token' 'SET last after'
quorate dump store.dump --client 7002
stop $!
rm store/2/LOCK
