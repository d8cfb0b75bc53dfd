"""Refuses a constant that is declared as masked. Its value would be compiled into the workflow, which readers get."""

import ast
import inspect
import sys
from annotationlib import Format, call_annotate_function, get_annotations
from collections.abc import Container, Hashable, Mapping
from contextlib import suppress
from decimal import Decimal
from types import ModuleType
from typing import Any, Final, cast, get_type_hints

from konik.sdk.compiler.translation.masking import is_masked_whole
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.types import Annotation
from konik.sdk.released_bytecode import names_in
from konik.sdk.values.annotations import is_secret_class
from konik.sdk.values.records import is_record, record_of

ADVICE: Final = "Read a secret inside a @task"
_BUILT_IN: Final = (str, bytes, int, float, Decimal, list, tuple, set, frozenset, dict)


def check_name(name: str, value: object, node: ast.AST, to: Translator) -> None:
    """An import drops the annotation, so it counts in every module that has this object under this name."""
    if callable(value) or isinstance(value, ModuleType) or is_blank(value) or to.masking.is_revealing:
        return
    own = to.context.scope.source.function.__globals__
    for namespace in (own, *to.annotated_modules):
        if namespace.get(name) is value and is_masked_whole(_annotation(namespace, name)):
            _require_blank(value, node, to)


def check_attribute(owner: object, name: str, node: ast.AST, to: Translator) -> None:
    """Checks a member of an object that exists at compile time. The compiler evaluates a property itself."""
    if to.masking.is_revealing:
        return
    if is_secret_class(type(owner)):
        _require_blank(owner, node, to)
    member = inspect.getattr_static(owner, name, None)
    getter = member.fget if isinstance(member, property) else getattr(member, "func", None)
    for read in names_in(getter.__code__) if inspect.isfunction(getter) else [name]:
        if is_masked_whole(_declared(owner, read)):
            _require_blank(getattr(owner, read, None), node, to)


def check_result(value: object, annotation: Annotation, node: ast.AST, to: Translator) -> None:
    """Checks the result of a function that the compiler has called."""
    if is_masked_whole(annotation) and not to.masking.is_revealing:
        _require_blank(value, node, to)


def holds_secret(
    value: object,
    annotation: Annotation = None,
    read_parts: Mapping[int, Container[Hashable]] = frozendict(),
    enclosing: tuple[int, ...] = (),
) -> bool:
    """Whether a constant has a masked part that is not blank, such as None or an empty string.

    With the `read_parts` of a `Module`, only the parts that its programs have count.
    """
    kind = type(value)
    if is_masked_whole(annotation) or is_secret_class(kind):
        return not is_blank(value)
    if id(value) in enclosing:
        return False
    parts: dict[Hashable, tuple[object, Annotation]] = {}
    if is_record(kind):
        parts = {name: (getattr(value, name, None), each.type) for name, each in record_of(kind).fields.items()}
    elif isinstance(value, list | tuple | set | frozenset | Mapping):
        items = cast(Any, value)
        parts = {key: (item, None) for key, item in (items.items() if isinstance(value, Mapping) else enumerate(items))}
    read = read_parts.get(id(value), parts)
    return any(holds_secret(*part, read_parts, (*enclosing, id(value))) for key, part in parts.items() if key in read)


def _require_blank(value: object, node: ast.AST, to: Translator) -> None:
    if not is_blank(value):
        problem = f"{ast.unparse(node)} is masked, but its value would be stored with the workflow"
        raise to.refuse(node, f"{problem}. {ADVICE}, or write reveal(…) if it is no secret")


def is_blank(value: Any) -> bool:
    if is_secret_class(type(cast(object, value))):
        return is_blank(value.get_secret_value())
    return value is None or isinstance(value, bool) or (isinstance(value, _BUILT_IN) and not value)


def _declared(owner: object, name: str) -> Annotation:
    if isinstance(owner, ModuleType):
        return _annotation(vars(owner), name)
    for kind in (owner if isinstance(owner, type) else type(owner)).__mro__:
        with suppress(Exception):  # An annotation can be any expression.
            if name in (written := get_annotations(kind, format=Format.FORWARDREF)):
                return _evaluated(written[name], vars(sys.modules.get(kind.__module__, sys)))
    return None


def _annotation(namespace: dict[str, Any], name: str) -> Annotation:
    """A module has a function that computes its annotations, unless it imports `annotations` from `__future__`.

    Another annotation that cannot be evaluated must not hide this one.
    """
    with suppress(Exception):  # An annotation can be any expression.
        annotate = namespace.get("__annotate__")
        written = call_annotate_function(annotate, Format.FORWARDREF) if annotate else namespace["__annotations__"]
        return _evaluated(written[name], namespace)
    return None


def _evaluated(annotation: object, namespace: dict[str, Any]) -> Annotation:
    holder = type("Holder", (), {"__annotations__": {"it": annotation}})
    return get_type_hints(holder, namespace, namespace, include_extras=True)["it"]
