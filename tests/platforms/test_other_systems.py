"""macOS and Windows, as far as Linux can tell. docs/reference/platforms.md says what these checks show."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.ports import free_ports

ROOT = Path(__file__).parents[2]
KONIK = (sys.executable, "-m", "konik.sdk.cli")


def environment(system, **variables):
    return os.environ | {"PYTHONPATH": str(Path(__file__).parent / "simulated"), "SIMULATED_SYSTEM": system} | variables


def run(system, *command, cwd=None, code=0, **variables):
    done = subprocess.run(
        command, env=environment(system, **variables), cwd=cwd, capture_output=True, encoding="utf-8", timeout=120
    )
    assert done.returncode == code and "sitecustomize" not in done.stderr, done.stdout + done.stderr
    return done.stdout + done.stderr


@pytest.fixture(scope="module")
def dev_on_macos():
    """Two nodes, so that they connect to each other."""
    [port] = free_ports(1, range(8))
    ports = ("--port", str(port), "--peer-port", str(port + 2), "--http-port", str(port + 4))
    command = [*KONIK, "dev", "--nodes", "2", *ports, "--public-port", str(port + 6)]
    with subprocess.Popen(command, env=environment("Darwin"), stdout=subprocess.PIPE, text=True) as dev:
        try:
            assert dev.stdout.readline().startswith("ready")
            assert dev.stdout.readline() == f"console: http://127.0.0.1:{port + 4}\n"
            assert f"{port + 2}-{port + 3} for peers (--peer-port)" in dev.stdout.readline()
            yield f"127.0.0.1:{port}"
        finally:
            dev.terminate()


@pytest.mark.slow
def test_the_help_lists_the_servers_commands_on_macos():
    assert "Run a cluster on this machine" in run("Darwin", *KONIK, "--help")


def test_the_servers_commands_say_that_they_do_not_run_on_windows():
    assert "does not run on Windows" in run("Windows", *KONIK, "dev", code=1)


@pytest.mark.sampled(1)
@pytest.mark.parametrize("system", ["Windows", pytest.param("Darwin", marks=pytest.mark.slow)])
@pytest.mark.slow
def test_a_new_project_is_tested_and_run(system, dev_on_macos, tmp_path):
    advice = run(system, *KONIK, "new", tmp_path)
    options = advice.partition("konik worker workflows")[2].partition("#")[0].split()
    assert ("--processes" in options) == (system != "Windows")
    pytest_ = (sys.executable, "-m", "pytest", "-p", "konik.testing.plugin", "-p", "no:faulthandler")
    assert "3 passed" in run(system, *pytest_, cwd=tmp_path, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    variables = environment(system, KONIK_SERVERS=dev_on_macos, PYTHONUNBUFFERED="1", PYTHONIOENCODING="utf-8")
    with subprocess.Popen(
        [*KONIK, "worker", "workflows", *options], cwd=tmp_path, env=variables, stdout=subprocess.PIPE
    ) as worker:
        try:
            assert b"working" in worker.stdout.readline()
            result = run(system, *KONIK, "start", "welcome", "name=Łucja", "--wait", "--server", dev_on_macos)
        finally:
            worker.terminate()
    assert result == "told Łucja\n"


@pytest.mark.slow
def test_a_backup_is_taken_from_macos_to_windows(dev_on_macos, tmp_path):
    run("Windows", *KONIK, "backups", "take", tmp_path, "--server", dev_on_macos)
    assert len(list(tmp_path.iterdir())) == 1


@pytest.mark.fuzz
@pytest.mark.parametrize(
    ("system", "packages"),
    [
        ("win32", ("sdk", "httpclient", "objectstore", "testing", "statemachine")),
        ("darwin", ("sdk", "testing", "statemachine", "cluster", "api", "server")),
    ],
)
def test_the_code_uses_only_names_that_the_system_has(system, packages):
    folders = [f".mypy/konik/{name}" for name in packages]
    command = [sys.executable, "-m", "mypy", "--platform", system, "--cache-dir", f".mypy_cache/{system}", *folders]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    ("system", "extras"),
    [("aarch64-apple-darwin", ("server", "testing", "metrics")), ("x86_64-pc-windows-msvc", ("testing", "metrics"))],
)
def test_the_dependencies_have_wheels_for_the_system(system, extras):
    """Needs the package index."""
    command = [sys.executable, "-m", "uv", "pip", "compile", "pyproject.toml", "--python-platform", system]
    command += ["--system-certs", "--only-binary", ":all:", "--no-binary", "pysyncobj"]  # pure Python, but has no wheel
    done = subprocess.run([*command, *(f"--extra={each}" for each in extras)], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert "grpcio==" in done.stdout
    assert "tzdata==" in done.stdout or "windows" not in system, "Windows has no time zone database of its own"
