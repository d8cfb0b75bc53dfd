"""What an application's import leaves in a worker's children."""

import importlib
import logging
import sys
from pathlib import Path

import pytest

from konik.sdk import WorkerError, task
from konik.sdk.worker.processes import handles, pool
from konik.sdk.worker.processes.signatures import Signatures
from tests.polling import until
from tests.unit.sdk.worker.process_workers import result
from tests.unit.sdk.worker.process_workers import working as working

pytestmark = pytest.mark.asyncio

VOUCHERS = """
import atexit, random
generator, drawn = random.Random(), []
atexit.register(lambda: drawn and Path(f"{drawn[0]}.voucher").touch())

@task
def job() -> int:
    drawn.append(generator.randrange(10**12))
    return drawn[0]
"""

AUDIT = """
import logging.handlers

class Rotating(logging.handlers.RotatingFileHandler):
    def format(self, record):
        return f"{os.getpid()}:{super().format(record)}"

    def rotate(self, source, target):
        Path(f"{os.getpid()}.rotator").touch()
        super().rotate(source, target)

log, file = logging.getLogger("audit"), Rotating("audit", maxBytes=30, backupCount=20)
file.doRollover()
log.addHandler(logging.handlers.MemoryHandler(1, target=file) if BUFFERS else file)
log.warning("imported")

@task
def job() -> int:
    for number in range(5):
        log.warning("%d%%", number)
    file.doRollover()
    return os.getpid()
"""

NATIVE = """
import ctypes
importer, libc = os.getpid(), ctypes.CDLL(None)
if "pytest" not in sys.modules:
    libc.pthread_create(ctypes.byref(thread := ctypes.c_void_p()), None, libc.sleep, 600)
    if STOPS:
        os.register_at_fork(before=lambda: thread and (libc.pthread_cancel(thread), libc.pthread_join(thread, None)))
        os.register_at_fork(after_in_parent=lambda: setattr(thread, "value", None))

@task
def job() -> bool:
    return importer == os.getpid()
"""


def write(source):
    Path("next").write_text(f"import os, sys, time\nfrom pathlib import Path\nfrom konik.sdk import task\n{source}")
    Path("next").replace("imported_app.py")


@pytest.fixture
def serving(working, tmp_path, monkeypatch):
    """Starts a worker for the task `job` in this source."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    monkeypatch.setattr(logging.getLogger("audit"), "handlers", [])

    def start(source, **options):
        write(source)
        return working([importlib.import_module("imported_app").job], **options)

    yield start
    if file := getattr(sys.modules.pop("imported_app"), "file", None):
        file.close()


async def test_each_child_has_its_own_generator_and_runs_its_exit_handlers(serving):
    async with serving(VOUCHERS, max_attempts_per_child=1) as stream:
        drawn = {await result(stream) for _ in range(3)}
    assert len(drawn) == 3 and {int(each.stem) for each in Path().glob("*.voucher")} == drawn


@pytest.mark.slow
async def test_an_import_that_fails_or_hangs_later_is_retried_and_costs_no_attempt(serving, monkeypatch, caplog):
    for name in ("BACKOFF_S_MAX", "SLOW_START_S", "HUNG_START_FACTOR"):
        monkeypatch.setattr(pool, name, 0.2)
    async with serving(VOUCHERS, preload=False, max_attempts_per_child=1) as stream:
        write("time.sleep(600)")
        await result(stream)
        await until(lambda: "s: its import or around_process has not finished" in caplog.text)
        write("1 / 0")
        await until(lambda: "ZeroDivisionError" in caplog.text)
        write(VOUCHERS + "atexit.register(time.sleep, 600)")
        monkeypatch.setattr(handles, "STOP_GRACE_S", 0.1)
        await result(stream)
    assert "atexit handlers have not ended" in caplog.text


@pytest.mark.slow
@pytest.mark.parametrize(("preload", "buffers"), [(True, False), (False, True)])
async def test_only_the_worker_rotates_a_log(serving, preload, buffers):
    async with serving(f"BUFFERS = {buffers}{AUDIT}", preload=preload, max_attempts_per_child=1) as stream:
        pids = [await result(stream) for _ in range(2)]
    lines = [line for each in Path().glob("audit*") for line in each.read_text().split() if "imported" not in line]
    assert sorted(lines) == sorted(f"{pid}:{number}%" for pid in pids for number in range(5))
    assert len(list(Path().glob("*.rotator"))) == 1 and "%" not in Path("audit").read_text()


@pytest.mark.slow
async def test_a_log_that_only_the_children_rotate_is_an_error(serving, caplog):
    source = "import logging.handlers\nown = 'pytest' in sys.modules or logging.handlers.RotatingFileHandler('own')"
    async with serving(source + VOUCHERS, processes=2, preload=False):
        await until(lambda: "several child processes rotate" in caplog.text)


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux preloads")
@pytest.mark.parametrize("stops", [False, True])
async def test_a_native_thread_forbids_the_preload_unless_it_stops_for_a_fork(serving, stops):
    async with serving(f"STOPS = {stops}{NATIVE}", preload=True) as stream:
        assert await result(stream) is not stops


@pytest.mark.parametrize(
    ("changed", "problem"),
    [
        ("def pay(source: str, target: str, note: str = '') -> int", ""),
        ("def pay(payer: str, target: str) -> int", ""),
        ("def pay(target: str, source: str) -> int", "has moved"),
        ("def pay(source: str, target: str) -> str", "the result has changed"),
        ("async def pay(source: str, target: str) -> int", "async def"),
        ("def other() -> int", "was removed"),
    ],
)
async def test_a_child_accepts_only_a_compatible_change(changed, problem):
    def tasks(header):
        exec(f"@task\n{header}: return 1", {"task": task}, found := {})
        return found.values()

    signatures = Signatures(tasks("def pay(source: str, target: str) -> int"))
    signatures.compare(tasks(changed))
    assert bool(signatures.problems) == bool(problem)
    if problem:
        with pytest.raises(WorkerError, match=problem):
            signatures.require_any()
