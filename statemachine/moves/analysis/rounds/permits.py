# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""Compares the `with limit:` blocks around a loop, in the middle of which a run switches."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from konik.api.pb.wf_spec_pb2 import AcquireNode
from konik.api.programs.steps.kinds import Kind
from konik.api.programs.walker import names_in
from konik.statemachine.moves.analysis.rounds.carry import Remark
from konik.statemachine.moves.analysis.rounds.code import shape
from konik.statemachine.moves.analysis.rounds.first_values import CodeSlice
from konik.statemachine.moves.analysis.rounds.graph import expressions_in
from konik.statemachine.moves.analysis.rounds.loops import Loop


class BlockPermit(NamedTuple):
    limit: str
    key: object
    """Its literal, or the code that computes it."""


def described(loop: Loop, blocks: Sequence[AcquireNode]) -> list[BlockPermit]:
    """Returns the permits of the blocks, in the order in which a run takes their limits."""
    found = []
    for permit in (each for block in blocks for each in sorted(block.permits, key=lambda each: each.limit)):
        code = expressions_in(permit.key)
        key = permit.key.literal_value, shape(code, bool), CodeSlice(loop, names_in(code)).signature
        found.append(BlockPermit(permit.limit, key))
    return found


def obstacles(old: Loop, new: Loop) -> Iterator[Remark]:
    """A run cannot keep an inner permit while it waits for an outer one, because that could deadlock."""
    before, after = described(old, _around(old)), described(new, _around(new))
    for index, kept in enumerate(after):
        if kept in before and (added := [x for x in after[:index] if x not in before[: before.index(kept)]]):
            name = added[0].limit
            text = f"a run would have to give up {kept.limit} in the middle of its block, to wait for {name}"
            yield Remark(f"{text}. Give {name} a `with` of its own inside that block", new.place)


def consents(old: Loop, new: Loop) -> Iterator[Remark]:
    """What a run has read without a lock may be stale when it gets that lock."""
    before = described(old, _around(old))
    earlier = [each.node.node for each in new.approach if each.kind == "step" and each.node.kind != Kind.ACQUIRE]
    for block in _around(new):
        for permit in described(new, [block]) if any(block in each.blocks for each in earlier) else ():
            if permit not in before:
                text = f"a run that switches has taken the steps before the loop without this permit of {permit.limit}"
                yield Remark(text, new.place, f"skip:{permit.limit}")


def _around(loop: Loop) -> Sequence[AcquireNode]:
    """A block inside the round begins with a step that is outside that block."""
    steps = (each.node.node for each in loop.body if each.kind == "step" and not each.node.node.compensates)
    return min((list(each.blocks) for each in steps), key=len, default=[])
