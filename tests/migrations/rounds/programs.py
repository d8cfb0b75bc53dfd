"""Draws workflows with a periodic loop, and edits of them, from the statements that `oracle.py` can run.

The first stage assigns the `SETTINGS`, the second has the loop, and the third follows it.
"""

import re
from copy import deepcopy
from dataclasses import replace

from tests.migrations import edits
from tests.migrations.programs import HEADER, LOCALS, Author, Block, Scope, Statement

SETTINGS = (
    ["price = FEE * 2", "price = FEE + tip", "price = FEE + count", "price = compute(FEE) + 1"],
    ["quota = price + 1", "quota = total + FEE", "quota = 4"],
    ["tiers = [FEE, 2]", "tiers = [price, 3]", "tiers = [each * FEE for each in range(3)]"],
    ["view = tiers", "view = tiers", "view = tiers + [1]"],
    ["pass", "tiers.append(FEE)", "if tip > 4:\n    quota += 2", "if compute(1) > 4:\n    quota = FEE + 5"],
)
"""The alternatives for each statement. Whether a switch recomputes a variable also depends on the code after them."""
SETTING_CHANGES = ("price += 1", "quota = 7", "view.append(1)", "tiers[0] += 1", "view = [5]")
SETTABLE = ("price", "quota", "total", "signals", "count", "tip")
CHARGE = "@task\ndef charge(text: str) -> None: ..."
LINES_MAX = 1_000


def source(program, number):
    """Each line ends with its statement's id. The version's `number` is the thousands of its line numbers."""
    program = deepcopy(program)
    for each in (each for root in program.roots for block in root.nested() for each in block.statements):
        each.parts = [f"{part}  # {each.id}" if isinstance(part, str) else part for part in each.parts]
    return HEADER + "\n" * (number * LINES_MAX) + program.source


class LoopAuthor(Author):
    def program(self):
        program = super().program()
        scope = program.stages[0].scope
        scope = replace(scope, numbers=(*scope.numbers, "price", "quota", "sum(view)"))
        settings = [self._parsed(self.pick(*each)) for each in SETTINGS]
        before = [self.statement(scope) for _ in range(self.pick(0, 0, 1, 2))]
        before += [self._parsed(self.sleep(scope))] * self.pick(0, 0, 1)
        program.stages = [
            Block(scope, settings),
            Block(scope, [*before, self._placed_loop(program, scope)]),
            Block(scope, [self.statement(scope)]),
        ]
        program.prologue.statements = []
        program.decorator.parts = [f'@workflow(name="flow"{self.pick("", "", "", ", keep_steps=10")})']
        program.definitions["charge"] = self._parsed(CHARGE)
        program.settings["result"] += " {price} {quota} {tiers} {view}"
        return program

    def _placed_loop(self, program, scope):
        if (kind := self.pick("body", "body", "body", "helper", "child")) == "body":
            return self._enclosed(scope, self._periodic(scope, "{price} {quota} {tiers} {view}"))
        name, own = f"{kind}_{self.new_id()}", Scope(callees=scope.callees)
        loop = self._enclosed(own, self._periodic(own, "{given} {rate}"))
        block = Block(own, [loop], ("total = given", "rate = given + FEE", *LOCALS), ("return total",))
        header = [*["@workflow()"] * (kind == "child"), f"def {name}(key: str, given: int) -> int:"]
        program.functions.statements.append(Statement(self.new_id(), [*header, block]))
        return self._enclosed(scope, self._parsed(f"total = {name}(key, {self.pick('price', self.number(scope))})"))

    def _periodic(self, scope, shown):
        """A round has a wait and a call of `charge`, among other statements."""
        id = self.loop_id = self.new_id()
        name = f"round_{id}"
        block = self.inner(scope, numbers=(*scope.numbers, name), is_in_loop=True)
        statements, wait = block.statements, self.pick(self.sleep, self.sleep, self.wait, self.race)(scope)
        statements.insert(
            self.pick(0, len(statements)), self._parsed(f'charge(f"{{{name}}} {{total}} {{alias}} {shown}")')
        )
        statements.insert(self.pick(0, 0, 1, len(statements)), self._parsed(wait))
        counted = f"{name} += 1"
        sequence = self.pick("range(4)", "range(FEE)", "[3, 1, 2]", "tiers[:3]" if scope.is_body else "range(1, 4)")
        parts = self.pick(
            [f"for {name} in {sequence}:", block],
            [f"{name} = 0", f"while {name} < 4:", replace(block, **{self.pick("first", "last"): (counted,)})],
            [f"{name} = 0", "while True:", replace(block, last=(counted, f"if {name} > 3:", "    break"))],
        )
        return Statement(id, parts)

    def _enclosed(self, scope, statement):
        while self.random.random() < 0.4:
            block, other = Block(scope, [statement]), self.inner(replace(scope, depth=2), exit="")
            parts = self.pick(
                ["try:", block, "finally:", other],
                ["try:", block, f"except {self.exception()}:", other],
                [f"with timeout(3 * {self.duration()}):", block],
                ["with lock():", block],
                [f"for round_{self.new_id()} in range(2):", block],
                [f"if {self.number(scope)} > 0:", block],
            )
            statement = Statement(self.new_id(), parts)
        return statement

    def handler(self, scope, event):
        """One that does not pause the workflow may sleep, and is then running when a round begins."""
        handler = super().handler(scope, event)
        decorator, _, block = handler.parts
        if self.random.random() < 0.3:
            block.first = ("nonlocal price, quota, view", *block.first, self.pick(*SETTING_CHANGES))
        if "pauses=False" in decorator and self.random.random() < 0.5:
            block.last = (f"sleep({self.duration()})", "note(str(FEE))", *block.last)
        return handler

    def statement(self, scope, kinds=None):
        kinds = {kind: 1 for kind in kinds if kind in KINDS} if kinds else KINDS
        if "content" in scope.texts:
            kinds = {kind: weight for kind, weight in kinds.items() if kind in INSTANT}
        return super().statement(scope, kinds)

    def duration(self):
        """Timers seldom tie. The explorer checks ties."""
        return f"timedelta(seconds={self.random.randint(100, 700)})"

    def exception(self):
        return self.pick("Exception", "Exception", "TimeoutError", "Failure", "ValueError")

    def setting_change(self, scope):
        return self.pick(*SETTING_CHANGES) if "price" in scope.numbers else None

    def compensation(self, scope):
        return f"undo(release, {self.text(scope)}, {self.pick('items', 'list(items)')})"

    def failing_task(self, scope):
        return f"{scope.number} += check({self.number(scope)})"

    def race(self, scope):
        event = self.pick("paid", "own")
        return f"{scope.text} = str(first(lambda: {event}.wait(key), lambda: sleep({self.duration()})))"

    def fan_out(self, scope):
        return f"{scope.number} = sum([compute(each) for each in parallel([1, {self.number(scope)}], limit=1)])"

    def call(self, scope):
        return f"{scope.number} = {self.pick(*scope.callees)}(key, {self.number(scope)})" if scope.callees else None


INSTANT = {Author.assignment: 5, Author.mutation: 5, Author.task: 5, Author.publish: 2, LoopAuthor.compensation: 5}
"""These neither wait nor fail. Handlers have no others."""
KINDS = INSTANT | {
    LoopAuthor.setting_change: 5,
    Author.input_change: 2,
    Author.jump: 2,
    LoopAuthor.failing_task: 1,
    Author.wait: 2,
    Author.sleep: 2,
    LoopAuthor.race: 1,
    LoopAuthor.fan_out: 0.5,
    LoopAuthor.call: 3,
    Author.if_: 2,
    Author.loop: 2,
    Author.try_: 2,
    Author.timeout: 1,
}


class LoopEditor(edits.Editor):
    def _blocks(self):
        """Omits unused functions, and the settings, which must be assigned before they are read."""
        return [each for each in super()._blocks() if each[1] not in (1, edits.NO_STAGE)]

    def _add_to_round(self, line):
        """Returns the periodic loop, if an earlier edit has not removed it."""
        for loop in (each for block, _ in self._blocks() for each in block.statements):
            if loop.id == self.author.loop_id:
                statements = loop.blocks[0].statements
                statements.insert(self.author.random.randint(0, len(statements)), self._new(line))
                return loop
        return None

    def add_step(self):
        self._add_to_round("total += len(fetch(label).name)")

    def add_compensation(self):
        self._add_to_round("undo(note, label)")

    def add_variable(self, first_value="FEE + len(key)"):
        """Its first value is assigned at the top of the loop's function."""
        name = f"added_{self.author.new_id()}"
        loop = self._add_to_round(f"{name} += 1; total += {name}")
        for block in (self.program.stages[1], *(each.blocks[0] for each in self.program.functions.statements)):
            if any(loop in each.statements for each in block.nested()):
                block.first = (*block.first, f"{name} = {first_value}")

    def add_variable_from_step(self):
        self.add_variable("compute(2)")

    def add_alias(self):
        name = f"added_{self.author.new_id()}"
        if (loop := self._add_to_round(f"{name}.append(9)")) is not None:
            loop.parts.insert(0, f"{name} = {self.pick('items', 'order.lines', '[FEE]')}")

    def add_event(self):
        self._substitute(r"\bfirst\((?!lambda: queued)", lambda _: "first(lambda: queued.wait(key), ")

    def hasten_race(self):
        """At a switch, the new sleep may be over and the new event may be stored."""
        start = f"first(lambda: sleep({self.author.duration()}), lambda: queued.wait(key), "
        self._substitute(r"\bfirst\((?!.*queued)", lambda _: start)

    def change_setting(self):
        index = self.author.random.randrange(len(SETTINGS))
        self.program.stages[0].statements[index].parts = self.pick(*SETTINGS[index]).splitlines()

    def change_duration(self):
        self._substitute(r"(?<=sleep\()timedelta\(seconds=\d+\)", lambda _: self.author.duration())

    def change_timeout(self):
        self._substitute(r"(timeout[=(].*)timedelta\(seconds=\d+\)", lambda old: old[1] + self.author.duration())

    def rotate_round(self):
        for block, _ in self._blocks():
            if any(each.parts[0].startswith("charge(") for each in block.statements):
                block.statements.append(block.statements.pop(0))

    def move_counter(self):
        """Moves the periodic loop's counter to the other end of the round, past the `charge` that reads it."""
        for block, _ in self._blocks():
            if (*block.first, *block.last) == (f"round_{self.author.loop_id} += 1",):
                block.first, block.last = block.last, block.first

    def extract_function(self):
        """The inherited edit does not declare these names `nonlocal`."""
        if not re.search(r"\b(price|quota|view|added_\d+) \+?= ", "\n".join(self.statement.lines())):
            super().extract_function()


ORDINARY = (
    *("change_constant", "change_duration", "change_word", "change_result", "add_step", "add_event"),
    *("add_variable", "add_compensation", "add_logging", "add_parameter"),
)
"""After one of these edits, runs must switch at the periodic loop, and need no consent for a single line."""
EDITS = (
    *ORDINARY,
    "hasten_race",
    *("change_setting", "change_number", "change_timeout", "change_event", "change_exception", "change_default"),
    *("add_variable_from_step", "add_alias", "add_unused_variable", "add_dead_code", "add_or_remove_handler"),
    *("insert", "insert_without_step", "delete", "rewrite", "swap", "rotate_round", "move_boundary", "rename"),
    *("wrap_in_try", "wrap_in_block", "wrap_without_effect", "unwrap", "extract_function", "move_counter"),
)


def edited(program, author, name):
    """Returns an edited copy, or None if the edit does not apply."""
    editor = LoopEditor(deepcopy(program), author)
    getattr(editor, name)()
    return editor.program if editor.program.source != program.source else None
