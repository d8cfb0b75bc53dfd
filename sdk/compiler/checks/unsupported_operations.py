"""Refuses the operations that raise `Unsupported` whenever a run gets to them.

Where the types leave that open, or no code is known to call a method, the run decides.
"""

import enum
import itertools
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from datetime import date, datetime, time
from decimal import Decimal
from functools import partial
from string import Formatter

from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.bindings import Binding, BoundValues
from konik.sdk.compiler.checks.closed_values import ClosedValues
from konik.sdk.compiler.checks.sent_values import Values
from konik.sdk.compiler.translation.masking import Refuse
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.types import class_of, is_exception_class
from konik.sdk.errors import WorkflowSyntaxError
from konik.sdk.values.records import is_record, library_of, record_of

_MOVE = "Move this into a @task"
_DIRECTIVE = re.compile(r"%[-:_^#0EO]?.?", re.DOTALL)
_WRITTEN_TIME = re.compile(r"%[%aAbBcdDefFGhHIjklmMpPrRSTuUVwWxXyYzZ]|%-[dHIjmMS]|%:z")
_PARSED_TIME = re.compile(r"%[%aAbBcdDefFGHIjklmMpPrRSTuUVwWxXyYzZ]")
_LOCAL_NUMBER = re.compile(r"(.?[<>=^])?[-+ #\d.]*n")
_GROUPED_FRACTION = re.compile(r"(.?[<>=^])?[-+ z#\d,_]*\.\d*[,_].?")
_PERCENT_FIELD = re.compile(r"%(?:\([^)]*\))?[-+ #\d.*]*(.)")
_ITERATING = frozenset("dict enumerate frozenset iter list set sorted tuple".split())
_CODEC = re.compile(r"utf8|(us)?ascii|latin1|iso88591|strict|ignore|replace")


def check(to: Translator) -> None:
    values = BoundValues(to)
    closed = ClosedValues(values, to)
    for use in to.uses[: to.own_uses]:
        for problem in closed.problems_inside(use):
            raise use.source.error(use.node, problem)
    source = to.context.scope.source
    at_heading = partial(source.error, source.tree)
    pending: list[tuple[tree.Block, Mapping[str, Binding], Refuse]] = [(x.body, {}, at_heading) for x in to.threads]
    reached = set[tuple[str, str]]()
    for body, parameters, refuse in pending:
        for node in values.walk(body, parameters):
            refuse = partial(_error_at, node) if isinstance(node, ir.Place) else refuse
            for variant in (node, *_with_strings(node, values)):
                for problem in (*_unsupported(variant, values, to), *_of_models(variant, values, to)):
                    raise _nearest_refusal(node, refuse, to)(problem)
            for problem in closed.problems(node):
                raise _nearest_refusal(node, refuse, to)(problem)
            if (function := to.module.functions.get(id := values.called_by(node))) is not None:
                given = values.of_call(node, function)
                pending += [] if (id, repr(given)) in reached else [(function.body, given, refuse)]
                reached.add((id, repr(given)))


def _with_strings(node: tree.Node, values: BoundValues) -> Iterator[tree.Node]:
    """Yields copies of an operation that have a string literal in place of an operand which gives that string."""
    if not isinstance(node, tree.BuiltInCall | tree.MethodCall | tree.BinaryOp | tree.FormatField):
        return
    for operand in walker.children(node):
        for text in values.strings_of(operand):
            yield node.with_parts([_replaced(part, operand, text) for part in node.parts()])


def _replaced(part: object, operand: tree.Node, text: str) -> object:
    """Unlike `walker.rewrite`, this keeps the other operands, whose types are recorded under their `id`."""
    if isinstance(part, list | tuple):
        return [_replaced(item, operand, text) for item in part]
    if isinstance(part, dict):
        return {name: _replaced(item, operand, text) for name, item in part.items()}
    return text if part is operand else part


def _nearest_refusal(node: tree.Node, otherwise: Refuse, to: Translator) -> Refuse:
    """The functions of the module have no places, so the line is that of the expression, or of a part of it."""
    return next((to.sites[id(each)][2] for each in walker.walk(node) if id(each) in to.sites), otherwise)


def _error_at(place: ir.Place, message: str) -> WorkflowSyntaxError:
    return WorkflowSyntaxError(message, (place.file, place.line, 1, place.text, place.line, len(place.text) + 1))


def _unsupported(node: tree.Node, values: Values, to: Translator) -> Iterator[str]:
    for field in _format_fields(node):
        yield from _unsupported(field, values, to)
    match node:
        case ir.Step():
            yield from _not_data("send", [each.code for each in node.arguments], values)
        case tree.Assign(target, value) if target is to.context.calls[0].result:
            yield from _not_data("send", [value], values)
        case tree.FormatField(value, None, str(text)) if class_of(values.type_of(value)) in (date, datetime, time):
            yield from _unsupported(tree.MethodCall(value, "strftime", [text]), values, to)
        case tree.FormatField(_, _, str(text)) if _LOCAL_NUMBER.fullmatch(text):
            yield "a run has no locale for the format `n`. Write `,` or `d`"
        case tree.FormatField(_, _, str(text)) if _GROUPED_FRACTION.fullmatch(text):
            yield f"a run cannot group the digits of a fraction. {_MOVE}"
        case tree.BinaryOp("^", left, right) if _is_counter(left, values) and _is_counter(right, values):
            yield "a run has no `^` for counters. Write (a - b) | (b - a)"
        case tree.Compare("<" | "<=" | ">" | ">=", left, right) if _is_counter(left, values) and _is_counter(
            right, values
        ):
            yield "a run cannot order counters. Write `not a - b` for a <= b"
        case tree.Compare("in" | "not in", item, tree.ClassObject(id)) if values.type_of(item) is int:
            if any(issubclass(kind, enum.Flag) for kind, own in to.module.class_ids.items() if own == id):
                yield f"a run cannot look for a number in a flag class. {_MOVE}"
        case tree.BuiltInCall("decimal.Decimal", [tree.TupleDisplay()]):
            yield "a run cannot make a Decimal from a tuple. Pass a string, such as f'{digits}E{exponent}'"
        case tree.BuiltInCall("pow", [base, _, modulus]) if values.type_of(base) is Decimal and modulus is not None:
            yield "a run has no pow() with a modulus for a Decimal. Write int(…) around it"
        case tree.BinaryOp("%", str(text)) if "c" in _PERCENT_FIELD.findall(text):
            yield "a run has no format %c. Write %s with chr(…)"
        case tree.BuiltInCall("bytes" | "str", [_, str(), *_] as given, named):
            yield from _of_codecs([*given[1:], *named.values()])
        case tree.BuiltInCall("bytes.fromhex", [value]) if (
            isinstance(value, tree.Bytes) or values.type_of(value) is bytes
        ):
            yield "in a run, fromhex() takes only a string. Write .decode() after its argument"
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
        case tree.MethodCall(_, "strftime", [str(text)]) | tree.MethodCall(_, "strftime", [], {"format": str(text)}):
            yield from _of_directives("write", text, _WRITTEN_TIME)
        case tree.BuiltInCall("datetime.datetime.strptime", [_, str(text)]):
            yield from _of_directives("parse", text, _PARSED_TIME)
            if "%d" in (fields := re.findall("%.", text)) and "%y" not in map(str.lower, fields):
                yield f"Python parses no day without a year. Add a year to the string, and %Y to {text!r}"
        case tree.BuiltInCall("datetime.datetime.fromtimestamp", [_] | [_, None], named) if named in ({}, {"tz": None}):
            yield "a run has no local time zone. Write fromtimestamp(…, UTC)"
        case tree.MethodCall(value, "timestamp" | "astimezone" as name):
            if any(map(ir.is_naive_datetime, values.origins(value, None, set()))):
                yield f"a run has no local time zone for a naive datetime. Write .replace(tzinfo=UTC) before .{name}()"
        case tree.MethodCall(value, "encode" | "decode", given, named) if values.type_of(value) in (str, bytes):
            yield from _of_codecs([*given, *named.values()])
        case _:
            pass


def _format_fields(node: tree.Node) -> Iterator[tree.FormatField]:
    """Yields the fields that an f-string would have in place of `format(…)` or `"…".format(…)`."""
    match node:
        case tree.BuiltInCall("format", [value, str(text)]):
            yield tree.FormatField(value, None, text)
        case tree.MethodCall(str(template), "format", given, named) if not walker.contains(given, tree.Star):
            numbers = itertools.count()
            arguments = {str(number): value for number, value in enumerate(given)} | dict(named)
            with suppress(ValueError):  # The run raises it, as Python does.
                for _, name, spec, conversion in Formatter().parse(template):
                    if spec and "{" in spec:
                        return
                    key = str(next(numbers)) if name == "" else name
                    if key in arguments and spec and not conversion:
                        yield tree.FormatField(arguments[key], None, spec)
        case _:
            pass


def _of_directives(action: str, text: str, supported: re.Pattern[str]) -> Iterator[str]:
    for directive in _DIRECTIVE.findall(text):
        if not supported.fullmatch(directive):
            yield f"a run cannot {action} the directive {directive} of the time format {text!r}. {_MOVE}"


def _of_codecs(arguments: list[tree.Expression]) -> Iterator[str]:
    for name in arguments:
        if isinstance(name, str) and not _CODEC.fullmatch(re.sub("[-_]", "", name.lower())):
            yield f"a run cannot encode or decode with {name!r}. {_MOVE}"


def _of_models(node: tree.Node, values: Values, to: Translator) -> Iterator[str]:
    match node:
        case tree.MethodCall(owner, "model_dump" | "model_dump_json", _, named) if not values.called_by(node):
            if model := _model_of(owner, values):
                yield from _of_dump(model, named, to)
        case tree.BuiltInCall(name, [value]) if name in _ITERATING:
            yield from _of_iteration(_model_of(value, values))
        case ir.For(_, value) | tree.ForClause(_, value) | tree.Star(value):
            yield from _of_iteration(_model_of(value, values))
        case _:
            pass


def _model_of(code: walker.Code, values: Values) -> type | None:
    kind = class_of(values.type_of(code))
    return kind if is_record(kind) and library_of(kind) == "pydantic" else None


def _of_iteration(model: type | None) -> Iterator[str]:
    if model is not None:
        yield f"a run cannot iterate over a {model.__name__}. Use its fields, or .model_dump().items()"


def _of_dump(model: type, named: Mapping[str, tree.Expression], to: Translator) -> Iterator[str]:
    def entry(kind: type) -> Mapping[str, object]:
        return to.module.classes.get(to.module.class_ids.get(kind, ""), {})

    for kind in walker.closure([model], _required_records):
        if entry(kind).get("dump_hook"):
            yield (
                f"a workflow cannot dump a {kind.__name__}, because it has serialize_by_alias, a serializer, or a "
                "field whose class has subclasses. Use the fields directly, or move this into a @task"
            )
    selections = [named.get("include"), named.get("exclude")]
    if any(isinstance(selection, tree.DictDisplay) for selection in selections):
        yield "a run takes only a set of names for include= and exclude=. Dump the inner model separately"
    if entry(model).get("root") and any(isinstance(selection, tree.Display) for selection in selections):
        yield f"a run cannot dump a part of the root model {model.__name__}. Select from its .root"
    if named.get("mode") == "json" and named.get("exclude_none") is True:
        yield "a run cannot dump with both mode='json' and exclude_none. Leave out the None values in a comprehension"


def _required_records(kind: type) -> list[type]:
    """The classes of the fields that have a record in every instance."""
    return [field.type for field in record_of(kind).fields.values() if is_record(field.type)]


def _is_counter(code: walker.Code, values: Values) -> bool:
    origins = values.origins(code, None, set())
    return any(isinstance(each, tree.BuiltInCall) and each.name == "collections.Counter" for each in origins)


_ITERATORS = frozenset({"map", "filter", "zip", "enumerate", "reversed", "iter"})


def _not_data(action: str, pending: list[walker.Code], values: Values) -> Iterator[str]:
    """Finds the classes, iterators and views among the expressions, also inside their displays."""
    seen = set[tuple[int, str]]()
    for code in (code for each in pending for code in values.origins(each, None, seen)):
        match code:
            case tree.Display() | tree.DictDisplay() | tree.Pair():
                pending += walker.children(code)
            case tree.BuiltInCall(name) if name in _ITERATORS or name.startswith("itertools."):
                yield f"a run cannot {action} an iterator. Write list(…) around it"
            case tree.MethodCall(_, "keys" | "values" | "items") if action == "send":
                if class_of(values.type_of(code.receiver)) is dict:
                    yield "a run cannot send a view of a dict. Write list(…) around it"
            case tree.TableEntry() if action == "send":
                yield "a run cannot send a function. Send its name"
            case _ if ir.is_class(code):
                yield f"a run cannot {action} a class. Use its .__name__"
            case _ if action == "send" and is_exception_class(class_of(values.type_of(code))):
                yield "a run cannot send an exception. Write str(…) around it"
            case _:
                pass
