"""A search of all workflows across a split."""

import pytest

from konik.api.pb.overview_pb2 import FindRunsRequest, RunMatchList
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.merged import Gateway, in_simulated_time
from tests.engine.partitions.splitting import Splitting

RUNS = [f"ada-{number:02}" for number in range(12)]


@pytest.mark.parametrize(
    ("text", "name", "expected"),
    [("ada", "{}", RUNS[::-1] + RUNS), ("okafor", "{} Okafor", RUNS[::-1]), ("okafor ada", "{} Okafor", RUNS[::-1])],
)
@in_simulated_time
async def test_a_bookmark_survives_a_split(text, name, expected):
    cluster = Partitioned(2)
    cluster.partitions[0].put_workflow(lambda wf: wf.declare_str("customer").searchable())
    cluster.deliver()
    for id, first in zip(RUNS, ["Ada", "ADA", "ada"] * 4, strict=True):
        cluster.home(id).start(id, "wf", customer=name.format(first))
        cluster.wait(1)
    request, pages = FindRunsRequest(text=text, limit=5), []
    while not pages or request.bookmark:
        pages.append(RunMatchList.FromString((await Gateway(cluster).query("FindRuns", request)).body))
        request.bookmark = pages[-1].bookmark
        if len(pages) == 1:
            split = Splitting(cluster.partitions)
            split.fork()
            split.finish()
    assert [each.run.id.id for page in pages for each in page.results] == expected
