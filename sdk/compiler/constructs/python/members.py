"""Methods, properties and class constants of the user's classes.

A run looks a member up in the class of the value, as Python does. The class table gets only the members that the
workflow names, so a class may have other methods that only tasks can run.
"""

import ast
import enum
import inspect
from collections.abc import Callable
from contextlib import suppress
from functools import cached_property
from types import DynamicClassAttribute, FunctionType
from typing import Any

from konik.api.programs import tree
from konik.sdk.compiler import catalog
from konik.sdk.compiler.checks.class_options import FURTHER_OPERATORS, OPERATORS
from konik.sdk.compiler.constructs.common.functions import function_id, is_users
from konik.sdk.compiler.constructs.python import initializers, plain_classes, reflection, sequences
from konik.sdk.compiler.constructs.python.options import Options, add_default, is_assigned_by
from konik.sdk.compiler.ir import Variable
from konik.sdk.compiler.source import helper_signature_of, parameters_of, source_of
from konik.sdk.compiler.translation.module import NotData, content_type, has_private_class
from konik.sdk.compiler.translation.operands import Known
from konik.sdk.compiler.translation.translator import MemberUse, Translator
from konik.sdk.compiler.types import class_of, is_exception_class
from konik.sdk.errors import TaskSignatureError, WorkflowError, WorkflowSyntaxError
from konik.sdk.language.primitives import Failure
from konik.sdk.lazy_imports import globals_of
from konik.sdk.registration.tasks import is_stub
from konik.sdk.released_bytecode import all_names_in
from konik.sdk.source_files import SourceLost, literal_defaults
from konik.sdk.values.own_members import own_members
from konik.sdk.values.records import is_record, record_of

_Adder = Callable[[type, str, Translator], None]


def resolve(to: Translator) -> None:
    """Completes the class table."""
    # A value of one of these types, or of an unknown one, can be any business error.
    reads_any = any(use.name == "content" and class_of(use.owner) in (None, Failure, Exception) for use in to.members)
    # The cluster also checks the errors of a declared task that the workflow does not catch.
    has_declarations = any(map(is_stub, to.definitions.tasks.values()))
    if reads_any or has_declarations:
        _add_failures(to, without_content=has_declarations)
    to.own_uses = len(to.uses)
    options, done = Options(to), set[tuple[type, str | None]]()
    _add_members(done, _add_used, to)
    for use in (each for each in to.members if not each.is_optional):
        _check(use, to)
    while options.implement():
        _add_members(done, _add_if_possible, to)
    options.check()
    plain_classes.add_fields(to)
    reflection.define_functions(to)
    sequences.admit_deques(to)


def _add_members(done: set[tuple[type, str | None]], add: _Adder, to: Translator) -> None:
    """A member's code can name further members and classes, hence the loop."""
    while pending := [
        (kind, name)
        for kind in to.module.class_ids
        for name in (None, *dict.fromkeys(each.name for each in to.members))
        if (kind, name) not in done and (kind not in to.module.plain_classes or kind in to.module.built_classes)
    ]:
        for kind, name in pending:
            done.add((kind, name))
            if is_exception_class(kind):
                _add_to_exception(kind, name, add, to)
            elif name is None:
                _add_special_methods(kind, to)
                _add_factories(kind, to)
            elif name in dict(own_members(kind)) and not _is_data(kind, name):
                add(kind, name, to)


def _add_to_exception(kind: type, name: str | None, add: _Adder, to: Translator) -> None:
    """Adds a constant or a property of the class, and lists any other attribute that only an exception has."""
    if name is None or name.startswith("__") or name not in initializers.attribute_names(kind):
        return
    uses = [each for each in to.members if each.name == name and each.keywords is None and _may_be(each, kind)]
    is_of_class = name in dict(own_members(kind))
    if any(is_of_class and is_exception_class(class_of(x.owner)) or not _is_data_member(x, to) for x in uses):
        to.module.entry(kind).setdefault("attributes", []).append(name)
        if is_of_class:
            add(kind, name, to)


def _is_data_member(use: MemberUse, to: Translator) -> bool:
    """Whether a value that is no exception has the attribute. Such code must keep its class table."""
    is_of_class = any(_has_member(kind, use, to) for kind in to.module.class_ids if not is_exception_class(kind))
    return is_of_class or use.name in catalog.ATTRIBUTES


def add_text_methods(kind: type, node: ast.AST, to: Translator) -> str | None:
    """Adds the `__str__` and `__repr__` of an exception that the workflow makes. Names one that a run cannot call."""
    if initializers.own_initializer(kind) is None and not inspect.isfunction(kind.__str__):
        return None
    for name in ("__str__", "__repr__"):
        if inspect.isfunction(method := inspect.getattr_static(kind, name)):
            if not is_users(method, to):
                return name
            to.class_id(kind, node)
            with to.refusing(node, WorkflowError):
                _add(kind, name, to)
    return None


def _add_failures(to: Translator, *, without_content: bool) -> None:
    """`except Failure` does not name the class whose annotation decodes `content`.

    A JSON worker can report only the module's business errors, so it also needs those without a content.
    """
    for kind in visible_failures(to):
        with suppress(NameError, TaskSignatureError):
            if content_type(kind) is not None or (without_content and kind is not Failure):
                to.module.class_id(kind)


def visible_failures(to: Translator) -> list[type]:
    """The business errors that the modules of the workflow's tasks and children can see."""
    functions: list[object] = [task.function for task in to.definitions.tasks.values()]
    functions += [child.function for child in to.definitions.children.values()]
    used = [name for each in functions if inspect.isfunction(each) for name in all_names_in(each.__code__)]
    visible = [value for each in functions for value in globals_of(each, used).values()]
    found = {each for each in visible if issubclass(type(each), type) and issubclass(each, Failure)}
    return sorted(found, key=lambda each: (each.__name__, each.__module__))


def _is_data(kind: type, name: str) -> bool:
    """Whether the name is a member of an enum, a field of a record, or a slot of a plain class."""
    if isinstance(kind, enum.EnumType):
        return name in kind.__members__
    if is_record(kind):
        return name in record_of(kind).fields
    return inspect.ismemberdescriptor(inspect.getattr_static(kind, name))


def _add_special_methods(kind: type, to: Translator) -> None:
    entry = to.module.entry(kind)
    members = {name: member for name, member in own_members(kind) if inspect.isfunction(member)}
    defined = {name for name, member in own_members(kind) if member is not None}
    operators = defined & OPERATORS | _generated_differently(kind)
    has_operator = bool(operators - {"__repr__", "__format__", "__setattr__"}) and not issubclass(kind, tuple)
    unsupported = sorted(operators if has_operator else operators | (defined & FURTHER_OPERATORS))
    unsupported += members.keys() & {"__replace__"}
    for name in sorted(members.keys() & {"__str__", "__repr__", "__post_init__", "__attrs_post_init__"}):
        uses = len(to.members)
        try:
            _add(kind, name, to)
        except SourceLost:
            raise
        except WorkflowError:  # the workflow may never need it
            del to.members[uses:]
            unsupported.append(name)
    entry |= {"unsupported": unsupported} if unsupported else {}


def _generated_differently(kind: type) -> set[str]:
    """The methods that a record's options give another meaning than the evaluator's."""
    if not is_record(kind):
        return set()
    record, options = record_of(kind), getattr(kind, "__dataclass_params__", None)
    has_unsafe_hash = record.has_eq and not record.is_frozen and kind.__hash__ is not None
    has_no_repr = options is not None and not options.repr and "__repr__" not in dict(own_members(kind))
    return {name for name, is_so in (("__hash__", has_unsafe_hash), ("__repr__", has_no_repr)) if is_so}


def _add_factories(kind: type, to: Translator) -> None:
    """Lets a run fill in a field like `default_factory=uuid4` when an input, an event or a form leaves it out."""
    for entry in to.module.entry(kind).get("fields", ()):
        field = record_of(kind).fields[entry["name"]]
        if field.factory and "default" not in entry:
            add_default(kind, field, entry, "factory", to)  # If that fails, the field must be given.


def _add_used(kind: type, name: str, to: Translator) -> None:
    count = len(to.members)
    try:
        _add(kind, name, to)
    except WorkflowError as error:
        del to.members[count:]
        if use := next((each for each in to.members if each.name == name and _may_be(each, kind)), None):
            raise error if isinstance(error, WorkflowSyntaxError) else use.source.error(use.node, str(error)) from None


def _add_if_possible(kind: type, name: str, to: Translator) -> None:
    """For code that the workflow may never need. A run that gets to a missing member raises Unsupported."""
    with suppress(WorkflowError):
        _add(kind, name, to)


def _may_be(use: MemberUse, kind: type) -> bool:
    owner = class_of(use.owner)
    return owner is None or owner in kind.__mro__


def _add(kind: type, name: str, to: Translator) -> None:
    """Raises WorkflowError if programs cannot run the member."""
    member, entry = inspect.getattr_static(kind, name), to.module.entry(kind)
    if isinstance(member, cached_property):
        raise WorkflowError(f"{kind.__name__}.{name} is a cached_property, which is not supported. Use @property")
    if isinstance(member, property):
        entry.setdefault("properties", {})[name] = method_id(kind, member.fget, to)
    elif isinstance(member, staticmethod | classmethod | FunctionType):
        entry.setdefault("methods", {})[name] = method_id(kind, member, to)
    elif isinstance(member, DynamicClassAttribute) and issubclass(kind, enum.Enum):
        entry.setdefault("properties", {})[name] = _enum_property(kind, name, member.fget, to)
    elif is_record(kind) and record_of(kind).validator is not None and is_assigned_by(kind, name):
        raise WorkflowError(
            f"{kind.__name__}.{name} is not a field, so a run does not store its value. Declare it as a field, with "
            "an annotation"
        )
    else:
        entry.setdefault("properties", {})[name] = _getter(kind, name, _constant(kind, name, member, to), to)


def _enum_property(kind: type[enum.Enum], name: str, getter: Any, to: Translator) -> str:
    """A library's property, such as the `label` of Django's choices, reads private attributes. A table replaces it."""
    if is_users(getter, to) or issubclass(kind, enum.Flag):
        return method_id(kind, getter, to)
    table = tree.DictDisplay([tree.Pair(each.name, _constant(kind, name, getattr(each, name), to)) for each in kind])
    return _getter(kind, name, tree.Item(table, tree.Attribute(Variable("self", None, kind), "name")), to)


def _constant(kind: type, name: str, value: object, to: Translator) -> tree.Expression:
    try:
        return to.module.constant(value)
    except NotData as error:
        cause = "" if has_private_class(value) else f" ({error})"
        raise WorkflowError(
            f"a run cannot store the value of {kind.__name__}.{name}{cause}. Read it in a @task"
        ) from None


def _getter(kind: type, name: str, result: tree.Expression, to: Translator) -> str:
    return to.module.add_function(f"{kind.__name__}.{name}", ["self"], tree.Return(result))


def method_id(kind: type, member: Any, to: Translator) -> str:
    """The function of the module for a method. Its first parameter is the instance. Raises WorkflowError."""
    function = getattr(member, "__func__", member)
    source = source_of(function)
    if source.tree.args.vararg or source.tree.args.kwarg or isinstance(source.tree, ast.AsyncFunctionDef):
        raise WorkflowError(f"{function.__qualname__} is async, or takes * or **. Make it a plain helper function")
    static = {parameters_of(source.tree)[0]: Known(kind)} if isinstance(member, classmethod) else {}
    to.definitions.sources.append(source)
    types = dict.fromkeys(parameters_of(source.tree)[:1], kind) if member is function else {}
    id = function_id(source, static, types, to)
    if id is None and isinstance(inspect.getattr_static(kind, function.__name__, None), property):
        raise WorkflowError(f"{function.__qualname__} calls a task or waits, which a property cannot. Make it a method")
    if id is None:
        raise WorkflowError(
            f"{function.__qualname__} calls a task or waits, so the compiler must know the object's class. Annotate "
            "the variable with its class, or make the method a function"
        )
    entry = to.module.functions[id]
    optional = [each for each in helper_signature_of(function).parameters.values() if each.default is not each.empty]
    try:
        defaults = {each.name: to.module.constant(each.default) for each in optional}
    except NotData as error:
        problem = f"a default of {function.__qualname__} is {error}, which a run cannot store"
        raise WorkflowError(f"{problem}. Use it in the method's body instead") from None
    to.module.functions[id] = tree.FunctionDefinition(entry.parameters, entry.body, defaults)
    to.module.literal_defaults[id] = literal_defaults(function)
    if member is function:
        return id
    id += " of an instance"
    to.module.functions[id] = tree.FunctionDefinition(["%self", *entry.parameters], entry.body, defaults)
    to.module.literal_defaults[id] = literal_defaults(function)
    return id


def _check(use: MemberUse, to: Translator) -> None:
    """Refuses a member that no value of this workflow has."""
    if any(_has_member(kind, use, to) for kind in to.module.class_ids):
        return
    owner = class_of(use.owner)
    for kind in (kind for kind in to.module.class_ids if is_record(kind) and _may_be(use, kind)):
        if use.keywords is None and is_assigned_by(kind, use.name) and not hasattr(kind, use.name):
            problem = f"{kind.__name__} has no attribute {use.name!r} among its fields, and a run stores only those"
            raise use.source.error(use.node, f"{problem}. {_DECLARE}")
    if use.keywords is None:
        # The evaluator's attributes, such as `year`, do not excuse a misspelt field of a record.
        if use.name in catalog.ATTRIBUTES and not (is_record(owner) and not hasattr(owner, use.name)):
            return
    elif use.name in catalog.METHODS and not _is_hopeless(owner, use.name):
        allowed = catalog.METHODS[use.name]
        for keyword in use.keywords if allowed is not None else ():
            if keyword not in (allowed or ()):
                raise use.source.error(use.node, f"a workflow does not support `{keyword}=` of .{use.name}(). {_MOVE}")
        return
    spelled = f".{use.name}" if use.keywords is None else f".{use.name}()"
    if owner is not None and is_record(owner) and owner in to.module.class_ids and not hasattr(owner, use.name):
        names = [*record_of(owner).fields, *dict(own_members(owner))]
        public = ", ".join(dict.fromkeys(each for each in names if not each.startswith("_"))) or "none"
        raise use.source.error(use.node, f"{owner.__name__} has no attribute {use.name!r}. It has {public}")
    if owner is not None and owner in to.module.plain_classes and not hasattr(owner, use.name):
        problem = f"{owner.__name__} has no attribute {use.name!r}"
        raise use.source.error(use.node, f"{problem}. Assign it in __init__, or correct the name")
    if owner is not None and issubclass(owner, BaseExceptionGroup) and use.name in _OF_GROUPS:
        advice = "Catch each exception inside its coroutine, or use gather() with return_exceptions=True"
        raise use.source.error(
            use.node, f"a run keeps only the text of an ExceptionGroup, so it has no {spelled}. {advice}"
        )
    if owner is not None and issubclass(owner, BaseException):
        advice = "Use str(error) or error.args, catch a class that has it, or annotate it in that class"
        raise use.source.error(use.node, f"a workflow cannot read {spelled} of an exception. {advice}")
    subject = f"{spelled} of {owner.__name__}" if owner else spelled
    advice = _INSTEAD.get(use.name, _MOVE) if use.keywords is not None else _MOVE
    if use.keywords is None and (owner is None or (is_record(owner) and owner not in to.module.class_ids)):
        advice += ", or annotate the result of the task that returns the value"
    raise use.source.error(use.node, f"a workflow does not support {subject}. {advice}")


_DECLARE = "Declare it in the class, with an annotation and a default, or use a plain class if no task needs the object"
_MOVE = "Move this into a @task"
_INSTEAD: dict[str, str] = dict.fromkeys(
    ("bind", "debug", "info", "warning", "error", "critical"),
    "If this is a logger, keep it in a variable of its own: `log = logger.bind(…)`. Otherwise move this into a @task",
)
_OF_GROUPS = ("exceptions", "split", "subgroup")


def _is_hopeless(owner: type | None, name: str) -> bool:
    """Whether a built-in method of that name belongs to other classes, such as `copy` on a pydantic model."""
    return is_record(owner) and not name.startswith(("model_", "_")) and not issubclass(owner or object, tuple)


def _has_member(kind: type, use: MemberUse, to: Translator) -> bool:
    entry, fields = to.module.entry(kind), record_of(kind).fields if is_record(kind) else ()
    if use.keywords is not None:
        return use.name in entry.get("methods", ())
    if kind in to.module.built_classes and plain_classes.is_attribute(kind, use.name, to):
        return True
    return use.name in (*entry.get("properties", ()), *entry.get("attributes", ()), *fields)
