"""Checks an input, an answer or an event with the codec of the version that will read it."""

import json
from collections.abc import Iterable, Mapping
from itertools import filterfalse, islice
from typing import Final

from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.notes import BLANK, VALIDATED, DeclaredTask, Note, Notes
from konik.api.programs.tree import Json
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live.sessions.inputs import GivenInputs
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.programs import Programs
from konik.statemachine.programs.codec.checks import UNMASKED, ValueCheck, is_kept_by_float, pointer
from konik.statemachine.programs.codec.screens import Screens
from konik.statemachine.programs.codec.verdicts import Sender
from konik.statemachine.programs.meter import FUEL_MAX
from konik.statemachine.programs.session import Session
from konik.statemachine.rejection import Rejection, wrong_fields
from konik.statemachine.runs import failures
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.values import work
from konik.statemachine.values.value import has_asterisks
from konik.statemachine.yielding import with_yield_points, yield_point

SMALLER_RESULT: Final = "a smaller result"

_NUMBER_OUTLINE: Final = bytes.maketrans(b"123456789E", b"000000000e")
_MANY_DIGITS: Final = b"0" * 15
"""A float keeps every number that has fewer digits and no exponent."""


def of_answer(
    context: Context, plan: Plan, described: Json, answer: VariableValue, sent: Iterable[VariableValue], is_strict: bool
) -> dict[str, str]:
    """Returns what is expected of each wrong part. `sent` has the fields as they were before `ingest`."""
    fuel = fuel_for(context, answer, is_strict)
    check = _run(context, plan, described, answer, BLANK, _rounded(context, sent), fuel, is_strict, is_answer=True)
    return check.wrong or ({"": "a smaller answer"} if is_strict and not check.is_complete else {})


def of_event(context: Context, plan: Plan, name: str, content: VariableValue, sent: VariableValue) -> dict[str, str]:
    """Like `of_answer`. The waits of one version can have several types, and any of them may read the event."""
    wrong: dict[str, str] = {}
    note, rounded = plan.programs.notes.on_value("event", name), _rounded(context, [sent])
    for described in plan.programs.event_types[name]:
        if masks := of_masks(context, plan, described, content, note):
            return masks
        if plan.is_strict_in(context.txn):
            wrong = _of_whole(context, plan, described, content, note, rounded)
        else:
            wrong = _run(context, plan, described, content, note, rounded, _shared_fuel(context), True).wrong
        if not wrong:
            break
    return wrong


def require_inputs(context: Context, plan: Plan, given: Mapping[str, VariableValue], *classes: str) -> None:
    """Fails the step that starts a strict workflow with wrong inputs. It raises a ValueError with these classes too."""
    if refusal := of_inputs(context, plan, given):
        text = refusal.message
        raise NodeFailed(failures.technical("VAR_SUB_ERROR", text, (*classes, "ValueError"), text))


def of_inputs(context: Context, plan: Plan, given: Mapping[str, VariableValue]) -> Rejection | None:
    """Returns the refusal of inputs that have a mask, or that do not fit a job or a strict workflow."""
    for name in sorted(given):
        if masks := of_variable_masks(context, plan, name, given[name]):
            return wrong_fields(f"the inputs do not fit {plan.name}", masks)
    if not (version.CHECKED_JOBS.is_active(context.txn) if plan.is_task else plan.is_strict_in(context.txn)):
        return None
    wrong: dict[str, str] = {}
    for name, declared in plan.programs.checking.strict_inputs.items():
        if name in given and not _is_plain(context, plan, name, given[name]) and declared.needs_check(given[name]):
            inner = _of_whole(context, plan, declared.task.result, given[name], declared.task.note, set())
            wrong |= {pointer("", name) + path: expected for path, expected in inner.items()}
    listed = dict(islice(wrong.items(), limits.WRONG_FIELDS_MAX))
    return wrong_fields(f"the inputs do not fit {plan.name}", listed) if wrong else None


def of_variable_masks(context: Context, plan: Plan, name: str, value: VariableValue) -> dict[str, str]:
    """Like `of_masks`, for an input or another variable. The paths start with its name."""
    if not has_asterisks(value):
        return {}
    programs = plan.programs.checking
    types = programs.document.get("locals", {}) | programs.document.get("variables", {})
    masks = of_masks(context, plan, types.get(name, "any"), value, programs.notes.on_value("input", name))
    return {pointer("", name) + path: expected for path, expected in masks.items()}


def of_masks(context: Context, plan: Plan, described: Json, value: VariableValue, note: Note) -> dict[str, str]:
    """Like `of_answer`, but finds only the masked parts that are asterisks, also for a workflow that is not strict."""
    if not has_asterisks(value) or not version.ECHOED_MASKS.is_active(context.txn):
        return {}
    programs = plan.programs.checking
    session = checking_session(context, plan, programs, fuel_for(context, value))
    check = ValueCheck(session.meter, programs.notes, False, hides_keys=True, rounded=(), refuses_masks=True)
    session.call(check.run, programs.module.definitions.codec.link(described), value, note)
    context.fuel += session.meter.used
    return {path: expected for path, expected in check.wrong.items() if expected == UNMASKED}


def _is_plain(context: Context, plan: Plan, name: str, value: VariableValue) -> bool:
    """Python does not check a parameter's default either, and a rerun or a restart passes it."""
    if not version.PLAIN_INPUTS.is_active(context.txn):
        return False
    if plan.programs.checking.strict_inputs[name].is_plain_scalar(value):
        return True
    variable = plan.entrypoint.variables[name]
    return not variable.required and value == variable.var_def.default_value


def _of_whole(
    context: Context, plan: Plan, described: Json, value: VariableValue, note: Note, rounded: set[float]
) -> dict[str, str]:
    check = _run(context, plan, described, value, note, rounded, fuel_for(context, value), True)
    return check.wrong or ({} if check.is_complete else {"": "a smaller value"})


def of_value(
    context: Context, plan: Plan, described: Json, value: VariableValue, note: Note, rounded: set[float]
) -> dict[str, str]:
    """Like `of_answer`, for a query with plain JSON."""
    fuel = _shared_fuel(context)
    return _run(context, plan, described, value, note, rounded, fuel, True, sender=Sender.PLAIN_JSON).wrong


def checking_session(context: Context, plan: Plan, programs: Programs, fuel: int) -> Session:
    """A job's types are in a fixed language version, whose limits and values are not those of the job."""
    session = Session(programs.module, GivenInputs(context, {}))
    if plan.is_task and version.NAIVE_DATETIMES.is_active(context.txn):
        session.meter.language = version.NAIVE_DATETIMES.version
    session.meter.capacity = plan.capacity
    session.meter.refill(fuel)
    return session


def fuel_for(context: Context, value: VariableValue, is_strict: bool = True) -> int:
    """A strict check refuses a value for which its fuel is not enough."""
    grows = is_strict and version.SCREENED_CHECKS.is_active(context.txn)
    return FUEL_MAX + (limits.FUEL_PER_CHECKED_BYTE * value.ByteSize() if grows else 0)


def _shared_fuel(context: Context) -> int:
    """All checks of one query share their fuel."""
    return limits.FUEL_PER_EVENT_CHECK - context.fuel


def of_result(
    context: Context, plan: Plan, task: DeclaredTask, result: VariableValue, hides_keys: bool
) -> dict[str, str]:
    """Like `of_answer`, for a task's result."""
    check = _run(context, plan, task.result, result, task.note, set(), fuel_for(context, result), True, hides_keys)
    return check.wrong or ({} if check.is_complete else {"": SMALLER_RESULT})


def _run(
    context: Context,
    plan: Plan,
    described: Json,
    value: VariableValue,
    note: Note,
    rounded: set[float],
    fuel: int,
    is_strict: bool,
    hides_keys: bool = False,
    sender: Sender | None = None,
    is_answer: bool = False,
) -> ValueCheck:
    programs = plan.programs.checking if version.CHECKED_JOBS.is_active(context.txn) else plan.programs.typed
    session = checking_session(context, plan, programs, fuel)
    hides_keys |= programs.has_masks
    if is_strict and version.CLASS_VERDICTS.is_active(context.txn):
        sender = sender or Sender.ANY
    check = ValueCheck(session.meter, programs.notes if is_strict else Notes(), is_strict, hides_keys, rounded, sender)
    check.is_answer = is_answer
    check.is_built = value.claim == VALIDATED and version.ASKED_CLASSES.is_active(context.txn)
    check.names_causes = version.NAMED_CAUSES.is_active(context.txn)
    if is_strict and version.SCREENED_CHECKS.is_active(context.txn):
        check.screens = Screens(programs.notes, rounded)
    session.call(check.run, programs.module.definitions.codec.link(described), value, note)
    context.fuel += session.meter.used
    return check


def _rounded(context: Context, values: Iterable[VariableValue]) -> set[float]:
    """Returns the numbers in JSON that `ingest` has accepted whose digits a float does not keep."""
    numbers = set[str]()
    note = with_yield_points(numbers.add)
    for text in filter(None, (each.json_obj or each.json_arr for each in values)):
        context.spend(work.PER_PART * work.json_elements(text))
        outline = text.encode().translate(_NUMBER_OUTLINE, b".")
        if b"0e" in outline or _MANY_DIGITS in outline:
            yield_point()
            json.loads(text, parse_float=note, parse_int=note)
    return {float(each) for each in filterfalse(with_yield_points(is_kept_by_float), numbers)}
