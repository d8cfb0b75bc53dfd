"""Keeps a workflow from changing an object of the user's module.

In Python, later calls would see such a change, but runs share no state. The deploy is refused where names alone lead a
change to such an object. Elsewhere only the run knows which object it has, so it checks that before the change.

    for names in (given, NAMES):        for names in (given, NAMES):
        names.append(name)                  if names is NAMES: raise Unsupported
                                            names.append(name)
"""

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Any, Final, cast

from msgspec.structs import replace

from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.identity import GUARD, Identities, can_change
from konik.sdk.compiler.translation.asyncio_objects import Unsupported
from konik.sdk.compiler.translation.translator import MODULE_STATE, Translator

_GUARDED: Final = "value"


def refuse(to: Translator) -> None:
    """Refuses a change through an alias, as in `counter = COUNTERS.get(region) or {}`."""
    if not to.changes:
        return
    aliases = _Aliases(to)
    for receiver, field, refusal in to.changes:
        for value in aliases.objects(receiver):
            if can_change(value, field or "clear"):  # Every collection that can change has this method.
                raise refusal(MODULE_STATE)


class _Aliases:
    """Follows the variables that are assigned once, for which the order of the statements cannot matter."""

    def __init__(self, to: Translator) -> None:
        self._functions = to.module.functions
        counts = Counter[ir.Variable](to.inputs.keys())
        values: dict[ir.Variable, tree.Expression] = {}
        for node in walker.walk(to.bodies()):
            match node:
                case tree.Assign(ir.Variable() as variable, value) | tree.Let(ir.Variable() as variable, value):
                    counts[variable] += 1
                    values[variable] = value
                case tree.Unpack() | ir.For() | tree.ForClause():
                    counts.update(walker.find(node if isinstance(node, tree.Unpack) else node.target, ir.Variable))
                case _:
                    pass
        parameters = {name for function in self._functions.values() for name in function.parameters}
        self._values = {
            variable: value
            for variable, value in values.items()
            if counts[variable] == 1 and (variable.thread is not None or variable.name not in parameters)
        }

    def objects(self, code: tree.Expression, seen: frozenset[ir.Variable] = frozenset()) -> Iterator[object]:
        """Yields the objects of the module that the expression gives in some run."""
        sources: list[tree.Expression] = []
        match code:
            case ir.Constant():
                yield code.value
            case ir.Wrapper(inner):
                sources = [inner]
            case ir.Variable() if code in self._values and code not in seen:
                yield from self.objects(self._values[code], seen | {code})
            case tree.Choose(_, then, otherwise):
                sources = [then, otherwise]
            case tree.OrOp(operands):
                sources = list(operands)
            case tree.Attribute(owner, name):
                for record in self.objects(owner, seen):
                    yield getattr(record, "__dict__", {}).get(name)
            case tree.Item(owner, key) | tree.MethodCall(owner, "get", [key, *_]):
                for table in self.objects(owner, seen):
                    yield from _items(table, key)
            case _:
                pass
        for source in sources:
            yield from self.objects(source, seen)


def _items(table: object, key: tree.Expression) -> list[object]:
    """The values that a dict can give for the key."""
    if not isinstance(table, Mapping):
        return []
    entries = cast(Mapping[object, object], table)
    return [entries.get(key)] if ir.is_literal(key) else list(entries.values())


def add_guards(identities: Identities, to: Translator) -> bool:
    """Passes the object of each change that may reach the module through a check. Returns whether there is one."""
    guards: dict[tuple[int, ...], str] = {}

    def guarded(node: tree.Node) -> tree.Node:
        for receiver, constants in identities.changed_by(node):
            key = tuple(id(constant.value) for constant in constants)
            if key not in guards:
                guards[key] = _add_guard(constants, to)
            node = _with_receiver(node, receiver, tree.FunctionCall(guards[key], [receiver]))
        return node

    def rewritten(code: Any) -> Any:
        # The other code keeps its nodes, which other passes know by their `id`.
        return walker.rewrite(code, guarded) if any(map(identities.changed_by, walker.walk(code))) else code

    if identities.has_constants:
        for body in {id(body): body for body in to.bodies()}.values():  # A static method has two entries for one body.
            compounds = walker.find(body, ir.Compound)
            for block in (cast(ir.Block, body), *(block for each in compounds for block in ir.blocks_of(each))):
                block[:] = [each if isinstance(each, ir.Compound) else rewritten(each) for each in block]
            for compound in compounds:
                if isinstance(compound, ir.If | ir.While):
                    compound.test = rewritten(compound.test)
                elif isinstance(compound, ir.For):
                    compound.iterable = rewritten(compound.iterable)
                    guarded(compound)
    return bool(guards)


def _add_guard(constants: list[ir.Constant], to: Translator) -> str:
    value = ir.Variable(_GUARDED, None)
    # Each is a mention of its own, so that `Identities.share` names an object that another one holds.
    is_of_module = tree.OrOp([tree.Compare("is", value, ir.Constant(each.code, each.value)) for each in constants])
    error = tree.RaiseError(tree.NewException(to.module.class_id(Unsupported), [MODULE_STATE]))
    return to.module.add_function(GUARD, [_GUARDED], ir.If(is_of_module, [error]), tree.Return(value))


def _with_receiver(node: Any, receiver: tree.Expression, guarded: tree.Expression) -> Any:
    """Replaces the receiver of one of `effects.mutations_of(node)`."""
    match node:
        case tree.MethodCall():
            return replace(node, receiver=guarded)
        case tree.InPlaceOp():
            return replace(node, left=guarded)
        case tree.BuiltInCall(_, [_, *others]):
            return replace(node, arguments=[guarded, *others])
        case tree.Item(owner) | tree.Attribute(owner) if owner is receiver:
            return replace(node, owner=guarded)
        case tree.Assign(target) | tree.Let(target) | tree.Delete(target) | tree.StarTarget(target):
            return replace(node, target=_with_receiver(target, receiver, guarded))
        case tree.Unpack(targets):
            return tree.Unpack([_with_receiver(target, receiver, guarded) for target in targets])
        case ir.For():
            node.target = _with_receiver(node.target, receiver, guarded)
            return node
        case _:
            return node
