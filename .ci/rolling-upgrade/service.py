"""A service on `quorate-service`: the example `seats`.

Each client has a session and its own seats, which it frees and books in turn under unique names. It retries each write
until that is acknowledged, so it knows exactly what each read must return.
"""

import contextlib
import functools
import http.client
import json
from abc import abstractmethod
from pathlib import Path
from typing import Any, NamedTuple

from cluster import NODES
from replicated import Replicated

CLIENTS_PER_NODE = 2
SEATS_PER_CLIENT = 20


class Connection:
    def __init__(self, port: int) -> None:
        self.http = http.client.HTTPConnection("127.0.0.1", port, timeout=30)

    def close(self) -> None:
        self.http.close()

    def send(self, method: str, path: str, body: str = "", request_id: str | None = None) -> tuple[int, str]:
        headers = {"Content-Type": "application/json"}
        if request_id:
            headers["Request"] = request_id

        try:
            self.http.request(method, path, body.encode(), headers)
            response = self.http.getresponse()
            return response.status, response.read().decode()
        except http.client.HTTPException as error:
            raise OSError(error) from error

    def call(self, method: str, path: str, body: str = "", request_id: str | None = None) -> str:
        """Returns the body of a successful response. A response that asks for a retry is an `OSError`."""
        status, text = self.send(method, path, body, request_id)
        if status in (503, 504):
            raise OSError(text)

        assert status < 300, f"{method} {path} has returned {status}: {text}"
        return text


class Write(NamedTuple):
    number: int
    seat: str
    # `None` frees the seat.
    name: str | None


class Client:
    def __init__(self, node: int, first_seat: int) -> None:
        self.node = node
        self.seats = [str(first_seat + offset) for offset in range(SEATS_PER_CLIENT)]
        self.session: int | None = None
        self.last_write = Write(1, self.seats[0], "first")
        self.acknowledged = 0
        self.bookings = 0
        self.booked: dict[str, str] = {}

    def resume(self, connection: Connection) -> None:
        """Repeats the last write, even if it was acknowledged. It fails if the node applies it a second time."""
        if self.session is None:
            self.session = json.loads(connection.call("POST", "/sessions"))["session"]
        self.write(connection, self.last_write)
        self.check_seats(connection)

    def next_write(self) -> Write:
        number = self.last_write.number + 1
        if self.last_write.name is not None:
            self.bookings += 1

        seat = self.seats[self.bookings % SEATS_PER_CLIENT]
        if seat in self.booked:
            return Write(number, seat, None)
        return Write(number, seat, f"guest {number}")

    def write(self, connection: Connection, write: Write) -> None:
        self.last_write = write
        path = f"/seats/{write.seat}"
        request_id = f"{self.session}-{write.number}"

        if write.name is None:
            connection.call("DELETE", path, request_id=request_id)
            self.booked.pop(write.seat, None)
        else:
            connection.call("PUT", path, json.dumps({"name": write.name}), request_id)
            self.booked[write.seat] = write.name
        self.acknowledged = write.number

    def check_seats(self, connection: Connection) -> None:
        booked = json.loads(connection.call("GET", "/seats"))
        own = {seat: name for seat, name in booked.items() if seat in self.seats}
        assert own == self.booked, f"a client has read {own} instead of {self.booked}"


class Service(Replicated):
    """A program with the arguments of `seats`, and its routes for operators."""

    @abstractmethod
    def program(self, version: Path) -> list[str]:
        """The command, without the node's arguments."""

    @abstractmethod
    def start_clients(self) -> None: ...

    def start(self, node: int, version: Path) -> None:
        own = [str(node), f"{self.directory}/{node}", f"127.0.0.1:{self.client_ports[node]}"]
        peers = [f"127.0.0.1:{port}" for port in self.peer_ports.values()]
        self.spawn(node, [*self.program(version), *own, *peers])

    def create(self, version: Path) -> None:
        self.wait_for("node 1 to listen", self.status, 1)
        self.call(1, "POST", "/cluster")

    def replace_disk(self, node: int, version: Path) -> bool:
        for leader in filter(self.is_leader, NODES):
            with self.connect(leader) as connection:
                connection.call("POST", f"/members/{node}/replace-disk", f"127.0.0.1:{self.peer_ports[node]}")
            return True
        return False

    def start_load(self) -> None:
        self.start_clients()
        self.wait_for_writes(NODES)

        for node in NODES:
            self.call(node, "POST", "/compact")

    def connect(self, node: int) -> contextlib.closing[Connection]:
        return contextlib.closing(Connection(self.client_ports[node]))

    def call(self, node: int, method: str, path: str) -> str:
        with self.connect(node) as connection:
            return connection.call(method, path)

    def status(self, node: int) -> Any:
        """The response has the same fields if the node knows no leader, and its status code is 503."""
        with self.connect(node) as connection:
            _, text = connection.send("GET", "/status")
        return json.loads(text)

    def is_leader(self, node: int) -> bool:
        return bool(self.status(node)["leads"])

    def last_index(self, node: int) -> int:
        return int(self.status(node)["last_index"])

    def snapshots_restored(self, node: int) -> int:
        return self.metric(node, "quorate_snapshots_restored_total")

    def metric(self, node: int, name: str) -> int:
        lines = self.call(node, "GET", "/metrics").splitlines()
        values = [line.split()[-1] for line in lines if line.startswith(name)]
        assert len(values) == 1, f"node {node} has {len(values)} samples of {name}"
        return int(values[0])

    def compact(self, nodes: frozenset[int], index: int) -> None:
        for node in nodes:
            self.wait_for(f"log compaction on node {node}", self.compact_as_follower, node, index)

    def compact_as_follower(self, node: int, index: int) -> bool:
        """A leader would keep the entries that a member lacks, so it first transfers its leadership."""
        if self.is_leader(node):
            with self.connect(node) as connection:
                connection.send("POST", "/transfer")
            return False

        self.call(node, "POST", "/compact")
        return int(self.status(node)["first_index"]) > index


class Seats(Service):
    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        nodes = sorted(NODES) * CLIENTS_PER_NODE
        self.clients = [Client(node, 1 + index * SEATS_PER_CLIENT) for index, node in enumerate(nodes)]

    def upgrade(self, old: Path, new: Path) -> None:
        self.upgrade_each_node(old, new)
        self.end_load()

        for node in NODES:
            self.wait_for(f"the seats on node {node}", self.check_clients, node)
        writes = sum(self.writes(node) for node in NODES)
        print(f"all {writes} acknowledged writes were applied once, and no read was stale", flush=True)

    def program(self, version: Path) -> list[str]:
        return [f"{version}/examples/seats"]

    def start_clients(self) -> None:
        for client in self.clients:
            self.add_load(functools.partial(self.write_and_read, client))

    def write_and_read(self, client: Client) -> None:
        with self.connect(client.node) as connection:
            client.resume(connection)
            while not self.load_has_ended.is_set():
                client.write(connection, client.next_write())
                client.check_seats(connection)

    def check_clients(self, node: int) -> bool:
        with self.connect(node) as connection:
            for client in self.clients:
                client.resume(connection)
        return True

    def writes(self, node: int) -> int:
        return sum(client.acknowledged for client in self.clients if client.node == node)
