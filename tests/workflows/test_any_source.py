"""The compiler never crashes: any function gives a WfSpec, or a refusal with its line."""

from itertools import islice

import pydantic
import pytest

from konik.sdk import WorkflowSyntaxError
from konik.sdk.compiler.constructs.python import built_ins
from konik.testing import Cluster
from tests.workflows import corpus
from tests.workflows.generated.comparison import load

pytestmark = pytest.mark.slow

PACKAGES = ["email", "asyncio", "rich", "httpx2", "pydantic"]

PROGRAM = """
from dataclasses import dataclass
from typing import TYPE_CHECKING
from konik.sdk import Failure, workflow

if TYPE_CHECKING:
    from absent import Number

def double(n: Number) -> Number:
    return 2 * n

@dataclass
class Line:
    n: int
    def times(self, factor: Number) -> Number:
        return self.n * factor

@dataclass
class Agent:
    model: Number = 1
    def run_sync(self, prompt):
        return open(prompt)

class Odd(Failure):
    content: Number

class Lazy:
    def fail(self, *_):
        raise RuntimeError("not configured")
    __getattr__ = __bool__ = __getitem__ = __eq__ = __str__ = fail

@workflow
def child(n: Number) -> None: ...

agent, lazy = Agent(), Lazy()

@workflow
def flow(n: int) -> int:
    {}
"""


def flow_of(body):
    return load(PROGRAM.format(body), "any_source").flow


@pytest.mark.parametrize("body", ["return double(n)", "return Line(n).times(2)", "return n * 2 * agent.model"])
def test_a_helper_may_have_annotations_that_only_type_checkers_can_read(body):
    flow = flow_of(body)
    assert Cluster(flow).start(flow, 4).result == 8


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ("agent.run_sync('hello')", "does I/O"),
        ("Agent(n)", "an annotation of Agent cannot be read: name 'Number' is not defined"),
        ("raise Odd(n)", "an annotation of Odd cannot be read"),
        ("m: Masked[Number] = n", "TYPE_CHECKING"),
        ("return lazy.limit", "RuntimeError: not configured"),
        ("return lazy['limit']", "RuntimeError: not configured"),
        ("return 1 if lazy else n", "RuntimeError: not configured"),
    ],
)
def test_what_cannot_be_read_is_refused_at_its_line(body, message):
    with pytest.raises(WorkflowSyntaxError, match=message) as refusal:
        flow_of(body).compile()
    assert refusal.value.text.strip() in (body, "return open(prompt)") and "compiling this" not in refusal.value.msg


def test_a_child_with_an_unreadable_annotation_is_refused_itself():
    with pytest.raises(WorkflowSyntaxError, match="TYPE_CHECKING") as refusal:
        Cluster(flow_of("child(n)"))
    assert "def child" in refusal.value.text


def test_inputs_whose_annotations_are_switched_off_are_refused():
    source = "import typing\nfrom konik.sdk import workflow\n@workflow\n@typing.no_type_check\ndef flow(n: int): ..."
    with pytest.raises(WorkflowSyntaxError, match="Remove @no_type_check"):
        load(source, "any_source").flow.compile()


def test_the_base_class_of_all_models_can_be_an_annotation():
    def name_of(model: pydantic.BaseModel) -> str:
        return model.name

    assert not corpus.survey([name_of])[1]


def test_a_type_whose_description_explodes_is_refused():
    fields = "".join(f"  f{n}: 'T{n} | None'\n" for n in range(12))
    classes = "".join(f"class T{n}(TypedDict):\n{fields}" for n in range(12))
    flow = "@workflow\ndef flow(n: T0) -> None: ..."
    with pytest.raises(WorkflowSyntaxError, match="the type is too large for a workflow"):
        load(
            f"from typing import TypedDict\nfrom konik.sdk import workflow\n{classes}{flow}", "any_source"
        ).flow.compile()


def test_a_bug_of_the_compiler_is_a_refusal_for_users_and_a_crash_for_the_survey(monkeypatch):
    monkeypatch.setattr(built_ins, "call_built_in", lambda *_: 1 / 0)
    flow = flow_of("return abs(n)")
    with pytest.raises(WorkflowSyntaxError, match="compiling this raised ZeroDivisionError") as refusal:
        flow.compile()
    assert refusal.value.text.strip() == "return abs(n)"
    assert corpus.survey([flow.function])[0]["crashed"]


@pytest.mark.parametrize("package", ["email", "pydantic"])
def test_a_sample_of_a_package_compiles_or_is_refused(package):
    counts, crashes = corpus.survey(islice(corpus.functions_of(package), 0, 600, 15))
    assert not crashes and counts["compiled"] and counts["refused"]


@pytest.mark.fuzz
@pytest.mark.parametrize("package", PACKAGES)
def test_every_function_of_a_package_compiles_or_is_refused(package):
    counts, crashes = corpus.survey(corpus.functions_of(package))
    assert not crashes and counts["compiled"] > 100
