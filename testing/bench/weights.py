#!/usr/bin/env python3
"""Prints what each primitive adds to a project, beside its best-known peer, as Markdown.

Each crate is the only dependency of a new package. Lines are those under its `src/`, without empty ones and comments. Dependencies are
all other crates that are compiled, ours too. Seconds are the CPU time of a first `cargo build`.
"""

import json
import os
import resource
import shutil
import subprocess
import tempfile
from pathlib import Path

root = Path(__file__).resolve().parents[2]
# The versions and features that the other benchmarks use. All else has its default features.
PEERS = {
    "raft": ("raft", '{ version = "0.7", default-features = false, features = ["protobuf-codec"] }'),
    "paxos": ("omnipaxos", '"0.2"'),
    "replication": ("crdts", '"7.3"'),
    "gossip": ("foca", '"2.0"'),
    "txn": ("steno", '"0.5"'),
    "vclock": ("uhlc", '"0.9"'),
    "hashring": ("hashring", '"0.3"'),
    "phi-detector": ("phi-accrual-failure-detector", '"0.1"'),
}


def cpu_seconds():
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def weigh(name, source):
    """Returns the version, and the cells of the table."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "src").mkdir()
        Path(folder, "src/lib.rs").touch()
        Path(folder, "Cargo.toml").write_text(f'[package]\nname = "user"\nedition = "2024"\n[dependencies]\n{name} = {source}\n')
        shutil.copy(root / "Cargo.lock", folder)  # for the same versions
        # Ours come by path, which alone would make their build incremental.
        environment = os.environ | {"CARGO_INCREMENTAL": "0", "CARGO_TARGET_DIR": f"{folder}/target"}
        cargo = lambda *words: subprocess.check_output(["cargo", "--quiet", *words], cwd=folder, env=environment)
        package = next(it for it in json.loads(cargo("metadata", "--format-version=1"))["packages"] if it["name"] == name)
        before = cpu_seconds()
        messages = map(json.loads, cargo("build", "--message-format=json").splitlines())
        seconds = cpu_seconds() - before
    built = {it["package_id"] for it in messages if it["reason"] == "compiler-artifact"}
    files = Path(package["manifest_path"]).parent.glob("src/**/*.rs")
    lines = sum(line.strip()[:2] not in ("", "//") for file in files for line in file.read_text().splitlines())
    return package["version"], f"{lines:,} | {len(built) - 2} | {seconds:.1f}"


print("| crate | lines | dependencies | seconds | peer | lines | dependencies | seconds |")
print("|---|---:|---:|---:|---|---:|---:|---:|")
for crate, (peer, source) in PEERS.items():
    _, ours = weigh(f"quorate-{crate}", f"{{ path = {json.dumps(str(root / crate), ensure_ascii=False)} }}")
    version, theirs = weigh(peer, source)
    print(f"| `quorate-{crate}` | {ours} | {peer} {version} | {theirs} |", flush=True)
