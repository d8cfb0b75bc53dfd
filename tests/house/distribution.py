"""Builds the wheel, and lists the packages that it and its extras require."""

import subprocess
import sys
import tomllib
from importlib import metadata
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

ROOT = Path(__file__).parents[2]
PINS = ROOT / "tests" / "requirements"


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("wheel")
    source = folder / "source"
    tracked = subprocess.run(
        ["git", "ls-files", "-co", "--exclude-standard", "-z"], cwd=ROOT, capture_output=True, check=True
    ).stdout.split(b"\0")
    for name in filter(None, tracked):
        place = source / name.decode()
        if (ROOT / name.decode()).is_file():
            place.parent.mkdir(parents=True, exist_ok=True)
            place.write_bytes((ROOT / name.decode()).read_bytes())
    subprocess.run([sys.executable, "-m", "build", "-q", "--no-isolation", "--wheel", "-o", folder, source], check=True)
    (built,) = folder.glob("*.whl")
    return built


def required(name: str, extras: frozenset[str] = frozenset()) -> set[str]:
    """The distributions that one needs with these extras, and those that they need, by what is declared."""
    found = set()
    for line in metadata.requires(name) or ():
        needed = Requirement(line)
        if needed.marker is None or any(needed.marker.evaluate({"extra": extra}) for extra in {"", *extras}):
            found |= {needed.name} | required(needed.name, frozenset(needed.extras))
    return found


PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]


def declared(extra):
    """The distributions that pyproject.toml installs for the extra, with those that they need."""
    needed = [Requirement(line) for line in PROJECT["dependencies"] + PROJECT["optional-dependencies"].get(extra, [])]
    names = {name for each in needed for name in (each.name, *required(each.name, frozenset(each.extras)))}
    return set(map(canonicalize_name, names))
