"""Three processes, and the threads that put load on them."""

import contextlib
import socket
import subprocess
import sys
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

NODES = frozenset({1, 2, 3})
TIMEOUT_SECONDS = 120
RETRY_SECONDS = 0.02

T = TypeVar("T")


def free_ports(count: int, kind: socket.SocketKind) -> list[int]:
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket(type=kind)) for _ in range(count)]
        for unbound in sockets:
            unbound.bind(("127.0.0.1", 0))
        return [bound.getsockname()[1] for bound in sockets]


class Cluster(ABC):
    """A version is the directory of its programs. An `OSError` means that a node is unavailable for now."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self.threads: list[threading.Thread] = []
        self.load_has_ended = threading.Event()
        self.failures: list[Exception] = []

    @abstractmethod
    def upgrade(self, old: Path, new: Path) -> None:
        """Starts the old version, replaces it node by node, and checks the outcome."""

    def log(self, node: int) -> Path:
        return self.directory / f"{node}.log"

    def spawn(self, node: int, command: list[str], output: Path | None = None) -> None:
        """Standard output goes to the node's log, unless it has a file of its own."""
        with open(self.log(node), "a") as log, open(output or self.log(node), "a") as stdout:
            self.processes[node] = subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=stdout, stderr=log)

    def stop(self, node: int) -> None:
        self.processes[node].terminate()
        status = self.processes[node].wait(TIMEOUT_SECONDS)
        del self.processes[node]
        assert status == 0, f"node {node} has stopped with status {status}"

    def kill(self, node: int) -> None:
        process = self.processes.pop(node)
        process.kill()
        process.wait()

    def add_load(self, work: Callable[[], None]) -> None:
        """Calls `work` again and again on a thread, until the load ends."""

        def repeat() -> None:
            while not self.load_has_ended.wait(RETRY_SECONDS):
                try:
                    work()
                except OSError:
                    continue
                except Exception as failure:
                    self.failures.append(failure)
                    return

        thread = threading.Thread(target=repeat)
        thread.start()
        self.threads.append(thread)

    def end_load(self) -> None:
        self.load_has_ended.set()
        for thread in self.threads:
            thread.join()
        self.check_for_failures()

    def check_for_failures(self) -> None:
        if self.failures:
            raise self.failures[0]
        for node, process in self.processes.items():
            assert process.poll() is None, f"node {node} has exited with status {process.returncode}"

    def wait_for(self, what: str, poll: Callable[..., T | None], *arguments: object) -> T:
        """Returns the first result of `poll` that is true."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while time.monotonic() < deadline:
            self.check_for_failures()
            with contextlib.suppress(OSError):
                if result := poll(*arguments):
                    return result
            time.sleep(RETRY_SECONDS)
        raise AssertionError(f"timed out while waiting for {what}")

    def print_logs(self) -> None:
        for log in sorted(self.directory.glob("*.log")):
            print(log.name, *log.read_text().splitlines()[-20:], sep="\n", file=sys.stderr)

    def close(self) -> None:
        self.load_has_ended.set()
        for node in list(self.processes):
            self.kill(node)
        for thread in self.threads:
            thread.join()
