"""Draws random workflows, as trees of source lines that `edits.py` can change.

Every function has the same variables with the same types, so a statement is valid anywhere in its scope. The workflow's
body is a list of stages, and its variable `stage` says how far a run has come.
"""

import re
from dataclasses import dataclass, field, replace
from itertools import count

HEADER = """\
import logging
import random
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Annotated
from uuid import uuid4
from konik.sdk import Aborted, Failure, ask, first, interrupt, parallel, reminder, sleep, spawn, timeout, undo
from konik.sdk import Limit, Rate, Request, Var, WorkflowEvent, restart, run_id, task_context, wait_until
from konik.sdk import reassign, stage as announce_stage, started_by
from tests.migrations.library import *
"""

DEFINITIONS = {
    "crm": 'crm = Limit("crm", concurrent=1, rate=Rate(2, per=timedelta(minutes=10), burst=2))',
    "gate": 'gate = Limit("gate", concurrent=0)',
    "lock": 'lock = Limit("lock", concurrent=1)',
    "barrier": 'barrier = Limit("barrier", concurrent=0)',
    "queued": 'queued = Event("queued", str, queue=5)',
    "asked": 'asked = Request("asked", str, reply=int)',
    "progress": 'progress = WorkflowEvent("progress", str)',
    "Approval": "@dataclass\nclass Approval:\n    text: str",
    "Line": "@dataclass\nclass Line:\n    name: str\n    units: int",
    "ship": "@task()\ndef ship(line: Line) -> None:\n    return None",
    "flaky": """\
@task(retries=1, backoff=timedelta(minutes=2), jitter=0)
def flaky(number: int) -> int:
    if task_context().attempt_number < number % 3:
        raise ConnectionError(f"no answer for {number}")
    return number % 5""",
    "slow": """\
@task(retries=0, timeout=timedelta(minutes=45))
def slow(number: int) -> int:
    return number % 4""",
}
"""The definitions that edits change. `gate` and `barrier` are closed until a script opens them.

`flaky` succeeds at once, after its retry, or only after a rescue. `slow` stays in flight until a script reports it.
"""

LOCALS = (
    'label, amount, items = "start", Decimal("1.50"), [1]',
    'alias, order, began = items, Order("first", Decimal(2), []), datetime.now(UTC)',
)
DEPTH_MAX = 3


@dataclass(frozen=True)
class Scope:
    """What the statements of a block may do."""

    number: str = "total"
    text: str = "label"
    """This and `number` are the variables that they assign."""
    numbers: tuple[str, ...] = ("total", "len(alias)", "items[-1]", "len(order.lines)", "FEE")
    texts: tuple[str, ...] = ("label", "order.name", "str(amount)")
    """These and `numbers` are the expressions that they read."""
    callees: tuple[str, ...] = ()
    exit: str = "return total"
    owns_objects: bool = True
    """Of concurrent branches, only one may change the objects of its function."""
    is_root: bool = False
    """They are not in a helper or a child workflow. A child's random values depend on its generated id."""
    is_body: bool = False
    """They are in the workflow's own function, and can assign its inputs."""
    has_signals: bool = False
    is_in_loop: bool = False
    depth: int = 0


@dataclass
class Statement:
    id: int
    """Equal in all versions that have the statement."""
    parts: list
    """Its lines. A `Block` is indented under the line before it."""

    @property
    def blocks(self):
        return [each for each in self.parts if isinstance(each, Block)]

    def lines(self):
        for part in self.parts:
            yield from (f"    {line}" for line in part.lines()) if isinstance(part, Block) else [part]


@dataclass
class Block:
    scope: Scope
    statements: list
    first: tuple[str, ...] = ()
    last: tuple[str, ...] = ()
    """This and `first` are lines that no edit changes."""

    def lines(self):
        return [*self.first, *(line for each in self.statements for line in each.lines()), *self.last] or ["pass"]

    def nested(self):
        """Yields this block and all blocks inside it."""
        yield self
        for statement in self.statements:
            for block in statement.blocks:
                yield from block.nested()


@dataclass
class Program:
    definitions: dict[str, Statement]
    decorator: Statement
    functions: Block
    """The definitions of helpers and child workflows. Each calls only earlier ones."""
    secret: Statement
    handlers: Block
    prologue: Block
    """It is empty, or runs before the one restart of the run."""
    stages: list[Block]
    settings: dict[str, str]
    """The pieces of the source that are not statements."""
    renames: list[tuple[re.Pattern, str]] = field(default_factory=list)

    @property
    def roots(self):
        return [self.functions, self.handlers, self.prologue, *self.stages]

    @property
    def source(self):
        settings = self.settings
        body = [
            "stage, total, signals = 0, 2, 0",
            *LOCALS,
            "line = Line(key, count)",
            *self.secret.lines(),
            *self.handlers.lines(),
            *(["if lap == 0:", *(f"    {line}" for line in self.prologue.lines())] if self.prologue.statements else []),
            *(line for block in self.stages for line in block.lines()),
            f"stage = {len(self.stages) + 1}",
            f'return f"{{total}} {{label}} {{amount}} {{alias}} {{order}} {{count}} {{prices}} {settings["result"]}"',
        ]
        lines = [
            f"FEE = {settings['fee']}",
            *self.functions.lines(),
            *self.decorator.lines(),
            f"def flow(key: str, count: int, prices: list[Decimal], lap: int = 0, {settings['parameters']}) -> str:",
            *(f"    {line}" for line in body),
        ]
        text = "".join(f"{line}\n" for line in lines)
        for name, definition in reversed(self.definitions.items()):
            if re.search(rf"\b{name}\b", text):
                text = "\n".join([*definition.lines(), text])
        for pattern, name in self.renames:
            text = pattern.sub(name, text)
        return text


class Author:
    """Draws statements. Each method in the tables below returns the parts of one, or None if the scope forbids it."""

    def __init__(self, random):
        self.random, self._ids = random, count(1)

    def new_id(self):
        return next(self._ids)

    def pick(self, *options):
        return self.random.choice(options)

    def program(self):
        scope, functions = Scope(), []
        for _ in range(self.pick(0, 1, 1, 2)):
            name = f"{self.pick('helper', 'child')}_{self.new_id()}"
            block = self.block(scope, first=("total = given", *LOCALS), last=("return total + len(label)",))
            decorator = ["@workflow()"] if name.startswith("child") else []
            header = f"def {name}(key: str, given: int) -> int:"
            functions.append(Statement(self.new_id(), [*decorator, header, block]))
            scope = replace(scope, callees=(*scope.callees, name))
        numbers = (*scope.numbers, "count", "signals", "line.units", "len(prices)", "len(currency)", "tip")
        scope = replace(scope, numbers=numbers, is_root=True, exit="")
        events = self.random.sample(("poked", "nudged", "asked"), self.pick(0, 0, 1, 1, 2))
        handlers = Block(scope, [self.handler(scope, event) for event in events])
        scope = replace(scope, is_body=True, has_signals=bool(events), exit='return f"early {total}"')
        stages = [self.block(scope, first=(f"stage = {number + 1}",)) for number in range(self.pick(1, 2, 2, 3))]
        for each in stages:  # Operators set `count`, so each stage reads it.
            each.statements.append(self._parsed("items.append(count)"))
        prologue = Block(scope, [])
        if self.random.random() < 0.15:
            prologue.statements = [self.statement(scope), self._parsed("restart(key, total, prices, 1)")]
        options = self.pick(*[""] * 7, ", deadline=timedelta(minutes=40)")
        options += self.pick("", ", hold_failures=timedelta(minutes=30)")
        decorator = self._parsed(f'@workflow(name="flow"{options})')
        definitions = {name: self._parsed(source) for name, source in DEFINITIONS.items()}
        secret = self._parsed(f'token: Annotated[str, Var(masked={self.pick(True, True, False)})] = "secret " + key')
        settings = {
            "fee": "3",
            "parameters": 'currency: str = "EUR", tip: int = 5',
            "result": "{line} {currency} {tip}",
        }
        return Program(definitions, decorator, Block(Scope(), functions), secret, handlers, prologue, stages, settings)

    def _parsed(self, source):
        return Statement(self.new_id(), source.splitlines())

    def handler(self, scope, event):
        options = self.pick("", ", pauses=False")
        first = ("nonlocal total, label, amount, order, signals", "signals += 1")
        last = ("return total",) if event == "asked" else ()
        block = self.block(replace(scope, texts=(*scope.texts, "content"), depth=2), first=first, last=last)
        header = f"def on_{event}(content: str) -> {'int' if last else 'None'}:"
        return Statement(self.new_id(), [f"@interrupt({event}{options})", header, block])

    def block(self, scope, **lines):
        size = self.pick(1, 2, 2, 3) if scope.depth == 0 else self.pick(1, 1, 2)
        return Block(scope, [self.statement(scope) for _ in range(size)], **lines)

    def inner(self, scope, **changes):
        return self.block(replace(scope, depth=scope.depth + 1, **changes))

    def statement(self, scope, kinds=None):
        kinds = kinds or SIMPLE | {kind: each / (1 + scope.depth) for kind, each in COMPOUND.items()}
        while True:
            (kind,) = self.random.choices(list(kinds), list(kinds.values()))
            if (kind not in COMPOUND or scope.depth < DEPTH_MAX) and (parts := kind(self, scope)) is not None:
                return Statement(self.new_id(), [parts] if isinstance(parts, str) else parts)

    # Expressions

    def number(self, scope):
        one, other, literal = self.pick(*scope.numbers), self.pick(*scope.numbers), self.random.randint(1, 9)
        return self.pick(scope.number, one, f"({one} + {literal})", f"({one} * {literal} + {other}) % 13")

    def text(self, scope):
        word = self.pick("red", "green", "blue")
        return self.pick(scope.text, self.pick(*scope.texts), f'"{word}"', f'f"{word} {{{self.number(scope)}}}"')

    def condition(self, scope):
        number = self.number(scope)
        return self.pick(f"{number} % 2 == 0", f"{number} > 3", f"len({self.text(scope)}) > 4")

    def duration(self):
        return f"timedelta(minutes={self.pick(2, 3, 5, 5, 10, 20)})"

    def exception(self):
        return self.pick("Exception", "Exception", "TimeoutError", "Failure", "ConnectionError", "BaseException")

    # Statements without steps

    def assignment(self, scope):
        number, text = self.number(scope), self.text(scope)
        return self.pick(
            f"{scope.number} = {number}",
            f"{scope.number} += {number}",
            f"{scope.text} = ({text} + {scope.text})[:12]",
            f"{scope.number} = int((datetime.now(UTC) - began).total_seconds()) // 60",
        )

    def mutation(self, scope):
        if not scope.owns_objects:
            return None
        return self.pick(
            f"items.append({self.number(scope)})",
            f"order.lines.append({self.number(scope)})",
            f"order.price += {self.number(scope)}",
            'amount = round(amount * Decimal("1.1") + order.price, 2)',
            f"order = Order({self.text(scope)}, amount, items)",
        )

    def input_change(self, scope):
        options = f"count += {self.number(scope)}", "prices.append(amount)", "prices = prices[1:]", "line.units += 1"
        return self.pick(*options) if scope.is_body else None

    def draw(self, scope):
        options = f"{scope.text} = uuid4().hex[:6]", f"{scope.number} = random.randint(0, 9)"
        return self.pick(*options) if scope.is_root else None

    def jump(self, scope):
        jumps = [f"raise Declined({self.number(scope)})", f"raise ValueError({self.text(scope)})", scope.exit]
        jumps = ["break", "continue"] if scope.is_in_loop else filter(None, jumps)
        return [f"if {self.number(scope)} % 4 == 0:", f"    {self.pick(*jumps)}"]

    def division(self, scope):
        return f"{scope.number} = 12 // ({self.number(scope)} % 4)"

    def compensation(self, scope):
        call = f"release, {self.text(scope)}, {self.pick('items', 'list(items)')}"
        return f"undo({self.pick(call, call, f'slow, {self.number(scope)}')})"

    # Steps

    def task(self, scope):
        options = [f"{scope.number} = compute({self.number(scope)})", f"note({self.text(scope)})"]
        options += ["store(order, amount)", *["show(total, label, items, order)", "ship(line)"] * scope.is_root]
        return self.pick(*options, *[f"order = fetch({self.text(scope)})"] * scope.owns_objects)

    def payment(self, scope):
        pay = "pay(str(uuid4()))"
        return self.pick([pay], [pay, self.sleep(scope), pay]) if scope.is_root else None

    def options(self):
        """A call in a named queue stays queued until the script serves it."""
        chosen = self.pick("", "", "", 'queue="gpu"', "limit=crm()", "limit=gate(key)", "retries=2")
        return f".options({chosen})"

    def waiting_task(self, scope):
        options = self.pick('queue="gpu"', "limit=gate()", "limit=[crm(key), gate]")
        return f"{scope.number} = compute.options({options})({self.number(scope)})"

    def slow_task(self, scope):
        return f"{scope.number} += slow{self.options()}({self.number(scope)})"

    def failing_task(self, scope):
        return f"{scope.number} += {self.pick('check', 'flaky', 'flaky')}{self.options()}({self.number(scope)})"

    def wait(self, scope):
        limit = self.pick("", "", f", timeout={self.duration()}")
        return f"{scope.text} = {self.pick('paid', 'paid', 'queued', 'own')}.wait(key{limit})"

    def batch(self, scope):
        option = self.pick("quiet", "within", "timeout")
        return f"{scope.text} = queued.collect(key, up_to=2, {option}={self.duration()})[-1]"

    def send(self, scope):
        return f"{self.pick('queued.send(key', 'own.interrupt(run_id()')}, {self.text(scope)})"

    def sleep(self, scope):
        computed = f"timedelta(minutes=1 + {self.number(scope)} % 5)"
        return f"sleep({self.pick(self.duration(), self.duration(), computed, f'began + {self.duration()}')})"

    def form(self, scope):
        reminders = f", reminders=[reminder({self.duration()}, note, {self.text(scope)})]"
        options = self.pick("", reminders, f", deadline={self.duration()}")
        return f'{scope.text} = str(ask(Approval, group="sales", notes={self.text(scope)}{options}))[-9:]'

    def sign_off(self, scope):
        content = f", title={self.text(scope)}, show={self.text(scope)}"
        distinct = ", distinct=key" if scope.is_root else ""  # A child with one form cannot have a key.
        options = self.pick("", content) + self.pick("", ", notify=announce") + self.pick("", distinct)
        options += f', escalate=[reassign({self.duration()}, group="heads")]'
        assignee = self.pick('group="sales"', "guest=key") if "notify" in options else 'group="sales"'
        asked = f"ask.answer(Approval, {assignee}, exclude=[started_by()]{options})"
        return f"{scope.text} = {asked}.{self.pick('user', 'value.text', 'time.isoformat()')}"

    def votes(self, scope):
        until = self.pick("", ", until=lambda given: len(given) > 0")
        asked = f'ask.several(Approval, group="sales", count={self.pick(1, 2)}{until})'
        return [f"announce_stage({self.pick('key', 'str(12)')})", f"{scope.text} = {asked}[-1].value.text"]

    def until(self, scope):
        limit = self.pick("", f", timeout={self.duration()}")
        return f"wait_until(lambda: signals >= {self.pick(1, 2)}{limit})" if scope.has_signals else None

    def publish(self, scope):
        return f"progress.throw({self.text(scope)})"

    def call(self, scope):
        if not scope.callees:
            return None
        name, number = self.pick(*scope.callees), self.number(scope)
        if name.startswith("child") and self.random.random() < 0.15:
            return f"spawn({name}, key, {number})"
        name += ".options()" * name.startswith("child")
        return f"{scope.number} = {name}(key, {number})"

    # Statements with blocks

    def if_(self, scope):
        return [f"if {self.condition(scope)}:", self.inner(scope), *self.pick([], ["else:", self.inner(scope)])]

    def loop(self, scope):
        name = f"round_{self.new_id()}"
        block = self.inner(scope, numbers=(*scope.numbers, name), is_in_loop=True)
        if self.random.random() < 0.7:
            return [f"for {name} in {self.pick('range(2)', 'range(3)', 'items[:2]')}:", block]
        return [f"{name} = 0", f"while {name} < 2:", replace(block, first=(f"{name} += 1",))]

    def try_(self, scope):
        name = f"error_{self.new_id()}"
        handler = self.inner(scope, texts=(*scope.texts, f"type({name}).__name__"))
        caught = [f"except {self.exception()} as {name}:", replace(handler, last=self.pick((), (), ("raise",)))]
        cleanup = ["finally:", self.inner(scope, is_in_loop=False, exit="")]
        return ["try:", self.inner(scope), *self.pick(caught, caught, cleanup, caught + cleanup)]

    def timeout(self, scope):
        limited = [f"with timeout({self.duration()}):", self.inner(scope)]
        if self.random.random() < 0.3:
            return limited
        body = Block(scope, [Statement(self.new_id(), limited)])
        return ["try:", body, "except TimeoutError:", self.inner(scope)]

    def permit(self, scope):
        return [f"with {self.pick('lock()', 'lock(key)', 'barrier()')}:", self.inner(scope)]

    def branch(self, scope, owns_objects=False, parameter=""):
        """Returns the name and the definition of a function that has variables of its own."""
        id = self.new_id()
        number, text = f"number_{id}", f"text_{id}"
        owns_objects = owns_objects and scope.owns_objects
        first = [f'{number}, {text} = {parameter or id}, "branch"', *["nonlocal amount, order"] * owns_objects]
        changes = {"numbers": (*scope.numbers, number), "exit": f"return {number}", "owns_objects": owns_objects}
        block = self.inner(scope, number=number, text=text, is_body=False, is_in_loop=False, **changes)
        block.first, block.last = tuple(reversed(first)), (f"return {number} + len({text})",)
        return f"branch_{id}", [f"def branch_{id}({parameter and f'{parameter}: int'}) -> int:", block]

    def group(self, scope):
        branches = [self.branch(scope, owns_objects=index == 0) for index in range(self.pick(2, 2, 3))]
        names, parts = [name for name, _ in branches], [part for _, parts in branches for part in parts]
        if self.random.random() < 0.5:
            return [*parts, f"{scope.number} = first({', '.join(names)})"]
        return [*parts, "with parallel():", *(f"    {name}()" for name in names)]

    def fan_out(self, scope):
        name, parts = self.branch(scope, parameter="item")
        items = f"parallel({self.pick('range(2)', 'range(3)', 'items[:2]')}{self.pick('', '', ', limit=2')})"
        if self.random.random() < 0.5:
            return [*parts, f"{scope.number} = sum([{name}(each) for each in {items}])"]
        return [*parts, f"for each_{name} in {items}:", f"    {name}(each_{name})"]


PURE = {Author.assignment: 4, Author.mutation: 4, Author.input_change: 3, Author.draw: 2, Author.compensation: 4}
SIMPLE = PURE | {
    Author.jump: 1.5,
    Author.division: 0.7,
    Author.task: 8,
    Author.payment: 4,
    Author.waiting_task: 3,
    Author.batch: 1,
    Author.send: 1,
    Author.slow_task: 4,
    Author.failing_task: 5,
    Author.wait: 7,
    Author.sleep: 4,
    Author.form: 2,
    Author.sign_off: 1,
    Author.votes: 1,
    Author.until: 3,
    Author.publish: 2,
    Author.call: 6,
}
COMPOUND = {
    Author.if_: 3,
    Author.loop: 3,
    Author.try_: 5,
    Author.timeout: 3,
    Author.group: 5,
    Author.fan_out: 2,
    Author.permit: 3,
}
"""This and the two tables above have the weight of each kind of statement."""
