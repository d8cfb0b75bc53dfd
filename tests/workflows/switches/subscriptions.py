"""A workflow with a price, and the functions that deploy from now on and observe a switch."""

from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.repairs_pb2 import StepVariables
from konik.sdk import sleep, workflow
from tests.workflows.retracing.library import DAY, charge


def costing(cents):
    """Its round begins with a call, so a run switches only when its sleep is over."""

    def subscription(seats: int = 1):
        price = seats * cents
        total = 0
        while True:
            total += charge(price)
            sleep(DAY)

    return subscription


def from_now_on(cluster, new, accept=(), **options):
    return cluster.deploy(workflow(name="flow", **options)(new), from_now_on=True, accept=accept, force=True)


def charged(cluster, days=1):
    """Returns the amounts of the next days."""
    cluster.calls.clear()
    cluster.skip(days * DAY)
    return [each[1] for each in cluster.calls if each[0] == "charge"]


def obstacles(run):
    return [each.consent or each.text for each in run.read().pending_switch.obstacles]


def variables_at(cluster, run, position):
    found = cluster.engine.call(
        "GetVariablesAtStep", NodeRunId(wf_run_id=run.read().id, position=position), StepVariables
    )
    return {each.name: each.before.str or each.before.int for each in found.variables}


def with_points(bonus=0, factor=1, divisor=1):
    def subscription(seats: int = 1):
        price = seats * 12
        total = 0
        points = bonus
        while True:
            points += factor // divisor
            total += charge(price)
            sleep(DAY)

    return subscription
