"""Tells the constants of the module from reads of the environment, which a run would not repeat."""

import functools
import inspect
import os
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any, Final

_ENVIRON_METHODS: Final = frozenset(
    each.__code__ for each in vars(type(os.environ)).values() if inspect.isfunction(each)
)


def is_cached_getter(called: Any) -> bool:
    """Whether `functools.cache` or `lru_cache` makes each call without arguments give the same object."""
    function = getattr(called, "__func__", called)
    if not isinstance(function, functools._lru_cache_wrapper):  # pyright: ignore[reportPrivateUsage]
        return False
    return called.cache_parameters()["maxsize"] != 0 and not inspect.iscoroutinefunction(called.__wrapped__)


def is_read_by(make: Callable[[], object]) -> bool:
    """Calls a constructor, and returns whether it has used `os.environ`, as a class of pydantic-settings does."""
    is_read = False

    def on_call(frame: FrameType, event: str, argument: object) -> None:
        nonlocal is_read
        is_read |= frame.f_code in _ENVIRON_METHODS

    profiler = sys.getprofile()
    sys.setprofile(on_call)
    try:
        make()
    finally:
        sys.setprofile(profiler)
    return is_read


def is_settings(value: object) -> bool:
    """Whether it is an object of pydantic-settings, whose fields come from the environment."""
    library = sys.modules.get("pydantic_settings")
    return library is not None and isinstance(value, library.BaseSettings)
