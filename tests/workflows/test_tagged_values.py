"""Tags on the values that a workflow makes, and the readers and writers that do not know tags."""

import json
from collections import deque
from datetime import datetime, timedelta, tzinfo

import pytest

from konik.api.pb.values_pb2 import VariableValue
from konik.sdk import AlreadyExists, Stream, ValueConversionError, from_value, task, to_value, workflow
from konik.sdk.values.conversion import within_struct
from konik.statemachine.programs.meter import Meter
from konik.testing import Cluster
from tests.earlier_versions import unchecked_values
from tests.unit.values.specimens import ID, LEAVES, SCALARS
from tests.unit.values.trips import Program, fails
from tests.unit.values.type_samples import Charge, Note, Refund
from tests.workflows.retracing.library import deploy, findings, paid, started
from tests.workflows.values import assert_same, flow_of, with_slow

pytestmark = pytest.mark.filterwarnings("ignore:.*(the same JSON|told apart)")

PRELUDE = """
from collections import deque
from dataclasses import dataclass
from datetime import UTC, datetime, time
from uuid import UUID
from zoneinfo import ZoneInfo
import pydantic

@dataclass
class Charge:
    order: str

@dataclass
class Refund:
    order: str

@dataclass
class Partial(Refund): ...

class Owner(pydantic.BaseModel):
    id: str | UUID = UUID(int=1)

BERLIN, LATE = ZoneInfo("Europe/Berlin"), time(2, 30, fold=1)
"""
MADE = [
    ("Charge | Refund", "Refund(text)"),
    ("deque[Charge | Refund]", "deque([Refund(text), Charge(text), Partial(text)], maxlen=3)"),
    ("deque[Refund]", "deque([Partial(text)])"),
    ("list[Charge] | list[Refund]", "[Refund(text)]"),
    ("list[str] | deque[str]", "deque([text], 2)"),
    ("list[str] | tuple[str, ...]", "(text,)"),
    ("UUID | str", "text"),
    ("dict[str | int, str | UUID]", "{1: UUID(text), '2': text}"),
    ("Owner", "Owner(**{key: text for key in text[:0]})"),
    ("time", "LATE"),
    ("time", "time(len(text[:9]), tzinfo=BERLIN)"),
]


@pytest.mark.parametrize("case", with_slow(MADE, 1), ids=str)
def test_a_task_gets_what_the_workflow_has_made(case):
    prelude = f"{PRELUDE}\n@task\ndef show(given: {case[0]}) -> str:\n    return repr(given)\n"
    assert_same(flow_of(prelude, "text: str", f"return show({case[1]})"), [(str(ID),)])


def test_the_offset_gives_the_fold_of_a_datetime_without_tags():
    flow = flow_of(PRELUDE, "at: datetime", "return at.astimezone(BERLIN).replace(minute=45).isoformat()")
    sent = to_value(SCALARS[datetime][0])
    sent.ClearField("tags")
    assert Cluster(flow).run_wf("flow", {"at": sent}).result == "2026-10-25T02:45:00+01:00"


@pytest.mark.slow
def test_a_move_compares_the_tags_of_arguments():
    @task
    def book(action: Charge | Refund) -> None:
        pass

    def old() -> int:
        book(Refund("a"))
        return paid.wait("key")

    def same() -> int:
        book(Refund("a"))
        return paid.wait("key") + 1

    def other() -> int:
        book(Charge("a"))
        return paid.wait("key")

    cluster, run = started(old)
    for new in (same, other):
        deploy(cluster, new)
        assert bool(findings(run.migrate())) == (new is other)


@pytest.mark.parametrize("kinds", [(Charge, Refund), (Refund, Charge)])
@unchecked_values()
def test_a_schedule_does_not_replace_one_for_another_member_of_a_union(kinds):
    @workflow
    def books(action: Charge | Refund) -> None: ...

    cluster, daily = Cluster(books), books.every("0 9 * * *")
    assert cluster.start(daily, kinds[0]("a")).id == cluster.start(daily, kinds[0]("a")).id
    with pytest.raises(AlreadyExists, match="classes of its inputs"):
        cluster.start(daily, kinds[1]("a"))


def test_tags_leave_the_json_as_it_was():
    sent = to_value(deque([Charge("a"), Refund("b")], 2), deque[Charge | Refund])
    assert json.loads(sent.json_arr) == from_value(sent) == [{"order": "a"}, {"order": "b"}]
    assert json.loads(sent.tags) == [[0, "maxlen", 2], [3, "member", ["Refund", 0]]]
    assert not to_value(Note("a"), Charge | Note).HasField("tags")


def test_a_tag_outlasts_a_change_of_the_type():
    sent = to_value(Refund("a"), Charge | Refund)
    for changed in (Refund, Refund | None, Refund | Charge, Note | Charge | Refund):
        assert from_value(sent, changed) == from_value(Program(changed).pass_on(sent), changed) == Refund("a")


def test_an_earlier_language_version_neither_reads_nor_writes_tags():
    program = Program(Charge | Refund)
    program.meter = Meter(language=3)
    assert program.decode(to_value(Refund("a"), Charge | Refund)).cls.name == "Charge"
    assert program.encode(program.value(Refund("a"))) == VariableValue(json_obj='{"order":"a"}')


@unchecked_values()
def test_a_default_that_was_read_correctly_gets_no_tag():
    request = flow_of(PRELUDE, f"a: UUID | str = 'x', b: UUID | str = '{ID}'", "return ''").compiled.request
    declared = request.thread_specs["entrypoint"].variable_defs
    assert {each.var_def.name for each in declared if each.var_def.default_value.tags} == {"b"}


def test_a_default_in_a_struct_def_has_no_tags():
    (booking,) = LEAVES["struct"].values
    assert "tags" in str(to_value(booking)) and "tags" not in str(within_struct({"a": [booking]}))


@pytest.mark.parametrize("tags", ["{", "1", "[1]", "[[0]]", '[[[],"fold",1]]'])
def test_malformed_tags_are_an_error(tags):
    sent = VariableValue(str="a", tags=tags)
    with pytest.raises(ValueConversionError, match="tags"):
        from_value(sent, str)
    with fails("ValueError", "tags|JSON"):
        Program(str).decode(sent)


def test_a_time_zone_whose_rules_cannot_travel_is_refused():
    class Seasonal(tzinfo):
        def utcoffset(self, moment):
            return moment and timedelta(hours=moment.month // 6)

    moment = datetime(2026, 1, 1, tzinfo=Seasonal())
    for value, declared in (moment, datetime), ({"at": [moment]}, dict):
        with pytest.raises(ValueConversionError, match="Seasonal would arrive without its rules"):
            to_value(value, declared)
    assert from_value(to_value(moment)) == moment  # A builder workflow, and a run of 0.7.0, get the instant.


def test_a_stream_refuses_a_piece_that_would_lose_its_tags():
    with pytest.raises(ValueConversionError, match="for its types"):
        Stream("ids", list[deque[int]]).write([deque(maxlen=1)] * 5_000)
