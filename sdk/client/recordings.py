"""Records a run's inputs and history, so that a test can replay it against another version of the workflow."""

import json
from collections import Counter, defaultdict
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
from konik.api.pb.wf_spec_pb2 import Node, ThreadVarDef, WfSpec
from konik.api.programs import tree, walker
from konik.api.programs.notes import BLANK, BUILT, INPUT_VALIDATIONS, Notes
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
    variables, changed = await given_variables(client, spec, id)
    return Recording(
        run,
        variables,
        sorted(changed),
        await every_page(client, "ListNodeRuns", ListNodeRunsRequest(wf_run_id=id), NodeRunList),
        await every_page(client, "ListTaskRuns", ListTaskRunsRequest(wf_run_id=id), TaskRunList),
        await every_page(client, "ListExternalEvents", ListExternalEventsRequest(wf_run_id=id), ExternalEventList),
        await every_page(client, "ListUserTaskRuns", ListUserTaskRunRequest(wf_run_id=id), UserTaskRunList),
        [await record(client, child) for child in children],
    )


async def given_variables(client: ApiClient, spec: WfSpec, id: WfRunId) -> tuple[list[Variable], set[str]]:
    """Returns the variables of thread 0, and the names of those that may no longer have the value that they were given.

    An input that a validation step has replaced is read from that step, so that its class does not change it twice.
    """
    request = ListVariablesRequest(wf_run_id=id, as_assigned=True)
    found: list[Variable] = await every_page(client, "ListVariables", request, VariableList)
    variables = {each.id.name: each for each in found if each.id.thread_run_number == 0}
    validated = _validated_inputs(spec)
    changed = changed_variables(spec, apart_from=validated.values())
    # A value with a claim has skipped its step, or an operator has set it since.
    unclaimed = {
        node: name for node, name in validated.items() if name in variables and not variables[name].value.claim
    }
    if unclaimed:
        steps = await every_page(client, "ListNodeRuns", ListNodeRunsRequest(wf_run_id=id), NodeRunList)
        calls = {step.node_name: step.task.task_run_id for step in steps if step.task.HasField("task_run_id")}
        for node, name in unclaimed.items():
            if node in calls and not variables[name].masked:
                call = await client.call("GetTaskRun", calls[node], TaskRun)
                variables[name].value.CopyFrom(call.input_variables[0].value)
                variables[name].value.claim = BUILT  # As in this run, the step judges it, and the node does not ask.
            elif node in calls or dropped_steps(steps):
                changed.add(name)
    return list(variables.values()), changed


def _validated_inputs(spec: WfSpec) -> dict[str, str]:
    """Returns the input of each validation step, by the step's name. The code after the step begins by assigning it."""
    tasks = Notes.of(json.loads(spec.module or "{}")).values.get(INPUT_VALIDATIONS, BLANK).parts
    thread = spec.thread_specs[spec.entrypoint_thread_name]
    variables = {each.var_def.name for each in thread.variable_defs}
    inputs: dict[str, str] = {}
    for name, node in thread.nodes.items():
        if node.task.task_def_id.name in tasks:
            following = thread.nodes[node.outgoing_edges[0].sink_node_name]
            assigned = [each for each in _assigned_by(following) if each in variables and not each.startswith("%")]
            inputs |= {name: assigned[0]} if assigned else {}
    return inputs


def changed_variables(spec: WfSpec, apart_from: Iterable[str] = ()) -> set[str]:
    """The variables whose stored values the workflow can overwrite.

    One assignment to each variable in `apart_from` does not count.
    """
    nodes = [node for thread in spec.thread_specs.values() for node in thread.nodes.values()]
    if not spec.module:
        edges = (edge for node in nodes for edge in node.outgoing_edges)
        return {mutation.lhs_name for edge in edges for mutation in edge.variable_mutations}
    variables = spec.thread_specs[spec.entrypoint_thread_name].variable_defs
    indexed = {each.var_def.name for each in variables if _is_indexed_collection(each)}
    rebound = Counter(name for node in nodes for name in _assigned_by(node)) - Counter(apart_from)
    return indexed | rebound.keys() & {each.var_def.name for each in variables}


def _assigned_by(node: Node) -> list[str]:
    """Only the programs of NOP nodes assign. The engine may evaluate the arguments of a step more than once."""
    return [name for each in walker.walk(parse_block(node.nop.program)) for name in _rebound(each)]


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
