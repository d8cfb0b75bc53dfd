"""A replica over real files serves its long log, without loading it."""

import asyncio

import pytest

from konik.cluster.config import load
from konik.cluster.consensus.committed import EntriesGone, read_committed
from konik.cluster.data_directory import make_data_directory
from konik.cluster.replica.replica import Replica


def configured(directory, port=1, **settings):
    members = {"n1": {"peer": f"127.0.0.1:{port}", "client": "127.0.0.1:2"}}
    return load(cluster_id="c", node="n1", data_dir=directory / "data", members=members, **settings)


async def read_up_to(replica, last):
    found = []
    while len(found) < last:
        found += await read_committed(replica.driver, len(found) + 1, 1)
    return found


@pytest.mark.asyncio
async def test_committed_entries_are_read_from_disk_after_a_restart(tmp_path, unused_tcp_port):
    config = configured(tmp_path, unused_tcp_port, log_tail_entries=0, log_retention_s="1h")
    make_data_directory(config)
    replica = Replica(config, fatal=pytest.fail)
    await replica.start()
    async with asyncio.timeout(30):
        while replica.services.applier.applied < 10:
            replica.services.callers.proposer.tick()
            await asyncio.sleep(0.005)
        written, cut = await read_up_to(replica, 10), asyncio.Event()
        replica.fresh_checkpoints.when_taken(cut.set)
        await cut.wait()
    assert await read_up_to(replica, 10) == written
    await replica.close()

    replica = Replica(config, fatal=pytest.fail)
    assert replica.driver.core.log.base >= 10
    await replica.start()
    assert await read_up_to(replica, 10) == written
    assert await read_committed(replica.driver, 1_000, 1) == ()
    replica.journal.tail.purge(None, lambda: None)
    with pytest.raises(EntriesGone, match="n1 no longer has entry 1 "):
        await read_up_to(replica, 10)
    await replica.close()


@pytest.mark.parametrize(
    ("settings", "hours"),
    [
        ({}, 6),
        ({"log_tail_entries": 50_000}, 6),
        ({"log_tail_entries": 10}, 0),
        ({"log_tail_entries": 10, "log_retention_s": "2h"}, 2),
        ({"log_retention_s": 0}, 0),
    ],
)
def test_a_configuration_that_asked_for_a_short_log_keeps_it(tmp_path, settings, hours):
    assert configured(tmp_path, **settings).log_retention == hours * 3_600
