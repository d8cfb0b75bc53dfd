"""Finds the schedule that the same call has made before the bytes of its inputs changed.

The cluster derives a missing id from the bytes of the inputs, and those change when a class gains, loses or reorders
its fields. It cannot look for an equal schedule itself, because schedules are spread over the partitions by their ids.
"""

import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any, get_type_hints

from konik.api.pb.run_requests_pb2 import ScheduleWfRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk.errors import ValueConversionError
from konik.sdk.names import TASK_OPTIONS
from konik.sdk.values.codec.messages import without_unset
from konik.sdk.values.conversion import from_value, to_value
from konik.sdk.values.narrowing import is_dict, is_list
from konik.sdk.values.typedefs import LATEST


def may_change(request: ScheduleWfRequest) -> bool:
    """Whether the request's id is derived from inputs that can have fields."""
    kinds = {each.WhichOneof("value") for each in request.variables.values()}
    return not request.HasField("id") and not kinds.isdisjoint(("json_obj", "json_arr", "struct"))


def keep(request: ScheduleWfRequest, stored: Iterable[ScheduledWfRun], function: Callable[..., Any]) -> None:
    """Gives the request the bytes of the stored schedule that has equal inputs, if there is one, and thereby its id."""
    hints = get_type_hints(function, include_extras=True) | {TASK_OPTIONS: bytes}
    equal = [each for each in stored if _is_like(each, request) and _has_equal_inputs(each, request, hints)]
    if (found := min(equal, key=lambda each: _differing_inputs(each, request), default=None)) is None:
        return
    for name, value in found.variables.items():
        old, new = from_value(value), from_value(request.variables[name])
        # The id ignores which fields are unset, so the request may change that. `repr` also compares the keys' order.
        sets_others = value.unset != request.variables[name].unset and repr(old) == repr(new)
        is_same_struct = value.HasField("struct") and old == new
        is_built_by_worker = value.claim and not request.variables[name].claim  # Its id comes from what was sent.
        if not (is_hidden(value) or is_same_struct or sets_others or is_built_by_worker):
            request.variables[name].CopyFrom(value)
            _remove_types(request.variables[name])


def keep_rounded(request: ScheduleWfRequest, stored: Iterable[ScheduledWfRun]) -> bool:
    """Like `keep`, for a schedule whose Decimals the command line of release 0.2.0 has sent as floats.

    Returns whether it has changed the request. Otherwise the same command would add a second schedule.
    """
    given = {name: from_value(value) for name, value in request.variables.items()}
    for each in stored:
        visible = {name: from_value(value) for name, value in each.variables.items() if not is_hidden(value)}
        if _is_like(each, request) and all(_is_rounded(visible[name], given[name]) for name in visible):
            if changed := [name for name in visible if visible[name] != given[name]]:
                for name in changed:
                    request.variables[name].CopyFrom(each.variables[name])
                    _remove_types(request.variables[name])
                return True
    return False


def _is_rounded(old: Any, new: Any) -> bool:
    """Whether two documents are equal, except that the old one may have a float for a Decimal's string."""
    if is_dict(old) and is_dict(new):
        return old.keys() == new.keys() and all(_is_rounded(old[key], new[key]) for key in old)
    if is_list(old) and is_list(new):
        return len(old) == len(new) and all(map(_is_rounded, old, new, strict=True))
    if isinstance(old, float) and isinstance(new, str):
        with suppress(ValueError):
            return old == float(new)
    return bool(old == new)


def _remove_types(value: VariableValue) -> None:
    """The cluster shows a struct with the types that it has checked it against. A client sends none."""
    match value.WhichOneof("value"):
        case "struct":
            value.struct.struct_def_id.version = LATEST
            parts = [each.value for each in value.struct.struct.fields.values()]
        case "array":
            value.array.ClearField("element_type")
            parts = list(value.array.items)
        case "map":
            value.map.ClearField("map_type")
            parts = [each.value for each in value.map.entries]
        case _:
            return
    for part in parts:
        _remove_types(part)


def is_derived(stored: ScheduledWfRun) -> bool:
    """Whether the cluster has derived the schedule's id."""
    return re.fullmatch(f"{re.escape(stored.wf_spec_id.name)}-[0-9a-f]{{16}}", stored.id.id) is not None


def _is_like(stored: ScheduledWfRun, request: ScheduleWfRequest) -> bool:
    """Whether the schedule has a derived id, and the request's times and names of inputs."""
    return is_derived(stored) and has_same_times(stored, request) and set(stored.variables) == set(request.variables)


def has_same_times(stored: ScheduledWfRun, request: ScheduleWfRequest) -> bool:
    """Compares the parts of the times that a derived id depends on."""
    return has_same_series(stored, request) and stored.options.time_zone.name == request.options.time_zone.name


def has_same_series(stored: ScheduledWfRun, request: ScheduleWfRequest) -> bool:
    """Like `has_same_times`, in any zone."""
    # Case and spacing do not change the meaning of a cron expression.
    return (
        stored.cron_expression.upper().split() == request.cron_expression.upper().split()
        and stored.interval_seconds == request.interval_seconds
        and stored.options.calendar.phase_seconds == request.options.calendar.phase_seconds
    )


def _has_equal_inputs(stored: ScheduledWfRun, request: ScheduleWfRequest, hints: Mapping[str, Any]) -> bool:
    """Compares the inputs as this program reads them. Masked ones are left to the cluster."""

    def normal(name: str, value: VariableValue) -> VariableValue:
        return without_unset(to_value(from_value(value, hints[name]), hints[name]))

    visible = [(name, value) for name, value in stored.variables.items() if not is_hidden(value)]
    try:
        return all(normal(name, value) == normal(name, request.variables[name]) for name, value in visible)
    except ValueConversionError:
        return False


def _differing_inputs(stored: ScheduledWfRun, request: ScheduleWfRequest) -> int:
    """The number of inputs that differ even as plain data, as they do in a field that this program lacks."""
    return sum(from_value(value) != from_value(request.variables[name]) for name, value in stored.variables.items())


def is_hidden(value: VariableValue) -> bool:
    """Whether the cluster has replaced a value, or a field of it, with asterisks."""
    if '"*****"' in value.json_obj:
        return True
    return VariableValue(str="*****").SerializeToString() in value.SerializeToString()
