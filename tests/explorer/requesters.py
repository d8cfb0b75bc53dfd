"""A cluster whose run a requester starts, sends its requests, and watches after every call."""

from konik.api.pb.enums_pb2 import RUNNING
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.ids_pb2 import ExternalEventId, WfRunId
from konik.api.pb.queries_pb2 import ExternalEventList, ListExternalEventsRequest
from konik.api.pb.requesters_pb2 import (
    GetStartFormRequest,
    ListOwnRunsRequest,
    OwnRun,
    OwnRunList,
    SendOwnRequestRequest,
    StartForm,
    StartOwnRunRequest,
)
from konik.api.pb.run_requests_pb2 import IF_EXISTS_FAIL
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.storage.tables import WF_RUNS, wf_run_key
from tests.explorer.clusters import OnePartition


class Requested(OnePartition):
    """The laws know a request by its guid, which the cluster chooses here. `get` shows them its content instead."""

    def __init__(self, program):
        super().__init__(program)
        self.home.principal = "ada"  # She has no principal, and so the permissions of `anonymous`.
        self.run_id = self.get("GetStartForm", GetStartFormRequest(wf_spec_name=program.name), StartForm).id.id

    def call(self, method, request, response=None):
        own = {"wf_spec_name": self.program.name, "id": WfRunId(id=self.run_id)}
        if method == "RunWf" and request.id == self.run_id and request.if_exists == IF_EXISTS_FAIL:
            answer = super().call("StartOwnRun", StartOwnRunRequest(**own, inputs=request.variables))
        elif method == "PutRequest" and self._requested_run() is not None:
            sent = SendOwnRequestRequest(**own, name=request.external_event_def_id.name, content=request.content)
            answer = super().call("SendOwnRequest", sent)
        else:
            answer = super().call(method, request, response)
        self._check_view()
        return answer

    def get(self, method, request, response):
        if method == "AwaitReply":
            listing = ListExternalEventsRequest(wf_run_id=request.wf_run_id)
            events = super().get("ListExternalEvents", listing, ExternalEventList).results
            request = next((event.id for event in events if event.content.str == request.guid), request)
        answer = super().get(method, request, response)
        if method == "ListThreadRuns":
            for thread in answer.results:
                self._name_by_content(thread.interrupt_trigger_id)
        return answer

    def _name_by_content(self, trigger: ExternalEventId):
        if trigger.guid.startswith("starter-"):
            trigger.guid = super().get("GetExternalEvent", trigger, ExternalEvent).content.str

    def _requested_run(self) -> WfRun | None:
        """A run that has replaced the requester's is an operator's."""
        run = WF_RUNS.parse(self.home.view.get(wf_run_key(self.home.tenant, WfRunId(id=self.run_id))) or b"")
        return run if run.thread_runs and run.HasField("requester_credential") else None

    def _check_view(self):
        run = self._requested_run()
        listed = self.get("ListOwnRuns", ListOwnRunsRequest(), OwnRunList).results
        shown = [self.get("GetOwnRun", row.id, OwnRun).outcome.status for row in listed]
        assert shown == ([] if run is None else [run.status if run.status in TERMINAL else RUNNING])
