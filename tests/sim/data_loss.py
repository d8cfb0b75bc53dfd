"""How clients continue after a recovery or a restore, which may have lost acknowledged commands."""

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import ExternalEventList, ListExternalEventsRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine.machine import Machine
from tests.linearisability.checker import Operation
from tests.sim.clients import abort_for, event_for
from tests.sim.ledgers import unanswered_commands
from tests.sim.nodes import Nodes
from tests.sim.workload import ABORTED, WAITING


def wf_run(machine: Machine, id: str) -> WfRun | None:
    found = machine.query("GetWfRun", "default", "anonymous", WfRunId(id=id).SerializeToString())
    return WfRun.FromString(found.body) if found.body else None


def send_events_again(cluster: Nodes, machine: Machine) -> None:
    """Repeats each event and abort that a WfRun waits for, since it may have been lost. A second one is harmless."""
    for id in cluster.guarantees.started:
        run = wf_run(machine, id)
        if run is not None and run.wf_spec_id.name == WAITING and run.status != COMPLETED:
            event_for(cluster, id).send()
        if run is not None and run.wf_spec_id.name == ABORTED and run.status != COMPLETED:
            abort_for(cluster, id).send()


def reset_ledgers(cluster: Nodes, machine: Machine, since: float) -> None:
    """Resets the history of each ledger to the contents that have survived.

    A command that was still unanswered may take effect twice: once in the lost state, and once in the new one.
    """
    for ledger, operation in unanswered_commands(cluster.ledger_clients):
        cluster.histories.setdefault(ledger, []).append(operation)
    for ledger, history in cluster.histories.items():
        found = frozenset(_events(machine, ledger))
        history.append(Operation("operator", since, cluster.world.now, ("found", found), "found"))


def _events(machine: Machine, ledger: str) -> list[str]:
    request = ListExternalEventsRequest(wf_run_id=WfRunId(id=ledger)).SerializeToString()
    found = machine.query("ListExternalEvents", "default", "anonymous", request)
    return [event.id.guid for event in ExternalEventList.FromString(found.body).results]
