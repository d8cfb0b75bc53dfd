"""No field can make a request expensive: each one is filled up to its limit, in every method."""

from contextlib import nullcontext
from random import Random

import pytest

from konik.statemachine.limits import admission
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.rejection import Code
from konik.testing.guests import as_guest
from tests.limits.contract import sized_fields
from tests.limits.cost import measure
from tests.limits.examples import request, world
from tests.limits.filling import cases

pytestmark = pytest.mark.slow

PUBLIC = sorted(name for name, method in METHODS.items() if method.kind in (MethodKind.COMMAND, MethodKind.QUERY))

SHARES = (1, 0.9, 0.24, 0.1, 0.02)
"""Of a field's limit. A request that its handler refuses for its size never reaches the handler's later steps."""


def with_consequences(method, raw):
    """Sends the request, uses what it has created, and lets timers fire and messages arrive."""

    def scenario(meter):
        with as_guest(meter.cluster) if METHODS[method].traits.for_guests else nullcontext():
            result = meter.send(method, raw)
        if result.code is Code.OK and METHODS[method].kind is MethodKind.COMMAND:
            sent = METHODS[method].request.FromString(raw)
            if method == "PutWfSpec":
                meter.send("RunWf", request("RunWf", wf_spec_name=sent.name).SerializeToString())
            elif method == "ScheduleWf":
                backfill = request("BackfillSchedule", id={"id": sent.id}, start={"seconds": 1})
                meter.send("BackfillSchedule", backfill.SerializeToString())
            meter.wait(0, 1, 60, 60)
        return result.code, result.message

    return scenario


def costs(case):
    """Yields the cost at the limit, and at smaller sizes until the request is accepted or its size has no effect."""
    before = None
    for share in SHARES:
        raw = case.request(int(case.size_max * share)).SerializeToString()
        cost = measure(world()[0], with_consequences(case.method, raw))
        yield cost
        if cost.outcome[0] is Code.OK or cost.calls == before and "the limit is" not in cost.outcome[1]:
            return
        before = cost.calls


def assert_cheap(selected):
    assert selected
    expensive = [f"{case}: {cost}" for case in selected for cost in costs(case) if not cost.is_within()]
    assert not expensive


def test_every_method_has_an_example():
    assert sorted({method for method, _ in world()[1]}) == PUBLIC


def test_every_command_accepts_its_examples():
    cluster, examples = world()
    for method, example in examples:
        if METHODS[method].kind is MethodKind.COMMAND:
            cost = measure(cluster, with_consequences(method, example.SerializeToString()))
            assert cost.outcome == (Code.OK, ""), method


def test_a_sample_of_filled_fields_is_cheap():
    slow = (admission.JSON_BYTES_MAX, admission.VALUE_ITEMS_MAX, admission.DEFINITION_ITEMS_MAX)
    quick = [case for case in cases(world()[1]) if admission.FIELDS[case.limit_name] not in slow]
    assert_cheap(Random(0).sample(quick, 20) + [case for case in quick if case.limit_name.endswith("cron_expression")])


@pytest.mark.sampled(3)
@pytest.mark.parametrize(
    "method",
    [
        pytest.param(name, marks=pytest.mark.fuzz if METHODS[name].kind is MethodKind.QUERY else ())
        for name in PUBLIC
        if sized_fields(METHODS[name].request.DESCRIPTOR)
    ],
)
def test_every_filled_field_is_cheap(method):
    assert_cheap([case for case in cases(world()[1]) if case.method == method])
