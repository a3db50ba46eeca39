#!/usr/bin/env python3
"""Measures how a follower of the example `raft_sqlite` fetches a large database under steady writes. Needs Linux, and prints Markdown.

Three nodes are loaded. In each round a follower is killed, misses more writes than the log holds, and returns, in every second round
without its directory. Fails if a write fails, the databases differ, a node exceeds the memory limit, or the follower needs more than three
times as long as copying its database and syncing the copy.
"""

import argparse
import os
import queue
import shutil
import signal
import sqlite3
import subprocess
import sys
import tempfile
import threading
import time
import zlib
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

from database import file_system, free_addresses

RSS_MB_MAX = 400
COPIES_MAX = 3
VALUE_BYTES = 10_000
WRITES_PER_SECOND = 200
# More than the leader keeps for a follower, and the log between two compactions, together.
MISSED_MB = 250
# How many writes of a bulk load are in flight.
WINDOW = 200
TIMEOUT_SECONDS = 120


class Node:
    """A node of the example, across its restarts."""

    def __init__(self, program: Path, directory: Path, number: int, addresses: list[str]) -> None:
        self.number = number
        self.address = addresses[number - 1]
        self.program = program
        self.directory = directory / str(number)
        self.database = self.directory / "state.sqlite"
        self.log = directory / f"{number}.log"
        self.arguments = [str(self.directory), str(number), self.address, ",".join(addresses)]
        self.earlier_peak_mb = 0.0
        self.start("new" if number == 1 else "start")

    def start(self, mode: str) -> None:
        command = [str(self.program), mode, *self.arguments]
        with self.log.open("w") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True, bufsize=1)
        self.read()

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()

    def kill(self) -> None:
        self.earlier_peak_mb = self.peak_mb()
        self.stop()

    def send(self, line: str) -> None:
        print(line, file=self.process.stdin)

    def read(self) -> str:
        assert self.process.stdout
        line: str = self.process.stdout.readline()
        if not line:
            raise RuntimeError(f"node {self.number} has exited: {self.log.read_text()}")
        return line.strip()

    def catch_up(self) -> None:
        """Returns when the node has served a linearizable read."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while time.monotonic() < deadline:
            self.send("get nothing")
            if self.read() == "nothing is not set":
                return
        raise RuntimeError(f"node {self.number} does not catch up: {self.log.read_text()}")

    def change(self, line: str, voters: list[int]) -> None:
        """Types a membership change until the leader accepts it, and waits for these voters, if any are given."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        expected = [f"[{', '.join(f'n{voter}' for voter in sorted(voters))}]"]
        is_accepted = False
        while not is_accepted or (voters and self.logged("the voters are ")[-1:] != expected):
            if time.monotonic() > deadline:
                raise RuntimeError(f"`{line}` does not complete: {self.log.read_text()}")
            if not is_accepted:
                self.send(line)
                is_accepted = self.read().endswith(": ok")
            time.sleep(0.01)

    def logged(self, prefix: str) -> list[str]:
        return [line.removeprefix(prefix) for line in self.log.read_text().splitlines() if line.startswith(prefix)]

    def peak_mb(self) -> float:
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return max(self.earlier_peak_mb, int(status.split("VmHWM:")[1].split()[0]) * 1024 / 10**6)


class Client:
    """Writes new keys through one node, and records the outcomes."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.began: list[float] = []
        self.slowest = 0.0
        self.failures: list[str] = []

    def begin(self) -> None:
        key = len(self.began)
        self.began.append(time.monotonic())
        self.node.send(f"put {key:012} {os.urandom(VALUE_BYTES // 2).hex()}")

    def complete(self) -> None:
        key, outcome = self.node.read().split(": ", 1)
        self.slowest = max(self.slowest, time.monotonic() - self.began[int(key)])
        if outcome != "ok":
            self.failures.append(outcome)

    def load(self, megabytes: int) -> None:
        writes = megabytes * 10**6 // VALUE_BYTES
        for step in range(writes + WINDOW):
            if step < writes:
                self.begin()
            if step >= WINDOW:
                self.complete()

    @contextmanager
    def steady_writes(self) -> Iterator[None]:
        """Writes at a fixed rate, without waiting for outcomes."""
        done = threading.Event()
        has_more: queue.Queue[bool] = queue.Queue()

        def write() -> None:
            due = time.monotonic()
            try:
                while not done.wait(max(0.0, due - time.monotonic())):
                    self.begin()
                    has_more.put(True)
                    due += 1 / WRITES_PER_SECOND
            finally:
                has_more.put(False)

        def collect() -> None:
            while has_more.get():
                self.complete()

        with ThreadPoolExecutor() as pool:
            threads = [pool.submit(write), pool.submit(collect)]
            try:
                yield
            finally:
                done.set()
            for thread in threads:
                thread.result()


def seconds_to_copy(source: Path, target: Path) -> float:
    os.sync()
    began = time.monotonic()
    subprocess.run(["cp", "--reflink=never", "--sparse=never", source, target], check=True)
    subprocess.run(["sync", target], check=True)
    seconds = time.monotonic() - began

    target.unlink()
    os.sync()
    return seconds


def run_round(client: Client, follower: Node, other: Node, loses_disk: bool) -> float:
    """Prints a row, and returns the time to catch up as a multiple of the time to copy."""
    follower.kill()
    client.load(MISSED_MB)
    if loses_disk:
        shutil.rmtree(follower.directory)
        other.change(f"remove {follower.number}", voters=[client.node.number, other.number])

    # Another process may read the leader's file, although the copy is torn.
    source = client.node.database
    with client.steady_writes():
        copy = seconds_to_copy(source, source.parent.with_name("copy"))

    megabytes = source.stat().st_size / 10**6
    client.slowest = 0.0
    failed_before = len(client.failures)
    with client.steady_writes():
        began = time.monotonic()
        follower.start("start")
        if loses_disk:
            other.change(f"add {follower.number} {follower.address}", voters=[])
        follower.catch_up()
        seconds = time.monotonic() - began

    if not follower.logged("replaced the database"):
        sys.exit("The follower has caught up without a fetch.")
    case = "has lost its disk" if loses_disk else "was down"
    times = f"{copy:.1f} | {seconds:.1f} | {seconds / copy:.1f} | {client.slowest:.2f}"
    print(f"| {case} | {megabytes:.0f} | {times} | {len(client.failures) - failed_before} |", flush=True)
    return seconds / copy


def contents(database: Path) -> str:
    rows = 0
    checksum = 0
    with closing(sqlite3.connect(database)) as sql:
        for key, version, value in sql.execute("SELECT * FROM pairs ORDER BY key"):
            rows += 1
            checksum = zlib.crc32(f"{key} {version} {value}".encode(), checksum)
    return f"{rows} rows, checksum {checksum:08x}"


def measure(nodes: list[Node], megabytes: int, rounds: int) -> list[str]:
    """Returns the limits that were exceeded."""
    nodes[0].catch_up()
    leader = nodes[int(nodes[0].logged("the leader is n")[-1]) - 1]
    followers = [node for node in nodes if node is not leader]
    client = Client(leader)
    client.load(megabytes)

    print("| the follower | database, MB | copy, s | catching up, s | ratio | slowest write, s | failed writes |\n|---|---|---|---|---|---|---|")
    ratios = []
    for number in range(rounds):
        for follower in followers:
            follower.catch_up()
        place = number // 2 % 2
        ratios.append(run_round(client, followers[place], followers[1 - place], loses_disk=number % 2 == 1))

    for node in nodes:
        node.catch_up()
    for node in nodes:
        node.kill()
    found = [contents(node.database) for node in nodes]
    print("\n| node | peak RSS, MB | contents |\n|---|---|---|")
    for node, content in zip(nodes, found, strict=True):
        print(f"| {node.number}{', the leader' if node is leader else ''} | {node.earlier_peak_mb:.0f} | {content} |")
    print(f"\n{len(client.failures)} of {len(client.began)} writes failed, including those of the bulk loads.")

    problems = {
        f"Writes have failed: {set(client.failures)}": bool(client.failures),
        "The databases differ, or lack writes.": len(set(found)) > 1 or not found[0].startswith(f"{len(client.began)} rows"),
        f"A node has exceeded {RSS_MB_MAX} MB.": any(node.earlier_peak_mb > RSS_MB_MAX for node in nodes),
        f"Catching up has taken longer than {COPIES_MAX} copies.": max(ratios) > COPIES_MAX,
    }
    return [problem for problem, is_present in problems.items() if is_present]


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="the built example")
    parser.add_argument("--megabytes", type=positive, default=2000, help="the data before the first round")
    parser.add_argument("--rounds", type=positive, default=2)
    parser.add_argument("--directory", type=Path, default=Path("target"), help="where the data is kept during the run")
    arguments = parser.parse_args()
    if not arguments.program.is_file() or not arguments.directory.is_dir():
        parser.error(f"the file {arguments.program} and the directory {arguments.directory} must exist")

    signal.signal(signal.SIGTERM, signal.default_int_handler)  # stop the nodes and delete their data
    addresses = free_addresses(3)
    with tempfile.TemporaryDirectory(dir=arguments.directory) as directory, ExitStack() as stack:
        nodes = []
        for number in (1, 2, 3):
            nodes.append(Node(arguments.program.resolve(), Path(directory), number, addresses))
            stack.callback(nodes[-1].stop)

        print(f"File system: {file_system(directory)}\n")
        problems = measure(nodes, arguments.megabytes, arguments.rounds)
    if problems:
        sys.exit("\n".join(problems))


if __name__ == "__main__":
    main()
