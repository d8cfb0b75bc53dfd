"""A client that follows a schema, as the console does, reaches a class that reads other keys than it writes."""

import json

import pytest
from google.protobuf.empty_pb2 import Empty
from pydantic import AliasChoices, AliasPath, BaseModel, ConfigDict, Field, model_validator

from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.schemas_pb2 import CheckEventRequest, WorkflowSchema
from konik.api.pb.user_task_pb2 import CompleteUserTaskRunRequest
from konik.sdk import Event, ask, workflow
from konik.sdk.client.open_forms import FormId
from konik.testing import Cluster
from konik.testing.engine import Refused


class Customer(BaseModel):
    model_config = ConfigDict(populate_by_name=True)

    first_name: str = Field(alias="firstName")
    phone: str = Field(validation_alias=AliasChoices("tel", "phone"))
    iban: str = Field(validation_alias="IBAN")
    holder: str = Field(serialization_alias="owner")
    street: str = Field(validation_alias=AliasPath("address", "lines", 0))
    city: str = Field(validation_alias=AliasPath("address", "lines", -1))


class Payee(BaseModel):
    name: str

    @model_validator(mode="before")
    @classmethod
    def from_login(cls, sent):
        return {"name": sent["login"]} if "login" in sent else sent


class Plain(BaseModel):
    name: str


named = Event("named", Payee)
listed = Event("listed", Plain)


@workflow
def register(customer: Customer | None = None) -> list[str]:
    given = ask(Customer, user="ada")
    return [given.first_name, given.phone, given.iban, given.holder, given.street, given.city]


@workflow
def receive() -> str:
    return named.wait("key").name + listed.wait("key").name


def test_a_schema_has_the_path_of_each_field_that_is_not_read_at_its_key():
    schema = Cluster(register).engine.get("GetWorkflowSchema", WfSpecId(name="register"), WorkflowSchema)
    fields = json.loads(schema.inputs)["$defs"]["Customer"]["properties"]
    assert {key: field.get("x-read-at") for key, field in fields.items()} == {
        "firstName": None,
        "phone": None,
        "iban": ["IBAN"],
        "owner": ["holder"],
        "street": ["address", "lines", 0],
        "city": ["address", "lines", -1],
    }


def test_an_answer_has_the_keys_of_its_form_whatever_its_class_reads():
    cluster = Cluster(register)
    run = cluster.start(register)
    keys = ["firstName", "phone", "iban", "owner", "street", "city"]
    id = FormId.parse(cluster.forms()[0].id).task
    results = {key: {"str": key} for key in keys}
    answer = CompleteUserTaskRunRequest(user_task_run_id=id, user_id="ada", results=results)
    cluster.engine.call("CompleteUserTaskRun", answer, Empty)
    assert run.result == keys


def test_the_check_of_an_event_leaves_the_verdict_to_a_class_that_reads_other_keys():
    cluster = Cluster(receive)

    def check(name):
        request = CheckEventRequest(external_event_def_id={"name": name}, content={"json_obj": '{"login": "ada"}'})
        cluster.engine.get("CheckEvent", request, Empty)

    check("named")
    with pytest.raises(Refused, match="name: expected a string"):
        check("listed")
