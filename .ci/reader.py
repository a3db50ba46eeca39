"""Creates a package outside of the workspace, as a reader of the docs would. `.ci/readmes` and `.ci/released-programs` use it."""

import json
import subprocess
from pathlib import Path
from typing import Any

root = Path(__file__).resolve().parent.parent
Package = dict[str, Any]


def packages(workspace: Path) -> list[Package]:
    """Returns the members of a workspace, as `cargo metadata` describes them."""
    command = ["cargo", "metadata", "--locked", "--no-deps", "--format-version=1"]
    members: list[Package] = json.loads(subprocess.check_output(command, cwd=workspace))["packages"]
    return members


def is_published(package: Package) -> bool:
    return bool(package["publish"] != [])


def create_package(directory: Path, tables: str) -> None:
    """Writes a manifest with these tables. A dependency on the current version of one of our crates gets the one in this clone."""
    published = filter(is_published, packages(root))
    patches = "".join(f'{package["name"]}.path = "{Path(package["manifest_path"]).parent}"\n' for package in published)
    manifest = f'[package]\nname = "reader"\nedition = "2024"\n\n{tables}\n[patch.crates-io]\n{patches}\n[workspace]\n'

    directory.mkdir(parents=True, exist_ok=True)
    (directory / "Cargo.toml").write_text(manifest)
    (directory / "Cargo.lock").write_bytes((root / "Cargo.lock").read_bytes())  # for the same versions
