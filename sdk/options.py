"""Keyword options that are declared once, as a TypedDict, and taken as `**options: Unpack[…]`.

Type checkers understand that form, but Python would accept any keyword and show none of the options.
"""

import functools
import inspect
import typing
from annotationlib import Format
from collections.abc import Callable
from typing import Any, cast


def takes_options[F: Callable[..., Any]](function: F) -> F:
    """Makes a function behave as if each option were a keyword-only parameter whose default is None.

    An unknown option raises TypeError, and `inspect.signature` lists the options, for `help` and for the compiler.
    """
    signature = spelled_out(inspect.signature(function, annotation_format=Format.FORWARDREF))
    keywords = {name for name, each in signature.parameters.items() if each.kind is not each.POSITIONAL_ONLY}

    @functools.wraps(function)
    def checked(*args: Any, **kwargs: Any) -> Any:
        for name in kwargs:
            if name not in keywords:
                raise TypeError(f"{function.__qualname__}() got an unexpected keyword argument {name!r}")
        return function(*args, **kwargs)

    vars(checked)["__signature__"] = signature
    return cast(F, checked)


def spelled_out(signature: inspect.Signature) -> inspect.Signature:
    """Returns the signature with a parameter for each option in place of `**options`."""
    parameters: list[inspect.Parameter] = []
    for each in signature.parameters.values():
        if typing.get_origin(each.annotation) is typing.Unpack and each.kind is each.VAR_KEYWORD:
            options = typing.get_type_hints(typing.get_args(each.annotation)[0])
            parameters += [
                inspect.Parameter(name, each.KEYWORD_ONLY, default=None, annotation=kind)
                for name, kind in options.items()
            ]
        else:
            parameters.append(each)
    return signature.replace(parameters=parameters)
