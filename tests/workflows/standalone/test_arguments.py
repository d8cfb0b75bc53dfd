"""A job's arguments: which types they can have, their check at the start, and lists and searches."""

from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from enum import Enum
from functools import partial
from pathlib import Path, PurePosixPath
from typing import Annotated, Any, Literal
from uuid import UUID

import msgspec
import pydantic
import pytest

from konik.api.pb.overview_pb2 import RunList
from konik.sdk import InvalidArgument, Sealed, ValueConversionError, Var, configure_values, struct, task, workflow
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration import compatibility
from konik.sdk.registration.signatures import Signature
from konik.sdk.registration.tasks import register_task
from konik.sdk.resources.searches import search_request
from konik.statemachine import version
from konik.statemachine.queries.shared.arguments import ArgumentFilter
from konik.statemachine.storage import keys
from konik.testing import Cluster
from konik.testing.engine import Engine, Refused
from tests.earlier_versions import unchecked_values
from tests.workflows.envelopes.clinic import KEY

pytestmark = pytest.mark.slow


@dataclass
class Upload:
    file: Path
    suffix: str = field(init=False, default="")

    def __post_init__(self):
        self.suffix = self.file.suffix


class Model(pydantic.BaseModel):
    file_name: Path = pydantic.Field(alias="fileName")


class Compact(msgspec.Struct):
    file: Path


@struct
@dataclass
class Login:
    user_name: str
    password: Annotated[str, Var(masked=True)]


class Tier(Enum):
    GOLD = "g"
    IRON = "i"


def echo_of(kind):
    """None stands for no annotation."""

    def echo(value):
        return value

    echo.__annotations__ = {} if kind is None else {"value": kind, "return": kind}
    return task(echo)


FILE, JSON = Path("/srv/ä.pdf"), [None, True, 0, 1.0, "1", "", [1, "a"], {"a": [None]}]
ACCEPTED = [
    (None, JSON),
    (Any, JSON),
    (str | dict, ["a", "{}", {"a": 1}]),
    (int | str | None, [1, "1", None]),
    (int | float, [1, 1.0]),
    (datetime | list[Decimal], [datetime(2030, 1, 1, tzinfo=UTC), [Decimal("1.0")]]),
    (Upload | int, [Upload(FILE), 1]),
    (Path, [FILE]),
    (PurePosixPath | None, [PurePosixPath("a"), None]),
    (dict[Path, list[Path]], [{FILE: [FILE]}]),
    (Model, [Model(fileName=FILE)]),
    (Compact, [Compact(FILE)]),
]


@pytest.mark.parametrize(("kind", "values"), ACCEPTED, ids=[str(kind) for kind, _ in ACCEPTED])
def test_an_argument_arrives_as_it_was_passed_to_a_job_or_by_a_workflow(kind, values, caplog):
    echo, items = echo_of(kind), list[kind or Any]

    @workflow
    def flow(given: items) -> items:
        return [echo(echo(each)) for each in given]

    cluster = Cluster(flow)
    assert repr([cluster.start(echo, each).result for each in values]) == repr(values)
    assert repr(cluster.start(flow, values).result) == repr(values) and not caplog.text


@pytest.mark.filterwarnings("ignore:.*the same JSON")
def test_a_path_and_a_string_stay_apart():
    cluster, echo = Cluster(), echo_of(str | Path)
    assert [cluster.start(echo, each).result for each in ("a", FILE)] == ["a", FILE]


def test_a_signature_from_before_paths_could_be_sent_is_still_compatible():
    new = Signature.of(echo_of(list[Path | None]))
    old = Signature.parse(new.text().replace('"Path","str"', '"Path","any"'))
    assert old != new and not compatibility.problems(old, new)


def test_a_default_without_an_annotation_need_not_be_json():
    @task
    def sized(size=(1, 2), price=Decimal(1), *, missing=object()) -> str:  # noqa: B008
        return repr((size, price))

    assert Cluster().start(sized).result == sized()


@pytest.mark.parametrize(("old", "new"), [(str, str | dict), (int, Any)])
def test_a_parameter_can_be_widened(old, new, caplog):
    client = Cluster().client()
    for revision, kind in enumerate((old, new), 1):

        def work(value: kind) -> None:
            print(value)

        assert run_blocking(register_task(client, task(work))) == revision and not caplog.text


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        (None, [Login("ada", "secret")]),
        (str | dict, 5),
        (str, None),
        (list[int], ["1"]),
        (UUID, "seven"),
        (Literal["a"], "b"),
        (Upload, {"name": "a"}),
    ],
    ids=str,
)
def test_an_argument_that_the_worker_could_not_read_is_refused_at_the_start(kind, value):
    cluster, echo = Cluster(), echo_of(kind)
    for started in (echo, echo.every(timedelta(hours=1))):
        with pytest.raises(ValueConversionError, match="the input value of task:echo"):
            cluster.start(started, value)
    assert not cluster.runs(echo)


def test_a_declaration_refuses_an_argument_even_if_its_worker_accepts_more():
    @task
    def echo(value: str) -> str | None: ...

    with pytest.raises(ValueConversionError, match="str is expected"):
        Cluster(tasks=[echo_of(str | None)]).start(echo, None)


@pytest.mark.parametrize("define", [task, workflow])
@pytest.mark.parametrize("value", [7, 1.5, True])
def test_a_start_and_a_schedule_refuse_a_number_for_a_string(define, value):
    @define
    def label(parcel: str) -> str:
        return parcel

    cluster = Cluster(*[label] * (define is workflow))
    assert cluster.start(label, "7").result == "7"
    for start in (label, label.every("0 8 * * *")):
        with pytest.raises(InvalidArgument, match="parcel: expected a string"):
            cluster.start(start, value)
    assert len(cluster.runs(label)) == 1


@unchecked_values()
def test_a_version_without_checks_still_converts_a_number_and_reports_it(caplog):
    @workflow
    def label(parcel: str) -> str:
        return parcel

    cluster = Cluster(label)
    assert cluster.start(label, "7").result == "7" and not caplog.text
    assert cluster.start(label, 7).result == "7" and "arrives as a string" in caplog.text


@pytest.mark.parametrize(
    ("kind", "values", "path", "wanted"),
    [
        (str, ["ada", "Ada"], "value", "ada"),
        (str, ["07", "7"], "value", "07"),
        (str, ["", "a"], "value", ""),
        (str, ["x" * 99, "x" * 98], "value", "x" * 99),
        (int, [0, 1], "value", "0"),
        (bool, [False, True], "value", False),
        (None, [5.0, [5], None], "value", 5),
        (None, [{"a": {"b": 1}}, 1], "value.a.b", 1),
        (Tier, [Tier.GOLD, Tier.IRON], "value", "GOLD"),
        (UUID, [UUID(int=1), UUID(int=2)], "value", UUID(int=1)),
        (Upload, [Upload(FILE), Upload(Path("b"))], "value.file", FILE),
        (Model, [Model(fileName=FILE), Model(fileName="b")], "value.file_name", FILE),
        (Login, [Login("ada", "a"), Login("bob", "a")], "value.user_name", "ada"),
    ],
)
def test_a_job_is_found_by_an_argument(kind, values, path, wanted):
    cluster, echo = Cluster(retries=False), echo_of(kind)
    first, *_ = [cluster.start(echo, each) for each in values]
    for status, expected in ((None, [first.id]), ("completed", [first.id]), ("failed", [])):
        assert [each.id for each in cluster.runs(echo, status=status, where={path: wanted})] == expected


@task
def notify(to: str, user_id: int, copies: int = 1) -> None:
    pass


@pytest.mark.parametrize("where", [{"to": "3"}, {"user_id": 3}, {"user_id": 3, "copies": 1}], ids=str)
def test_a_search_by_an_indexed_argument_reads_no_other_job(where, monkeypatch):
    cluster, read, matches = Cluster(), set(), ArgumentFilter.matches
    cluster.start_many(notify, [(str(each), each) for each in range(9)])
    monkeypatch.setattr(ArgumentFilter, "matches", lambda *args: read.add(args[2].id) or matches(*args))
    assert len(cluster.runs(notify, where=where)) == len(read) == 1


@pytest.mark.usefixtures("any_version")
def test_the_jobs_from_before_the_upgrade_are_found_too(monkeypatch):
    monkeypatch.setattr("konik.testing.cluster.Engine", partial(Engine, active_version=4))
    cluster = Cluster()
    cluster.start(notify, "ada", 1)
    cluster.skip(timedelta(seconds=1))
    cluster.engine.view.put(version.KEY, keys.number(version.KNOWN))
    cluster.start(notify, "ada", 2)
    assert len(cluster.runs(notify, where={"to": "ada"})) == 2


def listed(cluster, name, **where):
    runs = cluster.engine.get("ListRuns", search_request(f"task:{name}", where=where), RunList).results
    return [{each.path: each.text for each in run.inputs} for run in runs]


@pytest.mark.parametrize("where", [{"too": "a"}, {"to.name": "a"}, {"copies": "many"}, {"to": None}], ids=str)
def test_a_filter_that_cannot_match_is_refused(where):
    cluster = Cluster(tasks=[notify])
    with pytest.raises(InvalidArgument):
        cluster.runs(notify, where=where)
    with pytest.raises(Refused, match="cannot be found by"):
        listed(cluster, "notify", **where)


def test_lists_show_the_arguments_and_neither_they_nor_searches_reveal_a_secret():
    @task
    def sign(
        pin: Annotated[str | int, Var(masked=True)], note: Annotated[str, Sealed()], login: Login, pages, text: str
    ) -> None:
        pass

    configure_values(keys={"one": KEY})
    try:
        cluster = Cluster(retries=False)
        cluster.start(sign.options(retries=1), "secret", "secret", Login("ada", "secret"), [1, 2], "x" * 99)
    finally:
        configure_values()
    shown = {"pin": "*****", "note": "<sealed>", "login": "{password: *****, userName: ada}", "pages": "[1,2]"}
    assert listed(cluster, "sign") == [shown | {"text": "x" * 63 + "…"}]
    assert not listed(cluster, "sign", **{"login.password": "secret"})
    assert not any(b"secret" in key for key in cluster.engine.view.pairs)
    assert [len(cluster.find(text).runs) for text in ("secret", "{$sealed", "XX")] == [0, 0, 1]
    for name, reason in (("pin", "is masked"), ("note", "is Sealed")):
        with pytest.raises(InvalidArgument, match=reason):
            cluster.runs(sign, where={name: "secret"})
