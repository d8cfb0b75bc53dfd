"""Derives a blocking method from an async one, so that its parameters, defaults and docstring are written once.

A derived method is a plain function, so mocks, subclasses and `help` treat it like any other method. Type checkers get
its parameters through a ParamSpec. That cannot replace a parameter's type, and mypy keeps only the first of several
overloads. A method that takes or returns a handle is therefore written by hand, and so are overloads.
"""

import inspect
from annotationlib import Format, get_annotations
from collections.abc import Callable, Coroutine
from dataclasses import dataclass
from typing import Any, Concatenate


@dataclass(frozen=True, kw_only=True)
class Blocking:
    """Makes the blocking methods of a class: with `blocking = Blocking(…)`, write `abort = blocking(Run.abort)`."""

    target: Callable[[Any], object]
    """Given the blocking object, returns the async object that it wraps."""
    runner: Callable[[Any], Callable[[Coroutine[Any, Any, Any]], Any]]
    """Given the blocking object, returns the function that runs a coroutine and returns its result."""

    def __call__[**P, R](
        self, method: Callable[Concatenate[Any, P], Coroutine[Any, Any, R]]
    ) -> Callable[Concatenate[Any, P], R]:
        def derived(owner: Any, /, *args: P.args, **kwargs: P.kwargs) -> R:
            # The lookup by name reaches an override or a mock of the async method.
            call = getattr(self.target(owner), method.__name__)(*args, **kwargs)
            result: R = self.runner(owner)(call)
            return result

        # `functools.wraps` would set `__wrapped__`, which `Mock(spec=…)` follows, and it would make an AsyncMock.
        for name in ("__module__", "__name__", "__qualname__", "__doc__", "__annotate__"):
            setattr(derived, name, getattr(method, name))
        vars(derived)["__signature__"] = inspect.signature(method)
        return derived


def parameters_of[F: Callable[..., Any]](method: Callable[..., Any]) -> Callable[[F], F]:
    """Makes `inspect.signature` show the parameters of `method` for a function that passes its arguments on to it."""

    def decorate(function: F) -> F:
        returns = get_annotations(function, format=Format.FORWARDREF)["return"]
        function.__annotations__ = method.__annotations__ | {"return": returns}
        vars(function)["__signature__"] = inspect.signature(method).replace(return_annotation=returns)
        return function

    return decorate
