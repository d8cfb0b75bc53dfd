"""The routes by which a value passes between two releases of a program.

Each route has the source of a workflow around the type `T`, and a script that deploys the new release while the old
one's values are stored. The script returns a `Crossing` for each direction. Only its own route uses `T` under a name
that both releases share, so that the check of another route cannot refuse the deploy in its place.
"""

import re
from collections.abc import Callable, Collection
from contextlib import suppress
from datetime import timedelta
from types import ModuleType, SimpleNamespace
from typing import NamedTuple

import pytest

from konik.api.pb.metadata_requests_pb2 import GetLatestWfSpecRequest, MigrateWfSpecRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk import DeployError, InvalidArgument, KonikError, ValueConversionError, from_value, to_value
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.compatibility import problems
from konik.sdk.registration.signatures import Signature
from konik.sdk.registration.workflows import register_served
from konik.testing.client import EngineClient
from konik.testing.engine import Refused
from tests.workflows.deploys.edits import BACKWARD, BOTH, FORWARD

COMMON = """
SEEN = []
go = Event("go", str)

@task(name="seen-SIDE")
def seen(value: T) -> None:
    SEEN.append(value)
"""


class Crossing(NamedTuple):
    writer: ModuleType
    reader: ModuleType
    arrived: list
    """What has become of each of the writer's `VALUES`."""
    may_convert: bool = False
    """Whether the manual lets the type change, as long as the value fits."""
    may_fail: bool = False
    """Whether a value may be missing, because its sender gets an error."""
    held: Collection[int] = ()
    """The positions of the values that have a new member, and whose runs are held."""


class Route(NamedTuple):
    name: str
    needs: frozenset
    source: str
    play: Callable

    @property
    def has_workflow(self):
        return "@workflow" in self.source


ROUTES = []


def route(needs, source):
    def register(play):
        ROUTES.append(Route(play.__name__, needs, COMMON + source, play))
        return play

    return register


def keys(release, prefix=""):
    return [f"{prefix}{index}" for index in range(len(release.VALUES))]


def start_all(cluster, release):
    return [cluster.start(release.flow, key, value) for key, value in zip(keys(release), release.VALUES, strict=True)]


def resume_all(cluster, release):
    for key in keys(release):
        cluster.send(release.go, key, "")


SIGNATURE = """
@task
def take(value: T) -> None: ...

@task
def make() -> T: ...
"""


def _through_the_codec(task, old, new, writer, reader):
    """It needs no cluster, so these routes can try many more pairs than the others."""
    if reasons := problems(Signature.of(getattr(old, task)), Signature.of(getattr(new, task))):
        raise DeployError("; ".join(each.text for each in reasons))
    return [Crossing(writer, reader, [from_value(to_value(each, writer.T), reader.T) for each in writer.VALUES])]


@route(FORWARD, SIGNATURE)
def parameter_type(cluster, old, new):
    return _through_the_codec("take", old, new, writer=old, reader=new)


@route(BACKWARD, SIGNATURE)
def result_type(cluster, old, new):
    return _through_the_codec("make", old, new, writer=new, reader=old)


ARGUMENT = """
@task
def take(value: T) -> None:
    SEEN.append(value)

@workflow
def flow(key: str, SIDE: T) -> None:
    go.wait(key)
    take(SIDE)
"""


@route(FORWARD, ARGUMENT)
def argument(cluster, old, new):
    start_all(cluster, old)
    cluster.deploy(new.flow)
    resume_all(cluster, old)
    return [Crossing(old, new, new.SEEN)]


@route(FORWARD, ARGUMENT)
def worker_before_the_deploy(cluster, old, new):
    start_all(cluster, old)
    try:
        run_blocking(register_served(EngineClient(cluster.engine), [new.take]))
    except InvalidArgument as refusal:  # The cluster refuses a changed struct itself.
        raise DeployError(refusal.message) from None
    cluster._worker.serve(new.take)
    crossings = []
    for key, value in zip(keys(old), old.VALUES, strict=True):
        new.SEEN.clear()
        cluster.send(old.go, key, "")
        writer = SimpleNamespace(DEFINITIONS=old.DEFINITIONS, VALUES=[value])
        crossings.append(Crossing(writer, new, list(new.SEEN)))
    return crossings


@route(
    FORWARD,
    """
@task
def take(PARAMETERS) -> None:
    SEEN.append(T(NAMES))

@workflow
def flow(key: str, SIDE: T) -> None:
    go.wait(key)
    NAMES, = SIDE
    take(NAMES)
""",
)
def parameters(cluster, old, new):
    return argument(cluster, old, new)


@route(
    BACKWARD,
    """
@task
def make(key: str) -> T:
    return VALUES[int(key)]

@workflow
def flow(key: str) -> None:
    go.wait(key)
    seen(make(key))
""",
)
def result(cluster, old, new):
    runs = [cluster.start(old.flow, key) for key in keys(old)]
    cluster.deploy(new.flow)
    resume_all(cluster, old)
    held = [position for position, run in enumerate(runs) if run.is_held]
    for position in held:
        with pytest.raises(ValueConversionError):
            from_value(to_value(new.VALUES[position], new.T), old.T)
    return [Crossing(new, old, old.SEEN, held=held)]


@route(
    BOTH,
    """
class Declined(Failure):
    content: T

@task
def fail(key: str) -> None:
    raise Declined(VALUES[int(key)])

@workflow
def flow(key: str) -> None:
    go.wait(key)
    try:
        fail(key)
    except Declined as declined:
        seen(declined.content)
""",
)
def failure(cluster, old, new):
    for key in keys(old):
        cluster.start(old.flow, key)
    cluster.deploy(new.flow)
    resume_all(cluster, old)
    cluster.replace(new.fail, old.fail.function)  # An old worker has the same signature, so it gets these calls too.
    for key in keys(old):
        cluster.start(new.flow, key)
    resume_all(cluster, old)
    return [Crossing(new, old, old.SEEN), Crossing(old, new, new.SEEN)]


EVENT = """
sent = Event("sent", T)

@workflow
def flow(key: str) -> None:
    seen(sent.wait(key))
"""


@route(BOTH, EVENT)
def event(cluster, old, new):
    for key in keys(old):
        cluster.start(old.flow, key)
    cluster.deploy(new.flow)
    for writer, prefix in ((new, ""), (old, "new-")):
        for key, value in zip(keys(writer, prefix), writer.VALUES, strict=True):
            if prefix:
                cluster.start(new.flow, key)
            cluster.send(writer.sent, key, value)
    return [Crossing(new, old, old.SEEN), Crossing(old, new, new.SEEN)]


@route(FORWARD, EVENT)
def stored_event(cluster, old, new):
    for key, value in zip(keys(old), old.VALUES, strict=True):
        cluster.send(old.sent, key, value)
    cluster.deploy(new.flow)
    for key in keys(old):
        cluster.start(new.flow, key)
    return [Crossing(old, new, new.SEEN)]


@route(
    BOTH,
    """
told = Request("told", T)

@workflow
def flow() -> None:
    @interrupt(told)
    def listen(value: T) -> None:
        seen(value)

    go.wait("never")
""",
)
def request(cluster, old, new):
    before = cluster.start(old.flow)
    cluster.deploy(new.flow)
    for writer, run in ((new, before), (old, cluster.start(new.flow))):
        for value in writer.VALUES:
            cluster.request(run, writer.told, value)
    return [Crossing(new, old, old.SEEN), Crossing(old, new, new.SEEN)]


@route(
    FORWARD,
    """
asked = Request("asked", str, reply=T)

@workflow
def flow(key: str, SIDE: T) -> None:
    @interrupt(asked)
    def answer(question: str) -> T:
        return SIDE

    go.wait(key)
""",
)
def reply(cluster, old, new):
    runs = start_all(cluster, old)
    cluster.deploy(new.flow)
    return [Crossing(old, new, [cluster.request(run, new.asked, "") for run in runs])]


@route(
    BOTH,
    """
@workflow
def flow() -> None:
    seen(ask(T, group="clerks"))
""",
)
def form(cluster, old, new):
    for _ in old.VALUES:
        cluster.start(old.flow)
    cluster.deploy(new.flow)
    if old.T.__name__ != new.T.__name__:  # It is another form, and the old class answers the open ones.
        return []
    for value in new.VALUES:
        cluster.answer(value)
    for value in old.VALUES:
        cluster.start(new.flow)
        cluster.answer(value)
    return [Crossing(new, old, old.SEEN), Crossing(old, new, new.SEEN)]


INPUT = """
@workflow
def flow(key: str, value: T) -> None:
    seen(value)
"""


def schedules_of(cluster, program):
    """Creates one for each value, without an id. The SDK would create only the first."""
    every = program.flow.every("0 8 * * *")
    requests = (every.request(*each) for each in zip(keys(program), program.VALUES, strict=True))
    stored = (cluster.engine.call("ScheduleWf", each, ScheduledWfRun) for each in requests)
    return [cluster.schedule(program.flow, each.id.id) for each in stored]


@route(FORWARD, INPUT)
def schedule(cluster, old, new):
    daily = schedules_of(cluster, old)
    cluster.deploy(new.flow)
    for each in daily:
        each.trigger()
    for key, value in zip(keys(old), new.SEEN, strict=False):
        cluster.start(new.flow.every("0 8 * * *"), key, value)
    assert len(cluster.schedules()) == len(daily), "the same call has made a second schedule"
    return [Crossing(old, new, new.SEEN, may_convert=True)]


@route(BACKWARD, INPUT)
def schedule_after_a_rollback(cluster, old, new):
    cluster.deploy(new.flow, force=True)
    daily = schedules_of(cluster, new)
    cluster.rollback(new.flow)
    for each in daily:
        each.trigger()
    return [Crossing(new, old, old.SEEN)]


@route(FORWARD, INPUT)
def start_by_an_old_client(cluster, old, new):
    cluster.deploy(new.flow)
    with suppress(KonikError):
        cluster.start(old.flow, "", old.VALUES[0])
    return [Crossing(old, new, new.SEEN, may_convert=True, may_fail=True)]


@route(
    FORWARD,
    """
@workflow
def flow(key: str, SIDE: T) -> T:
    go.wait(key)
    return SIDE
""",
)
def outcome(cluster, old, new):
    runs = start_all(cluster, old)
    cluster.deploy(new.flow)
    resume_all(cluster, old)
    return [Crossing(old, new, [cluster.run(new.flow, run.id.id).result for run in runs])]


UNCHECKED = re.compile(r"deque\[|OrderedDict\[|    M\w+ = Decimal|multiple_of")
"""The types that the cluster only passes on, and a constraint that it does not check. The manual names both limits."""


def _migrated(cluster, old, new):
    """A run that the cluster leaves in its old version has lost nothing either."""
    runs = start_all(cluster, old)
    cluster.deploy(new.flow)
    target = cluster.engine.get("GetLatestWfSpec", GetLatestWfSpecRequest(name="flow"), WfSpec)
    request = MigrateWfSpecRequest(old_wf_spec={"name": "flow"})
    request.migration.new_major_version, request.migration.new_revision = target.id.major_version, target.id.revision
    (step,) = (
        name for name, node in target.thread_specs["entrypoint"].nodes.items() if node.HasField("external_event")
    )
    thread = request.migration.thread_spec_migrations["entrypoint"]
    thread.new_thread_spec_name, thread.node_migrations[step].new_node_name = "entrypoint", step
    with suppress(Refused):
        cluster.engine.call("MigrateWfSpec", request)
    cluster.skip(timedelta(seconds=1))
    crossings = []
    for run, key, value in zip(runs, keys(old), old.VALUES, strict=True):
        old.SEEN.clear()
        new.SEEN.clear()
        cluster.send(old.go, key, "")
        failure = run.read().failure
        is_renamed = "Unsupported" in failure.classes
        is_left_to_the_worker = UNCHECKED.search(new.DEFINITIONS) and failure.text.startswith("seen-new(value): ")
        assert run.status == "COMPLETED" or is_renamed or is_left_to_the_worker, failure
        writer = SimpleNamespace(DEFINITIONS=old.DEFINITIONS, VALUES=[value])
        crossings.append(Crossing(writer, new, list(new.SEEN), may_convert=True, may_fail=True))
    return crossings


MIGRATED = """
@workflow
def flow(key: str, value: T) -> None:
    {}
    go.wait(key)
    seen(value)
"""


@route(FORWARD, MIGRATED.format("pass"))
def migrated_input(cluster, old, new):
    return _migrated(cluster, old, new)


@route(FORWARD, MIGRATED.format("held = [value]"))
def migrated_variable(cluster, old, new):
    return _migrated(cluster, old, new)


@route(
    FORWARD,
    """
published = WorkflowEvent("published", T)

@workflow
def flow(key: str, SIDE: T) -> None:
    published.throw(SIDE)
    go.wait(key)
""",
)
def published_event(cluster, old, new):
    runs = start_all(cluster, old)
    cluster.deploy(new.flow)
    return [Crossing(old, new, [run.events(new.published)[0].content for run in runs])]
