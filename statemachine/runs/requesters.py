"""Decides which runs, forms and ids belong to a requester.

A requester has REQUEST on a workflow, and reaches it only through calls of its own. No field that a later release adds
to RunWf or to WfRun can therefore give a requester anything.
"""

from collections.abc import Iterator
from typing import Final

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.security_pb2 import ACL_WORKFLOW, REQUEST
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine.context import Reader
from konik.statemachine.definitions import latest_plan
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.rejection import Code, Rejection, failed_precondition, invalid, not_found
from konik.statemachine.runs import people
from konik.statemachine.security.identity import ANONYMOUS
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import WF_RUNS, wf_run_key
from konik.statemachine.topology.routes import ID_BYTES, id_from

PERMISSION: Final = (ACL_WORKFLOW, REQUEST)

GUID_PREFIX: Final = "starter-"
"""Starts the guid of each request that a requester sends. Its time follows, so the latest one sorts last."""


def require_login(reader: Reader) -> None:
    """An unauthenticated caller could be anybody, so no run is its own."""
    if reader.principal == ANONYMOUS:
        raise Rejection(Code.PERMISSION_DENIED, "a requester needs a name. Log in, or call with a certificate")


def startable(reader: Reader, name: str) -> Plan:
    """Returns the latest version. The caller of a job or a builder workflow can set more than its inputs."""
    if (plan := latest_plan(reader, name)) is None:
        raise not_found(f"there is no workflow {name}. Deploy it first")
    if plan.is_task or not plan.semantics.has_codec:
        raise failed_precondition(f"{name} is not a @workflow function, so starting it needs the permission RUN")
    require_login(reader)
    return plan


def new_id(reader: Reader, wf_spec: str, key: str) -> WfRunId:
    """Returns an id for a run of the caller. It is needed before the start, because each file is uploaded for a run."""
    return _completed(reader, wf_spec, id_from(key.encode())[:ID_BYTES])


def require_own_id(reader: Reader, wf_spec: str, id: WfRunId) -> None:
    """Reads no run, so its refusal does not tell whether the id is taken."""
    start = id.id[:ID_BYTES]
    if id != _completed(reader, wf_spec, start) or start.strip("0123456789abcdef"):
        raise invalid(f"{reader.principal} cannot use this id for a run of {wf_spec}. Get one from GetStartForm")


def _completed(reader: Reader, wf_spec: str, start: str) -> WfRunId:
    """The second half is a digest of the first and of the caller, so nobody can aim at the id of another's run."""
    parts = reader.tenant, wf_spec, reader.principal, str(reader.identity.credential), start
    return WfRunId(id=start + id_from(b"".join(map(keys.rare_text, parts)))[:ID_BYTES])


def is_own(reader: Reader, wf_run: WfRun) -> bool:
    """A listener with `ignore_case` has put the name into lower case. A run without threads is being deleted."""
    if not wf_run.HasField("requester_credential") or not wf_run.thread_runs:
        return False
    is_starter = (wf_run.started_by, wf_run.requester_credential) == (reader.principal, reader.identity.credential)
    return is_starter and reader.allows(PERMISSION, wf_run.wf_spec_id.name)


def require_own(reader: Reader, id: WfRunId, wf_spec: str | None = None) -> WfRun:
    """Raises the same NOT_FOUND for another's run as for a missing one."""
    wf_run = reader.load(WF_RUNS, wf_run_key(reader.tenant, id))
    if wf_run is None or not is_own(reader, wf_run) or wf_spec not in (None, wf_run.wf_spec_id.name):
        raise not_found(f"{reader.principal} has not requested a run with this id, or it has been deleted")
    return wf_run


def is_own_form(reader: Reader, wf_run: WfRun, form: UserTaskRun) -> bool:
    """Whether the form is assigned to the caller by name, in the caller's run or in one of its descendants."""
    id = form.id.wf_run_id
    while id.HasField("parent_wf_run_id"):
        id = id.parent_wf_run_id
    return id == wf_run.id and people.is_caller(reader, form.user_id)


def root_of(id: WfRunId) -> WfRunId:
    """The id of a requester's run has no `_`, so it is the start of each descendant's id, however that is split."""
    return WfRunId(id=keys.root_text(id))


def offered(plan: Plan) -> Iterator[str]:
    """Yields the names of the requests that a run's starter may send."""
    handlers = plan.entrypoint.spec.interrupt_defs
    return (handler.external_event_def_id.name for handler in handlers if handler.replies and handler.by_starter)
