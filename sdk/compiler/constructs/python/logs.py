"""Calls of `logging`, structlog and loguru. Each writes a line to the run's history: the message, then its fields.

The SDK imports neither library. It knows their loggers by the names of their classes.
"""

import ast
import inspect
import logging
import sys
import traceback
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import PurePath
from typing import Any, cast, get_args

from konik.api.programs import stages, tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.common.arguments import Arguments, arguments_of, bind, keywords_of, saved
from konik.sdk.compiler.constructs.common.refusals import ONLY_LOG_CALLS, refusal_of
from konik.sdk.compiler.constructs.python.operators import Keywords, arguments_with_dicts
from konik.sdk.compiler.translation.envelopes import holds_envelope
from konik.sdk.compiler.translation.operands import NONE, Computed, Known, Operand, is_none, type_of
from konik.sdk.compiler.translation.translator import Translator, expression
from konik.sdk.compiler.translation.uses import Operation
from konik.sdk.compiler.types import BoundLogger, class_of, is_logger
from konik.sdk.language import primitives


@dataclass(eq=False)
class StructlogLogger(BoundLogger):
    """Formats its message with `%`."""


@dataclass(eq=False)
class LoguruLogger(BoundLogger):
    """Formats its message with `str.format`."""


_CLASSES: dict[tuple[str, str], type[BoundLogger]] = {
    ("structlog", "BoundLoggerBase"): StructlogLogger,
    ("structlog", "BoundLoggerLazyProxy"): StructlogLogger,
    ("loguru", "Logger"): LoguruLogger,
}
_LEVELS = {
    "debug": logging.DEBUG,
    "info": logging.INFO,
    "warning": logging.WARNING,
    "warn": logging.WARNING,
    "error": logging.ERROR,
    "exception": logging.ERROR,
    "critical": logging.CRITICAL,
    "fatal": logging.CRITICAL,
}
_LIBRARY_LEVELS: dict[type[BoundLogger], dict[str, int]] = {
    StructlogLogger: _LEVELS | {"msg": logging.INFO},
    LoguruLogger: _LEVELS | {"trace": logging.DEBUG, "success": logging.INFO},
}
_FOR_STACKS = ("stack_info", "stacklevel", "depth")
"""A run has no stack, and its history names the line of each call."""


def _name_of(defined: object) -> tuple[str, str]:
    return str(getattr(defined, "__module__", "")).partition(".")[0], getattr(defined, "__name__", "")


# logging


def is_standard(called: Any) -> bool:
    """Whether this is a function of `logging` that writes a line, or such a method of a logger."""
    name = getattr(called, "__name__", "")
    is_method = isinstance(getattr(called, "__self__", None), logging.Logger | logging.LoggerAdapter)
    return (is_method or called is getattr(logging, name, None)) and name in (*_LEVELS, "log")


def call_standard(name: str, node: ast.Call, to: Translator) -> Operand:
    _mark_texts(node, to)
    arguments = arguments_of(node, to)
    if name == "log" and arguments.positional and isinstance(arguments.positional[0], Computed):
        _write_at_computed_level(saved(arguments, to), node, to)
    else:
        _write_standard(name, arguments, node, to)
    return NONE


def _write_at_computed_level(arguments: Arguments, node: ast.Call, to: Translator) -> None:
    """A line's level is a constant, so the call is compiled for each level. Another number counts as the next lower."""
    given, *rest = arguments.positional
    chosen: ir.Block = []
    for level in sorted(set(_LEVELS.values())):
        with to.collecting(is_conditional=True) as block:
            _write_standard("log", Arguments([Known(level), *rest], arguments.keywords), node, to)
        is_reached = tree.Compare(">=", to.code(given, node), level)
        chosen = block if level == logging.DEBUG else [ir.If(is_reached, block, chosen)]
    to.emit(*chosen)


def _write_standard(name: str, arguments: Arguments, node: ast.Call, to: Translator) -> None:
    has_fields = name == "exception" or not arguments.keywords.keys().isdisjoint({"extra", "exc_info"})
    unused = [each for keyword, each in arguments.keywords.items() if keyword in _FOR_STACKS]
    if to.has_effects(*unused) or any(map(_looks_up_or_computes, unused)):
        arguments = saved(arguments, to)
    keywords: Keywords = []
    for keyword, operand in arguments.keywords.items():
        if keyword not in ("extra", "exc_info", *_FOR_STACKS):
            raise to.refuse(node, f"logging takes no argument {keyword!r}. Write extra={{{keyword!r}: …}}")
        if keyword == "extra" and isinstance(operand, Computed):
            keywords.append((None, Computed(tree.OrOp([operand.code, tree.DictDisplay([])]), operand.type)))
        elif keyword not in _FOR_STACKS and not is_none(operand):
            keywords.append((None if keyword == "extra" else keyword, operand))
    level = _level(name, _LEVELS, arguments.positional, node, to)
    entries = _entries(_with_exception(name, keywords), node, to) if has_fields else []
    _write(level, arguments.positional, entries, None, node, to)


def _looks_up_or_computes(operand: Operand) -> bool:
    """Whether the operand has a subscript or an operator, which raise for ordinary data."""
    nodes = walker.walk(operand.code) if isinstance(operand, Computed) else ()
    return any(isinstance(node, tree.Item | tree.BinaryOp) for node in nodes)


def print_line(node: ast.Call, to: Translator) -> Operand:
    """`print` writes one line of the level INFO, so `end` and `flush` mean nothing."""
    options = {name: to.constant_at(each) for name, each in keywords_of(node, to).items()}
    separator, file = options.get("sep", NONE), options.get("file", NONE)
    if options.keys() - {"sep", "end", "file", "flush"} or not separator or not file or not all(options.values()):
        raise to.refuse(node, "print() takes only constants for sep, end, file and flush. Write an f-string")
    if not any(file.value is each for each in (None, sys.stdout, sys.stderr)):
        raise to.refuse(node, "print() can write only to the run's history. Write the file in a @task")
    _mark_texts(node, to)
    listed, item = expression(ast.copy_location(ast.Tuple(node.args, ast.Load()), node), to), to.local()
    to.use(Operation.TEXT, node, *(get_args(type_of(listed)) or [None]), is_logged=True)
    values = _printable(to.code(listed, node), to)
    texts = tree.Comprehension("list", ir.call("str", item), [tree.ForClause(to.bind(item, values), values, [])])
    to.emit(tree.WriteLog(logging.INFO, ir.method(" " if is_none(separator) else str(separator.value), "join", texts)))
    return NONE


def stage(node: ast.Call, to: Translator) -> Operand:
    text = bind(inspect.signature(primitives.stage), arguments_of(node, to), node, to)["text"]
    to.check_type(text, str, node, "the stage")
    code = to.code(text, node)
    to.show(code, None, node, "the stage")
    to.emit(tree.WriteLog(stages.LEVEL, code))
    return NONE


# structlog and loguru


def library_of(owner: Operand) -> type[BoundLogger] | None:
    """The class by which a run holds this logger. None for any other value."""
    if isinstance(owner, Computed):
        return class_of(owner.type) if is_logger(owner.type) else None
    return next(filter(None, (_CLASSES.get(_name_of(each)) for each in type(owner.value).__mro__)), None)


def is_get_logger(called: object) -> bool:
    return inspect.isfunction(called) and _name_of(called) == ("structlog", "get_logger")


def get_logger(node: ast.Call, to: Translator) -> Operand:
    names, keywords = arguments_with_dicts(node, to)
    for each in names:
        to.discard(each)
    return _logger(StructlogLogger, _entries(keywords, node, to), node, to)


def call_method(library: type[BoundLogger], logger: Operand, name: str, node: ast.Call, to: Translator) -> Operand:
    levels, spelled = _LIBRARY_LEVELS[library], ast.unparse(node.func)
    is_async = library is StructlogLogger and name.startswith("a")
    name = name[1:] if is_async else name
    if name not in (*levels, "log", "bind", *(("new", "unbind") if library is StructlogLogger else ("opt",))):
        raise to.refuse(node, f"{spelled}() {ONLY_LOG_CALLS}")
    if is_async != (node is to.context.awaited):
        advice = f"is async. Write `await {spelled}(…)`" if is_async else "is not async. Call it without `await`"
        raise to.refuse(node, f"{spelled} {advice}")
    _mark_texts(node, to)
    (logger, *positional), keywords = arguments_with_dicts(node, to, logger)
    bound = _bound_fields(library, logger, node, to)
    if name == "unbind":
        return _without(bound, positional, node, to)
    if name in ("bind", "new", "opt"):
        if positional:
            raise to.refuse(node, f"{spelled}() takes keywords. Write {spelled}(name=value)")
        added = _entries(_options(keywords, node, to) if name == "opt" else keywords, node, to)
        return _logger(library, added if name == "new" else bound + added, node, to)
    level, braces = _level(name, levels, positional, node, to), None
    if library is LoguruLogger:
        braces = [each for each, _ in keywords if each and each != "exc_info"]
    elif not positional:
        positional = [operand for each, operand in keywords if each == "event"]
        keywords = [each for each in keywords if each[0] != "event"]
    _write(level, positional, bound + _entries(_with_exception(name, keywords), node, to), braces, node, to)
    return NONE


def as_value(operand: Operand, node: ast.AST, to: Translator) -> Operand:
    """Makes a logger of the module a value of the run, so that its variable can be assigned in a branch."""
    if isinstance(operand, Known) and (library := library_of(operand)):
        return _logger(library, _bound_fields(library, operand, node, to), node, to)
    return operand


def _logger(library: type[BoundLogger], entries: list[tree.Pair], node: ast.AST, to: Translator) -> Computed:
    return Computed(tree.New(to.class_id(library, node), {"fields": tree.DictDisplay(entries)}), library)


def _bound_fields(library: type[BoundLogger], logger: Operand, node: ast.AST, to: Translator) -> list[tree.Pair]:
    if isinstance(logger, Computed):
        return [_unpacked(tree.Attribute(logger.code, "fields"))]
    own: Any = logger.value
    # loguru has no public way to read what `bind` was given.
    fields = sys.modules["structlog"].get_context(own) if library is StructlogLogger else own._options[-1]
    return _entries([(None, Known(dict(fields)))], node, to)


def _without(entries: list[tree.Pair], names: list[Operand], node: ast.Call, to: Translator) -> Computed:
    fields = to.local()
    removals = (ir.method(fields, "pop", to.code(each, node)) for each in names)
    remaining = ir.last_of(to.let(fields, tree.DictDisplay(entries)), *removals, fields)
    return _logger(StructlogLogger, [_unpacked(remaining)], node, to)


def _options(keywords: Keywords, node: ast.Call, to: Translator) -> Keywords:
    """The fields that loguru's `opt` adds."""
    if any(name not in ("exception", *_FOR_STACKS) for name, _ in keywords):
        raise to.refuse(node, "a workflow supports opt(exception=…) and opt(depth=…). Remove the other options")
    return [("exc_info", operand) for name, operand in keywords if name == "exception"]


# Fields


def _with_exception(method: str, keywords: Keywords) -> Keywords:
    is_implied = method == "exception" and all(name != "exc_info" for name, _ in keywords)
    return [*keywords, ("exc_info", Known(True))] if is_implied else keywords


def _entries(keywords: Keywords, node: ast.AST, to: Translator) -> list[tree.Pair]:
    """The fields, as the entries of a dict."""
    entries: list[tree.Pair] = []
    for name, operand in keywords:
        if name == "exc_info":
            entries += _exception(operand, node, to)
        elif name is not None:
            entries.append(tree.Pair(name, _field(operand, node, to)))
        elif isinstance(operand, Known) and isinstance(operand.value, Mapping):
            items = cast("Mapping[object, object]", operand.value).items()
            entries += (tree.Pair(str(key), _field(Known(value), node, to)) for key, value in items)
        else:
            entries.append(_unpacked(_field(operand, node, to)))
    return entries


def _unpacked(fields: tree.Expression) -> tree.Pair:
    return tree.Pair(tree.Star(fields), None)


def _field(operand: Operand, node: ast.AST, to: Translator) -> tree.Expression:
    if isinstance(operand, Known) and isinstance(operand.value, PurePath):
        return str(operand.value)
    if to.is_static(operand):
        # The text of most other objects has an address, which would make each compilation a new version.
        return f"<{type(operand.value).__name__}>"
    if not holds_envelope(type_of(operand)):
        to.use(Operation.TEXT, node, type_of(operand), is_logged=True)
    return cast(tree.Expression, _printable(to.code(operand, node), to))


def _printable(code: Any, to: Translator) -> Any:
    """Replaces a printed class by `<class 'Name'>`. A run does not know its module, so only a log line can show it."""
    if not any(map(ir.is_class, walker.walk(code))):
        return code
    if ir.is_class(code):
        return tree.FString(["<class '", tree.FormatField(tree.Attribute(code, "__name__")), "'>"])
    match code:
        case tree.FString() | tree.FormatField() | tree.BinaryOp() | tree.Display() | tree.DictDisplay() | tree.Pair():
            return code.with_parts(_printable(code.parts(), to))
        case tree.OrOp() | tree.BuiltInCall("str" | "repr") | tree.MethodCall(str(), "format"):
            return code.with_parts(_printable(code.parts(), to))
        case [*parts]:
            return [_printable(each, to) for each in parts]
        case _:
            return code


def _exception(given: Operand, node: ast.AST, to: Translator) -> list[tree.Pair]:
    """`exc_info` is an exception, or says whether to log that of the enclosing `except` clause."""
    handled = [] if to.context.handled is None else [tree.Pair("exception", to.context.handled)]
    if isinstance(given, Known):
        return handled if to.is_true(given, node) else []
    value = to.local()
    is_exception = tree.IsInstance(to.let(value, given.code), ["exception:BaseException"])
    otherwise = tree.Choose(value, tree.DictDisplay(handled), tree.DictDisplay([]))
    return [_unpacked(tree.Choose(is_exception, tree.DictDisplay([tree.Pair("exception", value)]), otherwise))]


# Tracebacks


def _mark_texts(call: ast.Call, to: Translator) -> None:
    """Records the expressions whose values can reach nothing but the line of this log call."""
    pending: list[ast.AST] = [*call.args, *call.keywords]
    for node in pending:
        to.logged.add(node)
        match node:
            case ast.keyword() | ast.JoinedStr() | ast.FormattedValue() | ast.BinOp() | ast.Tuple() | ast.Dict():
                pending += ast.iter_child_nodes(node)
            case ast.Call(func=ast.Attribute(value=ast.Constant(), attr="format")):
                pending += [*node.args, *node.keywords]
            case _:
                pass


def format_exc(node: ast.Call, to: Translator) -> Operand:
    """A run has only the last line of a traceback. That is no wrong result as long as only a log line gets it."""
    if node not in to.logged or to.context.handled is None:
        raise to.refuse(node, refusal_of(traceback.format_exc, ast.unparse(node.func)))
    return _last_line(to.context.handled, to)


def print_exc(node: ast.Call, to: Translator) -> Operand:
    if to.context.handled is None or node.args or node.keywords:
        raise to.refuse(node, refusal_of(traceback.print_exc, ast.unparse(node.func)))
    _write(logging.ERROR, [_last_line(to.context.handled, to)], [], None, node, to)
    return NONE


def exc_info(node: ast.Call, to: Translator) -> Operand:
    """`exc_info=sys.exc_info()` means the same as `exc_info=True`."""
    if not any(isinstance(part, ast.keyword) and (part.arg, part.value) == ("exc_info", node) for part in to.logged):
        raise to.refuse(node, refusal_of(sys.exc_info, ast.unparse(node.func)))
    return Known(True)


def _last_line(error: ir.Variable, to: Translator) -> Operand:
    """The text is saved, because the mask of a caught exception shows only in the variables that it is assigned to."""
    name = tree.Attribute(ir.call("type", error), "__name__")
    return to.save(Computed(tree.FString([tree.FormatField(name), ": ", tree.FormatField(error)]), str))


# Lines


def _level(method: str, levels: Mapping[str, int], positional: list[Operand], node: ast.Call, to: Translator) -> int:
    """For `log`, it removes the level from the arguments."""
    if method != "log":
        return levels[method]
    match positional.pop(0) if positional else None:
        case Known(int(level)):
            return level
        case Known(str(name)) if name.lower() in levels:
            return levels[name.lower()]
        case _:
            raise to.refuse(node, "the level must be a constant. Choose between the calls with `if`")


def _write(
    level: int,
    positional: list[Operand],
    entries: list[tree.Pair],
    braces: list[str] | None,
    node: ast.Call,
    to: Translator,
) -> None:
    """`braces` has the fields that `str.format` gets, and is None for a message with `%`."""
    if not positional:
        raise to.refuse(node, f"a log call needs a message. Write {ast.unparse(node.func)}('…')")
    message, *values = (_printable(to.code(each, node), to) for each in positional)
    if level < logging.INFO and not to.debug_logs:
        to.module.dropped_logs.add(to.context.scope.source.place(node))
        # Python evaluates the arguments of a disabled call too.
        for code in (message, *values, *([tree.DictDisplay(entries)] if entries else [])):
            if not ir.is_literal(code):
                to.emit(tree.Do(code))
        return
    to.use(Operation.TEXT, node, *map(type_of, positional), is_logged=True)
    if not values and not entries:
        to.emit(tree.WriteLog(level, ir.call("str", message)))
        return
    parts = to.temporary()
    to.assign(
        parts, tree.TupleDisplay([ir.call("str", message), *values, *([tree.DictDisplay(entries)] if entries else [])])
    )
    template, fields = tree.Item(parts, 0), tree.Item(parts, -1)
    rest: tree.Expression = tree.Item(parts, tree.SliceIndex(1, -1 if entries else None, None))
    texts: list[tree.Expression] = [template]
    if braces is not None and (values or braces):
        named = {name: tree.Item(fields, name) for name in braces}
        texts.insert(0, tree.MethodCall(template, "format", [tree.Star(rest)], named))
    elif values:
        if len(values) == 1:  # a single dict fills `%(name)s`
            only = tree.Item(parts, 1)
            rest = tree.Choose(tree.AndOp([tree.IsInstance(only, ["dict"]), only]), only, rest)
        texts.insert(0, tree.BinaryOp("%", template, rest))
    if entries:
        listed = _listed(fields, to)
        texts = [tree.BinaryOp("%", "%s%s", tree.TupleDisplay([each, listed])) for each in texts]
    unformatted = ir.Handler(["Exception"], None, [tree.WriteLog(level, texts[-1])])
    # As in `logging`, a message that does not fit its arguments does not fail the caller.
    to.emit(ir.Try([tree.WriteLog(level, texts[0])], [unformatted]))


_LISTER = "%log fields"


def _listed(fields: tree.Expression, to: Translator) -> tree.Expression:
    """The text ` name=value` for each field. A value that a run cannot print, such as a sealed one, shows as `…`."""
    given, text, name = (ir.Variable(each, None) for each in ("fields", "text", "name"))

    def add(value: str | tree.FormatField) -> tree.Assign:
        return tree.Assign(text, tree.FString([tree.FormatField(text), " ", tree.FormatField(name), "=", value]))

    unprintable = ir.Handler(["Exception", "Unsupported"], None, [add("…")])
    attempt = ir.Try([add(tree.FormatField(tree.Item(given, name), "r"))], [unprintable])
    body: ir.Block = [tree.Assign(text, ""), ir.For(name, given, to.local(), [attempt]), tree.Return(text)]
    to.module.functions[_LISTER] = tree.FunctionDefinition(["fields"], body)
    return tree.FunctionCall(_LISTER, [], {"fields": fields})
