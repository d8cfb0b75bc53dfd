"""Runs a workflow on CPython, with each repair made at a line.

A thread's statements are numbered as they run. A repair is an edit before one of them, and after each stimulus the
function runs again from its start, up to the first step that is not over.
"""

import ast
from contextlib import suppress
from copy import deepcopy
from functools import partial
from typing import NamedTuple

from tests.migrations.repairs.workflows import TASKS, VARIABLES

RESULT = 7
"""Of every task and event."""


class Step(NamedTuple):
    thread: int
    """0 for the body and its branches, or the number of an interrupt."""
    statement: int
    name: str
    arguments: tuple = ()
    is_in_branch: bool = False


class Statement(NamedTuple):
    text: str
    assigned: set
    before: dict
    """The variables before its edits."""
    after: dict


class _Stop(BaseException):
    """The run waits, or has failed."""


class _Instrumenter(ast.NodeTransformer):
    def visit(self, node):
        if isinstance(node, ast.FunctionDef) and node.name == "rotate":
            return node
        if not isinstance(node, ast.stmt) or isinstance(node, ast.FunctionDef | ast.Nonlocal):
            return self.generic_visit(node)
        targets = [*getattr(node, "targets", ()), getattr(node, "target", None)]
        assigned = [each.id for each in targets if isinstance(each, ast.Name)]
        return [*ast.parse(f"before({ast.unparse(node)!r}, {assigned})").body, self.generic_visit(node)]


class Oracle:
    def __init__(self, source, price, broken):
        head = "def flow(price: int) -> list[int]:\n"
        tree = _Instrumenter().visit(
            ast.parse(source.replace(head, f"{head}    expose(lambda: ({', '.join(VARIABLES)}))\n"))
        )
        self._code, self._price, self._broken = compile(tree, "oracle", "exec"), price, broken
        self._edits = []
        """Each has a thread, a statement, and the values to set or the number of an interrupt."""
        self._over, self._pending, self._interrupts = set(), {}, 0
        self._run()

    # The stimuli

    def finish_wait(self):
        self._over.add(self.stop[:2])
        self._run()

    def set(self, values):
        if self.stop.name == "code":
            self._pending |= values
        else:
            self._edits.append((*self.stop[:2], values))

    def interrupt(self):
        self._interrupts += 1
        self._edits.append((*self.stop[:2], self._interrupts))
        self._run()

    def rescue(self):
        """Failed code gets the values after its last change to any of them. Returns False if it reaches no step."""
        failed, earlier = self.stop, list(self._edits)
        if failed.name != "code":
            self._run()
            return True
        start = max((each.statement + 1 for each in self.steps if each.thread == failed.thread), default=0)
        changes = [
            n + 1 for n in range(start, failed.statement) if self._changed(failed.thread, n) & self._pending.keys()
        ]
        self._edits.append((failed.thread, max(changes, default=start), self._pending))
        count = len(self.steps)
        self._run()
        if self.stop and self.stop.name == "code" and len(self.steps) == count:
            self._edits = earlier
            self._run()
            return False
        self._pending = {}
        return True

    def rewind(self, target):
        edits = [*self._edits, (0, target.statement, self._pending)]
        self._edits = [(thread, n if thread else min(n, target.statement), edit) for thread, n, edit in edits]
        self._over, self._pending = {(thread, n) for thread, n in self._over if thread or n < target.statement}, {}
        self._run()

    def lost_by_rewind(self, target):
        """Returns the events received since the step, and the variables that both an edit and the body have changed."""
        by_body, by_edits = set(), set(self._pending)
        for number in range(target.statement, self.stop.statement):
            by_body |= self._changed(0, number)
            following = self.statements[0][number + 1]
            by_edits |= _differing(following.before, following.after)
        by_edits.update(
            *(
                edit
                for _, n, edit in self._edits
                if (_, n) == self.stop[:2] and isinstance(edit, dict) and n > target.statement
            )
        )
        received = {each.name for each in self.steps[self.steps.index(target) :] if each != self.stop} & {"paid"}
        return received | (by_body & by_edits)

    def _changed(self, thread, number):
        statement, following = self.statements[thread][number : number + 2]
        return statement.assigned | _differing(statement.after, following.before)

    # The execution

    def _run(self):
        self.steps, self.statements, self.stop, self.result = [], {}, None, None
        self._thread, self._cells, self._is_in_branch = 0, {}, False
        names = {name: partial(self._step, name) for name in (*TASKS, "sleep")}
        names |= {"before": self._before, "expose": self._expose, "parallel": self._parallel, "DAY": 1, "changed": None}
        names |= {"look_up": lambda: RESULT, "tidy": lambda: None, "workflow": lambda **_: lambda flow: flow}
        names |= {"interrupt": lambda _: partial(setattr, self, "_handler")}
        names["paid"] = type("Event", (), {"wait": staticmethod(partial(self._step, "paid"))})
        exec(self._code, names)
        with suppress(_Stop):
            self.result = names["flow"](self._price)

    def _expose(self, closure):
        self._cells = dict(zip(closure.__code__.co_freevars, closure.__closure__, strict=True))

    def _variables(self):
        found = {}
        for name, cell in self._cells.items():
            with suppress(ValueError):
                found[name] = cell.cell_contents * 1
        return found

    def _before(self, text, assigned):
        if self.stop:
            raise _Stop  # A `finally` block has no effect on a run that continues.
        statements, before = self.statements.setdefault(self._thread, []), self._variables()
        place = self._thread, len(statements)
        for edit in (each[2] for each in self._edits if each[:2] == place):
            if isinstance(edit, dict):
                for name, value in edit.items():
                    self._cells[name].cell_contents = deepcopy(value)
            else:
                self._thread = edit
                self._handler(0)
                self._thread = 0
        self.variables = self._variables()
        statements.append(Statement(text, set(assigned), before, self.variables))
        if assigned and "\n" not in text and text.endswith(f"(divisor - {self.variables.get('divisor')})"):
            self.stop = Step(*place, "code")
            raise _Stop

    def _parallel(self, items):
        self._is_in_branch = True
        yield from items
        self._is_in_branch = False

    def _step(self, name, *arguments):
        place = self._thread, len(self.statements[self._thread]) - 1
        self.steps.append(step := Step(*place, name, arguments, self._is_in_branch))
        if name in TASKS and arguments[0] not in self._broken:
            self._over.add(place)
        if place not in self._over:
            self.stop = step
            raise _Stop
        return RESULT


def _differing(before, after):
    return {name for name in after if before.get(name) != after[name]}
