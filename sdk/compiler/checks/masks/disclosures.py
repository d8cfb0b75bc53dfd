"""Finds the lines that put a masked value, or something that the workflow computes from one, where readers see it.

`Masking` decides what the cluster hides, and hides too much where it is in doubt. A refusal must be more exact, so this
analysis of the same flows tells a record with masked fields from a secret, and trusts the type of a task's result.
"""

import enum
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Final, NamedTuple, TypeGuard, TypeVar, get_args, get_origin, is_typeddict

from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.checks.sent_values import fields_set_by
from konik.sdk.compiler.translation.masking import EACH, SECRET, Flow, Masking, Path, Shown, is_masked_whole
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.compiler.types import Annotation, class_of, hints_of, is_immutable, item_of
from konik.sdk.errors import WorkflowSyntaxError
from konik.sdk.values import schema
from konik.sdk.values.records import is_record, record_of

_KEEPING_FUNCTIONS: Final = frozenset(
    "collections.deque copy.copy copy.deepcopy dict enumerate filter frozenset iter itertools.batched itertools.chain "
    "itertools.islice list max min next reversed set sorted tuple zip".split()
)
_KEEPING_METHODS: Final = frozenset("copy get items keys model_copy pop popitem popleft setdefault values".split())
"""These functions and methods pass records on without reading their fields."""
_ITERATING_FUNCTIONS: Final = frozenset("frozenset list reversed set sorted tuple".split())
_REPEATING_FUNCTIONS: Final = frozenset("iter list reversed tuple".split())
"""They give the items of their argument, in an order that does not depend on the items."""

_VALUE: Final = -2
"""In a path, it stands for each value of a dict."""

_ALIASES_MAX: Final = 4
"""An item is followed through this many variables. Beyond them, it counts as masked like its neighbours."""

_CAUGHT: Final = ", because a caught exception can quote the masked data of its `try` block, or of a step in that"


class Level(enum.IntEnum):
    """How much of a value is masked data."""

    PLAIN = 0
    FIELDS = 1
    """Only the masked fields of the records in it."""
    SECRET = 2


def refusals(to: Translator) -> Iterator[WorkflowSyntaxError]:
    assignments = [each for each in to.masking.assignments if not each.is_rough]
    found = _exposed([each for each in to.masking.shown if to.masking.is_masked(each.code)], assignments, to)
    without_exceptions = _exposed(found, [each for each in assignments if not each.is_quoted], to)
    for shown in found:
        is_direct = any(each is shown for each in without_exceptions)
        problem = f"readers would see masked data in {shown.subject}{'' if is_direct else _CAUGHT}"
        yield shown.refuse(f"{problem}. {shown.advice}, or write reveal(…) around what they may see")


def _exposed(suspects: list[Shown], assignments: Sequence[Flow], to: Translator) -> list[Shown]:
    if not suspects:
        return []
    levels = _Levels(_Workflow(to), {})
    levels.solve(assignments, to.masking.mutations, to.bodies())
    return [it for it in suspects if not levels.fits(it.code, it.annotation, is_shown_in_part=it.is_in_part)]


def level_of_type(annotation: Annotation) -> Level:
    if annotation is None or not schema.is_masked(annotation):
        return Level.PLAIN
    return Level.SECRET if is_masked_whole(annotation) or schema.has_mask_outside_records(annotation) else Level.FIELDS


def _has_items(annotation: object, kinds: tuple[type, ...] = (tuple, list)) -> bool:
    """Unlike `class_of`, it does not look through a mask or a union."""
    origin: object = get_origin(annotation)
    return origin in kinds


def _is_collection(annotation: object) -> bool:
    return _has_items(annotation, (tuple, list, dict))


def _is_index(index: int | str, items: Sequence[object]) -> TypeGuard[int]:
    return index in range(len(items))


def _level_of_item(annotation: Annotation, path: Path) -> Level:
    for index in path:
        items = get_args(annotation)
        if _has_items(annotation, (list,)):
            annotation = items[0]
        elif _has_items(annotation, (dict,)):
            annotation = items[0] if index == EACH else items[1]  # A loop gets only the keys.
        elif _has_items(annotation, (tuple,)) and ... not in items and _is_index(index, items):
            annotation = items[index]
        else:
            break
    return level_of_type(annotation)


def _level_of_field(annotation: Annotation) -> Level:
    """The type argument of a generic record, such as `Answer[Form]`, may have masked fields."""
    is_generic = isinstance(annotation, TypeVar) or bool(getattr(annotation, "__parameters__", ()))
    return max(level_of_type(annotation), Level.FIELDS if is_generic else Level.PLAIN)


class _Addition(NamedTuple):
    """The mutation `rows.append(value)`, or with a key `row["key"] = value`."""

    key: str | None
    value: tree.Expression


def _additions_in(code: walker.Code, masking: Masking) -> Iterator[tuple[object, _Addition]]:
    """A flow does not name its operation, so each addition comes with the key by which `addition_of` finds it."""
    for node in walker.walk(code):
        match node:
            case tree.MethodCall(ir.Variable() as variable, "append", [value]) if not masking.called(node):
                yield (variable, None, id(node.arguments)), _Addition(None, value)
            case tree.Assign(tree.Item(ir.Variable() as variable, str(key)), value):
                yield (variable, key, id(value)), _Addition(key, value)
            case _:
                pass


class _Workflow:
    """What the analyses of the workflow and of its functions share."""

    def __init__(self, to: Translator) -> None:
        self.to = to
        self.classes = {id: kind for kind, id in to.module.class_ids.items()}
        self._additions = dict(_additions_in(to.bodies(), to.masking))
        self.changed_by = cache(self._changed_by)
        self._functions: dict[tuple[str, frozenset[str]], _Levels] = {}

    def _changed_by(self, variable: ir.Variable, is_deep: bool) -> dict[ir.Variable, bool]:
        return self.to.masking.changed([Flow(variable, None, is_deep)])

    def addition_of(self, mutation: Flow) -> _Addition | None:
        if mutation.receiver is not mutation.variable:
            return None
        match mutation.value:
            case [str(key), value]:
                return self._additions.get((mutation.variable, key, id(value)))
            case [arguments, {}]:
                return self._additions.get((mutation.variable, None, id(arguments)))
            case _:
                return None

    def type_of(self, code: walker.Code) -> Annotation:
        declared = code.type if isinstance(code, ir.Variable) else None
        return declared or self.to.types.get(id(code), (None, None))[1]

    def field_levels(self, owner: Annotation, name: str) -> list[Level]:
        """The level of this field in each class that a value of the type may have."""
        records = [each for each in self.classes.values() if is_record(each) and name in record_of(each).fields]
        related = [each for each in records if class_of(owner) in each.__mro__]
        return [_level_of_field(record_of(each).fields[name].type) for each in related or records]

    def inside(self, id: str, records: frozenset[str]) -> _Levels:
        """The levels in a function of the module, if these parameters have masked fields."""
        if (id, records) not in self._functions:
            body, masking = self.to.module.functions[id].body, self.to.masking
            own = set(walker.find(body, ir.Variable))
            levels = _Levels(self, {each: Level.FIELDS for each in own if each.name in records})
            self._functions[id, records] = levels
            assignments = [each for each in masking.assignments if each.variable in own]
            levels.solve(assignments, [each for each in masking.mutations if each.variable in own], body)
        return self._functions[id, records]


class _Levels:
    """The level of each variable. It holds for the whole run, as in `Masking`."""

    def __init__(self, workflow: _Workflow, variables: dict[ir.Variable, Level]) -> None:
        self._workflow = workflow
        self._masking = workflow.to.masking
        self._variables = variables
        self._assignments: Sequence[Flow] = ()
        self._depth = 0
        self._is_reading_results = False
        self._unassigned = dict(variables)
        """What a variable has got as a parameter or by a mutation, except for its `_additions`."""
        self._additions = defaultdict[ir.Variable, dict[int, _Addition]](dict)
        """By the id of their flows."""

    def solve(self, assignments: Sequence[Flow], mutations: Sequence[Flow], code: walker.Code) -> None:
        calls = [each for each in walker.walk(code) if self._masking.called(each)]
        self._assignments = assignments
        total = -1
        while total != (total := self._progress()):
            for flow in assignments:
                self._raise(flow.variable, self._assigned(flow, ()))
            for flow in mutations:
                self._mutate(flow)
            for call in calls:
                self._mutate_arguments(call)

    def _progress(self) -> int:
        """A number that grows with everything that `solve` learns."""
        additions = sum(map(len, self._additions.values()))
        return sum(self._variables.values()) + sum(self._unassigned.values()) + additions

    def fits(self, code: walker.Code, annotation: Annotation, *, is_shown_in_part: bool) -> bool:
        """Whether the masks of the type cover all masked data in the value."""
        level = level_of_type(annotation)
        is_mixed = class_of(annotation) is tuple or is_typeddict(class_of(annotation))
        if not (is_shown_in_part and is_mixed and level is Level.SECRET):
            return self.of(code) <= level
        # Each item has its own mask, so the items are compared one by one.
        variables = walker.closure([code], self._aliases) if isinstance(code, ir.Variable) else []
        for value in (code, *(value for variable in variables for value in self._masking.values_of(variable))):
            if isinstance(value, tree.TupleDisplay):
                parts = ((item, item_of(annotation, index)) for index, item in enumerate(value.items))
                if not all(self.fits(*part, is_shown_in_part=True) for part in parts):
                    return False
            elif not isinstance(value, ir.Variable | ir.Sensitivity) and self.of(value):  # Those arrive with the type.
                return False
        return True

    def _aliases(self, variable: ir.Variable) -> list[ir.Variable]:
        return [each for each in self._masking.values_of(variable) if isinstance(each, ir.Variable)]

    def _raise(self, variable: ir.Variable, level: Level) -> None:
        # The targets of `for index, record in …` share one flow.
        if level is Level.FIELDS and not variable.is_annotated and is_immutable(variable.type):
            level = level_of_type(variable.type)
        self._variables[variable] = max(level, self._variables.get(variable, Level.PLAIN))

    def _change(self, variable: ir.Variable, level: Level) -> None:
        self._raise(variable, level)
        self._unassigned[variable] = max(level, self._unassigned.get(variable, Level.PLAIN))

    def _assigned(self, flow: Flow, path: Path) -> Level:
        if flow.path is None:
            return self._computed(flow.value) if flow.is_quoted else self.of(flow.value)
        return self._of_item(flow.value, (*flow.path, *path))

    def _of_item(self, code: walker.Code, path: Path) -> Level:
        """An item of a tuple or a dict can be plain although its neighbour is a secret."""
        if not (level := self.of(code)) or not path:
            return level
        index, rest = path[0], path[1:]
        match code:
            case ir.Sensitivity(ir.Output(keeps_secrets=False) as output):
                return _level_of_item(output.annotation, path)
            case ir.Variable() if self._depth < _ALIASES_MAX:
                return min(level, self._of_variable_item(code, path))
            case tree.TupleDisplay(items) if _is_index(index, items) and not walker.contains(items, tree.Star):
                return self._of_item(items[index], rest)
            case tree.TupleDisplay(items) | tree.ListDisplay(items):  # A list can be reordered in place.
                return max((self._of_item(item, rest) for item in items), default=Level.PLAIN)
            case tree.DictDisplay(pairs):
                return max((self._of_entry(pair, path) for pair in pairs), default=Level.PLAIN)
            case tree.Comprehension("dict", tree.Pair() as pair, clauses):
                return max(self._of_entry(pair, path), self._of_clauses(clauses))
            case tree.Comprehension("list" | "generator", element, clauses):
                return max(self._of_item(element, rest), self._of_clauses(clauses))
            case tree.Item(owner, str(key) | int(key)) if isinstance(key, str) or key >= 0:
                return min(level, self._of_item(owner, (key, *path)))
            case tree.BuiltInCall() | tree.MethodCall() if not self._masking.called(code):
                return level if (found := self._of_built_item(code, index, rest)) is None else found
            case _:
                return level

    def _of_variable_item(self, variable: ir.Variable, path: Path) -> Level:
        self._depth += 1
        assigned = [self._assigned(flow, path) for flow in self._assignments if flow.variable is variable]
        for key, value in self._additions[variable].values():
            assigned.append(
                self._of_item(value, path[1:]) if key is None else self._of_entry(tree.Pair(key, value), path)
            )
        self._depth -= 1
        declared = self._declared(variable)
        if declared and _is_collection(variable.type):
            declared = _level_of_item(variable.type, path)
        return max(declared, self._unassigned.get(variable, Level.PLAIN), *assigned)

    def _of_entry(self, pair: tree.Pair, path: Path) -> Level:
        """What one entry of a dict adds to the level of the item at the path."""
        if isinstance(pair.key, tree.Star):
            return self._of_item(pair.key.value, path)
        if path[0] == EACH:
            return self.of(pair.key)
        if path[0] != _VALUE and isinstance(pair.key, str | int) and pair.key != path[0]:
            return Level.PLAIN
        return max(self._tested(pair.key), self._of_item(pair.value, path[1:]))

    def _of_built_item(self, call: tree.BuiltInCall | tree.MethodCall, index: int | str, rest: Path) -> Level | None:
        """Returns None unless the call only arranges the items of its arguments."""
        if any(isinstance(argument, tree.Star) for argument in call.arguments):
            return None
        match call, rest:
            case tree.BuiltInCall("zip", iterables), (position, *inner) if _is_index(position, iterables):
                return self._of_item(iterables[position], (EACH, *inner))
            case tree.BuiltInCall("enumerate", [iterable, *start], keywords), (0, *_):
                return max(self._of_length(iterable), self._computed([start, keywords]))
            case tree.BuiltInCall("enumerate", [iterable, *_]), (1, *inner):
                return self._of_item(iterable, (EACH, *inner))
            case tree.BuiltInCall(name, [iterable]), _ if name in _REPEATING_FUNCTIONS:
                return self._of_item(iterable, (EACH, *rest))
            case tree.BuiltInCall("dict", [], keywords), _ if not walker.contains(keywords, tree.Star):
                pairs = [tree.Pair(key, value) for key, value in keywords.items()]
                return self._of_item(tree.DictDisplay(pairs), (index, *rest))
            case tree.BuiltInCall("dict", [tree.BuiltInCall("zip", [keys, _])], keywords), () if not keywords:
                return self._of_item(keys, (EACH,)) if index == EACH else None
            case tree.MethodCall(owner, "items", []), (0 | 1 as position, *inner):
                return self._of_item(owner, (_VALUE if position else EACH, *inner))
            case tree.MethodCall(owner, "values", []), _:
                return self._of_item(owner, (_VALUE, *rest))
            case _:
                return None

    def _of_length(self, iterable: walker.Code) -> Level:
        """A list of secrets has a plain length. The length of a secret is a secret."""
        if not (level := self._tested(iterable)):
            return level
        match iterable:
            case ir.Variable() if self._depth < _ALIASES_MAX and not self._may_be_secret_whole(iterable):
                flows = [flow for flow in self._assignments if flow.variable is iterable]
                self._depth += 1
                levels = [self._of_length(flow.value) if flow.path == () else level for flow in flows]
                self._depth -= 1
                return max(levels, default=Level.PLAIN)
            case ir.Sensitivity(ir.Output(keeps_secrets=False) as output) if _is_collection(output.annotation):
                return Level.PLAIN
            case ir.Sensitivity(tree.Attribute(owner)) if _is_collection(self._workflow.type_of(iterable)):
                return self._tested(owner)
            case tree.BuiltInCall(name, [*iterables]) if name in ("zip", "enumerate", *_REPEATING_FUNCTIONS):
                return max(map(self._of_length, iterables), default=level)
            case tree.MethodCall(owner, "items" | "keys" | "values", []) if not self._masking.called(iterable):
                return self._of_length(owner)
            case tree.ListDisplay(items) | tree.TupleDisplay(items) if not walker.contains(items, tree.Star):
                return Level.PLAIN
            case tree.Comprehension("list" | "generator", _, clauses):
                return self._of_clauses(clauses)
            case _:
                return level

    def _may_be_secret_whole(self, variable: ir.Variable) -> bool:
        """Whether its type or a mutation, and not only an assignment, can make its length a secret."""
        is_declared = self._declared(variable) is Level.SECRET and not _is_collection(variable.type)
        return is_declared or self._unassigned.get(variable) is Level.SECRET

    def _of_clauses(self, clauses: Sequence[tree.ForClause]) -> Level:
        """The level of the number of items that a comprehension has."""
        return max(max(self._of_length(clause.iterable), self._tested(clause.conditions)) for clause in clauses)

    def _mutate(self, flow: Flow) -> None:
        if flow.is_rough or not (level := self.of(flow.value)):
            return
        receiver = self._workflow.type_of(flow.receiver)
        if flow.field:
            level = self._stored(receiver, {flow.field: flow.value})
        changed = self._workflow.changed_by(flow.variable, flow.is_deep)
        if not flow.field and not level_of_type(receiver):
            origins = [each.value for each in self._masking.assignments if each.variable in changed]
            if any(ir.root_of(each) in changed for each in walker.find([flow.receiver, origins], tree.Attribute)):
                level = Level.SECRET  # The object may be in a field whose type has no mask, and so passes for plain.
        addition = self._workflow.addition_of(flow) if level is self.of(flow.value) else None
        for variable, is_deep in changed.items():
            if addition is not None and variable is flow.variable and not is_deep:
                self._raise(variable, level)
                self._additions[variable][id(flow)] = addition
            else:
                self._change(variable, level)

    def _mutate_arguments(self, call: tree.Node) -> None:
        """A function can copy a masked field of its argument into another field."""
        for id, given in self._masking.bound_calls(call):
            mutated = self._workflow.to.module.mutated.get(id, set()) & given.keys()
            for variable, level in self._inside(id, given)._variables.items():
                if level is Level.SECRET and variable.name in mutated and id not in self._masking.of_awaitables:
                    for changed in self._masking.changed_by(given[variable.name]):
                        self._change(changed, level)

    def _inside(self, id: str, given: Mapping[str, tree.Expression]) -> _Levels:
        return self._workflow.inside(id, frozenset(name for name, code in given.items() if self.of(code)))

    def of_results(self, results: walker.Code) -> Level:
        """The level of a function's results. A method may call itself by its name, which adds no further result."""
        if self._is_reading_results:
            return Level.PLAIN
        self._is_reading_results = True
        level = self.of(results)
        self._is_reading_results = False
        return level

    def of(self, code: walker.Code) -> Level:
        match code:
            case ir.Revealed() | tree.IsInstance() | tree.BuiltInCall("type") | tree.Attribute(_, "__class__"):
                return Level.PLAIN
            case ir.Variable():
                return max(self._declared(code), self._variables.get(code, Level.PLAIN))
            case ir.Wrapper(inner):
                return Level.SECRET if code is SECRET else self.of(inner)
            case ir.Output():
                given = self.of(code.given) if code.keeps_secrets else Level.PLAIN
                is_same_record = given is Level.FIELDS and level_of_type(code.annotation)
                return Level.SECRET if given and not is_same_record else level_of_type(code.annotation)
            case tree.Attribute() | tree.MethodCall() | tree.FunctionCall() if self._masking.called(code):
                return self._of_call(code)
            case tree.Attribute(owner, name):
                return self._of_field(owner, name, default=Level.SECRET)
            case tree.New(id) | tree.Restore(id) | tree.Validate(id):
                kind = self._workflow.classes[id]
                return max(self._stored(kind, fields_set_by(code)), self._of_class(id))
            case tree.NewModel(id):
                return max(self._computed(walker.children(code)), self._of_class(id))
            case tree.NewException(id) if self._of_class(id):
                return Level.SECRET
            case tree.MethodCall(original) | tree.BuiltInCall(_, [original]) if fields := fields_set_by(code):
                return max(self.of(original), self._stored(self._workflow.type_of(original), fields))
            case _:
                return self._of_operation(code)

    def _declared(self, variable: ir.Variable) -> Level:
        if variable not in self._masking.declared:
            return Level.PLAIN
        return level_of_type(variable.type) or Level.SECRET  # The result of a nested function has no type.

    def _of_class(self, id: str) -> Level:
        return Level.FIELDS if id in self._masking.classes else Level.PLAIN

    def _of_operation(self, code: walker.Code) -> Level:
        match code:
            case tree.Item(tree.TupleDisplay([*_, last]), -1) if not isinstance(last, tree.Star):
                return self.of(last)
            case tree.Item(ir.Variable() as owner, str(key)) if key in (items := self._typed_items(owner)):
                return level_of_type(items[key])
            case tree.Item(owner, int(index)) if index >= 0:
                return self._of_item(owner, (index,))
            case tree.Item(owner, str(key)):
                return self._of_item(owner, (key,))
            case tree.MethodCall(owner, "get", [str(key), *default]):
                return max(self._of_item(owner, (key,)), self._highest(default))
            case tree.Item(owner, index):
                return max(self.of(owner), self._computed(index))
            case tree.Let(_, value) | tree.LambdaExpression(_, value):
                return self.of(value)
            case tree.Choose(test, then, otherwise):
                return max(self._tested(test), self.of([then, otherwise]))
            case tree.Comprehension(_, element, clauses):
                return max(self.of(element), self._of_clauses(clauses))
            case tree.BuiltInCall("map", [tree.LambdaExpression() as function, *iterables]):
                return max(self.of(function), self._tested(iterables))
            case tree.BuiltInCall("len" | "bool") | tree.UnaryOp("not") | tree.Compare("is" | "is not"):
                return self._tested(walker.children(code))
            case tree.BuiltInCall(name, [iterable], keywords) if name in _ITERATING_FUNCTIONS:
                return max(self._of_item(iterable, (EACH,)), self._highest(keywords.values()))
            case tree.MethodCall(owner, "keys", []):
                return self._of_item(owner, (EACH,))
            case tree.BuiltInCall(name) if name in _KEEPING_FUNCTIONS:
                return self._highest(walker.children(code))
            case tree.MethodCall(_, name) if name in _KEEPING_METHODS:
                return self._highest(walker.children(code))
            case tree.Display() | tree.DictDisplay() | tree.Pair() | tree.Star() | tree.AndOp() | tree.OrOp():
                return self._highest(walker.children(code))
            case tree.BinaryOp("+" | "|") | tree.InPlaceOp("+" | "|") | tree.SharedConstant() | tree.RequireMethod():
                return self._highest(walker.children(code))
            case tree.Node():
                return self._computed(walker.children(code))
            case _:  # A literal, or a collection of expressions
                return self._highest(walker.children([code]))

    def _typed_items(self, variable: ir.Variable) -> Mapping[str, Annotation]:
        """The types of a TypedDict's items, if only they put masked data into the variable."""
        if not is_typeddict(kind := class_of(variable.type)) or is_masked_whole(variable.type):
            return {}
        is_declared = variable in self._masking.declared and self._masking.is_only_declared(variable)
        return hints_of(kind) if is_declared and not self._variables.get(variable) else {}

    def _highest(self, parts: Iterable[walker.Code]) -> Level:
        return max(map(self.of, parts), default=Level.PLAIN)

    def _computed(self, code: walker.Code) -> Level:
        """The level of a value that may quote any part of the code."""
        return Level.SECRET if self.of(code) else Level.PLAIN

    def _tested(self, code: walker.Code) -> Level:
        """The level of a value that depends only on the number of records, or on their presence."""
        return Level.SECRET if self.of(code) is Level.SECRET else Level.PLAIN

    def _of_field(self, owner: tree.Expression, name: str, default: Level) -> Level:
        if (level := self.of(owner)) is not Level.FIELDS:
            return level
        return max(self._workflow.field_levels(self._workflow.type_of(owner), name), default=default)

    def _stored(self, owner: Annotation, fields: Mapping[str, walker.Code]) -> Level:
        """The level of a record whose fields get these values."""
        given = {name: level for name, code in fields.items() if (level := self.of(code))}
        for name, level in given.items():
            if level > min(self._workflow.field_levels(owner, name), default=Level.PLAIN):
                return Level.SECRET
        return Level.FIELDS if given else Level.PLAIN

    def _of_call(self, call: tree.Attribute | tree.MethodCall | tree.FunctionCall) -> Level:
        found = [self._tested(walker.children(call))]
        if isinstance(call, tree.Attribute):  # Another class may have a field with the name of this property.
            found.append(self._of_field(call.owner, call.name, default=Level.PLAIN))
        elif isinstance(call, tree.MethodCall) and not is_record(class_of(self._workflow.type_of(call.receiver))):
            found.append(self._of_operation(call))  # It may be a built-in method with the same name.
        for id, given in self._masking.bound_calls(call):
            returns = walker.find(self._workflow.to.module.functions[id].body, tree.Return)
            found.append(self._inside(id, given).of_results([each.value for each in returns]))
            found.append(Level.SECRET if self._masking.result_of(id) in self._masking.declared else Level.PLAIN)
        return max(found)
