"""The generated edits cover the language."""

import inspect
from random import Random

from konik import sdk
from tests.migrations import edits
from tests.migrations.parameters import CALLEES, names
from tests.migrations.programs import Author

LANGUAGE = ("konik.sdk.language", "konik.sdk.workflow_function")

NOT_IN_WORKFLOWS = {
    "only tasks use it": "CompleteLater RetryAfter Stream TaskContext",
    "only clients and workers use it": "Interceptor Task.arguments Task.invoke Task.run WorkflowFunction.every "
    "WorkflowFunction.register WorkflowFunction.request WorkflowFunction.start WorkflowFunction.options(if_exists) "
    "TaskStart.every task(retention) task(searchable) "
    "WorkflowFunction.options(headers) Task.options(headers) Task.options(expires) Task.options(unless_waiting) "
    "Task.options(match_times) "
    "WorkflowFunction.options(delay) Task.every Task.options(id) Task.options(if_exists) Task.options(delay) "
    "TaskStart( RepeatedTask(",
    "it chooses how a deploy works, and is not compiled": "workflow(from_now_on) Webhook(",
    "it is inlined like a helper function; tests/workflows/test_working_days.py moves a run": "Calendar",
    "it states the default": "task(strict) workflow(strict)",
    "it compiles to an assignment": "reveal(",
    "it compiles to the call of a task": "validate(",
    "a function with edits makes it": "Answer( Assignment( Comment( Escalation( Permit( Reminder( Task( "
    "WorkflowFunction(",
}
"""The beginnings of the names that need no edit, by the reason."""


def public_callees():
    for name in sdk.__all__:
        if name == "Var" or getattr(getattr(sdk, name), "__module__", "").startswith(LANGUAGE):
            if inspect.isfunction(public := getattr(sdk, name)):
                yield name
                continue
            for method, function in vars(public).items():
                if inspect.isfunction(function) and (method[0] != "_" or method in ("__init__", "__call__")):
                    yield f"{name}.{method}".removesuffix(".__init__")


def test_every_parameter_of_the_language_has_an_edit():
    public = {f"{callee}({name})" for callee in public_callees() for name in names(callee)}
    public.remove("WorkflowFunction.__call__(args)")  # Edits of statements change the arguments of a child.
    exempt = tuple(" ".join(NOT_IN_WORKFLOWS.values()).split())
    edited = {f"{callee}({name})" for callee, each in CALLEES.items() for name in each.values}
    assert {each for each in public if not each.startswith(exempt)} == edited


def test_the_generated_workflows_have_a_call_of_every_callee():
    author = Author(Random(0))
    programs = [author.program() for _ in range(150)]
    for callee in CALLEES.values():
        assert any(edits.Editor(each, author).calls(callee) for each in programs), callee.pattern
