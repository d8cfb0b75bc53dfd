"""Recognises a renamed variable of a workflow's body: the same statements use it in the same positions."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from hashlib import blake2b

from msgspec.structs import replace

from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs import tree
from konik.api.programs.serialization import dump
from konik.api.programs.walker import Code, names_in, rewrite
from konik.statemachine.plan.labels import label
from konik.statemachine.plan.node_code import code_of


class Usages:
    def __init__(self, spec: WfSpec) -> None:
        uses = defaultdict[str, Counter[tuple[bytes, int]]](Counter)
        for node in (node for thread in spec.thread_specs.values() for node in thread.nodes.values()):
            code = code_of(node)
            for statement in _statements(code) if node.HasField("nop") else [[label(node).name, code]]:
                names, anonymous = self._split(statement)
                shape = blake2b(dump(anonymous).encode(), digest_size=16).digest()
                for position, name in enumerate(names):
                    uses[name][shape, position] += 1
        declared = spec.thread_specs[spec.entrypoint_thread_name].variable_defs
        self._uses = {each.var_def.name: frozenset(uses[each.var_def.name].items()) for each in declared}

    def _split(self, statement: Code) -> tuple[list[str], Code]:
        """Returns the names in a statement, and the statement without its names and numbers."""
        numbered = tree.Var, tree.Local, tree.SetPlace, tree.Exit
        return names_in(statement), rewrite(
            statement, lambda it: it.with_parts([""]) if isinstance(it, numbered) else it
        )

    def is_used(self, name: str) -> bool:
        return bool(self._uses.get(name))

    def name_in(self, other: Usages, name: str) -> str:
        """Returns the name that another version has for the variable. In doubt, that is the same name."""
        if (uses := self._uses.get(name)) == other._uses.get(name):
            return name
        before, after = ({each for each in side if side[each] == uses} for side in (self._uses, other._uses))
        return min(after - before) if len(after - before) == len(before - after) == 1 else name


def _statements(block: Iterable[tree.Node]) -> Iterator[Code]:
    """Yields the head of a condition or a loop apart from its blocks."""
    for statement in block:
        match statement:
            case tree.If(_, then, otherwise):
                yield replace(statement, then=(), otherwise=())
                yield from _statements([*then, *otherwise])
            case tree.While() | tree.For():
                yield replace(statement, body=(), otherwise=())
                yield from _statements([*statement.body, *statement.otherwise])
            case tree.Advance():
                yield replace(statement, exhausted=())
                yield from _statements(statement.exhausted)
            case _:
                yield statement
