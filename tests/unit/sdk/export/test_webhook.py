"""Webhooks are signed and retried as the Standard Webhooks specification says."""

import asyncio
from datetime import UTC, datetime, timedelta
from email.utils import format_datetime
from functools import partial

import pytest
from aiohttp import web
from google.protobuf.empty_pb2 import Empty
from google.protobuf.json_format import ParseDict
from standardwebhooks import Webhook

from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.httpclient.responses import retry_after_s
from konik.sdk.export import webhook
from konik.sdk.export.relay import ExportError
from konik.sdk.export.webhook_messages import selected
from tests.polling import until
from tests.unit.sdk.export.feeds import feed_of, waiting
from tests.unit.sdk.export.receiver import OLD_SECRET, SECRET, SkippingClock, export, receiving

pytestmark = pytest.mark.asyncio


@pytest.fixture
def clock(monkeypatch):
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    return SkippingClock()


def at_first(*responses):
    """Gives these responses, and accepts every later request."""
    rest = list(responses)

    async def answer(_):
        return rest.pop(0) if rest else None

    return answer


async def test_each_change_is_one_request_that_both_secrets_verify(clock):
    client = await feed_of("a")
    await client.call("DeleteWfRun", DeleteWfRunRequest(id={"id": "a"}), Empty)
    changes = await waiting(client)
    async with receiving() as receiver:
        await export(client, receiver.url, clock, secrets=f"{OLD_SECRET}\n{SECRET}")
    assert [each.id for each in receiver.attempts] == [change.id for change in changes]
    events = [Webhook(OLD_SECRET).verify(each.body, each.headers) for each in receiver.attempts]
    types = [event["type"] for event in events]
    assert (types[0], types[-3:]) == ("wf_run.running", ["task_run.success", "wf_run.completed", "wf_run.deleted"])
    assert ParseDict(events[-2]["data"], WfRun()) == changes[-2].record.wf_run
    assert datetime.fromisoformat(events[-2]["timestamp"]) == changes[-2].time
    assert (events[-2]["tenant"], events[-2]["rootId"]) == ("default", "a")
    assert all(each["runId"] == each["rootId"] for each in events)
    assert await waiting(client) == []


async def test_a_failure_is_repeated_with_the_same_id_and_body_and_exponential_backoff(clock):
    client = await feed_of("a")
    statuses = [500, 404, 400, 401, 503] * 2 + [500]
    async with receiving(at_first(*(web.Response(status=status) for status in statuses))) as receiver:
        await export(client, receiver.url, clock)
    assert len({(each.id, each.body) for each in receiver.attempts[:12]}) == 1
    limits = [1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300]
    assert all(limit / 2 <= slept <= limit for slept, limit in zip(clock.sleeps, limits, strict=True))
    assert len(set(clock.sleeps)) == len(limits)  # Jitter.
    assert await waiting(client) == []


async def test_a_redirect_is_a_failure_and_is_not_followed(clock, caplog):
    async with receiving(at_first(web.Response(status=307, headers={"Location": "/elsewhere"}))) as receiver:
        await export(await feed_of("a"), receiver.url, clock)
    assert {each.path for each in receiver.attempts} == {"/hooks"}
    assert receiver.attempts[0].id == receiver.attempts[1].id
    assert "has answered 307, and redirects are not followed" in caplog.text


async def test_a_request_without_an_answer_is_repeated(clock, caplog):
    async def hangs_once(_):
        if len(receiver.attempts) == 1:
            await asyncio.Event().wait()

    async with receiving(hangs_once) as receiver:
        await export(await feed_of("a"), receiver.url, clock, types=selected(["wf_run.completed"]), timeout_s=0.5)
    assert receiver.attempts[0].id == receiver.accepted[0].id
    assert "has not answered within 0.5 s" in caplog.text


async def test_an_endpoint_that_is_down_gets_few_attempts_and_its_token_stays_out_of_the_log(
    clock, caplog, unused_tcp_port
):
    client = await feed_of(*"abcde")
    count = len(await waiting(client))
    clock.is_running.clear()
    url = f"http://ada:hunter2@127.0.0.1:{unused_tcp_port}/hooks?token=hunter2"
    exporting = asyncio.create_task(export(client, url, clock, concurrency=2))
    await until(lambda: len(clock.sleeps) >= 2)
    async with receiving(port=unused_tcp_port) as receiver:
        clock.is_running.set()
        await exporting
    assert (len(clock.sleeps), len(receiver.accepted)) == (2, count)
    assert "cannot be reached" in caplog.text and "hunter2" not in caplog.text


async def test_a_failing_change_holds_up_its_run_and_no_other(clock):
    client = await feed_of("a", "b")
    changes = await waiting(client)
    ids = {run: [change.id for change in changes if change.root_id == run] for run in "ab"}

    async def refuses_one(received):
        return web.Response(status=500) if received.id == ids["a"][1] and not clock.is_running.is_set() else None

    clock.is_running.clear()
    async with receiving(refuses_one) as receiver:
        exporting = asyncio.create_task(export(client, receiver.url, clock))
        await until(lambda: clock.sleeps and len(receiver.accepted) > len(ids["b"]))
        assert {each.id for each in receiver.attempts} == {*ids["a"][:2], *ids["b"]}
        clock.is_running.set()
        await exporting
    assert [each.id for each in receiver.accepted if each.event["rootId"] == "a"] == ids["a"]


@pytest.mark.parametrize(("status", "headers", "least_s"), [(429, {}, 0.5), (503, {"Retry-After": "120"}, 120)])
async def test_an_overloaded_endpoint_pauses_all_runs(clock, status, headers, least_s):
    async def answer(received):
        if received.event["rootId"] == "a" and not clock.is_running.is_set():
            return web.Response(status=status, headers=headers)
        await until(lambda: clock.sleeps)

    clock.is_running.clear()
    async with receiving(answer) as receiver:
        exporting = asyncio.create_task(export(await feed_of("a", "b"), receiver.url, clock))
        await until(lambda: len(clock.sleeps) == 2)
        assert len(receiver.attempts) == 2 and min(clock.sleeps) >= least_s
        clock.is_running.set()
        await exporting


async def test_retry_after_has_seconds_or_a_date_and_a_limit():
    now = datetime.now(UTC)
    read = partial(retry_after_s, most_s=webhook.RETRY_AFTER_MAX_S)
    assert 500 < read(format_datetime(now + timedelta(seconds=600), usegmt=True)) <= 600
    assert read(format_datetime(now - timedelta(days=1), usegmt=True)) == 0
    assert [read(text) for text in ("7", "9" * 5000)] == [7, 3600]
    assert {read(text) for text in ("", "-1", "nan", "soon", "Mon, 99 Jan 2026 00:00:00")} == {None}


async def test_gone_ends_the_export_and_keeps_the_change(clock):
    client = await feed_of("a", "b", "c")
    before = [change.id for change in await waiting(client)]
    async with receiving(at_first(None, web.Response(status=410))) as receiver:
        with pytest.raises(ExportError, match="410 Gone"):
            await export(client, receiver.url, clock, concurrency=1)
    assert len(receiver.attempts) == 2
    assert [change.id for change in await waiting(client)] == before[1:]


async def test_a_filter_passes_its_types_and_every_gap(clock):
    client = await feed_of(*"abcdefgh", max_bytes=2048)
    async with receiving() as receiver:
        await export(client, receiver.url, clock, types=selected(["wf_run.completed", "variable"]))
    gap, *rest = (each.event for each in receiver.attempts)
    assert (gap["type"], gap["rootId"], gap["data"]) == ("feed.gap", None, {})
    assert {event["type"] for event in rest} == {"wf_run.completed"}
    assert await waiting(client) == []
