"""Checks USER_TASK nodes: the UserTaskDef exists, and a user or group is assigned. Also pins the version."""

from konik.api.pb.enums_pb2 import JSON_OBJ
from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs.steps.fields import ARGUMENT, with_role
from konik.api.programs.steps.kinds import Kind
from konik.statemachine.plan.definitions import Definitions
from konik.statemachine.plan.nodes.task import apply_default_timeout, check_limits
from konik.statemachine.plan.scope import NodeRules, ThreadScope, always
from konik.statemachine.rejection import invalid
from konik.statemachine.values.static import inference
from konik.statemachine.values.static.static_type import known
from konik.statemachine.values.text import json_text
from konik.statemachine.values.value import is_null, kind_name


def _normalise(node: Node, definitions: Definitions) -> None:
    for action in node.user_task.actions:
        if action.HasField("task"):
            apply_default_timeout(action.task.task)
    if not node.user_task.HasField("user_task_def_version"):
        found = definitions.user_task_def(node.user_task.user_task_def_name, None)
        if found is not None:
            node.user_task.user_task_def_version = found.version


def check(node: Node, scope: ThreadScope) -> None:
    task = node.user_task
    name, version = task.user_task_def_name, task.user_task_def_version
    if not task.HasField("user_task_def_version") or scope.definitions.user_task_def(name, version) is None:
        raise invalid(f"Specified UserTaskDef {name}/{version} not found")
    if not any(map(task.HasField, ("user_id", "user_group", "guest"))):
        raise invalid("Must specify userGroup or userId")
    for field, what in (("user_id", "UserId"), ("user_group", "UserGroup")):
        if task.HasField(field):
            _check_person(getattr(task, field), what, scope)
    for field in ("notes", "on_cancellation_exception_name"):
        if task.HasField(field):
            inference.type_of_assignment(getattr(task, field), scope)
    for action in task.actions:
        if action.WhichOneof("action") is None:
            raise invalid("An action of a USER_TASK node must say what to do")
        if action.HasField("task"):
            check_limits(action.task.task)
        inference.type_of_assignment(action.delay_seconds, scope)
    _check_options(node, scope)


def _check_options(node: Node, scope: ThreadScope) -> None:
    task = node.user_task
    options = [getattr(task, field.path) for field in with_role(Kind.USER_TASK, ARGUMENT) if field.is_inferred]
    for each in task.escalations:
        inference.type_of_assignment(each.delay_seconds, scope)
        options += each.user_id, each.user_group
    for option in options:
        if option.WhichOneof("source"):
            inference.type_of_assignment(option, scope)
    notifications = [each.task.task for each in task.actions if each.is_notification]
    if len(notifications) > 1 or not all(each.variables for each in notifications):
        raise invalid("A USER_TASK node has one notification at most, which is a task with an argument")
    if not all(action.task.task.variables for action in task.actions if action.takes_assignment):
        raise invalid("An action that takes the assignment must be a task with an argument")
    if not all(map(_is_path, task.hidden)):
        raise invalid("Each hidden part of a USER_TASK node must be a JSON list of keys")
    if not all(_is_path(path) and path.startswith('["') for path in task.readable_parts):
        raise invalid("Each readable part of a USER_TASK node must be a JSON list of keys, which starts with a field")


def _is_path(text: str) -> bool:
    try:
        return isinstance(json_text.parse(text), list)
    except ValueError:
        return False


def _check_person(assignment: VariableAssignment, what: str, scope: ThreadScope) -> None:
    inference.type_of_assignment(assignment, scope)
    if not assignment.HasField("literal_value") or is_null(assignment.literal_value):
        return
    if not assignment.literal_value.HasField("str"):
        raise invalid(f"{what} must be a STR, not {kind_name(assignment.literal_value)}")
    if not assignment.literal_value.str.strip():
        raise invalid(f"{what} can't be empty")


RULES = NodeRules(check, always(known(JSON_OBJ)), _normalise)
