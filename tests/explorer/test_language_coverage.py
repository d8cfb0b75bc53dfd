"""The explorer or the comparison with CPython generates every public name of the workflow language."""

import ast
import inspect
from textwrap import dedent

import pytest

from konik import sdk
from tests.explorer import bounds, stimuli
from tests.explorer.campaigns import Exhaustive
from tests.explorer.programs import IMPORTS, Program
from tests.workflows.generated.comparison import load
from tests.workflows.generated.writer import written

NO_BEHAVIOUR = {
    "it is the type of what a function returns, and code need not name it": "Answer Comment Escalation Reminder Permit",
    "it is the class of what code catches as TimeoutError": "NotInTime",
    "it compiles to the call of a task": "validate",
    "it returns its argument, and only tells the deploy that readers may see it": "reveal",
    "it sends an event, as the cluster ByWebhook does in every workflow": "Webhook",
    "it chooses what a search finds": "Words",
    "it wraps the calls of a client or a worker": "Interceptor Interceptor.around_start Interceptor.around_task "
    "Interceptor.around_process",
    "the worker calls it to run a task": "Task.arguments Task.invoke",
    "it serves a deploy": "Limit.definition Task.definition WorkflowFunction.compile",
    "a client or a script calls it": "WorkflowFunction.request WorkflowFunction.every WorkflowFunction.register "
    "WorkflowFunction.start Task.every Task.node TaskStart TaskStart.every RepeatedTask",
}
"""The names that are no part of a workflow's behaviour, by the reason."""

LANGUAGE = {
    name: each
    for name in sdk.__all__
    if getattr(each := getattr(sdk, name), "__module__", "").startswith(
        ("konik.sdk.language", "konik.sdk.workflow_function")
    )
}


def public_names():
    for name, public in LANGUAGE.items():
        yield name
        for method, function in vars(public).items() if inspect.isclass(public) else ():
            if inspect.isfunction(function) and (method[0] != "_" or method == "__call__"):
                yield f"{name}.{method}"


class Uses:
    """Resolves what a source refers to, and follows it into the tests' own functions. An import is no use."""

    def __init__(self):
        self.names, self._followed = set(), set()

    def read(self, source, scope):
        for node in ast.walk(ast.parse(source)):
            self._note(_value(node, scope))
            if isinstance(node, ast.Attribute):
                self.names.add(f"{type(_value(node.value, scope)).__name__}.{node.attr}")
            elif isinstance(node, ast.Call):
                self.names.add(f"{type(_value(node.func, scope)).__name__}.__call__")

    def follow(self, function):
        if function not in self._followed and function.__module__.startswith("tests."):
            self._followed.add(function)
            self.read(dedent(inspect.getsource(function)), function.__globals__)

    def _note(self, value):
        if value is None:
            return
        related = (value, *(value if inspect.isclass(value) else type(value)).__mro__)
        self.names.update(name for name, public in LANGUAGE.items() if any(each is public for each in related))
        if isinstance(value, sdk.Limit):
            self._note(value.rate)
        elif inspect.isfunction(function := value.function if isinstance(value, sdk.Task) else value):
            self.follow(function)


def _value(node, scope):
    match node:
        case ast.Name(id=name, ctx=ast.Load()):
            return scope.get(name)
        case ast.Attribute(value=owner, attr=name) if inspect.ismodule(module := _value(owner, scope)):
            return getattr(module, name, None)
        case ast.Call(func=function) if _value(function, scope) is sdk.task_context:
            return object.__new__(sdk.TaskContext)
    return None


def generated_sources():
    """Takes fixed seeds for each campaign of `make fuzz`."""
    for part in bounds.FRESH:
        if not isinstance(getattr(part, "plain", part), Exhaustive):
            yield from (IMPORTS + Program(part.workflow(seed)).source for seed in range(24))
    yield from map(written, range(30))


@pytest.mark.slow
def test_every_public_name_of_the_language_is_generated():
    uses = Uses()
    for number, source in enumerate(sorted(set(generated_sources()))):
        uses.read(source, vars(load(source, f"covered_{number}")))
    for kind in stimuli.KINDS:  # The explorer plays the worker.
        uses.follow(kind.apply)
    assert set(public_names()) - uses.names == set(" ".join(NO_BEHAVIOUR.values()).split())
