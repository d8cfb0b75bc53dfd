"""What `konik compact` says about replicas that it cannot compact."""

import pytest

from konik.api.pb.cluster_pb2 import Compaction, CompactRequest
from konik.sdk.admin import compaction
from konik.sdk.cli.commands import compact
from tests.unit.sdk.cli.scripted_nodes import NO_ROUTE, answer_as, konik_at

pytestmark = pytest.mark.asyncio


async def test_it_shows_the_progress_and_names_each_failure(nodes, monkeypatch):
    monkeypatch.setattr(compact, "LINE_EVERY_S", 0)
    monkeypatch.setattr(compaction, "ASK_EVERY_S", 0)
    answers = [Compaction(phase="FAILED", reason="it needs 9 MiB"), Compaction(keys_read=1_000, keys=4_000)]
    starts = []

    async def answer(request, context):
        starts.append(CompactRequest.FromString(request).start)
        return answers.pop().SerializeToString()

    answer_as(nodes[0], "n0", leader="n0", addresses=[nodes[0].address, NO_ROUTE])
    nodes[0].answers["Compact"] = answer
    result = await konik_at(nodes[0], "compact")
    assert result.exit_code == 1 and starts == [True, False]
    assert "partition 0 on n0: measuring, 1,000 of 4,000 records" in result.stderr
    assert "partition 0 on n0 was not compacted: it needs 9 MiB" in result.stderr
    assert f"partition 0 on n1 was not compacted: {NO_ROUTE} cannot be reached" in result.stderr


@pytest.mark.parametrize(("option", "said"), [("--node=n7", "choose one of n0"), ("--partition=1", "no partition 1")])
async def test_a_replica_that_does_not_exist(nodes, option, said):
    answer_as(nodes[0], "n0", leader="n0", addresses=[nodes[0].address])
    result = await konik_at(nodes[0], "compact", option)
    assert result.exit_code != 0 and said in result.stderr
