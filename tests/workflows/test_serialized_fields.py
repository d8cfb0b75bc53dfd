"""A run can only pass on a field that pydantic serializes itself, and the deploy refuses any other use."""

import pytest

from konik.sdk import WorkflowSyntaxError
from tests.workflows.python import module_of, same_as_python

PROGRAM = """
from datetime import UTC, datetime
from pathlib import Path
from pydantic import BaseModel, field_serializer
from konik.sdk import task, workflow

class Scan(BaseModel):
    name: str
    taken: datetime
    file: Path
    tags: list[str]

    @field_serializer("taken", "file")
    def as_text(self, value):
        return str(value)

    @field_serializer("tags")
    def in_order(self, tags):
        return sorted(tags)

@task
def fetch() -> Scan:
    return Scan(name="a", taken=datetime(2026, 1, 5, tzinfo=UTC), file="in/a.pdf", tags=["x"])

@task
def store(scan: Scan) -> str:
    return scan.file.name

def year_of(time):
    return time.year

@workflow
def flow():
    scan = fetch()
    BODY
"""


def flow_of(body):
    return module_of(PROGRAM.replace("BODY", body)).flow


@pytest.mark.parametrize(
    "body",
    [
        "return scan.taken.year",
        "return scan.file.name",
        "return f'{scan.file}'",
        "return len(scan.tags)",
        "taken = scan.taken; return taken.isoformat()",
        "return year_of(scan.taken)",
    ],
)
def test_computing_with_the_field_is_refused(body):
    with pytest.raises(WorkflowSyntaxError, match=r"pydantic serializes Scan\.\w+ itself"):
        flow_of(body).compile()


@pytest.mark.parametrize(
    "body",
    [
        "return [scan.name.upper(), scan.taken is None, store(scan)]",
        "scan.tags = ['y', 'z']; return len(scan.tags)",
        "return len(scan.model_copy(update={'tags': ['y', 'z']}).tags)",
        "taken = scan.taken; taken = datetime(2025, 1, 1, tzinfo=UTC); return taken.year",
    ],
)
def test_other_code_gives_the_result_of_python(body):
    same_as_python(flow_of(body))


OUTCOME = """
from dataclasses import dataclass
from pydantic import BaseModel
from konik.sdk import workflow

{head}
    success: bool
    error: {type} = None

@workflow
def flow():
    try:
        int("many")
    except ValueError as error:
        return Outcome(success=False, error={value}).success
"""


@pytest.mark.parametrize(
    ("type", "value"), [("Exception | None", "error"), ("list[Exception]", "[error]"), ("str | Exception", "'lost'")]
)
def test_a_field_of_an_arbitrary_type_can_be_set_only_in_a_dataclass(type, value):
    def flow_with(head):
        return module_of(OUTCOME.format(head=head, type=type, value=value)).flow

    with pytest.raises(WorkflowSyntaxError, match="cannot set Outcome.error.* make Outcome a dataclass"):
        flow_with("class Outcome(BaseModel, arbitrary_types_allowed=True):").compile()
    same_as_python(flow_with("@dataclass\nclass Outcome:"))
