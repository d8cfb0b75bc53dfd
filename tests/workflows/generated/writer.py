"""Writes a random module with a workflow `flow(a, b)` and a child workflow. The same seed gives the same text."""

import random

from tests.workflows.generated.expressions import EXPRESSIONS

IMPORTS = """\
import calendar
import math
from collections import deque
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, date, datetime, timedelta
from decimal import ROUND_HALF_UP, Decimal
from uuid import UUID

from tests.workflows.generated.library import *
"""

VARIABLES = {"int": ["a", "b", "c"], "str": ["text"], "list": ["xs", "ys"], "dict": ["table"], "line": ["line"]}
BOUNDED = {"int": "({}) % 997", "str": "({})[:12]", "list": "{}", "dict": "{}", "line": "{}"}
"""Values stay small, so that no stated limit is reached."""

START = ['c, text, xs, table, line = 1, "pen", [a, b, 3], {"pen": 2}, Line("ink", b)', "ys = xs"]
RESULT = 'f"{a} {b} {c} {text} {xs} {ys} {xs is ys} {table} {line}"'
CAUGHT = [
    *("Odd", "Big", "VeryOdd", "Failure", "TaskFailed", "ValueError", "LookupError", "KeyError", "ArithmeticError"),
    *("TimeoutError", "AssertionError", "Exception", "Exception", "(Odd, IndexError)", "Aborted"),
]
RAISED = ["Odd({int})", "Big({str})", "VeryOdd({int})", "ValueError({str})", "KeyError({str})", "TimeoutError"]
SIMPLE = [
    *("xs.append({int} % 97)", "ys.insert({int} % 3, 7)", "xs[{int} % 4] = {int} % 97", "del xs[3:]", "xs.sort()"),
    *("table[{str}[:3]] = {int} % 97", "table.pop({str}, 0)", "line.amount += {int} % 5", "c += {int} % 97"),
    *("a, b = b, a", "c, *ys = {list}[:4]", "xs += [{int} % 97]", "assert {bool}, {str}", "note({str})", "note({str})"),
    *("check({int})", "undo(release, {str})", "undo(release, {str})", "undo(check, {int})"),
    *("sleep(timedelta(hours={hours}))", "sleep(timedelta(hours={hours}))", "never.wait(a, timeout={limit})"),
    *("wait_until(lambda: c > 500, timeout={limit})", "xs = [double(x) % 97 for x in parallel(xs[:3], limit=1)]"),
]


def indented(lines):
    return ["    " + line for line in lines]


class Writer:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.names = 0
        self.has_child = False

    def name(self, stem):
        self.names += 1
        return f"{stem}{self.names}"

    def expression(self, kind, depth):
        leaves, templates = EXPRESSIONS[kind]
        if depth <= 0 or self.random.random() < 0.25:
            return self.random.choice(leaves)
        if kind == "int" and self.has_child and self.random.random() < 0.08:
            return self.fill("child({int} % 9, b)", depth - 1)
        return self.fill(self.random.choice(templates), depth - 1)

    def fill(self, template, depth=2):
        writer = self

        class Parts:
            def __getitem__(self, kind):
                if kind == "hours":
                    return writer.random.randint(1, 3)
                if kind == "limit":  # never a whole number of hours, so it never ties with a sleep
                    return f"timedelta(hours={writer.random.randint(0, 3)}, seconds={writer.random.randint(1, 50)})"
                return writer.expression(kind, depth)

        return template.format_map(Parts())

    def block(self, depth, jumps):
        """`jumps` are the statements that may leave the block."""
        lines = [line for _ in range(self.random.randint(1, 2)) for line in self.statement(depth + 1, jumps)]
        return indented(lines)

    def statement(self, depth, jumps):
        chance = self.random.random()
        if depth < 3 and chance < 0.5 - depth / 10:
            compound = (self.branch, self.loop, self.attempt, self.attempt, self.limited, self.match, self.fan_out)
            return self.random.choice(compound)(depth, jumps)
        if chance > 0.93 and depth:
            raised = f"raise {self.random.choice(RAISED)}"
            return [self.fill("if {bool}:", 1), "    " + self.fill(self.random.choice([raised, *jumps]), 1)]
        if chance > 0.7:
            kind = self.random.choice(["int", "int", "str", "list", "dict", "line"])
            return [f"{self.random.choice(VARIABLES[kind])} = {BOUNDED[kind].format(self.expression(kind, 3))}"]
        return [self.fill(self.random.choice(SIMPLE))]

    def branch(self, depth, jumps):
        lines = [self.fill("if {bool}:"), *self.block(depth, jumps)]
        for heading in ("elif {bool}:", "else:"):
            lines += [self.fill(heading), *self.block(depth, jumps)] if self.random.random() < 0.35 else []
        return lines

    def loop(self, depth, jumps):
        i = self.name("i")
        heads = [
            [f"for {i} in range({{int}} % 3):"],
            [f"for {i} in {{list}}[:3]:"],
            [f"for {i}, c in enumerate(xs[:2], 1):"],
            [f"for text, {i} in sorted(table.items())[:2]:"],
            [f"{i} = 0", f"while {i} < 2 and {{bool}}:", f"    {i} += 1"],
        ]
        lines = [self.fill(line, 1) for line in self.random.choice(heads)]
        lines += [f"    c = (c + {i}) % 997", *self.block(depth, [*jumps, "break", "continue"])]
        return lines + (["else:", *self.block(depth, jumps)] if self.random.random() < 0.2 else [])

    def attempt(self, depth, jumps):
        lines, handlers = ["try:", *self.block(depth, jumps)], self.random.randint(0, 2)
        for _ in range(handlers):
            error = self.name("error")
            lines += [f"except {self.random.choice(CAUGHT)} as {error}:", f"    note(describe({error}))"]
            lines += self.block(depth, [*jumps, "raise", f"raise Big(text) from {error}"])
        lines += ["else:", *self.block(depth, jumps)] if handlers and self.random.random() < 0.3 else []
        if not handlers or self.random.random() < 0.3:
            lines += ["finally:", *self.block(depth, [each for each in jumps if not each.startswith("raise")])]
        return lines

    def limited(self, depth, jumps):
        heading = self.random.choice(["with timeout({limit}):", "with suppress(TimeoutError), timeout({limit}):"])
        return [self.fill(heading), *self.block(depth, jumps)]

    def match(self, depth, jumps):
        subject, patterns = self.random.choice(
            [
                ("{int} % 4", ["0 | 1", "c if {bool}"]),
                ("{list}[:3]", ["[]", "[c]", "[3, *_]", "[_, c, *ys]"]),
                ("{line}", ["Line(amount=0)", 'Line("ink", c)']),
                ("{dict}", ['{{"pen": c}}', '{{"ink": 1, **table}}']),
                ("{size}", ["Size.SMALL", "Size.LARGE"]),
            ]
        )
        cases = [*self.random.sample(patterns, 2), "_"][: self.random.randint(2, 3)]
        lines = [line for case in cases for line in (self.fill(f"case {case}:", 1), *self.block(depth + 1, jumps))]
        return [self.fill(f"match {subject}:"), *indented(lines)]

    def fan_out(self, depth, jumps):
        """One item at a time, so that the order of the calls is defined. Its body changes nothing that is shared."""
        n = self.name("n")
        steps = [f"check({n} + a)", f"undo(release, str({n}))", "sleep(timedelta(hours=1))", f"note(str({n} * b))"]
        body = self.random.sample(steps, self.random.randint(1, 3))
        if self.random.random() < 0.4:
            body = ["try:", *indented(body), "finally:", f"    note(f'closed {{{n}}}')"]
        return [f"for {n} in parallel(xs[:3], limit=1):", *indented(body)]

    def workflow(self, heading, head, result, statements):
        body = [line for _ in range(statements) for line in self.statement(0, [f"return {result[0]}"])]
        return ["", "", *heading, *indented([*START, *head, *body, f"return {result[1]}"])]


HANDLER = [
    "@interrupt(nudged)",
    "def on_nudge(n: int) -> None:",
    "    nonlocal c",
    "    c += 500",
    "    xs.append(n)",
    "    check(n)",
]


def written(seed):
    """The text of the module, without the line that imports the workflow functions."""
    writer, lines = Writer(seed), []
    if writer.random.random() < 0.25:
        heading = [f"@workflow(name='child-{seed}')", "def child(a: int, b: int) -> int:"]
        lines += writer.workflow(heading, [], ("{int} % 997", "c"), 2)
        writer.has_child = True
    deadline = writer.fill(", deadline={limit}") if writer.random.random() < 0.1 else ""
    heading = [f"@workflow(name='flow-{seed}'{deadline})", "def flow(a: int, b: int) -> str:"]
    lines += writer.workflow(heading, HANDLER, ("{str}", RESULT), writer.random.randint(1, 3))
    return IMPORTS + "\n".join(lines) + "\n"
