"""START_THREAD and START_MULTIPLE_THREADS: start child threads without waiting for them."""

from collections.abc import Mapping

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.steps.kinds import Kind
from konik.statemachine.engines.littlehorse import threads
from konik.statemachine.limits.names import INPUT
from konik.statemachine.runs import variables
from konik.statemachine.runs.node_type import At, NodeType, register
from konik.statemachine.runs.variables import Scope
from konik.statemachine.values.expressions.evaluate import evaluate, evaluate_items
from konik.statemachine.values.text import json_text
from konik.statemachine.values.value import of_int


def _start_one(at: At) -> None:
    node, started = at.plan.node.start_thread, at.node_run.start_thread
    started.thread_spec_name = node.thread_spec_name
    threads.require_capacity(at.run, 1)
    plan = at.run.plan_of(at.thread).threads[node.thread_spec_name]
    inputs = variables.check_inputs(plan, _inputs(at, node.variables), at.run.context)
    started.child_thread_id = threads.start_child(at.run, plan, at.thread, inputs)
    at.run.save_node_run(at.node_run)


def _start_one_for_each(at: At) -> None:
    node, started = at.plan.node.start_multiple_threads, at.node_run.start_multiple_threads
    started.thread_spec_name = node.thread_spec_name
    plan = at.run.plan_of(at.thread).threads[node.thread_spec_name]
    each = evaluate_items(node.iterable, Scope(at.run, at.thread))
    threads.require_capacity(at.run, len(each))
    inputs: dict[str, VariableValue] | None = None
    for item in each:
        own = {INPUT: item} if INPUT in plan.variables else {}
        if inputs is None:  # The other inputs are the same for every thread.
            inputs = variables.check_inputs(plan, _inputs(at, node.variables) | own, at.run.context)
        elif own:
            inputs[INPUT] = variables.check_input(plan, INPUT, item, at.run.context)
        started.child_thread_ids.append(threads.start_child(at.run, plan, at.thread, inputs))
    at.run.save_node_run(at.node_run)


def _inputs(at: At, assignments: Mapping[str, VariableAssignment]) -> dict[str, VariableValue]:
    scope = Scope(at.run, at.thread)
    return {name: evaluate(assignments[name], scope) for name in sorted(assignments)}


def _number(at: At) -> VariableValue:
    return of_int(at.node_run.start_thread.child_thread_id)


def _numbers(at: At) -> VariableValue:
    return json_text.to_value(list(at.node_run.start_multiple_threads.child_thread_ids))


register(NodeType(Kind.START_THREAD, arrive=_start_one, output=_number))
register(NodeType(Kind.START_MULTIPLE_THREADS, arrive=_start_one_for_each, output=_numbers))
