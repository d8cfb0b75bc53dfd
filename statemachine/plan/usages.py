"""Recognises a renamed variable of a workflow's body: the same statements use it in the same positions."""

import json
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from hashlib import blake2b
from typing import Any

from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine.plan.dataflow import lists_in, names_in, programs_of
from konik.statemachine.plan.labels import label


class Usages:
    def __init__(self, spec: WfSpec) -> None:
        uses = defaultdict[str, Counter[tuple[bytes, int]]](Counter)
        for node in (node for thread in spec.thread_specs.values() for node in thread.nodes.values()):
            programs = list(programs_of(node))
            for statement in _statements(programs) if node.HasField("nop") else [[label(node).name, programs]]:
                names = names_in([statement])
                for part in lists_in(statement):
                    if part[:1] in (["var"], ["local"], ["at"], ["exit"]):
                        del part[1:]
                shape = blake2b(json.dumps(statement).encode(), digest_size=16).digest()
                for position, name in enumerate(names):
                    uses[name][shape, position] += 1
        declared = spec.thread_specs[spec.entrypoint_thread_name].variable_defs
        self._uses = {each.var_def.name: frozenset(uses[each.var_def.name].items()) for each in declared}

    def is_used(self, name: str) -> bool:
        return bool(self._uses.get(name))

    def name_in(self, other: "Usages", name: str) -> str:
        """Returns the name that another version has for the variable. In doubt, that is the same name."""
        if (uses := self._uses.get(name)) == other._uses.get(name):
            return name
        before, after = ({each for each in side if side[each] == uses} for side in (self._uses, other._uses))
        return min(after - before) if len(after - before) == len(before - after) == 1 else name


def _statements(blocks: Iterable[Any]) -> Iterator[Any]:
    """Yields the head of a condition or a loop apart from its blocks."""
    for statement in (statement for block in blocks for statement in block):
        head = {"if": 2, "while": 2, "for": 3, "advance": 3}.get(statement[0], len(statement))
        yield statement[:head]
        yield from _statements(statement[head:])
