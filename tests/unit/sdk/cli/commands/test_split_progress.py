"""A split that waits names the node that holds it up."""

import pytest

from konik.api.pb.cluster_pb2 import LEADER
from konik.api.pb.splits_pb2 import Split
from tests.unit.sdk.cli.scripted_nodes import answer, konik, members, serve


@pytest.mark.asyncio
async def test_a_split_names_the_dead_node_and_not_those_that_wait_for_it(nodes):
    a, b, dead = nodes
    listed, waiting = members({"a": a, "b": b, "c": dead}), Split(id=1, new_partition=1, copying="abc")
    serve(a, answer("a", listed, LEADER, split=waiting))
    serve(b, answer("b", listed, split=waiting))
    await dead.stop()
    assert "preparing, waiting for c, which does not answer." in (await konik("status", servers=[a])).stdout
    progress = iter([waiting, Split(id=1, phase=Split.DONE)])

    async def get_split(request, context):
        return next(progress).SerializeToString()

    a.answers["GetSplit"] = get_split
    result = await konik("partition", "split", "0", servers=[a])
    assert "preparing: 0 keys read, waiting for c, which does not answer\n" in result.output
