"""Each public function, constructor, method and property works with only its required arguments.

A call is written from the signature, with the source text that `values.py` has for each required parameter. A new
function is therefore called at once, and fails here until its parameters have values.
"""

import inspect
import textwrap
from collections import ChainMap
from contextlib import ExitStack
from datetime import timedelta
from fnmatch import fnmatchcase
from functools import cached_property
from importlib import import_module
from operator import attrgetter

import pytest

from konik import sdk, testing
from tests.integrations.agents.conftest import objects as objects
from tests.integrations.agents.conftest import server as server
from tests.plain_calls import application, values
from tests.plain_calls.scope import Scope, first
from tests.workflows.python import module_of

MODULES = "sdk sdk.builder testing sdk.outbox.sqlalchemy sdk.outbox.django sdk.django sdk.agents".split()
ADAPTERS = {f"{name}.run": f"konik.sdk.agents.{name}" for name in ("pydantic_ai", "openai_agents", "langgraph")}
"""Their modules are imported only by their tests, because that takes seconds."""


def public_calls():
    """Yields the name of each public callable, with its module, and its own name or that of its class."""
    members_seen = set()
    for module in (import_module(f"konik.{name}") for name in MODULES):
        for name in module.__all__:
            found = getattr(module, name)
            is_qualified = name == "Outbox" or (module is testing and hasattr(sdk, name))
            label = f"{module.__name__.rpartition('.')[2]}.{name}" if is_qualified else name
            if inspect.isfunction(found):
                for attribute in ["", *(f".{key}" for key in vars(found) if key[0] != "_")]:
                    yield label + attribute, (module.__name__, name + attribute)
            elif inspect.isclass(found) and found.__module__.startswith("konik."):
                is_returned = matches(label, values.RETURNED) or issubclass(found, sdk.RequestError)
                if not is_returned and (has_constructor(found) or matches(label, values.IN_WORKFLOW)):
                    yield label, (module.__name__, name)
                for key, member in inspect.getmembers_static(found):
                    # An inherited member is called once, on the first class that has it.
                    if key[0] != "_" and is_member(found, key) and id(member) not in members_seen:
                        members_seen.add(id(member))
                        yield f"{label}.{key}", (module.__name__, f"{name}.{key}")
    for name, module in ADAPTERS.items():
        yield name, (module, "run")


def has_constructor(cls):
    """The generated constructor of a dataclass or a tuple has no code of Konik's."""
    bases = [base for base in cls.__mro__ if base.__module__.startswith("konik.")]
    functions = [vars(base).get(name) for base in bases for name in ("__init__", "__post_init__", "__new__")]
    codes = [getattr(inspect.unwrap(function), "__code__", None) for function in functions if function]
    return any(code and code.co_filename.endswith(".py") for code in codes)


def is_member(cls, key):
    owner = next(base for base in cls.__mro__ if key in vars(base))
    is_called = inspect.isroutine(getattr(cls, key)) or isinstance(vars(owner)[key], property | cached_property)
    return is_called and owner.__module__.startswith("konik.")


def matches(name, patterns):
    return any(fnmatchcase(name, pattern) for pattern in patterns.split())


CALLS = dict(public_calls())


def written(name, texts):
    """Returns the source text of the plain call."""
    module, path = CALLS[name]
    function = attrgetter(path)(import_module(module))
    owner, _, member = name.rpartition(".")
    is_member = "." in path and inspect.isclass(attrgetter(path.partition(".")[0])(import_module(module)))
    callee = f"{module.removeprefix('konik.')}.{path}"
    if is_member:
        callee = f"({texts.get(owner) or written(owner, texts_of(owner))}).{member}"
    if isinstance(function, property | cached_property):
        return callee
    arguments = []
    for parameter in inspect.signature(function).parameters.values():
        if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            arguments.append(texts.get(f"*{parameter.name}"))
        elif parameter.default is parameter.empty and parameter.name != "self":
            arguments.append(f"{parameter.name}=" * (parameter.kind is parameter.KEYWORD_ONLY) + texts[parameter.name])
    return f"{callee}({', '.join(filter(None, [*arguments, texts.get('one_of')]))})"


def texts_of(name):
    cases = [case for patterns, case in values.CASES.items() if matches(name, patterns)]
    return ChainMap(*reversed(cases), values.VALUES)


def in_workflow(code, scope):
    """Runs the code as the body of a workflow, and gives the run everything that it can wait for."""
    body = textwrap.indent(code + "\nreturn True" * (not code.startswith("return")), "    ")
    plain = module_of(f"from {application.__name__} import *\n@sdk.workflow\ndef plain() -> bool:\n{body}").plain
    cluster = testing.Cluster(plain)
    run = cluster.start(plain)
    if "added" in code:
        cluster.send(application.added, "k")
    for user in ("ada", "bob", "cyd"):
        for form in cluster.forms()[:1]:
            cluster.answer(scope.evaluate(scope.texts["answer"]), user, id=form.id)
    cluster.skip(timedelta(hours=1))
    return run


def in_task(code, scope):
    @sdk.task
    def plain() -> bool:
        with ExitStack() as stack:
            scope["enter"] = stack.enter_context
            first(scope.evaluate(code))
        return True

    return testing.Cluster(plain).start(plain)


def in_builder(code, scope):
    def plain(wf):
        scope["wf"] = wf
        scope.evaluate(code)

    scope["built"] = sdk.Workflow("plain", plain)
    cluster = testing.Cluster(application.one, application.document, *scope["registered"], scope["built"])
    run = cluster.run_wf("plain", scope.evaluate(scope.texts["inputs"]))
    if run.status == "RUNNING":
        cluster.interrupt(run, application.nudged)
    cluster.skip(timedelta(hours=1))
    return run


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=[pytest.mark.slow] * matches(name, values.SLOW)) for name in CALLS]
)
def test_the_plain_call_works(name, objects, request):
    texts = texts_of(name)
    code = texts.get("use", "{}").replace("{}", written(name, texts))
    print(code)
    places = {in_workflow: values.IN_WORKFLOW, in_task: values.IN_TASK, in_builder: values.IN_BUILDER}
    run_in = next((place for place, patterns in places.items() if matches(name, patterns)), None)
    with ExitStack() as stack:
        scope = Scope(texts, stack, request)
        scope.evaluate(texts.get("before", "None"))
        if run_in is None:
            first(scope.evaluate(code))
            return
        run = run_in(code, scope)
        assert run.status == texts.get("status", "COMPLETED"), run.failure
        assert run_in is in_builder or run.status != "COMPLETED" or run.result is True


def test_every_pattern_names_a_call():
    patterns = " ".join([*values.CASES, values.IN_WORKFLOW, values.IN_TASK, values.IN_BUILDER, values.SLOW]).split()
    assert [pattern for pattern in patterns if not any(fnmatchcase(name, pattern) for name in CALLS)] == []


@pytest.mark.slow
def test_an_adapter_has_no_other_public_name():
    assert {tuple(import_module(module).__all__) for module in ADAPTERS.values()} == {("run",)}
