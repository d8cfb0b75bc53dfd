"""Chooses the version in which a run restarts, or in which a child workflow starts that prefers its current one.

The inputs were encoded for a known version. A deploy refuses a version that would not accept them, but it can be
forced. The known version then runs, because an endless run must not fail on account of a deploy.
"""

from collections.abc import Mapping
from typing import NamedTuple

from konik.api.pb.node_run_pb2 import LogLine
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.context import Context
from konik.statemachine.definitions import latest_plan
from konik.statemachine.engines.python.live.sessions import inputs
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.runs.node_type import WARNING, At


class Choice(NamedTuple):
    plan: Plan
    warnings: list[LogLine]
    """Why `plan` is not the current version, for the NodeRun's log."""


def choose(at: At, known: Plan, given: Mapping[str, VariableValue]) -> Choice:
    context, id = at.run.context, known.spec.id
    current = latest_plan(context, id.name)
    if current is None or current.spec.id == id:
        return Choice(known, [])
    if (obstacle := _obstacle(context, known, current, given)) is None:
        return Choice(current, [])
    new = current.spec.id
    text = (
        f"{id.name} runs version {id.major_version}.{id.revision} instead of the current version "
        f"{new.major_version}.{new.revision}: {obstacle}"
    )
    return Choice(known, [LogLine(level=WARNING, text=text, place=next(iter(at.plan.places), ""))])


def _obstacle(context: Context, known: Plan, current: Plan, given: Mapping[str, VariableValue]) -> str | None:
    if not known.spec.module or not current.spec.module:
        return "one of them is not a @workflow function"
    if unknown := sorted(given.keys() - current.programs.module.definitions.inputs):
        return f"that has no parameter {unknown[0]}"
    if missing := [name for name, each in current.entrypoint.variables.items() if each.required and name not in given]:
        return f"its parameter {missing[0]} has no default"
    for name in sorted(given):
        if (problem := inputs.misreading(context, known, current, name, given[name])) is not None:
            return f"the input {name} {problem}"
    return None
