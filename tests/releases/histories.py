"""The log entries of a release's own tests, with what the release's code makes of them. See `recording/replay.py`.

Recording takes about ten minutes and does not depend on the checkout, so the files are kept in the user's cache
directory. `python -m tests.releases.histories` records the sample that is committed.
"""

import gzip
import hashlib
import lzma
import os
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path

import msgpack

from tests.releases.history import LAST_RELEASE, SINCE_0_6, release
from tests.releases.recording import replay

RECORDING = Path(__file__).with_name("recording")
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "konik-tests"

TESTS = (
    "tests/engine",
    "tests/workflows",
    "tests/migrations",
    *(
        f"tests/explorer/test_{name}_scripts.py"
        for name in "event exchange lock repair stopping switch variant".split()
    ),
    "tests/explorer/test_calls.py",
    "tests/explorer/test_restarts.py",
    "tests/security/test_tenants.py",
    "tests/unit/cluster/partitions",
    "tests/unit/statemachine/partitions",
    "tests/unit/testing",
    "tests/unit/values/test_runs.py",
)
"""The tests that drive a state machine in memory. An earlier release has only some of them."""

SAMPLED = (
    "tests/workflows/retracing",
    *(
        f"tests/workflows/test_{name}.py"
        for name in (
            "assigned_values batches calls compensation completion ending_and_timing failure_holds handler_failures "
            "handover holds incident_repairs interrupts limits migrating_deploys migration paused_calls requests "
            "restart retraceable_history side_by_side stopping waiting cut_batches delayed_starts intervals locks "
            "task_permits earlier_tokens events_without_content expired_events logs optional_locks partial_pauses "
            "read_batches restored_keys retention_rules unset_fields answers final_failures form_masks form_options "
            "near_limits reflection run_history calendar_schedules cases ported_code bulk_control deleted_children "
            "drafts echoed_masks edited_schedules find_words handler_updates history_of_events kept_times people "
            "refused_events reminder_times rolled_schedules shown_values vote_history votes working_days"
        ).split()
    ),
    "tests/workflows/branches",
    *(f"tests/workflows/json_routes/test_{name}.py" for name in ("idempotency", "receivers", "workers")),
    *(
        f"tests/workflows/schemas/test_{name}.py"
        for name in ("checks", "declared_results", "unread_outputs", "unread_keys", "verdicts")
    ),
    *(f"tests/workflows/schemas/test_{name}.py" for name in ("entrances", "validation_steps")),
    "tests/workflows/erasure",
    *(f"tests/workflows/guests/test_{name}.py" for name in ("asking", "reassigning")),
    *(f"tests/workflows/webhooks/test_{name}.py" for name in ("access", "deliveries")),
    *(
        f"tests/engine/partitions/test_{name}.py"
        for name in ("erasure", "event_keys", "guests", "webhooks", "working_days")
    ),
    "tests/requesters/test_own_runs.py",
    "tests/engine/test_schedule_edits.py",
    "tests/workflows/standalone",
    "tests/workflows/switches",
    *(f"tests/engine/python/test_{name}.py" for name in ("cancellation", "groups", "pauses", "rescue", "retention")),
    *(
        f"tests/engine/workers/test_{name}.py"
        for name in ("queues", "shared_tickets", "supervision", "carrier_names", "plain_workers")
    ),
    "tests/engine/test_bookkeeping.py",
    "tests/engine/test_foundings.py",
    "tests/engine/test_paused_restore.py",
    "tests/migrations/test_cases.py",
    "tests/explorer/test_repair_scripts.py",
)
"""The tests of the Python engine, of its repairs, and of queues, forms, webhooks, erasure and schedules."""
SAMPLED_STEPS_MAX = 200
SAMPLED_STRIDE = 6
"""The sample has the first case of each test function, and every sixth one after it."""


def of_release(commit, tests=TESTS, steps_max=2_000, stride=1):
    """Yields the histories of a release's tests, and records them first if the cache lacks them."""
    old, plugin, program = release(commit), RECORDING / "entries.py", RECORDING / "replay.py"

    def record(file):
        paths = [each for each in tests if (old.source / each).exists()]
        command = [old.python, "-m", "pytest", "-q", "-p", plugin.stem, "-p", "no:cacheprovider", *paths]
        command += ["-m", "not fuzz"] if commit in SINCE_0_6 else []  # Most of their in-memory tests are marked slow.
        environment = os.environ | {"KONIK_HISTORIES": str(file), "PYTHONPATH": str(RECORDING)}
        environment["KONIK_CASE_STRIDE"] = str(stride)
        # A test that fails still gives valid input: the outcomes come from a replay.
        assert subprocess.run(command, cwd=old.source, env=environment).returncode in (0, 1)

    def add_outcomes(file):
        inputs = _cached(f"{commit}-inputs-{stride}", tests, [plugin], record)
        subprocess.run([old.python, "-P", program, inputs, file, str(steps_max)], check=True)

    outcomes = _cached(f"{commit}-outcomes-{stride}-{steps_max}", tests, [plugin, program], add_outcomes)
    with gzip.open(outcomes) as file:
        yield from replay.read(file)


def _cached(name: str, tests: tuple[str, ...], programs: list[Path], make: Callable[[Path], None]) -> Path:
    digest = hashlib.sha256(repr(tests).encode() + b"".join(each.read_bytes() for each in programs)).hexdigest()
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
    packed = b"".join(map(msgpack.packb, of_release(commit, SAMPLED, SAMPLED_STEPS_MAX, SAMPLED_STRIDE)))
    _sample_file(commit).write_bytes(lzma.compress(packed))


if __name__ == "__main__":
    print(f"recording the sample of {LAST_RELEASE}", flush=True)
    _write_sample(LAST_RELEASE)
