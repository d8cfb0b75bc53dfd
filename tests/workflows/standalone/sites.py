"""A cluster with principals who register and start a standalone task."""

import inspect
from unittest import mock

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.queries_pb2 import ListTaskRunsRequest, SearchWfSpecRequest, TaskRunList, WfSpecIdList
from konik.api.pb.security_pb2 import PutPrincipalRequest
from konik.sdk import from_value, source_files
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_served
from konik.testing.client import EngineClient
from konik.testing.engine import Engine
from tests.earlier_versions import register_unnamed


def may_run(resource, **scope):
    return {"resources": [resource], "allowed_actions": ["RUN"], **scope}


ACLS = {
    "worker": [{"resources": ["ACL_TASK"], "allowed_actions": ["READ", "RUN", "WRITE_METADATA"]}],
    "caller": [may_run("ACL_WORKFLOW", name="task:send"), may_run("ACL_TASK", name="send")],
    "of-workflow": [may_run("ACL_WORKFLOW", name="send"), may_run("ACL_TASK", name="send")],
    "of-all-workflows": [{"resources": ["ACL_WORKFLOW"], "allowed_actions": ["READ", "RUN"]}],
    "of-another-task": [may_run("ACL_WORKFLOW"), may_run("ACL_TASK", name="other")],
}


class Site:
    """A cluster whose tasks stay queued. Each call is that of a new process."""

    def __init__(self, **options):
        self.engine = Engine(**options)
        for name, acls in ACLS.items():
            self.engine.call("PutPrincipal", PutPrincipalRequest(id=name, per_tenant_acls={"default": {"acls": acls}}))

    def _as(self, principal, call):
        self.engine.principal = principal
        try:
            return run_blocking(call(EngineClient(self.engine)))
        finally:
            self.engine.principal = "anonymous"

    def serve(self, served, by="worker", is_released=False):
        self._as(
            by, lambda client: register_unnamed(client, served) if is_released else register_served(client, [served])
        )

    def start(self, started, *args, by="caller", **kwargs):
        """Returns the revision, the timeout and the arguments of the call."""
        return self.call_of(self._as(by, lambda client: client.start(started, *args, **kwargs)).id)

    def call_of(self, id):
        (call,) = self.engine.get("ListTaskRuns", ListTaskRunsRequest(wf_run_id=WfRunId(id=id)), TaskRunList).results
        self.last_call = call
        return call.task_def_revision or 1, call.timeout_seconds, [from_value(x.value) for x in call.input_variables]

    def listed(self, last_first=False, **search):
        request = SearchWfSpecRequest(limit=1, **search)
        found = self.engine.get_all("SearchWfSpec", request, WfSpecIdList, last_first=last_first)
        return [f"{each.name} {each.major_version}.{each.revision}" for each in found]


def with_literal_defaults(made):
    """Lets a task that a test has generated stand for one whose defaults are written as literals."""
    with mock.patch.object(source_files, "literal_defaults", return_value=inspect.signature(made.function).parameters):
        assert made.parameters, "the task has no parameter"
    return made
