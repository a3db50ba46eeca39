"""The store, `quorate serve`.

Clients append unique words to one value. Each reply is the new length, so it says where the word must be at the end.
"""

import contextlib
import functools
import itertools
import socket
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

from cluster import NODES, TIMEOUT_SECONDS
from replicated import Replicated

CLIENTS_PER_NODE = 4
# With these, each node soon takes snapshots and checkpoints.
LIMITS = ["--snapshot-log-bytes-min=16K", "--checkpoint-bytes-min=64K"]


class Write(NamedTuple):
    word: str
    end: int


@contextlib.contextmanager
def connect(port: int) -> Iterator[Callable[[str], str]]:
    """Yields a function that sends a command and returns its reply. An error reply is an `OSError`."""
    with socket.create_connection(("127.0.0.1", port), timeout=30) as stream, stream.makefile("rb") as replies:

        def call(command: str) -> str:
            stream.sendall(f"{command}\r\n".encode())
            line = replies.readline().decode()
            if not line.startswith((":", "$")) or not line.endswith("\r\n"):
                raise OSError(line)

            number = line[1:-2]
            if line.startswith(":"):
                return number
            return replies.read(int(number) + 2)[:-2].decode()

        yield call


class Store(Replicated):
    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.numbers = itertools.count()
        self.acknowledged: dict[int, list[Write]] = {node: [] for node in NODES}

    def upgrade(self, old: Path, new: Path) -> None:
        self.upgrade_each_node(old, new)
        self.end_load()
        self.check_words()

    def start(self, node: int, version: Path) -> None:
        own = [f"--id={node}", f"--data={self.directory}/{node}", f"--client={self.client_ports[node]}"]
        peers = [f"--peer={peer}={port}" for peer, port in self.peer_ports.items()]
        self.spawn(node, [f"{version}/quorate", "serve", *own, *peers, *LIMITS])

    def create(self, version: Path) -> None:
        command = [f"{version}/quorate", "init", f"--client={self.client_ports[1]}", f"--timeout={TIMEOUT_SECONDS}s"]
        subprocess.run(command, stdout=subprocess.DEVNULL, timeout=TIMEOUT_SECONDS, check=True)

    def replace_disk(self, node: int, version: Path) -> bool:
        command = [f"{version}/quorate", "member", "replace-disk", str(node), str(self.peer_ports[node])]
        clients = [f"--client={port}" for port in self.client_ports.values()]
        return subprocess.run([*command, *clients], stdout=subprocess.DEVNULL, timeout=TIMEOUT_SECONDS, check=False).returncode == 0

    def start_load(self) -> None:
        for node in NODES:
            for _ in range(CLIENTS_PER_NODE):
                self.add_load(functools.partial(self.append_and_read, node))
            self.add_load(functools.partial(self.watch_missing_key, node))
        self.wait_for_writes(NODES, 1_000)

    def append_and_read(self, node: int) -> None:
        with connect(self.client_ports[node]) as call:
            while not self.load_has_ended.is_set():
                word = f"{next(self.numbers)},"
                end = int(call(f"APPEND words {word}"))
                self.acknowledged[node].append(Write(word, end))

                known = max(writes[-1].end for writes in self.acknowledged.values() if writes)
                length = int(call("STRLEN words"))
                assert length >= known, f"node {node} has read {length} bytes after {known} were acknowledged"

    def watch_missing_key(self, node: int) -> None:
        """Such a transaction has its own kind of log entry, which both versions must read."""
        with socket.create_connection(("127.0.0.1", self.client_ports[node]), timeout=30) as stream, stream.makefile("rb") as replies:
            while not self.load_has_ended.wait(0.1):
                stream.sendall(b"WATCH missing\r\nMULTI\r\nEXEC\r\n")
                lines = [replies.readline() for _ in range(3)]
                if lines != [b"+OK\r\n", b"+OK\r\n", b"*0\r\n"]:
                    raise OSError(lines)

    def check_words(self) -> None:
        writes = list(itertools.chain(*self.acknowledged.values()))
        sent = {str(number) for number in range(next(self.numbers))}

        for node in NODES:
            text = self.wait_for(f"a read on node {node}", self.call, node, "GET words")
            lost = [write for write in writes if not text.endswith(write.word, 0, write.end)]
            assert not lost, f"node {node} has lost or moved {len(lost)} writes, such as {lost[0]}"

            words = text.split(",")[:-1]
            assert len(words) == len(set(words)), f"node {node} has applied a write twice"
            assert set(words) <= sent, f"node {node} has words that no client has written"

        print(f"all {len(writes)} acknowledged writes are in their places, and no read was stale", flush=True)

    def call(self, node: int, command: str) -> str:
        with connect(self.client_ports[node]) as call:
            return call(command)

    def info(self, node: int) -> dict[str, str]:
        lines = self.call(node, "INFO").splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line)

    def writes(self, node: int) -> int:
        return len(self.acknowledged[node])

    def is_leader(self, node: int) -> bool:
        return self.info(node)["raft_role"] == "leader"

    def last_index(self, node: int) -> int:
        return int(self.info(node)["raft_last"])

    def snapshots_restored(self, node: int) -> int:
        return int(self.info(node)["snapshots_restored"])

    def compact(self, nodes: frozenset[int], index: int) -> None:
        """The nodes keep up to 4,096 entries, and for a while more if a node was catching up when it stopped."""
        self.wait_for_writes(nodes, 2_100)
        for node in nodes:
            self.wait_for(f"log compaction on node {node}", lambda node: int(self.info(node)["raft_first"]) > index, node)
