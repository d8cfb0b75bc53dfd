"""Workflows and tasks with limits, and clusters that check the limits' invariants after each call."""

from datetime import timedelta

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.sdk import Event, Limit, Rate, from_value, sleep, task, workflow
from konik.testing import Cluster
from tests.durations import HOUR, MINUTE, SECOND
from tests.earlier_versions import activate, sdk_of_any_version
from tests.engine import permits

lock, other = Limit("lock", concurrent=1), Limit("other", concurrent=1)
pair = Limit("pair", concurrent=2)

go, poke = Event("go", str, queue=10), Event("poke", str)


@task
def note(text: str) -> None: ...


class Desk(Cluster):
    """Checks the invariants after each call. With `holds`, attempts run until the test reports them."""

    def __init__(self, *flows, holds=False, retries=False, **options):
        super().__init__(*flows, retries=retries, **options)
        self.api, self.running = self.sync_client(), {}
        if holds:
            self._worker.on_delivery = lambda each: self.running.update({from_value(each.variables[0].value): each})

    def _do(self, command):
        answer = super()._do(command)
        permits.check_at_rest(self.engine.view)
        return answer

    def begin(self, flow, *names, **inputs):
        return [self.start(flow.options(id=name), name, **inputs) for name in names]

    def finish(self, text, report="report"):
        getattr(self.engine, report)(self.running.pop(text))
        self.skip(timedelta())
        permits.check_at_rest(self.engine.view)

    def delete(self, run):
        self._do(self._client.call("DeleteWfRun", DeleteWfRunRequest(id=run.id), Empty))

    @property
    def texts(self):
        return [call[1] for call in self.calls]


@workflow
def guarded(name: str, key: str = "") -> None:
    with lock(key):
        note(name)
        if go.wait(name) == "fail":
            note.options(retries=0)("fails")
        note(f"{name} leaves")
    go.wait(name)


def fail_on(word):
    def replacement(text):
        if text == word:
            raise ConnectionError(word)

    return replacement


def desk_of_version_3(flow, **options):
    desk = Desk(**options)
    activate(desk, 3)
    with sdk_of_any_version():
        desk.deploy(flow)
    return desk


def user(name, concurrent):
    ledger = Limit("ledger", concurrent=concurrent)

    @workflow(name=name)
    def flow() -> None:
        with ledger:
            sleep(HOUR)

    return flow


crm = Limit("crm", concurrent=1, rate=Rate(1, per=MINUTE, burst=1))


@task(timeout=20 * SECOND)
def work(name: str) -> None:
    with lock, other, crm(name, cost=2):
        pass


@workflow
def plain(name: str) -> None:
    work(name)


class Office(Desk):
    """Runs `body` as the task, and records the minute of each request."""

    def __init__(self, flow, body=None, **options):
        super().__init__(flow, **options)
        self.opened, self.minutes = self.now, []
        if body is not None:
            self.replace(work, body.__get__(self))

    def mark(self):
        self.minutes.append((self.now - self.opened) / MINUTE)

    def counts(self, limit, key=""):
        status = self.api.limit(limit, key)
        return status.held, status.waiting

    def check_empty(self):
        self.skip(HOUR)
        permits.check_nothing_is_left(self.engine.view)


def nesting(*pairs):
    def body(office, name):
        for outer, inner in pairs:
            with outer, inner:
                pass

    return body
