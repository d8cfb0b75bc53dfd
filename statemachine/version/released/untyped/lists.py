"""Programs as decoded JSON."""

import json
import re
from collections.abc import Iterable, Iterator
from typing import Any

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs.serialization import dump
from konik.api.programs.walker import Code
from konik.statemachine.values.walk import walk


def as_lists(code: Code) -> Any:
    return json.loads(dump(code))


def programs_of(node: Node) -> Iterator[Any]:
    """Yields the parsed program of a program node, or the arguments of a step."""
    if node.nop.program:
        yield json.loads(node.nop.program)
    for _, part in walk(node, ""):
        if isinstance(part, VariableAssignment) and part.program:
            yield json.loads(part.program)


def lists_in(code: Any) -> Iterator[list[Any]]:
    """Yields every list in a program, which includes all its statements and expressions."""
    pending = [code]
    while pending:
        part = pending.pop()
        if type(part) is list:
            yield part
            pending += part
        elif type(part) is dict:
            pending += part.values()


def names_in(programs: Iterable[Any]) -> list[str]:
    """Returns the names of threads that the programs use."""
    return [
        part[1] for part in lists_in(list(programs)) if len(part) == 2 and part[0] == "var" and type(part[1]) is str
    ]


def factory_texts(field: dict[str, Any], module: Any) -> tuple[str, ...]:
    """Returns the code of a field's default factory, and of the functions that it calls."""
    ids, texts = [field["factory"]], []
    for id in ids:
        texts.append(re.sub(r'\["at", \d+\]', "", json.dumps(module["functions"].get(id), ensure_ascii=False)))
        ids.extend(each for each in re.findall(r'\["function", "([^"]*)"', texts[-1]) if each not in ids)
    return tuple(texts)
