"""Says why a class has refused a value, without quoting its masked parts."""

import re
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from itertools import islice
from traceback import walk_tb
from typing import Any, Final, get_args

lazy import msgspec

from konik.sdk.errors import SettingError, ValueAccessError, ValueConversionError
from konik.sdk.values import schema
from konik.sdk.values.codec.classes import RecordShape
from konik.sdk.values.codec.containers import Array, TypedDictionary
from konik.sdk.values.codec.shape import Shape, walk
from konik.sdk.values.codec.wrappers import Wrapper
from konik.sdk.values.records import MISSING, JsonPath, part_at

_PROBLEMS_MAX: Final = 100
_CHARACTERS_MAX: Final = 500
_NOT_VALID: Final = "the value is not valid"

_QUOTING_CONTEXT: Final = frozenset({"error", "encoding_error", "tag", "tz_actual", "actual_length", "attribute"})
"""The keys of pydantic's `ctx` that can tell something about the value."""
_CLASS_ERRORS: Final = frozenset({"model_type", "model_attributes_type", "dataclass_type", "dataclass_exact_type"})
_MSGSPEC_ERROR: Final = re.compile(r"(?P<reason>.*?)(?: - at (?:`key` in )?`\$(?P<path>[^`]*)`)?", re.DOTALL)
_MSGSPEC_STEP: Final = re.compile(r"\.([^.\[]+)|\[(\d+)]")
_MSGSPEC_FIELD: Final = re.compile(r"Object (?:missing required|contains unknown) field `(.*)`", re.DOTALL)


@dataclass(frozen=True)
class Problem:
    """One wrong part of a sender's JSON."""

    path: JsonPath
    reason: str
    discreet: str
    """The reason in words that cannot quote the value."""
    may_quote_others: bool = False
    """Whether `reason` comes from code that has seen the neighbouring fields."""
    lacks: JsonPath = ()
    """pydantic's `loc` of a missing field. It may end with an alias path, of which `path` has only the last step."""


class Refusal(Exception):
    """Carries the problems of a part to the whole value, whose type says what they may quote."""

    def __init__(self, problems: list[Problem]) -> None:
        super().__init__()
        self.problems = problems

    @staticmethod
    def of(reason: str) -> Refusal:
        """Takes a reason that does not quote the value."""
        return Refusal([Problem((), reason, reason)])

    def within(self, *path: str | int) -> Refusal:
        return Refusal([replace(problem, path=(*path, *problem.path)) for problem in self.problems])


@contextmanager
def refusing(sent: Callable[[], object] = lambda: MISSING) -> Iterator[None]:
    """Raises Refusal for any exception of a class's code. `sent` returns the data that pydantic has been given."""
    try:
        yield
    except Refusal, RecursionError, SettingError, ValueAccessError:
        raise
    except Exception as error:
        raise Refusal(_problems(error, sent)) from None


def _problems(error: BaseException, sent: Callable[[], object]) -> list[Problem]:
    if isinstance(error, ValueConversionError):
        error = error.__cause__ or error
    if _is_pydantics(error):
        document = sent()
        found = error.errors(include_url=False)[:_PROBLEMS_MAX]  # type: ignore[attr-defined]
        return [_of_pydantic(problem, document) for problem in found]
    if isinstance(error, msgspec.ValidationError):
        return [_of_msgspec(error)]
    return [Problem((), _words(error), _outline(error))]


def _words(error: BaseException) -> str:
    if isinstance(error, KeyError):
        return f"{error} is missing or unknown"
    # The validators of attrs give further arguments.
    is_text = type(error).__str__ is BaseException.__str__ and error.args and isinstance(error.args[0], str)
    return (error.args[0] if is_text else str(error)) or _NOT_VALID


def _of_pydantic(problem: Any, document: object) -> Problem:
    path = _path_in(document, problem)
    if problem["type"] == "missing":
        return Problem(path, problem["msg"], problem["msg"], lacks=problem["loc"])
    context = problem.get("ctx", {})
    if isinstance(error := context.get("error"), BaseException):
        return Problem(path, _words(error), _outline(error), _has_seen_other_fields(error))
    if problem["type"] in _CLASS_ERRORS:
        return Problem(path, "Input should be an object", "Input should be an object")
    is_custom = problem["type"] not in get_args(sys.modules["pydantic_core"].core_schema.ErrorType)
    may_quote = is_custom or not _QUOTING_CONTEXT.isdisjoint(context) or problem["type"] == "value_error"
    return Problem(path, problem["msg"], _NOT_VALID if may_quote else problem["msg"], is_custom)


def _path_in(document: object, problem: Any) -> JsonPath:
    """pydantic's `loc` also names the members of unions, and the keys that a `before` validator has made."""
    candidates = list(islice(_paths_along(document, problem["loc"]), _PROBLEMS_MAX))
    matching = (found for found in candidates if part_at(document, found[0]) == problem["input"])
    path, rest = next(matching, candidates[0])
    if problem["type"] != "missing" or not rest:
        return path
    holder = part_at(document, path)
    is_tag = type(holder) is dict and rest[0] in holder.values()
    is_alias_path = not is_tag and part_at(holder, rest[:1]) is not MISSING
    return (*path, *rest) if is_alias_path else (*path, rest[-1])


def _paths_along(document: object, steps: JsonPath) -> Iterator[tuple[JsonPath, JsonPath]]:
    """Yields each path in the document that leaves out some steps, with the steps after it. Long ones come first."""
    for index, step in enumerate(steps):
        if (part := part_at(document, (step,))) is not MISSING:
            yield from (((step, *path), rest) for path, rest in _paths_along(part, steps[index + 1 :]))
    yield (), steps


def _of_msgspec(error: BaseException) -> Problem:
    found = _MSGSPEC_ERROR.fullmatch(str(error))
    assert found is not None, "the pattern matches any string"
    reason = found["reason"].replace("`", "")
    steps, in_dict, _ = (found["path"] or "").partition("[...]")  # msgspec does not name the key.
    path: JsonPath = tuple(key or int(index) for key, index in _MSGSPEC_STEP.findall(steps))
    if error.__cause__ is not None:
        return Problem(path, _words(error.__cause__), _outline(error.__cause__))
    if (field := _MSGSPEC_FIELD.fullmatch(found["reason"])) is not None and not in_dict:
        reason = "a value is required" if reason.startswith("Object missing") else "no field has this name"
        return Problem((*path, field[1]), reason, reason)
    return Problem(path, reason, reason if reason.startswith("Expected") else _NOT_VALID)


def by_pointer(problems: Iterable[Problem], shape: Shape) -> dict[str, str]:
    """Returns the first reason for each wrong part. The key of a masked dict is `*` in a pointer."""
    fields: dict[str, str] = {}
    for problem in islice(problems, _PROBLEMS_MAX):
        path = _with_alias_path(problem, shape)
        reason = problem.reason
        if _is_secret(shape, path):
            keys = _declared_keys(shape)
            path = tuple(step if type(step) is int or step in keys else "*" for step in path)
        if _is_secret(shape, () if problem.may_quote_others else problem.path):
            reason = problem.discreet
        pointer = "".join("/" + str(step).replace("~", "~0").replace("/", "~1") for step in path)
        fields.setdefault(_shortened(pointer), _shortened(reason))
    return fields


def _with_alias_path(problem: Problem, root: Shape) -> JsonPath:
    if len(problem.lacks) > 1:
        records = (shape for shape in walk(root) if isinstance(shape, RecordShape))
        for alias in (path for shape in records for field, _ in shape.slots.values() for path in field.aliases):
            if problem.lacks[-len(alias) :] == alias != problem.path[-len(alias) :]:
                return (*problem.path[:-1], *alias)
    return problem.path


def _shortened(text: str) -> str:
    return text[:_CHARACTERS_MAX].encode(errors="replace").decode()


def _is_secret(shape: Shape, path: JsonPath) -> bool:
    """Whether the part at the path may be masked or sealed, or may have such a part."""
    if not schema.has_mask(shape) and not shape.holds_sealed:
        return False
    if shape.is_masked or not path:
        return True
    if isinstance(shape, Wrapper) or shape.form == "union":
        return any(_is_secret(member, path) for member in shape.parts())
    if isinstance(shape, Array):
        return _is_secret(shape.item, path[1:])
    if isinstance(shape, RecordShape) and path[0] in shape.slots and not shape.subclasses():
        return _is_secret(shape.slots[str(path[0])].shape, path[1:])
    return True


def _declared_keys(root: Shape) -> set[str | int]:
    keys = set[str | int]()
    for shape in walk(root):
        if isinstance(shape, TypedDictionary):
            keys.update(shape.fields)
        elif isinstance(shape, RecordShape):
            for field, _ in shape.slots.values():
                keys.update((field.name, field.written), *field.aliases)
    return keys


def without_secrets(error: BaseException, fields: Mapping[str, bool]) -> str:
    """Names the wrong fields. `fields` says for each key whether it is masked.

    A message is included if it is a literal, or if its validator has seen only a field without a mask.
    """
    while error.__context__ is not None and not _literal(error) and not _is_pydantics(error):
        error = error.__context__
    if not _is_pydantics(error):
        return _literal(error) or "Its class refuses the value."
    return "; ".join(_of_problem(problem, fields) for problem in error.errors())  # type: ignore[attr-defined]


def _is_pydantics(error: BaseException) -> bool:
    return isinstance(error, getattr(sys.modules.get("pydantic"), "ValidationError", ()))


def _of_problem(problem: Any, fields: Mapping[str, bool]) -> str:
    """pydantic's own messages can quote the value too, so the name of the broken rule stands for them."""
    key = next(iter(problem["loc"]), None)
    error = problem.get("ctx", {}).get("error")
    is_public = fields.get(key or "") is False and not _has_seen_other_fields(error)
    reason: str = _literal(error) or (problem["msg"] if is_public else problem["type"].replace("_", " "))
    return f"{key}: {reason}" if key in fields else reason


def _has_seen_other_fields(error: object) -> bool:
    frames = walk_tb(getattr(error, "__traceback__", None))
    return any(type(value).__name__ == "ValidationInfo" for frame, _ in frames for value in frame.f_locals.values())


def _outline(error: BaseException) -> str:
    """Returns the literal parts of a message, such as "total … is over the limit" for one from an f-string.

    Such a part borders on a value with a space, unlike a constant with which the code compares the value.
    """
    if literal := _literal(error):
        return literal
    parts = sorted({part for part in _constants(error) if part != part.strip() != ""}, key=len, reverse=True)
    pieces = re.split(f"({'|'.join(map(re.escape, parts))})", _words(error)) if parts else []
    outline = "".join(piece if index % 2 or not piece else "…" for index, piece in enumerate(pieces))
    return outline if any(map(str.isalpha, outline)) else _NOT_VALID


def _literal(error: object) -> str:
    return str(error) if isinstance(error, BaseException) and str(error) in _constants(error) else ""


def _constants(error: BaseException) -> set[str]:
    frames = walk_tb(error.__traceback__)
    return {constant for frame, _ in frames for constant in frame.f_code.co_consts if type(constant) is str}
