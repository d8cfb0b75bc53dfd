"""Reads bytecode for the checks that released programs depend on. Do not use it for new rules.

These checks decide which workflows compile, to which code, and which limits a task declares. A syntax tree cannot
replace them: a function may have no source file, or a deploy may have changed the file.
"""

import builtins
import dis
import enum
from collections.abc import Callable
from functools import lru_cache
from types import CodeType, FunctionType

from konik.sdk.lazy_imports import globals_of


def names_in(code: CodeType) -> tuple[str, ...]:
    """Returns the globals and attributes that the code names, without those of its nested functions."""
    return code.co_names


@lru_cache(maxsize=4_096)
def all_names_in(code: CodeType) -> tuple[str, ...]:
    """Like `names_in`, with the nested functions."""
    return (*names_in(code), *(name for each in _nested(code) for name in all_names_in(each)))


def has_with_statement(code: CodeType) -> bool:
    """Whether the code or one of its nested functions has a `with` or an `async with`."""
    return dis.opmap["WITH_EXCEPT_START"] in code.co_code[::2] or any(map(has_with_statement, _nested(code)))


def assigns_attribute(code: CodeType, name: str) -> bool:
    """Whether the code assigns to an attribute of this name."""
    # A frozen class assigns with `object.__setattr__(self, "name", …)`, where the name is a string constant.
    is_reflective = not {"setattr", "__setattr__"}.isdisjoint(names_in(code))
    operations = {"STORE_ATTR", "LOAD_CONST"} if is_reflective else {"STORE_ATTR"}
    return any(each.opname in operations and each.argval == name for each in dis.get_instructions(code))


def uses_only_constants(function: FunctionType, is_constant: Callable[[object], bool]) -> bool:
    """Whether the function names only its local variables, members of enums, and globals that pass `is_constant`."""
    code = function.__code__
    if code.co_argcount or code.co_freevars or _nested(code):
        return False
    members = set[str]()
    outside = globals_of(function, names_in(code))
    for instruction in dis.get_instructions(code):
        if instruction.opname == "LOAD_GLOBAL":
            used = outside.get(instruction.argval, getattr(builtins, instruction.argval, None))
            if isinstance(used, enum.EnumType):
                members.update(used.__members__)
            elif not is_constant(used):
                return False
        elif instruction.opcode in dis.hasname and instruction.argval not in members:
            return False
    return True


def _nested(code: CodeType) -> list[CodeType]:
    return [each for each in code.co_consts if isinstance(each, CodeType)]
