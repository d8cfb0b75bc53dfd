"""Evaluates what a graph node asks of its limits, and the queue of a task."""

from collections.abc import Iterable, Sequence

from konik.api.pb.expressions_pb2 import PermitRequest, VariableAssignment
from konik.api.pb.limits_pb2 import LimitDef
from konik.api.pb.permits_pb2 import Permit
from konik.statemachine import limits
from konik.statemachine.runs import failures
from konik.statemachine.runs.failures import NodeFailed, NodeFailure
from konik.statemachine.runs.variables import Scope
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import LIMIT_DEFS, limit_def_key
from konik.statemachine.values.expressions.evaluate import evaluate
from konik.statemachine.values.value import is_null


def permits(run: Run, requests: Iterable[PermitRequest], scope: Scope) -> list[Permit]:
    """Returns the permits in the order of their limits and keys. Two for one key become one, with both costs."""
    found: dict[tuple[str, str], Permit] = {}
    for request in requests:
        name, permit = request.limit, Permit()
        id, key = permit.limit, text(request.key, scope, f"the key of the limit {name}")
        id.name, id.key, permit.cost, permit.weight = name, key, 1, 1
        is_masked = key and run.masks(request.key)  # An empty key or share reveals nothing, so it needs no mask.
        if request.HasField("cost"):
            permit.cost = _number(request.cost, scope, f"the cost of {name}", 1, 0, limits.PERMIT_COST_MAX)
        if request.HasField("priority"):
            permit.priority = _number(request.priority, scope, f"the priority of {name}", 0, -(2**31), 2**31 - 1)
        if request.HasField("share") and (share := text(request.share, scope, f"the share of {name}")):
            permit.share, is_masked = share, is_masked or run.masks(request.share)
        if request.HasField("weight"):
            permit.weight = _number(request.weight, scope, f"the weight of {name}", 1, 1, limits.PERMIT_WEIGHT_MAX)
        permit.masked = bool(is_masked)
        if (earlier := found.setdefault((name, key), permit)) is not permit:
            earlier.cost += permit.cost
            earlier.masked |= permit.masked
    return [found[each] for each in sorted(found)]


def with_borrowed(own: Iterable[Permit], borrowed: Iterable[Permit]) -> list[Permit]:
    """Returns the permits of a call in the order of `permits`. For a key that it asks for itself, it borrows none."""
    by_key = {(permit.limit.name, permit.limit.key): permit for permit in (*borrowed, *own)}
    return [by_key[key] for key in sorted(by_key)]


def require_limits(run: Run, requests: Sequence[PermitRequest], scope: Scope) -> None:
    """Raises NodeFailure if a limit does not exist, or can never grant the cost. A rescue can follow its change."""
    for request in requests:
        if (limit := run.context.definition(LIMIT_DEFS, limit_def_key(run.context.tenant, request.limit))) is None:
            raise NodeFailure("TASK_ERROR", f"there is no limit {request.limit}")
        if limit.declared.rate.strict:
            for permit in permits(run, (each for each in requests if each.limit == limit.name), scope):
                if (reason := excess(limit, permit.cost)) is not None:
                    raise NodeFailure("TASK_ERROR", reason)


def excess(limit: LimitDef, cost: int) -> str | None:
    """Says why no window of the declared rate can hold the cost. Under an override that is too low, a call waits."""
    declared = limit.declared.rate
    # A declared count of 0 only pauses the limit, and an override can raise the count.
    if declared.strict and declared.count and cost > (count := max(declared.count, limit.override.rate.count)):
        return (
            f"a cost of {cost:,} exceeds the strict rate of {limit.name}, {count:,}; split the call, or raise the rate"
        )
    return None


def text(assignment: VariableAssignment, scope: Scope, what: str) -> str:
    """Returns an empty string for an assignment that is absent or NULL."""
    if assignment.WhichOneof("source") is None or is_null(value := evaluate(assignment, scope)):
        return ""
    if not value.HasField("str") or len(value.str.encode()) > limits.PERMIT_TEXT_BYTES_MAX:
        raise NodeFailed(failures.value_error(f"{what} must be a str of at most {limits.PERMIT_TEXT_BYTES_MAX} bytes"))
    return value.str


def _number(assignment: VariableAssignment, scope: Scope, what: str, default: int, least: int, most: int) -> int:
    if assignment.WhichOneof("source") is None or is_null(value := evaluate(assignment, scope)):
        return default
    if not value.HasField("int") or not least <= value.int <= most:
        raise NodeFailed(failures.value_error(f"{what} must be an int from {least:,} to {most:,}"))
    return value.int
