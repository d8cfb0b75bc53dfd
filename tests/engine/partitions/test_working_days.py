"""A rolled schedule and the working days of its runs outlast a split and failovers."""

from datetime import UTC, date, datetime, timedelta

import pytest

from konik.api.pb.ids_pb2 import ScheduledWfRunId
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import SCHEDULED_TIME, Calendar, from_value, sleep, workflow
from konik.statemachine.topology import slots
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.purchases import deploy
from tests.engine.partitions.splitting import Splitting

pytestmark = pytest.mark.slow

office = Calendar("Europe/Berlin", holidays={1970: [date(1970, 1, 5), date(1970, 1, 7)]})


@workflow(name="wf")
def pay(time: datetime) -> str:
    sleep(office.after(days=1))
    return f"{time:%d %H:%M} {datetime.now(UTC):%d}"


def test_each_rolled_time_starts_one_run_that_wakes_on_its_working_day():
    cluster = Partitioned(1)
    deploy(cluster, pay)
    ids = [ScheduledWfRunId(id=f"pay-{number}") for number in range(4)]
    for id in ids:
        repeated = pay.every("0 6 2,3,5 * *", id=id.id, calendar=office, roll="after", jitter=timedelta(hours=1))
        cluster.partitions[0].call("ScheduleWf", repeated.request(SCHEDULED_TIME))
    for day in range(1, 11):
        if day == 4:
            splitting = Splitting(cluster.partitions)
            splitting.fork()
            splitting.finish()
        cluster.fail_over()
        for _ in range(12):
            cluster.wait(2 * 3600)
    homes = [cluster.owner(slots.of_schedule("default", id)) for id in ids]
    assert set(homes) == set(cluster.partitions)
    for id, home in zip(ids, homes, strict=True):
        firings = home.get("GetScheduledWfRun", id, ScheduledWfRun).state.recent
        runs = [cluster.home(firing.wf_run_id.id).get("GetWfRun", firing.wf_run_id, WfRun) for firing in firings]
        assert [from_value(run.thread_runs[0].output) for run in runs] == ["02 06:00 06", "06 06:00 08"]
    assert not any(partition.unexpected for partition in cluster.partitions)
