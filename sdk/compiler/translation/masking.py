"""Finds the variables that can hold masked data.

The analysis ignores the order of statements: a variable is masked for the whole run if any assignment or mutation can
bring masked data into it. It follows data, not decisions: a branch on a masked value masks nothing.

The constructs report the assignments and mutations that they translate. The other flows are read from the finished IR:
through calls, callbacks and exceptions.

The answers of a secret vote are masked in the same way, but a count of them is not.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain
from typing import Final, NamedTuple, get_args

from konik.api.programs import tree, walker
from konik.sdk.compiler import effects, ir
from konik.sdk.compiler.ir import Block, Output, Sensitivity, Thread, Variable, root_of
from konik.sdk.compiler.translation.module import Module, content_type
from konik.sdk.compiler.types import Annotation, class_of, is_immutable
from konik.sdk.errors import TaskSignatureError, WorkflowSyntaxError
from konik.sdk.language.class_paths import class_path
from konik.sdk.language.primitives import Failure
from konik.sdk.values import schema
from konik.sdk.values.annotations import declares_mask
from konik.sdk.values.records import is_record

SECRET = Sensitivity(None, True)
"""Stands for masked data that is no value of the workflow, such as the text of a step's failure."""
_UNCAUGHT = Sensitivity(None, True)
"""Like `SECRET`, for a business error with masked content that the `except` clause does not name."""

_COUNTS: Final = frozenset({"all", "any", "len", "sum"})

Path = tuple[int | str, ...]
EACH: Final = -1
"""In a path, it stands for each item that a loop gets."""
Refuse = Callable[[str], WorkflowSyntaxError]
"""Makes an error with this message at a line of the user's."""


class Flow(NamedTuple):
    """The variable, or the object that it refers to, may keep something of the value."""

    variable: Variable
    value: walker.Code
    is_deep: bool = False
    """Whether a mutation may change an object inside the variable's object."""
    receiver: tree.Expression = None
    """The expression whose object a mutation changes."""
    field: str = ""
    """The field of that object which it assigns, if any."""
    is_quoted: bool = False
    """Whether the variable is an exception, whose text may quote the value."""
    is_rough: bool = False
    """Whether the variable gets only a part of the value, which other flows describe."""
    path: Path | None = None
    """The indexes of the part that the variable gets, if they are known. It is empty for the whole value."""


class Shown(NamedTuple):
    """A value that readers see, except for what its annotation masks."""

    code: tree.Expression
    annotation: Annotation
    subject: str
    advice: str
    refuse: Refuse
    is_in_part: bool = False
    """Whether they see the unmasked items of a tuple or a TypedDict that has masked ones."""


class Hidden(NamedTuple):
    """A value for a parameter, field, variable or result that is declared as masked."""

    code: walker.Code
    subject: str
    refuse: Refuse
    variable: Variable | None = None
    """The variable that gets the value. If it has others, a literal is only a placeholder."""
    is_outgoing: bool = False
    """Whether it is a result, a reply or an event's content, where a literal stands for "no secret this time"."""


@dataclass
class Masking:
    declared: set[Variable] = field(default_factory=set)
    """Variables whose annotation is masked, or has a masked field."""
    names: dict[Variable, str] = field(default_factory=dict)
    """The declared variables whose mask is not a record field's, each with its name in a migration's report."""
    shown: list[Shown] = field(default_factory=list)
    hidden: list[Hidden] = field(default_factory=list)
    is_revealing: bool = False
    """Whether the argument of `reveal` is being translated."""
    assignments: list[Flow] = field(default_factory=list)
    mutations: list[Flow] = field(default_factory=list)
    _derived: set[Variable] = field(default_factory=set)
    _ballots: set[Variable] = field(default_factory=set)
    """Variables that can hold an answer of a secret vote, or something that is computed from one."""
    _has_secret_vote: bool = False
    classes: set[str] = field(default_factory=set)
    """The ids of the classes that have a masked field or masked content."""
    of_awaitables: set[str] = field(default_factory=set)
    """The methods of the compiler's coroutines and tasks. The constructs report what such an object gets."""
    _functions: Mapping[str, tree.FunctionDefinition] = field(default_factory=dict)
    _results: dict[str, Variable] = field(default_factory=dict)
    _members: dict[str, list[str]] = field(default_factory=lambda: defaultdict(list))
    """The functions of the methods and properties with each name."""

    def on_assignment(
        self, variable: Variable, value: walker.Code, *, is_rough: bool = False, path: Path | None = None
    ) -> None:
        self.assignments.append(Flow(variable, value, is_rough=is_rough, path=path))

    def on_mutation(self, receiver: tree.Expression, value: walker.Code, field: str = "") -> None:
        """The object of `receiver` may keep something of `value`, in this field if that is known."""
        root, is_deep = root_of(receiver), not isinstance(receiver, Variable)
        variables = [root] if root else _mutable_in(receiver)
        self.mutations += [Flow(each, value, is_deep, receiver, field) for each in variables]

    def values_of(self, variable: Variable) -> list[walker.Code]:
        """The expressions that are assigned to the variable, or stored in its object."""
        flows = chain(self.assignments, self.mutations)
        return [each.value for each in flows if each.variable is variable and not each.is_quoted]

    def result_of(self, function: str) -> Variable:
        """A stand-in for the masked data that a function of the module makes without being given any."""
        return self._results.setdefault(function, Variable(function, None, str))  # Immutable, so it has no aliases.

    def solve(
        self, threads: Sequence[Thread], module: Module, fails_masked: Callable[[ir.Step], bool], errors: Sequence[type]
    ) -> None:
        """Propagates masks until nothing changes. Call it once, after the whole workflow is translated.

        `fails_masked` says whether a step can fail with masked data although it was given none. Any step can
        raise one of the `errors`, whose content is masked.
        """
        self._read_module(module)
        blocks = [*(each.body for each in threads), *(each.body for each in module.functions.values())]
        parts = walker.find(blocks, tree.Form)
        self._add_callbacks(parts)
        self._add_missing_keys(parts)
        self._add_calls(parts)
        caught = self._add_exceptions(blocks, threads, fails_masked, errors)
        self._propagate(self._derived, self._has_secret)
        self._has_secret_vote = any(step.node.user_task.is_secret for step in walker.find(blocks, ir.Step))
        self._propagate(self._ballots, self.has_ballot)
        # A failure that is raised again keeps its own mask. Only a name for it can reveal its text.
        self._derived -= caught

    def _propagate(self, holders: set[Variable], is_in: Callable[[walker.Code], bool]) -> None:
        """Adds the variables that get a value for which `is_in` holds. That test reads `holders`."""
        size = -1
        while size != (size := len(holders)):
            holders.update(self.changed(each for each in self.mutations if is_in(each.value)))
            for variable, value, *_ in self.assignments:
                if variable not in holders and is_in(value):
                    holders.add(variable)

    def is_only_declared(self, variable: Variable) -> bool:
        """Whether the variable's masked data is only where its type says."""
        return variable not in self._derived and variable not in self._ballots

    def is_masked(self, code: walker.Code) -> bool:
        """Whether an expression or a step-free statement touches masked data."""
        return self._has_secret(code) or self.has_ballot(code)

    def has_ballot(self, code: walker.Code) -> bool:
        """Whether the code touches an answer of a secret vote, other than to count it."""
        if not self._has_secret_vote:
            return False
        match code:
            case Variable():
                return code in self._ballots
            case Output():
                return code.is_ballot or self.has_ballot(code.given)
            case ir.Revealed():
                return False
            case tree.BuiltInCall(name) if name in _COUNTS:
                return False
            case _:
                return any(map(self.has_ballot, walker.children(code)))

    def _has_secret(self, code: walker.Code) -> bool:
        return any(map(self._is_masked_node, walker.walk(code, descend=_is_unmarked)))

    def _is_masked_node(self, node: tree.Node) -> bool:
        match node:
            case Variable():
                return node in self.declared or node in self._derived
            case ir.Constant() | ir.Revealed():
                return False
            case Sensitivity(is_masked=True):
                return True
            case Sensitivity():  # An unmasked field is trusted only if its record has arrived as declared.
                if isinstance(owner := ir.owner_of(node), ir.Constant):
                    return False
                return owner in self._derived if isinstance(owner, Variable) else self._was_given_mask(owner)
            case tree.New(id) | tree.NewModel(id) | tree.Restore(id) | tree.Validate(id) | tree.NewException(id):
                return id in self.classes
            case _:
                return self._was_given_mask(node) or any(self._has_secret(self.result_of(x)) for x in self.called(node))

    def _was_given_mask(self, code: walker.Code) -> bool:
        return isinstance(code, Output) and self._has_secret(code.given)

    def called(self, code: tree.Node) -> list[str]:
        """The functions of the module that an expression itself may call."""
        match code:
            case tree.FunctionCall(id):
                return [id]
            case tree.MethodCall(_, name) | tree.Attribute(_, name):
                return self._members.get(name, [])
            case _:
                return []

    def bound_calls(self, code: tree.Node) -> Iterator[tuple[str, dict[str, tree.Expression]]]:
        """Like `called`, with the arguments that each function gets, by the names of its parameters."""
        if (call := _as_call(code)) is None:
            return
        positional = [call.receiver, *call.arguments] if isinstance(call, tree.MethodCall) else call.arguments
        for id in filter(self._functions.__contains__, self.called(call)):
            yield id, dict(zip(self._functions[id].parameters, positional, strict=False)) | dict(call.keywords)

    def changed_by(self, receiver: tree.Expression) -> Iterable[Variable]:
        """The variables through which a change of the object of `receiver` may be seen, or their origins."""
        return self.changed(Flow(each, None, receiver is not each) for each in _mutable_in(receiver))

    def changed(self, mutations: Iterable[Flow]) -> dict[Variable, bool]:
        """The variables whose objects these mutations may change, each with whether that reaches inner objects."""
        changed, holders = dict[Variable, bool](), set[Variable]()
        mutables = dict[int, list[Variable]]()

        def mutable_in(value: walker.Code) -> list[Variable]:
            """Each round of the loop below asks for the same values."""
            if id(value) not in mutables:
                mutables[id(value)] = _mutable_in(value)
            return mutables[id(value)]

        def mark(variables: Iterable[Variable], is_deep: bool) -> None:
            for each in variables:
                changed[each] = changed.get(each, False) or is_deep
                holders.update([each] if is_deep else ())

        for each in mutations:
            mark([each.variable], each.is_deep)
        size = 0
        while size != (size := len(changed) + sum(changed.values()) + len(holders)):
            for variable, value, *_ in self.assignments:
                if variable in changed:  # The object may be a part of what it was assigned from.
                    mark(mutable_in(value), True)
            for variable, value, *_ in chain(self.assignments, self.mutations) if holders else ():
                if not is_immutable(variable.type) and not holders.isdisjoint(mutable_in(value)):
                    holders.add(variable)
            for variable, value, *_ in self.mutations:
                if variable in holders:  # The changed inner object may be one that was stored here.
                    mark(mutable_in(value), True)
        return changed

    # Flows that are read from the IR

    def _read_module(self, module: Module) -> None:
        self._functions = module.functions
        self.classes = {id for kind, id in module.class_ids.items() if holds_mask(kind)}
        for id, function in module.functions.items():
            self.on_assignment(self.result_of(id), list(_codes(function.body)))
        for kind in (each for each in module.class_ids if each.__module__ == f"{__package__}.asyncio_objects"):
            self.of_awaitables.update(module.entry(kind).get("methods", {}).values())
        for entry in module.classes.values():
            for name, id in (entry.get("methods", {}) | entry.get("properties", {})).items():
                self._members[name].append(id)

    def _add_callbacks(self, parts: list[tree.Form]) -> None:
        """The parameters of a `key=` or of the function of `map` receive parts of the other arguments."""
        for arguments in filter(None, map(_arguments, parts)):
            data = [each for each in arguments if not ir.is_lambda(each)]
            for callback in (each for each in arguments if isinstance(each, tree.LambdaExpression)):
                for variable in _named(callback.parameters, callback.body):
                    self.on_assignment(variable, data)

    def _add_missing_keys(self, parts: list[tree.Form]) -> None:
        """Reading a missing key of a defaultdict stores that key."""
        makes_one = any(isinstance(each, tree.BuiltInCall) and each.name == "collections.defaultdict" for each in parts)
        for each in parts:
            if isinstance(each, tree.Item) and (root := root_of(each.owner)) is not None:
                kind = class_of(root.type)
                # `root.type` says nothing about a container inside the variable, and a plain `dict` annotation fits a
                # defaultdict too.
                may_be_one = each.owner is not root or kind is None or issubclass(kind, dict)
                if kind is defaultdict or (makes_one and may_be_one):
                    self.on_mutation(each.owner, each.index)

    def _add_calls(self, parts: list[tree.Form]) -> None:
        """A function that changes the object of a parameter may store any of its arguments there."""
        pending: list[tuple[Variable, tree.Expression, list[tree.Expression], bool]] = []
        for call in filter(None, map(_as_call, parts)):
            for id, given in self.bound_calls(call):
                for parameter in _named(given, self._functions[id].body):
                    pending.append((parameter, given[parameter.name], _arguments(call), id in self.of_awaitables))
        found: set[tuple[int, bool]] = set()
        size = -1
        while pending and size != (size := len(found)):
            changed = self.changed(self.mutations)
            for index, (parameter, argument, arguments, is_rough) in enumerate(pending):
                if parameter in changed and (index, changed[parameter]) not in found:
                    found.add((index, changed[parameter]))
                    is_deep = changed[parameter] or not isinstance(argument, Variable)
                    for each in _mutable_in(argument):
                        self.mutations.append(Flow(each, arguments, is_deep, argument, is_rough=is_rough))

    def _add_exceptions(
        self,
        blocks: list[tree.Block],
        threads: Sequence[Thread],
        fails_masked: Callable[[ir.Step], bool],
        errors: Sequence[type],
    ) -> set[Variable]:
        """A caught exception may quote anything that its `try` has touched. Returns the variables that catch."""

        def touched(block: Block) -> Iterator[walker.Code]:
            yield from _codes(block)
            for step in walker.find(block, ir.Step):
                for branch in effects.branches_of(step, threads):
                    yield from touched(branch.body)
                yield from [SECRET] if fails_masked(step) else ()

        found = set[Variable]()
        masked_names = {name for kind in errors for base in kind.__mro__ for name in (base.__name__, class_path(base))}
        for each in (each for each in ir.statements_in(blocks) if isinstance(each, ir.Try)):
            if not any(clause.target for clause in each.handlers):
                continue
            # The exception of an interrupt handler is raised at any step.
            has_step = walker.contains(each.body, ir.Step)
            handlers = [it.body for it in threads if it.is_handler and has_step]
            sources = [code for block in (each.body, *handlers) for code in touched(block)]
            for clause in each.handlers:
                if clause.target is not None:
                    may_catch = not clause.classes or not masked_names.isdisjoint(clause.classes)
                    content = [SECRET if may_catch else _UNCAUGHT] if errors and has_step else []
                    self.assignments.append(Flow(clause.target, [*sources, *content], is_quoted=True))
                    found.add(clause.target)
        return found


def is_masked_whole(annotation: Annotation) -> bool:
    """Whether the annotation itself spells a mask, and not only a class in it."""
    return declares_mask(annotation) or any(map(is_masked_whole, get_args(annotation)))


def holds_mask(kind: type) -> bool:
    """Whether the class is a record with a masked field, or a business error with masked content."""
    try:
        annotation = kind if is_record(kind) else None
        if issubclass(kind, Failure):
            annotation = content_type(kind)
        return annotation is not None and schema.is_masked(annotation)
    except NameError, TaskSignatureError:  # No value of it can be sent.
        return False


def _codes(block: tree.Block) -> Iterator[tree.Expression | tree.Statement]:
    """The expressions and simple statements of a block, at any depth."""
    for statement in ir.statements_in(block):
        yield from ir.expressions_of(statement)
        yield from statement.cause if isinstance(statement, tree.RaiseError) else ()


def _arguments(code: tree.Node) -> list[tree.Expression]:
    """The receiver and the arguments of a call. Empty for another expression."""
    match code:
        case tree.BuiltInCall(_, positional, keywords) | tree.FunctionCall(_, positional, keywords):
            return [*positional, *keywords.values()]
        case tree.MethodCall(receiver, _, positional, keywords):
            return [receiver, *positional, *keywords.values()]
        case _:
            return []


def _as_call(code: tree.Node) -> tree.MethodCall | tree.FunctionCall | None:
    """Reading an attribute may call a property."""
    if isinstance(code, tree.Attribute):
        return tree.MethodCall(code.owner, code.name)
    return code if isinstance(code, tree.MethodCall | tree.FunctionCall) else None


def _is_unmarked(node: tree.Node) -> bool:
    return not isinstance(node, Sensitivity)


def _variables_in(code: walker.Code) -> list[Variable]:
    leaves = (each for each in walker.walk(code, descend=_is_unmarked) if isinstance(each, Variable | Sensitivity))
    return [each for each in map(root_of, leaves) if each is not None]


def _named(names: Iterable[str], code: walker.Code) -> set[Variable]:
    return {each for each in _variables_in(code) if each.name in names}


def _mutable_in(code: walker.Code) -> list[Variable]:
    return [each for each in _variables_in(code) if not is_immutable(each.type)]
