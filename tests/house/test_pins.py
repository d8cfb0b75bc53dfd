"""The tests run on the versions that the image has."""

import tomllib
from importlib import metadata
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.house.distribution import declared

ROOT = Path(__file__).parents[2]


def pinned(file: str) -> dict[str, str]:
    pins = [Requirement(line) for line in (ROOT / file).read_text().splitlines() if not line.startswith("#")]
    return {canonicalize_name(pin.name): str(pin.specifier) for pin in pins if not pin.marker or pin.marker.evaluate()}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("extra", "file"), [("server", "deploy/requirements.txt"), ("dev", "tests/requirements/dev.txt")]
)
def test_the_pins_are_exactly_the_installed_dependencies(extra: str, file: str) -> None:
    installed = {name: f"=={metadata.version(name)}" for name in declared(extra) - {"konik"}}
    assert pinned(file) == installed, "run `make pins setup`"


def test_the_build_context_of_the_image_has_the_pins_and_every_package() -> None:
    packages = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["setuptools"]["package-dir"].values()
    included = {line[1:] for line in (ROOT / ".dockerignore").read_text().splitlines() if line.startswith("!")}
    assert included >= {"deploy/requirements.txt", "konik", *packages}
