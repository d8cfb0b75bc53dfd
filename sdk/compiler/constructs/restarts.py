"""`restart`: leaves the workflow as `return` does, but for an EXIT node of its own, which starts the run again."""

import ast
from collections.abc import Iterator, Mapping

from konik.api.pb.wf_spec_pb2 import Node
from konik.sdk.compiler import ir
from konik.sdk.compiler.constructs import tasks
from konik.sdk.compiler.constructs.arguments import arguments_of, bind, for_step
from konik.sdk.compiler.constructs.names import hints_of
from konik.sdk.compiler.operands import NONE, Operand
from konik.sdk.compiler.source import signature_of
from konik.sdk.compiler.translator import Restart, Translator


def restart(node: ast.Call, to: Translator) -> Operand:
    if (thread := to.require_thread()).parent is not None:
        if thread.is_handler:
            raise to.refuse(
                node, "an interrupt handler cannot restart the run. Set a variable, and restart in the body"
            )
        raise to.refuse(node, "a concurrent branch cannot restart the run. Restart after the branches have ended")
    if to.context.is_shielded:
        raise to.refuse(node, "restart() in `finally` would discard an exception or an abort. Restart after the `try`")
    arguments, hints = for_step(arguments_of(node, to), to, is_lasting=True), hints_of(to.workflow)
    bound = tasks.passed(bind(signature_of(to.workflow), arguments, node, to), to.workflow, arguments)
    to.steps += 1
    step = ir.Step(f"{to.steps}-restart-EXIT", Node(exit={"restart": {}}))
    for name, operand in bound.items():
        to.check_type(operand, hints[name], node, f"{name!r} of {to.workflow.__name__}")
        code = tasks.marked(to.code(operand, node), hints[name])
        to.argument(step, step.node.exit.restart.inputs[name], code, to.describe(hints[name], node), maskable=True)
    codes = {name: to.code(operand, node) for name, operand in bound.items()}
    to.restarts.append(Restart(step, codes, ir.Inlined(), to.context.place, node, to.context.scope.source))
    to.emit(ir.Return(to.restarts[-1].left))
    return NONE


def add_exits(thread: ir.Thread, exit: ir.Step, inputs: Mapping[str, ir.Variable], to: Translator) -> ir.Step:
    """Makes each restart leave the thread's body for its own EXIT. Returns the one that must follow the body."""
    for each in to.restarts:
        if any(jump.function is each.left for jump in _caught_returns(thread.body, is_caught=False)):
            raise each.source.error(
                each.node,
                "a bare `except` or `except BaseException` would catch this restart() when the workflow runs locally. "
                "Name the exceptions, or restart after the `try`",
            )
        for name, code in each.inputs.items():
            to.masking.on_assignment(inputs[name], code)
        each.left.body = [*thread.body, exit]
        thread.body, exit = [each.left, each.place], each.step
    return exit


def _caught_returns(block: ir.Block, *, is_caught: bool) -> Iterator[ir.Return]:
    for statement in block:
        if isinstance(statement, ir.Return) and is_caught:
            yield statement
        for inner in ir.blocks_of(statement):
            handlers = statement.handlers if isinstance(statement, ir.Try) and inner is statement.body else ()
            catches = not all(handler.classes for handler in handlers)
            yield from _caught_returns(inner, is_caught=is_caught or catches)
