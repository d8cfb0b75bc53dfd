"""Exceptions inside programs, and the error for a program that cannot be linked."""

from typing import Final

from konik.statemachine.programs.objects import HeapObject, Value

_PARENTS: Final = {
    "Exception": ("BaseException",),
    "Unsupported": ("BaseException",),
    "LimitExceeded": ("BaseException",),
    "UnreadableResult": ("BaseException",),
    "UnsendableValue": ("BaseException",),
    "ArithmeticError": ("Exception",),
    "AssertionError": ("Exception",),
    "AttributeError": ("Exception",),
    "LookupError": ("Exception",),
    "NameError": ("Exception",),
    "RuntimeError": ("Exception",),
    "StopIteration": ("Exception",),
    "TypeError": ("Exception",),
    "ValueError": ("Exception",),
    "IndexError": ("LookupError",),
    "KeyError": ("LookupError",),
    "OverflowError": ("ArithmeticError",),
    "ZeroDivisionError": ("ArithmeticError",),
    "UnboundLocalError": ("NameError",),
    "FrozenInstanceError": ("AttributeError",),
    "ZoneInfoNotFoundError": ("KeyError",),
    "IllegalMonthError": ("ValueError",),
    "JSONDecodeError": ("ValueError",),
    "ValidationError": ("ValueError",),
    "UnicodeError": ("ValueError",),
    "UnicodeDecodeError": ("UnicodeError",),
    "UnicodeEncodeError": ("UnicodeError",),
    "DecimalException": ("ArithmeticError",),
    "InvalidOperation": ("DecimalException",),
    "Overflow": ("DecimalException",),
    "DivisionByZero": ("DecimalException", "ZeroDivisionError"),
    "Clamped": ("DecimalException",),
    "FloatOperation": ("DecimalException", "TypeError"),
    "Inexact": ("DecimalException",),
    "Rounded": ("DecimalException",),
    "Subnormal": ("DecimalException",),
    "Underflow": ("Inexact", "Rounded", "Subnormal"),
}


def _ancestry(name: str) -> tuple[str, ...]:
    names = [name, *(each for parent in _PARENTS.get(name, ()) for each in _ancestry(parent))]
    return tuple(reversed(dict.fromkeys(reversed(names))))


BUILT_IN_ERRORS: Final = {name: _ancestry(name) for name in _PARENTS}
"""The classes that the evaluator itself raises, each with its method resolution order."""


class InvalidProgram(Exception):
    """A module, program or expression is malformed. Its WfSpec is refused."""


class Error(HeapObject):
    """An exception as a value of a program."""

    __slots__ = (
        "arguments",
        "attributes",
        "cause",
        "classes",
        "content",
        "failure",
        "is_literal",
        "is_masked",
        "place",
    )

    def __init__(self, classes: tuple[str, ...], arguments: list[Value], failure: bytes = b"") -> None:
        self.address = 0
        self.classes = classes
        """Bare class names, the most specific first."""
        self.arguments = arguments
        """Like `attributes`, `cause`, `content` and `failure`, an argument may be a `Reference`."""
        self.attributes: Value = None
        """A dict of those that `__init__` has set, or that were read from `failure`. None until there are any."""
        self.cause: Value = None
        self.content: Value = None
        self.failure: Value = failure
        """The serialised `Failure` if the exception came from the engine. Raising it again keeps that failure."""
        self.is_literal = False
        """Whether it was made of literals and raised at once, so that no program masks it."""
        self.is_masked = False
        """Whether it was caught as a masked failure. Raising it again masks the new failure."""
        self.place = ""
        """Where it was first raised."""


class Raised(Exception):
    """Carries an exception of a program through the evaluator."""

    def __init__(self, error: Error) -> None:
        self.error = error


class Unsendable(Raised):
    """The codec refuses a value for its class, with which Python would have called the function."""

    def __init__(self, refusal: Raised) -> None:
        super().__init__(refusal.error)


def raised(name: str, *arguments: Value) -> Raised:
    """Makes a built-in exception: `raise raised("ValueError", "text")`. The text must never come from the host."""
    return Raised(Error(BUILT_IN_ERRORS[name], list(arguments)))


def type_error(text: str) -> Raised:
    return raised("TypeError", text)


def value_error(text: str) -> Raised:
    return raised("ValueError", text)


def unsupported(operation: str) -> Raised:
    """Makes the exception for something that Python can do and the evaluator cannot. `except Exception` misses it."""
    return raised("Unsupported", f"{operation} is not supported in a workflow; move it into a task")
