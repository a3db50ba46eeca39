#!/usr/bin/env bash
# Runs the workload natively and on emulated targets, and fails unless all print the same digests.
#
#   run.sh [wasm32 | cortex-m4]...   compares these targets with the native run; the default is both
#   run.sh --sizes                   prints the heap and stack of each scenario on the Cortex-M4, and the size of the program
#
# It needs Node.js 26. It installs what else it lacks, for which it needs root on Debian.
set -euo pipefail
cd "$(dirname "$0")/../.."
source .ci/cross-compiler
here=testing/platforms qemu=${XDG_CACHE_HOME:-$HOME/.cache}/quorate-ci/qemu
export RUSTC=/usr/bin/rustc CARGO_INCREMENTAL=0 CARGO_TARGET_DIR=$PWD/target/workload
export CARGO_TARGET_WASM32_WASIP1_LINKER=wasm-ld-19 CARGO_TARGET_THUMBV7EM_NONE_EABIHF_LINKER=ld.lld-19

# The emulator is only unpacked, because installing it would remove a newer qemu-utils.
unpack_qemu() (
  mkdir -p "$qemu"
  cd "$qemu"
  rm -f ./*.deb
  apt-get update -qq
  apt-get download -qq qemu-system-arm
  apt-get satisfy -y -qq --no-remove --no-install-recommends "$(dpkg-deb --field ./*.deb Depends | sed 's/, qemu-[^,]*//g')" >/dev/null
  dpkg-deb --extract ./*.deb .
)

# Sets `program`. Overflow checks and debug assertions are on for every target.
compile() { # target of rustc, arguments of `cargo rustc`
  /usr/bin/cargo rustc "${cross_options[@]}" --quiet --package quorate-platforms --target "$@"
  program=$CARGO_TARGET_DIR/$1/debug/quorate-platforms
}

# Sets `command` to what runs the workload on a target.
prepare() { # target
  case $1 in
    native)
      compile "$($RUSTC -vV | sed -n 's/^host: //p')"
      command=("$program") ;;
    wasm32)
      compile wasm32-wasip1 -Zbuild-std=std,panic_abort -Zbuild-std-features= -- \
        -Clink-self-contained=no -Clink-arg=/usr/lib/wasm32-wasi/crt1-command.o -L/usr/lib/wasm32-wasi
      command=(node --no-warnings "$here/wasi.mjs" "$program.wasm") ;;
    cortex-m4)
      "$qemu/usr/bin/qemu-system-arm" --version >/dev/null 2>&1 || unpack_qemu
      compile thumbv7em-none-eabihf -Zbuild-std=core,alloc --config 'profile.dev.opt-level="z"' -- -Clink-arg=-Tlink.x -L$here
      command=("$qemu/usr/bin/qemu-system-arm" -machine mps2-an386 -nodefaults -display none -semihosting -kernel "${program#"$PWD"/}") ;;
    *) echo "there is no target '$1'; the targets are wasm32 and cortex-m4" >&2 && exit 2 ;;
  esac
}

# A hard fault on the board is an endless loop. QEMU warns that the board has no network.
execute() { timeout --foreground 900 "${command[@]}" "$@" </dev/null 2> >(grep -v "has no peer" >&2); }

compare() { # targets
  local status=0 target
  prepare native
  execute | tee "$CARGO_TARGET_DIR/native.txt"
  for target; do
    prepare "$target"
    if execute | diff --unified=0 --label native --label "$target" "$CARGO_TARGET_DIR/native.txt" -; then
      echo "$target: the same digests (${SECONDS}s)"
    else
      echo "FAILED: $target" && status=1
    fi
  done
  return $status
}

# The board's RAM is a file of zeros, in which heap and stack leave their high-water marks.
sizes() {
  local ram=$CARGO_TARGET_DIR/ram scenarios
  prepare cortex-m4
  scenarios=$(execute | cut -d ' ' -f 1)
  for scenario in $scenarios; do
    rm -f "$ram"
    execute -append "$scenario" -machine memory-backend=ram -object "memory-backend-file,id=ram,size=16M,share=on,mem-path=$ram" >/dev/null
    python3 -c '
import sys
ram = open(sys.argv[2], "rb").read()
heap, stack = ram[:7 << 20].rstrip(b"\0"), ram[9 << 20:].lstrip(b"\0")
print(f"{sys.argv[1]:20} heap {len(heap):9,} stack {len(stack):6,}")' "$scenario" "$ram"
  done
  size "$program"
}

install_debian_compiler
case $* in
  --sizes) sizes ;;
  '') compare wasm32 cortex-m4 ;;
  *) compare "$@" ;;
esac
