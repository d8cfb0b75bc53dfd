"""StructDefs: versions, how far one may differ from the one before, and what refers to them."""

import pytest
from google.protobuf import text_format
from littlehorse.workflow import WorkflowThread

from konik.api.pb.event_requests_pb2 import PutExternalEventDefRequest, PutWorkflowEventDefRequest
from konik.api.pb.ids_pb2 import StructDefId, TaskDefId
from konik.api.pb.metadata_requests_pb2 import (
    FULLY_COMPATIBLE_SCHEMA_UPDATES,
    NO_SCHEMA_UPDATES,
    DeleteStructDefRequest,
    GetLatestWfSpecRequest,
    PutTaskDefRequest,
    StructDefCompatibilityType,
    ValidateStructDefEvolutionRequest,
    ValidateStructDefEvolutionResponse,
)
from konik.api.pb.queries_pb2 import SearchStructDefRequest, StructDefIdList
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine.limits import VALUE_DEPTH_MAX
from konik.statemachine.rejection import Code
from konik.testing.engine import Refused
from tests.engine.workshop import Cluster
from tests.unit.statemachine.known_struct_defs import field

CAR = field("model") + field("year", "INT") + field("isSold", "BOOL")


def get(cluster: Cluster, name: str, version: int = -1) -> StructDef:
    found: StructDef = cluster.get("GetStructDef", StructDefId(name=name, version=version), StructDef)
    return found


# --- Versions -------------------------------------------------------------------------------------------------------


def test_what_is_put_again_unchanged_is_the_same_version(cluster: Cluster) -> None:
    first = cluster.put_struct_def("car", CAR)
    cluster.wait(1)
    assert cluster.put_struct_def("car", CAR) == first == get(cluster, "car", 0)


def test_a_new_description_is_a_new_version_and_the_old_one_keeps_its_own(cluster: Cluster) -> None:
    cluster.put_struct_def("car", CAR, description="It drives")
    assert cluster.put_struct_def("car", CAR, description="It flies").id.version == 1
    assert [get(cluster, "car", version).description for version in (0, 1, -1)] == ["It drives", *["It flies"] * 2]


def test_a_deleted_version_is_gone_and_so_is_the_latest_one_with_it(cluster: Cluster) -> None:
    cluster.put_struct_def("car", CAR)
    cluster.put_struct_def("car", CAR, description="new")
    cluster.call("DeleteStructDef", DeleteStructDefRequest(id=StructDefId(name="car", version=1)))
    assert get(cluster, "car").id.version == 0
    for version in (1, -1):
        request = DeleteStructDefRequest(id=StructDefId(name="car", version=version))
        assert cluster.refusal("DeleteStructDef", request).code is Code.NOT_FOUND
    assert cluster.put_struct_def("car", CAR, description="newer").id.version == 1


def test_versions_are_found_by_name_and_by_its_beginning(cluster: Cluster) -> None:
    for name in ("cart", "car", "bus"):
        cluster.put_struct_def(name, CAR)
    cluster.put_struct_def("car", CAR, description="new")

    def found(**criteria: str) -> list[tuple[str, int]]:
        ids = cluster.get("SearchStructDef", SearchStructDefRequest(**criteria), StructDefIdList).results
        return [(id.name, id.version) for id in ids]

    assert found(prefix="car") == [("car", 0), ("car", 1), ("cart", 0)]
    assert found(name="car") == [("car", 0), ("car", 1)]
    assert len(found()) == 4


# --- Schemas --------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("schema", "reason"),
    [
        (field("8D"), "first character must be a letter"),
        (field(""), "first character must be a letter"),
        (field("Name"), "first letter must be lowercase"),
        (field("first_name"), "cannot include underscores"),
        (field("naïve"), "cannot include special characters"),
        (field("it", "JSON_OBJ"), "StructDef field 'it' invalid: Forbidden JSON type: JSON_OBJ"),
        (field("it", "inline_array_def { array_type { primitive_type: JSON_ARR } }"), "Forbidden JSON type: JSON_ARR"),
        ("fields { key: 'it' value {} }", "Forbidden JSON type: JSON_OBJ"),
        (field("it", "inline_struct_def {}"), "register a StructDef and name it"),
        (field("it", "inline_map_def { key_type { primitive_type: BYTES } }"), "invalid Map key type: BYTES"),
        (field("it", "struct_def_id { name: 'it' version: -1 }"), "Refers to non-existent StructDef it"),
        (field("it", "struct_def_id { name: 'car' version: 3 }"), "non-existent StructDef car with version 3"),
        (field("it", "INT", "default_value {}"), "Non-nullable field cannot have a null default value"),
        (field("it", "INT", "default_value { str: '1' }"), "StructFieldDef validation failed: Value of type STR"),
    ],
)
def test_a_schema_that_no_value_could_have_is_refused(cluster: Cluster, schema: str, reason: str) -> None:
    cluster.put_struct_def("car", CAR)
    with pytest.raises(Refused) as refused:
        cluster.put_struct_def("it", schema)
    assert refused.value.code is Code.INVALID_ARGUMENT
    assert refused.value.message.startswith("StructDef validation failed: ")
    assert reason in refused.value.message


def test_a_default_is_stored_as_a_value_of_its_field(cluster: Cluster) -> None:
    stored = cluster.put_struct_def("car", field("price", "DOUBLE", "default_value { int: 3 }"))
    assert stored.struct_def.fields["price"].default_value.double == 3.0


def nested(cluster: Cluster, deep: int) -> None:
    """StructDefs `s1` to `s<deep>`, each with the one before it in a field."""
    cluster.put_struct_def("s1", field("it", "INT"))
    for depth in range(2, deep + 1):
        cluster.put_struct_def(f"s{depth}", field("it", f"struct_def_id {{ name: 's{depth - 1}' }}"))


def test_structs_are_nested_only_so_deep_that_they_can_be_read_again(cluster: Cluster) -> None:
    nested(cluster, VALUE_DEPTH_MAX)
    cluster.put_workflow(lambda thread: thread.declare_struct("it", f"s{VALUE_DEPTH_MAX}"))
    with pytest.raises(Refused, match=f"nests structs, arrays and maps more than {VALUE_DEPTH_MAX} deep"):
        field_type = f"inline_array_def {{ array_type {{ struct_def_id {{ name: 's{VALUE_DEPTH_MAX}' }} }} }}"
        cluster.put_struct_def("deeper", field("it", field_type))


def test_a_struct_def_that_has_come_to_hold_itself_is_no_type(cluster: Cluster) -> None:
    nested(cluster, 2)
    cluster.call("DeleteStructDef", DeleteStructDefRequest(id=StructDefId(name="s1")))
    cluster.put_struct_def("s1", field("it", "struct_def_id { name: 's2' }"))
    with pytest.raises(Refused, match="deep"):
        cluster.put_workflow(lambda thread: thread.declare_struct("it", "s2"))


# --- Evolution ------------------------------------------------------------------------------------------------------

OPTIONAL = field("colour", "STR", "is_nullable: true")
DESCRIBED = field("colour", "STR", "is_nullable: true description: 'of the paint'")
DEFAULT = field("doors", "INT", "default_value { int: 4 }")
NOTHING, COMPATIBLE = NO_SCHEMA_UPDATES, FULLY_COMPATIBLE_SCHEMA_UPDATES


@pytest.mark.parametrize(
    ("old", "new", "allowed_by"),
    [
        pytest.param(CAR, CAR, {NOTHING, COMPATIBLE}, id="the-same"),
        pytest.param(CAR, CAR + DEFAULT, {COMPATIBLE}, id="new-optional-field"),
        pytest.param(CAR, CAR + field("seats", "INT"), set(), id="new-required-field"),
        pytest.param(CAR, field("model"), {NOTHING}, id="fewer-required-fields"),
        pytest.param(CAR + DEFAULT, CAR, {NOTHING, COMPATIBLE}, id="fewer-optional-fields"),
        pytest.param(CAR, CAR.replace("INT", "STR"), set(), id="another-type"),
        pytest.param(CAR + OPTIONAL, CAR + field("colour"), set(), id="optional-becomes-required"),
        pytest.param(CAR + field("colour"), CAR + OPTIONAL, set(), id="required-becomes-optional"),
        pytest.param(CAR + DEFAULT, CAR + DEFAULT.replace("4", "5"), {COMPATIBLE}, id="another-default"),
        pytest.param(CAR + OPTIONAL, CAR + DESCRIBED, {NOTHING, COMPATIBLE}, id="another-description"),
    ],
)
@pytest.mark.parametrize("mode", [NOTHING, COMPATIBLE])
def test_what_the_next_version_may_change(
    cluster: Cluster, old: str, new: str, allowed_by: set[int], mode: StructDefCompatibilityType
) -> None:
    cluster.put_struct_def("car", old)
    question = ValidateStructDefEvolutionRequest(struct_def_id=StructDefId(name="car"), compatibility_type=mode)
    text_format.Parse(new, question.struct_def)
    answer = cluster.get("ValidateStructDefEvolution", question, ValidateStructDefEvolutionResponse)
    assert answer.is_valid == (mode in allowed_by)
    if answer.is_valid:
        cluster.put_struct_def("car", new, allowed_updates=mode)
    else:
        with pytest.raises(Refused, match="Incompatible StructDef evolution"):
            cluster.put_struct_def("car", new, allowed_updates=mode)


def test_the_fields_in_the_way_are_named_as_clients_know_it(cluster: Cluster) -> None:
    cluster.put_struct_def("car", field("vin"))
    with pytest.raises(Refused) as refused:
        cluster.put_struct_def("car", CAR)
    assert refused.value.message == (
        "Incompatible StructDef evolution on field(s): [year, isSold, model] using NO_SCHEMA_UPDATES compatibility type"
    )


def test_any_schema_may_follow_none(cluster: Cluster) -> None:
    cluster.apply()  # the first entry, from which on anybody may ask
    question = ValidateStructDefEvolutionRequest(struct_def_id=StructDefId(name="none"))
    assert cluster.get("ValidateStructDefEvolution", question, ValidateStructDefEvolutionResponse).is_valid


# --- What refers to them --------------------------------------------------------------------------------------------


def driving(thread: WorkflowThread) -> None:
    thread.execute("drive", thread.declare_struct("car", "car"))


def put_drive(cluster: Cluster) -> None:
    request = PutTaskDefRequest(name="drive")
    request.input_vars.add(name="car").type_def.struct_def_id.CopyFrom(StructDefId(name="car", version=-1))
    cluster.call("PutTaskDef", request)


def test_a_definition_refers_to_the_version_that_there_was_when_it_was_put(cluster: Cluster) -> None:
    cluster.put_struct_def("car", CAR)
    cluster.put_struct_def("car", CAR, description="new")
    put_drive(cluster)
    cluster.put_workflow(driving)
    cluster.put_struct_def("car", CAR, description="newer")
    task_def = cluster.get("GetTaskDef", TaskDefId(name="drive"), TaskDef)
    assert task_def.input_vars[0].type_def.struct_def_id.version == 1
    wf_spec = cluster.get("GetLatestWfSpec", GetLatestWfSpecRequest(name="wf"), WfSpec)
    (declared,) = wf_spec.thread_specs["entrypoint"].variable_defs
    assert declared.var_def.type_def.struct_def_id.version == 1


def test_a_wf_spec_that_is_put_again_picks_up_the_new_version(cluster: Cluster) -> None:
    cluster.put_struct_def("car", CAR)
    put_drive(cluster)
    cluster.put_workflow(driving)
    cluster.put_struct_def("car", CAR, description="new")
    cluster.put_workflow(driving)
    wf_spec = cluster.get("GetLatestWfSpec", GetLatestWfSpecRequest(name="wf"), WfSpec)
    assert (wf_spec.id.major_version, wf_spec.id.revision) == (0, 1)


@pytest.mark.parametrize("request_of", [PutTaskDefRequest, PutExternalEventDefRequest, PutWorkflowEventDefRequest])
def test_a_definition_cannot_refer_to_a_struct_def_that_does_not_exist(cluster: Cluster, request_of: type) -> None:
    request = request_of(name="it")
    returned = request.return_type if request_of is PutTaskDefRequest else request.content_type
    returned.return_type.inline_array_def.array_type.struct_def_id.CopyFrom(StructDefId(name="car", version=2))
    refused = cluster.refusal(request_of.__name__.removesuffix("Request"), request)
    assert refused.code is Code.INVALID_ARGUMENT
    assert "Refers to non-existent StructDef car with version 2" in refused.message


def test_neither_can_a_variable(cluster: Cluster) -> None:
    refusal = "Var name car defined in thread entrypoint refers to non-existent StructDef: car"
    with pytest.raises(Refused, match=refusal):
        cluster.put_workflow(lambda thread: thread.declare_struct("car", "car"))
