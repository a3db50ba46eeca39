"""Services whose clients choose the stored values: the variants of `values.rs`.

Each client writes seeded random values under keys of its own, and retries each write in its session until that is
acknowledged. So the clients know exactly what each node must have at the end.
"""

import collections
import enum
import functools
import json
import random
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from cluster import NODES
from service import Connection, Service

SEED = 1
VALUES_MIN = 3_000
GONE = 410
REJECTED = 422

# The first words of keys, which choose the type that stores the value.
KINDS = ["option", "command", "flattened", "tagged", "tagged_option"]
OPTIONAL_KINDS = ["option", "command", "tagged_option"]
# The field beside the flattened map.
FIELD = "name"
WORDS = ["", FIELD, "type", "value", "Some", "None", "null", "0", "a.b", "\0", "Á", "\U0001f980", "long" * 70]
NUMBERS = [0, 1, -1, 0xC1, 2**32, -(2**63), 2**64 - 1, 0.0, -0.0, 1.0, -2.5]


class Write(NamedTuple):
    key: str
    value: object


class Stage(enum.Enum):
    """Which states the clients cause."""

    STORABLE_BY_OLD = enum.auto()
    STORABLE = enum.auto()
    ANY = enum.auto()


def random_value(rng: random.Random, depth: int = 3) -> object:
    match rng.randrange(6 if depth else 4):
        case 0:
            return None
        case 1:
            return rng.choice([False, True])
        case 2:
            return rng.choice([*NUMBERS, rng.getrandbits(64)])
        case 3:
            return rng.choice(WORDS)
        case 4:
            return [random_value(rng, depth - 1) for _ in range(rng.randrange(4))]
        case _:
            return random_object(rng, depth - 1)


def random_object(rng: random.Random, depth: int = 2) -> dict[str, object]:
    return {rng.choice(WORDS): random_value(rng, depth) for _ in range(rng.randrange(4))}


def is_unstorable(write: Write) -> bool:
    return write.key.startswith("flattened") and isinstance(write.value, dict) and FIELD in write.value


def canonical(value: object) -> str:
    """Unlike Python's values, their texts distinguish 1, 1.0 and true."""
    return json.dumps(value, sort_keys=True)


class Client:
    def __init__(self, node: int, name: str) -> None:
        self.node = node
        self.name = name
        self.rng = random.Random(f"{SEED} {name}")
        self.session: int | None = None
        self.number = 0
        self.last = Write("", None)
        self.is_pending = False
        self.acknowledged: dict[str, object] = {}

    def key(self, kind: str) -> str:
        """The key for the next write."""
        return f"{kind}-{self.name}-{self.number}"

    def begin(self, write: Write) -> None:
        self.number += 1
        self.last = write
        self.is_pending = True

    def send(self, connection: Connection) -> tuple[int, str]:
        """Sends the last write, even if it was acknowledged."""
        if self.session is None:
            self.session = json.loads(connection.call("POST", "/sessions"))["session"]
        return connection.send("PUT", f"/values/{self.last.key}/{self.session}/{self.number}", json.dumps(self.last.value))

    def acknowledge(self, status: int, reply: str) -> None:
        if status == 503:
            raise OSError(reply)

        assert status == 200, f"{self.last} has returned {status}: {reply}"
        assert canonical(json.loads(reply)) == canonical(self.last.value), f"the reply to {self.last} is {reply}"
        self.acknowledged[self.last.key] = self.last.value
        self.is_pending = False


class Table(Service):
    """What the variants share."""

    writes_per_step = 10

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.clients: list[Client] = []

    def add_client(self, node: int, name: str) -> Client:
        client = Client(node, f"{name}{node}")
        self.clients.append(client)
        return client

    def add_writer(self, client: Client, draw: Callable[[Client], Write]) -> None:
        def write() -> None:
            if not client.is_pending:
                client.begin(draw(client))
            self.send(client, client.node)

        self.add_load(write)

    def send(self, client: Client, node: int) -> bool:
        with self.connect(node) as connection:
            client.acknowledge(*client.send(connection))
        return True

    def write(self, client: Client, write: Write) -> None:
        client.begin(write)
        self.wait_for(f"a write on node {client.node}", self.send, client, client.node)

    def finish_writes(self) -> None:
        self.end_load()
        for client in self.clients:
            self.wait_for(f"a write on node {client.node}", self.send, client, client.node)

    def writes(self, node: int) -> int:
        return sum(len(client.acknowledged) for client in self.clients if client.node == node)

    def restart_all(self, version: Path) -> None:
        for node in NODES:
            self.kill(node)
        for node in NODES:
            self.start(node, version)

    def check_nodes(self) -> None:
        """Each node must have exactly the acknowledged values, and the last reply of each session."""
        expected = {key: canonical(value) for client in self.clients for key, value in client.acknowledged.items()}

        for node in NODES:
            text = self.wait_for(f"a read on node {node}", self.call, node, "GET", "/values")
            actual = {key: canonical(value) for key, value in json.loads(text).items()}
            for key in sorted(expected.keys() | actual.keys()):
                assert actual.get(key) == expected.get(key), f"node {node} has {actual.get(key)} as {key}, not {expected.get(key)}"

            for client in self.clients:
                self.wait_for(f"a retry on node {node}", self.send, client, node)

        print(f"each node has exactly the {len(expected)} acknowledged values", flush=True)


class Values(Table):
    """Random JSON values in options, flattened maps and tagged enums."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.stage = Stage.STORABLE_BY_OLD
        self.versions: dict[int, Path] = {}
        self.probes = {node: self.add_client(node, "probe") for node in NODES}
        # How often each version has rejected a command that 0.2.0 cannot read.
        self.rejections: collections.Counter[Path] = collections.Counter()

    def upgrade(self, old: Path, new: Path) -> None:
        self.old = old
        self.upgrade_each_node(old, new)
        assert self.rejections[new] > 0, "no upgraded node has rejected a command that 0.2.0 cannot read"

        for node, probe in self.probes.items():
            self.wait_for(f"node {node} to accept `Some(Value::Null)` in a command", len, probe.acknowledged)
        print("`Some(Value::Null)` in a command was rejected until the last node was upgraded", flush=True)

        self.stage = Stage.STORABLE
        self.wait_for_writes(NODES, 100)
        self.kill(1)
        self.leave_behind(1)
        self.start(1, new)
        self.wait_for_writes(NODES)
        print("node 1 has caught up from a snapshot with `Some(Value::Null)`", flush=True)

        self.serve_unstorable_state(old)
        self.finish_writes()
        self.check_nodes()

        self.remove_unstorable_values()
        self.restart_all(new)
        self.check_nodes()

    def serve_unstorable_state(self, old: Path) -> None:
        self.stage = Stage.ANY
        for node in NODES:
            self.wait_for(f"node {node} to fail at a snapshot", self.reports_unstorable_state, node)

        self.kill_a_leader_of_each_version(self.versions, old)
        self.lose_and_replace_a_disk(3, self.versions)
        self.wait_for(f"{VALUES_MIN} values", lambda: sum(map(self.writes, NODES)) >= VALUES_MIN)
        print("the nodes have served, restarted and caught up with a state that cannot be stored", flush=True)

    def reports_unstorable_state(self, node: int) -> bool:
        return self.metric(node, "quorate_state_unstorable") == 1

    def remove_unstorable_values(self) -> None:
        for client in self.clients:
            writes = [Write(key, value) for key, value in client.acknowledged.items()]
            for write in filter(is_unstorable, writes):
                self.write(client, Write(write.key, {}))

        # A compaction may keep the last entry.
        removed = max(map(self.last_index, NODES))
        self.write(self.clients[0], Write("option-last", None))
        self.compact(NODES, removed)
        print("commands have removed those values, and each node has compacted its log again", flush=True)

    def program(self, version: Path) -> list[str]:
        return [f"{version}/examples/values", "json"]

    def start(self, node: int, version: Path) -> None:
        self.versions[node] = version
        super().start(node, version)

    def start_clients(self) -> None:
        for node in NODES:
            self.add_writer(self.add_client(node, "first"), self.draw)
            self.add_writer(self.add_client(node, "second"), self.draw)
            self.add_load(functools.partial(self.probe, node))

        # So that a session has a reply that 0.2.0 cannot read whenever an upgraded node takes a snapshot.
        self.add_writer(self.add_client(1, "null"), lambda client: Write(client.key("tagged"), None))

    def draw(self, client: Client) -> Write:
        while True:
            kind = client.rng.choice(KINDS)
            value = random_object(client.rng) if kind == "flattened" else random_value(client.rng)
            write = Write(client.key(kind), value)

            if self.stage == Stage.STORABLE_BY_OLD and kind in OPTIONAL_KINDS and value is None:
                continue
            if self.stage == Stage.ANY or not is_unstorable(write):
                return write

    def send(self, client: Client, node: int) -> bool:
        with self.connect(node) as connection:
            status, reply = client.send(connection)

        # A snapshot that 0.2.0 can read lacks such a reply. The write was applied, which the final read confirms.
        if status == GONE and client.last.value is None and self.stage == Stage.STORABLE_BY_OLD:
            status, reply = 200, "null"
        client.acknowledge(status, reply)
        return True

    def probe(self, node: int) -> None:
        """Sends a command that 0.2.0 cannot read, until it is accepted."""
        client = self.probes[node]
        if client.acknowledged:
            return

        client.begin(Write(f"command-{client.name}", None))
        with self.connect(node) as connection:
            status, reply = client.send(connection)
        if status == REJECTED:
            self.rejections[self.versions[node]] += 1
            return

        assert status != 200 or self.old not in self.versions.values(), f"node {node} has accepted {client.last} in a mixed cluster"
        client.acknowledge(status, reply)


class Positions(Table):
    """A cluster that stores positions migrates to names, so that its fields can be reordered."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self.variants: dict[Path, str] = {}

    def upgrade(self, old: Path, new: Path) -> None:
        self.variants = {old: "positions", new: "names"}
        self.upgrade_each_node(old, new)
        for node in NODES:
            self.wait_for(f"node {node} to remove its last position", self.has_migrated, node)
        print("each node has migrated to names", flush=True)

        self.variants[new] = "reordered"
        self.restart_all(new)
        self.wait_for_writes(NODES)
        self.finish_writes()
        self.check_nodes()

    def has_migrated(self, node: int) -> bool:
        return self.metric(node, "quorate_has_positions") == 0

    def program(self, version: Path) -> list[str]:
        return [f"{version}/examples/values", self.variants[version]]

    def start_clients(self) -> None:
        # Its session keeps a reply from before the upgrade.
        idle = self.add_client(1, "idle")
        self.write(idle, self.draw(idle))

        for node in NODES:
            self.add_writer(self.add_client(node, "payer"), self.draw)

    def draw(self, client: Client) -> Write:
        return Write(client.key("payment"), {"account": client.rng.getrandbits(16), "amount": client.rng.getrandbits(32)})
