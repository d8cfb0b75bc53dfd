"""Exports of answers and runs: their columns, their cells, their masks and their limits."""

import asyncio
import csv
import io
import json
import zipfile
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from types import SimpleNamespace

import grpc
import pytest
from openpyxl import load_workbook
from openpyxl.utils.escape import unescape

from konik.api.exports import columns, export, xlsx_file
from konik.api.pb.exports_pb2 import ExportPiece, ExportRequest
from konik.api.pb.security_pb2 import PutPrincipalRequest
from konik.sdk import Event, Failure, Masked, ask, stage, task, workflow
from konik.server.auth.callers import Listener
from konik.server.grpc import exports as node_exports
from konik.server.http.calls import CallRefused, HttpContext
from konik.testing import Cluster
from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows.json_routes.harness import Gateway


@dataclass
class Item:
    label: str
    price: Decimal


@dataclass
class Address:
    city: str
    zip: str


@dataclass
class Expense:
    amount: Decimal
    title: str = ""
    day: date = date(2027, 3, 1)
    is_paid: bool = True
    address: Address | None = None
    items: list[Item] = field(default_factory=list)
    tags: list[str] = field(default_factory=list)
    pin: Masked[int] = 0


@dataclass
class Rating:
    stars: int
    amount: float


@workflow
def expense(notes: str = "") -> None:
    ask(Expense, group="accounts", notes=notes, show=Address("Bern", "3000"))


@workflow
def rate() -> None:
    ask(Rating, group="accounts")


@dataclass
class Order:
    customer: str
    total: Decimal
    card: Masked[str]


class Refused(Failure):
    pass


paid = Event("paid", bool)


@workflow
def buy(order: Order, count: int, prices: dict[str, int]) -> Item:
    count += 1
    prices["later"] = 1
    stage("Payment")
    if not paid.wait(order.customer):
        raise Refused("no money")
    return Item("sum", Decimal("1.50") * count)


@workflow
def hide(key: Masked[Decimal]) -> Masked[Decimal]:
    return key


@task
def ship(address: Address, due: datetime) -> None: ...


@pytest.fixture
def kit(monkeypatch):
    return connect(monkeypatch, Cluster(expense, rate, buy, hide))


@pytest.fixture
def exported(tmp_path):
    """Runs a command, and returns the rows of its file by their headings. Those of XLSX have openpyxl's cells."""

    def run(suffix, *command):
        konik(*command, "--to", str(file := tmp_path / f"export.{suffix}"), "--force")
        if suffix == "csv":
            return list(csv.DictReader(io.StringIO(file.read_bytes().decode("utf-8-sig"))))
        if suffix == "jsonl":
            return [json.loads(line) for line in file.read_bytes().splitlines()]
        headings, *rows = load_workbook(file).active.rows
        return [{heading.value: cell for heading, cell in zip(headings, row, strict=True)} for row in rows]

    return run


def answer(kit, value, *inputs):
    kit.skip(timedelta(minutes=1))
    kit.answer(value, "mia", id=kit.forms(kit.start(expense if type(value) is Expense else rate, *inputs))[0].id)


def ordered(kit):
    """Starts a run that completes, one that fails, and one that waits."""
    for id, is_paid in ("a", True), ("b", False), ("c", None):
        kit.skip(timedelta(minutes=1))
        kit.start(buy.options(id=id), Order(f"Ada {id}", Decimal("19.90"), "4111-secret"), 1, {"x": 2})
        if is_paid is not None:
            kit.send(paid, f"Ada {id}", is_paid)


def test_each_field_of_each_form_has_a_column(kit, exported):
    items = [Item("Taxi", Decimal("12")), Item("Hotel", Decimal("-7.90"))]
    answer(kit, Expense(Decimal("19.90"), "own", address=Address("Chur", "007"), items=items, tags=["a"], pin=98765))
    answer(kit, Rating(4, 0.5))
    answer(kit, Expense(Decimal(5), items=items[:1]))
    last, rating, first = exported("csv", "form", "export")
    assert [name for name in first if name.startswith(("shown", "values"))] == [
        *("shown.city", "shown.zip", "values.amount", "values.title", "values.day", "values.is_paid"),
        *("values.address.city", "values.address.zip", "values.items[0].label", "values.items[0].price"),
        *("values.items[1].label", "values.items[1].price", "values.tags", "values.pin", "values.stars"),
    ]
    assert [row["values.amount"] for row in (first, rating, last)] == ["19.90", "0.5", "5"]
    assert (first["values.title"], first["title"], first["values.address.zip"]) == ("own", "", "'007")
    assert (first["values.items[1].price"], last["values.items[1].price"]) == ("-7.90", "")
    assert (first["values.tags"], first["values.pin"], first["values.day"]) == ('["a"]', "'*****", "2027-03-01")
    assert list(exported("xlsx", "form", "export")[0]) == list(first)


def test_an_export_without_rows_has_its_headings(kit, tmp_path):
    konik("form", "export", "--to", str(file := tmp_path / "none.csv"))
    assert file.read_text("utf-8-sig").split() == [",".join(columns.OF_ANSWERS)]


def test_xlsx_keeps_text_and_csv_keeps_its_apostrophes(kit, exported, tmp_path):
    texts = ["Check:\n- the receipt\n- the date", "=1+1", "{=A1}", "https://example.com", "007", " a ", "\x01_x0041_"]
    texts += ["<r><t>markup</t></r>", "<r></is><f>1+1</f><is></r>"]
    for text in texts:
        answer(kit, Expense(Decimal(5), text), texts[0])
    rows = exported("xlsx", "form", "export")[::-1]
    assert [unescape(row["values.title"].value) for row in rows] == texts
    assert {(row["values.title"].data_type, row["values.title"].hyperlink) for row in rows} == {("s", None)}
    assert rows[0]["notes"].value == texts[0]
    with zipfile.ZipFile(tmp_path / "export.xlsx") as archive:
        assert b"<f>" not in archive.read("xl/worksheets/sheet1.xml")
    first, second = exported("csv", "form", "export")[:-3:-1]
    assert (first["notes"], second["values.title"]) == ("Check:\n'- the receipt\n'- the date", "'=1+1")


def test_a_number_or_a_date_is_text_only_if_a_spreadsheet_would_change_it(kit, exported):
    kept, changed = ["19.90", "123456789012345", "1E+20"], ["1234567890123456", "0.1234567890123456", "1E+400"]
    for amount in (*kept, *changed):
        answer(kit, Expense(Decimal(amount), day=date(1899, 1, 1) if amount in changed else date(2027, 3, 1)))
    answer(kit, Rating(2**60, 0.1 + 0.2))
    *rows, rating = exported("xlsx", "form", "export")[::-1]
    assert [row["values.amount"].value for row in rows] == [*map(float, kept), *changed]
    assert [row["values.amount"].number_format for row in rows[:2]] == ["0.00", "0"]
    assert (rating["values.stars"].value, rating["values.amount"].value) == (str(2**60), 0.1 + 0.2)
    assert (rows[0]["values.day"].value.date(), rows[-1]["values.day"].value) == (date(2027, 3, 1), "1899-01-01")
    assert rows[0]["values.is_paid"].value is True
    assert rating["answered"].value.replace(tzinfo=UTC) == kit.answers().forms[0].answered
    assert [row["values.amount"] for row in exported("csv", "form", "export")[:0:-1]] == [
        *kept,
        *(f"'{amount}" for amount in changed),
    ]


@pytest.mark.parametrize(
    "module, limit, value, message",
    [
        (xlsx_file, "CELL_UNITS_MAX", 32_767, "values.title of the run"),
        (xlsx_file, "ROWS_MAX", 1, "XLSX has space for 1 rows"),
        (columns, "COLUMNS_MAX", 20, "more than 20 columns"),
    ],
)
def test_what_does_not_fit_into_xlsx_is_an_error(kit, monkeypatch, tmp_path, module, limit, value, message):
    answer(kit, Expense(Decimal(1), "😀" * 16_384))
    answer(kit, Expense(Decimal(1), "a" * 32_767))
    monkeypatch.setattr(module, limit, value)
    assert message in konik("form", "export", "--to", str(tmp_path / "a.xlsx"), code=1).stderr
    assert not list(tmp_path.iterdir())


def test_a_run_has_the_inputs_with_which_it_started_its_stage_and_its_outcome(kit, exported, monkeypatch):
    ordered(kit)
    monkeypatch.setattr(export, "PAGE_ROWS", 2)
    waiting, failed, completed = exported("csv", "list", "buy")
    assert {name: value for name, value in completed.items() if name not in ("started", "finished")} == {
        **{"id": "a", "workflow": "buy", "version": "'0.0", "status": "completed", "stage": "Payment"},
        **{"inputs.order.customer": "Ada a", "inputs.order.total": "19.90", "inputs.order.card": "'*****"},
        **{"inputs.count": "1", "inputs.prices": '{"x": 2}', "result.label": "sum", "result.price": "3.00"},
        **{"error.name": "", "error.message": "", "error.content": ""},
    }
    assert (failed["status"], failed["error.name"]) == ("failed", "refused") and "no money" in failed["error.message"]
    assert (waiting["status"], waiting["finished"]) == ("running", "")


def test_an_export_of_runs_takes_the_filters_of_the_list(kit, exported):
    ordered(kit)
    for options, ids in (
        (["--status=failed"], "b"),
        (["buy", "--where=order.customer=Ada c"], "c"),
        (["--id=a"], "a"),
        (["--limit=2"], "cb"),
        (["buy", "--version=0.0", "--limit=5000"], "cba"),
    ):
        assert [row["id"] for row in exported("jsonl", "list", *options)] == list(ids)


def test_only_the_chosen_inputs_are_exported(kit, exported, tmp_path):
    ordered(kit)
    kit.skip(timedelta(minutes=1))
    kit.start(hide, Decimal("4711.5"))
    chosen = "prices.x", "order.total", "order.customer"
    hidden, waiting, *_ = exported("csv", "list", *(f"--input={path}" for path in chosen))
    assert [name for name in waiting if name.startswith("inputs")] == [f"inputs.{path}" for path in chosen]
    assert (waiting["inputs.prices.x"], hidden["inputs.prices.x"]) == ("2", "")
    for paths in ("order", "order.total"), ("order.total", "order"):
        row = exported("jsonl", "list", "buy", *(f"--input={path}" for path in paths))[0]
        assert list(row["inputs"]["order"]) == ["customer", "total", "card"]

    (file := tmp_path / "kept.csv").write_text("earlier")
    for wrong, message in ("--input=order.totl", "input order.totl"), ("bye", "bye"), ("--watch", "neither --watch"):
        assert message in konik("list", wrong, "--to", str(file), "--force", code=2).stderr
    assert "add --to" in konik("list", "--input=count", code=2).stderr
    assert file.read_text() == "earlier"


def test_a_masked_input_and_a_masked_result_stay_masked(kit, exported):
    kit.start(hide, Decimal("4711.5"))
    (row,) = exported("xlsx", "list", "hide")
    assert (row["inputs.key"].value, row["result"].value) == ("*****", "*****")
    assert exported("jsonl", "list", "hide", "--input=key.real")[0]["inputs"] == {"key": {"real": "*****"}}


def test_a_job_has_a_column_for_each_field_of_its_arguments(kit, exported):
    kit.start(ship, Address("Chur", "7000"), datetime.fromisoformat("2027-03-01T12:00+02:00"))
    (row,) = exported("xlsx", "list", "ship")
    assert (row["inputs.address.zip"].value, row["inputs.due"].value.hour) == ("7000", 10)


def test_the_json_route_lists_runs_by_filter_and_page(kit):
    ordered(kit)
    kit.start(hide.options(id="d"), Decimal(1))
    http = Gateway(kit.engine)

    def ids(query):
        return "".join(run["id"] for run in http.get(f"/v1/runs?{query}").json["runs"])

    first = http.get("/v1/runs?workflow=buy&limit=2&inputs=order.total,count").json
    assert first["runs"][1]["inputs"] == {"order": {"total": "19.90"}, "count": 1}
    assert (first["runs"][1]["error"]["name"], first["runs"][0]["stage"]) == ("refused", "Payment")
    assert ids(f"workflow=buy&cursor={first['cursor']}") == "a"
    started = first["runs"][1]["started"]
    queries = "status=failed", "status=running", "id_prefix=a", f"since={started}&until={started}"
    assert [ids(query) for query in queries] == ["b", "c", "a", "b"]
    assert (ids("workflow=buy&stage=Payment&status=completed"), ids("workflow=buy&stage=Other")) == ("a", "")
    assert "secret" not in http.get("/v1/runs").content.decode()
    for wrong in "stage=Payment", "since=yesterday", "status=done", "limit=101", "cursor=00":
        assert http.get(f"/v1/runs?{wrong}").status == 400

    http.principal = reader_of(kit, "hide")
    assert ids("workflow=hide") == "d"
    assert http.get("/v1/runs").status == http.get("/v1/runs?workflow=buy").status == 403


@workflow(hold_failures=timedelta(days=1))
def share(count: int) -> int:
    return 120 // count


def test_the_json_route_lists_held_runs(kit):
    kit.deploy(share)
    kit.start(share.options(id="held"), 0)
    kit.start(expense)
    runs = Gateway(kit.engine).get("/v1/runs?status=held").json["runs"]
    assert [(run["id"], run["status"]) for run in runs] == [("held", "held")]


def reader_of(kit, name):
    acls = {"acls": [{"resources": ["ACL_WORKFLOW"], "allowed_actions": ["READ"], "name": name}]}
    kit.engine.call("PutPrincipal", PutPrincipalRequest(id="reader", per_tenant_acls={"default": acls}))
    return "reader"


def from_node(kit, directory, principal="anonymous", reserve_bytes=0, **request):
    """Returns the pieces that a node sends."""

    async def identify(context):
        return principal

    async def receive():
        node = node_exports.NodeExports(Gateway(kit.engine), directory, lambda: reserve_bytes)
        context = HttpContext(SimpleNamespace(headers={}))
        context.written = asyncio.Queue()
        serve = node.handlers(Listener(identify))[node_exports.PATH].unary_stream
        await serve(ExportRequest(**request).SerializeToString(), context)
        return [ExportPiece.FromString(context.written.get_nowait()) for _ in range(context.written.qsize())]

    try:
        return asyncio.run(receive())
    finally:
        assert not list(directory.glob("exports/*"))


def test_a_node_sends_the_file_that_the_command_writes(kit, monkeypatch, tmp_path):
    ordered(kit)
    monkeypatch.setattr(export, "PAGE_ROWS", 2)
    (tmp_path / "exports").mkdir()
    (tmp_path / "exports" / "left-by-a-crash").touch()
    pieces = from_node(kit, tmp_path, runs={"search": {"wf_spec_name": "buy", "limit": 1}})
    konik("list", "buy", "--to", str(file := tmp_path / "runs.csv"))
    assert b"".join(piece.content for piece in pieces) == file.read_bytes()
    assert [(piece.rows, piece.is_complete) for piece in pieces] == [(2, False), (3, False), (3, False), (3, True)]


def test_a_node_refuses_an_export_beyond_its_permissions_or_its_limits(kit, monkeypatch, tmp_path):
    ordered(kit)

    def refusal(**options):
        with pytest.raises(CallRefused) as refused:
            from_node(kit, tmp_path, **options)
        return refused.value

    reader = reader_of(kit, "hide")
    for listed in {"runs": {}}, {"answers": {}}:
        assert refusal(principal=reader, **listed).code is grpc.StatusCode.PERMISSION_DENIED
    for wrong in {}, {"runs": {}, "format": 9}, {"runs": {"inputs": ["other"]}}:
        assert refusal(**wrong).code is grpc.StatusCode.INVALID_ARGUMENT
    assert "too little disk space" in refusal(runs={}, reserve_bytes=1 << 60).message
    monkeypatch.setattr(node_exports, "ROWS_BYTES_MAX", 100)
    assert "Narrow the filter" in refusal(runs={}).message
    monkeypatch.setattr(node_exports, "EXPORTS_MAX", 0)
    assert refusal(runs={}).code is grpc.StatusCode.RESOURCE_EXHAUSTED
