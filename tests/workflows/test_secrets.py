"""Masked stays masked: whatever a workflow computes from a secret, no answer of the API has it."""

import sys
from contextlib import suppress
from datetime import timedelta

import pydantic
import pytest

from konik.api.pb.queries_pb2 import SearchVariableRequest, VariableIdList
from konik.sdk import HandlerFailed, RequestError, to_value
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.engine.feed import Feed
from tests.samples import batches
from tests.workflows.generated.comparison import load
from tests.workflows.secrets import library
from tests.workflows.secrets.library import CANARY, VALUE, Card, Login, Settings
from tests.workflows.secrets.reader import answers
from tests.workflows.secrets.writer import ENDINGS, LINKS, SOURCES, Story

pytestmark = pytest.mark.slow

SETTINGS = Settings(key=pydantic.SecretStr(VALUE))


def played(story):
    flow = load(story.text(), "story").flow
    cluster = Cluster(flow, retries=True)
    Feed(cluster.engine)
    if story.source == "event":
        cluster.send(library.told, "key", VALUE)
    run = cluster.start(flow, "public", VALUE, Login("ada", VALUE), Card("ada", VALUE), SETTINGS)
    if story.source == "interrupt":
        cluster.interrupt(run, library.whispered, VALUE)
    for _ in range(story.links.count("error of a handler") + (story.ending == "handler")):
        cluster.skip(timedelta(seconds=10))
        cluster.interrupt(run, library.poked, "")
    cluster.skip(timedelta(seconds=10))
    for content in ("", "value") if story.ending == "reply" else ():
        with suppress(HandlerFailed):
            cluster.request(run, library.asked, content)
    del sys.modules["story"]
    return cluster, run


def leaks(story):
    """The queries that reveal the secret."""
    cluster, run = played(story)
    (last,) = [call[1] for call in cluster.calls if call[0] == "arrived"]
    assert CANARY in last, "the mask has changed what the workflow computes"
    assert run.variables["shown"] == "PUBLIC", "the mask has spread to other data"
    found = {method for method, answer in answers(cluster.engine, run.id) if CANARY in str(answer)}
    found |= {"AwaitChanges" for change in Feed(cluster.engine).read() if CANARY.encode() in change.SerializeToString()}
    for name in run.variables:
        for value in (VALUE, last):
            with suppress(Refused):
                request = SearchVariableRequest(wf_spec_name="flow", var_name=name, value=to_value(value))
                found |= {
                    "SearchVariable" for _ in cluster.engine.get("SearchVariable", request, VariableIdList).results
                }
    for path in ("pin", "login.password", "card.number", "settings.key"):
        with suppress(RequestError):
            found |= {"SearchWfRun" for _ in cluster.runs(run.workflow, where={path: VALUE})}
    return found


@pytest.mark.parametrize("source", SOURCES)
def test_a_secret_is_masked_from_its_source(source):
    assert not leaks(Story(source, (), "log"))


@pytest.mark.parametrize("link", LINKS)
def test_a_secret_stays_masked_through_a_computation(link):
    assert not leaks(Story("input", (link,), "log"))


@pytest.mark.parametrize("ending", ENDINGS)
def test_a_secret_stays_masked_however_the_run_ends(ending):
    assert not leaks(Story("input", (), ending))


@pytest.mark.parametrize("seeds", [range(4), *batches(4, 400, size=8)], ids=str)
def test_a_secret_stays_masked_in_random_workflows(seeds):
    assert {story: found for story in map(Story.drawn, seeds) if (found := leaks(story))} == {}


def test_the_reader_reaches_every_query_that_can_hold_a_value_of_a_run():
    stories = [
        Story("event", ("checkpoint", "group", "child", "error of a handler"), "masked event"),
        Story("input", (), "reply"),
        Story("input", (), "retrying task"),
    ]
    runs = map(played, stories)
    answered = {
        name for cluster, run in runs for name, answer in answers(cluster.engine, run.id) if type(answer) is not str
    }
    assert answered >= set(
        """
        AwaitReply AwaitWfRun AwaitWorkflowEvent AwaitWorkflowEvents CountSteps GetCheckpoint GetExternalEvent
        GetInactiveThreadRun GetNodeRun GetTaskRun GetVariable GetWfRun GetWfSpec GetWorkflowEvent ListExternalEvents
        ListIncidentRuns ListIncidents ListNodeRuns ListRunActions ListRuns ListTaskRuns ListThreadRuns ListVariables
        ListWorkflowEvents GetOutcome
        """.split()
    )
