"""Parses a JSONPath into its steps.

The syntax is Goessner's, as the Jayway library reads it: dots and brackets, indexes from either end, slices, unions,
`*`, `..`, filters, and a function at the end. Regular expressions in filters are not supported, because their running
time is unbounded.
"""

import re
from typing import Final

from konik.statemachine.limits import JSON_PATH_CHARACTERS_MAX, JSON_PATH_FILTER_DEPTH_MAX
from konik.statemachine.values.json_path import steps
from konik.statemachine.values.json_path.comparisons import COMPARISONS
from konik.statemachine.values.json_path.dialects import Dialect, as_in_littlehorse
from konik.statemachine.values.json_path.query import FUNCTIONS, Query
from konik.statemachine.values.text.json_text import Json

_NAME: Final = re.compile(r"[^\s.\[\]()'\"*]+")
_NAME_IN_FILTER: Final = re.compile(r"[^\s.\[\]()'\"*=!<>&|,]+")
_STRING: Final = re.compile(r"""'((?:[^'\\]|\\.)*)'|"((?:[^"\\]|\\.)*)\"""", re.DOTALL)
_INDEX: Final = re.compile(r"-?[0-9]{1,10}")
_SLICE: Final = re.compile(r"(-?[0-9]{1,10})?\s*:\s*(-?[0-9]{1,10})?")
_NUMBER: Final = re.compile(r"-?[0-9]{1,18}(\.[0-9]+)?([eE][+-]?[0-9]{1,3})?")
_WORD: Final = re.compile(r"true|false|null")
_WORDS_THAT_COMPARE: Final = "|".join(filter(str.isalpha, COMPARISONS))
_COMPARISON: Final = re.compile(rf"[=!]==|[=!<>]=|[<>]|(?:{_WORDS_THAT_COMPARE})\b", re.IGNORECASE)
_BLANKS: Final = re.compile(r"\s*")
_WORDS: Final = {"true": True, "false": False, "null": None}


class PathSyntaxError(Exception):
    """The string is not a valid JSONPath. The message gives the reason."""


def parse(text: str, dialect: Dialect) -> Query:
    """Raises PathSyntaxError."""
    if len(text) > JSON_PATH_CHARACTERS_MAX:
        raise PathSyntaxError(f"longer than {JSON_PATH_CHARACTERS_MAX} characters")
    stripped = text.strip()
    if not stripped:
        raise PathSyntaxError("the path is empty")
    if stripped[0] not in "$@":
        stripped = f"$.{stripped}"
    reader = _Reader(stripped, dialect)
    reader.position = 1
    query = reader.query(_NAME, from_root=True)
    if not reader.at_end():
        raise reader.unexpected()
    return query


class _Reader:
    """A recursive-descent parser with its position in the string."""

    def __init__(self, text: str, dialect: Dialect) -> None:
        self.text = text
        self._dialect = dialect
        self.position = 0
        self._depth = 0

    def at_end(self) -> bool:
        return self.position >= len(self.text)

    def unexpected(self) -> PathSyntaxError:
        if self.at_end():
            return PathSyntaxError("it ends too early")
        return PathSyntaxError(f"unexpected '{self.text[self.position]}' at position {self.position}")

    def accept(self, token: str) -> bool:
        if not self.text.startswith(token, self.position):
            return False
        self.position += len(token)
        return True

    def expect(self, token: str) -> None:
        if not self.accept(token):
            raise self.unexpected()

    def match(self, pattern: re.Pattern[str]) -> re.Match[str] | None:
        found = pattern.match(self.text, self.position)
        if found is not None:
            self.position = found.end()
        return found

    def require(self, pattern: re.Pattern[str]) -> re.Match[str]:
        found = self.match(pattern)
        if found is None:
            raise self.unexpected()
        return found

    def blanks(self) -> None:
        self.match(_BLANKS)

    # --- Steps

    def query(self, names: re.Pattern[str], from_root: bool) -> Query:
        """Reads steps and an optional function, up to the first character that cannot continue them."""
        query = self._query(names, from_root)
        return as_in_littlehorse(query) if self._dialect is Dialect.LITTLEHORSE else query

    def _query(self, names: re.Pattern[str], from_root: bool) -> Query:
        found: list[steps.PathStep] = []
        while not self.at_end():
            if self.accept(".."):
                found.append(steps.Descend(_deep(self._step_or_bracket(names))))
            elif self.accept("."):
                function = self._function()
                if function is not None:
                    return Query(tuple(found), function, from_root)
                found.append(self._step_or_bracket(names))
            elif self.text[self.position] == "[":
                found.append(self._bracket())
            else:
                break
        return Query(tuple(_merge_at_end(found)), None, from_root)

    def _function(self) -> str | None:
        start = self.position
        name = self.match(_NAME)
        if name is None or not self.accept("("):
            self.position = start
            return None
        self.expect(")")
        if name[0] not in FUNCTIONS:
            raise PathSyntaxError(f"unknown function {name[0]}()")
        return name[0]

    def _step_or_bracket(self, names: re.Pattern[str]) -> steps.PathStep:
        if self.accept("*"):
            return steps.Everything()
        if self.text.startswith("[", self.position):
            return self._bracket()
        return steps.Name(self.require(names)[0])

    def _bracket(self) -> steps.PathStep:
        self.expect("[")
        self.blanks()
        step = self._in_bracket()
        self.blanks()
        self.expect("]")
        return step

    def _in_bracket(self) -> steps.PathStep:
        if self.accept("*"):
            return steps.Everything()
        if self.accept("?"):
            return steps.Filter(self._parenthesised())
        slice_ = self.match(_SLICE)
        if slice_ is not None:
            return steps.Slice(*(None if bound is None else int(bound) for bound in slice_.groups()))
        if self.text[self.position : self.position + 1] in ("'", '"'):
            members = [self._string()]
            while self._comma():
                members.append(self._string())
            return steps.Name(members[0]) if len(members) == 1 else steps.Names(tuple(members), definite=False)
        indexes = [self._index()]
        while self._comma():
            indexes.append(self._index())
        return steps.Element(indexes[0]) if len(indexes) == 1 else steps.Elements(tuple(indexes))

    def _comma(self) -> bool:
        self.blanks()
        found = self.accept(",")
        self.blanks()
        return found

    def _index(self) -> int:
        return int(self.require(_INDEX)[0])

    def _string(self) -> str:
        found = self.require(_STRING)
        return re.sub(r"\\(.)", r"\1", found[1] if found[1] is not None else found[2], flags=re.DOTALL)

    # --- Filters

    def _parenthesised(self) -> steps.Condition:
        self.blanks()
        self.expect("(")
        condition = self._any()
        self.blanks()
        self.expect(")")
        return condition

    def _any(self) -> steps.Condition:
        found = [self._all()]
        while self._operator("||"):
            found.append(self._all())
        return found[0] if len(found) == 1 else steps.Or(tuple(found))

    def _all(self) -> steps.Condition:
        found = [self._condition()]
        while self._operator("&&"):
            found.append(self._condition())
        return found[0] if len(found) == 1 else steps.And(tuple(found))

    def _operator(self, token: str) -> bool:
        self.blanks()
        return self.accept(token)

    def _condition(self) -> steps.Condition:
        self._depth += 1
        if self._depth > JSON_PATH_FILTER_DEPTH_MAX:
            raise PathSyntaxError(f"filters nested more than {JSON_PATH_FILTER_DEPTH_MAX} deep")
        self.blanks()
        condition = self._negated_or_grouped() or self._comparison()
        self._depth -= 1
        return condition

    def _negated_or_grouped(self) -> steps.Condition | None:
        if self.accept("!"):
            return steps.Not(self._condition())
        return self._parenthesised() if self.text.startswith("(", self.position) else None

    def _comparison(self) -> steps.Condition:
        left = self._operand()
        self.blanks()
        operator = self.match(_COMPARISON)
        if operator is not None:
            self.blanks()
            return steps.Comparison(left, operator[0].lower(), self._operand())
        if isinstance(left, Query):
            return steps.Exists(left, needs_match=not left.definite and self._dialect is Dialect.VERSION_1)
        if isinstance(left, steps.Literal) and isinstance(left.literal, bool):
            return steps.Constant(left.literal)
        raise self.unexpected()

    def _operand(self) -> steps.Operand:
        if self.accept("@"):
            return self.query(_NAME_IN_FILTER, from_root=False)
        if self.accept("$"):
            return self.query(_NAME_IN_FILTER, from_root=True)
        return steps.Literal(self._list() if self.accept("[") else self._scalar())

    def _list(self) -> list[Json]:
        self.blanks()
        elements: list[Json] = []
        while not self.accept("]"):
            if elements:
                self.expect(",")
                self.blanks()
            elements.append(self._scalar())
            self.blanks()
        return elements

    def _scalar(self) -> Json:
        if self.text[self.position : self.position + 1] in ("'", '"'):
            return self._string()
        word = self.match(_WORD)
        if word is not None:
            return _WORDS[word[0]]
        number = self.require(_NUMBER)
        return float(number[0]) if number[1] or number[2] else int(number[0])


def _deep(step: steps.PathStep) -> steps.PathStep:
    return steps.DeepFilter(step.condition) if isinstance(step, steps.Filter) else step


def _merge_at_end(found: list[steps.PathStep]) -> list[steps.PathStep]:
    last = found[-1] if found else None
    if isinstance(last, steps.Names):
        return [*found[:-1], steps.Names(last.names, definite=True)]
    return found
