"""Digests the code that can affect each argument of `restart`.

A restart discards the history, so a migration cannot compute those arguments again. It compares the digests instead.
Each covers a backward slice of the IR, without the names of local variables and the options of calls.
"""

import json
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from hashlib import blake2b
from typing import Any

from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.programs import tree, walker
from konik.api.programs.steps.traits import traits_of
from konik.sdk.compiler import effects, ir
from konik.sdk.compiler.constructs.steps.deadlines import DEADLINE_REACHED
from konik.sdk.compiler.ir import Variable
from konik.sdk.compiler.translation.module import digested_json
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.values.codec.messages import without_unset
from konik.sdk.values.type_json import record_id

_CLOCK = "the clock"
"""Waits write it, and handlers and `now()` read it."""

_CLASS_TAGS = ("model", "validate", "keywords", "member", "lookup", "exception")
"""The nodes that take values from a class. The first field of each is its id."""


@dataclass(eq=False)
class _Line:
    """A statement without its blocks."""

    code: walker.Code
    """A simple statement, or the `_head` of another one."""
    parents: dict[_Line, int]
    """The enclosing statements, the outermost first, each with the number of its block."""
    statement: tree.Statement | None = None
    reads: set[object] = field(default_factory=set)
    writes: set[object] = field(default_factory=set)
    """Variables, names of events, and the lines whose course this one decides."""


def restart_digests(to: Translator, request: PutWfSpecRequest) -> dict[str, object]:
    """By parameter. A digest starts with `=` if every restart passes the input on as it is.

    The defaults of the tasks in a slice are under "PARAMETER TASK INDEX", so that a new one changes no digest.
    The empty key has the waits and loops that decide when the run restarts.
    If the handlers affect any digest, "%body" has all digests again, for a run in which no handler has started.
    """
    definitions = (each.var_def for each in request.thread_specs[to.threads[0].name].variable_defs)
    declared = {each.name: without_unset(each.default_value) for each in definitions}
    defaults = {each: declared[each.name].SerializeToString(deterministic=True) for each in to.inputs}
    context, handlers = json.loads(request.module).get("decimal"), [each for each in to.threads if each.is_handler]
    of_body = _digests(to, _Slicer(to, []), defaults, context)
    found = _digests(to, _Slicer(to, handlers), defaults, context) if handlers else of_body
    return found if found == of_body else found | {"%body": of_body}


def _digests(
    to: Translator, slicer: _Slicer, defaults: Mapping[Variable, bytes], context: walker.Code
) -> dict[str, object]:
    found: dict[str, object] = {}
    for variable, default in defaults.items():
        given = [each.inputs.get(variable.name) for each in to.restarts]
        if all(slicer.is_copy(each, variable) for each in given):
            found[variable.name] = "=" + _digest(default.hex(), {})
        else:
            code, lines = slicer.slice(variable)
            is_passed = any(variable.name in each.inputs for each in to.restarts)
            found[variable.name] = _digest([code, context], defaults if is_passed else dict.fromkeys(defaults, b""))
            found |= {f"{variable.name} {key}": _digest(each, {}) for key, each in _task_defaults(lines)}
    return found | {"": _digest(slicer.slice(_CLOCK)[0], dict.fromkeys(defaults, b""))}


def _digest(code: walker.Code, defaults: Mapping[Variable, bytes]) -> str:
    names: dict[Variable, object] = {each: [each.name, default.hex()] for each, default in defaults.items()}

    def lowered(part: tree.Node) -> object:
        if isinstance(part, Variable):
            return {"variable": names.setdefault(part, len(names) - len(defaults))}
        return None if isinstance(part, ir.Place) else ir.as_json(part)

    return blake2b(digested_json(code, lowered), digest_size=16).hexdigest()


def _task_defaults(lines: list[_Line]) -> Iterator[tuple[str, walker.Code]]:
    for step in (each.statement for each in lines if isinstance(each.statement, ir.Step)):
        task = step.node.task
        for index in range(len(task.variables) - step.node.defaults, len(task.variables)):
            default = [each.code for each in step.arguments if each.field is task.variables[index]]
            yield f"{task.task_def_id.name} {index}", default


class _Slicer:
    def __init__(self, to: Translator, handlers: list[ir.Thread]) -> None:
        self._to, self._lines, self._step = to, list[_Line](), _Line(None, {})
        self._limits: dict[_Line, _Line] = {}
        """The `limit` of each group. It decides when the lines of the branches run, and so in which order."""
        self._add_block(to.threads[0].body, {})
        exits = [ir.Return(each.left) for each in to.restarts]
        self._restarts = [each for each in self._lines if each.statement in exits]
        # Of the code after the last restart, only an enclosing loop or `finally` can run before it.
        late = {each for line in self._restarts for each in line.parents if _runs_late(each.statement)}
        while self._lines and self._lines[-1] not in self._restarts and late.isdisjoint(self._lines[-1].parents):
            self._lines.pop()
        for thread in handlers:
            triggers = [each for each in to.interrupts if each.handler_spec_name == thread.name]
            head: walker.Code = [[each.external_event_def_id.name, each.concurrent, each.replies] for each in triggers]
            self._lines.append(handler := _Line(["handler", head], {}, reads={_CLOCK}))
            self._step = handler
            self._add_block(thread.body, {handler: 0})
        self._drop_options()

    def _drop_options(self) -> None:
        """Removes the lines that only save a computed option. Inside `try`, they would count like any other line."""
        steps = (each.statement for each in self._lines if isinstance(each.statement, ir.Step))
        options = self._reads([each.code for step in steps for each in step.arguments])
        uses = Counter(it for each in self._lines for it in each.reads)
        uses.update(self._reads([each.inputs for each in self._to.restarts]))
        for line in self._lines[:]:
            match line.code:
                case tree.Assign(Variable(name=name) as saved, value) if saved in options and name.startswith("%kept-"):
                    # The assignment itself is one use.
                    if uses[saved] == 1 and not any(self._writes(value)):
                        self._lines.remove(line)
                case _:
                    pass

    def is_copy(self, code: walker.Code, variable: Variable) -> bool:
        """Whether the expression always gives the unchanged input."""
        if not isinstance(code, Variable):
            return False
        match [each.code for each in self._lines if code in each.writes]:
            case []:
                return code is variable
            # Only the compiler's temporaries are followed. A `.` marks a name of the user's inside a helper or a
            # comprehension.
            case [tree.Assign(Variable(), value)] if code.name.startswith("%") and "." not in code.name:
                return self.is_copy(value, variable)
            case _:
                return False

    def slice(self, subject: Variable | str) -> tuple[walker.Code, list[_Line]]:
        """An input that the slice reads has the value of the previous restart, so its arguments count too."""
        needed: set[object] = {subject, *self._restarts}
        if subject is _CLOCK:
            steps = (each for each in self._lines if isinstance(each.statement, ir.Step))
            needed.update(it for each in steps for it in each.parents if isinstance(it.statement, ir.For | ir.While))
        needed.update(each for each in self._lines if isinstance(each.statement, tree.RaiseError))
        size, given = 0, list[walker.Code]()
        while size != (size := len(needed)):
            names = {each.name for each in self._to.threads[0].variables if each in needed}
            given = [{name: it.inputs[name] for name in sorted(names & it.inputs.keys())} for it in self._to.restarts]
            needed |= self._reads(given)
            for line in reversed(self._lines):
                if line in needed or not needed.isdisjoint(line.writes):
                    needed.update([line], line.parents, line.reads)
        kept = [each for each in self._lines if each in needed]
        code = [given, *([list(each.parents.values()), self._without_defaults(each.code, kept)] for each in kept)]
        return [code, self._definitions(code)], kept

    def _without_defaults(self, code: walker.Code, kept: list[_Line]) -> walker.Code:
        """A new field with a default changes nothing for code that reads other fields, or passes the record on."""
        match code:
            case tree.Assign(Variable() as record, tree.New(id, fields) | ir.Constant(tree.New(id, fields))):
                passed = [each for restart in self._to.restarts for each in restart.inputs.values()]
                read = {name for line in kept for name in _fields_read(line.code, record, passed)}
                entries: list[Any] = self._to.module.classes[id]["fields"] if read <= set(fields) else []
                unread = {it["name"]: it["default"] for it in entries if "default" in it and it["name"] not in read}
                given = (item for item in fields.items() if item[0] != tree.UNSET_KEY)
                return [record, id, [item for item in given if item not in unread.items()]]
            case _:
                return code

    def _add_block(self, block: ir.Block, parents: dict[_Line, int]) -> None:
        for statement in block:
            match statement:
                case tree.WriteLog(_, tree.BuiltInCall("str", [str()])) | ir.If(is_guard=True):
                    pass
                case tree.WriteLog() if any(_catches(*each) for each in parents.items()):
                    self._add(statement, parents)  # Computing its message can raise.
                case ir.Place() | tree.Forget() | tree.WriteLog() if not effects.has_effects(
                    [statement], self._to.module.functions
                ):
                    pass
                case tree.Do(tree.MethodCall(stack, "append", [tree.TupleDisplay([key, *given])])) if _is_undo(stack):
                    # Only computing a compensation's arguments can affect the run, so a new default does not.
                    entry = tree.TupleDisplay([key, *(each for each in given if not ir.is_literal(each))])
                    self._add(tree.Do(ir.method(stack, "append", entry)), parents)
                case ir.Try(handlers=[only]) if only.only_if or only.classes == [DEADLINE_REACHED]:
                    self._add_block(statement.body, parents)  # The compiler's own clause raises again.
                case _:
                    self._add(statement, parents)

    def _add(self, statement: tree.Statement, parents: dict[_Line, int]) -> None:
        self._lines.append(line := _Line(code := _head(statement, parents), parents, statement, self._reads(code)))
        line.writes.update(self._writes(code), (each for each in parents if _decides(line, each)))
        line.writes.update(*map(_bound_by, ir.targets_of(statement)))
        line.reads.update(self._limits[each] for each in parents if each in self._limits)
        blocks = ir.blocks_of(statement)
        if isinstance(statement, ir.Step):
            node, group = statement.node, statement.node.start_multiple_threads
            blocks = [it.body for it in effects.branches_of(statement, self._to.threads)]
            if group.group.HasField("limit"):
                limit = [each.code for each in statement.arguments if each.field is group.group.limit]
                self._limits[line] = _Line(["limit", limit], parents, reads=self._reads(limit))
                self._lines.append(self._limits[line])
            if event := node.external_event.external_event_def_id.name:
                line.reads.add(event)
                line.writes.add(event)
            if traits_of(node).is_pure_wait:
                line.writes.add(_CLOCK)
                # A wait decides the order in which branches update their shared variables.
                line.writes.update(each for each in parents if isinstance(each.statement, ir.Step))
        awaits_child = isinstance(statement, ir.Step) and statement.node.HasField("wait_for_child_wf")
        if awaits_child or any(tag == "output" for each in walker.walk(code) for tag, _ in ir.released_tags(each)):
            line.reads.add(self._step)
        for number, block in enumerate(blocks):
            self._add_block(block, parents | {line: number})
        self._step = line if isinstance(statement, ir.Step) else self._step

    def _reads(self, code: walker.Code) -> set[object]:
        found = set[object]()
        for node in walker.walk([code, self._definitions(code)]):
            if isinstance(node, Variable):
                found.add(ir.root_of(node))
            elif isinstance(node, tree.BuiltInCall) and node.name in ("datetime.datetime.now", "time.time"):
                found.add(_CLOCK)
        return found

    def _writes(self, code: walker.Code) -> Iterator[object]:
        for node in walker.walk(code):
            if isinstance(node, tree.Assign | tree.Let | tree.Delete):
                yield from _bound_by(node.target)
            elif isinstance(node, tree.Computation) and effects.may_mutate(
                self._called(node), self._to.module.functions
            ):
                yield from self._to.masking.changed_by(node)
            for mutation in effects.mutations_of(node):
                yield from self._to.masking.changed_by(mutation.receiver)

    def _called(self, node: tree.Node) -> list[walker.Code]:
        functions = self._to.module.functions
        return [functions[id] for id in self._to.masking.called(node) if id in functions]

    def _definitions(self, code: walker.Code) -> list[walker.Code]:
        """The functions that the code may call, the classes that supply values, and the options of records."""
        module = self._to.module
        found = [code, *(each for id, each in module.functions.items() if id.endswith("__"))]
        for part in found:
            for node in walker.walk_values(part):
                id = node.class_id if isinstance(node, tree.New) else record_id(node)
                match node:
                    case _ if id is not None and id in module.classes:
                        options = {key: it for key, it in module.classes[id].items() if isinstance(it, bool)}
                        used: list[walker.Code] = [[id, options]]
                    case {"factory": str(id)}:
                        used = [module.functions.get(id)]
                    case tree.Node():
                        ids = [it for tag, it in ir.released_tags(node) if tag in _CLASS_TAGS and isinstance(it, str)]
                        used = [*self._called(node), *map(module.classes.get, ids)]
                    case _:
                        used = []
                found.extend(each for each in used if each not in found)
        return found[1:]


def _fields_read(code: walker.Code, record: Variable, passed: Sequence[walker.Code]) -> list[str]:
    """An empty name stands for any use of the whole record, except passing it to a task or to `restart`."""
    parts: Sequence[walker.Code]
    match code:
        case tree.Attribute(owner, name) if owner is record:
            return [name]
        case tree.Assign(Variable() as target, value):
            parts = [] if value is record and target in passed else [value]
        case ["task", _, _, [*arguments]]:
            parts = [each for each in arguments if each is not record]
        case _:
            parts = walker.children(code)
    return [""] if code is record else [name for each in parts for name in _fields_read(each, record, passed)]


def _bound_by(target: tree.Assignable) -> list[Variable]:
    """The variables that an assignment binds. One to an item or an attribute of a variable is a mutation instead."""
    return walker.find(target, Variable) if isinstance(target, Variable) or not ir.root_of(target) else []


def _is_undo(code: walker.Code) -> bool:
    return isinstance(code, Variable) and code.name.startswith("%undo-")


def _runs_late(statement: tree.Statement | None) -> bool:
    return isinstance(statement, ir.For | ir.While) or (isinstance(statement, ir.Try) and statement.final is not None)


def _catches(parent: _Line, block: int) -> bool:
    """Whether that block of the statement is the body of a `try` with an `except` clause."""
    return isinstance(parent.statement, ir.Try) and bool(parent.statement.handlers) and block == 0


def _decides(line: _Line, parent: _Line) -> bool:
    """Whether the line can change which other lines of the enclosing statement run."""
    match line.statement, parent.statement:
        case ir.Return(function), ir.Inlined():
            return function is parent.statement
        case tree.Break() | tree.Continue(), ir.For() | ir.While():
            return True
        case _, ir.Try():
            return _catches(parent, line.parents[parent])
        case _, ir.Step(node=node):
            return node.start_multiple_threads.group.first
        case _:
            return False


def _head(statement: tree.Statement, parents: Mapping[_Line, int]) -> walker.Code:
    """What the digest covers of a statement. The lists are no programs, and stored digests depend on their shapes."""
    match statement:
        case ir.Step(node=node):
            child, kind = node.run_child_wf, node.WhichOneof("node")
            ignored = [node.deadline, node.start_multiple_threads.group.limit]
            passed = node.task.variables[: len(node.task.variables) - node.defaults]
            passed += [each for name, each in child.inputs.items() if name not in child.defaulted]
            is_call = traits_of(node).has_callee or traits_of(node).has_own_permits
            listed = set(map(id, passed if is_call else ignored))
            # A call lists the arguments that count, and any other step those that do not.
            arguments = [each.code for each in statement.arguments if (id(each.field) in listed) == is_call]
            return [kind, statement.name.partition("-")[2], node.sleep.raw_seconds.literal_value.int, arguments]
        case ir.For():
            return ["For", statement.target, statement.iterable]
        case ir.Try():
            clauses: walker.Code = [["let", it.target, it.classes] for it in statement.handlers]
            return ["finally" if statement.final else "Try", clauses]
        case ir.Return():
            return ["Return", [each.statement is statement.function for each in parents]]
        case tree.RaiseError():
            return ["Raise", statement.error]
        case ir.Compound() | tree.Break() | tree.Continue():
            return [type(statement).__name__, *ir.expressions_of(statement)]
        case _:
            return statement
