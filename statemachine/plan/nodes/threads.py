"""Checks the nodes that start threads or wait for them, and the inputs and failure handlers that start a thread."""

from collections.abc import Container, Iterable, Mapping

from konik.api.pb.enums_pb2 import INT, JSON_ARR
from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.values_pb2 import TypeDefinition
from konik.api.pb.wf_spec_pb2 import INHERITED_VAR, FailureHandlerDef, Node, ThreadSpec, WaitForThreadsStrategy
from konik.statemachine.limits.names import INPUT, TECHNICAL_FAILURES, is_name
from konik.statemachine.plan.scope import NodeRules, ThreadScope, always
from konik.statemachine.rejection import invalid
from konik.statemachine.values import types, work
from konik.statemachine.values.static import inference
from konik.statemachine.values.static.static_type import bare_text, known


def _check_one(node: Node, scope: ThreadScope) -> None:
    start = node.start_thread
    if start.thread_spec_name == scope.name:
        raise invalid("Tried to start same thread")
    check_inputs(start.variables, start.thread_spec_name, _thread(start.thread_spec_name, scope), scope)


def _check_many(node: Node, scope: ThreadScope) -> None:
    start = node.start_multiple_threads
    thread = _thread(start.thread_spec_name, scope)
    check_inputs(start.variables, start.thread_spec_name, thread, scope, implicit=(INPUT,))
    inference.type_of_assignment(start.iterable, scope)


def _thread(name: str, scope: ThreadScope) -> ThreadSpec:
    if name not in scope.spec.thread_specs:
        raise invalid(f"Tried to start nonexistent thread {name}")
    return scope.spec.thread_specs[name]


ONE = NodeRules(_check_one, always(known(INT)))
MANY = NodeRules(_check_many, always(known(JSON_ARR)))


def _check_wait(node: Node, scope: ThreadScope) -> None:
    wait = node.wait_for_threads
    match wait.WhichOneof("threads_to_wait_for"):
        case "threads":
            for thread in wait.threads.threads:
                _require(thread.thread_run_number, "numbers", scope, _NUMBER)
        case "thread_list":
            _require(wait.thread_list, "a list of numbers", scope, _JSON, _ARRAY)
        case _:
            raise invalid("A WAIT_FOR_THREADS node must say which threads to wait for")
    if wait.strategy not in WaitForThreadsStrategy.values():
        raise invalid(f"{wait.strategy} is no WaitForThreadsStrategy")
    check_failure_handlers(wait.per_thread_failure_handlers, scope)


def _require(assignment: VariableAssignment, wanted: str, scope: ThreadScope, *accepted: TypeDefinition) -> None:
    if not any(inference.can_be(assignment, of, scope) for of in accepted):
        raise invalid(f"The threads to wait for must be {wanted}")


_NUMBER = types.primitive(INT)
_JSON = types.primitive(JSON_ARR)
_ARRAY = types.array_of(_NUMBER)


WAIT = NodeRules(_check_wait)


def check_inputs(
    given: Mapping[str, VariableAssignment],
    name: str,
    thread: ThreadSpec,
    scope: ThreadScope,
    implicit: Container[str] = (),
) -> None:
    """Raises INVALID_ARGUMENT. `name` is the thread's name, and `implicit` has the inputs that the engine supplies."""
    scope.spend(len(thread.variable_defs) * work.PER_PART)
    declared = {v.var_def.name: v for v in thread.variable_defs if v.access_level != INHERITED_VAR}
    for input in sorted(given):
        if input not in declared:
            raise invalid(f"Var {input} provided but not needed for thread {name}")
        wanted = declared[input].var_def.type_def
        if not inference.can_be(given[input], wanted, scope):
            raise invalid(f"Var {input} should be {bare_text(wanted)}")
    for variable in declared.values():
        missing = variable.var_def.name not in given and variable.var_def.name not in implicit
        if variable.required and missing:
            raise invalid(f"Missing required variable {variable.var_def.name}")


def check_failure_handlers(handlers: Iterable[FailureHandlerDef], scope: ThreadScope) -> None:
    """Raises INVALID_ARGUMENT, naming all bad names at once."""
    bad = [h.specific_failure for h in handlers if h.HasField("specific_failure") and not _can_be_raised(h)]
    if bad:
        raise invalid(f"Invalid names for exception handlers: {', '.join(bad)}")
    for handler in handlers:
        if handler.handler_spec_name not in scope.spec.thread_specs:
            raise invalid(f"Failure handler refers to missing ThreadSpec: {handler.handler_spec_name}")


def _can_be_raised(handler: FailureHandlerDef) -> bool:
    return handler.specific_failure in TECHNICAL_FAILURES or is_name(handler.specific_failure)
