"""The JSON Schemas of deployed workflows and open forms, and the notes that they are made from."""

import json
import re
from dataclasses import dataclass, make_dataclass
from decimal import Decimal
from random import Random
from typing import Annotated

import pytest
from annotated_types import Ge
from jsonschema import Draft202012Validator
from pydantic import BaseModel, Field, field_validator
from typing_extensions import Doc

from konik.api.pb.enums_pb2 import INT
from konik.api.pb.forms_pb2 import Form, GetFormRequest
from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.schemas_pb2 import WorkflowSchema
from konik.api.pb.user_task_pb2 import UserTaskField
from konik.api.programs import json_schema, workflow_schemas
from konik.api.programs.exchanges import UNKNOWN
from konik.api.programs.json_schema import Schemas
from konik.api.programs.notes import Notes
from konik.sdk import Multiline, Sealed, ValueConversionError, Var, ask, task, to_value, workflow
from konik.sdk.cli.commands.schema import schema_of_workflow
from konik.sdk.client.open_forms import FormId
from konik.sdk.compiler.codegen.notes import with_notes
from konik.sdk.compiler.translation.module import Module
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.registration.workflows import fingerprints
from konik.statemachine.plan.notes import checked_notes
from konik.statemachine.programs.codec import Codec
from konik.statemachine.programs.codec.checks import ValueCheck
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.meter import LimitExceeded, Meter
from konik.statemachine.programs.values.classes import link_classes
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.samples import sample
from tests.unit.sdk.cli.terminal import connect, konik
from tests.unit.values import specimens
from tests.workflows.schemas import loans
from tests.workflows.schemas.documents import asking
from tests.workflows.schemas.loans import GOOD, Asset, Review, reviewed, valued
from tests.workflows.schemas.recursive_types import Nested, Order


def deployed(flow):
    return Cluster(flow).engine.get("GetWorkflowSchema", WfSpecId(name=flow.name), WorkflowSchema)


def test_a_form_has_what_its_class_declares():
    assert (found := deployed(reviewed)) == schema_of_workflow(reviewed)
    schema = json.loads(found.forms["review"])
    Draft202012Validator(schema).validate(GOOD | {"assets": [{"kind": "car", "value": "1", "grade": 1}]})
    assert (schema["description"], schema["required"]) == (Review.__doc__, ["decision", "amount"])
    assert list(schema["properties"]) == list(Review.__annotations__)
    expected = {
        "decision": {"title": "Decision", "enum": ["approve", "reject"]},
        "amount": {"title": "Sum", "format": "decimal", "formatExclusiveMinimum": "0", "x-multiple-of": "0.01"},
        "first_payment": {
            "anyOf": [{"type": "string", "format": "date", "formatMinimum": "2030-01-01"}, {"type": "null"}]
        },
        "reason": {"x-multiline": True, "minLength": 3, "description": "The customer reads this.", "default": ""},
        "grade": {"enum": ["1", "2"], "x-enum-varnames": ["A", "B"], "default": "2"},
        "grace": {"format": "seconds", "default": 86400},
        "assets": {"items": {"$ref": "#/$defs/Asset"}, "maxItems": 60},
    }
    assert {name: {key: schema["properties"][name][key] for key in each} for name, each in expected.items()} == expected
    assert "description" not in schema["$defs"]["Asset"]


def test_inputs_events_and_the_result_are_described():
    found = deployed(valued)
    inputs = json.loads(found.inputs)
    assert inputs["required"] == ["key"] and inputs["properties"]["key"]["description"] == "The loan."
    assert inputs["properties"]["share"]["default"] == "0.5"
    assert json.loads(found.events["valued"])["required"] == ["kind", "value"]
    assert json.loads(found.result)["format"] == "decimal"


def test_the_command_prints_the_same_from_a_file_and_from_the_cluster(monkeypatch):
    connect(monkeypatch, Cluster(valued))
    printed = konik("schema", f"{loans.__name__}:valued").stdout
    assert json.loads(printed)["events"]["valued"]["title"] == "Asset"
    assert konik("schema", "--deployed", "valued").stdout == printed


def test_recursive_marked_and_masked_types_are_described():
    @workflow
    def odd(asset: Annotated[Asset, Sealed()], tree: Nested, pin: Annotated[str, Var(masked=True)] = "4711") -> Order:
        return Order([])

    found = deployed(odd)
    inputs, result = json.loads(found.inputs), Draft202012Validator(json.loads(found.result))
    assert inputs["properties"]["asset"]["x-content"] == {"$ref": "#/$defs/Asset"}
    assert inputs["properties"]["pin"] == {"title": "Pin", "type": "string", "x-masked": True}
    for leaf, is_valid in (("2030-01-01", True), (1, False)):
        assert Draft202012Validator(inputs).is_valid({"asset": {"$sealed": "x"}, "tree": [[leaf]]}) == is_valid
        assert result.is_valid({"lines": [], "replaces": {"lines": [{"sku": leaf}]}}) == is_valid


def test_a_job_hides_its_options_and_a_form_without_a_class_has_its_field_types():
    @task
    def resize(width: int, name: str = "a") -> None:
        return None

    (cluster := Cluster()).start(resize, 1)
    inputs = json.loads(cluster.engine.get("GetWorkflowSchema", WfSpecId(name="task:resize"), WorkflowSchema).inputs)
    assert (list(inputs["properties"]), inputs["required"]) == (["width", "name"], ["width"])
    form = workflow_schemas.of_form(
        Schemas({}, Notes()), UNKNOWN, [UserTaskField(name="n", type=INT, display_name="Days")]
    )
    assert form["properties"] == {"n": {"title": "Days", "type": "integer", "format": "int64"}}


def test_an_open_form_describes_what_it_shows():
    @workflow
    def shows() -> str:
        return ask.answer(Review, group="credit", show=Asset("car", Decimal(1))).user

    (cluster := Cluster(shows)).start(shows)
    form = cluster.engine.get(
        "GetForm", GetFormRequest(user_task_run_id=FormId.parse(cluster.forms()[0].id).task), Form
    )
    assert [json.loads(each)["title"] for each in (form.schema, form.shown_schema)] == ["Review", "Asset"]
    Draft202012Validator(json.loads(form.shown_schema)).validate(json.loads(form.user_task_run.shown.json_obj))


def test_schemas_have_a_size_limit(monkeypatch):
    monkeypatch.setattr(json_schema, "CHARACTERS_MAX", 100)
    with pytest.raises(Refused, match="valued cannot be described"):
        deployed(valued)


def test_notes_change_no_fingerprint_and_a_registration_stores_only_new_ones(caplog):
    bare, noted = (asking(make_dataclass("Memo", [("text", x)])) for x in (str, Annotated[str, Multiline(), Doc("?")]))
    assert fingerprints([bare.compiled]) == fingerprints([noted.compiled])
    client = (cluster := Cluster(bare)).sync_client()
    client.register(noted)
    client.register(bare)
    assert "has the code of asks 0.0, and the current version stays 0.1" in caplog.text
    assert "x-multiline" in str(
        cluster.engine.get("GetWorkflowSchema", WfSpecId(name="asks", revision=1), WorkflowSchema)
    )


def test_a_deploy_names_the_fields_that_the_cluster_cannot_check(caplog):
    @dataclass
    class Payee:
        share: Annotated[int, Ge(0)] | str

        def __post_init__(self):
            pass

    class Transfer(BaseModel):
        amount: Decimal = Field(gt=0, decimal_places=2, description="Checked.")
        iban: str = Field(pattern="^DE")
        note: Annotated[str, Sealed()]
        payees: list[Payee]
        purpose: str

        @field_validator("purpose")
        @classmethod
        def is_legal(cls, value):
            return value

    Cluster().deploy(asking(Transfer), reviewed)
    assert re.sub(r"^documents\.py:\d+: | at test_schemas\.py:\d+", "", caplog.messages[0]) == (
        "asks needs a Python worker, which checks Transfer.iban (pattern), Payee.share (a constraint inside a union), "
        "Payee (__post_init__), Transfer.purpose (the validator is_legal). "
        "Without one, the values of other callers are not accepted. Run `konik worker` for it"
    )


@pytest.mark.sampled(5)
@pytest.mark.parametrize("first", sample(range(0, 3000, 30), every=100))
def test_the_check_agrees_with_the_codec_and_the_schema_with_the_sender(first):
    others = []
    for seed in range(first, first + 30):
        annotation, values = specimens.drawn(random := Random(seed), random.randrange(4))
        described = (module := Module()).describe(annotation := list[annotation])
        to = Translator(workflow=None, context=None, module=module)
        stored = json.loads(with_notes("", json.dumps({"classes": module.classes}), {("result", ""): annotation}, to))
        assert (notes := checked_notes(stored)) == Notes.of(stored)
        schema = Schemas(stored, notes).of_value(described := json.loads(json.dumps(described)))
        linked, own = Codec(link_classes(stored["classes"])).link(described), sendable(values, annotation)
        for value in own + others[-6:]:
            (check := ValueCheck(Meter(), Notes(), False, False, ())).run(linked, value)
            assert (not check.wrong) == is_readable(linked, value), f"seed {seed}"
        for text in (
            each.json_arr for each in own if not re.search(r"\$(int|float|bytes|duration)|NaN|Infinity", str(each))
        ):
            assert Draft202012Validator(schema).is_valid(json.loads(text)), f"seed {seed}"
        others += own[:2]


def sendable(values, annotation):
    try:
        return [to_value([each], annotation) for each in values]
    except ValueConversionError:
        return []


def is_readable(linked, value):
    try:
        linked.decode(value, Meter())
    except Raised, LimitExceeded:
        return False
    return True
