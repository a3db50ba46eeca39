#!/bin/sh
# Measures writes of a running quorate-service and of hiqlite. `testing/bench/service.sh --help` lists the options.
set -eu
cd "$(dirname "$0")/../.."
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-target}"
target=$CARGO_TARGET_DIR
case "$*" in *hiqlite*)
    mkdir -p "$target/hiqlite"
    cat >"$target/hiqlite/Cargo.toml" <<EOF
package = { name = "hiqlite-node", edition = "2024" }
bin = [{ name = "hiqlite-node", path = "$PWD/testing/bench/store/hiqlite.rs" }]
profile.release.lto = "off"
profile.release.codegen-units = 1
# Without TLS, it is never called.
profile.release.package.aws-lc-sys.opt-level = 0
[workspace]
[dependencies]
hiqlite = { version = "=0.15.3", default-features = false, features = ["cache"] }
rustix = { version = "1.1", features = ["time", "use-libc-auxv"] }
serde = { version = "1", features = ["derive"] }
serde_json = "1"
tokio = { version = "1", features = ["rt-multi-thread"] }
EOF
    cargo build --release --manifest-path "$target/hiqlite/Cargo.toml" --target-dir "$target"
esac
exec cargo run --release --locked --manifest-path testing/bench/Cargo.toml -p quorate-bench-store --bin service -- "$@"
