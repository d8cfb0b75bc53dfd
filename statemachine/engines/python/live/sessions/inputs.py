"""Reads a workflow's inputs outside a run: to check them at a start, or to compare two encodings or two modules."""

import decimal
import json
from collections.abc import Mapping
from typing import Final, override

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live.sessions.host import ReadOnlyHost
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs import class_changes
from konik.statemachine.programs.codec import Codec
from konik.statemachine.programs.codec.scalars import ScalarType
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.meter import LimitExceeded, Meter, capacity_of
from konik.statemachine.programs.runtime import Definitions
from konik.statemachine.programs.session import ProgramFailed, Session
from konik.statemachine.programs.storage.heap import UNBOUND
from konik.statemachine.programs.values.classes import Classes
from konik.statemachine.programs.values.kinds import DECIMAL_CONTEXT
from konik.statemachine.rejection import invalid
from konik.statemachine.runs import variables
from konik.statemachine.values import work
from konik.statemachine.values.value import without_unset
from konik.statemachine.yielding import yield_after

_PLAIN_CASES: Final = {"bool": bool, "int": int, "double": float, "str": str, "bytes": bytes}


class GivenInputs(ReadOnlyHost):
    """A run that has these inputs, and has not started."""

    def __init__(self, context: Context, given: Mapping[str, VariableValue]) -> None:
        super().__init__(context, b"")
        self._given = given

    @override
    def get(self, key: bytes) -> bytes | None:
        return None

    @override
    def variable(self, thread: int, name: str) -> VariableValue | None:
        return self._given.get(name)


def check(context: Context, plan: Plan, given: Mapping[str, VariableValue]) -> None:
    """Raises INVALID_ARGUMENT for a local variable, or for an input at whose first use the run would fail.

    The check cannot pause for other tenants, so it has little fuel. It takes the smallest inputs first, and leaves the
    rest to the run.
    """
    variables.require_parameters(context, plan, given)
    module = plan.programs.module
    for value in given.values():
        if (share := value.ByteSize() / plan.capacity.value_bytes) > 0.5:
            context.plans.near_limits.note(context.tenant, plan.spec.id.name, "value_size", share, context.now_ms)
    if not version.CHECKED_INPUTS.is_in(module.definitions.language):
        return  # A stored workflow may catch that error, or never use the input.
    names = [name for name, value in given.items() if not _fits_as_it_is(module.definitions, name, value)]
    if not names:
        return
    session = Session(module, GivenInputs(context, given))
    session.meter.refill(limits.FUEL_PER_INPUT_CHECK)
    for name in sorted(names, key=lambda name: (given[name].ByteSize(), name)):
        try:
            session.as_declared(0, name, is_strict=False)
        except ProgramFailed as failed:
            if {"TypeError", "ValueError"}.isdisjoint(failed.failure.classes):
                break
            is_masked = plan.entrypoint.variables[name].var_def.type_def.masked or _has_masked_field(given[name])
            cause = "" if is_masked else f": {failed.failure.text}"
            raise invalid(f"the input {name} does not fit its type{cause}") from None
    context.fuel += session.meter.used


def _fits_as_it_is(definitions: Definitions, name: str, value: VariableValue) -> bool:
    """Recognises most inputs without decoding them."""
    declared, case = definitions.variables.get(name), value.WhichOneof("value")
    if declared is None or case is None:
        return True
    if text := value.json_obj or value.json_arr:
        yield_after(len(text))
        shape = definitions.codec.shapes.of_whole(declared, case == "json_arr", definitions.language)
        return shape is not None and shape.matches(text, capacity_of(definitions.language).items)
    return isinstance(declared, ScalarType) and declared.kind is _PLAIN_CASES.get(case)


def _has_masked_field(value: VariableValue) -> bool:
    fields = value.struct.struct.fields.values()
    parts = [*(each.value for each in fields), *(each.value for each in value.map.entries), *value.array.items]
    return any(each.masked for each in fields) or any(map(_has_masked_field, parts))


def reads_alike(context: Context, plan: Plan, pairs: Mapping[str, tuple[VariableValue, VariableValue]]) -> bool:
    context.spend(work.PER_PART * work.json_elements(plan.spec.module))
    definitions, types = plan.programs.module.definitions, json.loads(plan.spec.module).get("variables", {})
    # The module's own codec would run default factories, which need a run.
    codec, meter = Codec(definitions.classes), Meter(language=definitions.language)

    def normal(name: str, value: VariableValue) -> VariableValue:
        declared = codec.link(types.get(name, "any"))
        return without_unset(declared.encode(declared.decode(value, meter), meter))

    try:
        with decimal.localcontext(DECIMAL_CONTEXT):
            return all(normal(name, one) == normal(name, other) for name, (one, other) in pairs.items())
    except Raised, LimitExceeded:
        return False


def misreading(context: Context, known: Plan, other: Plan, name: str, value: VariableValue) -> str | None:
    """Returns why `other` would misread an input that was written for `known`, or None."""
    before, after = (Session(each.programs.module, GivenInputs(context, {name: value})) for each in (known, other))
    found = problem(before, after, name, other.programs.module.definitions.classes)
    context.fuel += before.meter.used + after.meter.used
    return found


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
