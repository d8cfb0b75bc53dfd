"""Writes random workflows, and edits of them that preserve their behaviour."""

import re
from itertools import count

NUMBERS, LISTS = ("price", "total", "fee"), ("items", "other")
VARIABLES = (*NUMBERS, *LISTS, "divisor")
TASKS = ("charge", "ship", "mail")
RENAMED = {"total": "subtotal", "items": "entries", "divisor": "parts"}
"""Local variables, with their other names."""
_ALL = ", ".join(VARIABLES)


class Author:
    """Each call has its own number as its first argument. `divisor` decides which division fails."""

    def __init__(self, random):
        self.random, self._sites = random, count()
        self.is_holding = random.random() < 0.7
        self.has_handler = self.is_holding and random.random() < 0.4

    def source(self):
        body = self._block(5, depth=2)
        if not self.is_holding and self.random.random() < 0.7:
            body = ["try:", *_indented(body), "finally:", "    fee += 1", "    tidy()"]
        handler = [
            "@interrupt(changed)",
            "def on_changed(content: int) -> None:",
            "    nonlocal total, fee, items, other",
        ]
        flow = [
            *("total = 1", "fee = 2", "divisor = 0", "items: list[int] = [1, 2]", "other: list[int] = [3]"),
            *([*handler, *_indented(self._block(2, depth=0))] if self.has_handler else ()),
            "sleep(DAY)",
            *body,
            "return [price, total, fee, *items, *other]",
        ]
        lines = [
            *("def rotate(values: list[int]) -> int:", "    values.append(values[0] + 1)", "    return values.pop(0)"),
            *("def bill(amount: int, lines: list[int]) -> None:", "    lines.append(amount)"),
            *("    charge(-1, amount + sum(lines))", "    sleep(DAY)"),
            f"@workflow(hold_failures={'DAY' if self.is_holding else None})",
            "def flow(price: int) -> list[int]:",
            *_indented(flow),
        ]
        return "\n".join(lines) + "\n"

    def _block(self, size, depth):
        kinds = [self._code, self._code, self._call, self._call, self._division]
        kinds += [self._wait, lambda: self._compound(depth - 1), lambda: self._compound(depth - 1)] if depth else []
        return [line for _ in range(size) for line in self.random.choice(kinds)()]

    def _filled(self, *templates):
        """N is a number, T one that may be assigned, and L a list."""
        names = {"N": NUMBERS, "T": NUMBERS[1:], "L": LISTS}
        return re.sub(r"\b[NTL]\b", lambda found: self.random.choice(names[found[0]]), self.random.choice(templates))

    def _code(self):
        return [self._filled("T = N + 1", "T += N", "L.append(N)", "L[0] += 1", "L += [N]", "L = L", "L = L + [N]")]

    def _division(self):
        return [*self._code(), self._filled(f"T = 60 // (divisor - {self.random.randrange(2)})")]

    def _call(self):
        plain = ("N", "N * N", "N + sum(L)", "sum([each * N for each in L])", "N if N % 2 else len(L)")
        arguments = self._filled(*plain, "N + 1, look_up()", "N * look_up()", "rotate(L) + N")
        return [f"{self._filled('', '', 'T = ', 'T += ')}{self.random.choice(TASKS)}({next(self._sites)}, {arguments})"]

    def _wait(self):
        return [self._filled("sleep(DAY)", "T = paid.wait('key')", "bill(N, L)")]

    def _compound(self, depth):
        name = f"each_{next(self._sites)}"
        head = self._filled("if N % 2:", f"for {name} in range(2):", f"for {name} in parallel([0]):")
        return [head, *_indented(self._call() + self._call() if "parallel" in head else self._block(2, depth))]


def _indented(lines):
    return ["    " + line for line in lines]


def renamed(source):
    names = RENAMED | {new: old for old, new in RENAMED.items()}
    return re.sub(r"\w+", lambda found: names.get(found[0], found[0]), source)


def padded(source):
    return source.replace("    fee = 2\n", "    fee = 2\n    unused = 0\n")


def hoisted(source):
    """Only the result still reads the parameter."""
    head, _, rest = source.partition("    fee = 2\n")
    return f"{head}    fee = 2\n    copy = price\n{rest.replace('price', 'copy').replace('[copy,', '[price,')}"


def extracted(source):
    """Moves all steps into a helper function. That preserves the behaviour of a workflow without a handler."""
    head, line, rest = source.partition("    other: list[int] = [3]\n")
    names = _ALL if "subtotal" not in source else renamed(_ALL)
    return f"def remainder({names}):\n{rest}{head}{line}    return remainder({names})\n"
