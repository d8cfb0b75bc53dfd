"""How waiting requests share a node's memory. test_connections.py has their share of a port."""

from contextlib import ExitStack, suppress

from konik.cluster.callers.fairness import Capacity
from konik.cluster.config.resources import MINIMUM_BYTES, Memory
from konik.server.http.calls import CallRefused
from konik.server.http.capacity import TLS_WAIT_BYTES, WAIT_BYTES, PortCapacity


def fill(held, port, *holder):
    """Returns how many waits the port has admitted."""
    count = 0
    with suppress(CallRefused):
        while True:
            held.enter_context(port.wait(*holder))
            count += 1
    return count


def test_all_ports_share_the_memory_and_tls_takes_more_of_it():
    memory = Capacity(100 * TLS_WAIT_BYTES)
    plain, secure = PortCapacity(10_000, memory), PortCapacity(10_000, memory, has_tls=True)
    with ExitStack() as held:
        assert fill(held, plain, "shop") > 100
        assert fill(held, secure, "shop") == 0
    with ExitStack() as held:
        assert fill(held, secure, "shop") == 90


def test_one_tenants_claims_leave_capacity_for_its_other_waits_and_for_other_tenants():
    port = PortCapacity(10_000, Capacity(1_000 * WAIT_BYTES))
    with ExitStack() as held:
        assert fill(held, port, "shop", "claims") == 900
        assert fill(held, port, "shop") == 90
        assert fill(held, port, "bank", "claims") == 9


def test_the_smallest_node_takes_a_hundred_claims():
    with ExitStack() as held:
        assert fill(held, PortCapacity(10_000, Capacity(Memory.within(MINIMUM_BYTES).http_waits)), "a", "claims") >= 100
