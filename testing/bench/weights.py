#!/usr/bin/env python3
"""Prints what each primitive adds to a project, beside its best-known peer, as Markdown.

Each crate is the only dependency of a new package: ours with its default features, which have its algorithms, and the peer
without optional ones. Lines are those of the crate and of the crates of its project that are compiled for it. They are
counted after `rustfmt` with its default settings, without empty lines, comments and unit tests. Dependencies are all other
crates that are compiled, the project's own too. Seconds are the CPU time of a first `cargo build`. Lines and seconds are
rounded to two digits.

Arguments such as `raft` select rows.
"""

import json
import os
import re
import resource
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

root = Path(__file__).resolve().parents[2]
# The versions that the other benchmarks use.
PEERS = {
    "raft": ("raft", 'version = "0.7", features = ["protobuf-codec"]'),  # It does not compile without a codec.
    "paxos": ("omnipaxos", 'version = "0.2"'),
    "replication": ("crdts", 'version = "7.3"'),
    "gossip": ("foca", 'version = "2.0"'),
    "txn": ("steno", 'version = "0.5"'),
    "vclock": ("uhlc", 'version = "0.9"'),
    "hashring": ("hashring", 'version = "0.3"'),
    "phi-detector": ("phi-accrual-failure-detector", 'version = "0.1"'),
}

COMMENT_OR_LITERAL = re.compile(
    r"""
      (?P<comment> //[^\n]* | /\*.*?\*/ )
    | \bb?r(?P<hashes>\#*)".*?"(?P=hashes)
    | "(?:\\.|[^"\\])*"
    | '(?:\\.[^']*|[^'\\])'
    """,
    re.DOTALL | re.VERBOSE,
)
ONLY_IN_TESTS = re.compile(r"#\[cfg\((all\()?(test|doctest)\b")
FIELD = re.compile(r"(pub\S* )?\w+:( |$)")
MODULE = re.compile(r'^(?:#\[path = "(?P<path>.*)"\]\n(?:#.*\n)*)?(?:pub\S* )?mod (?P<name>\w+);', re.MULTILINE)


def code_lines(text):
    """Returns the lines that have code. The brackets in literals are masked."""

    def mask(match):
        if match["comment"]:
            return "\n" * match[0].count("\n")
        return re.sub(r"[][(){}]", "_", match[0])

    lines = (line.strip() for line in COMMENT_OR_LITERAL.sub(mask, text).splitlines())
    return [line for line in lines if line]


def without_tests(lines):
    """Leaves out each item, field or statement that has the attribute `#[cfg(test)]`."""
    lines = iter(lines)
    for line in lines:
        if ONLY_IN_TESTS.match(line):
            line = next(it for it in lines if not it.startswith("#["))
        elif line != "mod tests {":  # uhlc has one without the attribute.
            yield line
            continue

        ends = (",",) if FIELD.match(line) else (";", "}")
        depth = 0
        while True:
            depth += sum(map(line.count, "([{")) - sum(map(line.count, ")]}"))
            if depth == 0 and line.endswith(ends):
                break
            line = next(lines)


def module_lines(file, edition):
    """Returns the lines of a file and of the modules that it declares."""
    # The projects have different line widths, so all get the default one.
    command = ["rustfmt", "--edition", edition, "--config-path", os.devnull]
    text = subprocess.check_output(command, input=file.read_text(), text=True)
    lines = list(without_tests(code_lines(text)))

    directory = file.parent if file.name in ("lib.rs", "mod.rs") else file.with_suffix("")
    for path, name in MODULE.findall("\n".join(lines)):
        child = file.parent / path if path else directory / f"{name}.rs"
        lines += module_lines(child if child.exists() else directory / name / "mod.rs", edition)
    return lines


def count(package):
    return len(module_lines(Path(package["manifest_path"]).parent / "src/lib.rs", package["edition"]))


def rounded(number):
    return f"{float(f'{number:.2g}'):,g}"


def cpu_seconds():
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def weigh(project, name, source):
    """Returns the version, and the cells of the table. The names of the project's crates start with `project`."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "src").mkdir()
        Path(folder, "src/lib.rs").write_text(f"use {name.replace('-', '_')} as _;\n")
        dependency = f"{name} = {{ {source} }}"
        Path(folder, "Cargo.toml").write_text(f'[package]\nname = "user"\nedition = "2024"\n[dependencies]\n{dependency}\n')
        shutil.copy(root / "Cargo.lock", folder)  # for the same versions
        # Ours come by path, which alone would make their build incremental.
        environment = os.environ | {"CARGO_INCREMENTAL": "0", "CARGO_TARGET_DIR": f"{folder}/target"}
        cargo = lambda *words: subprocess.check_output(["cargo", "--quiet", *words], cwd=folder, env=environment)
        packages = json.loads(cargo("metadata", "--format-version=1"))["packages"]
        before = cpu_seconds()
        messages = map(json.loads, cargo("build", "--message-format=json").splitlines())
        seconds = cpu_seconds() - before
    built = {it["package_id"] for it in messages if it["reason"] == "compiler-artifact"}
    lines = {it["name"]: count(it) for it in packages if it["id"] in built and it["name"].startswith(project)}
    version = next(it["version"] for it in packages if it["name"] == name)
    return version, f"{rounded(sum(lines.values()))} | {rounded(lines[name])} | {len(built) - 2} | {rounded(seconds)}"


def main():
    crates = sys.argv[1:] or PEERS
    if not PEERS.keys() >= set(crates):
        sys.exit(f"usage: weights.py [{'|'.join(PEERS)}]...")

    print("| crate | lines | alone | dependencies | seconds | peer | lines | alone | dependencies | seconds |")
    print("|---|---:|---:|---:|---:|---|---:|---:|---:|---:|")
    for crate in crates:
        peer, source = PEERS[crate]
        _, ours = weigh("quorate", f"quorate-{crate}", f"path = {json.dumps(str(root / crate), ensure_ascii=False)}")
        version, theirs = weigh(peer, peer, f"{source}, default-features = false")
        print(f"| `quorate-{crate}` | {ours} | {peer} {version} | {theirs} |", flush=True)


if __name__ == "__main__":
    main()
