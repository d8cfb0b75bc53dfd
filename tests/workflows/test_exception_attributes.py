"""A workflow reads the plain attributes of its own exceptions, and of those from tasks and child workflows."""

import json

import pytest

from konik.sdk.language import reports
from konik.sdk.language.error_attributes import TEXT_BYTES_MAX, attributes_of
from konik.statemachine import limits
from konik.testing import Cluster
from tests.workflows.python import outcome_of
from tests.workflows.values import assert_refused, assert_same, flow_of, with_slow

pytestmark = pytest.mark.slow

PRELUDE = """
import dataclasses

class ApiError(Exception):
    is_final = False
    body = None

    def __init__(self, status_code, message="failed", *, body=None):
        super().__init__(f"{status_code} {message}")
        self.status_code, self.message = status_code, message
        if body is not None:
            self.body = body

    @property
    def is_ours(self):
        return self.status_code < 500

class NotFound(ApiError):
    is_final = True

    def __init__(self, path):
        ApiError.__init__(self, 404, path)
        self.path = path

class Quiet(Exception):
    def __init__(self, n, unit="s"):
        self.n = n

    def __str__(self):
        return f"wait {self.n}"

class Offline(ConnectionError):
    def __init__(self, *parts):
        super().__init__(*parts[:1])
        self.count = len(parts)

class Declined(Failure):
    def __init__(self, code):
        super().__init__(f"code {code}")
        self.code = code

class Gone(Exception):
    status_code = 410

def fail(n):
    if n == 0:
        raise ApiError(503, body="later")
    if n == 1:
        raise NotFound("/a")
    if n == 2:
        raise Quiet(n, unit="ms")
    if n == 3:
        raise Offline("down", n)
    if n == 4:
        raise Declined(51)
    if n == 5:
        raise Gone
    raise ApiError(400, body={"n": n} if n == 6 else "x" * 600)

@task(retries=0)
def in_task(n: int) -> None:
    fail(n)

@workflow
def in_child(n: int) -> None:
    fail(n)

@workflow
def in_task_of_child(n: int) -> None:
    in_task(n)

def in_branch(n):
    for each in parallel([n]):
        pause()
        fail(each)

@task(retries=0)
def missing() -> None:
    raise FileNotFoundError(2, "No such file", "a.txt")

class Reserved(Failure):
    def __init__(self):
        self.message = "mine"

class Slow(Exception):
    def __init__(self):
        pause()

@dataclasses.dataclass
class Generated(Exception):
    code: int
"""

READS = """\
try:
  {raiser}(n)
except ApiError as e:
  pause()
  return repr([e.status_code, e.message, e.is_final, e.is_ours, e.body, str(e), isinstance(e, NotFound) and e.path])
except Quiet as e:
  return f"{{e.n}} {{e}}"
except Declined as e:
  return f"{{e.code}} {{e.content}} {{e.name}} {{e}}"
except (Offline, Gone) as e:
  return f"{{e.count if isinstance(e, Offline) else e.status_code}} {{e}}"
"""


@pytest.mark.parametrize("raiser", with_slow(["fail", "in_task", "in_child", "in_branch", "in_task_of_child"], 3))
def test_attributes_are_pythons_wherever_the_exception_was_raised(raiser):
    outcomes = assert_same(flow_of(PRELUDE, "n: int", READS.format(raiser=raiser)), [(n,) for n in range(6)])
    assert outcomes[1] == "[404, '/a', True, True, None, '404 /a', '/a']"


def test_the_workflows_own_exception_keeps_any_value_and_its_args():
    body = "try:\n  fail(n)\nexcept (ApiError, Quiet) as e:\n  pause()\n  return repr([e, e.args, n > 2 and e.body])"
    assert_same(flow_of(PRELUDE, "n: int", body), [(0,), (2,), (6,), (7,)])


@pytest.mark.parametrize("raiser", ["in_task", "in_child"])
def test_a_value_that_cannot_travel_is_unsupported_and_not_that_of_the_class(raiser):
    flow = flow_of(PRELUDE, "n: int", f"try:\n  {raiser}(n)\nexcept ApiError as e:\n  return repr(e.body)")
    cluster = Cluster(flow, retries=False)
    for n in (6, 7):
        assert outcome_of(cluster.start(flow, n)).startswith("Unsupported: ApiError.body has not arrived")


@pytest.mark.parametrize(
    "reported", ["", "[1]", "{", '{"body":' + "[" * 900 + "]" * 900 + "}", f'{{"a":"{"b" * 3000}"}}']
)
def test_a_report_without_readable_attributes_is_not_mistaken_for_the_class(reported, monkeypatch):
    monkeypatch.setattr(reports, "attributes_of", lambda error: reported)
    flow = flow_of(PRELUDE, "", "try:\n  in_task(0)\nexcept ApiError as e:\n  return repr(e.body)")
    assert outcome_of(Cluster(flow, retries=False).start(flow)).startswith("Unsupported: ApiError.body")


def test_the_fields_of_a_built_in_exception_arrive():
    flow = flow_of(PRELUDE, "", "try:\n  missing()\nexcept OSError as e:\n  return f'{e.errno} {e.filename}'")
    assert assert_same(flow, [()]) == ["2 a.txt"]


def test_a_worker_reports_public_attributes_up_to_a_limit_and_calls_no_property():
    class Wide(Exception):
        @property
        def costly(self):
            raise AssertionError

    error = Wide()
    vars(error).update({"_token": "secret", "code": 7, **{f"part{n}": "x" * 400 for n in range(9)}})
    text = attributes_of(error)
    assert len(text) <= TEXT_BYTES_MAX == limits.FAILURE_ATTRIBUTES_BYTES_MAX
    assert json.loads(text).keys() == {"*", "code", "costly()", "part0", "part1", "part2", "part3"}


@pytest.mark.parametrize(
    ("body", "marked", "message"),
    [
        ("try:\n  pause()\nexcept ApiError as e:\n  return e.status", "e.status", "annotate it in that class"),
        ("try:\n  pause()\nexcept ApiError as e:\n  e.status_code = 1", "e.status_code", "only __init__ can set"),
        ("raise Reserved()", "self.message", "not a plain attribute"),
        ("raise Slow()", "Slow()", "calls a task or waits"),
        ("raise Generated(1)", "Generated(1)", "has its own __init__"),
    ],
)
def test_other_uses_are_refused(body, marked, message):
    assert_refused(flow_of(PRELUDE, "", body), marked, message)


@pytest.mark.parametrize("raiser", ["in_task", "in_child"])
def test_a_migration_reads_an_attribute_that_the_old_code_ignored(raiser):
    prelude = f"from {flow_of(PRELUDE, '', 'pass').function.__module__} import *\npaid = Event('paid', int)"
    body = f"try:\n  {raiser}(1)\nexcept ApiError as e:\n  seen = READ\npaid.wait('key')\nreturn seen"
    old, new = (flow_of(prelude, "", body.replace("READ", read)) for read in ("'failed'", "e.message"))
    cluster = Cluster(old, retries=False)
    run = cluster.start(old)
    cluster.deploy(new, force=True)
    run.migrate()
    assert run.variables()["seen"] == "/a"


SUBCLASSES = """
import http

class Gateway(ApiError): ...

class Overriding(ApiError):
    @property
    def is_ours(self):
        return True

class Bare(Exception):
    @property
    def is_ours(self):
        return str(self) == "ours"

class BelowBare(Bare): ...

@task(retries=0)
def subclass(n: int) -> None:
    raise [Gateway(503), BelowBare("ours"), Bare("theirs"), Overriding(503), Gateway(http.HTTPStatus.GONE)][n]
"""


def test_a_property_is_inherited_by_a_subclass_that_the_workflow_does_not_name():
    body = "try:\n  subclass(n)\nexcept (ApiError, Bare) as e:\n  return str(e.is_ours)"
    flow = flow_of(PRELUDE + SUBCLASSES, "n: int", body)
    assert assert_same(flow, [(0,), (1,), (2,)]) == ["False", "True", "False"]
    cluster = Cluster(flow, retries=False)
    overridden, member = (outcome_of(cluster.start(flow, n)) for n in (3, 4))
    assert overridden.startswith("Unsupported: Overriding.is_ours may differ from ApiError.is_ours")
    assert member == "True"
