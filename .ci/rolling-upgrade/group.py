"""A group on `quorate-group`: members of `quorate gossip`.

In each round of the load, every member publishes the round's number under a key, and broadcasts it. A member must receive
every broadcast that another one sends while both are in the group, even while the third one is replaced.
"""

import collections
import contextlib
import itertools
import json
import socket
import time
from pathlib import Path

from cluster import NODES, Cluster, free_ports

ROUND_SECONDS = 0.1
ROUNDS_PER_STEP = 10


class View:
    """What one process has printed about the other members."""

    def __init__(self, output: Path) -> None:
        # Each is "up", or the reason why the member is gone.
        self.states: dict[int, str] = {}
        self.keys: dict[int, dict[str, str]] = collections.defaultdict(dict)
        self.broadcasts: dict[int, set[int]] = collections.defaultdict(set)

        complete_lines = output.read_text().split("\n")[:-1]
        for event in map(json.loads, complete_lines):
            match event["event"]:
                case "up":
                    self.states[event["id"]] = "up"
                case "gone":
                    self.states[event["id"]] = event["why"]
                    self.keys[event["id"]].clear()
                case "set":
                    self.keys[event["id"]][event["key"]] = event["value"]
                case "told":
                    self.broadcasts[event["id"]].add(int(event["message"]))


class Group(Cluster):
    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.ports = dict(zip(sorted(NODES), free_ports(len(NODES), socket.SOCK_DGRAM), strict=True))
        self.round = 0
        # For each member, the first round in which it and the others knew each other.
        self.first_rounds: dict[int, int] = {}

    def upgrade(self, old: Path, new: Path) -> None:
        self.add_load(self.send_round)
        for node in NODES:
            self.join(node, old)

        self.leave(1)
        self.join(1, new)
        print("member 1 is upgraded", flush=True)

        self.leave(1)
        self.join(1, new)
        self.crash(1)
        self.join(1, new)
        self.crash(3)
        self.join(3, old)
        print("each version has seen a member of the other one leave, crash and return", flush=True)

        for node in (2, 3):
            self.leave(node)
            self.join(node, new)
            print(f"member {node} is upgraded", flush=True)

        self.end_load()
        print(f"no key and no broadcast was lost in {self.round} rounds", flush=True)

    def join(self, node: int, version: Path) -> None:
        options = [f"--id={node}", f"--listen={self.ports[node]}", "--json"]
        seeds = [f"--join={self.ports[other]}" for other in self.processes]
        self.output(node).unlink(missing_ok=True)
        self.spawn(node, [f"{version}/quorate", "gossip", *options, *seeds], self.output(node))

        # Nothing changes this key later, so a joining member must fetch it.
        self.send(node, f"set name member-{node}")
        for observer, other in itertools.permutations(self.processes, 2):
            self.wait_for(f"member {observer} to see member {other}", self.knows, observer, other)

        self.first_rounds[node] = self.round + 1
        self.check_rounds()

    def leave(self, node: int) -> None:
        self.stop(node)
        self.wait_until_gone(node, "left")

    def crash(self, node: int) -> None:
        self.kill(node)
        self.wait_until_gone(node, "silent")

    def wait_until_gone(self, node: int, why: str) -> None:
        for observer in self.processes:
            what = f"member {observer} to report member {node} as {why}"
            self.wait_for(what, lambda observer: self.view(observer).states[node] == why, observer)

    def send_round(self) -> None:
        self.round += 1
        for node in list(self.processes):
            with contextlib.suppress(BrokenPipeError):
                self.send(node, f"set round {self.round}\ntell {self.round}")
        time.sleep(ROUND_SECONDS)

    def check_rounds(self) -> None:
        last = self.round + ROUNDS_PER_STEP
        for observer, sender in itertools.permutations(self.processes, 2):
            what = f"member {observer} to receive all rounds of member {sender}"
            self.wait_for(what, self.has_received, observer, sender, last)

    def knows(self, observer: int, other: int) -> bool:
        view = self.view(observer)
        return view.states.get(other) == "up" and view.keys[other].get("name") == f"member-{other}"

    def has_received(self, observer: int, sender: int, last: int) -> bool:
        view = self.view(observer)
        first = max(self.first_rounds[observer], self.first_rounds[sender])
        has_broadcasts = view.broadcasts[sender].issuperset(range(first, last + 1))
        return has_broadcasts and int(view.keys[sender].get("round", 0)) >= last

    def send(self, node: int, commands: str) -> None:
        process = self.processes.get(node)
        if process and process.stdin:
            process.stdin.write(f"{commands}\n".encode())

    def output(self, node: int) -> Path:
        return self.directory / f"{node}.events.log"

    def view(self, node: int) -> View:
        return View(self.output(node))
