"""A handler changes a variable after the workflow has read it. The run keeps that update, or raises."""

from datetime import timedelta

import pytest

from konik.testing import Cluster
from tests.samples import sample
from tests.workflows.branches.library import source_of
from tests.workflows.python import module_of, outcome_of

LOST = "loses that update"
HELPERS = """
@dataclass
class Order:
    note: str = ""

def slowly(value):
    copied = copy_of(value)
    sleep(timedelta(hours=3))
    return copied

def same(value):
    copy_of(value)
    sleep(timedelta(hours=3))
    return value

@task
def copy_of(value: Any) -> Any:
    return value

@task
def checked(order: Order) -> Order:
    return order
"""
START = """
if is_again:
  return total
items, box, order, limit = [], Box([]), Order(), 5
@interrupt(queued, pauses={})
def tip(text: str) -> None:
  nonlocal total, limit
  sleep(timedelta(hours=2))
  total += 1
  limit = 6
  items.append(1)
  box.items = [1]
  order.note = "a"
sleep(timedelta(hours={}))
"""


def outcome(body, *, pauses=False, is_interrupted=True):
    """The handler changes the variables after two hours. The body starts before that."""
    start = START.format(pauses, 0 if pauses else 1)
    module = module_of(source_of(start + body, "total: int = 0, is_again: bool = False") + HELPERS)
    cluster = Cluster(module.flow)
    run = cluster.start(module.flow)
    if is_interrupted:
        cluster.interrupt(run, module.queued, "")
    cluster.skip(timedelta(days=1))
    found = outcome_of(run)
    return LOST if str(found).startswith("Unsupported") and LOST in found else found


WRITES = [
    ("total = slowly(total)\nreturn total", LOST),
    ("items = slowly(items)\nreturn len(items)", LOST),
    ("new = checked(order)\nslowly(0)\norder = new\nreturn len(order.note)", LOST),
    ("restart(slowly(total), True)", LOST),
    ("items = same(items)\nreturn len(items)", 1),
    ("done = slowly(items)\nitems = [x for x in items if x not in done]\nreturn len(items)", 1),
    ("slowly(0)\nitems = slowly(items)\nitems = slowly(items)\nreturn len(items)", 1),
    ("new = slowly(limit)\nrestart(total + new - 5, True)", 1),
    ("try:\n  restart(total, True)\nfinally:\n  slowly(0)", 1),
]
RESTARTS = [
    ("copied = total\nrestart(copied, True)", LOST),
    ("restart(total + double(0), True)", LOST),
    ("try:\n  restart(total, True)\nfinally:\n  total = 0", LOST),
    ("restart(len(items) + double(0), True)", LOST),
    ("restart(total, True)", 1),
    ("restart(2 * total - max(total - 1, 0) - total, True)", 1),
    ("restart(len(box.items) * total, True)", 1),
    ("restart(0, True)", 0),
]


@pytest.mark.parametrize(("body", "expected"), sample(WRITES, every=4))
@pytest.mark.parametrize("pauses", [True, pytest.param(False, marks=pytest.mark.slow)])
def test_a_write_after_a_step_keeps_the_update_or_raises(body, expected, pauses):
    assert outcome(body, pauses=pauses) == expected
    assert outcome(body, pauses=pauses, is_interrupted=False) == 0


@pytest.mark.parametrize(("body", "expected"), sample(RESTARTS, every=4))
def test_a_restart_passes_on_the_update_of_a_running_handler_or_raises(body, expected):
    assert outcome(body) == expected
    assert outcome(body, is_interrupted=False) == 0


def test_a_request_that_would_lose_an_update_changes_nothing():
    body = """
        total = 0
        @interrupt(queued)
        def tip(text: str) -> None:
            nonlocal total
            total += 10
        @interrupt(asked, pauses=False)
        def triple(text: str) -> None:
            nonlocal total
            total = 3 * total * len(paid.wait("a"))
        sleep(timedelta(hours=1))
        return total
        """
    module = module_of(source_of(body))
    cluster = Cluster(module.flow)
    run = cluster.start(module.flow)
    with pytest.raises(TimeoutError):
        cluster.request(run, module.asked, "")
    cluster.interrupt(run, module.queued, "")
    cluster.send(module.paid, "a", "x")
    cluster.skip(timedelta(hours=1))
    assert run.result == 10


PATHS = """
from pathlib import PureWindowsPath

@dataclass
class Upload:
    path: PureWindowsPath

@task
def new_path() -> PureWindowsPath:
    return PureWindowsPath("a")

@task
def converted(upload: Upload) -> Upload:
    return upload

@task
def moved(path: PureWindowsPath) -> PureWindowsPath:
    return path
"""
WITH_PATHS = """
path = upload = None
@interrupt(queued)
def replace(text: str) -> None:
    nonlocal path
    path = upload.path = new_path()
path = new_path()
upload = Upload(path)
new = {1}({0})
paid.wait("a")
{0} = new
"""


@pytest.mark.parametrize("names", [("path", "moved"), ("upload", "converted")])
@pytest.mark.parametrize("is_interrupted", [True, False])
def test_a_value_that_a_run_can_only_pass_on_is_guarded_too(names, is_interrupted):
    module = module_of(source_of(WITH_PATHS.format(*names)) + PATHS)
    cluster = Cluster(module.flow)
    run = cluster.start(module.flow)
    if is_interrupted:
        cluster.interrupt(run, module.queued, "")
    cluster.send(module.paid, "a", "")
    assert LOST in outcome_of(run) if is_interrupted else run.status == "COMPLETED"
