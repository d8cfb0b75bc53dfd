"""Random edits of a program. Each one says from which stage on a run can notice it."""

import re
from copy import deepcopy
from dataclasses import replace
from functools import partial
from math import inf
from typing import NamedTuple

from tests.migrations.parameters import CALLEES, with_argument
from tests.migrations.programs import PURE, Block, Statement

ANY_STAGE, NO_STAGE = 0, inf


class Edit(NamedTuple):
    id: int
    name: str
    stage: float
    """The first stage whose behaviour it may change."""


def edited(program, author, name):
    """Returns a copy of the program with one more edit, and that edit. Returns None if the edit does not apply."""
    editor = Editor(deepcopy(program), author)
    if (stage := KINDS[name](editor)) is None or editor.program.source == program.source:
        return None
    return editor.program, Edit(author.new_id(), name, stage)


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

    def _definitions(self):
        """Returns the lines outside the blocks, like `_blocks`."""
        program, source = self.program, self.program.source
        used = [each for name, each in program.definitions.items() if re.search(rf"\b{name}\b", source)]
        used += [program.decorator, program.secret, *program.functions.statements, *program.handlers.statements]
        return [(Block(program.functions.scope, used), ANY_STAGE)]

    def _matches(self, pattern, blocks):
        return [
            (statement.parts, index, match, stage, block.scope)
            for block, stage in blocks
            for statement in block.statements
            for index, line in enumerate(statement.parts)
            if isinstance(line, str)
            for match in re.finditer(pattern, line)
        ]

    def calls(self, callee):
        return self._matches(rf"(?P<name>{callee.pattern})(?P<rest>\(.*)", self._blocks() + self._definitions())

    def _substitute(self, pattern, new):
        return self._replace(self._matches(pattern, self._blocks()), new)

    def _replace(self, found, new):
        """Replaces one of the matches. `new` is a function of the match."""
        if not found:
            return None
        parts, index, match, stage, self.scope = self.pick(*found)
        parts[index] = f"{match.string[: match.start()]}{new(match)}{match.string[match.end() :]}"
        return stage

    def set_argument(self, callee, name):
        def changed(call):
            author, value = self.author, self.pick(*CALLEES[callee].values[name])
            parts = {
                "duration": author.duration(),
                "number": author.number(self.scope),
                "text": author.text(self.scope),
            }
            return call["name"] + with_argument(call["rest"], callee, name, value and value.format(**parts))

        # A run moves only within its workflow's name.
        calls = [each for each in self.calls(CALLEES[callee]) if name != "name" or '"flow"' not in each[2][0]]
        stage = self._replace(calls, changed)
        if calls and (callee[0].isupper() and "." not in callee or name in ("description", "concurrency")):
            self.program.settings["result"] += "."  # A change of a definition alone may make no new version.
            return min(stage, len(self.program.stages) + 1)
        return stage

    # Edits that change no behaviour

    def rename(self):
        names = (
            "total",
            "label",
            "items",
            "amount",
            "alias",
            "token",
            r"(helper|branch|round|number|error)_\d+",
            r"on_[a-z]+",
        )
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

    def extract_helper(self):
        """The helper gets `count` as a parameter, so it no longer reads the workflow's variable."""
        block, name = self.pick(*self.program.stages), f"extracted_{self.author.new_id()}"
        if re.search(r'return f"early|count \+=|nonlocal .*count', "\n".join(block.lines())):
            return None
        scope = replace(block.scope, exit="", is_body=False)
        body = Block(scope, block.statements, ("nonlocal total, label, amount, order, prices",))
        block.statements = [self._new(f"def {name}(count: int) -> None:", body, f"{name}(count)")]
        return NO_STAGE

    def inline_helper(self):
        """The helper's variables become those of its caller, under new names."""
        if not (calls := self._matches(r"^(\w+) = (helper_\d+)\(key, (.*)\)$", self._blocks())):
            return None
        parts, index, call, *_ = self.pick(*calls)
        (helper,) = (each for each in self.program.functions.statements if f"def {call[2]}(" in each.parts[0])
        *body, last = helper.blocks[0].lines()
        if any(line.endswith("return total") for line in body):
            return None
        own = r'(?<![\w."])(given|total|label|amount|items|alias|order|began|(branch|round|error)_\d+)\b'
        renamed = partial(re.sub, own, rf"\1_{self.author.new_id()}")
        result = renamed(last.removeprefix("return "))
        parts[index : index + 1] = [f"{renamed('given')} = {call[3]}", *map(renamed, body), f"{call[1]} = {result}"]
        return NO_STAGE

    def reorder_parameters(self):
        settings = self.program.settings
        settings["parameters"] = ", ".join(reversed(settings["parameters"].split(", ")))
        return NO_STAGE

    def add_task_parameter(self):
        found = self._matches(r"def (flaky|slow)\(number: int(?=\))", self._definitions())
        return None if self._replace(found, lambda old: f"{old[0]}, optional: int = 0") is None else NO_STAGE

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
        self._wrap(
            [self.pick(limit, limit, "with lock():", condition, f"for round_{self.author.new_id()} in range(2):")]
        )
        return self.stage

    def unwrap(self):
        if self.statement.parts[0] != "try:" and not self.statement.parts[0].startswith(
            ("with timeout", "with lock", "with barrier", "if ")
        ):
            return None
        self.statements[self.index : self.index + 1] = [
            each for block in self.statement.blocks[:1] for each in block.statements
        ]
        return self.stage

    def move_boundary(self):
        """Moves a statement into or out of the start or the end of a block."""
        if not self.statement.blocks or self.statement.parts[0].startswith("def "):
            return None
        is_end = self.pick(False, True)
        inner, outer = self.statement.blocks[self.pick(0, -is_end)].statements, self.statements
        neighbour = self.index + (1 if is_end else -1)
        if 0 <= neighbour < len(outer) and self.pick(False, True):
            inner.insert(len(inner) * is_end, outer.pop(neighbour))
        elif inner:
            outer.insert(self.index + is_end, inner.pop(-is_end))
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

    def change_task_argument(self):
        return self._substitute(r"(flaky|slow|compute)\.options\(.*?\)\(", lambda old: f"{old[0]}{self.pick(1, 3)} + ")

    def delete_payment(self):
        return self._substitute(r"^pay\(.*", lambda _: "pass")

    def change_word(self):
        return self._substitute(r"\b(red|green|blue|sales)\b", lambda _: self.pick("amber", "pink"))

    def change_event(self):
        pattern = r"(paid|queued|own)\.wait\(key"
        keys = "key", "key", 'key + "-other"'
        return self._substitute(pattern, lambda _: f"{self.pick('paid', 'queued', 'own')}.wait({self.pick(*keys)}")

    def fix_error(self):
        fixes = {"12 // ": "12 * ", "raise ValueError(": "note(", "flaky.": "compute."}
        return self._substitute("|".join(map(re.escape, fixes)), lambda old: fixes[old[0]])

    def change_exception(self):
        return self._substitute(r"(?<=^except )\w+", lambda _: self.author.exception())

    # Edits of the whole workflow

    def change_result(self):
        self.program.settings["result"] += " {signals} {began}"
        return len(self.program.stages) + 1

    def change_constant(self):
        self.program.settings["fee"] += " + 1"
        return ANY_STAGE

    def add_field(self):
        self.program.definitions["Line"].parts[4:] = ["    optional: int = 0"]
        return len(self.program.stages) + 1

    def add_form_field(self):
        self.program.definitions["Approval"].parts[3:] = ["    percent: int = 100"]
        return ANY_STAGE

    def add_parameter(self):
        self.program.settings["parameters"] += ", extra: int = 4"
        self.program.settings["result"] += " {extra}"
        return len(self.program.stages) + 1

    def change_default(self):
        """The run is started with a currency, and without a tip."""
        settings = self.program.settings
        settings["parameters"] = settings["parameters"].replace(*self.pick(("EUR", "CHF"), ("= 5", "= 6")))
        return ANY_STAGE

    def rename_parameter(self):
        name = self.pick("given", "count", "currency", "currency", "tip")
        self.program.renames.append((re.compile(rf"\b{name}\b"), f"{name}_renamed"))
        return ANY_STAGE

    def rename_and_unmask(self):
        self.program.secret.parts = ['plain = "secret " + key']
        return ANY_STAGE

    def add_or_remove_handler(self):
        handlers, event = self.program.handlers, self.pick("poked", "nudged", "asked")
        kept = [each for each in handlers.statements if event not in each.parts[0]]
        handlers.statements = (
            kept if kept != handlers.statements else [*kept, self.author.handler(handlers.scope, event)]
        )
        return ANY_STAGE


WEIGHTS = {
    Editor.rename: 3,
    Editor.add_logging: 1,
    Editor.add_unused_variable: 1,
    Editor.add_dead_code: 2,
    Editor.wrap_without_effect: 2,
    Editor.extract_function: 3,
    Editor.extract_helper: 4,
    Editor.inline_helper: 8,
    Editor.reorder_parameters: 1,
    Editor.add_task_parameter: 2,
    Editor.insert: 6,
    Editor.insert_without_step: 8,
    Editor.delete: 6,
    Editor.rewrite: 3,
    Editor.swap: 4,
    Editor.wrap_in_try: 4,
    Editor.wrap_in_block: 4,
    Editor.unwrap: 8,
    Editor.add_branch: 10,
    Editor.change_number: 9,
    Editor.change_duration: 7,
    Editor.change_task_argument: 8,
    Editor.delete_payment: 3,
    Editor.change_word: 2,
    Editor.change_event: 2,
    Editor.fix_error: 14,
    Editor.change_exception: 3,
    Editor.move_boundary: 20,
    Editor.change_result: 1,
    Editor.change_constant: 2,
    Editor.add_field: 1,
    Editor.add_parameter: 1,
    Editor.rename_parameter: 2,
    Editor.change_default: 2,
    Editor.rename_and_unmask: 1,
    Editor.add_or_remove_handler: 2,
    Editor.add_form_field: 4,
}
"""An edit that rarely applies has a higher weight."""

KINDS = {each.__name__: each for each in WEIGHTS} | {
    f"{callee}({name})": partial(Editor.set_argument, callee=callee, name=name)
    for callee, each in CALLEES.items()
    for name in each.values
}


def drawn_kind(random):
    return random.choices(list(KINDS), [WEIGHTS.get(each, 2) for each in KINDS.values()])[0]
