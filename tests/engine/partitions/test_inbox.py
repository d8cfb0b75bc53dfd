"""An inbox, an export of answers and the metrics of forms, over a split."""

import json

from konik.api.pb.forms_pb2 import AnswerList, FormList, ListAnswersRequest, ListFormsRequest
from konik.api.pb.internal_pb2 import RaiseVersion
from konik.api.pb.user_task_pb2 import AssignUserTaskRunRequest, CompleteUserTaskRunRequest
from konik.api.pb.user_task_requests_pb2 import PutUserTaskDefRequest
from konik.statemachine import limits, version
from konik.statemachine.queries import backlogs
from konik.statemachine.storage import keys
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.merged import Gateway, in_simulated_time
from tests.engine.partitions.splitting import Splitting
from tests.engine.reading import is_being_filled
from tests.unit.cluster.replica.scrapes import meter, scrape, total

RUNS = [f"run-{number:02}" for number in range(20)]


async def listed(cluster):
    request, pages = ListFormsRequest(box="GROUPS", user_groups=["sales"], limit=6), []
    while not pages or request.bookmark:
        pages.append(FormList.FromString((await Gateway(cluster).query("ListForms", request)).body))
        request.bookmark = pages[-1].bookmark
    return [each.id.wf_run_id.id for page in pages for each in page.results], pages[0].count, pages[0].is_count_capped


@in_simulated_time
async def test_each_form_is_listed_and_counted_once(monkeypatch):
    monkeypatch.setattr(limits, "INDEXED_LOOKUPS_PER_BATCH", 1)
    cluster = Partitioned(2)
    first = cluster.partitions[0]
    first.view.put(version.KEY, keys.number(5))
    first.call("PutUserTaskDef", PutUserTaskDefRequest(name="approval"))
    first.put_workflow(lambda wf: wf.assign_user_task("approval", user_group="sales"))
    cluster.deliver()
    for id in RUNS:
        cluster.home(id).start(id, "wf")
    assert await listed(cluster) == (RUNS, 20, False)

    first.call("konik.RaiseVersion", RaiseVersion(version=6))
    for _ in range(8):
        first.wait(limits.BACKGROUND_PAUSE_MS / 1000)
    split = Splitting(cluster.partitions)
    split.fork()
    assert is_being_filled(split.child)
    split.finish()
    while any(map(is_being_filled, cluster.partitions)):
        assert await listed(cluster) == (RUNS, 20, False)
        cluster.wait(1)
    monkeypatch.setattr(limits, "FORMS_COUNTED_MAX", 19)
    assert await listed(cluster) == (RUNS, 19, True)


def with_forms(name="approval"):
    """Returns a cluster, and each run's form. They have opened a second apart."""
    cluster, forms = Partitioned(2), []
    first = cluster.partitions[0]
    first.call("PutUserTaskDef", PutUserTaskDefRequest(name=name, fields=[{"name": "at", "type": "TIMESTAMP"}]))
    first.put_workflow(lambda wf: wf.assign_user_task(name, user_group="sales"))
    cluster.deliver()
    for id in RUNS[:8]:
        cluster.home(id).start(id, "wf")
        forms.append(cluster.home(id).get("ListForms", ListFormsRequest(), FormList).results[-1])
        cluster.wait(1)
    return cluster, forms


def answer(cluster, form, **fields):
    request = CompleteUserTaskRunRequest(user_task_run_id=form.id, user_id="Ada", **fields)
    cluster.home(form.id.wf_run_id.id).call("CompleteUserTaskRun", request)
    cluster.wait(1)


@in_simulated_time
async def test_an_export_continues_through_a_split_and_past_a_malformed_time_zone():
    cluster, forms = with_forms()
    for form in forms:
        answer(cluster, form, results={"at": {"utc_timestamp": {"seconds": 1}, "time_zone": "?"}})
    request, text = ListAnswersRequest(format="JSON_LINES", user_id="ada", wf_spec_name="wf", limit=3), ""
    while not text or request.bookmark:
        page = AnswerList.FromString((await Gateway(cluster).query("ListAnswers", request)).body)
        if not text:
            (split := Splitting(cluster.partitions)).fork()
            split.finish()
        text += "".join(each.line for each in page.results)
        request.bookmark = page.bookmark
    assert [json.loads(line)["run"] for line in text.splitlines()] == RUNS[7::-1]
    assert text.count("1970-01-01T00:00:01Z") == 8


def test_metrics_count_the_open_forms_claimed_or_not(monkeypatch):
    monkeypatch.setattr(backlogs, "_COUNTED_PER_STEP", 2)
    cluster, forms = with_forms(name := "long" * 60)
    answer(cluster, forms[0])
    cluster.home(RUNS[1]).call("AssignUserTaskRun", AssignUserTaskRunRequest(user_task_run_id=forms[1].id, user_id="a"))
    split = Splitting(cluster.partitions)
    for phase in (split.fork, split.finish):
        phase()
        oldest = (scrape(meter(each)).get("oldest_open_form_timestamp_seconds", {}) for each in cluster.partitions)
        assert min(x for each in oldest for x in each.values()) == forms[1].scheduled_time.ToMilliseconds() / 1000
        assert total(cluster, "open_forms") == {name: 7}
    for form in forms:
        answer(cluster, form)
    assert total(cluster, "open_forms") == {}
