"""Shared rows of tickets and the ledger of commands give what version 6 gives with a key for each."""

from random import Random

import pytest

from konik.api.pb.internal_pb2 import ExpireResults, OfferTickets, RaiseVersion, WithdrawTickets
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.statemachine import dedup
from konik.statemachine.entry import CommandId, Process
from konik.statemachine.rejection import Code
from konik.statemachine.storage import keys
from konik.statemachine.version import KNOWN
from konik.testing.engine import NODE, NONCE
from tests.engine import invariants
from tests.engine.workshop import Cluster, works

STEPS = 150


def prepared(version):
    cluster = Cluster(active_version=version)
    cluster.put_task_def("work")
    cluster.put_workflow(works("work"))
    return cluster


def offer(cluster, stream, numbers):
    request = OfferTickets(node=NODE, nonce=NONCE, term=cluster.machine.term)
    for number in numbers:
        request.tickets.add(tenant="default", task_def="work", worker_id="w", stream=stream, number=number)
    return cluster.command("konik.OfferTickets", request)


def rows(cluster, table):
    return [key for key in cluster.view.pairs if key[:1] == table]


def history(seed, upgrade_at):
    """Returns the results and the deliveries of random commands, of which some are late, repeated or forgotten."""
    random, cluster, asked, sent, results = Random(seed), prepared(6), [0, 0], [], []

    def new_command():
        stream = random.randrange(2)
        match random.randrange(4):
            case 0:
                first = asked[stream] + random.randint(1, 2)
                asked[stream] = first + random.randrange(6)
                return offer(cluster, stream, range(first, asked[stream] + 1))
            case 1:
                request = WithdrawTickets(node=NODE, nonce=NONCE)
                for _ in range(3):
                    request.tickets.add(stream=stream, number=max(0, asked[stream] - random.randrange(12)))
                return cluster.command("konik.WithdrawTickets", request)
        return cluster.command("RunWf", RunWfRequest(wf_spec_name="wf", id=f"run-{random.randrange(300)}"))

    for step in range(STEPS):
        cluster.call("konik.RaiseVersion", RaiseVersion(version=7 if step >= upgrade_at else 6))
        sent += [new_command() for _ in range(3)]
        floor = CommandId(NODE, NONCE, max(1, cluster.number - random.randrange(8, 100)))
        results += cluster.apply(*random.choices(sent[-8:], k=5), random.choice(sent), floors=(floor,))
        invariants.check_tickets(cluster.view)
    assert not cluster.unexpected
    return results, [(each.stream, each.number, each.task_run_id) for each in cluster.deliveries]


@pytest.mark.parametrize("seed, upgrade_at", [(1, 0), (2, STEPS // 3), (3, STEPS // 2)])
def test_the_same_commands_have_the_same_results_and_deliveries(seed, upgrade_at):
    results, deliveries = history(seed, upgrade_at)
    assert (results, deliveries) == history(seed, upgrade_at=STEPS)
    assert {Code.OK, Code.ABORTED, Code.ALREADY_EXISTS} <= {each.code for each in results} and len(deliveries) > 50


def test_consecutive_tickets_share_a_row():
    cluster = prepared(7)
    cluster.apply(offer(cluster, 1, range(1, 101)))
    cluster.start()
    assert [each.number for each in cluster.deliveries] == [1]
    assert len(rows(cluster, keys.TICKET)) == len(rows(cluster, keys.TICKET_PLACE)) == 1


def test_empty_results_share_a_page():
    cluster = prepared(7)
    commands = [offer(cluster, 1, ()) for _ in range(100)]
    cluster.apply(*commands, floors=(commands[0].id,))
    assert len(rows(cluster, keys.SESSION_RESULT)) == 2


def test_a_command_whose_result_has_expired_does_not_run_again_and_an_earlier_one_still_runs():
    cluster = prepared(KNOWN)
    late, empty = offer(cluster, 1, ()), offer(cluster, 2, ())
    old, new = (cluster.command("RunWf", RunWfRequest(wf_spec_name="wf")) for _ in range(2))
    _, _, kept = cluster.apply(empty, old, new)

    cluster.call("konik.ExpireResults", ExpireResults(node=NODE, nonce=NONCE, last_number=old.id.number))
    assert list(dedup.stored_numbers(cluster.view, Process(NODE, NONCE))) == [new.id.number]
    results = cluster.apply(late, empty, old, new)
    assert [result.code for result in results] == [Code.OK, Code.OK, Code.ABORTED, Code.OK]
    assert results[-1] == kept
