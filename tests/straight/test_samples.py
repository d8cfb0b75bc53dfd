"""The straight path writes and deletes the index entries that only a few runs have."""

from datetime import timedelta

import pytest

from konik.sdk import workflow
from konik.statemachine.indexing import samples
from konik.statemachine.storage import keys
from tests.earlier_versions import cluster_of_version
from tests.straight import oracle


@workflow(retention=timedelta(minutes=1))
def brief() -> None:
    pass


@pytest.mark.parametrize(("active", "entries"), [(5, 0), (6, 4)])
@pytest.mark.usefixtures("any_version")
def test_a_sampled_run_has_its_entries_until_it_is_deleted(active, entries):
    id = next(each for each in map(str, range(10_000)) if samples.top_level("brief", each) == 2)
    prefix = keys.INDEX + keys.text("default") + samples.LETTER
    with oracle.enabled():
        cluster = cluster_of_version(active)
        view, paths = cluster.engine.view, cluster.engine.machine.paths
        cluster.deploy(brief)
        cluster.start(brief.options(id=id))
        assert len(list(view.scan(prefix, keys.after(prefix)))) == entries
        cluster.skip(timedelta(minutes=2))
    assert view.first(prefix, keys.after(prefix)) is None
    assert paths["RunWf", ""] == paths["wf_run_retention", ""] == 1
