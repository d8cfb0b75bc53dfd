"""The tables of built-in operations, and the decorators that fill them.

An operation is a function whose first parameter is the runtime. Its other parameters are those of its Python original.
Their annotations are checked before the call, so the host's functions only see arguments that every version accepts.

Each language version has its own tables. An operation that is registered with `since` is missing from the earlier ones,
or replaces, from that version on, one of the same name that stands above it.
"""

import decimal
import inspect
from collections.abc import Callable
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Any, Final, get_args

from konik.statemachine import version
from konik.statemachine.programs.errors import raised, type_error, unsupported
from konik.statemachine.programs.language import LANGUAGES
from konik.statemachine.programs.objects import Value
from konik.statemachine.programs.runtime import Runtime
from konik.statemachine.programs.values.decimals import decimal_error
from konik.statemachine.programs.values.kinds import checked_decimal, checked_int, mismatch, plain, type_name
from konik.statemachine.version import Change

ABSENT: Final[Any] = object()
"""The default of a parameter for which None is a value like any other."""

_CALL_COST: Final = 8
_CALL_FRAMES: Final = 10


class Operation:
    """A built-in function or method. `keywords` is None if it accepts any."""

    def __init__(self, name: str, implementation: Callable[..., Value], invalid: str | None) -> None:
        self.name = name
        self._implementation = implementation
        self._invalid = invalid or f"{name}() argument out of range"
        parameters = list(inspect.signature(implementation).parameters.values())[1:]
        named = [each for each in parameters if each.kind not in (each.VAR_POSITIONAL, each.VAR_KEYWORD)]
        rest = next((each for each in parameters if each.kind is each.VAR_POSITIONAL), None)
        self._positional = [each.name for each in named if each.kind is not each.KEYWORD_ONLY]
        self._required = [each.name for each in named if each.default is each.empty]
        self._keywords = frozenset(each.name for each in named if each.kind is not each.POSITIONAL_ONLY)
        self._classes = {each.name: _classes(each.annotation) for each in named}
        self._takes_rest = rest is not None
        self._rest_classes = _classes(rest.annotation) if rest else ()
        self.keywords = None if any(each.kind is each.VAR_KEYWORD for each in parameters) else self._keywords
        counts = range(len(self._required), len(self._positional) + 1)
        self._typed_by_count = {count: self._typed(count) for count in counts}
        """It has the numbers of positional arguments that need no check of the arity."""

    def _typed(self, count: int) -> list[tuple[int, tuple[type, ...]]]:
        """Returns the positions of the arguments that must have certain classes, each with those classes."""
        accepted = [self._classes[name] for name in self._positional[:count]]
        accepted += [self._rest_classes] * (count - len(accepted))
        return [(number, classes) for number, classes in enumerate(accepted) if classes]

    def call(self, runtime: Runtime, arguments: list[Value], keywords: dict[str, Value]) -> Value:
        count = len(arguments)
        runtime.spend(_CALL_COST + count)
        if keywords or (typed := self._typed_by_count.get(count)) is None:
            self._check_arity(count, keywords)
            typed = self._typed(count)
        for number, classes in typed:
            if type(arguments[number]) not in classes:
                arguments[number] = self._converted(runtime, arguments[number], classes)
        for name, argument in keywords.items() if keywords else ():
            if name in self._keywords and self._classes[name] and type(argument) not in self._classes[name]:
                keywords[name] = self._converted(runtime, argument, self._classes[name])
        runtime.enter(_CALL_FRAMES)
        try:
            result = self._implementation(runtime, *arguments, **keywords)
        except decimal.DecimalException as error:
            raise decimal_error(error) from None
        except (ValueError, OverflowError) as error:
            raise raised("ValueError" if isinstance(error, ValueError) else "OverflowError", self._invalid) from None
        runtime.leave(_CALL_FRAMES)
        if type(result) is int:
            return checked_int(result)
        return checked_decimal(result) if type(result) is Decimal else result

    def _check_arity(self, count: int, keywords: dict[str, Value]) -> None:
        if count > len(self._positional) and not self._takes_rest:
            raise unsupported(f"calling {self.name}() with this many arguments")  # Python may have more parameters.
        given = self._positional[:count]
        for name in keywords:
            if name not in self._keywords and self.keywords is not None:
                raise unsupported(f"the argument {name} of {self.name}()")
            if name in self._keywords and name in given:
                raise type_error(f"{self.name}() got multiple values for argument '{name}'")
        for name in self._required:
            if name not in given and not (name in keywords and name in self._keywords):
                raise type_error(f"{self.name}() missing required argument '{name}'")

    def _converted(self, runtime: Runtime, argument: Value, classes: tuple[type, ...]) -> Value:
        value = plain(runtime, argument)
        if type(value) is bool and int in classes:
            return int(value)
        if isinstance(value, classes):
            return value
        # Python's float parameters also take an int or a Decimal. One that accepts ints does not convert a Decimal.
        if float in classes and (isinstance(value, int) or (type(value) is Decimal and int not in classes)):
            runtime.spend(8)
            return float(value)
        if int in classes and float not in classes:
            raise mismatch(f"'{type_name(argument)}' object cannot be interpreted as an integer", argument)
        if classes == (float,):
            raise mismatch(f"must be real number, not {type_name(argument)}", argument)
        expected = getattr(classes[0], "python_name", classes[0].__name__)
        raise mismatch(f"{self.name}() argument must be {expected}, not {type_name(argument)}", argument)


def _classes(annotation: Any) -> tuple[type, ...]:
    return () if annotation is Any else get_args(annotation) or (annotation,)


@dataclass(slots=True)
class Library:
    """The operations of one language version."""

    functions: dict[str, Operation] = field(default_factory=dict)
    methods: dict[str, dict[type, Operation]] = field(default_factory=dict)
    attributes: dict[str, dict[type, Callable[[Runtime, Value], Value]]] = field(default_factory=dict)


LIBRARIES: Final = {language: Library() for language in LANGUAGES}


def _libraries(since: Change) -> list[Library]:
    return [library for language, library in LIBRARIES.items() if since.is_in(language)]


def function[F: Callable[..., Value]](
    *names: str, invalid: str | None = None, since: Change = version.PYTHON_WORKFLOWS
) -> Callable[[F], F]:
    """Registers a function. `invalid` is the text for a ValueError or OverflowError of the host."""

    def register(implementation: F) -> F:
        for name in names:
            operation = Operation(name.rpartition(".")[2], implementation, invalid)
            for library in _libraries(since):
                library.functions[name] = operation
        return implementation

    return register


def method[F: Callable[..., Value]](
    name: str, *classes: type, invalid: str | None = None, since: Change = version.PYTHON_WORKFLOWS
) -> Callable[[F], F]:
    """Registers a method for exactly these classes."""

    def register(implementation: F) -> F:
        operation = Operation(name, implementation, invalid)
        for library in _libraries(since):
            library.methods.setdefault(name, {}).update(dict.fromkeys(classes, operation))
        return implementation

    return register


def attribute[F: Callable[..., Value]](
    name: str, *classes: type, since: Change = version.PYTHON_WORKFLOWS
) -> Callable[[F], F]:
    def register(getter: F) -> F:
        for library in _libraries(since):
            library.attributes.setdefault(name, {}).update(dict.fromkeys(classes, getter))
        return getter

    return register


def host_attributes(names: str, *classes: type) -> None:
    """Registers attributes whose values on the host are program values."""
    for name in names.split():
        attribute(name, *classes)(lambda runtime, value, name=name: getattr(value, name))
