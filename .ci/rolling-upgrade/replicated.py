"""The rolling upgrade of a cluster on Raft.

In each mixed cluster, nodes of both versions lead and are killed. Each version catches up from a snapshot of the other.
A leader of each version replaces a lost disk of the other, and a third disk is replaced after the upgrade.
"""

import shutil
import socket
from abc import abstractmethod
from pathlib import Path

from cluster import NODES, Cluster, free_ports


class Replicated(Cluster):
    writes_per_step = 100

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        ports = free_ports(2 * len(NODES), socket.SOCK_STREAM)
        self.client_ports = {node: ports.pop() for node in sorted(NODES)}
        self.peer_ports = {node: ports.pop() for node in sorted(NODES)}

    @abstractmethod
    def start(self, node: int, version: Path) -> None: ...

    @abstractmethod
    def create(self, version: Path) -> None:
        """Makes the operator's request for a new cluster."""

    @abstractmethod
    def start_load(self) -> None:
        """Starts clients on each node, and returns when each node has a snapshot."""

    @abstractmethod
    def writes(self, node: int) -> int:
        """The number of writes that this node has acknowledged."""

    @abstractmethod
    def is_leader(self, node: int) -> bool: ...

    @abstractmethod
    def last_index(self, node: int) -> int: ...

    @abstractmethod
    def snapshots_restored(self, node: int) -> int: ...

    @abstractmethod
    def compact(self, nodes: frozenset[int], index: int) -> None:
        """Returns when the logs of these nodes begin after this index."""

    @abstractmethod
    def replace_disk(self, node: int, version: Path) -> bool:
        """Makes the operator's request for a node that runs with an empty directory. Returns whether it has succeeded."""

    def upgrade_each_node(self, old: Path, new: Path) -> None:
        versions = dict.fromkeys(NODES, old)
        for node in NODES:
            self.start(node, old)
        self.create(old)
        self.start_load()

        for node in sorted(NODES):
            self.stop(node)
            self.leave_behind(node)
            versions[node] = new
            self.start(node, new)

            # It restores one from its own disk, and one from the leader.
            self.wait_for(f"a snapshot for node {node}", lambda node: self.snapshots_restored(node) >= 2, node)
            self.kill_a_leader_of_each_version(versions, old)
            print(f"node {node} is upgraded, and each version in the cluster has led since", flush=True)

            # In a mixed cluster, this node is the only one of its version, so the leader has the other.
            self.lose_and_replace_a_disk(3 if node == 2 else 1, versions)

    def lose_and_replace_a_disk(self, node: int, versions: dict[int, Path]) -> None:
        self.kill(node)
        shutil.rmtree(self.directory / str(node))
        self.start(node, versions[node])
        self.wait_for_writes(NODES - {node})
        self.wait_for("the replacement of the disk", self.replace_disk, node, versions[node])

        # Each write now needs the new disk.
        self.kill(2)
        self.wait_for_writes(NODES - {2})
        self.start(2, versions[2])
        self.wait_for_writes(NODES)
        print(f"node {node} has lost its disk, and is a member with a new one", flush=True)

    def kill_a_leader_of_each_version(self, versions: dict[int, Path], old: Path) -> None:
        have_led: set[Path] = set()
        while have_led != set(versions.values()):
            leader = self.wait_for_writes_under_one_leader()
            self.kill(leader)
            self.wait_for_writes(NODES - {leader})

            if versions[leader] == old and old not in have_led:
                self.leave_behind(leader)
            have_led.add(versions[leader])
            self.start(leader, versions[leader])

        self.wait_for_writes(NODES)

    def wait_for_writes_under_one_leader(self) -> int:
        """Returns the leader."""
        while True:
            leader = self.wait_for("a leader", lambda: next(filter(self.is_leader, NODES), None))
            self.wait_for_writes(NODES)
            if self.is_leader(leader):
                return leader

    def wait_for_writes(self, nodes: frozenset[int], count: int | None = None) -> None:
        targets = {node: self.writes(node) + (count or self.writes_per_step) for node in nodes}
        for node in nodes:
            self.wait_for(f"writes on node {node}", lambda node: self.writes(node) >= targets[node], node)

    def leave_behind(self, node: int) -> None:
        """Returns when a node that is down needs a snapshot."""
        others = NODES - {node}
        self.wait_for_writes(others)
        missed = max(self.last_index(other) for other in others)
        self.compact(others, missed)
