"""The OpenAPI document: its names, what each caller sees in it, and the types of jobs."""

import asyncio
import json
import re
from dataclasses import dataclass, make_dataclass
from datetime import timedelta
from itertools import product

import pytest

from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.metadata_requests_pb2 import DeleteWfSpecRequest
from konik.api.pb.schemas_pb2 import ListSchemasRequest, SchemaList
from konik.api.pb.security_pb2 import PutPrincipalRequest
from konik.api.programs import http_routes, json_schema
from konik.api.programs.durations import duration_text
from konik.sdk import Event, task, workflow
from konik.sdk.client.standalone import register
from konik.sdk.registration import job_types, standalone
from konik.server.auth.callers import Caller
from konik.server.http import openapi as endpoint
from konik.statemachine import limits
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.unit.sdk.cli.terminal import konik
from tests.workflows.schemas import store
from tests.workflows.schemas.documents import classes, document_of, operations, reference, taking


def deployed(*workflows, tasks=()):
    client = (cluster := Cluster(*workflows, retries=False)).sync_client()
    for each in tasks:
        client.wait_for(register(client.client, each))
    return cluster


@pytest.fixture(scope="module")
def cluster():
    return deployed(*store.WORKFLOWS, tasks=[store.price])


def test_a_file_gives_the_document_of_the_cluster(cluster):
    assert json.loads(konik("schema", "--openapi", store.__name__).stdout) == document_of(cluster)


def test_every_route_is_described(cluster):
    paths = document_of(cluster)["paths"]
    for route in (x for x in vars(http_routes).values() if isinstance(x, http_routes.JsonRoute) and "/v1/" in x.path):
        if route.path.startswith("/v1/tasks/") or "/files" in route.path:
            continue  # json_routes/test_other_languages.py has a declared task, and test_cases.py has files.
        named = (route.path.replace("{name}", each) for each in ("cart", "price", "paid", "add-line", "refund"))
        assert any(route.method.lower() in paths.get(each, ()) for each in named), route.path


def test_workflows_jobs_and_requests_share_a_class(cluster):
    found = classes(document_of(cluster))
    assert " ".join(found) == (
        "AddLineRequestReply Card CartInputs CartRun Delivery EmptyFailure Line Order PlaceOrderInputs PlaceOrderRun "
        "PriceJobInputs PriceJobRun RefundFormAnswer SaveCardInputs SaveCardRun Size Status"
    )
    assert found["PriceJobRun"]["properties"]["result"] == reference("Line")
    assert found["Line"]["properties"]["currency"] == {"type": "string"}
    assert found["Line"]["required"] == ["unit_price", "size"]


def test_no_format_makes_a_generator_round_a_number(cluster):
    found = classes(document_of(cluster))
    assert found["Line"]["properties"]["unit_price"]["format"] == "decimal-string"
    assert found["Order"]["properties"]["fees"]["additionalProperties"]["format"] == "double"


def test_a_duration_fits_its_schema_with_any_units(cluster):
    schema = classes(document_of(cluster))["Delivery"]["properties"]["window"]
    assert "format" not in schema
    for seconds, all_units in product((0, 0.5, -1, 3_601, 400 * 86_400), (False, True)):
        assert re.search(schema["pattern"], duration_text(timedelta(seconds=seconds), all_units))


def test_namesakes_and_the_classes_around_them_get_the_names_of_their_workflows():
    boxes = [make_dataclass("Box", [("item", make_dataclass("Item", [("id", each)]))]) for each in (int, str)]
    found = classes(document_of(Cluster(taking("buy", boxes[0]), taking("sell", boxes[1]), retries=False)))
    assert " ".join(found) == "BuyBox BuyInputs BuyItem BuyRun SellBox SellInputs SellItem SellRun"
    assert found["SellBox"]["properties"]["item"] == reference("SellItem")
    assert found["SellItem"]["properties"]["id"] == {"type": "string"}


def test_names_that_a_generator_would_confuse_differ():
    document = document_of(
        Cluster(taking("a-b", make_dataclass("ABRun", [("id", int)])), taking("ab", int), retries=False)
    )
    assert " ".join(classes(document)) == "ABABRun ABInputs ABRun Ab2Inputs Ab2Run"
    assert operations(document).keys() >= {"startAB", "startAb2"}


def test_an_event_has_each_type_that_a_workflow_gives_it():
    def waiting(name, kind):
        event = Event("changed", kind)

        @workflow(name=name)
        def waits() -> kind:
            return event.wait("key")

        return waits

    old, new = (make_dataclass(name, [("id", int)]) for name in ("Old", "New"))
    sent = operations(document_of(Cluster(waiting("a", old), waiting("b", new), waiting("c", new), retries=False)))[
        "sendChangedEvent"
    ]
    assert sent["requestBody"]["content"]["application/json"]["schema"] == {"anyOf": [*map(reference, ("New", "Old"))]}


def test_a_built_workflow_has_the_fields_of_its_struct_defs():
    (cluster := Cluster(store.save_card, retries=False)).sync_client().register(store.BUILT)
    card = classes(document_of(cluster, "built"))["Card"]
    assert card["required"] == ["holder", "pin"]
    assert card["properties"]["label"] == {"anyOf": [{"type": "string"}, {"type": "null"}]}


@pytest.mark.parametrize(
    ("acls", "expected", "named"),
    [
        ("TASK RUN price", "", ""),
        ("WORKFLOW RUN cart", "abortRun startCart", "CartInputs"),
        ("WORKFLOW READ save-card", "getRun getSaveCardRun listRuns", "Card SaveCardRun"),
        ("WORKFLOW RUN task:price", "", ""),
        ("WORKFLOW RUN task:price, TASK RUN price", "abortRun startPriceJob", "Line PriceJobInputs Size"),
        ("EXTERNAL_EVENT RUN paid", "sendPaidEvent sendPaidEventByKey", ""),
        ("USER_TASK ANSWER refund", "answerRefundForm getRefundForm listForms", "RefundFormAnswer"),
        ("USER_TASK READ refund", "getRefundForm listForms", ""),
    ],
)
def test_a_caller_sees_only_what_it_may_use(cluster, acls, expected, named):
    request = PutPrincipalRequest(id="caller", overwrite=True)
    for resource, action, name in map(str.split, acls.split(",")):
        request.global_acls.acls.add(resources=[f"ACL_{resource}"], allowed_actions=[action], name=name)
    cluster.engine.call("PutPrincipal", request)
    with cluster.called_by("caller"):
        document = document_of(cluster)
    assert (sorted(operations(document)), list(classes(document))) == (expected.split(), named.split())
    assert ('"wait"' in json.dumps(document)) == ("WORKFLOW READ" in acls)


def test_a_prefix_selects_workflows_and_jobs_within_the_limit(cluster, monkeypatch):
    monkeypatch.setattr(limits, "DESCRIBED_NAMES_MAX", 2)
    with pytest.raises(Refused, match="Select fewer with `prefix`"):
        document_of(cluster)
    assert [x for x in operations(document_of(cluster, "p")) if "start" in x] == ["startPriceJob", "startPlaceOrder"]
    assert not operations(document_of(cluster, "t"))


class Node:
    def __init__(self, cluster):
        self.cluster = cluster

    async def query(self, call, request, deadline_s):
        return self.cluster.engine.machine.query(call.method, call.tenant, call.principal, request)

    def document(self, principal="anonymous", prefix=""):
        return asyncio.run(endpoint.document(self, Caller("default", principal, None, False, False), prefix))


def test_a_node_joins_the_pages_up_to_a_limit(cluster, monkeypatch):
    whole = document_of(cluster)
    monkeypatch.setattr(limits, "SCHEMA_PAGE_BYTES_MAX", 1)
    assert json.loads(Node(cluster).document().content) == whole
    monkeypatch.setattr(endpoint, "SCHEMA_BYTES_MAX", 1000)
    assert "too large" in Node(cluster).document().message


def test_a_cached_document_follows_deploys_and_permissions():
    node = Node(Cluster(taking("first", int)))
    before = node.document()
    assert node.document() is before
    node.cluster.deploy(taking("second", int))
    assert b"startSecond" in node.document().content
    for name, hidden in (("first", b"startSecond"), ("second", b"startFirst")):
        acl = {"resources": ["ACL_WORKFLOW"], "allowed_actions": ["RUN"], "name": name}
        principal = PutPrincipalRequest(id="ada", per_tenant_acls={"default": {"acls": [acl]}}, overwrite=True)
        node.cluster.engine.call("PutPrincipal", principal)
        content = node.document("ada").content
        assert f"start{name.title()}".encode() in content and hidden not in content


def test_the_cache_drops_the_least_recently_used_document(monkeypatch):
    node = Node(Cluster(*(taking(name, int) for name in "abc")))
    first, second = node.document(prefix="a"), node.document(prefix="b")
    monkeypatch.setattr(endpoint, "CACHED_BYTES_MAX", len(first.content) + len(second.content))
    assert node.document(prefix="a") is first
    node.document(prefix="c")
    assert node.document(prefix="a") is first
    assert node.document(prefix="b") is not second


def test_a_deletion_between_two_pages_hides_no_workflow(monkeypatch):
    monkeypatch.setattr(limits, "SCHEMA_PAGE_BYTES_MAX", 1)
    engine = Cluster(taking("first", int), taking("second", int)).engine
    bookmark = engine.get("ListSchemas", ListSchemasRequest(), SchemaList).bookmark
    engine.call("DeleteWfSpec", DeleteWfSpecRequest(id=WfSpecId(name="first")))
    with pytest.raises(Refused, match="List them again"):
        engine.get("ListSchemas", ListSchemasRequest(bookmark=bookmark), SchemaList)


def test_a_workflow_that_is_too_large_to_describe_leaves_the_others_typed(cluster, monkeypatch):
    monkeypatch.setattr(json_schema, "CHARACTERS_MAX", 1500)
    found = classes(document_of(cluster))
    assert found["PlaceOrderInputs"] == {"description": "Its type is too large to describe."}
    assert found["SaveCardInputs"]["properties"] == {"card": reference("Card")}


def test_a_job_keeps_the_defaults_of_its_fields_to_itself():
    @dataclass
    class Login:
        password: str = "from the environment"

    @task
    def connect(login: Login) -> None:
        return None

    assert "password" in (types := job_types.types_of(connect)) and "environment" not in types


@pytest.mark.parametrize(
    "types", ["", "[", "[]", '{"variables": {"line": ["record", "X"]}}', '{"variables": {}, "result": 1}']
)
def test_a_job_without_readable_types_has_those_of_its_task_def(monkeypatch, types):
    monkeypatch.setattr(standalone, "types_of", lambda task: types)
    inputs = classes(document_of(deployed(tasks=[store.price])))["PriceJobInputs"]
    assert inputs["properties"]["line"] == {"type": "object", "additionalProperties": {}}
