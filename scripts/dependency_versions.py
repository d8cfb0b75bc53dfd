"""Tests Konik with the lowest or the newest versions of its dependencies that pyproject.toml allows.

    python scripts/dependency_versions.py lowest|newest

The client and the server are resolved separately, because the server's requirements raise some of the client's bounds.
Each gets a temporary environment. It needs the package index.
"""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
RESOLUTIONS = {"lowest": "lowest-direct", "newest": "highest"}

TOOLS = ("attrs", "django", "django-tasks", "hypothesis", "msgspec", "pytest", "pytest-asyncio", "trustme")
"""What the tests below need. They take whatever versions fit."""

SUITES = {
    ("testing", "metrics"): (
        "tests/unit/sdk/cli/test_cli.py",
        "tests/unit/sdk/cli/test_typed_input.py",
        "tests/unit/sdk/client/test_async_client.py",
        "tests/unit/sdk/test_forks.py",
        "tests/unit/sdk/worker/test_worker.py",
        "examples/orders",
    ),
    ("server", "testing", "kafka", "webhook"): (
        "tests/unit/cluster/config/test_config.py",
        "tests/unit/server/grpc/test_acceptor.py",
        "tests/unit/server/telemetry/test_logs.py",
        "tests/unit/sdk/cli/test_errors.py",
        "tests/processes/test_typed_values.py",
        "tests/processes/test_tutorial.py",
    ),
}
"""The tests that exercise the dependencies, by the extras that they need."""


def uv(*arguments: str | Path) -> None:
    subprocess.run([sys.executable, "-m", "uv", "--quiet", "--system-certs", *arguments], cwd=ROOT, check=True)


def passes(which: str, extras: tuple[str, ...], tests: tuple[str, ...]) -> bool:
    print(f"Installing the {which} versions for the extras {', '.join(extras)}", flush=True)
    with tempfile.TemporaryDirectory() as directory:
        pins, environment = Path(directory, "pins.txt"), Path(directory, "venv")
        python = environment / "bin" / "python"
        options = [f"--extra={each}" for each in extras] + ["--no-header", "--no-annotate", "--refresh"]
        uv("pip", "compile", "pyproject.toml", f"--resolution={RESOLUTIONS[which]}", *options, "--output-file", pins)
        print(*pins.read_text().split(), flush=True)
        uv("venv", "--python", sys.executable, environment)
        uv("pip", "install", "--python", python, "--requirement", pins, "--editable", ".", *TOOLS)
        command = [python, "-m", "pytest", "-q", "-p", "no:cacheprovider", "--tb=short", *tests]
        command += ["-m", "not fuzz"]
        variables = os.environ | {"PYTHONPATH": str(ROOT / "examples" / "orders")}
        return subprocess.run(command, cwd=ROOT, env=variables).returncode == 0


def main() -> None:
    if len(sys.argv) != 2 or sys.argv[1] not in RESOLUTIONS:
        sys.exit(f"usage: {sys.argv[0]} {'|'.join(RESOLUTIONS)}")
    results = [passes(sys.argv[1], extras, tests) for extras, tests in SUITES.items()]
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
