"""Decides whether a value has arrived with its meaning, by the numbers in the names of `definitions.py`."""

import re
from collections import deque
from enum import Enum, Flag

SEQUENCES = (list, tuple, deque, set, frozenset)


def number(name):
    return name.partition("_")[0]


def fields_of(value):
    """The fields of an instance of a generated class, or None."""
    kind = type(value)
    if isinstance(value, Enum) or not re.match(r"C\d", kind.__name__):
        return None
    return {name: getattr(value, name) for name in kind.__annotations__}


class Meanings:
    """Compares a value of the writer's program with one of the reader's. Both programs are given as source."""

    def __init__(self, writer, reader, may_convert=False):
        """With `may_convert`, a value may also arrive in a class that spells it alike, as a UUID does in a string."""
        self._may_convert = may_convert
        self._written, self._read = (set(re.findall(r"\b[Cf]\d+(?:_x)*\b", each)) for each in (writer, reader))

    def agree(self, sent, got):
        if isinstance(sent, Enum) and isinstance(got, Enum):
            return _members(sent) == _members(got)
        if isinstance(sent, Enum) or isinstance(got, Enum):
            return sent == got or _text(sent) == _text(got)  # A number alone says nothing, unless the member is one.
        if (fields := fields_of(sent)) is not None:
            return self._record_agrees(sent, fields, got)
        if isinstance(sent, dict) and self._may_convert and (arrived := fields_of(got)) is not None:
            return all(self.agree(sent[key], arrived[key]) for key in sent.keys() & arrived.keys())
        if isinstance(sent, dict):
            return isinstance(got, dict) and self._dict_agrees(sent, got)
        if isinstance(sent, SEQUENCES):
            return isinstance(got, SEQUENCES) and fields_of(got) is None and self._items_agree(sent, got)
        if self._may_convert and type(sent) is not type(got):
            return sent == got or _spelling(sent) == _spelling(got)
        return sent == got and (type(sent) is type(got) or {type(sent), type(got)} == {int, float})

    def _record_agrees(self, sent, fields, got):
        if isinstance(got, dict):  # Its keys are the aliases.
            return all(any(self.agree(each, item) for item in got.values()) for each in fields.values())
        if (arrived := fields_of(got)) is None:
            return isinstance(sent, tuple) and isinstance(got, SEQUENCES) and self._items_agree(sent, got)
        if not self._is_same(type(sent).__name__, type(got).__name__):
            return False
        if isinstance(sent, tuple) and len(fields) == len(arrived):
            # A field that is replaced in its place is a renamed one.
            pairs = zip(fields, arrived, strict=True)
            fields = {(theirs if self._is_same(mine, theirs) else mine): fields[mine] for mine, theirs in pairs}
        given = {number(name): item for name, item in fields.items()}
        return all(self.agree(given[number(name)], item) for name, item in arrived.items() if number(name) in given)

    def _is_same(self, written, read):
        """Whether the names have one number, or nothing can tell their change from a rename."""
        is_gone, is_new = number(written) not in map(number, self._read), number(read) not in map(number, self._written)
        return number(written) == number(read) or (is_gone and is_new)

    def _dict_agrees(self, sent, got):
        for key, item in sent.items():
            if key in self._written and key not in self._read:  # A key of a TypedDict that was renamed, or removed.
                if number(key) in map(number, self._read):
                    return False
            elif not any(self.agree(key, other) and self.agree(item, got[other]) for other in got):
                return False
        return True

    def _items_agree(self, sent, got):
        if isinstance(sent, set | frozenset) or isinstance(got, set | frozenset):
            return all(any(self.agree(each, item) for item in got) for each in sent)
        return len(sent) == len(got) and all(map(self.agree, sent, got, strict=True))


def _members(value):
    is_combination = isinstance(value, Flag) and value.name not in type(value).__members__
    return {number(each.name) for each in (value if is_combination else [value])}


def _spelling(value):
    return (
        value.isoformat().replace("+00:00", "Z") if hasattr(value, "isoformat") else str(value).replace("+00:00", "Z")
    )


def _text(value):
    plain = value.value if isinstance(value, Enum) else value
    return plain if isinstance(plain, str) else object()
