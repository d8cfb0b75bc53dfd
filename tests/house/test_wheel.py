"""The built wheel works by itself, away from the tree."""

import json
import subprocess
import sys
import venv
import zipfile
from importlib import metadata
from pathlib import Path

import pytest
from _pytest.config import _iter_rewritable_modules

from konik.bench.cluster import DEV_PORT_OFFSETS
from tests.house.distribution import PINS, required
from tests.house.distribution import wheel as wheel
from tests.ports import free_ports

SHORT_SUITE = """
import sys
from importlib.metadata import entry_points, version
from importlib.resources import files
import konik.api.pb.service_pb2 as contract
import konik.statemachine.machine, konik.cluster.replica.replica, konik.server.grpc.server
import konik.sdk, konik.bench.commands
assert len(contract.DESCRIPTOR.services_by_name["LittleHorse"].methods) == 108
commands = {point.name for point in entry_points(group="konik.commands")}
assert {"server", "dev", "bench"} <= commands, commands
for point in entry_points(group="konik.commands"):
    point.load()
assert (files("konik.api") / "proto/konik/v1/service.proto").is_file()
assert (files("konik.server") / "assets/index.html").is_file()
assert (files("konik.sdk") / "py.typed").is_file()
assert konik.statemachine.machine.__file__.startswith(sys.prefix), konik.statemachine.machine.__file__
print("the wheel works")
"""

BOTH = """
from littlehorse.workflow import Workflow as Published
from konik.sdk.builder import Workflow

def greet(wf):
    wf.execute("greet", wf.declare_str("name").required(), retries=3)

theirs, ours = Published("greeting", greet).compile(), Workflow("greeting", greet).compile()
assert type(theirs) is not type(ours)
assert theirs.SerializeToString(deterministic=True) == ours.SerializeToString(deterministic=True), f"{theirs}{ours}"
print("both say the same")
"""


def installed(wheel: Path, folder: Path, *extras: str) -> Path:
    """The programs of a fresh environment with the wheel and nothing but what it needs with these extras."""
    venv.create(folder, with_pip=False, system_site_packages=False)
    site = next((folder / "lib").glob("python3*")) / "site-packages"
    for name in required("konik", frozenset(extras)):
        distribution = metadata.distribution(name)
        for top in {file.parts[0] for file in distribution.files or () if file.parts[0] != ".."}:
            if not (site / top).exists():
                (site / top).symlink_to(str(distribution.locate_file(top)))
    install = [sys.executable, "-m", "pip", "--python", f"{folder}/bin/python", "install", "-q", "--no-deps"]
    subprocess.run([*install, "--no-index", "--no-compile", wheel], check=True)
    return folder / "bin"


@pytest.mark.slow
def test_the_wheel_with_its_server_runs_the_short_suite(wheel: Path, tmp_path: Path) -> None:
    programs = installed(wheel, tmp_path / "environment", "server")
    done = subprocess.run([programs / "python", "-c", SHORT_SUITE], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert done.stdout.strip() == "the wheel works"
    assert_it_serves(programs / "konik", tmp_path)


@pytest.mark.slow
def test_the_wheel_alone_is_a_client_that_says_how_to_get_a_server(wheel: Path, tmp_path: Path) -> None:
    programs = installed(wheel, tmp_path / "environment")
    assert not required("konik") & {"lmdb", "pysyncobj", "uvloop"}
    for konik in ([programs / "konik"], [programs / "python", "-m", "konik"]):
        help = subprocess.run([*konik, "--help"], cwd=tmp_path, capture_output=True, text=True, check=True)
        assert "status" in help.stdout and "server" in help.stdout
    for command in ("server", "bench"):
        refused = subprocess.run([programs / "konik", command], cwd=tmp_path, capture_output=True, text=True)
        assert refused.returncode == 1
        assert refused.stdout == "" and refused.stderr.count("\n") == 1
        assert "pip install '.[server]'" in refused.stderr


@pytest.mark.slow
def test_pytest_takes_no_module_of_a_project_for_one_of_the_wheel(wheel: Path) -> None:
    assert list(_iter_rewritable_modules(zipfile.ZipFile(wheel).namelist())) == ["_konik_pytest"]


@pytest.mark.slow
def test_the_wheel_and_the_published_client_share_an_environment(wheel: Path, tmp_path: Path) -> None:
    programs = tmp_path / "environment" / "bin"
    venv.create(programs.parent)
    install = [sys.executable, "-m", "uv", "--quiet", "--system-certs", "pip", "install", "--python", programs.parent]
    subprocess.run([*install, wheel, "jproperties", "requests", "-c", PINS / "dev.txt"], check=True)
    subprocess.run([*install, "--no-deps", "-r", PINS / "littlehorse.txt"], check=True)
    done = subprocess.run([programs / "python", "-c", BOTH], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert done.stdout.strip() == "both say the same"


def assert_it_serves(konik: Path, directory: Path) -> None:
    """A node of the wheel elects itself, says so, and ends when it is told to."""
    (port,) = free_ports(1, DEV_PORT_OFFSETS)
    command = [str(konik), "dev", "--port", str(port), "--data-dir", f"{directory}/data"]
    with subprocess.Popen(command, cwd=directory, stdout=subprocess.PIPE, text=True) as dev:
        assert dev.stdout is not None
        ready = next(line for line in dev.stdout if line.startswith("ready"))
        assert f"127.0.0.1:{port}" in ready
        asked = [str(konik), "status", "-o", "json", "--server", f"127.0.0.1:{port}"]
        status = json.loads(subprocess.run(asked, cwd=directory, capture_output=True, check=True).stdout)
        dev.terminate()
        assert dev.wait(10) == 0
    assert status["leader"] == "node-1"
    assert [member["role"] for member in status["members"]] == ["leader"]
