"""Cron and JSONPath follow LittleHorse from state machine version 2 on. What was stored before keeps its meaning."""

import json
from datetime import UTC, datetime

import pytest

from konik.api.pb.ids_pb2 import VariableId, WfRunId
from konik.api.pb.overview_pb2 import ListSchedulesRequest, ScheduleList
from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.api.pb.run_requests_pb2 import DeleteScheduledWfRunRequest, RunWfRequest, ScheduleWfRequest
from konik.api.pb.scheduled_wf_run_pb2 import ScheduledWfRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.sdk.builder import Workflow
from konik.statemachine import version
from konik.statemachine.storage import keys
from konik.statemachine.timing import timers
from konik.testing.engine import Engine, Refused
from tests.samples import sample

# The last three fields of an expression, and its first six days after 1 January 2027. The days are from cron-utils
# 9.2.1, which LittleHorse uses. Its first day from another date agreed with the timer that a LittleHorse 1.2.1 set.
LITTLEHORSE_DAYS = {
    "*/10 * MON": "01-04 01-11 01-18 01-21 01-25 01-31",
    "*/10 * */2": "01-02 01-03 01-05 01-07 01-09 01-10",
    "15 * */2": "01-02 01-03 01-05 01-07 01-09 01-10",
    "*,5 * MON": "01-02 01-03 01-04 01-05 01-06 01-07",
    "*/10,5 * MON": "01-04 01-05 01-11 01-18 01-21 01-25",
    "15 * *,1": "01-02 01-03 01-04 01-05 01-06 01-07",
    "*/1 * MON": "01-04 01-11 01-18 01-25 02-01 02-08",
    "15 * */1": "01-15 02-15 03-15 04-15 05-15 06-15",
    "*/10 * */1": "01-11 01-21 01-31 02-01 02-11 02-21",
    "1-31 * MON": "01-02 01-03 01-04 01-05 01-06 01-07",
    "15 * MON": "01-04 01-11 01-15 01-18 01-25 02-01",
    "31 4 */2": "04-01 04-03 04-04 04-06 04-08 04-10",
    "*/10 FEB MON": "02-01 02-08 02-11 02-15 02-21 02-22",
    "* * SAT-SUN": "01-02 01-03 01-09 01-10 01-16 01-17",
    "* * fri-sun": "01-02 01-03 01-08 01-09 01-10 01-15",
    "* * MON-SUN/3": "01-03 01-04 01-07 01-10 01-11 01-14",
    "* * SAT-SUN,WED": "01-02 01-03 01-06 01-09 01-10 01-13",
    "* * SUN-SUN": "01-03 01-10 01-17 01-24 01-31 02-07",
    "* * SUN-7": "01-03 01-10 01-17 01-24 01-31 02-07",
    "* * 0-SUN": "01-02 01-03 01-04 01-05 01-06 01-07",
    "* * 7/2": "01-02 01-03 01-05 01-07 01-09 01-10",
    "* * 7/2,MON": "01-02 01-03 01-04 01-05 01-07 01-09",
    "* * SUN/2": "01-02 01-03 01-05 01-07 01-09 01-10",
    "* * 1/2": "01-03 01-04 01-06 01-08 01-10 01-11",
    "*/10 * SAT-SUN": "01-02 01-03 01-09 01-10 01-11 01-16",
}


def engine_at(active_version):
    engine = Engine(active_version=active_version)
    engine.now_ms = int(datetime(2027, 1, 1, tzinfo=UTC).timestamp()) * 1000
    engine.call("PutWfSpec", Workflow("nightly", lambda wf: None).compile())
    return engine


def upgrade(engine):
    engine.view.put(version.KEY, keys.number(2))


def schedule(engine, days):
    request = ScheduleWfRequest(id="nights", wf_spec_name="nightly", cron_expression=f"0 0 {days}")
    return engine.call("ScheduleWf", request, ScheduledWfRun)


def firing_days(engine, count):
    """Advances the clock to each start that ListSchedules announces, and returns the days on which runs started."""
    for _ in range(count):
        [upcoming] = engine.get("ListSchedules", ListSchedulesRequest(), ScheduleList).results
        engine.wait((upcoming.next_start.ToMilliseconds() - engine.now_ms) / 1000)
    ids = engine.get("SearchWfRun", SearchWfRunRequest(wf_spec_name="nightly"), WfRunIdList).results
    return " ".join(f"{engine.get('GetWfRun', id, WfRun).start_time.ToDatetime():%m-%d}" for id in ids)


@pytest.mark.parametrize(("days", "expected"), sample(LITTLEHORSE_DAYS.items(), every=3))
def test_a_new_schedule_fires_as_in_littlehorse(days, expected):
    engine = engine_at(2)
    assert schedule(engine, days).cron_expression == f"0 0 {days}"
    assert firing_days(engine, 6) == expected


@pytest.mark.parametrize("put_again", [False, True])
def test_a_schedule_stored_by_version_1_fires_as_before(put_again):
    engine = engine_at(1)
    schedule(engine, "*/10 * MON")
    upgrade(engine)
    if put_again:
        schedule(engine, "*/10 * MON")
    assert firing_days(engine, 3) == "01-11 02-01 03-01"


def test_version_1_still_refuses_a_range_that_ends_on_sunday():
    with pytest.raises(Refused, match="Bad day-of-week"):
        schedule(engine_at(1), "* * SAT-SUN")


def test_deleting_a_translated_schedule_removes_its_timer():
    engine = engine_at(2)
    before = list(engine.view.scan(*timers.RANGE))
    engine.call("DeleteScheduledWfRun", DeleteScheduledWfRunRequest(id=schedule(engine, "*/10 * MON").id))
    assert list(engine.view.scan(*timers.RANGE)) == before


def register(engine, path, name="paths"):
    def workflow(wf):
        document = wf.declare_json_obj("document")
        wf.declare_json_arr("found").assign(document.with_json_path(path))

    return engine.call("PutWfSpec", Workflow(name, workflow).compile(), WfSpec)


def found(engine, name="paths"):
    variables = {"document": VariableValue(json_obj='{"n": [1, 2, 3, 4]}')}
    run = engine.call("RunWf", RunWfRequest(wf_spec_name=name, variables=variables), WfRun)
    id = VariableId(wf_run_id=WfRunId(id=run.id.id), name="found")
    return json.loads(engine.get("GetVariable", id, Variable).value.json_arr)


def test_a_wf_spec_keeps_the_json_path_dialect_with_which_it_was_registered():
    engine = engine_at(1)
    stored = register(engine, "$.n[1:-1]")
    assert found(engine) == [2, 3]
    upgrade(engine)
    assert register(engine, "$.n[1:-1]") == stored
    assert found(engine) == [2, 3]
    new = register(engine, "$.n[1:-1]", name="new")
    assert found(engine, "new") == []
    assert register(engine, "$.n[1:-1]", name="new") == new


def test_a_wf_spec_whose_paths_mean_the_same_in_both_dialects_is_stored_without_one():
    assert register(engine_at(2), "$.n[1:3]").json_path_dialect == 0
