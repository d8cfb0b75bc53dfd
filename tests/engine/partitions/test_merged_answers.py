"""The same commands give the same answers on one partition and on several, for every merged query and page size."""

from collections.abc import Awaitable, Callable
from copy import deepcopy
from functools import partial
from typing import Any

import pytest
from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass

from konik.api.pb import forms_pb2, limits_pb2, overview_pb2, runs_pb2, service_pb2
from konik.api.pb.export_rows_pb2 import ListRunRowsRequest
from konik.api.pb.queries_pb2 import SearchWfRunRequest
from konik.api.pb.retention_pb2 import ListRetentionChangesRequest
from konik.cluster.replica.frontend import Call
from konik.statemachine import limits
from konik.statemachine.entry import Result
from konik.statemachine.queries import steps
from konik.statemachine.queries.merging.merges import MERGES
from konik.statemachine.queries.shared import pagination
from konik.statemachine.rejection import Code
from tests.engine.partitions.merged import Gateway, answer, in_simulated_time
from tests.engine.partitions.shop import Shop

pytestmark = pytest.mark.slow

RESPONSES = {
    method.name: GetMessageClass(method.output_type)
    for module in (service_pb2, overview_pb2, limits_pb2, runs_pb2, forms_pb2)
    for service in module.DESCRIPTOR.services_by_name.values()
    for method in service.methods
}
PAGE_BYTES_MAX = limits.PAGE_BYTES_MAX
PAGES_MAX = 2_000

Ask = Callable[[Message], Awaitable[Result]]


def sizes() -> list[Any]:
    """The seed, the number of commands, and the number of rounds of queries."""
    return [(0, 120, 3), *(pytest.param(seed, 300, 8, marks=pytest.mark.slow) for seed in range(1, 9))]


@pytest.mark.sampled(1)
@pytest.mark.parametrize(("seed", "commands", "rounds"), sizes())
@in_simulated_time
async def test_several_partitions_answer_like_one(
    seed: int, commands: int, rounds: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    shop = Shop(seed)
    shop.run(commands)
    random, with_results = shop.random, set[str]()

    async def limit_bytes(*choices: int) -> None:
        for module in (limits, pagination):
            monkeypatch.setattr(module, "PAGE_BYTES_MAX", random.choice(choices))

    async def ask_single(method: str, last_first: bool, request: Message) -> Result:
        await limit_bytes(PAGE_BYTES_MAX)
        call = Call(method, "default", "anonymous", last_first=last_first)
        return answer(shop.single, call, request.SerializeToString())

    async def ask_any(method: str, last_first: bool, request: Message) -> Result:
        """Each page comes from a random cluster, so bookmarks cross splits. Some partitions end their page early."""
        cluster, end_early = random.choice(shop.several), partial(limit_bytes, 150, 1_500, PAGE_BYTES_MAX)
        gateway = Gateway(cluster, dict.fromkeys(cluster.routing.partitions, end_early))
        ask = partial(gateway.query, method, last_first=last_first)
        return await (ask(request) if random.random() < 0.8 else ask_single(method, last_first, request))

    for _ in range(rounds):
        for method, request in shop.requests():
            last_first = random.random() < 0.5
            if "limit" in request.DESCRIPTOR.fields_by_name:
                request.limit = random.choice((1, 2, 7, 100))
            expected = await all_pages(method, request, partial(ask_single, method, last_first))
            for cluster in shop.several:
                full = await all_pages(method, request, partial(Gateway(cluster).query, method, last_first=last_first))
                assert content(method, full) == content(method, expected), (method, request, last_first)
                if not is_filtered(request):
                    assert full == expected, (method, request, last_first)
            short = await all_pages(method, request, partial(ask_any, method, last_first))
            assert content(method, short) == content(method, expected), (method, request, last_first)
            if not isinstance(expected, Result) and expected[0].ByteSize():
                with_results.add(method)
    tested = set(MERGES) - {"PreviewMigration"}  # It needs workflow functions, which test_bulk_migrations.py has.
    tested.remove("ListSubscriptions")  # Its ids and sizes depend on the partitions, so test_feed.py has it.
    tested.remove("ListOwnRuns")  # It needs a login, which tests/requesters/test_partitions.py has.
    tested.remove("ListWebhookDeliveries")  # It needs workflow functions, which test_webhooks.py has.
    assert with_results == tested, "the workload must give every merged query something to find"


def is_filtered(request: Any) -> bool:
    """Whether the search may skip candidates. Its bookmark can then be any key before the next result."""
    if isinstance(request, ListRetentionChangesRequest):
        return True
    if isinstance(request, ListRunRowsRequest):
        return is_filtered(request.search)
    if isinstance(request, SearchWfRunRequest):
        return bool(request.variable_filters or request.statuses or request.id_prefix)
    return isinstance(request, overview_pb2.ListSchedulesRequest) and bool(request.wf_spec_name)


async def all_pages(method: str, request: Any, ask: Ask) -> list[Any] | Result:
    """Returns the responses up to the first without a bookmark, or the refusal."""
    request, pages = deepcopy(request), list[Any]()
    while len(pages) < PAGES_MAX:
        result = await ask(request)
        if result.code is not Code.OK:
            return result
        pages.append(page := RESPONSES[method].FromString(result.body))
        if method == "ListTaskQueues":  # The trend is an estimate, for which each partition takes its own readings.
            for queue in (queue for task in page.results for queue in task.queues):
                queue.ClearField("growth_per_minute")
                queue.ClearField("empty_in_seconds")
        if not getattr(page, "bookmark", b""):
            return pages
        assert len(page.results) <= getattr(request, "limit", limits.PAGE_RESULTS_MAX)
        request.bookmark = page.bookmark
    raise AssertionError(f"{method} does not end")


def content(method: str, pages: list[Any] | Result) -> Any:
    """Returns what the pages say together, regardless of where each ends."""
    if isinstance(pages, Result) or "bookmark" not in pages[0].DESCRIPTOR.fields_by_name:
        return pages
    if method == "CountSteps":
        counts = steps.added_up([deepcopy(page).results for page in pages], None).results
        return list(counts), sum(page.wf_runs for page in pages)
    return [result for page in pages for result in page.results]
