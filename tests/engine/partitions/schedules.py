"""A cluster of three partitions with a schedule that fires every minute."""

from konik.api.pb.ids_pb2 import ScheduledWfRunId
from konik.api.pb.run_requests_pb2 import ScheduleWfRequest
from konik.api.pb.schedules_pb2 import ScheduleOptions
from konik.statemachine.topology import slots
from tests.engine.partitions.harness import Partitioned
from tests.engine.workshop import Cluster

SCHEDULE = ScheduledWfRunId(id="minutely")


def scheduled(seconds: int, options: ScheduleOptions) -> tuple[Partitioned, Cluster]:
    """Returns a cluster that starts a run of that length every minute, and the schedule's partition."""
    cluster = Partitioned(3)
    cluster.partitions[0].put_workflow(lambda thread: thread.sleep(seconds))
    cluster.deliver()
    home = cluster.owner(slots.of_schedule("default", SCHEDULE))
    request = ScheduleWfRequest(id=SCHEDULE.id, wf_spec_name="wf", cron_expression="* * * * *", options=options)
    home.call("ScheduleWf", request)
    return cluster, home
