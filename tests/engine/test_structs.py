"""Structs: registered as StructDefs, checked where they come in, built, read and changed by workflows."""

from typing import Any

import pytest
from google.protobuf import text_format
from littlehorse.workflow import WorkflowThread

from konik.api.pb.expressions_pb2 import ASSIGN
from konik.api.pb.ids_pb2 import StructDefId
from konik.api.pb.metadata_requests_pb2 import (
    DeleteStructDefRequest,
    PutTaskDefRequest,
    PutWfSpecRequest,
)
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.rejection import Code
from konik.testing.engine import Refused
from tests.engine.reading import attempts, last_failure, status_of, task_run, variable
from tests.engine.struct_defs import ADDRESS, PERSON
from tests.engine.workshop import Cluster, fields, struct, value

ADA = struct("person", name="Ada", ssn="1815", home=struct("address", city="London"))


@pytest.fixture
def cluster(cluster: Cluster) -> Cluster:
    cluster.put_struct_def("address", ADDRESS)
    cluster.put_struct_def("person", PERSON)
    request = PutTaskDefRequest(name="greet")
    request.input_vars.add(name="who").type_def.struct_def_id.CopyFrom(StructDefId(name="person", version=-1))
    request.return_type.return_type.struct_def_id.CopyFrom(StructDefId(name="person", version=-1))
    cluster.call("PutTaskDef", request)
    return cluster


def greeting(thread: WorkflowThread) -> None:
    person = thread.declare_struct("person", "person").required()
    person.assign(thread.execute("greet", person))


# --- From the caller to the worker and back -------------------------------------------------------------------------


def test_a_struct_goes_to_a_task_and_its_secrets_are_shown_to_the_worker_alone(cluster: Cluster) -> None:
    cluster.put_workflow(greeting)
    cluster.start(person=ADA)
    task = cluster.poll("greet")
    assert task is not None
    assert fields(task.variables[0].value)["ssn"].str == "1815"
    for shown in (variable(cluster, "person"), task_run(cluster, "0-1").input_variables[0].value):
        assert fields(shown)["ssn"].str == "*****"
        assert fields(shown)["name"].str == "Ada"
    cluster.report(task, output=struct("person", name="Ada Lovelace", ssn="1852"))
    assert fields(variable(cluster, "person"))["name"].str == "Ada Lovelace"
    assert fields(task_run(cluster, "0-1").attempts[0].output)["ssn"].str == "*****"


def test_the_output_of_a_wf_run_hides_them_too(cluster: Cluster) -> None:
    def workflow(thread: WorkflowThread) -> None:
        thread.complete(thread.declare_struct("person", "person"))

    cluster.put_workflow(workflow)
    answered = cluster.start(person=ADA)
    assert fields(answered.thread_runs[0].output)["ssn"].str == "*****"


def test_a_stored_struct_names_the_version_that_it_was_checked_against(cluster: Cluster) -> None:
    cluster.put_workflow(greeting)
    cluster.put_struct_def("person", PERSON, description="The next version")
    cluster.start(person=ADA)
    stored = variable(cluster, "person")
    assert stored.struct.struct_def_id == StructDefId(name="person", version=0)
    assert fields(stored)["home"].struct.struct_def_id == StructDefId(name="address", version=0)


@pytest.mark.parametrize(
    ("person", "reason"),
    [
        (struct("person", ssn="1815"), "Missing required field name"),
        (struct("person", name=VariableValue()), "Field 'name' is invalid: Field is not nullable"),
        (struct("person", name="Ada", visits="many"), "Field 'visits' is invalid: Value of type STR"),
        (struct("person", name="Ada", home=struct("address")), "Field 'home' is invalid.*Missing required field city"),
        (struct("address", city="London"), "not compatible with expected type Struct<person,v0>"),
        (value("Ada"), "not compatible with expected type Struct<person,v0>"),
    ],
    ids=["missing", "null", "another-type", "inside", "another-struct", "no-struct"],
)
def test_a_struct_that_does_not_fit_starts_nothing(cluster: Cluster, person: VariableValue, reason: str) -> None:
    cluster.put_workflow(greeting)
    with pytest.raises(Refused, match=f"variable person.*{reason}") as refused:
        cluster.start(person=person)
    assert refused.value.code is Code.INVALID_ARGUMENT


def test_fields_that_the_struct_def_does_not_know_are_kept(cluster: Cluster) -> None:
    cluster.put_workflow(greeting)
    cluster.start(person=struct("person", name="Ada", later=True))
    assert fields(variable(cluster, "person")) == {"name": value("Ada"), "later": value(True)}


def test_an_output_that_does_not_fit_ends_the_attempt(cluster: Cluster) -> None:
    cluster.put_workflow(greeting)
    cluster.start(person=ADA)
    cluster.do("greet", struct("person", ssn="1815"))
    assert attempts(cluster, "0-1") == ["TASK_OUTPUT_SERDE_ERROR"]
    assert "Missing required field name" in task_run(cluster, "0-1").attempts[0].error.message


# --- In workflows ---------------------------------------------------------------------------------------------------


def test_fields_are_read_by_their_names(cluster: Cluster) -> None:
    cluster.put_task_def("visit", "city:STR", "time:INT")

    def workflow(thread: WorkflowThread) -> None:
        person = thread.declare_struct("person", "person").required()
        city = person.get("home").get("city")
        thread.do_if(city.is_equal_to("London"), lambda then: then.execute("visit", city, person.get("visits")))

    cluster.put_workflow(workflow)
    cluster.start(person=ADA)
    task = cluster.poll("visit")
    assert task is not None
    assert [given.value for given in task.variables] == [value("London"), value(1)]  # `visits` has a default


def assigning(right: str, path: str = "") -> Any:
    """Lets the edge out of the ENTRYPOINT assign something to `person`, or to what the path leads to."""

    def change(compiled: PutWfSpecRequest) -> None:
        (edge,) = compiled.thread_specs["entrypoint"].nodes["0-entrypoint-ENTRYPOINT"].outgoing_edges
        mutation = edge.variable_mutations.add(lhs_name="person", operation=ASSIGN)
        text_format.Parse(f"rhs_assignment {{ {right} }} {path}", mutation)

    return change


def holding(thread: WorkflowThread) -> None:
    thread.declare_struct("person", "person")
    thread.declare_str("name", default_value="Grace")


def test_a_struct_is_built_of_values(cluster: Cluster) -> None:
    built = """struct_builder { struct_def_id { name: 'person' version: -1 } value {
        fields { key: 'name' value { simple_value { variable_name: 'name' } } }
        fields { key: 'ssn' value { simple_value { literal_value { str: '1906' } } } }
        fields { key: 'home' value { sub_structure {
            fields { key: 'city' value { simple_value { literal_value { str: 'New York' } } } } } } } } }"""
    cluster.put_workflow(holding, change=assigning(built))
    cluster.start()
    person = fields(variable(cluster, "person"))
    assert (person["name"].str, person["ssn"].str) == ("Grace", "*****")
    assert fields(person["home"]) == {"city": value("New York")}


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ("", r"Missing required field\(s\) for StructDef person.*: name"),
        ("fields { key: 'nme' value { simple_value { literal_value {} } } }", "Missing required field"),
        (
            "fields { key: 'name' value { simple_value { variable_name: 'name' } } }"
            "fields { key: 'visits' value { simple_value { variable_name: 'name' } } }",
            "Field 'visits' expects INT but got STR",
        ),
        (
            "fields { key: 'name' value { simple_value { variable_name: 'name' } } }"
            "fields { key: 'pet' value { simple_value { variable_name: 'name' } } }",
            "does not contain field 'pet'",
        ),
        ("fields { key: 'name' value {} }", "Field 'name' is missing a value"),
        ("fields { key: 'name' value { sub_structure {} } }", "Field 'name' expects STR but got a struct"),
    ],
)
def test_a_builder_that_makes_no_such_struct_is_not_registered(cluster: Cluster, fields: str, reason: str) -> None:
    built = f"struct_builder {{ struct_def_id {{ name: 'person' version: -1 }} value {{ {fields} }} }}"
    with pytest.raises(Refused, match=reason) as refused:
        cluster.put_workflow(holding, change=assigning(built))
    assert refused.value.code is Code.INVALID_ARGUMENT


def test_one_field_is_changed(cluster: Cluster) -> None:
    path = "lhs_lh_path { path { key: 'home' } path { key: 'city' } }"
    cluster.put_workflow(holding, change=assigning("variable_name: 'name'", path))
    cluster.start(person=ADA)
    person = fields(variable(cluster, "person"))
    assert (person["name"].str, fields(person["home"])["city"].str) == ("Ada", "Grace")


def test_a_field_takes_only_what_its_type_allows(cluster: Cluster) -> None:
    visits = "lhs_lh_path { path { key: 'visits' } }"
    with pytest.raises(Refused, match="Cannot assign STR to INT without explicit casting"):
        cluster.put_workflow(holding, change=assigning("variable_name: 'name'", visits))
    nothing = "lhs_lh_path { path { key: 'name' } }"
    cluster.put_workflow(holding, change=assigning("literal_value {}", nothing))
    cluster.start(person=ADA)
    assert "Field is not nullable" in last_failure(cluster, 0, 0).message
    assert fields(variable(cluster, "person"))["name"].str == "Ada"


def test_an_unknown_field_is_not_registered(cluster: Cluster) -> None:
    def workflow(thread: WorkflowThread) -> None:
        thread.declare_str("copy").assign(thread.declare_struct("person", "person").get("age"))

    with pytest.raises(Refused, match="could not find field 'age' on type Struct<person,v0>"):
        cluster.put_workflow(workflow)


def test_structs_are_compared_by_their_fields(cluster: Cluster) -> None:
    def workflow(thread: WorkflowThread) -> None:
        one, other = thread.declare_struct("one", "person"), thread.declare_struct("other", "person")
        thread.declare_bool("same").assign(one.is_equal_to(other))

    cluster.put_workflow(workflow)
    cluster.start("a", one=ADA, other=ADA)
    cluster.start("b", one=ADA, other=struct("person", name="Grace"))
    assert [variable(cluster, "same", id=id) for id in ("a", "b")] == [value(True), value(False)]


def test_a_struct_whose_struct_def_is_gone_can_no_longer_be_used(cluster: Cluster) -> None:
    cluster.put_workflow(greeting)
    cluster.start(person=ADA)
    cluster.call("DeleteStructDef", DeleteStructDefRequest(id=StructDefId(name="person")))
    with pytest.raises(Refused, match="StructDef person with version 0 does not exist") as refused:
        cluster.start("other", person=ADA)
    assert refused.value.code is Code.INVALID_ARGUMENT
    cluster.do("greet", ADA)
    assert status_of(cluster) == "ERROR"
    assert fields(variable(cluster, "person"))["name"].str == "Ada"
