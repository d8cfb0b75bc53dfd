"""A workflow can only pass a Stored or Sealed value on, and no plain value takes its place."""

from typing import Annotated

import pytest

from konik.sdk import (
    InvalidArgument,
    Sealed,
    Stored,
    TaskSignatureError,
    ValueConversionError,
    WorkflowSyntaxError,
    task,
    to_value,
    workflow,
)
from konik.testing import Cluster
from tests.samples import sample
from tests.workflows.envelopes.clinic import SECRET, Patient, Scan, Secret
from tests.workflows.python import module_of

SOURCE = """\
import dataclasses, json, logging
from typing import Annotated, Any
from konik.sdk import Event, Sealed, Stored, WorkflowEvent, task, workflow
from tests.workflows.envelopes.clinic import Notes, Patient, Scan, Secret, echo, size, upper

told = WorkflowEvent("told", Secret)
filed = Event("filed", Patient)
Whole = Annotated[Patient, Sealed()]
ADA = Patient("Ada", "123")

@dataclasses.dataclass
class Draft:
    ssn: Secret = ""

@task
def plain(text: str) -> None: ...

@task
def many(texts: list[Secret]) -> None: ...

@task
def loose(data: dict[str, Any]) -> None: ...

@task
def keep(patient: Patient) -> None: ...

def shout(text: str):
    return text.upper()

def untyped(value):
    return value

@workflow
def flow(ssn: Secret, name: str, patient: Patient, whole: Whole, rows: Annotated[list, Stored()]):
    {}
"""
LINE = SOURCE.count("\n")
PASS_ON = "so a workflow can only pass it on"


@pytest.mark.parametrize(
    ("code", "message"),
    sample(
        [
            ("name + ssn", f"ssn is Sealed, {PASS_ON}"),
            ("name += upper(ssn)", rf"upper\(ssn\) is Sealed, {PASS_ON}"),
            ("ssn.upper()", PASS_ON),
            ("len(patient.ssn)", f"patient.ssn is Sealed, {PASS_ON}"),
            ("name.startswith(ssn)", PASS_ON),
            ("ssn == name", PASS_ON),
            ("ssn[0]", PASS_ON),
            ("ssn or name", PASS_ON),
            ("if ssn: pass", PASS_ON),
            ("whole.name", PASS_ON),
            ("whole.name = name", PASS_ON),
            ("for row in rows: pass", f"rows is Stored, {PASS_ON}"),
            ("[row for row in rows]", PASS_ON),
            ("sum(row for row in rows)", PASS_ON),
            ("first, second = rows", PASS_ON),
            ("[*rows]", PASS_ON),
            ("f'{ssn}'", PASS_ON),
            ("f'{patient}'", PASS_ON),
            ("logging.info('%s', ssn)", PASS_ON),
            ("json.dumps(ssn)", PASS_ON),
            ("{ssn}", PASS_ON),
            ("patient == patient", PASS_ON),
            (
                "upper(name)",
                r"'text' of upper must have the type Sealed\[str\], .* str. .* return the value from a @task",
            ),
            ("upper('123')", r"must have the type Sealed\[str\], but this value has the type str"),
            ("upper(name.title())", r"must have the type Sealed\[str\], but this value has the type str"),
            ("echo(b'')", r"'scan' of echo must have the type Stored\[bytes\], but this value has the type bytes"),
            ("told.throw(name)", r"the content of told must have the type Sealed\[str\]"),
            ("many([name])", "but this value has other Stored or Sealed parts"),
            ("Patient(name, name)", r"Patient.ssn must have the type Sealed\[str\], but this value has the type str"),
            ("patient.ssn = name", r"patient.ssn must have the type Sealed\[str\], but this value has the type str"),
            ("ssn = name", r"ssn must have the type Sealed\[str\], but this value has the type str"),
            ("Draft()", "Draft.ssn is Stored or Sealed, and .*seal its default"),
            ("keep(ADA)", "a constant Patient, because its field ssn is Stored or Sealed"),
            (
                "plain(ssn)",
                r"'text' of plain must have the type str, .* Sealed\[str\]. Declare both with the same",
            ),
            ("shout(ssn)", r"'text' of shout must have the type str, but this value has the type Sealed\[str\]"),
            ("size(ssn)", r"must have the type Stored\[bytes\], but this value has the type Sealed\[str\]"),
            ("upper(whole)", r"must have the type Sealed\[str\], but this value has the type Sealed\[Patient\]"),
            ("loose(patient)", "but this value has the type Patient"),
            ("filed.send(name, patient)", "filed has Stored content: its objects are removed with this run"),
            ("return ssn", r"the workflow's result must have the type Any, but this value has the type Sealed\[str\]"),
        ],
        every=5,
    ),
)
def test_the_compiler_refuses_it_at_its_line(code, message):
    with pytest.raises(WorkflowSyntaxError, match=message) as refusal:
        module_of(SOURCE.format(code)).flow.compile()

    assert refusal.value.lineno == LINE


def test_a_default_of_an_input_would_be_part_of_the_definition():
    source = SOURCE.format("pass").replace("Stored()]):", "Stored()], hint: Secret = 'none'):")

    with pytest.raises(WorkflowSyntaxError, match="'hint' cannot be an input: .* cannot be a constant or a default"):
        module_of(source).flow.compile()


@pytest.mark.parametrize(
    ("code", "is_held"),
    [
        ("len(untyped(ssn))", False),
        ("f'{untyped(ssn)}'", False),
        ("plain(untyped(ssn))", True),
        ("upper(untyped(name))", False),
    ],
)
def test_a_run_stops_where_the_compiler_does_not_know_the_type(code, is_held):
    flow = module_of(SOURCE.format(code)).flow
    cluster = Cluster(flow, retries=False)

    run = cluster.start(flow, SECRET, "Ada", Patient("Ada", SECRET), Patient("Ada", SECRET), [])

    assert (run.status, run.is_held, cluster.calls) == ("RUNNING" if is_held else "ERROR", is_held, [])


@pytest.mark.parametrize(
    ("value", "declared"),
    [({"name": "Ada", "ssn": SECRET}, Patient), ((SECRET,), tuple[Secret, Secret]), ({SECRET: 1}, list[Secret])],
)
def test_a_value_of_another_class_is_not_sent_as_plain_data(value, declared):
    with pytest.raises(ValueConversionError, match="would send as plain data"):
        to_value(value, declared)


def test_a_class_that_its_library_serializes_cannot_have_a_sealed_field():
    import pydantic

    class Own(pydantic.BaseModel):
        ssn: Secret

        @pydantic.model_serializer
        def written(self):
            return {"ssn": self.ssn}

    def take(own: Own) -> None: ...

    with pytest.raises(TaskSignatureError, match="would send its Stored or Sealed field ssn as plain data"):
        task(take).definition()
    with pytest.raises(ValueConversionError, match="mark the whole Own instead"):
        to_value(Own(ssn=SECRET))


def test_a_stored_value_needs_an_owner():
    with pytest.raises(ValueConversionError, match="cannot be converted by itself"):
        to_value(b"", Scan)


@pytest.mark.asyncio
async def test_the_cluster_names_the_field_and_the_marker_of_a_plain_value():
    @workflow
    def flow(patient: Patient) -> None: ...

    with pytest.raises(InvalidArgument, match=r"patient/ssn: expected a value of the type Sealed\[str\]"):
        await Cluster(flow).client().run_wf("flow", {"patient": {"name": "Ada", "ssn": "plain"}})


@pytest.mark.filterwarnings("error::UserWarning")
def test_a_plain_value_of_the_same_class_as_an_envelope_is_open():
    @task
    def seal(patient: Patient) -> Annotated[Patient, Sealed()]:
        return patient

    @task
    def render(name: str) -> Annotated[str, Stored()]:
        return name

    @workflow
    def flow(patient: Patient) -> str:
        seal(patient)
        render(patient.name)
        return "sent to " + patient.name

    assert not flow.compiled.warnings
