"""Whatever a tenant asks for, it is answered as if the others were not there, and changes nothing of theirs."""

from random import Random
from typing import Any

import pytest

from konik.api.pb.security_pb2 import PutTenantRequest
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.security.access import CLUSTER_SCOPED
from konik.statemachine.storage import keys
from tests.contract.garbage import Garbage
from tests.engine.stories import EVENTS, INVENTED, KEYS, RUNS, TASKS, Story, deciding, waiting
from tests.engine.workshop import Cluster
from tests.samples import sample

ACTIONS, REQUESTS = 150, 1_500

ASKED = sorted(
    name
    for name, method in METHODS.items()
    if method.kind in (MethodKind.COMMAND, MethodKind.QUERY)
    and (method.permission is None or method.permission[0] not in CLUSTER_SCOPED)
)

TRICKS = (
    "default\0a",
    "a\0",
    "\0default\0a",
    "a\1\1",
    "default/a",
    "../default/a",
    "..",
    "a_b",
    "a" * 5_000,
    "",
    "%00",
    "\N{FULLWIDTH LATIN SMALL LETTER A}",
)
"""Where a careless key would end, or lead elsewhere."""


def belongs_to(tenant: str, engine: Cluster) -> dict[bytes, bytes]:
    part = keys.text(tenant)
    return {key: value for key, value in engine.view.pairs.items() if part in key}


def settled_story(seed: int) -> Story:
    """A cluster with a lot in the tenant `default`, in which nothing is due."""
    story = Story(Random(seed))
    for _ in range(ACTIONS):
        story.go_on()
    story.flush()
    while story.is_due:
        story.apply()
    return story


def without_the_others(story: Story) -> Cluster:
    """A cluster that is as old, has come to the same moment, and in which nobody has done anything."""
    empty = Cluster()
    empty.apply()
    if story.raft_term > 1:
        empty.begin_term(story.raft_term)
    empty.index, empty.now_ms, empty.number = story.index, story.now_ms, story.number
    return empty


@pytest.mark.slow
@pytest.mark.parametrize("seed", sample(range(5), every=3))
def test_nobody_can_tell_what_other_tenants_have_nor_touch_it(seed: int) -> None:
    chance, story = Random(f"{seed}/thief"), settled_story(seed)
    full, empty = story, without_the_others(story)
    for engine in (full, empty):
        engine.call("PutTenant", PutTenantRequest(id="acme"))
        engine.tenant = "acme"
        engine.put_task_def("work", "n:INT", returns="INT")
        engine.put_event_def("paid", "INT")
        engine.put_workflow(waiting, name="waiting")
    before = belongs_to("default", full)
    names = (*RUNS, *TASKS, *EVENTS, *KEYS, *INVENTED, waiting.__name__, deciding.__name__, *guids(story), *TRICKS)
    garbage = Garbage(chance, names, bytes=[b"", *before])
    for _ in range(REQUESTS):
        method = METHODS[chance.choice(ASKED)]
        request = garbage.message(method.request.DESCRIPTOR, depth=3)
        told, expected = (asked(engine, method.name, request) for engine in (full, empty))
        assert told == expected, f"{method.name} {request}"
    assert belongs_to("default", full) == before
    assert belongs_to("acme", full) == belongs_to("acme", empty)


def guids(story: Story) -> list[str]:
    """Of tasks that were handed out."""
    return [delivery.task_run.id.task_guid for delivery in story.deliveries[:10]]


def asked(engine: Cluster, method: str, request: Any) -> Any:
    if METHODS[method].kind is MethodKind.QUERY:
        return engine.machine.query(method, engine.tenant, engine.principal, request.SerializeToString())
    return engine.answer(method, request)
