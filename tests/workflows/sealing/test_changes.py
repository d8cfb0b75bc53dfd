"""`Change.value` opens sealed and stored values, and never returns an envelope in their place."""

import shutil
from dataclasses import dataclass
from typing import Annotated

import pytest

from konik.sdk import (
    Event,
    Sealed,
    Stored,
    ValueAccessError,
    WorkflowEvent,
    ask,
    configure_values,
    task,
    workflow,
)
from konik.testing import Cluster
from tests.workflows.envelopes.clinic import KEY, Secret


@dataclass
class Chart:
    name: Secret
    scan: Annotated[bytes, Stored()]
    findings: Annotated[str, Stored(), Sealed()]


CHART = Chart("Ada", b"\xff", "fine")
arrived, filed = Event("arrived", Chart), WorkflowEvent("filed", Secret)


@task
def copy(chart: Chart) -> Chart:
    return chart


@workflow
def visit() -> Chart:
    chart = arrived.wait("key")
    filed.throw(chart.name)
    ask(Chart, group="doctors")
    return copy(chart)


def test_each_kind_of_value_is_opened_or_raises(objects):
    client = Cluster(visit).sync_client()
    client.subscribe("feed")
    run = client.start(visit)
    client.send(arrived, "key", CHART)
    client.answer(run, CHART, "ada")
    last = {each.kind: each for each in client.changes("feed", follow=False)}
    charts = {
        "wf_run": visit,
        "task_run": copy,
        "user_task_run": Chart,
        "external_event": arrived,
        "correlated_event": arrived,
    }
    assert [last[kind].value(of) for kind, of in charts.items()] == [CHART] * 5
    assert last["workflow_event"].value(filed) == "Ada"

    configure_values(objects=objects, keys={})
    for kind, of in (charts | {"workflow_event": filed}).items():
        with pytest.raises(ValueAccessError, match="sealed with the key 'one'"):
            last[kind].value(of)

    configure_values(objects=objects, keys={"one": KEY})
    shutil.rmtree(objects)
    for kind, of in charts.items():
        with pytest.raises(ValueAccessError, match="is not in"):
            last[kind].value(of)
