"""Decides from the syntax trees which variables a switch recomputes. It shares no code with the engine's analysis.

A variable is recomputed if, in both versions, it depends on inputs and constants alone, conditions included, and
nothing later assigns or mutates it. A new variable needs only a first value of that kind.
"""

import ast
import re

from tests.migrations.rounds.versions import LOOPS, blocks, original

CONSTANTS = {"FEE", "Decimal", "Order", "Line", "len", "str", "int", "sum", "round", "range", "list", "each"}
_WITHOUT_STEP = CONSTANTS | {"now", "total_seconds", "append", "undo", "info", "Declined", "ValueError"}
_EXCEPTIONS = {"Declined", "Exception", "Failure", "TimeoutError", "ValueError"}
_MUTABLE = re.compile(r"\b(items|alias|order|line|prices|tiers|view|added)(\b|_)")


def _root(node):
    return node.id if isinstance(node, ast.Name) else _root(node.value)


def _shared(value):
    """Returns the variables whose objects the value may be or contain."""
    match value:
        case ast.Name(name) | ast.Attribute(ast.Name(name), "lines") if _MUTABLE.search(name):
            return {name}
        case ast.Call(ast.Name("Order"), [*_, lines]):
            return _shared(lines)
    return set()


def has_step(statement):
    called = [each.func for each in ast.walk(statement) if isinstance(each, ast.Call)]
    return not {each.id if isinstance(each, ast.Name) else each.attr for each in called} <= _WITHOUT_STEP


def _has_jump(statement):
    return any(isinstance(each, ast.Return | ast.Break | ast.Continue) for each in ast.walk(statement))


def _is_undo(node):
    return isinstance(node, ast.Call) and getattr(node.func, "id", "") == "undo"


def _unconditional(block):
    """Returns the statements at the start of a `try` that no exception can skip."""
    match block:
        case [ast.Assign([ast.Name()], ast.Constant() | ast.Name()) as first, *rest]:
            return [first, *_unconditional(rest)]
        case [ast.Assign() | ast.AugAssign() | ast.Expr() | ast.Try() as first, *_] if not has_step(first):
            return [first]
    return []


def _recurring(block, exits=(ast.Raise, ast.Return, ast.Break)):
    """Yields the parts of a loop's block, except the branches that always leave that loop."""
    jumps = [it for each in block for it in ast.walk(each) if isinstance(it, ast.Break | ast.Continue)]
    if block and all(isinstance(each, exits) for each in (block[-1], *jumps)):
        return
    for each in block:
        match each:
            case ast.If() | ast.With():
                yield from (it for inner in blocks(each) for it in _recurring(inner, exits))
            case ast.For() | ast.While():
                yield each.target if isinstance(each, ast.For) else each.test
                yield from (it for inner in blocks(each) for it in _recurring(inner, (ast.Raise, ast.Return)))
            # A `try` without steps or jumps is one statement for a switch, so all its assignments count.
            case ast.Try(body, handlers, [], []) if has_step(each) or _has_jump(each):
                yield from (*body, *(it for handler in handlers for it in _recurring(handler.body, exits)))
            case _:
                yield each


def _of_helpers(names):
    return {name for name in names if name.startswith("helper") and not _MUTABLE.search(name)}


def _split(statement):
    """Returns simple assignments in place of a parallel or an annotated one."""
    match statement:
        case ast.Assign([ast.Tuple(targets)], ast.Tuple(values)):
            return [ast.Assign([target], value) for target, value in zip(targets, values, strict=True)]
        case ast.AnnAssign(target, _, value):
            return [ast.Assign([target], value)]
    return [statement]


def _without_returns(block, targets):
    """Returns a helper's block with an assignment to `targets` in place of each `return`."""
    for index, each in enumerate(block):
        if isinstance(each, ast.FunctionDef) or not any(isinstance(it, ast.Return) for it in ast.walk(each)):
            continue
        before, after = block[:index], block[index + 1 :]
        match each:
            case ast.Return(value):
                return [*before, ast.Assign(targets, value)]
            case ast.If(test, body, orelse):
                return [*before, ast.If(test, *(_without_returns(it + after, targets) for it in (body, orelse)))]
            case ast.With(items, body):
                return [*before, ast.With(items, _without_returns(body + after, targets))]
        # The rounds of a loop, or an exception, decide which `return` is reached.
        unknown = ast.Name("unknown", ast.Load())
        return [*before, ast.If(unknown, [each, *after, ast.Assign(targets, unknown)], [])]
    return block


class FirstValues:
    """Of the variables of one workflow, at the loop at the end of `path`. An operator has set the `pinned`."""

    def __init__(self, version, workflow, path, pinned):
        self._version, self._path, self._aliases = version, path, {}
        for each in (each for it in version.statements for each in _split(it) if isinstance(each, ast.Assign)):
            names = {_root(each.targets[0]), *_shared(each.value)}
            group = names.union(*(self._aliases.get(name, ()) for name in names))
            self._aliases |= dict.fromkeys(group, group)
        block = version.functions[workflow].body
        handlers = [it for each in block if getattr(each, "name", "").startswith("on_") for it in each.body]
        self._during_steps = self._written(handlers) | {each for each in version.variables if original(each) in pinned}
        self.known = set(version.parameters[workflow])
        """The variables that have a first value from inputs and constants."""
        self.changed = set(self._during_steps)
        """Those that are assigned or mutated later."""
        self.copies = {}
        """The variable that each plain assignment before the loop copies, if that has no known first value."""
        self._has_unknown_undo = False
        body = ast.parse("undo = lambda *_: None").body
        for statement, following in zip(path, (*path[1:], None), strict=True):
            index = block.index(statement)
            body += self._slice(block[:index])
            self.changed |= self._written(block[index + 1 :])
            inside = version.inside(statement)
            block = next((each for each in inside if following in each), None)
            if isinstance(statement, LOOPS):
                self.changed |= self._written([statement])
                intact = _of_helpers(self.known) - self._written(_recurring(statement.body))
                self._forget([statement] if following else [])
                self.known |= intact
            elif isinstance(statement, ast.Try):
                self._forget([] if block is statement.body else statement.body)
                self.changed |= self._written([it for each in inside if each is not block for it in each])
            elif isinstance(statement, ast.With) and "lock" in ast.unparse(statement.items[0]):
                self.known -= self._during_steps  # A handler can run while the run waits for the lock.
            elif helper := version.helper(statement):
                self.changed |= self._written(getattr(statement, "targets", ()))
                body += self._slice(self._bindings(helper, statement.value))
        # For a helper's variable, only an assignment that another round can follow counts.
        self.changed -= _of_helpers(self.changed) - self._written(_recurring(path[-1].body))
        self.code = compile(ast.fix_missing_locations(ast.Module(body, [])), "first values", "exec")

    @property
    def constant(self):
        return self.known - self.changed

    def _bindings(self, helper, call):
        pairs = zip(self._version.parameters[helper.name], call.args, strict=True)
        return [ast.Assign([ast.Name(name, ast.Store())], value) for name, value in pairs]

    def _written(self, statements):
        found, version = set(), self._version
        for node in (node for each in statements if not isinstance(each, ast.FunctionDef) for node in ast.walk(each)):
            match node:
                case ast.Name(name, ast.Store()):
                    found.add(name)
                case ast.Attribute(attr="append") | ast.Attribute(ctx=ast.Store()) | ast.Subscript(ctx=ast.Store()):
                    found |= self._aliases.get(_root(node), {_root(node)})
                case ast.stmt() if helper := version.helper(node):
                    if node in self._path or helper.name not in version.top_level:
                        found |= {*version.parameters[helper.name], *self._written(helper.body)}
        return found

    def _forget(self, statements):
        helpers = filter(None, (self._version.helper(it) for each in statements for it in ast.walk(each)))
        self._has_unknown_undo |= any(_is_undo(it) for each in (*statements, *helpers) for it in ast.walk(each))
        self.known -= self._written(statements) | (self._during_steps if any(map(has_step, statements)) else set())

    def _is_known(self, node):
        read = {each.id for each in ast.walk(node) if isinstance(each, ast.Name) and isinstance(each.ctx, ast.Load)}
        read |= {_root(node.target)} if isinstance(node, ast.AugAssign) else set()
        return read <= self.known | CONSTANTS

    def _is_computation(self, statement):
        """Whether a loop or a `try` has no step, and inputs and constants alone decide what it does."""
        parts = list(ast.walk(statement))
        read = {each.id for each in parts if isinstance(each, ast.Name) and isinstance(each.ctx, ast.Load)}
        counters = self._written([each.target for each in parts if isinstance(each, ast.For)])
        # The counter of an inner `while` loop is assigned just before that loop.
        counters |= {it for it in self._written([x for x in parts if isinstance(x, ast.Assign)]) if "round_" in it}
        read |= {_root(each.target) for each in parts if isinstance(each, ast.AugAssign)}
        used = read - counters - _EXCEPTIONS
        # An `undo` is no step. It adds to the list of compensations, and so depends on the earlier ones.
        if not (has_step(statement) or self._has_unknown_undo):
            used -= {"undo", *(each.args[0].id for each in parts if _is_undo(each))}
        raises = any(isinstance(it, ast.Raise) for each in statement.body for it in ast.walk(each))
        # `finally` counts like a step: a value that depends on an exception before it is kept.
        has_cleanup = any(getattr(each, "finalbody", None) for each in parts)
        jumps = ast.Return if isinstance(statement, LOOPS) else ast.Return | ast.Break | ast.Continue
        is_left = raises or any(isinstance(each, jumps) for each in parts)
        return used <= self.known | CONSTANTS and not (is_left or has_cleanup)

    def _slice(self, block):
        """Returns the statements that depend on inputs and constants alone, and updates `known`."""
        found = []
        for each in (each for statement in block for each in _split(statement)):
            match each:
                case ast.Assign() | ast.AugAssign() | ast.Expr() if self._is_known(each):
                    self.known |= {_root(it) for it in getattr(each, "targets", ())}
                    found.append(each)
                case ast.Expr(call) if _is_undo(call) and all(map(self._is_known, call.args[1:])):
                    pass  # The list of compensations still depends on inputs and constants alone.
                case ast.Assign([ast.Name(name)], ast.Name(source)):
                    self._forget([each])
                    self.copies[name] = source
                case ast.If(test, body, orelse) if self._is_known(test):
                    before, had_unknown_undo, body = set(self.known), self._has_unknown_undo, self._slice(body)
                    after, self.known = self.known, before
                    has_unknown_undo, self._has_unknown_undo = self._has_unknown_undo, had_unknown_undo
                    found.append(ast.If(test, body or [ast.Pass()], self._slice(orelse)))
                    self.known &= after
                    self._has_unknown_undo |= has_unknown_undo
                case ast.With():
                    self.known -= self._during_steps if "lock" in ast.unparse(each.items[0]) else set()
                    found += self._slice(each.body)
                case ast.Try() | ast.For() | ast.While() if self._is_computation(each):
                    self._slice(each.body if isinstance(each, ast.Try) else [])
                    found.append(each)
                case ast.Try(finalbody=[]) if not (has_step(each) or _has_jump(each)):
                    self._forget([each])  # It is one statement for a switch, and some part of it is unknown.
                case ast.Try(body, handlers, _, cleanup):
                    # An `except` block that raises again does not lead to the loop.
                    if caught := [it for one in handlers if type(one.body[-1]) is not ast.Raise for it in one.body]:
                        start = _unconditional(body) if cleanup or has_step(each) else []
                        found += self._slice(start)
                        self._forget([*body[len(start) :], *caught])
                    found += self._slice(cleanup if caught else [*body, *cleanup])
                case ast.Expr() if helper := self._version.helper(each):
                    found += self._slice(helper.body)
                case ast.Assign(targets, call) if helper := self._version.helper(each):
                    bindings = self._bindings(helper, call)
                    found += self._slice([*bindings, *_without_returns(helper.body, targets)])
                    self.known -= self._written([*bindings, *helper.body])  # Its variables end with the call.
                case ast.FunctionDef() | ast.Pass() | ast.Nonlocal():
                    pass
                case _:
                    self._forget([each])
        return found
