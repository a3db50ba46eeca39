#!/usr/bin/env bash
# Wrote `store-restored` into the current directory, with `quorate` in PATH. The argument is the path of `0dc5e1b4/store.dump`.
set -euo pipefail

for id in 1 2; do
  quorate serve --restore "$1" --id $id --data store-restored/$id --client 700$id --peer 1=7101 --peer 2=7102 --peer 3=7103 &
done
sleep 5
kill $(jobs -p)
wait
rm store-restored/*/LOCK
