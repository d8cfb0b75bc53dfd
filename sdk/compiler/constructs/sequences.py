"""Lets the sequence patterns of `match` accept a deque.

Only a workflow that makes a deque can meet one. The programs of all others must stay as they are, and fit the first
language version, so the patterns are widened once the whole workflow is translated.
"""

from typing import Any

from konik.sdk.compiler import effects, ir
from konik.sdk.compiler.translator import Translator

_DEQUE = "collections.deque"


class Test(list[Any]):
    """The `isinstance` expression of a sequence pattern."""


class Slice(list[Any]):
    """The `item` expression for a starred name."""


def admit_deques(to: Translator) -> None:
    bodies = [*(each.body for each in to.threads), *(each["body"] for each in to.module.functions.values())]
    nodes: list[Any] = [node for body in bodies for node in effects.nodes_of(body) if isinstance(node, list)]
    if not any(node[:2] == ["call", _DEQUE] for node in nodes):
        return
    for node in {id(each): each for each in nodes}.values():
        if isinstance(node, Test):
            node[2].append(_DEQUE)
        elif isinstance(node, Slice):
            node[1] = ir.call("list", node[1])  # A deque has no slices.
