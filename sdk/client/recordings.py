"""Records a run's inputs and history, so that a test can replay it against another version of the workflow."""

import json
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from google.protobuf.json_format import MessageToDict, ParseError
from google.protobuf.message import Message

from konik.api.inputs.documents import parse_json, read_text
from konik.api.inputs.messages import parse_message
from konik.api.pb.enums_pb2 import JSON_ARR, JSON_OBJ
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.queries_pb2 import (
    ExternalEventList,
    ListExternalEventsRequest,
    ListNodeRunsRequest,
    ListTaskRunsRequest,
    ListUserTaskRunRequest,
    ListVariablesRequest,
    NodeRunList,
    SearchWfRunRequest,
    TaskRunList,
    UserTaskRunList,
    VariableList,
    WfRunIdList,
)
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import ThreadVarDef, WfSpec
from konik.api.programs import tree, walker
from konik.api.programs.serialization import parse_block
from konik.sdk.ids import wf_run_id_text
from konik.sdk.resources.searches import every_page
lazy from konik.sdk.transport.interfaces import ApiClient


@dataclass
class Recording:
    """A run with its steps, tasks, events, forms and variables, and its child runs in order."""

    run: WfRun
    variables: list[Variable]
    changed: list[str]
    """The variables that the workflow can reassign, so that their initial values are unknown."""
    steps: list[NodeRun]
    tasks: list[TaskRun]
    events: list[ExternalEvent]
    forms: list[UserTaskRun]
    children: list[Recording] = field(default_factory=list)

    def require_complete(self) -> None:
        """Raises ValueError if the run, or a child, has restarted, switched, or dropped a part of its history."""
        if self.run.HasField("erasure"):
            raise ValueError(f"the run {wf_run_id_text(self.run.id)} cannot be replayed, because it was erased")
        if self.run.restarts:
            raise ValueError(
                f"the run {wf_run_id_text(self.run.id)} cannot be replayed, because it has restarted, and a restart "
                "discards the first inputs and old steps. Record a run that has not restarted yet, or check live runs "
                "with `konik deploy --migrate --dry-run`"
            )
        if self.run.switch_position:
            raise ValueError(
                f"the run {wf_run_id_text(self.run.id)} cannot be replayed, because it has switched to new code, so no "
                "single version has taken its steps. Record a run that has not switched"
            )
        if dropped := dropped_steps(self.steps) + self.run.handlers_dropped:
            raise ValueError(
                f"the run {wf_run_id_text(self.run.id)} cannot be replayed, because keep_steps has dropped "
                f"{dropped:,} of its steps. Record a younger run, or raise keep_steps"
            )
        for child in self.children:
            child.require_complete()

    def to_json(self) -> str:
        """Returns the JSON that `from_json` reads."""
        return json.dumps(self._as_dict(), indent=1)

    def _as_dict(self) -> dict[str, Any]:
        lists = {name: list(map(MessageToDict, getattr(self, name))) for name in LISTS}
        children = [each._as_dict() for each in self.children]
        return {"run": MessageToDict(self.run), "changed": self.changed, **lists, "children": children}

    @classmethod
    def from_json(cls, text: str) -> Recording:
        """Raises ValueError if the text is not a recording."""
        try:
            return cls._from_dict(parse_json(text.removeprefix("\ufeff")))
        except (KeyError, TypeError, ValueError, ParseError) as error:
            causes: dict[type, str] = {KeyError: f"the key {error} is missing", TypeError: "it has another structure"}
            cause = causes.get(type(error), error)
            raise ValueError(f"not a recording, as `konik record RUN FILE` writes it: {cause}") from None

    @classmethod
    def from_file(cls, file: Path) -> Recording:
        """Raises ValueError if the file is not a recording, and OSError."""
        try:
            return cls.from_json(read_text(file.expanduser()))
        except ValueError as error:
            raise ValueError(f"{file}: {error}") from None

    @classmethod
    def _from_dict(cls, read: dict[str, Any]) -> Recording:
        lists: dict[str, Any] = {
            name: [parse_message(each, kind()) for each in read[name]] for name, kind in LISTS.items()
        }
        children = [cls._from_dict(each) for each in read["children"]]
        run = parse_message(read["run"], WfRun())
        if not run.thread_runs:
            raise ValueError("its run is empty")
        return cls(run=run, changed=list(read["changed"]), **lists, children=children)


LISTS: dict[str, type[Message]] = {
    "variables": Variable,
    "steps": NodeRun,
    "tasks": TaskRun,
    "events": ExternalEvent,
    "forms": UserTaskRun,
}


def dropped_steps(steps: Iterable[NodeRun]) -> int:
    """Counts the positions that are missing between the first and the latest NodeRun of each thread."""
    positions = defaultdict[int, list[int]](list)
    for step in steps:
        positions[step.id.thread_run_number].append(step.id.position)
    return sum(max(each) + 1 - len(each) for each in positions.values())


async def record(client: ApiClient, id: WfRunId) -> Recording:
    """Reads everything that is needed to replay a run. Raises NotFound if the run does not exist."""
    run = await client.get_wf_run(id)
    spec = await client.call("GetWfSpec", run.wf_spec_id, WfSpec)
    children = await every_page(client, "SearchWfRun", SearchWfRunRequest(parent_wf_run_id=id), WfRunIdList)
    return Recording(
        run,
        await assigned_variables(client, id),
        sorted(changed_variables(spec)),
        await every_page(client, "ListNodeRuns", ListNodeRunsRequest(wf_run_id=id), NodeRunList),
        await every_page(client, "ListTaskRuns", ListTaskRunsRequest(wf_run_id=id), TaskRunList),
        await every_page(client, "ListExternalEvents", ListExternalEventsRequest(wf_run_id=id), ExternalEventList),
        await every_page(client, "ListUserTaskRuns", ListUserTaskRunRequest(wf_run_id=id), UserTaskRunList),
        [await record(client, child) for child in children],
    )


async def assigned_variables(client: ApiClient, id: WfRunId) -> list[Variable]:
    """The variables of thread 0. An input that is not among the `changed_variables` has the value that it was given."""
    request = ListVariablesRequest(wf_run_id=id, as_assigned=True)
    found: list[Variable] = await every_page(client, "ListVariables", request, VariableList)
    return [each for each in found if each.id.thread_run_number == 0]


def changed_variables(spec: WfSpec) -> set[str]:
    """The variables whose stored values the workflow can overwrite."""
    nodes = [node for thread in spec.thread_specs.values() for node in thread.nodes.values()]
    if not spec.module:
        edges = (edge for node in nodes for edge in node.outgoing_edges)
        return {mutation.lhs_name for edge in edges for mutation in edge.variable_mutations}
    variables = spec.thread_specs[spec.entrypoint_thread_name].variable_defs
    indexed = {each.var_def.name for each in variables if _is_indexed_collection(each)}
    # Only the programs of NOP nodes assign. The engine may evaluate the arguments of a step more than once.
    programs = [parse_block(node.nop.program) for node in nodes]
    rebound = {name for each in walker.walk(programs) for name in _rebound(each)}
    return indexed | rebound & {each.var_def.name for each in variables}


def _is_indexed_collection(variable: ThreadVarDef) -> bool:
    """Such a variable is stored again whenever it changes in place."""
    declared = variable.var_def.type_def
    is_scalar = declared.HasField("primitive_type") and declared.primitive_type not in (JSON_OBJ, JSON_ARR)
    return (variable.searchable or bool(variable.json_indexes)) and not is_scalar


def _rebound(node: tree.Node) -> Sequence[str]:
    """The names that this node itself assigns or unbinds."""
    match node:
        case tree.Assign() | tree.Let() | tree.For() | tree.Advance() | tree.Delete() | tree.ExceptClause():
            targets = walker.walk(node.target, descend=lambda each: isinstance(each, tree.Unpack | tree.StarTarget))
            return [each.name for each in targets if isinstance(each, tree.Var)]
        case tree.Forget(names):
            return names
        case _:
            return ()
