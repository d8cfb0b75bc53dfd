"""Gives new fuel to a loop that the compiler has added, without a step.

A failure edge starts a session of its own. The engine meters those, so other runs still get their turns.
"""

from konik.api.programs import tree
from konik.sdk.compiler import ir
from konik.sdk.compiler.translation.translator import Translator


def renewal(to: Translator) -> ir.Try:
    """A statement after which the code has all its fuel again."""
    error = tree.NewException(to.module.class_id(StopIteration), ["the next item of gather() gets new fuel"])
    return ir.Try([tree.RaiseError(error)], [ir.Handler(["StopIteration"], None, [])], needs_edges=True)


def resumed(block: ir.Block, progress: tree.Expression, to: Translator) -> ir.Block:
    """Starts the block again when it runs out of fuel, unless that happens twice at the same `progress`.

    Repeating an interrupted part of the block must be harmless.
    """
    reached, error = to.temporary(), to.temporary()
    is_stuck = tree.Compare("==", reached, progress)
    again: ir.Block = [ir.If(is_stuck, [tree.RaiseError(error)]), tree.Assign(reached, progress)]
    attempt = ir.Try([*block, tree.Break()], [ir.Handler(["LimitExceeded"], error, again)], needs_edges=True)
    return [tree.Assign(reached, None), ir.While(True, [attempt])]
