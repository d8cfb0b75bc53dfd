"""The log entries of a release's own tests, with what the release's code makes of them. See `recording/replay.py`.

Recording takes about ten minutes and gives the same result for every checkout, so the files are kept in the user's
cache directory. `sample` selects the few histories that are committed for `make test`.
"""

import gzip
import hashlib
import os
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path

from tests.releases.history import release
from tests.releases.recording import replay

RECORDING = Path(__file__).with_name("recording")
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "konik-tests"

TESTS = (
    "tests/engine",
    "tests/workflows",
    "tests/security/test_tenants.py",
    "tests/unit/cluster/partitions",
    "tests/unit/statemachine/partitions",
    "tests/unit/testing",
    "tests/unit/values/test_runs.py",
)
"""The tests that drive a state machine in memory. An earlier release has only some of them."""


def of_release(commit):
    """Yields all histories of a release, and records them first if the cache lacks them."""
    old, plugin, program = release(commit), RECORDING / "entries.py", RECORDING / "replay.py"

    def record(file):
        tests = [each for each in TESTS if (old.source / each).exists()]
        command = [old.python, "-m", "pytest", "-q", "-p", plugin.stem, "-p", "no:cacheprovider", *tests]
        environment = os.environ | {"KONIK_HISTORIES": str(file), "PYTHONPATH": str(RECORDING)}
        # A test that fails still gives valid input: the outcomes come from a replay.
        assert subprocess.run(command, cwd=old.source, env=environment).returncode in (0, 1)

    def add_outcomes(file):
        inputs = _cached(f"{commit}-inputs", [plugin], record)
        subprocess.run([old.python, "-P", program, inputs, file], check=True)

    with gzip.open(_cached(f"{commit}-outcomes", [plugin, program], add_outcomes)) as file:
        yield from replay.read(file)


def _cached(name: str, programs: list[Path], make: Callable[[Path], None]) -> Path:
    digest = hashlib.sha256(repr(TESTS).encode() + b"".join(each.read_bytes() for each in programs)).hexdigest()
    found = CACHE / f"{name}-{digest[:12]}"
    if not found.exists():
        CACHE.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=CACHE) as staging:
            make(Path(staging) / name)
            (Path(staging) / name).rename(found)
    return found
