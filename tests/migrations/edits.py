"""Random edits of a program. Each one says from which stage on a run can notice it."""

import re
from copy import deepcopy
from dataclasses import replace
from math import inf
from typing import NamedTuple

from tests.migrations.programs import PURE, Block, Statement

ANY_STAGE, NO_STAGE = 0, inf


class Edit(NamedTuple):
    id: int
    name: str
    stage: float
    """The first stage whose behaviour it may change."""


def edited(program, author):
    """Returns a copy of the program with one more edit, and that edit."""
    while True:
        editor = Editor(deepcopy(program), author)
        (kind,) = author.random.choices(list(WEIGHTS), list(WEIGHTS.values()))
        if (stage := kind(editor)) is not None and editor.program.source != program.source:
            return editor.program, Edit(author.new_id(), kind.__name__, stage)


class Editor:
    """Each method in `WEIGHTS` changes the program and returns the edit's stage, or None if it does not apply.

    The constructor chooses the place: a block, and one of its statements.
    """

    def __init__(self, program, author):
        self.program, self.author, self.pick = program, author, author.pick
        self.block, self.stage = self.pick(*(each for each in self._blocks() if each[0].statements))
        self.scope, self.statements = self.block.scope, self.block.statements
        self.index = author.random.randrange(len(self.statements))
        self.statement = self.statements[self.index]

    def _blocks(self):
        program = self.program
        roots = [(block, number + 1) for number, block in enumerate(program.stages)]
        roots.append((program.prologue, ANY_STAGE))
        roots += [(each.blocks[0], ANY_STAGE) for each in program.handlers.statements]
        for function in reversed(program.functions.statements):
            name = re.search(r"def (\w+)", "".join(function.lines()))[1]
            callers = [stage for block, stage in roots if re.search(rf"\b{name}\b", "\n".join(block.lines()))]
            roots.append((function.blocks[0], min(callers, default=NO_STAGE)))
        return [(block, stage) for root, stage in roots for block in root.nested()]

    def _insert(self, statement):
        self.statements.insert(self.index + self.pick(0, 1), statement)

    def _new(self, *parts):
        return Statement(self.author.new_id(), list(parts))

    def _wrap(self, before, after=()):
        self.statements[self.index] = self._new(*before, Block(self.scope, [self.statement]), *after)

    def _substitute(self, pattern, new):
        """Replaces one match in the lines of one statement of the program. `new` is a function of the match."""
        found = [
            (statement.parts, index, match, stage)
            for block, stage in self._blocks()
            for statement in block.statements
            for index, line in enumerate(statement.parts)
            if isinstance(line, str)
            for match in re.finditer(pattern, line)
        ]
        if not found:
            return None
        parts, index, match, stage = self.pick(*found)
        parts[index] = f"{match.string[: match.start()]}{new(match)}{match.string[match.end() :]}"
        return stage

    # Edits that change no behaviour

    def rename(self):
        names = "total", "label", "items", "amount", "alias", r"(helper|branch|round|number|error)_\d+", r"on_[a-z]+"
        self.program.renames.append((re.compile(rf'(?<![\w."])({self.pick(*names)})\b'), r"\1_renamed"))
        return NO_STAGE

    def add_logging(self):
        self._insert(self._new(f'logging.info("at %s", {self.author.number(self.scope)})'))
        return NO_STAGE

    def add_unused_variable(self):
        self._insert(self._new(f"unused_{self.author.new_id()} = [{self.author.number(self.scope)}]"))
        return NO_STAGE

    def add_dead_code(self):
        self._insert(self._new('if key == "":', "    " + self.pick('note("never")', "paid.wait(key)")))
        return NO_STAGE

    def wrap_without_effect(self):
        once = [f"for once_{self.author.new_id()} in [key]:"]
        options = [(['if key != "":'], []), (["try:"], ["except KeyError:", '    note("never")'])]
        self._wrap(*self.pick(*options, *[(once, [])] * (not self.scope.is_in_loop)))
        return NO_STAGE

    def extract_function(self):
        scope, name = self.scope, f"extracted_{self.author.new_id()}"
        if re.search(r"\b(return|break|continue|raise$|error_)", "\n".join(self.statement.lines()), re.MULTILINE):
            return None
        names = [scope.number, scope.text, *("amount", "order") * scope.owns_objects]
        first = (f"nonlocal {', '.join([*names, *('count', 'prices') * scope.is_body])}",)
        block = Block(replace(scope, exit="", is_in_loop=False), [self.statement], first)
        self.statements[self.index] = self._new(f"def {name}() -> None:", block, f"{name}()")
        return NO_STAGE

    def change_unused_retries(self):
        stage = self._substitute(r"\bcompute\(", lambda _: "compute.options(retries=5)(")
        return None if stage is None else NO_STAGE

    # Edits of statements

    def insert(self):
        self._insert(self.author.statement(self.scope))
        return self.stage

    def insert_without_step(self):
        self._insert(self.author.statement(self.scope, PURE))
        return self.stage

    def delete(self):
        del self.statements[self.index]
        return self.stage

    def rewrite(self):
        self.statements[self.index] = self.author.statement(self.scope)
        return self.stage

    def swap(self):
        self.statements.insert(max(0, self.index - 1), self.statements.pop(self.index))
        return self.stage

    def wrap_in_try(self):
        clause = self.pick(f"except {self.author.exception()}:", "finally:")
        self._wrap(["try:"], [clause, self.author.inner(self.scope, is_in_loop=False, exit="")])
        return self.stage

    def wrap_in_block(self):
        limit, condition = f"with timeout({self.author.duration()}):", f"if {self.author.condition(self.scope)}:"
        self._wrap([self.pick(limit, limit, condition, f"for round_{self.author.new_id()} in range(2):")])
        return self.stage

    def unwrap(self):
        if self.statement.parts[0] != "try:" and not self.statement.parts[0].startswith(("with timeout", "if ")):
            return None
        self.statements[self.index : self.index + 1] = [
            each for block in self.statement.blocks[:1] for each in block.statements
        ]
        return self.stage

    def add_branch(self):
        parts = self.statement.parts
        name, definition = self.author.branch(self.scope)
        if "with parallel():" in parts:
            parts.insert(self.pick(parts.index("with parallel():") + 1, len(parts)), f"    {name}()")
        elif isinstance(parts[-1], str) and "first(" in parts[-1]:
            parts[-1] = self.pick(parts[-1].replace("first(", f"first({name}, "), f"{parts[-1][:-1]}, {name})")
        else:
            return None
        parts[:0] = definition
        return self.stage

    # Edits within a line

    def change_number(self):
        return self._substitute(r'(?<![\w."])\d+(?![\w.])', lambda old: max(1, int(old[0]) + self.pick(-1, 1, 2)))

    def change_duration(self):
        return self._substitute(r"timedelta\(minutes=\d+\)", lambda _: self.author.duration())

    def change_wait_limit(self):
        limits = "", f", timeout={self.author.duration()}"
        pattern = r"(wait\(key|signals >= \d+)(, timeout=timedelta\(minutes=\d+\))?"
        return self._substitute(pattern, lambda old: old[1] + self.pick(*limits))

    def change_word(self):
        return self._substitute(r"\b(red|green|blue|sales)\b", lambda _: self.pick("amber", "pink"))

    def change_event(self):
        pattern = r"(paid|queued|own)\.wait\(key"
        keys = "key", "key", 'key + "-other"'
        return self._substitute(pattern, lambda _: f"{self.pick('paid', 'queued', 'own')}.wait({self.pick(*keys)}")

    def fix_error(self):
        fixes = {"12 // ": "12 * ", "raise ValueError(": "note(", "flaky(": "compute("}
        return self._substitute("|".join(map(re.escape, fixes)), lambda old: fixes[old[0]])

    def change_exception(self):
        return self._substitute(r"(?<=^except )\w+", lambda _: self.author.exception())

    def change_concurrency(self):
        pattern = r"(?<=parallel\()(range\(\d+\)|items\[:\d+\])(, limit=\d+)?"
        return self._substitute(pattern, lambda old: old[1] + self.pick("", ", limit=1", ", limit=2"))

    # Edits of the whole workflow

    def change_result(self):
        self.program.settings["result"] += " {signals} {began}"
        return len(self.program.stages) + 1

    def change_constant(self):
        self.program.settings["fee"] += " + 1"
        return ANY_STAGE

    def add_field(self):
        self.program.settings["field"] = "    is_gift: bool = False"
        return len(self.program.stages) + 1

    def add_parameter(self):
        self.program.settings["parameter"] = ", extra: int = 4"
        self.program.settings["result"] += " {extra}"
        return len(self.program.stages) + 1

    def rename_parameter(self):
        self.program.renames.append((re.compile(r"\bgiven\b"), "taken"))
        return ANY_STAGE

    def change_deadline(self):
        self.program.settings["deadline"] = self.pick("", f", deadline=3 * {self.author.duration()}")
        return ANY_STAGE

    def add_or_remove_handler(self):
        handlers, event = self.program.handlers, self.pick("poked", "nudged", "asked")
        kept = [each for each in handlers.statements if event not in each.parts[0]]
        handlers.statements = (
            kept if kept != handlers.statements else [*kept, self.author.handler(handlers.scope, event)]
        )
        return ANY_STAGE

    def change_pausing(self):
        for parts in (each.parts for each in self.program.handlers.statements[:1]):
            event, is_concurrent, _ = parts[0].removesuffix(")").partition(",")
            parts[0] = f"{event})" if is_concurrent else f"{event}, pauses=False)"
        return ANY_STAGE


WEIGHTS = {
    Editor.rename: 3,
    Editor.add_logging: 1,
    Editor.add_unused_variable: 1,
    Editor.add_dead_code: 2,
    Editor.wrap_without_effect: 2,
    Editor.extract_function: 3,
    Editor.change_unused_retries: 1,
    Editor.insert: 6,
    Editor.insert_without_step: 14,
    Editor.delete: 6,
    Editor.rewrite: 3,
    Editor.swap: 4,
    Editor.wrap_in_try: 4,
    Editor.wrap_in_block: 4,
    Editor.unwrap: 8,
    Editor.add_branch: 10,
    Editor.change_number: 9,
    Editor.change_duration: 7,
    Editor.change_wait_limit: 4,
    Editor.change_word: 2,
    Editor.change_event: 2,
    Editor.fix_error: 14,
    Editor.change_exception: 3,
    Editor.change_concurrency: 4,
    Editor.change_result: 1,
    Editor.change_constant: 2,
    Editor.add_field: 1,
    Editor.add_parameter: 1,
    Editor.rename_parameter: 1,
    Editor.change_deadline: 2,
    Editor.add_or_remove_handler: 2,
    Editor.change_pausing: 3,
}
"""An edit that rarely applies has a higher weight."""
