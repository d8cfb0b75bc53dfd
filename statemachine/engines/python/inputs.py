"""Compares what modules read from a workflow's inputs: one module from two encodings, or two modules from one."""

import decimal
import json
from collections.abc import Mapping

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.context import Context
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs import class_changes
from konik.statemachine.programs.codec import Codec
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.meter import LimitExceeded, Meter
from konik.statemachine.programs.session import ProgramFailed, Session
from konik.statemachine.programs.storage.heap import UNBOUND
from konik.statemachine.programs.values.classes import Classes
from konik.statemachine.programs.values.kinds import DECIMAL_CONTEXT
from konik.statemachine.values import work


def reads_alike(context: Context, plan: Plan, pairs: Mapping[str, tuple[VariableValue, VariableValue]]) -> bool:
    context.spend(work.PER_PART * work.json_elements(plan.spec.module))
    definitions, types = plan.programs.module.definitions, json.loads(plan.spec.module).get("variables", {})
    # The module's own codec would run default factories, which need a run.
    codec, meter = Codec(definitions.classes), Meter(language=definitions.language)

    def normal(name: str, value: VariableValue) -> VariableValue:
        declared = codec.link(types.get(name, "any"))
        return declared.encode(declared.decode(value, meter), meter)

    try:
        with decimal.localcontext(DECIMAL_CONTEXT):
            return all(normal(name, one) == normal(name, other) for name, (one, other) in pairs.items())
    except (Raised, LimitExceeded):
        return False


def problem(before: Session, after: Session, name: str, classes: Classes) -> str | None:
    """Returns why `after` would misread an input that `before` reads, or None.

    The new type is checked only as strictly as the old one fits, because a migration may be meant to fix the type.
    """
    for is_strict in (True, False):
        try:
            old = before.as_declared(0, name, is_strict=is_strict)
        except ProgramFailed:
            continue
        if old is UNBOUND:
            return None
        try:
            new = after.as_declared(0, name, is_strict=is_strict)
        except ProgramFailed:  # Its text may quote a masked value.
            return "does not fit its new type"
        return None if class_changes.means_the_same(old, new, classes) else "would arrive as another value"
    return None
