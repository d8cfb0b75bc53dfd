import asyncio
from types import SimpleNamespace

import pytest

from konik.cluster.partitions import quota_charges
from konik.cluster.partitions.quota_charges import QuotaCharges
from konik.cluster.replica.frontend import Call
from konik.statemachine.entry import refused
from konik.statemachine.rejection import Code
from konik.statemachine.topology import routing

RUN = Call("RunWf", "shop", "clerk")
EXCEEDED = refused(Code.RESOURCE_EXHAUSTED, "Quota exceeded.", retry_ms=1)


class World:
    """Three partitions, and the services of partition 0. `left` is None while the tenant has no quota."""

    def __init__(self):
        self.routing = routing.Routing(routing.even([["a"]] * 3))
        self.left = None
        self.denial = None
        self.asked = 0
        self.charges = QuotaCharges(self)

    def __getitem__(self, number):
        assert number == routing.DEFINITIONS
        return SimpleNamespace(operate=self.operate)

    async def operate(self, name, request):
        self.asked += 1
        return await quota_charges.on_charge(SimpleNamespace(callers=SimpleNamespace(reader=self)), request)

    def has_quota(self, tenant):
        return self.left is not None

    def authorise(self, method, tenant, principal):
        return self.denial

    def charge_quota(self, tenant, principal):
        self.left -= 1
        return EXCEEDED if self.left < 0 else None

    async def send(self, call=RUN):
        return None if self.charges.is_exempt(call) else await self.charges.charge(call, None)


@pytest.fixture
def clock(monkeypatch):
    clock = SimpleNamespace(now=0.0)
    monkeypatch.setattr(quota_charges, "monotonic", lambda: clock.now)
    return clock


@pytest.fixture
def world(clock):
    return World()


@pytest.mark.asyncio
async def test_every_command_of_a_tenant_with_a_quota_is_charged(world):
    world.left = 2
    assert [await world.send() for _ in range(3)] == [None, None, EXCEEDED]


@pytest.mark.asyncio
async def test_the_only_partition_counts_for_itself(world):
    world.left, world.routing = 0, routing.SINGLE
    assert await world.send() is None and not world.asked


@pytest.mark.asyncio
async def test_a_tenant_without_a_quota_is_checked_once_in_each_window(world, clock):
    for _ in range(5):
        await world.send()
    assert world.asked == 1
    world.left, clock.now = 0, 1.0
    assert await world.send() is None
    await asyncio.sleep(0)
    assert await world.send() == EXCEEDED


@pytest.mark.asyncio
async def test_a_quota_that_is_put_through_this_gateway_applies_at_once(world):
    await world.send()
    world.left = 0
    world.charges.on_quota_changed()
    assert await world.send() == EXCEEDED


@pytest.mark.asyncio
async def test_a_caller_without_permission_uses_no_quota(world):
    world.left, world.denial = 1, refused(Code.PERMISSION_DENIED, "no")
    assert await world.send() is None and world.left == 1


@pytest.mark.asyncio
async def test_a_report_waits_for_the_quota(world):
    refusals = [EXCEEDED, EXCEEDED]
    world.left, world.charge_quota = 0, lambda *caller: refusals.pop() if refusals else None
    assert await world.send(RUN._replace(method="ReportTask")) is None and world.asked == 3


@pytest.mark.asyncio
async def test_commands_continue_while_partition_0_is_silent(world, monkeypatch):
    monkeypatch.setattr(quota_charges, "ANSWER_SECONDS_MAX", 0)
    world.operate = lambda name, request: asyncio.Event().wait()
    assert await world.send() is None and world.charges.is_exempt(RUN)
