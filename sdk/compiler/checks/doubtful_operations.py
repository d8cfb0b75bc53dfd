"""Warns of operations that would raise `Unsupported`, or miss a key that has arrived as a string.

They are not refused, because a run may never reach them.
"""

import re
from collections.abc import Iterator
from datetime import date, datetime, time

from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.closed_values import ClosedValues
from konik.sdk.compiler.checks.sent_values import Values
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.types import class_of, is_exception_class

_MOVE = "Move this into a @task"
_WRITTEN_TIME = re.compile(r"(?:[^%]|%[%aAbBdDefFGHIjmMpRSTuUVwWyYzZ]|%-[dHIjmMS])*")
_PARSED_TIME = re.compile(r"(?:[^%]|%[%aAbBdfHImMpSyYz])*")
_CODEC = re.compile(r"utf8|(us)?ascii|latin1|iso88591|strict|ignore|replace")


def check(to: Translator) -> None:
    values, source = Values(to), to.context.scope.source
    closed = ClosedValues(values, to)
    for use in to.uses:
        for problem in closed.problems_inside(use):
            to.warn(use.node, problem, use.source)
    for name, body in [*(("", x.body) for x in to.threads), *((x, y.body) for x, y in to.module.functions.items())]:
        place = ir.Place(source.file, source.tree.lineno, "")  # The functions of the module have no places.
        for node in walker.walk(body):
            place = node if isinstance(node, ir.Place) else place
            for problem in (*_unsupported(node, values, to), *closed.problems(node)):
                to.warnings.add((place.file, place.line, f"in {name}, {problem}" if name else problem))


def _unsupported(node: tree.Node, values: Values, to: Translator) -> Iterator[str]:
    match node:
        case ir.Step():
            yield from _not_data("send", [each.code for each in node.arguments], values)
        case tree.Assign(target, value) if target is to.context.calls[0].result:
            yield from _not_data("send", [value], values)
        case tree.FormatField(value, conversion, tree.FString([str(text)])):
            yield from _unsupported(tree.FormatField(value, conversion, text), values, to)
        case tree.FormatField(value, None, str(text)) if class_of(values.type_of(value)) in (date, datetime, time):
            yield from _unsupported(tree.MethodCall(value, "strftime", [text]), values, to)
        case tree.FormatField(_, _, str(text)) if text.endswith("n"):
            yield "a run has no locale for the format `n`. Write `,` or `d`"
        case tree.BinaryOp("%", tree.Bytes()):
            yield "a run cannot format bytes with %. Format a string, and encode it"
        case tree.FormatField(value) | tree.BinaryOp("%", str(), value) | tree.BinaryOp("%", tree.Item(value, 0)):
            yield from _not_data("print", [value], values)
        case tree.BuiltInCall("str" | "repr" | "format", given, named) | tree.MethodCall(str(), "format", given, named):
            yield from _not_data("print", [*given, *named.values()], values)
        case tree.NewException(id, given):
            yield from _not_data("print", [*given], values)
            if len(given) > 1 and "OSError" in to.module.classes[id]["mro"]:
                yield "a run cannot make an OSError with an error number. Pass only a message"
        case tree.MethodCall(_, "strftime", [str(text)]) if not _WRITTEN_TIME.fullmatch(text):
            yield f"a run cannot write the time format {text!r}. {_MOVE}"
        case tree.BuiltInCall("datetime.datetime.strptime", [_, str(text)]) if not _PARSED_TIME.fullmatch(text):
            yield f"a run cannot parse the time format {text!r}. {_MOVE}"
        case tree.BuiltInCall("datetime.datetime.fromtimestamp", [_], named) if not named:
            yield "a run has no local time zone. Write fromtimestamp(…, UTC)"
        case tree.MethodCall(value, "timestamp" | "astimezone" as name):
            if any(map(_is_naive, values.origins(value, None, set()))):
                yield f"a run has no local time zone for a naive datetime. Write .replace(tzinfo=UTC) before .{name}()"
        case tree.MethodCall(value, "encode" | "decode", given, named) if values.type_of(value) in (str, bytes):
            for each in (*given, *named.values()):
                if isinstance(each, str) and not _CODEC.fullmatch(re.sub("[-_]", "", each.lower())):
                    yield f"a run cannot encode or decode with {each!r}. {_MOVE}"
        case _:
            pass


def _is_naive(code: walker.Code) -> bool:
    match code:
        case tree.BuiltInCall("datetime.datetime", given, named) if not any(isinstance(x, tree.Star) for x in given):
            return all(zone is None for zone in (*given[7:], named.get("tzinfo")))
        case tree.BuiltInCall("datetime.datetime.strptime", [_, str(text)]):
            return "%z" not in text
        case _:
            return isinstance(code, tree.MethodCall) and (code.name, code.keywords) == ("replace", {"tzinfo": None})


def _not_data(action: str, pending: list[walker.Code], values: Values) -> Iterator[str]:
    """Finds the classes, iterators and views among the expressions, also inside their displays."""
    seen = set[tuple[int, str]]()
    for code in (code for each in pending for code in values.origins(each, None, seen)):
        match code:
            case tree.Display() | tree.DictDisplay() | tree.Pair():
                pending += walker.children(code)
            case tree.BuiltInCall("map" | "filter" | "zip" | "enumerate" | "reversed" | "iter" | "itertools.repeat"):
                yield f"a run cannot {action} an iterator. Write list(…) around it"
            case tree.MethodCall(_, "keys" | "values" | "items") if action == "send":
                if class_of(values.type_of(code.receiver)) is dict:
                    yield "a run cannot send a view of a dict. Write list(…) around it"
            case _ if ir.is_class(code):
                yield f"a run cannot {action} a class. Use its .__name__"
            case _ if action == "send" and is_exception_class(class_of(values.type_of(code))):
                yield "a run cannot send an exception. Write str(…) around it"
            case _:
                pass
