"""Translates Python to programs one to one, so that these tests do not depend on the compiler.

A name that starts with an underscore or is bound by a lambda or comprehension is local. Others belong to the thread.
"""

import ast

from tests.unit.statemachine.programs.samples import CLASSES, FUNCTIONS

SYMBOLS = dict(
    zip(
        "Add Sub Mult Div FloorDiv Mod Pow LShift RShift BitAnd BitOr BitXor USub UAdd Invert Not "
        "Eq NotEq Lt LtE Gt GtE In Is NotIn IsNot".split(),
        [*"+ - * / // % ** << >> & | ^ - + ~ not == != < <= > >= in is".split(), "not in", "is not"],
        strict=True,
    )
)
KINDS = {ast.ListComp: "list", ast.SetComp: "set", ast.DictComp: "dict", ast.GeneratorExp: "generator"}


def lower(source):
    return block(ast.parse(source).body)


def block(nodes):
    return [statement(node) for node in nodes if not isinstance(node, ast.Pass)]


def symbol(operator):
    return SYMBOLS[type(operator).__name__]


def statement(node):
    match node:
        case ast.Assign([target], value):
            return ["assign", expression(target), expression(value)]
        case ast.AugAssign(target, operator, value):
            return ["assign", expression(target), ["inplace", symbol(operator), expression(target), expression(value)]]
        case ast.Expr(value):
            return ["do", expression(value)]
        case ast.Delete([target]):
            return ["delete", expression(target)]
        case ast.If(test, body, orelse) | ast.While(test, body, orelse):
            return [type(node).__name__.lower(), expression(test), block(body), block(orelse)]
        case ast.For(target, iterable, body, orelse):
            return ["for", expression(target), expression(iterable), block(body), block(orelse)]
        case ast.Break() | ast.Continue():
            return [type(node).__name__.lower()]
        case ast.Return(value):
            return ["return", expression(value)]
        case ast.Raise(error, cause):
            return ["raise", *(expression(each) for each in (error, cause) if each)]
        case ast.Try(body, handlers, orelse, finalbody):
            clauses = [[names(each.type), each.name and ["var", each.name], block(each.body)] for each in handlers]
            return ["try", block(body), clauses, block(orelse), block(finalbody)]
    raise NotImplementedError(ast.unparse(node))


def names(node):
    return [] if node is None else [ast.unparse(each) for each in getattr(node, "elts", [node])]


def expression(node, bound=frozenset()):
    def of(child):
        return expression(child, bound)

    match node:
        case None:
            return None
        case ast.Constant(bytes(value)):
            return ["bytes", value.hex()]
        case ast.Constant(value):
            return value
        case ast.Name(name) if name in CLASSES:
            return ["class", name]
        case ast.Name(name):
            return ["local" if name in bound or name.startswith("_") else "var", name]
        case ast.List(items, ast.Store()) | ast.Tuple(items, ast.Store()):
            return ["unpack", *map(of, items)]
        case ast.List(items) | ast.Tuple(items) | ast.Set(items):
            return [type(node).__name__.lower(), *map(of, items)]
        case ast.Starred(value):
            return ["star", of(value)]
        case ast.Dict(keys, values):
            return [
                "dict",
                *([of(k), of(v)] if k else [["star", of(v)], None] for k, v in zip(keys, values, strict=True)),
            ]
        case ast.NamedExpr(target, value):
            return ["let", of(target), of(value)]
        case ast.BinOp(left, operator, right):
            return ["binary", symbol(operator), of(left), of(right)]
        case ast.UnaryOp(operator, operand):
            return ["unary", symbol(operator), of(operand)]
        case ast.Compare(left, [operator], [right]):
            return ["compare", symbol(operator), of(left), of(right)]
        case ast.BoolOp(operator, values):
            return [type(operator).__name__.lower(), *map(of, values)]
        case ast.IfExp(test, body, orelse):
            return ["choose", of(test), of(body), of(orelse)]
        case ast.Subscript(value, index):
            return ["item", of(value), of(index)]
        case ast.Slice(start, stop, step):
            return ["slice", of(start), of(stop), of(step)]
        case ast.Attribute(ast.Name(owner), name) if name in CLASSES.get(owner, {}).get("members", ()):
            return ["member", owner, name]
        case ast.Attribute() if ast.unparse(node) == "datetime.UTC":
            return ["call", "datetime.timezone", [["call", "datetime.timedelta", [], {}]], {}]
        case ast.Attribute(value, name):
            return ["attribute", of(value), name]
        case ast.Lambda(arguments, body):
            parameters = [each.arg for each in arguments.args]
            return ["lambda", parameters, expression(body, bound | set(parameters))]
        case ast.JoinedStr(parts):
            return ["fstring", *map(of, parts)]
        case ast.FormattedValue(value, conversion, specification):
            return ["field", of(value), None if conversion < 0 else chr(conversion), of(specification)]
        case ast.Call():
            return call(node, of)
    return comprehension(node, bound)


def call(node, of):
    name = ast.unparse(node.func)
    if name == "isinstance":
        return ["isinstance", of(node.args[0]), names(node.args[1])]
    arguments, keywords = list(map(of, node.args)), {each.arg: of(each.value) for each in node.keywords}
    match CLASSES.get(name):
        case {"kind": "record", "fields": fields}:
            return ["new", name, dict(zip([field["name"] for field in fields], arguments, strict=False)) | keywords]
        case {"kind": "enum"}:
            return ["lookup", name, *arguments]
        case {"kind": "exception"}:
            return ["exception", name, arguments]
    if name in FUNCTIONS:
        return ["call", name, arguments, keywords]
    if isinstance(node.func, ast.Name):
        return ["function", name, arguments, keywords]
    return ["method", of(node.func.value), node.func.attr, arguments, keywords]


def comprehension(node, bound):
    targets = [each for clause in node.generators for each in ast.walk(clause.target) if isinstance(each, ast.Name)]
    bound = bound | {target.id for target in targets}

    def of(child):
        return expression(child, bound)

    element = [of(node.key), of(node.value)] if isinstance(node, ast.DictComp) else of(node.elt)
    clauses = [[of(clause.target), of(clause.iter), list(map(of, clause.ifs))] for clause in node.generators]
    return ["comprehension", KINDS[type(node)], element, clauses]
