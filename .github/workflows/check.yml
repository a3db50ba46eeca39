name: check

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    # The check is only known to pass on Linux.
    continue-on-error: ${{ matrix.os != 'ubuntu-latest' }}
    timeout-minutes: 45
    defaults:
      run:
        shell: bash
    env:
      CARGO_INCREMENTAL: "0"
      # A fixed version, because each release of clippy adds lints.
      RUSTUP_TOOLCHAIN: 1.100.1
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt --no-self-update
      - run: bash .ci/check

  # The steps of `.ci/run` that guard the protocols and the pages. They need no root.
  protocols:
    strategy:
      fail-fast: false
      matrix:
        steps: [full-protocols, mutants, primitive-mutants, links test-lists pages]
    runs-on: ubuntu-latest
    timeout-minutes: 90
    env:
      RUSTUP_TOOLCHAIN: 1.100.1
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --no-self-update
      - if: contains(fromJSON('["full-protocols", "mutants", "primitive-mutants"]'), matrix.steps)
        run: cargo install --locked cargo-nextest --version 0.9.155
      - run: .ci/run ${{ matrix.steps }}
