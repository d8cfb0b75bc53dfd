"""The `args` of an exception that has travelled as a `Failure`.

A failure has only the exception's text, which is usually its one argument. Where it is not, a program puts the
arguments into the failure's content. A worker does not, so a message that may stand for other arguments is not trusted.
"""

import json
import math
import re
from typing import Final

from konik.api.pb.node_run_pb2 import Failure
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import limits, version
from konik.statemachine.programs.errors import Error, unsupported
from konik.statemachine.programs.meter import Meter
from konik.statemachine.programs.objects import Value, loaded

_ARGUMENTS_MAX: Final = 16
_LENGTH_MAX: Final = limits.CAUSE_BYTES_MAX // 2
"""The engine drops larger content from a cause."""
_LOST: Final = "args"
"""The content of a failure whose arguments could not be kept."""
_ERRNO: Final = re.compile(r"\[Errno (-?[0-9]{1,10})\] (.*)", re.DOTALL)
_FILE_NAME: Final = re.compile(r""": b?['"]""")


def attach(meter: Meter, error: Error, failure: Failure) -> None:
    """Keeps the arguments of an exception that is not a business error, if its text does not give them."""
    meter.spend(len(error.arguments))
    arguments = [loaded(each) for each in error.arguments]
    if arguments == _from_text(failure.text):
        return
    is_plain = len(arguments) <= _ARGUMENTS_MAX and all(map(_is_plain, arguments))
    text = json.dumps(arguments) if is_plain else ""
    meter.spend_text(len(text))
    failure.content.CopyFrom(VariableValue(json_arr=text) if 0 < len(text) <= _LENGTH_MAX else VariableValue(str=_LOST))


def _is_plain(value: Value) -> bool:
    if type(value) is str:
        return len(value) <= _LENGTH_MAX
    # The arguments travel as JSON, which has no NaN or infinity.
    return value is None or type(value) in (bool, int) or (type(value) is float and math.isfinite(value))


def _from_text(text: str) -> list[Value]:
    return [text] if text else []


def known_arguments(meter: Meter, error: Error) -> list[Value] | None:
    """Returns `error.args`, or None if they were lost on the way from a task or another thread or workflow."""
    meter.spend(len(error.arguments))
    if not (stored := loaded(error.failure)) or "TaskException" in error.classes:
        return [loaded(each) for each in error.arguments]
    meter.spend(10 + len(stored) // 8)
    failure = Failure.FromString(stored)
    if failure.HasField("content"):
        return json.loads(failure.content.json_arr) if failure.content.HasField("json_arr") else None
    text = failure.text
    if "TaskFailed" not in error.classes or not text:
        return _from_text(text)
    if "KeyError" in error.classes:
        # The text of a KeyError is the repr of its key, which can be read back only for a string without escapes.
        is_simple = len(text) > 1 and text[0] == text[-1] == "'" and "\\" not in text
        return [text[1:-1]] if is_simple else None
    if "OSError" in error.classes and version.ERRNO_ARGUMENTS.is_in(meter.language) and (match := _ERRNO.match(text)):
        return [int(match[1]), _without_file_names(match[2])]
    is_number = not text.strip("0123456789.-")
    # Text that looks like a number, a container or an errno was probably not a single string argument.
    return None if is_number or text[0] + text[-1] in ("()", "[]", "{}") or text.startswith("[Errno ") else [text]


def _without_file_names(text: str) -> str:
    """The text of an OSError ends with the `repr` of its file names, which are not among its `args`."""
    found = _FILE_NAME.search(text) if text.endswith(("'", '"')) else None
    return text if found is None else text[: found.start()]


def arguments_of(meter: Meter, error: Error) -> list[Value]:
    arguments = known_arguments(meter, error)
    if arguments is None:
        raise unsupported(f"reading the args of a {error.classes[0]} of which only the text has arrived")
    return arguments
