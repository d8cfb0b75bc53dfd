"""The state of one translation from Python's syntax tree to IR.

The modules in `constructs` register what each class of syntax means with `statement` and `expression`. Syntax without
a registration is refused.

A step cannot be part of an expression. Translating `a() + b()` therefore emits both steps as statements, saves the
first result in a temporary, and gives an expression over the results.
"""

import ast
import sys
from collections import Counter
from collections.abc import Callable, Generator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import cached_property, partial, singledispatch
from inspect import Parameter
from itertools import count
from types import ModuleType
from typing import Any, NamedTuple, TypeGuard, assert_never, cast

from google.protobuf.internal.containers import RepeatedCompositeFieldContainer

from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest, PutWorkflowEventDefRequest
from konik.api.pb.expressions_pb2 import PermitRequest, VariableAssignment
from konik.api.pb.limits_pb2 import PutLimitRequest
from konik.api.pb.user_task_requests_pb2 import PutUserTaskDefRequest
from konik.api.pb.wf_spec_pb2 import InterruptDef, Node
from konik.api.programs import tree, walker
from konik.api.programs.tree import Expression, Statement
from konik.sdk.compiler import catalog, effects, ir
from konik.sdk.compiler.source import Source, heading_of
from konik.sdk.compiler.translation import probes
from konik.sdk.compiler.translation.call_flows import CallFlows, Region, Regions
from konik.sdk.compiler.translation.envelopes import Envelopes, check_use, mismatch
from konik.sdk.compiler.translation.masking import Hidden, Masking, Path, Refuse, Shown, is_masked_whole
from konik.sdk.compiler.translation.module import Module, NotData, has_private_class
from konik.sdk.compiler.translation.omissions import Omissions
from konik.sdk.compiler.translation.operands import BoundMethod, Closure, Computed, Known, Operand, Scope, type_of
from konik.sdk.compiler.translation.uses import Operation, Use
from konik.sdk.compiler.types import Annotation, conflicts, is_immutable, named
from konik.sdk.errors import TaskSignatureError, WorkflowError, WorkflowSyntaxError
from konik.sdk.language import votes
from konik.sdk.language.class_paths import class_path
from konik.sdk.language.primitives import Callee, Event
from konik.sdk.language.tasks import Task
from konik.sdk.source_files import Definition
from konik.sdk.values import schema
from konik.sdk.values.records import UnreadableAnnotation


@dataclass
class Definitions:
    """Each kind is keyed by its name on the cluster, in the order of first use."""

    tasks: dict[str, Task[Any]] = field(default_factory=dict)
    events: dict[str, PutExternalEventDefRequest] = field(default_factory=dict)
    event_objects: list[Event[Any]] = field(default_factory=list)
    thrown: dict[str, PutWorkflowEventDefRequest] = field(default_factory=dict)
    declarations: set[str] = field(default_factory=set)
    """Each external event as one line of Python."""
    forms: dict[str, PutUserTaskDefRequest] = field(default_factory=dict)
    first_asks: dict[type, Refuse] = field(default_factory=dict)
    """The line at which each form's class is first asked."""
    distinct_keys: dict[str, str | None] = field(default_factory=dict)
    """The `distinct` key of each form that has one, by the name of its step. None stands for a computed key."""
    votes: list[Annotation] = field(default_factory=list)
    """The type of each vote's list of answers."""
    limits: dict[str, PutLimitRequest] = field(default_factory=dict)
    children: dict[str, Callee] = field(default_factory=dict)
    annotations: list[Any] = field(default_factory=list)
    """The annotations of inputs and event contents, which may need StructDefs."""
    exchanged: dict[tuple[str, str], Any] = field(default_factory=dict)
    """The annotations of events, replies and forms, as in `Compiled.exchanged`."""
    sources: list[Source] = field(default_factory=list)
    """The helper functions and methods that were compiled."""


Consumer = Callable[[list[Operand], Callable[[], bool]], list[Operand] | None]

STEPS_MAX = 2_000
"""The steps of one workflow. Each call of a helper function counts that function's steps again."""

MODULE_STATE = "this changes a global object, and runs share no state. Copy it first, or change it in a @task"

IMPORT_IT = "Import its names at the top of the module, and not under `if TYPE_CHECKING`"

_WRAPPING_DEPTH = 8
"""The levels that the graph adds around a statement of the user's."""


class NeedsInlining(Exception):
    """The helper function that is being translated has a step, so it cannot be a function of the module."""


class NeedsVariable(Exception):
    """A name that was resolved at compile time gets different functions in different runs."""

    def __init__(self, key: tuple[object, str]) -> None:
        self.key = key
        """The function that has the name, and the name."""


class NeedsSpecialMethods(Exception):
    """A check has traced an instance of the class to an operation whose operand had no type in the translation."""

    def __init__(self, kind: type) -> None:
        self.kind = kind


class Crash(Exception):
    """An unexpected exception, which is its cause, has interrupted the translation of a statement.

    It is no WorkflowError, because the translator treats that as a sign that programs cannot run a method.
    """

    def __init__(self, source: Source, node: ast.AST) -> None:
        self.source, self.node = source, node


@dataclass(eq=False)
class OmittedStatement(ast.stmt):
    """Stands for a statement that `Omissions` leaves out."""

    original: ast.stmt


@dataclass(eq=False)
class OmittedExpression(ast.expr):
    """Stands for an expression that `Omissions` leaves out."""

    original: ast.expr


@dataclass(frozen=True)
class Activation:
    """One call of a function, as far as `return` is concerned."""

    tree: Definition
    inlined: ir.Inlined | None = None
    """None for a function of the module."""
    result: ir.Variable | None = None
    returns: Annotation = None
    returned: list[Annotation] = field(default_factory=list, compare=False)
    """The type of each `return` that is translated so far."""
    function: object = None
    """The function that is inlined, or the one that defines it."""


@dataclass(frozen=True)
class Context:
    """What surrounds the code that is being translated."""

    scope: Scope
    thread: ir.Thread | None
    """None inside a function of the module."""
    block: ir.Block
    """Receives the statements that are emitted."""
    calls: tuple[Activation, ...]
    """The functions that are being translated, outermost first."""
    place: ir.Place | None = None
    can_return: bool = True
    in_loop: bool = False
    loops: tuple[ast.stmt, ...] = ()
    """The loops that repeat this code, including those around the call of an inlined function."""
    item: ir.Inlined | None = None
    """The body of the enclosing parallel loop, which `continue` leaves."""
    is_conditional: bool = False
    regions: Regions = ()
    handled: ir.Variable | None = None
    """The exception of the enclosing `except` clause."""
    deadline: ir.Variable | None = None
    """The earliest deadline of the enclosing `timeout` blocks."""
    blocks: tuple[tuple[ir.Permit, ...], ...] = ()
    """The permits of the enclosing `with limit:` blocks of this thread, outermost first."""
    outer_blocks: tuple[tuple[ir.Permit, ...], ...] = ()
    """The permits of the blocks of the threads that wait for this one."""
    is_racing: bool = False
    """Whether it is inside an option of `first`."""
    may_add_steps: bool = True
    """False where only an expression can stand. The compiler then adds no step that the code can do without."""
    is_shielded: bool = False
    cancellations: tuple[ir.Variable, ...] = ()
    """The exceptions of the enclosing `except` clauses that can catch a cancellation."""
    awaited: ast.expr | None = None
    unused: ast.expr | None = None
    """The function in the statement `await function(…)`, whose result nothing reads."""
    raced: tuple[ast.expr, ...] = ()
    """The calls whose results go straight to `first`, which awaits them if they are async."""
    task_arguments: tuple[ast.expr, ...] = ()
    """The arguments of the task call that is being translated."""
    on_yield: Mapping[ast.Yield, Callable[[], None]] = frozendict()
    """For the `yield` of each context manager that is being inlined, what translates the block of its `with`."""


class Access(NamedTuple):
    """A read or a change of a variable, for the checks of concurrent code."""

    variable: ir.Variable
    node: ast.AST
    source: Source
    is_change: bool
    is_mutation: bool = False
    is_augmented: bool = False
    """Whether it is the target of an assignment such as `+=`."""
    spans_step: bool = False
    """Whether that assignment has a step between its read and its write."""


class MemberUse(NamedTuple):
    """An attribute or method of a value. It is resolved once all classes are known."""

    name: str
    owner: Annotation
    keywords: tuple[str, ...] | None
    """None unless it is called."""
    node: ast.AST
    source: Source
    is_optional: bool = False
    """Whether `hasattr` or `getattr` allows for a value without it."""


class Restart(NamedTuple):
    """One call of `restart`. It returns from `left`, which gets the workflow's body once that is translated."""

    step: ir.Step
    inputs: dict[str, Expression]
    expressions: dict[str, Expression]
    """The expressions that have computed the `inputs`."""
    read: set[ir.Variable]
    """The variables that the arguments name."""
    left: ir.Inlined
    place: ir.Place | None
    node: ast.AST
    source: Source


@dataclass
class Translator:
    workflow: Callable[..., Any]
    context: Context
    module: Module = field(default_factory=Module)
    call_flows: CallFlows = field(default_factory=CallFlows)
    masking: Masking = field(default_factory=Masking)
    envelopes: Envelopes = field(default_factory=Envelopes)
    omissions: Omissions = field(default_factory=Omissions)
    definitions: Definitions = field(default_factory=Definitions)
    threads: list[ir.Thread] = field(default_factory=list)
    inputs: dict[ir.Variable, Parameter] = field(default_factory=dict)
    interrupts: list[InterruptDef] = field(default_factory=list)
    restarts: list[Restart] = field(default_factory=list)
    accesses: list[Access] = field(default_factory=list)
    changes: list[tuple[Expression, str, Refuse]] = field(default_factory=list)
    """The object of each change in place, the field that it assigns, if any, and its line."""
    members: list[MemberUse] = field(default_factory=list)
    uses: list[Use] = field(default_factory=list)
    own_uses: int = 0
    """How many of them are in the code that the workflow itself calls. The others are in methods that may never run."""
    arrivals: list[Annotation] = field(default_factory=list)
    """The types of the inputs, and of the outputs of steps."""
    unvalidated: list[type] = field(default_factory=list)
    """The class of each argument that a worker validates."""
    tested: dict[str, type] = field(default_factory=dict)
    """The exception classes that the code tests for, by path."""
    has_shared_objects: bool = False
    """Whether the code so far lets concurrent branches change each other's objects. Read it with `shares_objects`."""
    assumes_no_sharing: bool = False
    """Whether some IR is right only if they cannot."""
    debug_logs: bool = False
    """Whether log lines below INFO are stored. No logger's level counts, because it differs between processes."""
    logged: set[ast.AST] = field(default_factory=set)
    """The syntax whose value only a log line gets."""
    has_awaitables: bool = False
    """Whether coroutines, asyncio tasks and semaphores are values, as they are in an `async def` workflow."""
    warnings: set[tuple[str, int, str]] = field(default_factory=set)
    """Each with its file and line. They are issued once the workflow is accepted."""
    types: dict[int, tuple[Expression, Annotation]] = field(default_factory=dict)
    """Each expression with its type, by its `id`."""
    sites: dict[int, tuple[Expression, Annotation, Refuse]] = field(default_factory=dict)
    """Each expression outside `reveal` with its type and its line, by its `id`."""
    fallbacks: dict[int, tree.Expression] = field(default_factory=dict)
    """The operations that a run gets to only if no special method applies, by their `id`."""
    item_owners: dict[int, tuple[tree.Item, Computed]] = field(default_factory=dict)
    """Each item that is a target with its container, by its `id`."""
    name: str = ""
    """The workflow's."""
    steps: int = 0
    numbers: count[int] = field(default_factory=lambda: count(1))

    @cached_property
    def annotated_modules(self) -> list[dict[str, Any]]:
        """The globals of each imported module that annotates one. A compilation that imports more is repeated."""
        namespaces = [module.__dict__ for module in list(sys.modules.values()) if type(module) is ModuleType]
        return [names for names in namespaces if names.get("__annotate__") or names.get("__annotations__")]

    @contextmanager
    def within(self, **changes: Any) -> Generator[None]:
        if changes.get("is_conditional"):
            changes["regions"] = (*self.context.regions, Region(is_loop=changes.get("in_loop", False)))
        if "thread" in changes and changes["thread"] is None:
            changes["may_add_steps"] = False
        outer, self.context = self.context, replace(self.context, **changes)
        try:
            yield
        finally:
            self.context = outer

    @contextmanager
    def inspecting(self, node: ast.AST, advice: str = "") -> Generator[None]:
        """Refuses the node if the block raises. An operation on an object of the user's may raise anything."""
        try:
            yield
        except Exception as error:
            raise self.refuse(node, f"{type(error).__name__}: {error}" + (advice and f". {advice}")) from error

    @contextmanager
    def refusing(self, node: ast.AST, kind: type[Exception], prefix: str = "") -> Generator[None]:
        """Refuses the node with the message of such an error, unless that already has a line."""
        try:
            yield
        except WorkflowSyntaxError:
            raise
        except kind as error:
            raise self.refuse(node, f"{prefix}{error}") from None

    def is_true(self, operand: Known, node: ast.AST) -> bool:
        with self.inspecting(node):
            return bool(operand.value)

    def refuse(self, node: ast.AST, message: str) -> WorkflowSyntaxError:
        """An error at the user's line, for the caller to raise."""
        self.omissions.on_refusal(node, self.context.scope)
        return self.context.scope.source.error(node, message)

    def refusal_at(self, node: ast.AST) -> Refuse:
        """Like `refuse`, for a check that follows the translation."""
        return partial(self.context.scope.source.error, node)

    def warn(self, node: ast.AST, message: str, source: Source | None = None) -> None:
        """Reports code that is probably a mistake. Never for a run that would differ from Python without an error."""
        self.warnings.add(((source or self.context.scope.source).file, getattr(node, "lineno", 1), message))

    def require_thread(self) -> ir.Thread:
        """The current thread. Steps need one, and a function of the module has none."""
        if self.context.thread is None:
            raise NeedsInlining
        return self.context.thread

    # Statements

    def bodies(self) -> list[tree.Block]:
        """The statements of each thread, and of each function of the module."""
        return [*(each.body for each in self.threads), *(each.body for each in self.module.functions.values())]

    def emit(self, *statements: Statement) -> None:
        self.context.block.extend(statements)

    @contextmanager
    def collecting(self, **changes: Any) -> Generator[ir.Block]:
        """Collects what is emitted meanwhile in a block of its own."""
        block: ir.Block = []
        with self.within(block=block, **changes):
            yield block

    def nested(self, body: Sequence[ast.stmt], **changes: Any) -> ir.Block:
        """Translates statements that a run may skip or repeat."""
        with self.collecting(is_conditional=True, **changes) as block:
            self.statements(body)
        return block

    def statements(self, body: Sequence[ast.stmt]) -> None:
        thread = self.context.thread
        for node in body:
            slots, start = thread.slots if thread else 0, len(self.context.block)
            try:
                with self.within(place=self._place_of(node)):
                    self.emit(*probes.at(self.context.scope.source, node, is_after=False))
                    self.announce()
                    is_omitted = self.omissions.has_statement(node, self.context.scope.source)
                    translated = OmittedStatement(node) if is_omitted else node
                    statement(translated, self)
                    self.envelopes.on_statement(translated, self.context.scope)
                    self.emit(*probes.at(self.context.scope.source, node, is_after=True))
            except RecursionError:
                raise self.refuse(node, _TOO_DEEP) from None
            except UnreadableAnnotation as error:
                message = f"an annotation of {error.kind.__name__} cannot be read: {error}. {IMPORT_IT}"
                raise self.refuse(node, f"{message}, or use the class only in a @task") from None
            except TaskSignatureError as error:
                raise self.refuse(node, str(error)) from None
            except WorkflowError, NeedsInlining, NeedsVariable, Crash:
                raise
            except Exception as error:
                raise Crash(self.context.scope.source, node) from error
            emitted = (each for emission in self.context.block[start:] for each in ir.expressions_of(emission))
            if any(ir.depth_of(each) > catalog.DEPTH_MAX - _WRAPPING_DEPTH for each in emitted):
                raise self.refuse(node, _TOO_DEEP)
            # The statements of an inlined function are part of the caller's statement, which may still take slots.
            if thread is not None and len(self.context.calls) == 1:
                thread.slots = slots

    def raise_if(self, test: Expression, kind: type[BaseException], message: Expression, node: ast.AST) -> None:
        self.emit(ir.If(test, [tree.RaiseError(tree.NewException(self.class_id(kind, node), [message]))]))

    def _place_of(self, node: ast.stmt) -> ir.Place | None:
        """The SDK's own workflow code has the place of the user's call."""
        source = self.context.scope.source
        if source.function.__module__ == votes.__name__:
            return self.context.place
        return ir.Place(source.file, node.lineno, heading_of(node))

    def announce(self) -> None:
        """Names the current statement as the source of what is emitted next. Functions of the module have no places."""
        if self.context.thread is not None and self.context.place is not None:
            self.emit(self.context.place)

    # Expressions

    def code(self, operand: Operand, node: ast.AST) -> Expression:
        """The expression that gives the operand in a run."""
        try:
            code = operand.code if isinstance(operand, Computed) else self.module.constant(operand.value)
        except NotData as error:
            assert isinstance(operand, Known)
            if isinstance(function := operand.value, Closure | BoundMethod):
                name = getattr(function.tree, "name", "a lambda") if isinstance(function, Closure) else function.name
                problem = f"a run cannot store {name}, which is a function"
                advice = "Pass it as an argument to the function or method that calls it, or call it directly"
                raise self.refuse(node, f"{problem}. {advice}") from None
            if has_private_class(operand.value) and isinstance(node, ast.Name | ast.Attribute):
                advice = "Copy the values that you need into a constant of the module, or move this code into a @task"
                raise self.refuse(node, f"a run cannot store {ast.unparse(node)}. {advice}") from None
            message = f"a run cannot store {error}. Use it directly, choose between such objects with `if`, or move "
            raise self.refuse(node, message + "this code into a @task") from None
        self.types[id(code)] = code, type_of(operand)
        self.locate(code, type_of(operand), node)
        return code

    def locate(self, code: Expression, type: Annotation, node: ast.AST) -> None:
        if not self.masking.is_revealing and isinstance(code, tree.Form | ir.Constant):
            self.sites.setdefault(id(code), (code, type, self.refusal_at(node)))

    def is_static(self, operand: Operand) -> TypeGuard[Known]:
        """Whether it is an object that exists only at compile time, such as a task or a class."""
        return isinstance(operand, Known) and not self.module.is_data(operand.value)

    def use(
        self,
        operation: Operation,
        node: ast.AST,
        *types: Annotation,
        operands: Sequence[Expression] = (),
        keywords: Sequence[str] = (),
        is_logged: bool = False,
        is_repr: bool = False,
    ) -> None:
        """Records an operation whose result depends on the classes of its values."""
        source = self.context.scope.source
        self.uses.append(Use(operation, types, node, source, tuple(operands), tuple(keywords), is_logged, is_repr))
        check_use(self.uses[-1])

    def may_mutate(self, block: walker.Code) -> bool:
        """Whether an object can change while these statements run. A handler or a branch can run at any step."""
        if effects.may_mutate(block, self.module.functions):
            return True
        return walker.contains(block, ir.Step) and (bool(self.interrupts) or self.shares_objects())

    def shares_objects(self) -> bool:
        """Ask only where the answer changes the IR: if later code disproves it, the workflow is translated again."""
        self.assumes_no_sharing |= not self.has_shared_objects
        return self.has_shared_objects

    def has_effects(self, *operands: Operand) -> bool:
        """Whether it matters when, or how often, these operands are evaluated."""
        codes = [each.code for each in operands if isinstance(each, Computed)]
        return effects.has_effects(codes, self.module.functions)

    def value(self, node: ast.expr) -> Expression:
        return self.code(expression(node, self), node)

    def constant_at(self, node: ast.expr) -> Known | None:
        """The value of a literal or a constant's name. Other syntax is not translated, because that may emit steps."""
        inner = node
        while isinstance(inner, ast.Attribute | ast.UnaryOp):
            inner = inner.value if isinstance(inner, ast.Attribute) else inner.operand
        if isinstance(getattr(inner, "operand", None), Computed):  # It stands in for an evaluated expression.
            return None
        if isinstance(inner, ast.Name):
            scope = self.context.scope.owner_of(inner.id)
            if scope is not None and not isinstance(scope.names.get(inner.id), Known):
                return None
        found = expression(node, self) if isinstance(inner, ast.Constant | ast.Name) else None
        return found if isinstance(found, Known) else None

    def object_at(self, node: ast.expr) -> object:
        """Returns the object that a constant's name stands for, or None."""
        found = self.constant_at(node)
        return None if found is None else found.value

    def call(self, function: object, at: ast.AST, *arguments: ir.Variable) -> Computed:
        """Translates a call that the source does not spell out, such as that of a default factory."""
        name = str(getattr(function, "__name__", "factory"))
        names: dict[str, ir.Variable | Known] = {name: Known(function)}
        names |= {f"%{index}": each for index, each in enumerate(arguments)}
        called, *given = (ast.copy_location(ast.Name(each, ast.Load()), at) for each in names)
        node = ast.copy_location(ast.Call(called, list(given), []), at)
        with self.collecting(scope=Scope(self.context.scope.source, Counter(list(names)), names=names)) as steps:
            found = expression(node, self)
        if steps:
            raise self.refuse(at, f"the default factory {name} calls a task or waits. Pass a value for its field")
        return Computed(self.code(found, at), type_of(found))

    def discard(self, operand: Operand) -> None:
        """Evaluates an expression for its effects. The unused output of a step is not even decoded."""
        match operand:
            case Known() | Computed(code=tree.StepOutput() | ir.Sensitivity(code=tree.StepOutput())):
                pass
            case Computed(code=ir.Variable(name=name)) if name.startswith("%"):
                pass
            case Computed():
                self.emit(tree.Do(operand.code))
            case _:
                assert_never(operand)

    def operands(
        self,
        nodes: Sequence[ast.expr],
        translate: Callable[[ast.expr], Operand] | None = None,
        before: Sequence[Operand] = (),
        consume: Consumer | None = None,
    ) -> list[Operand]:
        """Translates expressions in order, after those `before`. A value that precedes a step is saved before it.

        Python unpacks or formats some operands before it evaluates the next. `consume` can replace those that precede
        a step by the result. Its second argument says whether objects can change meanwhile.
        """
        found, saved, has_lazy = list(before), 0, False
        for node in nodes:
            steps_before = self.steps
            with self.collecting() as steps:
                operand = translate(node) if translate else expression(node, self)
            if steps:
                # An iterator that runs the workflow's code cannot be stored while the run waits at a step.
                has_lazy = has_lazy or any(isinstance(x, Computed) and ir.is_lazy(x.code) for x in found[saved:])
                if has_lazy and self.steps > steps_before:
                    raise self.refuse(node, _LAZY_BEFORE_STEP)
                meanwhile = [*(each.code for each in found[saved:] if isinstance(each, Computed)), *steps]
                if consume and (consumed := consume(found, partial(self.may_mutate, meanwhile))) is not None:
                    found, saved = consumed, 0
                found[saved:], saved = map(self.save, found[saved:]), len(found)
                self.emit(*steps)
            found.append(operand)
        return found

    def conditional(self, translate: Callable[[], Operand], node: ast.AST) -> tuple[ir.Block, Computed]:
        """Translates an expression that a run may skip. Returns its steps and its value."""
        with self.collecting(is_conditional=True) as steps:
            found = translate()
        return steps, Computed(self.code(found, node), type_of(found))

    def pure[C: walker.Code](self, node: ast.AST, translate: Callable[[], C], message: str) -> C:
        """The result of `translate`, where only an expression can stand. `message` refuses steps."""
        with self.collecting(is_conditional=True, may_add_steps=False) as steps:
            code = translate()
        if steps:
            raise self.refuse(node, message)
        return code

    # Variables

    def temporary(self, type: Annotation = None, is_lasting: bool = False) -> ir.Variable:
        """A hidden variable. Unless it is lasting, it is valid until the end of the current statement."""
        thread = self.context.thread
        if thread is None or is_lasting:
            return ir.Variable(f"%kept-{next(self.numbers)}", thread, type, is_lasting=True)
        thread.slots += 1
        return ir.Variable(f"%{thread.name}-{thread.slots}" if thread.parent else f"%{thread.slots}", thread, type)

    def local(self, type: Annotation = None) -> ir.Variable:
        """A hidden variable that is valid within one expression."""
        return ir.Variable(f"%local-{next(self.numbers)}", None, type)

    def store_locals(self, scope: Scope) -> None:
        """Turns the locals of an expression's scope into temporaries, because the expression has steps."""
        for variable in scope.names.values():
            if isinstance(variable, ir.Variable):
                variable.thread = self.context.thread

    def save(self, operand: Operand, is_lasting: bool = False) -> Operand:
        """Evaluates the operand now, and gives an operand that later code cannot change.

        A lambda cannot be stored, and need not be: it reads its variables when it is called.
        """
        if isinstance(operand, Known) or ir.is_literal(operand.code) or ir.is_lambda(operand.code):
            return operand
        temporary = self.temporary(operand.type, is_lasting)
        temporary.is_annotated = has_certain_type(operand)
        self.assign(temporary, operand.code)
        return Computed(temporary, operand.type, is_unvalidated=operand.is_unvalidated)

    def assign(self, variable: ir.Variable, code: Expression) -> None:
        self.emit(tree.Assign(self.bind(variable, code, path=()), code))

    def let(self, variable: ir.Variable, code: Expression) -> Expression:
        return tree.Let(self.bind(variable, code, path=()), code)

    def bind(
        self, variable: ir.Variable, code: Expression, *, replaces: bool = False, path: Path | None = None
    ) -> ir.Variable:
        """Records that the variable receives the value of `code`, or a part of it, which `path` may name.

        `replaces` says that the following code cannot see the variable's earlier values.
        """
        if self.has_awaitables:
            self.call_flows.on_assignment(variable, code, self.context.regions, replaces=replaces)
        self.masking.on_assignment(variable, code, path=path)
        self._store_masked(variable, code)
        self.omissions.on_store(variable, code)
        variable.origin = ir.root_of(code) if not is_immutable(variable.type) else None
        return variable

    def _store_masked(self, variable: ir.Variable | None, code: walker.Code) -> None:
        if variable in self.masking.names and (place := self.context.place) is not None:
            location = place.file, place.line, 1, place.text, place.line, len(place.text) + 1
            name = self.masking.names[variable]
            self.masking.hidden.append(Hidden(code, name, lambda text: WorkflowSyntaxError(text, location), variable))

    def access(self, variable: ir.Variable, node: ast.AST, is_change: bool = False) -> None:
        self.accesses.append(Access(variable, node, self.context.scope.source, is_change))

    def mutate(self, receiver: Expression, given: walker.Code, node: ast.AST, field: str = "") -> None:
        """Records that the object of `receiver` is changed in place, and may keep something of `given`."""
        self.changes.append((receiver, field, self.refusal_at(node)))
        self.masking.on_mutation(receiver, given, field)
        self._store_masked(ir.root_of(receiver), given)
        self.call_flows.on_mutation(receiver, given, self.context.regions)
        self.omissions.on_store(ir.root_of(receiver), given)
        variable, seen = ir.root_of(receiver), set[ir.Variable]()
        # An alias shares its object with the variable that it came from, so that one is changed too.
        while variable is not None and variable not in seen and not is_immutable(variable.type):
            if variable is ir.MODULE:
                raise self.refuse(node, MODULE_STATE)
            self.accesses.append(Access(variable, node, self.context.scope.source, True, True))
            seen.add(variable)
            variable = variable.origin

    # Masks

    def show(
        self, code: Expression, annotation: Annotation, node: ast.AST, subject: str, advice: str = "Leave it out"
    ) -> None:
        """Records that readers see the value, except for what the annotation masks."""
        self.masking.shown.append(Shown(code, annotation, subject, advice, self.refusal_at(node)))
        if is_masked_whole(annotation):
            self.masking.hidden.append(Hidden(code, subject, self.refusal_at(node), is_outgoing=True))

    def hide(self, code: Expression, annotation: Annotation, node: ast.AST, subject: str) -> None:
        """Records that the value gets this annotation. If that is a mask, the value must be hidden at its source."""
        if is_masked_whole(annotation):
            self.masking.hidden.append(Hidden(code, subject, self.refusal_at(node)))

    # Types

    def describe(self, annotation: Annotation, node: ast.AST) -> Any:
        with self.refusing(node, TaskSignatureError):
            return self.module.describe(annotation)

    def check_round_trip(self, annotation: Annotation, node: ast.AST) -> None:
        """Refuses a type whose values cannot enter or leave a run unchanged, and warns of its lesser faults."""
        with self.refusing(node, TaskSignatureError):
            if annotation is not None:
                schema.require_sendable(annotation)
                line = getattr(node, "lineno", 1)
                schema.warn_of_problem(annotation, self.workflow.__name__, self.context.scope.source.file, line)

    def class_id(self, kind: type, node: ast.AST) -> str:
        with self.refusing(node, TaskSignatureError):
            return self.module.class_id(kind)

    def exception_name(self, kind: type[BaseException], node: ast.AST) -> str:
        """The name by which `except` and `isinstance` test for a class."""
        self.class_id(kind, node)
        if self.tested.setdefault(path := class_path(kind), kind) is not kind:
            raise self.refuse(node, f"two classes are called {path}, so a run cannot tell them apart. Rename one")
        return self.module.exception_name(kind)

    def check_type(self, operand: Operand, wanted: Annotation, node: ast.AST, subject: str) -> None:
        """Refuses a value that cannot have the wanted type. An inferred type is left for the run to check."""
        if (problem := mismatch(type_of(operand), wanted or Any)) is not None:
            raise self.refuse(node, f"{subject} {problem}")
        if has_certain_type(operand) and conflicts(type_of(operand), wanted):
            problem = f"must have the type {named(wanted)}, but this value has the type {named(type_of(operand))}"
            raise self.refuse(node, f"{subject} {problem}. Convert the value, or correct the annotation")

    # Steps

    def step(self, label: str, node: Node, at: ast.AST) -> ir.Step:
        """Emits a step. Its name is built as LittleHorse's SDKs build it: number, label, type of node."""
        self.require_thread().has_steps = True
        self.steps += 1
        if self.steps > STEPS_MAX:
            self.omissions.is_final = True
            raise self.refuse(at, f"a workflow has {STEPS_MAX} steps at most. Use a loop or child workflows")
        name = f"{self.steps}-{label}-{str(node.WhichOneof('node')).upper()}"
        step = ir.Step(name, node, self.refusal_at(at))
        node.shielded = self.context.is_shielded
        if self.context.cancellations and not node.shielded:
            step.shielded_if = ir.is_cancellation(*self.context.cancellations)
        if self.context.deadline is not None:
            self.argument(step, node.deadline, self.context.deadline, "datetime")
        for block in self.context.blocks:
            self.request_permits(step, node.blocks.add().permits, block)
        self.emit(step)
        return step

    def request_permits(
        self, step: ir.Step, requests: RepeatedCompositeFieldContainer[PermitRequest], permits: Sequence[ir.Permit]
    ) -> None:
        for permit in permits:
            request = requests.add(limit=permit.limit)
            for name, code in permit.options:
                if name not in ("key", "share") and not ir.is_literal(code):
                    subject, refuse = f"the {name} for the limit {permit.limit}", cast(Refuse, step.refuse)
                    self.masking.shown.append(Shown(code, None, subject, "Leave it out", refuse))
                self.option(step, getattr(request, name), code, "str" if name in ("key", "share") else "int")

    def option(self, step: ir.Step, field: VariableAssignment, code: Expression, type: str) -> None:
        """Like `argument`, for a `str` or an `int`. A literal needs no program."""
        if ir.is_literal(code) and code is not None:
            setattr(field.literal_value, type, code)
        else:
            self.argument(step, field, code, type, maskable=True)

    def argument(
        self,
        step: ir.Step,
        field: VariableAssignment,
        code: Expression,
        type: Any,
        maskable: bool = False,
        unless_masked: str = "",
    ) -> None:
        """Fills a field of the step's node. The engine may evaluate `code` again, so it must change nothing.

        `unless_masked` is the message that refuses masked data.
        """
        field.SetInParent()
        refusal = step.refuse(unless_masked) if unless_masked else None
        step.arguments.append(ir.Argument(field, code, type, maskable, refusal))


def has_certain_type(operand: Operand) -> bool:
    if isinstance(operand, Known):
        return True
    match ir.built(operand.code):
        case ir.Variable(is_annotated=is_annotated) | ir.Revealed(ir.Variable(is_annotated=is_annotated)):
            return is_annotated
        case ir.Sensitivity() | tree.StepOutput() | tree.FString() | tree.ListDisplay() | tree.DictDisplay():
            return True
        case code:
            return isinstance(code, tree.New | tree.Restore | tree.Validate)


_LAZY_BEFORE_STEP = (
    "a generator, map() or filter() before this step cannot be kept while the step runs. Wrap it in list(), or assign "
    "the step's result to a name first"
)
_UNKNOWN_SYNTAX = "a workflow does not support this syntax. Move it into a @task"
NO_GENERATORS = "generators are not supported. Collect the items in a list and return it"
_TOO_DEEP = "this code is nested too deeply. Split it into several statements or helper functions"

_UNSUPPORTED: dict[type[ast.AST], str] = {
    ast.ClassDef: "a workflow cannot define a class. Define it at the top level of the module",
    ast.Global: "runs share no global state. Keep the value in a database, and change it in a @task",
    ast.AsyncFor: "`async for` is not supported. Return a list from a @task, and loop over it with `for`",
    ast.TryStar: (
        "`except*` is not supported. A parallel block raises its first failure, so use `except`. For a TaskGroup, "
        "catch the exception inside its coroutine, or the whole group with `except Exception`"
    ),
    ast.TemplateStr: "a run cannot hold a t-string. Write an f-string, or build the template in a @task",
    ast.YieldFrom: NO_GENERATORS,
    ast.GeneratorExp: (
        "a generator cannot be stored, unless a later line of its block reads its variable once. "
        "Write a list comprehension, `[… for … in …]`"
    ),
    ast.Starred: "`*` is not supported in this call. Pass the arguments one by one",
}


@singledispatch
def statement(node: ast.stmt, to: Translator) -> None:
    """Emits the IR of a statement."""
    raise to.refuse(node, _UNSUPPORTED.get(type(node), _UNKNOWN_SYNTAX))


@singledispatch
def _expression(node: ast.expr, to: Translator) -> Operand:
    raise to.refuse(node, _UNSUPPORTED.get(type(node), _UNKNOWN_SYNTAX))


class _Expressions:
    def __init__(self) -> None:
        self.register = _expression.register

    def __call__(self, node: ast.expr, to: Translator) -> Operand:
        """Emits the steps of an expression, and gives its value. The value must be used before the next step."""
        is_omitted = to.omissions and to.omissions.has_expression(node, to.context.scope)
        translated = OmittedExpression(node) if is_omitted else node
        found = _expression.dispatch(type(translated))(translated, to)
        if isinstance(found, Computed) and to.omissions.is_unknown(found.code):
            to.omissions.on_use(node, to.context.scope.source)
        if isinstance(found, Computed):
            to.locate(found.code, found.type, node)
        to.envelopes.on_expression(translated, found, to.context.scope)
        return found


expression = _Expressions()
