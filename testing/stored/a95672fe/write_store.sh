#!/usr/bin/env bash
# Wrote `store` into the current directory, with `quorate` in PATH.
set -euo pipefail

send() { printf '%s\n' "$@" | quorate client --client 7001 --timeout 60s; }

quorate serve --id 1 --data store/1 --client 7001 --peer 1=7101 &
quorate init --client 7001
send 'SET greeting "hello world"' 'SET empty ""' 'SET count 41' 'INCR count' 'SET lease held EXAT 4102444800' 'SET removed soon' 'DEL removed'
send 'WATCH watched' MULTI 'SET watched 2' EXEC 'SET last after'
kill $!
wait $!
rm store/1/LOCK
