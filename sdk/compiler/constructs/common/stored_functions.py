"""Functions in variables, lists and the attributes of plain classes.

A run holds such a function as a name (`tables.py`). The type of its place lists every function that the code has put
there so far, and a call chooses among those.
"""

import ast
import inspect
from contextlib import suppress
from types import FunctionType

from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs.common import tables
from konik.sdk.compiler.source import bindings_of, body_of, parameters_of, source_of
from konik.sdk.compiler.translation.operands import BoundMethod, Computed, Known, Operand, Scope, type_of
from konik.sdk.compiler.translation.translator import NeedsVariable, Translator, expression
from konik.sdk.compiler.types import Annotation, class_of, common, element_of, functions_in, generic
from konik.sdk.errors import WorkflowError
from konik.sdk.values.records import is_record

ADDERS = frozenset({"append", "extend", "insert", "update"})
"""The methods that put functions into a list or a dict."""


def bound_method(owner: Operand, node: ast.Attribute, to: Translator) -> Known | None:
    """Returns `self.ship` as a function. None unless that is a method, and the variable keeps its object."""
    kind = class_of(type_of(owner))
    if not isinstance(owner, Computed) or not (kind in to.module.plain_classes or is_record(kind)):
        return None
    if not isinstance(node.value, ast.Name) or not inspect.isfunction(inspect.getattr_static(kind, node.attr, None)):
        return None
    scope = to.context.scope.owner_of(node.value.id)
    if scope is None or scope.names.get(node.value.id) is not owner.code or not _keeps_object(node.value.id, scope):
        return None
    return Known(BoundMethod(node.value, node.attr, inspect.getattr_static(kind, node.attr), scope))


def _keeps_object(name: str, scope: Scope) -> bool:
    """Whether the name gets only one value during a call of its function."""
    syntax = scope.source.tree
    if scope.parent is not None or scope.bindings[name] != 1:
        return False
    if any(isinstance(node, ast.Nonlocal) and name in node.names for node in ast.walk(syntax)):
        return False
    assignments = [statement for statement in body_of(syntax) if isinstance(statement, ast.Assign | ast.AnnAssign)]
    return name in parameters_of(syntax) or name in bindings_of(assignments)


def takes_functions(method: FunctionType, call: ast.Call, to: Translator) -> bool:
    """Whether a call passes a function, or the method calls a parameter. A run cannot look such a method up."""
    arguments = [*call.args, *(keyword.value for keyword in call.keywords)]
    if any(_gives_function(argument, to) for argument in arguments):
        return True
    with suppress(WorkflowError):  # The translation of the method reports that.
        syntax = source_of(method).tree
        called = (node.func for node in ast.walk(syntax) if isinstance(node, ast.Call))
        return any(isinstance(name, ast.Name) and name.id in parameters_of(syntax)[1:] for name in called)
    return False


def _gives_function(node: ast.expr, to: Translator) -> bool:
    """Judges an expression without translating it, because that could emit steps."""
    match node:
        case ast.Lambda():
            return True
        case ast.IfExp(_, first, second):
            return _gives_function(first, to) or _gives_function(second, to)
        case ast.BoolOp(values=parts) | ast.List(elts=parts) | ast.Tuple(elts=parts) | ast.Dict(values=parts):
            return any(_gives_function(part, to) for part in parts)
        case ast.Subscript(table) if isinstance(table, ast.Name):
            return _gives_function(table, to)
        case ast.Name(name) if (annotation := _variable_type(name, to)) is not None:
            return bool(functions_in(annotation))
        case ast.Attribute(ast.Name(owner), name) if (kind := class_of(_variable_type(owner, to))) is not None:
            is_method = inspect.isfunction(inspect.getattr_static(kind, name, None))
            return is_method or attribute_type(kind, name, to) is not None
        case _:
            return tables.has_functions(to.object_at(node))


def _variable_type(name: str, to: Translator) -> Annotation:
    scope = to.context.scope.owner_of(name)
    variable = None if scope is None else scope.names.get(name)
    return variable.type if isinstance(variable, ir.Variable) else None


# Variables


def is_variable(name: str, function: object, to: Translator) -> bool:
    """Whether an earlier translation has found that the function's name cannot be resolved at compile time."""
    return (function, name) in to.module.function_variables


def require_variable(name: str, known: Known, to: Translator) -> None:
    """Has the workflow translated again with a variable for the name, if a run can hold what the name stands for."""
    key = (to.context.scope.source.function, name)
    if key not in to.module.function_variables and tables.has_functions(known.value):
        raise NeedsVariable(key)


def on_read(place: ir.Variable | tuple[type, str], to: Translator) -> None:
    to.module.reading_loops[place].update(to.context.loops)


def _refuse_late(before: Annotation, added: Annotation, loops: set[ast.stmt], node: ast.AST, to: Translator) -> None:
    """Refuses a new function that the next round of a loop would bring to a call that is already translated."""
    if functions_in(added).keys() - functions_in(before).keys() and loops.intersection(to.context.loops):
        problem = "this loop has already used the functions that are stored here, so it cannot add another one"
        raise to.refuse(node, f"{problem}. Use a second name, or keep a key and look it up: `HANDLERS[key](…)`")


def widen(variable: ir.Variable, added: Annotation, node: ast.AST, to: Translator) -> None:
    """Adds functions to the type of a variable. A call needs all of them, whatever the variable's annotation says."""
    if is_variable(variable.name.rpartition(".")[2], to.context.scope.source.function, to):
        _refuse_late(variable.type, added, to.module.reading_loops[variable], node, to)
    variable.type = common([variable.type, added]) if functions_in(variable.type) else added
    variable.assigned_types = [variable.type]


# Attributes


def attribute_type(kind: type | None, name: str, to: Translator) -> Annotation:
    """The type of an attribute that holds functions, in a plain class or its relatives. None for other attributes."""
    found = [
        annotation
        for (owner, attribute), annotations in to.module.attribute_types.items()
        if attribute == name and _are_related(owner, kind)
        for annotation in annotations
        if functions_in(annotation)
    ]
    return common(found)


def _are_related(one: type, other: type | None) -> bool:
    return other is not None and (one in other.__mro__ or other in one.__mro__)


def read_attribute(kind: type, name: str, to: Translator) -> None:
    """A method that reads the attribute is inlined, because later code can store other functions in it."""
    to.require_thread()
    on_read((kind, name), to)


def on_assignment(kind: type, name: str, added: Annotation, node: ast.AST, to: Translator) -> None:
    """Records the type of a value that an attribute of a plain class gets."""
    if functions_in(added):
        _refuse_repeated_scopes(added, node, to)
        _keep_receivers(added, to)
        places = [(relative, name) for relative in to.module.plain_classes if _are_related(relative, kind)]
        if loops := {loop for place in places for loop in to.module.reading_loops[place]}:
            to.require_thread()  # Only inlined code knows the loops around its call.
        _refuse_late(attribute_type(kind, name, to), added, loops, node, to)
    to.module.attribute_types[kind, name].append(added)


def _refuse_repeated_scopes(added: Annotation, node: ast.AST, to: Translator) -> None:
    """A run has the variables of a helper only once, so a later call would overwrite those of a stored function."""
    for function in functions_in(added).values():
        if not all(scope.runs_once for scope in tables.captured_scopes(function)):
            to.require_thread()
            problem = "this function uses variables of a helper that can run several times, so it cannot be kept here"
            raise to.refuse(node, f"{problem}. Pass it as an argument to the function or method that calls it")


def _keep_receivers(added: Annotation, to: Translator) -> None:
    """Gives the object of each bound method a variable that later code does not reuse, so it outlives its helper."""
    for function in functions_in(added).values():
        if isinstance(function, BoundMethod) and function.scope.prefix and not function.scope.has_returned:
            receiver = function.scope.variable(function.receiver.id)
            if not receiver.is_lasting:
                receiver.name = f"%kept-{next(to.numbers)}"
                receiver.is_lasting = True


# Lists and dicts


def is_traced(node: ast.expr, to: Translator) -> bool:
    """Whether the compiler can follow the functions that are put into this variable or attribute."""
    match node:
        case ast.Name(name):
            return to.context.scope.owner_of(name) is not None
        case ast.Attribute(ast.Name(name)):
            return class_of(_variable_type(name, to)) in to.module.plain_classes
        case _:
            return False


def require_changeable(receiver: ast.expr, owner: Operand, to: Translator) -> None:
    """A table that a function changes must be in a variable."""
    if to.is_static(owner) and isinstance(receiver, ast.Name) and is_traced(receiver, to):
        require_variable(receiver.id, owner, to)


def on_addition(receiver: ast.expr, added: Annotation, to: Translator) -> None:
    """Adds the functions of the collection `added` to the type of the list or dict that gets its items."""
    if not functions_in(added) or not is_traced(receiver, to):
        return
    if class_of(added) is tuple:
        added = generic(list, element_of(added))
    if isinstance(receiver, ast.Attribute):
        on_assignment(class_of(type_of(expression(receiver.value, to))), receiver.attr, added, receiver, to)
        return
    assert isinstance(receiver, ast.Name)
    scope = to.context.scope.owner_of(receiver.id)
    assert scope is not None
    if receiver.id in parameters_of(scope.source.tree):
        _refuse_repeated_scopes(added, receiver, to)
    widen(scope.variable(receiver.id), added, receiver, to)
