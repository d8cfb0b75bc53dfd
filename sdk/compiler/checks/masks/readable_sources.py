"""Finds the masks that have no effect, because readers see the value where it comes from.

It follows a value through names, parts and conversions. A value that is computed from several others may be a new
secret, so only the module's constants count among its operands.
"""

from collections.abc import Iterable, Iterator, Mapping
from functools import cached_property
from typing import Final

from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.sent_values import fields_set_by
from konik.sdk.compiler.translation import secret_constants
from konik.sdk.compiler.translation.masking import Hidden, is_masked_whole
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.types import class_of
from konik.sdk.errors import WorkflowSyntaxError
from konik.sdk.values.annotations import is_secret_class
from konik.sdk.values.records import is_record, record_of

_CODE: Final = f"the compiled code. {secret_constants.ADVICE}"
_STEP: Final = "the step or the event that it comes from. Mask that result, field or event"
_CONVERSIONS: Final = frozenset("bytes decimal.Decimal dict float int list set sorted str tuple".split())
_SHORTEST_SECRET: Final = 4
"""A shorter string would be found in a longer one by chance."""

_Arguments = Mapping[str, tree.Expression]


def refusals(constants: Iterable[object], to: Translator) -> Iterator[WorkflowSyntaxError]:
    finder = _Finder(constants, to)
    for hidden in (*to.masking.hidden, *_in_records(to)):
        if origin := next(finder.origins(hidden), None):
            problem = f"{hidden.subject} is masked, but every reader sees its value in {origin}"
            yield hidden.refuse(f"{problem}, or write reveal(…) if it is no secret")


def _in_records(to: Translator) -> Iterator[Hidden]:
    """Yields the masked fields of the records that the workflow makes, and the constants that have a secret."""
    classes = {id: kind for kind, id in to.module.class_ids.items()}
    for code, annotation, refuse in to.sites.values():
        if isinstance(code, ir.Constant):
            if secret_constants.holds_secret(code.value, read_parts=to.module.read_parts):
                yield Hidden(code, f"a part of this {type(code.value).__name__}", refuse)
            continue
        kind = class_of(annotation)
        if isinstance(code, tree.New | tree.Restore | tree.Validate):
            kind = classes[code.class_id]
        if isinstance(code, tree.EncodedConstant) and is_secret_class(kind):
            yield Hidden(code, f"this {kind.__name__}", refuse)
        fields = record_of(kind).fields if fields_set_by(code) and is_record(kind) else {}
        for name, value in fields_set_by(code).items():
            if name in fields and is_masked_whole(fields[name].type):
                yield Hidden(value, f"{kind.__name__}.{name}", refuse)


class _Finder:
    def __init__(self, constants: Iterable[object], to: Translator) -> None:
        self._unread = constants
        self._to = to
        self._masking = to.masking

    @cached_property
    def _constants(self) -> list[object]:
        return list(self._unread)

    def origins(self, hidden: Hidden) -> Iterator[str]:
        """Describes where the value has entered the run without a mask, and how to add one."""
        code, variable = hidden.code, hidden.variable
        has_others = variable is not None and len(self._masking.values_of(variable)) + (variable in self._to.inputs) > 1
        is_alone = not has_others and not hidden.is_outgoing
        if isinstance(code, tree.FunctionCall) and not self._masking.is_masked([code.arguments, code.keywords]):
            return self._of_call(code, {}, set(), is_alone=is_alone)  # Its own result may be declared as masked.
        return self._origins(code, {}, set(), is_alone=is_alone)

    def _origins(self, code: walker.Code, given: _Arguments, seen: set[object], *, is_alone: bool) -> Iterator[str]:
        """`given` has the arguments of the enclosing function. `is_alone` is false for one of several values."""
        parts: Iterable[walker.Code] = ()
        match code:
            case str() | int() | float() | tree.Bytes() | tree.EncodedConstant() | ir.Constant():
                yield from [_CODE] if self._is_stored(code, is_alone=is_alone) else ()
            case _ if isinstance(code, ir.Revealed) or self._masking.is_masked(code):
                pass
            case ir.Variable() | ir.Sensitivity() if (root := ir.root_of(code)) and root in self._to.inputs:
                yield f"the input {root.name!r}. Mask that parameter or its field"
            case ir.Variable(name, None) if name in given:
                yield from self._origins(given[name], {}, seen, is_alone=is_alone)
            case ir.Variable() if code not in seen:
                seen.add(code)
                parts = self._masking.values_of(code)
                is_alone = is_alone and len(parts) == 1
            case ir.Output():
                yield _STEP
            case tree.FunctionCall():
                yield from self._of_call(code, given, seen, is_alone=is_alone)
            case tree.Item(tree.TupleDisplay([*_, part]), -1) | tree.FString([tree.FormatField(part)]):
                parts = [part]
            case tree.FString() | tree.BinaryOp() | tree.MethodCall(str()):
                yield from [_CODE] if self._has_constant(code, given) else ()
            case ir.Wrapper(part) | tree.Attribute(part) | tree.Item(part) | tree.MethodCall(part) | tree.Star(part):
                parts = [part]
            case tree.Let(_, part) | tree.SharedConstant(_, part) | tree.Comprehension(_, part) | tree.Pair(_, part):
                parts = [part]
            case tree.BuiltInCall(name, [part]) if name in _CONVERSIONS:
                parts = [part]
            case tree.Choose(_, then, otherwise):
                parts = [then, otherwise]
            case tree.OrOp(values) | tree.Display(values) | tree.DictDisplay(values):
                parts = values
            case [[*values], {}]:  # The arguments of a method that stores them
                parts = values[-1:]
            case _:
                pass
        for source in parts:
            yield from self._origins(source, given, seen, is_alone=is_alone)

    def _of_call(
        self, call: tree.FunctionCall, given: _Arguments, seen: set[object], *, is_alone: bool
    ) -> Iterator[str]:
        for id, arguments in self._masking.bound_calls(call):
            returns = walker.find(self._to.module.functions[id].body, tree.Return)
            passed = {name: given.get(x.name, x) if isinstance(x, ir.Variable) else x for name, x in arguments.items()}
            for each in returns:
                yield from self._origins(each.value, passed, seen, is_alone=is_alone and len(returns) == 1)

    def _is_stored(self, code: walker.Code, *, is_alone: bool) -> bool:
        """A literal beside other values is a placeholder, unless the module has it."""
        value = code.value if isinstance(code, ir.Constant) else code
        if secret_constants.is_blank(value):
            return False
        return is_alone or not ir.is_literal(code) or any(type(x) is type(code) and x == code for x in self._constants)

    def _has_constant(self, code: walker.Code, given: _Arguments) -> bool:
        """Whether an operand is a string of the module. The compiler may have joined it with literals."""
        variables = walker.find(code, ir.Variable)
        values = [given.get(each.name) or self._masking.values_of(each) for each in variables]
        texts = [each for each in walker.scalars_in([code, values]) if isinstance(each, str)]
        secrets = (each for each in self._constants if type(each) is str and len(each) >= _SHORTEST_SECRET)
        return any(secret in text for secret in secrets for text in texts)
