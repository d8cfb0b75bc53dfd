"""Runs are found by their inputs: from an index, never by a masked value, and never incompletely without an error."""

import random
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from enum import Enum, IntEnum
from typing import Annotated, Any, Literal, TypedDict
from uuid import UUID

import pydantic
import pytest
from grpc import StatusCode

from konik.api.pb.enums_pb2 import COMPLETED, ERROR, EXCEPTION, RUNNING
from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest, RunWfRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk import Event, Failure, RequestError, Var, WorkflowError, sleep, struct, task, to_value, workflow
from konik.sdk.resources.searches import search_request
from konik.statemachine.storage import keys
from konik.testing import Cluster
from tests.engine import invariants
from tests.workflows.migrated_runs import Upgrade, paid

pytestmark = pytest.mark.slow

Secret = Annotated[str, Var(masked=True)]
TOKEN = UUID("9f1c2d3e-0000-4000-8000-00000000abcd")
HOUR = timedelta(hours=1)

outcome = Event("outcome", str)


class Declined(Failure): ...


class Tier(Enum):
    GOLD = "gold"


class Rank(IntEnum):
    FIRST = 1


@dataclass
class Address:
    city: str
    zip: int = 0


@dataclass
class Order:
    id: str
    customer: str
    price: float = 1.0
    address: Address | None = None
    region: str = "eu"


@task
def crash() -> None:
    raise LookupError


@workflow
def buy(order: Order) -> str:
    customer, order.customer = order.customer, "somebody else"
    match outcome.wait(order.id):
        case "declined":
            raise Declined
        case "crashed":
            crash()
    return customer


def ids(runs):
    return [run.id.id for run in runs]


def paths(flow):
    return [field.path for field in flow.compile().input_index.fields]


def indexed_bytes(cluster):
    return b"".join(key for key in cluster.engine.view.pairs if key.startswith(b"idefault\0\x20"))


def finished(cluster, order, result):
    run = cluster.start(buy, order)
    if result:
        cluster.send(outcome, order.id, result)
    return run


def test_the_failed_runs_of_a_customer_are_found_latest_first_although_the_workflow_changes_its_input():
    cluster = Cluster(buy, retries=False)
    ends = [("Ada", "declined"), ("Bob", "declined"), ("Ada", "paid"), ("Ada", "crashed"), ("Ada", None)]
    runs = []
    for number, (customer, result) in enumerate(ends):
        runs.append(finished(cluster, Order(f"o-{number}", customer), result))
        cluster.skip(HOUR)
    ada = {"order.customer": "Ada"}
    assert ids(cluster.runs(buy, status="failed", where=ada)) == ids([runs[3], runs[0]])
    assert [run.result for run in cluster.runs(buy, status="completed", where=ada)] == ["Ada"]
    assert ids(cluster.runs(buy, where=ada | {"order.id": "o-4"})) == ids([runs[4]])
    assert ids(cluster.runs(buy, status="failed")) == ids([runs[3], runs[1], runs[0]])
    assert cluster.runs(buy, where={"order.customer": "ada"}) == []
    second = runs[1].read().start_time.ToDatetime(UTC)
    assert ids(cluster.runs(buy, where=ada, since=second, until=second + 2 * HOUR)) == ids([runs[3], runs[2]])


def test_fields_that_identify_a_run_are_indexed_by_default():
    @workflow
    def many(
        order: Order, user_id: int, count: int, tier: Tier, token: UUID, tags: list[str], mode: Literal["a", "b"]
    ) -> None: ...

    assert paths(many) == [
        *("user_id", "tier", "token", "mode"),
        *("order.id", "order.customer", "order.region", "order.address.city"),
    ]


def test_a_workflow_without_such_inputs_stores_nothing_for_searches():
    @workflow
    def numbers(items: list[int], item: int) -> None: ...

    @workflow(searchable=[])
    def opted_out(name: str) -> None: ...

    cluster = Cluster(numbers, opted_out)
    cluster.start(numbers, [1], 2)
    cluster.start(opted_out, "Ada")
    assert indexed_bytes(cluster) == b""


def test_the_default_is_bounded_for_a_class_that_contains_itself():
    @workflow
    def chain(link: Link) -> None: ...

    assert len(paths(chain)) == 7 and len(chain.compile().input_index.unindexed) < 200


@dataclass
class Link:
    name: str
    left: "Link | None"
    right: "Link | None"


class Model(pydantic.BaseModel):
    customer_name: str = pydantic.Field(alias="customerName")
    rank: Rank


class Payload(TypedDict):
    source: str


@struct
@dataclass
class Payer:
    payer_name: str


@struct
@dataclass
class Payment:
    payer_name: str
    card: Secret


@pytest.mark.parametrize(
    ("kind", "value", "path", "equal", "other"),
    [
        (int, 17, "", [17, "17", " 17", 17.0], 18),
        (str, "17", "", [17, "17"], "017"),
        (str, "é" * 500 + "a", "", ["é" * 500 + "a"], "é" * 500 + "b"),
        (str, "a\0b", "", ["a\0b"], "a"),
        (float, 40.0, "", [40, "40.00", 40.0], 40.5),
        (bool, True, "", [True, "TRUE"], False),
        (UUID, TOKEN, "", [TOKEN, str(TOKEN).upper(), TOKEN.hex], UUID(int=1)),
        (date, date(2026, 1, 2), "", [date(2026, 1, 2), "2026-01-02"], date(2026, 1, 3)),
        (Tier, Tier.GOLD, "", [Tier.GOLD, "gold", "GOLD"], "Gold"),
        (Address, Address("Rome", 10**30), ".zip", [10**30, str(10**30)], 10**30 + 1),
        (Order, Order("o", "Ada", address=Address("Rome")), ".address.city", ["Rome"], "Oslo"),
        (Model, Model(customerName="Ada", rank=Rank.FIRST), ".customer_name", ["Ada"], "Bob"),
        (Model, Model(customerName="Ada", rank=Rank.FIRST), ".rank", [Rank.FIRST, 1], 2),
        (Payload, {"source": "web"}, ".source", ["web"], "app"),
        (dict[str, Any], {"user": {"id": 7}}, ".user.id", [7, "7"], 8),
        (Payer, Payer("Ada"), ".payer_name", ["Ada"], "Bob"),
    ],
    ids=lambda given: getattr(given, "__name__", ""),
)
def test_a_declared_input_is_found_by_every_spelling_of_its_value(kind, value, path, equal, other):
    @workflow(searchable=[f"given{path}"])
    def echo(given: kind) -> None: ...

    cluster = Cluster(echo)
    run = cluster.start(echo, value)
    assert [ids(cluster.runs(echo, where={f"given{path}": each})) for each in equal] == [ids([run])] * len(equal)
    assert cluster.runs(echo, where={f"given{path}": other}) == []


def test_a_parameter_or_field_that_was_left_out_is_found_by_its_default():
    @workflow
    def greet(order: Order, language: str = "en") -> None: ...

    cluster = Cluster(greet)
    order = VariableValue(json_obj='{"id": "o", "customer": "Ada"}')
    run = cluster.engine.call("RunWf", RunWfRequest(wf_spec_name="greet", variables={"order": order}), WfRun)
    assert ids(cluster.runs(greet, where={"order.region": "eu", "language": "en"})) == [run.id.id]


@dataclass
class Login:
    user: str
    password: Secret


@workflow
def plain_child(text: str) -> None:
    pass


@workflow
def secretive(login: Login, pin: Secret, payment: Payment, name: str) -> None:
    plain_child(pin)
    plain_child(name)


def test_masked_values_are_never_indexed_and_a_child_that_is_given_one_is_not_either():
    cluster = Cluster(secretive)
    cluster.start(secretive, Login("ada", "hidden-2"), "hidden-3", Payment("Ada", "hidden-4"), "Bob")
    assert paths(secretive) == ["name", "login.user", "payment.payer_name"]
    assert b"hidden" not in indexed_bytes(cluster)
    assert len(cluster.runs(plain_child, where={"text": "Bob"})) == 1
    with pytest.raises(RequestError, match="masked"):
        cluster.runs(secretive, where={"login.password": "hidden-2"})
    invariants.check_indexes(cluster.engine.view)


def test_the_cluster_protects_masked_values_whatever_the_wf_spec_lists():
    cluster = Cluster(secretive)
    request = type(secretive.compile())()
    request.CopyFrom(secretive.compile())
    request.name = "careless"
    variables = request.thread_specs["entrypoint"].variable_defs
    next(each for each in variables if each.var_def.name == "payment").var_def.type_def.masked = False
    request.input_index.fields.add(path="payment.card", keys=["card"])
    cluster.engine.call("PutWfSpec", request)
    start = secretive.request(Login("a", "b"), "c", Payment("Ada", "hidden"), "Bob")
    start.wf_spec_name = "careless"
    cluster.engine.call("RunWf", start)
    assert b"Ada" in indexed_bytes(cluster) and b"hidden" not in indexed_bytes(cluster)
    request.input_index.fields.add(path="pin")
    assert "pin is masked" in cluster.engine.refusal("PutWfSpec", request).message


@pytest.mark.parametrize(
    ("field", "message"),
    [
        ({"path": "nothing"}, "has no variable nothing"),
        ({"path": "order.id", "keys": ["id"]}, "lists order.id twice"),
        ({"path": "order.price"}, "one key for each field"),
        ({"path": "order." + "x" * 500, "keys": ["x"]}, "longer than 500 bytes"),
    ],
)
def test_a_malformed_index_is_refused(field, message):
    request = type(buy.compile())()
    request.CopyFrom(buy.compile())
    request.input_index.fields.add(**field)
    assert message in Cluster(buy, retries=False).engine.refusal("PutWfSpec", request).message


@pytest.mark.parametrize(
    ("searchable", "message"),
    [
        ("order.id", "a list of paths"),
        (["oder.id"], "has no parameter 'oder'. It has order, login"),
        (["order.custmer"], "order has no field 'custmer'. It has id, customer"),
        (["order"], "it is a Order. Name a string"),
        (["total"], "it is a Decimal"),
        (["at"], "it is a datetime"),
        (["login.password"], "it is masked"),
        (["payment.card"], "it is masked"),
        ([f"extra.k{number}" for number in range(17)], "lists 17 searchable inputs"),
    ],
)
def test_a_path_that_cannot_be_indexed_is_refused_when_the_workflow_is_compiled(searchable, message):
    def flow(order: Order, login: Login, payment: Payment, total: Decimal, at: datetime, extra: dict[str, str]): ...

    with pytest.raises(WorkflowError, match=message):
        workflow(searchable=searchable)(flow).compile()


@pytest.mark.parametrize(
    ("where", "message"),
    [
        ({"order.custmer": "Ada"}, "no input has that path.*searchable inputs are order.id, order.customer"),
        ({"order": "Ada"}, "no input has that path and a single value"),
        ({"order.price": 1}, r"not indexed. List it in @workflow\(searchable=\[...\]\) and deploy"),
        ({"order.customer": None}, "needs a string or a number"),
        ({"order.customer": ["Ada"]}, "needs a string or a number"),
    ],
)
def test_a_filter_that_cannot_be_applied_says_why(where, message):
    with pytest.raises(RequestError, match=message) as refused:
        Cluster(buy, retries=False).runs(buy, where=where)
    assert refused.value.code is StatusCode.INVALID_ARGUMENT


def test_an_unknown_status_is_refused():
    with pytest.raises(ValueError, match="'stuck' is not a status; write one of running"):
        Cluster(buy, retries=False).runs(buy, status="stuck")


def test_a_search_that_would_miss_runs_of_an_earlier_version_is_refused_and_names_a_time_that_works():
    @workflow(name="priced")
    def before(order: Order) -> None: ...

    @workflow(name="priced", searchable=["order.price", "order.customer"])
    def after(order: Order) -> None: ...

    cluster = Cluster(before)
    old = cluster.start(before, Order("o-1", "Ada", 5))
    cluster.skip(HOUR)
    cluster.engine.call("PutWfSpec", after.compile())
    new = cluster.start(after, Order("o-2", "Ada", 5))
    assert ids(cluster.runs(after, where={"order.customer": "Ada"})) == ids([new, old])
    with pytest.raises(RequestError, match="version 0.0 of priced did not index order.price") as refused:
        cluster.runs(after, where={"order.price": 5})
    assert refused.value.code is StatusCode.FAILED_PRECONDITION
    since = datetime.fromisoformat(refused.value.message.partition("since ")[2].partition(",")[0])
    assert ids(cluster.runs(after, where={"order.price": 5}, since=since)) == ids([new])
    assert cluster.runs(after, where={"order.price": 5}, status="failed") == []


def test_runs_of_a_version_that_lacked_the_field_do_not_prevent_a_search():
    @workflow(name="grown")
    def before(name: str) -> None: ...

    @workflow(name="grown")
    def after(name: str, region: str = "eu") -> None: ...

    cluster = Cluster(before)
    cluster.start(before, "Ada")
    cluster.engine.call("PutWfSpec", after.compile())
    new = cluster.start(after, "Bob")
    assert ids(cluster.runs(after, where={"region": "eu"})) == ids([new])


def test_a_migration_indexes_new_fields_and_drops_those_that_it_masks():
    def old(name: str, note: str = "") -> None:
        paid.wait("key")

    def new(name: str, note: Secret = "", region: str = "eu") -> None:
        paid.wait("key")

    upgrade = Upgrade(old, new, "Ada", "hidden")
    assert b"hidden" in indexed_bytes(upgrade.cluster)
    upgrade.migrate("paid")
    assert b"hidden" not in indexed_bytes(upgrade.cluster)
    assert ids(upgrade.cluster.runs(upgrade.new, where={"name": "Ada", "region": "eu"})) == ids([upgrade.run])
    invariants.check_indexes(upgrade.cluster.engine.view)


def test_steps_do_not_touch_the_entries_and_deleting_the_run_removes_them():
    @workflow
    def napping(name: str) -> None:
        sleep(HOUR)

    cluster = Cluster(napping)
    run = cluster.start(napping, "Ada")
    entries = indexed_bytes(cluster)
    cluster.skip(HOUR)
    assert entries and indexed_bytes(cluster) == entries
    cluster.engine.call("DeleteWfRun", DeleteWfRunRequest(id=run.id))
    assert indexed_bytes(cluster) == b""


@pytest.fixture(scope="module")
def crowd():
    """A cluster with 120 runs, and each run's id, customer, region and status, oldest first."""
    chance, cluster, rows = random.Random(1), Cluster(buy, retries=False), []
    for number in range(120):
        order = Order(f"o-{number}", "Eve" if number == 60 else chance.choice("AB"), region=chance.choice("xyz"))
        run = finished(cluster, order, chance.choice(("paid", "declined", "crashed", None)))
        rows.append((run.id.id, order.customer, order.region, run.read().status))
        cluster.skip(timedelta(milliseconds=chance.choice((1, 1000))))
    return cluster, rows


@pytest.mark.parametrize("last_first", [False, True])
@pytest.mark.parametrize("limit", [1, 7, 1000])
def test_pages_of_any_size_and_order_have_exactly_the_matching_runs(crowd, last_first, limit):
    cluster, rows = crowd
    for customer, region, statuses in [
        ("A", None, []),
        ("B", "x", [ERROR, EXCEPTION]),
        (None, None, [RUNNING, COMPLETED]),
    ]:
        where = {path: value for path, value in (("order.customer", customer), ("order.region", region)) if value}
        request, found = search_request("buy", where=where), []
        request.statuses.extend(statuses)
        request.limit, page = limit, WfRunIdList(bookmark=b"")
        while page.HasField("bookmark"):
            request.bookmark = page.bookmark
            page = cluster.engine.get("SearchWfRun", request, WfRunIdList, last_first=last_first)
            found += [id.id for id in page.results]
        wanted = [
            row[0]
            for row in rows
            if customer in (None, row[1]) and region in (None, row[2]) and row[3] in (statuses or row)
        ]
        assert wanted and found == (wanted[::-1] if last_first else wanted)


def test_the_cost_of_a_search_follows_its_rarest_filter(crowd, monkeypatch):
    cluster, rows = crowd
    view, seeks = cluster.engine.view, []
    first = view.first
    monkeypatch.setattr(view, "first", lambda start, stop: seeks.append(start) or first(start, stop))
    request = SearchWfRunRequest(wf_spec_name="buy", statuses=[RUNNING, COMPLETED, ERROR, EXCEPTION])
    request.input_filters.add(path="order.region", value=to_value(rows[60][2]))
    request.input_filters.add(path="order.customer", value=to_value("Eve"))
    assert [id.id for id in cluster.engine.get("SearchWfRun", request, WfRunIdList).results] == [rows[60][0]]
    assert 0 < sum(each.startswith(keys.INDEX) for each in seeks) < 15
