# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""Keeps the compensations that a run owes.

An entry of the stack is a tuple: a key that selects the graph node, retries, a timeout, the arguments, and further
computed options. The key of a task that several `undo` statements register has a number, which can change.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable
from typing import Final

from konik.api.pb.expressions_pb2 import TaskNode, VariableAssignment
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs import tree
from konik.api.programs.walker import children
from konik.statemachine import version
from konik.statemachine.moves.analysis.rounds.carry import Remark
from konik.statemachine.moves.analysis.rounds.code import shape
from konik.statemachine.moves.analysis.rounds.graph import Point, expressions_in, with_branches
from konik.statemachine.moves.analysis.rounds.loops import Loop, Version
from konik.statemachine.plan.clauses import undo_calls
from konik.statemachine.programs.class_changes import includes

_FIRST_ARGUMENT: Final = 3
_ENTRY: Final = tree.Local("%entry")


class Compensations:
    """`statements` turn the old version's stack into the new one's."""

    def __init__(self, old: Loop, new: Loop) -> None:
        self.obstacles: list[Remark] = []
        self.notes: list[Remark] = []
        self._new, self._pushed = new, _entries(new.version, new.version.points)
        self._olds, self._news = _calls(old.version), _calls(new.version)
        owed, conversions = _entries(old.version, old.past), {}
        for key, node in self._olds.items():
            found = self._converted(key, node)
            if type(found) is str:
                if key in owed:
                    self.obstacles.append(Remark(found, owed[key][0][0]))
                # A run can also owe it from an earlier version. The KeyError then keeps that run from switching.
                found = tree.Item(tree.DictDisplay([]), found)
            if found != _ENTRY:
                conversions[key] = found
        self._note_additions(old)
        stack, entries = tree.Var(new.version.stack), tree.Local("%owed")
        self.statements: list[tree.Statement] = []
        if conversions:
            clauses: list[tree.Statement] = [
                tree.If(tree.Compare("==", tree.Local("%key"), key), [tree.Assign(_ENTRY, entry)], [])
                for key, entry in conversions.items()
            ]
            body = [tree.Assign(tree.Local("%key"), tree.Item(_ENTRY, 0)), *clauses]
            self.statements += [
                tree.Assign(tree.Unpack([entries, stack]), tree.TupleDisplay([stack, tree.ListDisplay([])])),
                tree.For(_ENTRY, entries, [*body, tree.Do(tree.MethodCall(stack, "append", [_ENTRY]))]),
            ]
        if new.version.stack in new.version.names - old.version.names:
            self.statements.append(tree.Assign(stack, tree.ListDisplay([])))

    def _converted(self, key: str, node: Node) -> tree.Computation | str:
        """Returns the expression for the new entry, or a string with the obstacle."""
        self._new.version.budget.spend(100 + 10 * len(self._news))
        old, locks = node.task, _locks(node)
        name, count = old.task_def_id.name, len(old.variables)
        owes = f"a run may owe the compensation {name}"
        keys = [each for each, other in self._news.items() if other.task.task_def_id.name == name]
        if not keys:
            advice = "Keep one until these runs have finished, if need be under a condition that no input meets"
            return f"{owes}, and the new code has no `undo` with that task. {advice}"
        if not (keys := [each for each in keys if _locks(self._news[each]) == locks]):
            return f"{owes}, and the new code registers it under other locks. Keep an `undo` under the old ones"
        heir = max(keys, key=lambda each: (policy_of(self._news[each].task) == policy_of(old), each == key))
        new = self._news[heir].task
        pushed = self._pushed_like(heir, keys)
        added = [list(entry[_FIRST_ARGUMENT:][count : len(new.variables)]) for _, entry in pushed] or [[]]
        is_filled = count + len(added[0]) == len(new.variables) and len(set(map(shape, added))) == 1
        types = zip(expressions_in(*new.variables), expressions_in(*old.variables), strict=False)
        # Owed entries lack the new arguments, so those must be the same constants in every `undo` of the task.
        if not is_filled or children(added) or not all(includes(a.described, b.described) for a, b in types):
            return f"{owes}, whose parameters have changed. Keep them, and give the changed task another name"
        # The new code may ignore all computed options, unless the keys of locks follow them.
        if _computed_options(new) != _computed_options(old) and (_computed_options(new) or locks):
            return f"{owes}, whose computed queue or limit has changed. Keep an `undo` with the old options"
        values = [
            *zip(old.variables, new.variables, strict=False),
            *zip(_keys(node), _keys(self._news[heir]), strict=True),
        ]
        if any(a.masked and not b.masked for a, b in values):
            return f"{owes} with a masked argument, and the new code would show it. Keep the mask"
        if added[0]:
            text = f"an owed compensation {name} gets its new argument from this `undo`"
            self.notes.append(Remark(text, pushed[0][0]))
        elif heir == key:
            return _ENTRY
        end = _FIRST_ARGUMENT + count
        given = tree.Item(_ENTRY, tree.SliceIndex(1, end, None))
        options = tree.Item(_ENTRY, tree.SliceIndex(end, None, None))
        return tree.TupleDisplay([heir, tree.Star(given), *added[0], tree.Star(options)])

    def _pushed_like(self, heir: str, keys: Iterable[str]) -> list[tuple[str, list[tree.Expression]]]:
        """Returns the entries of each `undo` with the heir's options, since an owed one may stem from any of them."""
        if not version.SEPARATE_UNDOS.is_in(self._new.version.plan.programs.module.definitions.language):
            return self._pushed[heir]
        policy = policy_of(self._news[heir].task)
        return [entry for key in keys if policy_of(self._news[key].task) == policy for entry in self._pushed[key]]

    def _note_additions(self, old: Loop) -> None:
        known = undos_in(old.version, old.approach)
        for key, entries in _entries(self._new.version, self._new.approach).items():
            name = self._news.get(key, Node()).task.task_def_id.name
            known[name] -= len(entries)
            if known[name] < 0:
                text = f"the `undo` with {name} is new before the loop, so a run that switches does not owe it"
                self.notes.append(Remark(text, entries[-1][0]))


def undos_in(version: Version, points: Iterable[Point]) -> Counter[str]:
    """Counts the `undo` statements among the points, by their tasks."""
    found = _entries(version, points)
    calls = _calls(version) if found else {}
    return Counter(calls.get(key, Node()).task.task_def_id.name for key in found for _ in found[key])


def _entries(version: Version, points: Iterable[Point]) -> dict[str, list[tuple[str, list[tree.Expression]]]]:
    """Returns the place and the items of each entry that the points push, by its key."""
    found = defaultdict[str, list[tuple[str, list[tree.Expression]]]](list)
    for point in with_branches(points) if version.stack in version.names else ():
        version.budget.spend(point.size // 4)
        for form in undo_calls(point.code):
            match form.arguments:
                case [tree.TupleDisplay([str(key), *rest])]:
                    found[key].append((point.place, [key, *rest]))
    return found


def _calls(version: Version) -> dict[str, Node]:
    """The code that unwinds the stack tests for each key but the last."""
    found, pushed = {}, _entries(version, version.points)
    steps = [each for each in version.graph.points if each.kind == "step" and each.node.node.compensates]
    for step in steps:
        way = step
        while (fork := version.graph.predecessors[way][0]).kind not in ("test", "head") and fork.number:
            way = fork
        match fork.code:
            case tree.Compare("==", tree.Item(_, 0), str(key)) if way is fork.following[0]:
                found[key] = step
    for step in steps:
        if step not in found.values():
            found[min(pushed.keys() - found.keys(), default=step.node.name)] = step
    return {key: step.node.node for key, step in found.items()}


def _locks(node: Node) -> list[tuple[str, object]]:
    """Returns the limits and the options of the blocks. The entry has the value of an option that is no literal."""
    asked = (each for block in node.blocks for each in block.permits)
    return [
        (field.name, getattr(value, "literal_value", value)) for each in asked for field, value in each.ListFields()
    ]


def _keys(node: Node) -> list[VariableAssignment]:
    return [each.key for block in node.blocks for each in block.permits]


def policy_of(task: TaskNode) -> TaskNode:
    policy = TaskNode()
    policy.CopyFrom(task)
    policy.ClearField("variables")
    policy.ClearField("task_def_revision")
    return policy


def _computed_options(task: TaskNode) -> list[tuple[str, str]]:
    """Returns what the items after the arguments mean."""
    options = [
        (permit.limit, field.name)
        for permit in task.permits
        for field, value in permit.ListFields()
        if getattr(value, "program", "")
    ]
    return [("", "queue")] * bool(task.queue.program) + options
