"""The constructors and methods of strings and bytes."""

import re
from typing import Final

from konik.statemachine import version
from konik.statemachine.programs.errors import raised, type_error, unsupported, value_error
from konik.statemachine.programs.library.tables import ABSENT, function, method
from konik.statemachine.programs.meter import ITEM_COST, SCAN_PER_UNIT
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.operations.comparison import search_cost, truth
from konik.statemachine.programs.operations.text import charged, to_str
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.strings import searches, unicode
from konik.statemachine.programs.strings.searches import Text
from konik.statemachine.programs.values.iteration import each, is_iterable, items_of
from konik.statemachine.programs.values.kinds import List, Tuple, mismatch, plain, type_name

_BOTH: Final = (str, bytes)
_ENCODINGS: Final = {"utf8": "utf-8", "ascii": "ascii", "usascii": "ascii", "latin1": "latin-1", "iso88591": "latin-1"}
_ERROR_HANDLERS: Final = ("strict", "ignore", "replace")
_HEX_DIGITS: Final = re.compile(r"(?:\s*+[0-9a-fA-F]{2})*+\s*+[0-9a-fA-F]?", re.ASCII)
_ASCII: Final = re.compile(r"[\x00-\x7f]*+")


def _like(runtime: Runtime, self: Text, argument: Value) -> Text:
    value = plain(runtime, argument)
    if type(value) is type(self):
        return value
    if type(self) is str:
        raise mismatch(f"must be str, not {type_name(argument)}", argument)
    raise mismatch(f"a bytes-like object is required, not '{type_name(argument)}'", argument)


def _new(runtime: Runtime, text: Text) -> Text:
    runtime.spend_text(len(text))
    return text


@function("str")
def _str(runtime: Runtime, value: Value = "", encoding: str = ABSENT, errors: str = "strict", /) -> str:
    if encoding is ABSENT:
        return to_str(runtime, value)
    if type(value) is not bytes:
        raise mismatch(f"decoding to str: need a bytes-like object, {type_name(value)} found", value)
    return _decode(runtime, value, encoding, errors)


@function("bytes", invalid="bytes must be in range(0, 256)")
def _bytes(runtime: Runtime, source: Value = b"", encoding: str = ABSENT, errors: str = "strict", /) -> bytes:
    source = plain(runtime, source)
    if (type(source) is str) == (encoding is ABSENT):
        raise type_error("string argument without an encoding" if encoding is ABSENT else "encoding without a string")
    if type(source) is str:
        return _encode(runtime, source, encoding, errors)
    if isinstance(source, int):
        runtime.spend_text(max(source, 0))
        return bytes(source)
    numbers = bytearray()
    for item in each(runtime, source):
        if not isinstance(number := plain(runtime, item), int):
            raise mismatch(f"'{type_name(item)}' object cannot be interpreted as an integer", item)
        numbers.append(number)
    runtime.spend_text(len(numbers))
    return bytes(numbers)


def _codec(encoding: str, errors: str) -> str:
    name = _ENCODINGS.get(re.sub("[-_]", "", encoding[:20].lower())) if encoding.isascii() else None
    if name is None or errors not in _ERROR_HANDLERS:
        raise unsupported("an encoding other than UTF-8, ASCII and Latin-1, or this error handler")
    return name


@method("encode", str)
def _encode(runtime: Runtime, self: str, /, encoding: str = "utf-8", errors: str = "strict") -> bytes:
    name = _codec(encoding, errors)
    runtime.spend(10 + len(self) // 8)
    try:
        encoded = self.encode(name, errors)
    except UnicodeError:
        raise raised("UnicodeEncodeError", f"'{name}' codec can't encode a character") from None
    runtime.spend_text(len(encoded))
    return encoded


@method("decode", bytes)
def _decode(runtime: Runtime, self: bytes, /, encoding: str = "utf-8", errors: str = "strict") -> str:
    name = _codec(encoding, errors)
    runtime.spend(10 + len(self) // 8)
    try:
        return charged(runtime, self.decode(name, errors))
    except UnicodeError:
        raise raised("UnicodeDecodeError", f"'{name}' codec can't decode a byte") from None


@method("hex", bytes)
def _hex(runtime: Runtime, self: bytes, /) -> str:
    runtime.spend_text(2 * len(self))
    return self.hex()


@function("bytes.fromhex", invalid="non-hexadecimal number found in fromhex() arg")
def _fromhex(runtime: Runtime, text: str, /) -> bytes:
    runtime.spend_text(len(text))
    return bytes.fromhex(text)


@function("bytes.fromhex", since=version.FROMHEX_POSITION)
def _fromhex_with_position(runtime: Runtime, text: str, /) -> bytes:
    runtime.spend_text(len(text))
    try:
        return bytes.fromhex(text)
    except ValueError:
        runtime.spend(len(text) // 4)
        valid = (_HEX_DIGITS if text.isascii() else _ASCII).match(text)
        assert valid is not None, "both patterns match the empty string"
        raise value_error(f"non-hexadecimal number found in fromhex() arg at position {valid.end()}") from None


@function("chr")
def _chr(runtime: Runtime, number: int, /) -> str:
    if not 0 <= number < 0x110000:
        raise value_error("chr() arg not in range(0x110000)")
    return chr(number)


@function("ord")
def _ord(runtime: Runtime, character: str | bytes, /) -> int:
    if len(character) != 1:
        raise type_error(f"ord() expected a character, but string of length {len(character)} found")
    return ord(character)


def _register_case(name: str, *classes: type) -> None:
    @method(name, *classes)
    def change(runtime: Runtime, self: Text, /) -> Text:
        runtime.spend(len(self) // 16)
        host_method = getattr(type(self), name)
        return _new(
            runtime, unicode.change_case(runtime, host_method, self) if type(self) is str else host_method(self)
        )


def _register_test(name: str, *classes: type) -> None:
    @method(name, *classes)
    def test(runtime: Runtime, self: Text, /) -> bool:
        runtime.spend(len(self) // 16)
        return bool(getattr(unicode.classifiable(runtime, self, name) if type(self) is str else self, name)())


def _register_strip(name: str) -> None:
    @method(name, *_BOTH)
    def strip(runtime: Runtime, self: Text, characters: Value = None, /) -> Text:
        characters = None if characters is None else _like(runtime, self, characters)
        runtime.spend((len(self) + 16) * (len(characters or "") + 4) // 64)
        return _new(runtime, searches.strip(name, self, characters))


def _needle(runtime: Runtime, self: Text, argument: Value) -> Text:
    """Searching bytes also accepts the number of one byte, as in `b"a".find(97)`."""
    part = plain(runtime, argument)
    return bytes([part]) if type(self) is bytes and isinstance(part, int) else _like(runtime, self, part)


def _register_search(name: str) -> None:
    @method(name, *_BOTH, invalid="substring not found")
    def search(runtime: Runtime, self: Text, part: Value, start: int | None = None, end: int | None = None, /) -> int:
        part = _needle(runtime, self, part)
        runtime.spend(search_cost(self, part))
        return searches.search(name, self, part, start, end)


def _register_forward_search(name: str) -> None:
    @method(name, *_BOTH, invalid="substring not found", since=version.PROPORTIONAL_FUEL)
    def search(runtime: Runtime, self: Text, part: Value, start: int | None = None, end: int | None = None, /) -> int:
        """It takes linear time, so it can be charged afterwards, for only the characters that it has passed."""
        part = _needle(runtime, self, part)
        found: int = self.find(part, start, end)
        runtime.spend(search_cost(range(len(self))[start : end if found < 0 else found + len(part)], part))
        if found < 0 and name == "index":
            raise ValueError
        return found


def _register_affix_test(name: str) -> None:
    @method(name, *_BOTH)
    def test(runtime: Runtime, self: Text, affix: Value, start: int | None = None, end: int | None = None, /) -> bool:
        choices = plain(runtime, affix)
        for choice in choices.all() if type(choices) is Tuple else [affix]:
            text = _like(runtime, self, choice)
            runtime.spend(3 + len(text) // SCAN_PER_UNIT)
            if getattr(self, name)(text, start, end):
                return True
        return False


def _register_affix_removal(name: str) -> None:
    @method(name, *_BOTH)
    def remove(runtime: Runtime, self: Text, affix: Value, /) -> Text:
        runtime.spend_text(len(self))
        return getattr(self, name)(_like(runtime, self, affix))


def _register_padding(name: str) -> None:
    @method(name, *_BOTH)
    def pad(runtime: Runtime, self: Text, width: int, fill: Value = ABSENT, /) -> Text:
        fills = [] if fill is ABSENT else [_like(runtime, self, fill)]
        if fills and len(fills[0]) != 1:
            raise type_error("The fill character must be exactly one character long")
        runtime.spend_text(max(width, len(self)))
        return getattr(self, name)(width, *fills)


def _pieces(runtime: Runtime, self: Text, pieces: int) -> None:
    """Charges splitting a string into at most this many pieces."""
    runtime.spend_text(len(self))
    runtime.spend(min(pieces, len(self) + 1) * ITEM_COST // 2)


def _register_split(name: str) -> None:
    @method(name, *_BOTH)
    def split(runtime: Runtime, self: Text, /, sep: Value = None, maxsplit: int = -1) -> List:
        if sep is None:
            _pieces(runtime, self, len(self) // 4)
        else:
            if not (sep := _like(runtime, self, sep)):
                raise value_error("empty separator")
            runtime.spend(2 * search_cost(self, sep))
            _pieces(runtime, self, self.count(sep) + 1)
        return List(runtime, searches.cut(name, self, sep, maxsplit))


def _register_partition(name: str) -> None:
    @method(name, *_BOTH, invalid="empty separator")
    def partition(runtime: Runtime, self: Text, separator: Value, /) -> Tuple:
        separator = _like(runtime, self, separator)
        runtime.spend(search_cost(self, separator))
        runtime.spend_text(len(self))
        return Tuple(runtime, searches.cut(name, self, separator))


for _name in ("lower", "upper", "title", "capitalize", "swapcase"):
    _register_case(_name, *_BOTH)
_register_case("casefold", str)
for _name in ("isalnum", "isalpha", "isascii", "isdigit", "islower", "isspace", "istitle", "isupper"):
    _register_test(_name, *_BOTH)
for _name in ("isdecimal", "isnumeric"):
    _register_test(_name, str)
for _register, _names in (
    (_register_strip, "strip lstrip rstrip"),
    (_register_search, "find rfind index rindex count"),
    (_register_forward_search, "find index"),
    (_register_affix_test, "startswith endswith"),
    (_register_affix_removal, "removeprefix removesuffix"),
    (_register_padding, "center ljust rjust"),
    (_register_split, "split rsplit"),
    (_register_partition, "partition rpartition"),
):
    for _name in _names.split():
        _register(_name)


@method("zfill", *_BOTH)
def _zfill(runtime: Runtime, self: Text, width: int, /) -> Text:
    runtime.spend_text(max(width, len(self)))
    return self.zfill(width)


@method("splitlines", *_BOTH)
def _splitlines(runtime: Runtime, self: Text, /, keepends: Value = False) -> List:
    _pieces(runtime, self, len(self) // 4)
    return List(runtime, self.splitlines(truth(keepends)))


@method("replace", *_BOTH)
def _replace(runtime: Runtime, self: Text, old: Value, new: Value, count: int = -1, /) -> Text:
    old, new = _like(runtime, self, old), _like(runtime, self, new)
    runtime.spend(3 * search_cost(self, old))
    found = self.count(old) if count < 0 else min(self.count(old), count)
    runtime.spend(found // 4)
    runtime.spend_text(len(self) + found * (len(new) - len(old)))
    return self.replace(old, new, count)


@method("join", *_BOTH)
def _join(runtime: Runtime, self: Text, iterable: Value, /) -> Text:
    if not is_iterable(runtime, iterable):
        raise mismatch("can only join an iterable", iterable)
    parts = items_of(runtime, iterable)
    runtime.spend(len(parts))
    for number, part in enumerate(parts):
        if type(part) is not type(self):
            parts[number] = plain(runtime, part)
            if type(parts[number]) is not type(self):
                expected = "str instance" if type(self) is str else "a bytes-like object"
                raise mismatch(f"sequence item {number}: expected {expected}, {type_name(part)} found", part)
    runtime.spend_text(sum(map(len, parts)) + len(self) * max(len(parts) - 1, 0))
    return self.join(parts)
