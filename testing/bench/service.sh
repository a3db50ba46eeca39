#!/bin/sh
# Measures writes of a running quorate-service and its I/O floor. `testing/bench/service.sh --help` lists the options.
set -eu
cd "$(dirname "$0")/../.."
exec cargo run --release --locked -p quorate-bench-store --bin service -- "$@"
