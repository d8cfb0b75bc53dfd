"""The log entries of a release's own tests, with what the release's code makes of them. See `recording/replay.py`.

Recording takes about ten minutes and does not depend on the checkout, so the files are kept in the user's cache
directory. `python -m tests.releases.histories` selects the sample that is committed for `make test`.
"""

import gzip
import hashlib
import lzma
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

import msgpack

from tests.releases.history import LAST_RELEASE, release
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

SAMPLE_BYTES_MAX = 2_000_000
"""Before compression."""
SAMPLED_HISTORY_BYTES_MAX = 100_000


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


def sample(commit):
    with lzma.open(_sample_file(commit)) as file:
        yield from replay.read(file)


def _sample_file(commit):
    return RECORDING.parent / commit / "histories.xz"


def _write_sample(commit):
    """Repeatedly takes the history that reaches the most new lines of the state machine for its size."""
    lines = {
        packed: _lines_reached(history[1])
        for history in of_release(commit)
        if len(packed := msgpack.packb(history)) <= SAMPLED_HISTORY_BYTES_MAX
    }
    reachable, chosen = len(set().union(*lines.values())), []
    while any(lines.values()) and sum(map(len, chosen)) < SAMPLE_BYTES_MAX:
        chosen.append(max(lines, key=lambda packed: len(lines[packed]) / len(packed)))
        reached = lines.pop(chosen[-1])
        lines = {packed: new for packed, each in lines.items() if (new := each - reached)}
    _sample_file(commit).write_bytes(lzma.compress(b"".join(chosen), preset=9 | lzma.PRESET_EXTREME))
    print(f"{len(chosen)} histories miss {len(set().union(*lines.values()))} of {reachable} lines")


def _lines_reached(steps):
    reached = set()

    def trace(frame, event, argument):
        if "statemachine" not in (file := frame.f_code.co_filename):
            return None
        reached.add((file, frame.f_lineno))
        return trace

    sys.settrace(trace)
    try:
        list(replay.outcomes(steps))
    finally:
        sys.settrace(None)
    return reached


if __name__ == "__main__":
    print(f"selecting the sample of {LAST_RELEASE}", flush=True)
    _write_sample(LAST_RELEASE)
