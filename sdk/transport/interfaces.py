"""The parts of `Client` that runs, schedules, forms and workflows use.

`Client` imports those modules, so they depend on these protocols instead of on the class.
"""

from collections.abc import AsyncGenerator, Sequence
from datetime import timedelta
from typing import Any, Protocol

from google.protobuf.message import Message

from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest, PutWorkflowEventDefRequest
from konik.api.pb.external_event_pb2 import ExternalEventDef
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.metadata_requests_pb2 import PutTaskDefRequest, PutWfSpecRequest
from konik.api.pb.streams_pb2 import ReadStreamRequest, StreamPieces
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.pb.workflow_event_pb2 import WorkflowEventDef
from konik.sdk.clock import Clock


class Caller(Protocol):
    """Calls the cluster's API. `Connection` implements it."""

    @property
    def clock(self) -> Clock: ...

    async def call[Response: Message](
        self,
        name: str,
        request: Message,
        answer: type[Response],
        *,
        timeout_s: float | timedelta | None = None,
        last_first: bool = False,
    ) -> Response: ...


class ApiClient(Caller, Protocol):
    """Also starts and reads runs. `Client` implements it."""

    _long_poll_s: float
    _may_block: bool
    _records_name_owners: bool
    _has_random_run_ids: bool
    _tenant: str
    _interceptors: Sequence[Any]

    async def _serving_run_id(self) -> str | None: ...

    def _read_stream(self, request: ReadStreamRequest, timeout_s: float) -> AsyncGenerator[StreamPieces]: ...

    async def get_wf_run(self, id: WfRunId) -> WfRun: ...


class MetadataClient(ApiClient, Protocol):
    """Also registers definitions. `Client` implements it."""

    async def put_task_def(self, request: PutTaskDefRequest) -> TaskDef: ...

    async def put_external_event_def(self, request: PutExternalEventDefRequest) -> ExternalEventDef: ...

    async def put_workflow_event_def(self, request: PutWorkflowEventDefRequest) -> WorkflowEventDef: ...

    async def put_wf_spec(self, request: PutWfSpecRequest) -> WfSpec: ...

    def _on_tasks_registered(self, tasks: Sequence[Any], *, by_worker: bool) -> None: ...
