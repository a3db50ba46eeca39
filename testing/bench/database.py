#!/usr/bin/env python3
"""Measures memory and restart time of the example `redb_kv`, with processes that are killed. Needs Linux, and prints Markdown.

Three nodes are loaded in stages, and after each stage every node is killed under writes and restarted. Then a follower misses some
writes. At last a fourth node joins under writes, and is killed in mid-stream. Fails if the checksums differ, a node exceeds the memory
limit, or the follower receives much more than it has missed.
"""

import argparse
import os
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path

RSS_MIB_MAX = 300
MISSED_MB, RECEIVED_MB_MAX = 70, 100


class Node:
    """A node of the example, across its restarts."""

    def __init__(self, program: Path, directory: Path, number: int, addresses: list[str]) -> None:
        listed = [f"{n}={address}" for n, address in enumerate(addresses[: max(3, number)], 1)]
        self.number = number
        self.directory = directory / str(number)
        self.program = program
        self.arguments = [str(self.directory), str(number), *listed]
        self.earlier_peak_mib = 0.0
        self.start(is_new=number == 1)

    def start(self, is_new: bool = False) -> None:
        mode = "new" if is_new else "start" if self.number <= 3 else "join"
        command = [str(self.program), mode, *self.arguments]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
        self.read()

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()

    def kill(self) -> None:
        self.earlier_peak_mib = self.peak_mib()
        self.stop()

    def send(self, line: str) -> None:
        print(line, file=self.process.stdin)

    def read(self) -> str:
        assert self.process.stdout
        line: str = self.process.stdout.readline()
        if not line or line.startswith("error"):
            raise RuntimeError(f"node {self.number}: {line or 'the process has ended'}")
        return line.strip()

    def ask(self, line: str) -> str:
        self.send(line)
        return self.read()

    def metric(self, name: str) -> float:
        self.send("metrics")
        return float(dict(line.rsplit(" ", 1) for line in iter(self.read, ""))[name])

    def peak_mib(self) -> float:
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return max(self.earlier_peak_mib, int(status.split("VmHWM:")[1].split()[0]) / 1024)

    def cpu_seconds(self) -> float:
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def free_addresses(count: int) -> list[str]:
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return [f"127.0.0.1:{it.getsockname()[1]}" for it in sockets]


@contextmanager
def steady_writes(node: Node, prefix: str, rate: int = 1) -> Iterator[list[float]]:
    """Writes `rate` MB of new rows per second through the node, or as much as the cluster accepts. Yields the seconds of each MB."""
    took: list[float] = []
    done = threading.Event()

    def write() -> None:
        megabytes, pause = 0, 0.0
        while not done.wait(pause):
            began = time.monotonic()
            node.ask(f"load {prefix}-{megabytes}- 1")
            took.append(time.monotonic() - began)
            megabytes, pause = megabytes + 1, max(0.0, 1 / rate - took[-1])

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            yield took
        finally:
            done.set()
        writer.result()


def peaks(nodes: list[Node]) -> str:
    return ", ".join(f"{node.peak_mib():.0f}" for node in nodes)


def restart_each(nodes: list[Node], megabytes: int) -> None:
    """Prints how long each node takes from its start after SIGKILL to its first linearizable read."""
    opened, answered, cpu = [], [], []
    for place, node in enumerate(nodes):
        with steady_writes(nodes[place - 1], f"restart-{megabytes}-{place}"):
            time.sleep(1.5)
            node.kill()
            began = time.monotonic()
            node.start()
            opened.append(time.monotonic() - began)
            node.ask("get nothing")
            answered.append(time.monotonic() - began)
            cpu.append(node.cpu_seconds())
    cells = [", ".join(f"{seconds:.2f}" for seconds in column) for column in (opened, answered, cpu)]
    file_mb = (nodes[0].directory / "kv.redb").stat().st_size // 10**6
    print(f"| {megabytes} | {file_mb} | {' | '.join(cells)} | {peaks(nodes)} |")


def leader_of(nodes: list[Node]) -> Node:
    nodes[0].ask("get nothing")
    return max(nodes, key=lambda node: node.metric("quorate_leads"))


def absence(nodes: list[Node]) -> None:
    """A follower misses writes. With `restart`, both other nodes are killed and restarted before it returns."""
    print()
    for restart in (False, True):
        leader = leader_of(nodes)
        follower = next(node for node in nodes if node is not leader)
        follower.ask("get nothing")
        follower.kill()
        leader.ask(f"load absence-{restart}- {MISSED_MB}")
        for node in nodes:
            if restart and node is not follower:
                node.kill()
                node.start()
        began = time.monotonic()
        follower.start()
        follower.ask("get nothing")
        received = follower.metric("quorate_stream_bytes_received_total") / 10**6
        others = ", after the others had restarted" if restart else ""
        print(f"A follower that had missed {MISSED_MB} MB received a stream of {received:.0f} MB in {time.monotonic() - began:.1f} s{others}.")
        if received > RECEIVED_MB_MAX:
            sys.exit("It has received too much.")


def join(nodes: list[Node], address: str, megabytes: int) -> None:
    """Adds the last node, and kills it when it has received a third of the data."""
    joining, began, failed_before = nodes[-1], time.monotonic(), int(nodes[0].ask("retries"))
    with steady_writes(nodes[0], "join", rate=5) as took:
        nodes[1].send(f"add {joining.number} {address}")
        while (received := joining.metric("quorate_stream_bytes_received_total") / 10**6) < megabytes / 3:
            time.sleep(0.1)
        if joining.metric("quorate_streams_installed_total"):
            raise RuntimeError("the stream ended before the kill: use more data")
        joining.kill()
        print(f"\nNode 4 was killed after {time.monotonic() - began:.0f} s, with {received:.0f} MB of its stream.")
        began = time.monotonic()
        joining.start()
        nodes[1].read()
        joining.ask("get nothing")
        print(f"It was a voter and answered a read {time.monotonic() - began:.0f} s after its restart.")
    failed = nodes[0].ask("retries")
    print(f"Meanwhile {len(took)} MB were written. The slowest MB took {max(took):.2f} s, and {int(failed) - failed_before} attempts failed.")


def file_system(directory: str) -> str:
    """Its type, and for ext4 whether it has a journal, on which the cost of a sync depends."""
    command = ["findmnt", "--noheadings", "--raw", "--output", "FSTYPE,SOURCE", "--target", directory]
    kind, device = subprocess.check_output(command, text=True).splitlines()[-1].split(" ", 1)
    task = Path("/sys/fs/ext4", Path(device).resolve().name, "journal_task")
    if task.exists():
        kind += " without a journal" if task.read_text().strip() == "<none>" else " with a journal"
    return f"{kind} on {device}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="the built example")
    parser.add_argument("--megabytes", type=int, nargs="+", default=[250, 1000, 4000], help="the size after each stage")
    parser.add_argument("--directory", type=Path, default=Path("target"), help="where the data is kept during the run")
    arguments = parser.parse_args()
    addresses = free_addresses(4)
    nodes: list[Node] = []
    with tempfile.TemporaryDirectory(dir=arguments.directory) as directory, ExitStack() as stack:

        def start(number: int) -> None:
            nodes.append(Node(arguments.program, Path(directory), number, addresses))
            stack.callback(nodes[-1].stop)

        for number in (1, 2, 3):
            start(number)
        print(f"File system: {file_system(directory)}\n")
        print("| data, MB | file, MB | started, s | first read, s | CPU until then, s | peak RSS so far, MiB |\n|---|---|---|---|---|---|")
        loaded = 0
        for megabytes in sorted(arguments.megabytes):
            leader_of(nodes).ask(f"load stage-{megabytes}- {megabytes - loaded}")
            loaded = megabytes
            restart_each(nodes, megabytes)
        absence(nodes)
        start(4)
        join(nodes, addresses[3], loaded)

        for node in nodes:
            node.send("checksum")
        checksums = [node.read() for node in nodes]
        print("\n| node | peak RSS, MiB | contents |\n|---|---|---|")
        for node, checksum in zip(nodes, checksums):
            print(f"| {node.number} | {node.peak_mib():.0f} | {checksum} |")
        if len(set(checksums)) > 1:
            sys.exit("The checksums differ.")
        if any(node.peak_mib() > RSS_MIB_MAX for node in nodes):
            sys.exit(f"A node has exceeded {RSS_MIB_MAX} MiB.")


if __name__ == "__main__":
    main()
