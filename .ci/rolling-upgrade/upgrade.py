"""Runs the rolling upgrades. `.ci/upgrade` builds both versions, and passes the directories of their programs."""

import signal
import sys
import tempfile
from pathlib import Path

from cluster import Cluster
from group import Group
from service import Seats
from store import Store
from values import Positions, Values

CLUSTERS: dict[str, type[Cluster]] = {"store": Store, "service": Seats, "values": Values, "positions": Positions, "group": Group}


def run(name: str, old: Path, new: Path) -> None:
    print(f"--- {name}", flush=True)
    with tempfile.TemporaryDirectory() as directory:
        cluster = CLUSTERS[name](Path(directory))
        try:
            cluster.upgrade(old, new)
        except BaseException:
            cluster.print_logs()
            raise
        finally:
            cluster.close()


def main() -> None:
    old, new, *names = sys.argv[1:]
    for name in names:
        if name not in CLUSTERS:
            sys.exit(f"{name} is not one of: {', '.join(CLUSTERS)}")

    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))  # so that the nodes are killed too
    for name in names or CLUSTERS:
        run(name, Path(old), Path(new))


main()
